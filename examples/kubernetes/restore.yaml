# A new volume for the first pod of orders.yaml, and a temporary pod for copying a backup to it. See docs/operating/backup.md for the commands.
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  # The StatefulSet reuses an existing claim with this name.
  name: data-orders-0
  labels:
    app: orders
spec:
  accessModes: [ReadWriteOnce]
  resources:
    requests:
      storage: 1Gi
---
apiVersion: v1
kind: Pod
metadata:
  name: orders-restore
spec:
  # If the StatefulSet has a `securityContext`, copy it here, because the files must belong to the service's user.
  containers:
    - name: restore
      image: registry.example/orders:1
      command: [sleep, infinity]
      env:
        - name: MOSAIK_DATA_DIR
          value: /data
      volumeMounts:
        - name: data
          mountPath: /data
  volumes:
    - name: data
      persistentVolumeClaim:
        claimName: data-orders-0
