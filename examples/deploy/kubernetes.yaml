# Three agents that find each other through the API of Kubernetes: kubectl apply -f kubernetes.yaml
#
# First build the image from the Dockerfile beside this file, and load it into the nodes or push it to a registry.
apiVersion: v1
kind: Service
metadata: { name: hearsay }
spec:
  clusterIP: None
  # Pods get ready after they looked for others. Without this line they would wait for each other.
  publishNotReadyAddresses: true
  selector: { app: hearsay }
  ports:
    - { name: gossip-udp, port: 7946, protocol: UDP }
    - { name: gossip-tcp, port: 7946, protocol: TCP }
---
apiVersion: v1
kind: ServiceAccount
metadata: { name: hearsay }
---
# Lets the agents list the addresses behind the service. With HEARSAY_JOIN=dns+hearsay they need no rights.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: { name: hearsay }
rules:
  - { apiGroups: [discovery.k8s.io], resources: [endpointslices], verbs: [list] }
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: { name: hearsay }
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: Role, name: hearsay }
subjects:
  - { kind: ServiceAccount, name: hearsay }
---
apiVersion: apps/v1
kind: StatefulSet
metadata: { name: hearsay }
spec:
  serviceName: hearsay
  replicas: 3
  podManagementPolicy: Parallel
  selector: { matchLabels: { app: hearsay } }
  template:
    metadata:
      labels: { app: hearsay }
      annotations: { prometheus.io/scrape: 'true', prometheus.io/port: '9101' }
    spec:
      serviceAccountName: hearsay
      # Longer than the agent takes to leave the cluster (HEARSAY_LEAVE_TIMEOUT, 8 s).
      terminationGracePeriodSeconds: 20
      securityContext: { runAsNonRoot: true, runAsUser: 1000, fsGroup: 1000 }
      containers:
        - name: agent
          image: hearsay:latest
          # For the tag latest the default is Always, which ignores an image that was loaded into the nodes.
          imagePullPolicy: IfNotPresent
          env:
            - { name: HEARSAY_JOIN, value: k8s=hearsay }
            # Health and metrics, readable for everybody in the cluster.
            - { name: HEARSAY_METRICS, value: ':9101' }
            # All members need the same key: kubectl create secret generic hearsay --from-literal=key=$(hearsay keygen)
            - name: HEARSAY_KEYS
              valueFrom: { secretKeyRef: { name: hearsay, key: key } }
          ports:
            - { name: gossip-udp, containerPort: 7946, protocol: UDP }
            - { name: gossip-tcp, containerPort: 7946, protocol: TCP }
            - { name: metrics, containerPort: 9101 }
          livenessProbe: { httpGet: { path: /healthz, port: metrics } }
          readinessProbe: { httpGet: { path: /readyz, port: metrics } }
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: { drop: [ALL] }
          volumeMounts:
            - { name: tmp, mountPath: /tmp }
            - { name: data, mountPath: /var/lib/hearsay }
      volumes:
        - { name: tmp, emptyDir: { medium: Memory } }
  volumeClaimTemplates:
    - metadata: { name: data }
      spec: { accessModes: [ReadWriteOnce], resources: { requests: { storage: 1Gi } } }
