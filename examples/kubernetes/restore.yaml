# A temporary pod that mounts a volume of orders.yaml, to run `mosaik restore --all` or `mosaik discard --all` there.
# The claim is needed only if the volumes are lost. See docs/operating/kubernetes.md for the commands.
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
      # Keep this equal to the StatefulSet's.
      storage: 1Gi
---
apiVersion: v1
kind: Pod
metadata:
  name: orders-restore
spec:
  # As PID 1, `sleep` ignores SIGTERM.
  terminationGracePeriodSeconds: 1
  # Keep this equal to the StatefulSet's, because the files must belong to the service's user.
  securityContext:
    runAsNonRoot: true
    runAsUser: 1000
    runAsGroup: 1000
    # Makes the volume writable for this user.
    fsGroup: 1000
    fsGroupChangePolicy: OnRootMismatch
    seccompProfile:
      type: RuntimeDefault
  containers:
    - name: restore
      image: registry.example/orders:1
      command: [sleep, infinity]
      securityContext:
        allowPrivilegeEscalation: false
        capabilities:
          drop: [ALL]
      env:
        - name: MOSAIK_DATA_DIR
          value: /data
        # The name that the application passes to `Network.fromEnv`.
        - name: MOSAIK_NETWORK
          value: shop
      volumeMounts:
        - name: data
          mountPath: /data
  volumes:
    - name: data
      persistentVolumeClaim:
        claimName: data-orders-0
