# The nodes of one region. Each folder in ../regions puts the name of its region before the names here.
# The service for other nodes. It includes pods that are not ready, because a starting node must reach its peers first.
apiVersion: v1
kind: Service
metadata:
  name: node
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: { app.kubernetes.io/name: meridian, app.kubernetes.io/component: node }
  ports:
    - { name: http, port: 8001, targetPort: http }
    - { name: peer, port: 9001, targetPort: peer }
---
# The service for applications. It includes only ready nodes.
apiVersion: v1
kind: Service
metadata:
  name: http
spec:
  selector: { app.kubernetes.io/name: meridian, app.kubernetes.io/component: node }
  ports:
    - { name: http, port: 80, targetPort: http }
    - { name: redis, port: 6379, targetPort: redis }
---
# The fallback for applications. It also includes nodes that are not ready, such as one that is still copying its data.
# Use it only in a region with one node: it also includes a node that has yet to join, and rejects requests.
apiVersion: v1
kind: Service
metadata:
  name: any
spec:
  publishNotReadyAddresses: true
  selector: { app.kubernetes.io/name: meridian, app.kubernetes.io/component: node }
  ports:
    - { name: http, port: 80, targetPort: http }
    - { name: redis, port: 6379, targetPort: redis }
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: node
spec:
  # All regions share this file, so each sets its own `replicas` in ../regions.
  serviceName: node
  podManagementPolicy: Parallel
  # Otherwise a new image would restart all regions at once.
  updateStrategy: { type: OnDelete }
  selector:
    matchLabels: { app.kubernetes.io/name: meridian, app.kubernetes.io/component: node }
  template:
    metadata:
      labels: { app.kubernetes.io/name: meridian, app.kubernetes.io/component: node }
    spec:
      automountServiceAccountToken: false
      # A node needs none of the variables that Kubernetes would add for each Service.
      enableServiceLinks: false
      # Longer than preStop plus --stop-delay-ms plus --stop-timeout-ms plus the ten seconds that a node may take to close its store.
      terminationGracePeriodSeconds: 30
      securityContext:
        runAsNonRoot: true
        runAsUser: 1000
        runAsGroup: 1000
        fsGroup: 1000
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: { type: RuntimeDefault }
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            # Kustomize would add the region to matchLabels, and the pods of other regions would not count.
            matchExpressions:
              - { key: app.kubernetes.io/name, operator: In, values: [meridian] }
              - { key: app.kubernetes.io/component, operator: In, values: [node] }
      containers:
        - name: node
          image: meridian
          # Set `args`, not `command`, which replaces the image's init process. A starting node could then miss a stop signal.
          args: [serve, --cluster, /etc/meridian/cluster.yaml]
          env:
            - name: MERIDIAN_NODE
              valueFrom: { fieldRef: { fieldPath: metadata.name } }
            - { name: MERIDIAN_HTTP_LISTEN, value: "0.0.0.0:8001" }
            - { name: MERIDIAN_PEER_LISTEN, value: "0.0.0.0:9001" }
            - { name: MERIDIAN_REDIS_LISTEN, value: "0.0.0.0:11001" }
            # For the command line in the pod.
            - { name: MERIDIAN_TOKEN_FILE, value: /run/secrets/cluster/admin-token }
          ports:
            - { name: http, containerPort: 8001 }
            - { name: peer, containerPort: 9001 }
            - { name: redis, containerPort: 11001 }
          # With TLS, each probe needs `scheme: HTTPS`. A node that cannot reach its database at startup exits after ten seconds.
          startupProbe:
            httpGet: { path: /health/live, port: http }
            periodSeconds: 2
            # An hour, because the first start after an upgrade may read the whole store.
            failureThreshold: 1800
          livenessProbe:
            httpGet: { path: /health/live, port: http }
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          # Must notice within --stop-delay-ms that a stopping node is not ready.
          # With ?data, a pod is ready only once it has its data and its peers have connected, so the disruption budget protects the other replicas.
          readinessProbe:
            httpGet:
              path: /health/ready?data
              port: http
            periodSeconds: 2
            timeoutSeconds: 5
            failureThreshold: 2
          # Proxies and load balancers notice a deleted pod some seconds after the Services.
          # Before Kubernetes 1.30, use `exec: { command: [sleep, "5"] }` instead of `sleep`.
          lifecycle: { preStop: { sleep: { seconds: 5 } } }
          # Set no CPU limit: a throttled node slows its peers.
          resources:
            requests: { cpu: 500m, memory: 512Mi }
            limits: { memory: 2Gi }
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: { drop: [ALL] }
          volumeMounts:
            - { name: cluster, mountPath: /etc/meridian, readOnly: true }
            - { name: secret, mountPath: /run/secrets/cluster, readOnly: true }
            - { name: data, mountPath: /var/lib/meridian }
            - { name: scratch, mountPath: /tmp }
      volumes:
        - name: cluster
          configMap: { name: cluster }
        - name: secret
          # 256 is octal 0400. For fsGroup, Kubernetes also lets the group read.
          secret: { secretName: cluster, defaultMode: 256 }
        # A restore unpacks the backup here, and a drill adds a store. A full emptyDir would get the pod evicted.
        - name: scratch
          ephemeral:
            volumeClaimTemplate:
              spec:
                accessModes: [ReadWriteOnce]
                resources:
                  requests: { storage: 60Gi }
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        # Use a disk, not a network file system: the store relies on fsync. Prefer ReadWriteOncePod if the driver has it.
        accessModes: [ReadWriteOnce]
        resources:
          requests: { storage: 20Gi }
