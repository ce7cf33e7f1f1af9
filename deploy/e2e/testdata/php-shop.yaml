# The shop of deploy/testdata/site, whose files the test writes to /shop.
apiVersion: v1
kind: Pod
metadata:
  name: php-shop
  labels: {app: php-shop}
spec:
  securityContext: {runAsNonRoot: true, runAsUser: 65532, seccompProfile: {type: RuntimeDefault}}
  containers:
    - name: php
      image: ticketing-php:test
      imagePullPolicy: Never
      command: [/usr/bin/php, -q, -d, error_log=/dev/stderr, -S, "0.0.0.0:8345", /shop/index.php]
      readinessProbe: {tcpSocket: {port: 8345}, periodSeconds: 1}
      resources: {requests: {cpu: 200m}}
      securityContext: {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}
      volumeMounts: [{name: shop, mountPath: /shop}]
  volumes: [{name: shop, emptyDir: {}}]
