# One process on disk, which restores an empty volume from the BACKUP_URL in the Secret `backup`. See docs/operating/one-process.md.
# Its names are those of orders.yaml, so continuous-backup.yaml works with both.
apiVersion: v1
kind: Service
metadata:
  name: orders
spec:
  clusterIP: None
  ipFamilyPolicy: PreferDualStack
  publishNotReadyAddresses: true
  selector:
    app: orders
  ports:
    - name: mosaik
      port: 7000
    - name: metrics
      port: 9464
---
# The service for clients, which routes only to ready members.
apiVersion: v1
kind: Service
metadata:
  name: orders-http
spec:
  ipFamilyPolicy: PreferDualStack
  selector:
    app: orders
  ports:
    - name: http
      port: 80
      targetPort: http
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: orders
spec:
  serviceName: orders
  replicas: 1
  # A cluster needs this, and it cannot be changed later.
  podManagementPolicy: Parallel
  selector:
    matchLabels:
      app: orders
  template:
    metadata:
      labels:
        app: orders
    spec:
      # Allows 5 s for preStop, 10 s for in-flight requests and 17 s for `network.close()`.
      terminationGracePeriodSeconds: 35
      # Without this, the command is PID 1, and ignores SIGTERM while it starts.
      shareProcessNamespace: true
      securityContext:
        runAsNonRoot: true
        runAsUser: 1000
        runAsGroup: 1000
        # Makes the volume writable for this user.
        fsGroup: 1000
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile:
          type: RuntimeDefault
      initContainers:
        # If this fails, the service does not start.
        - name: restore
          image: registry.example/orders:1
          command: [mosaik, restore, --all, $(BACKUP_URL), --if-empty, --yes, shop]
          securityContext:
            allowPrivilegeEscalation: false
            capabilities:
              drop: [ALL]
          envFrom:
            - secretRef:
                name: backup
          env:
            # Keep this equal to the service's.
            - name: MOSAIK_EXPECT
              value: "1"
            - name: MOSAIK_DATA_DIR
              value: /data
          volumeMounts:
            - name: data
              mountPath: /data
      containers:
        - name: orders
          image: registry.example/orders:1
          command: [node, /app/main.mjs]
          securityContext:
            allowPrivilegeEscalation: false
            capabilities:
              drop: [ALL]
          resources:
            # Fits one group with 64 MiB of data, the default `maxBytes`. For other sizes, see docs/operating/limits.md.
            limits:
              memory: 1280Mi
          env:
            - name: MOSAIK_SECRET
              valueFrom:
                secretKeyRef:
                  name: mosaik
                  key: secret
            # All IPv6 and IPv4 addresses. Also works on a host without IPv6.
            - name: MOSAIK_LISTEN
              value: "[::]:7000"
            - name: MOSAIK_EXPECT
              value: "1"
            - name: MOSAIK_DATA_DIR
              value: /data
          ports:
            - name: mosaik
              containerPort: 7000
            - name: http
              containerPort: 8080
            - name: metrics
              containerPort: 9464
          readinessProbe:
            httpGet:
              path: /readyz?group=visits
              port: http
            periodSeconds: 2
          livenessProbe:
            httpGet:
              path: /livez
              port: http
            timeoutSeconds: 5
            failureThreshold: 6
          lifecycle:
            preStop:
              # Kubernetes keeps routing requests to a terminating pod for a moment.
              exec:
                command: [sleep, "5"]
          volumeMounts:
            - name: data
              mountPath: /data
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        # Mount on one host at a time, because the data directory's lock does not work on network file systems.
        accessModes: [ReadWriteOnce]
        resources:
          requests:
            storage: 1Gi
