# Three servers on disk. Each pod keeps its volume, so it keeps its identity and its vote. See docs/operating/serve.md for the commands.
apiVersion: v1
kind: Service
metadata:
  name: shop
spec:
  clusterIP: None
  ipFamilyPolicy: PreferDualStack
  # Members must discover each other before they are ready, because readiness requires a quorum.
  publishNotReadyAddresses: true
  selector:
    app: shop
  ports:
    - name: mosaik
      port: 7000
---
# The service for clients, which routes only to ready members.
apiVersion: v1
kind: Service
metadata:
  name: shop-http
spec:
  ipFamilyPolicy: PreferDualStack
  selector:
    app: shop
  ports:
    - name: http
      port: 80
      targetPort: http
---
# Draining Kubernetes nodes evicts only one member at a time, whatever the number of replicas.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: shop
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      app: shop
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: shop
spec:
  serviceName: shop
  replicas: 3
  # Start all pods together, or the first one would wait forever for a quorum.
  # A rollout can then delete a pod while another one is down, despite the disruption budget, so deploy only if `mosaik status` is healthy.
  podManagementPolicy: Parallel
  selector:
    matchLabels:
      app: shop
  template:
    metadata:
      labels:
        app: shop
    spec:
      # Allows 5 s for preStop, 10 s for in-flight requests and 17 s for the member to close.
      terminationGracePeriodSeconds: 35
      # Without this, the command is PID 1, and ignores SIGTERM while it starts.
      shareProcessNamespace: true
      # A zone or a host that fails should take only one member with it.
      topologySpreadConstraints:
        - topologyKey: topology.kubernetes.io/zone
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              app: shop
        - topologyKey: kubernetes.io/hostname
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              app: shop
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
        - name: shop
          image: registry.example/mosaik:1
          # Plain HTTP, for clients inside the cluster. For others, add an Ingress with TLS, or pass --tls-cert and --tls-key instead.
          command: [mosaik, serve, shop, "map:stock", "map:sent", "queue:receipts", --http, "[::]:8080", --insecure]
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
            - name: MOSAIK_HTTP_TOKEN
              valueFrom:
                secretKeyRef:
                  name: mosaik
                  key: token
            # For Prometheus. Without this key, nothing can read /metrics.
            - name: MOSAIK_METRICS_TOKEN
              valueFrom:
                secretKeyRef:
                  name: mosaik
                  key: metrics-token
                  optional: true
            - name: MOSAIK_NETWORK
              value: shop
            # All IPv6 and IPv4 addresses. Also works on a host without IPv6.
            - name: MOSAIK_LISTEN
              value: "[::]:7000"
            # The service name resolves to all pods, so it does not change when you scale.
            - name: MOSAIK_BOOTSTRAP
              value: shop:7000
            # Only the first three pods may form the group, so pods that a scale-up adds never form a second one.
            - name: MOSAIK_FORMATION
              valueFrom:
                fieldRef:
                  fieldPath: metadata.name
            - name: MOSAIK_DATA_DIR
              value: /data
          ports:
            - name: mosaik
              containerPort: 7000
            - name: http
              containerPort: 8080
          readinessProbe:
            httpGet:
              path: /readyz?group=shop
              port: http
            periodSeconds: 2
          # Passes even while the member is waiting for others, because killing it would not help.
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
