# Backs up all groups of orders.yaml over the network every minute, to the BACKUP_URL in the Secret `backup`. See docs/operating/backup.md.
apiVersion: apps/v1
kind: Deployment
metadata:
  name: orders-backup
spec:
  replicas: 1
  selector:
    matchLabels:
      app: orders-backup
  template:
    metadata:
      labels:
        app: orders-backup
    spec:
      # Allows 25 s for the last backup. Kubernetes stops pods in no particular order, so stop this one before the service.
      terminationGracePeriodSeconds: 35
      # Without this, the command is PID 1, and ignores SIGTERM while it starts.
      shareProcessNamespace: true
      securityContext:
        runAsNonRoot: true
        runAsUser: 1000
        runAsGroup: 1000
        seccompProfile:
          type: RuntimeDefault
      containers:
        - name: backup
          image: registry.example/orders:1
          command: [mosaik, backup, --all, $(BACKUP_URL), --every, 1m]
          securityContext:
            allowPrivilegeEscalation: false
            capabilities:
              drop: [ALL]
          envFrom:
            - secretRef:
                name: backup
          env:
            - name: MOSAIK_NETWORK
              value: shop
            - name: MOSAIK_BOOTSTRAP
              value: orders:7000
            - name: MOSAIK_SECRET
              valueFrom:
                secretKeyRef:
                  name: mosaik
                  key: secret
