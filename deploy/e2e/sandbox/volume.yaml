---
# Like a network disk, this volume can follow its pod to any node.
apiVersion: v1
kind: PersistentVolume
metadata: {name: NAME}
spec:
  storageClassName: disks
  capacity: {storage: 10Gi}
  accessModes: [ReadWriteOnce]
  local: {path: SANDBOX/disks/NAME}
  nodeAffinity:
    required:
      nodeSelectorTerms:
        - matchExpressions: [{key: kubernetes.io/os, operator: Exists}]
