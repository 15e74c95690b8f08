# Backs up all groups of stock.yaml over the network, twice a day, and keeps the last four backups. See docs/operating/backup.md.
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: stock-backups
spec:
  # Choose a storage class that does not fail together with the members' volumes, or copy the backups elsewhere.
  accessModes: [ReadWriteOnce]
  resources:
    requests:
      # Five backups of a full database and the other groups, because the oldest is deleted only once a new one is complete.
      storage: 46Gi
---
apiVersion: batch/v1
kind: CronJob
metadata:
  name: stock-backup
spec:
  schedule: "17 3,15 * * *"
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      backoffLimit: 3
      # A job that cannot start must not block the next one.
      activeDeadlineSeconds: 7200
      # The pod lacks the label `app: stock`, so that the Services and the disruption budget do not take it for a member.
      template:
        spec:
          restartPolicy: Never
          # Without this, the command is PID 1, and ignores SIGTERM while it starts.
          shareProcessNamespace: true
          securityContext:
            runAsNonRoot: true
            runAsUser: 1000
            runAsGroup: 1000
            fsGroup: 1000
            fsGroupChangePolicy: OnRootMismatch
            seccompProfile:
              type: RuntimeDefault
          containers:
            - name: backup
              image: registry.example/stock:1
              command: [mosaik, backup, --all, /backups, --keep, "4", --timeout, 60s]
              securityContext:
                allowPrivilegeEscalation: false
                capabilities:
                  drop: [ALL]
              env:
                - name: MOSAIK_NETWORK
                  value: shop
                - name: MOSAIK_BOOTSTRAP
                  value: stock:7000
                - name: MOSAIK_SECRET
                  valueFrom:
                    secretKeyRef:
                      name: mosaik
                      key: secret
              volumeMounts:
                - name: backups
                  mountPath: /backups
          volumes:
            - name: backups
              persistentVolumeClaim:
                claimName: stock-backups
