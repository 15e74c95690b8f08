# Three to ten members on disk, scaled by CPU load. The first pods hold the votes, so scaling down needs no extra step.
# It needs the metrics server. See docs/operating/kubernetes.md for the commands.
apiVersion: v1
kind: Service
metadata:
  name: checkout
spec:
  clusterIP: None
  ipFamilyPolicy: PreferDualStack
  # Members must discover each other before they are ready, because readiness requires a quorum.
  publishNotReadyAddresses: true
  selector:
    app: checkout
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
  name: checkout-http
spec:
  ipFamilyPolicy: PreferDualStack
  selector:
    app: checkout
  ports:
    - name: http
      port: 80
      targetPort: http
---
# Draining Kubernetes nodes evicts only one member at a time, whatever the number of replicas.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: checkout
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      app: checkout
---
apiVersion: autoscaling/v2
kind: HorizontalPodAutoscaler
metadata:
  name: checkout
spec:
  scaleTargetRef:
    apiVersion: apps/v1
    kind: StatefulSet
    name: checkout
  # Never go below MOSAIK_EXPECT or below 3, because the group keeps that many votes.
  minReplicas: 3
  maxReplicas: 10
  metrics:
    - type: Resource
      resource:
        name: cpu
        target:
          type: Utilization
          averageUtilization: 70
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: checkout
spec:
  serviceName: checkout
  # There is no `replicas`, because each `kubectl apply` would reset the number that the autoscaler chose.
  # Start all pods together, or the first one would wait forever for a quorum.
  # A rollout can then delete a pod while another one is down, despite the disruption budget, so deploy only if `mosaik status` is healthy.
  podManagementPolicy: Parallel
  # Keep the volumes of removed pods, because a pod that was killed may still have a vote. This is the default.
  persistentVolumeClaimRetentionPolicy:
    whenScaled: Retain
  selector:
    matchLabels:
      app: checkout
  template:
    metadata:
      labels:
        app: checkout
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
              app: checkout
        - topologyKey: kubernetes.io/hostname
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              app: checkout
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
        - name: checkout
          image: registry.example/checkout:1
          command: [node, /app/main.mjs]
          securityContext:
            allowPrivilegeEscalation: false
            capabilities:
              drop: [ALL]
          resources:
            # The autoscaler's target is a percentage of this request.
            requests:
              cpu: 500m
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
            # The service name resolves to all pods, so it does not change when you scale.
            - name: MOSAIK_BOOTSTRAP
              value: checkout:7000
            # The number of members needed to form the group, and of the votes that it keeps. Set it to `minReplicas`.
            - name: MOSAIK_EXPECT
              value: "3"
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
            - name: metrics
              containerPort: 9464
          readinessProbe:
            httpGet:
              path: /readyz?group=visits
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
