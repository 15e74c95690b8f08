# Three members of a SQLite database, which run examples/stock. See docs/operating/kubernetes.md for the commands.
# The volume, `maxBytes` and the memory follow the section "Databases" of docs/operating/limits.md.
apiVersion: v1
kind: Service
metadata:
  name: stock
spec:
  clusterIP: None
  ipFamilyPolicy: PreferDualStack
  # Members must discover each other before they are ready, because readiness requires a quorum.
  publishNotReadyAddresses: true
  selector:
    app: stock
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
  name: stock-http
spec:
  ipFamilyPolicy: PreferDualStack
  selector:
    app: stock
  ports:
    - name: http
      port: 80
      targetPort: http
---
# Draining Kubernetes nodes evicts only one member at a time, whatever the number of replicas.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: stock
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      app: stock
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: stock
spec:
  serviceName: stock
  replicas: 3
  # Start all pods together, or the first one would wait forever for a quorum.
  # A rollout can then delete a pod while another one is down, despite the disruption budget, so deploy only if `mosaik status` is healthy.
  podManagementPolicy: Parallel
  selector:
    matchLabels:
      app: stock
  template:
    metadata:
      labels:
        app: stock
    spec:
      # Allows 5 s for preStop, 10 s for in-flight requests and 17 s for `network.close()`.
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
              app: stock
        - topologyKey: kubernetes.io/hostname
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              app: stock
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
        - name: stock
          image: registry.example/stock:1
          command: [node, /app/main.mjs]
          securityContext:
            allowPrivilegeEscalation: false
            capabilities:
              drop: [ALL]
          resources:
            # 1 GiB for the database, whatever its `maxBytes`, and 1 GiB for the other two groups.
            limits:
              memory: 2Gi
          env:
            - name: MOSAIK_SECRET
              valueFrom:
                secretKeyRef:
                  name: mosaik
                  key: secret
            # At least 32 random characters.
            - name: COOKIE_SECRET
              valueFrom:
                secretKeyRef:
                  name: stock
                  key: cookie
            # The HTTP server's address. Use 0.0.0.0 if the kernel has no IPv6.
            - name: HOST
              value: "::"
            # All IPv6 and IPv4 addresses. Also works on a host without IPv6.
            - name: MOSAIK_LISTEN
              value: "[::]:7000"
            # The service name resolves to all pods, so it does not change when you scale.
            - name: MOSAIK_BOOTSTRAP
              value: stock:7000
            # The number of members needed to form the group. Keep it at 3 when you add replicas.
            - name: MOSAIK_EXPECT
              value: "3"
            # Only the first three pods may form the group, so pods that a scale-up adds never form a second one.
            - name: MOSAIK_FORMATION
              valueFrom:
                fieldRef:
                  fieldPath: metadata.name
            - name: MOSAIK_DATA_DIR
              value: /data
            # The application passes this as `maxBytes`. Before you raise it, enlarge the volumes by twice as much.
            - name: DATABASE_MAX_MIB
              value: "8192"
          ports:
            - name: mosaik
              containerPort: 7000
            - name: http
              containerPort: 8080
            - name: metrics
              containerPort: 9464
          readinessProbe:
            httpGet:
              path: /readyz?group=stock&group=shop&group=web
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
            # Two copies of a full file, 3 GiB for the log and the journal, and 1 GiB each for the other groups and the file system.
            # After a restore, the second copy is the discarded one, so delete /data/aside once you have checked the data.
            storage: 21Gi
