apiVersion: v1
kind: Service
metadata: {name: shop}
spec:
  selector: {app: shop}
  ports: [{port: 8345}]
---
apiVersion: v1
kind: Pod
metadata:
  name: shop
  labels: {app: shop}
spec:
  securityContext: {runAsNonRoot: true, runAsUser: 65532, seccompProfile: {type: RuntimeDefault}}
  containers:
    - name: customers
      image: ticketing-customers:test
      imagePullPolicy: Never
      args: [shop]
      resources: {requests: {cpu: 200m}}
      securityContext: {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}
