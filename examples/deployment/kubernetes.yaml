# A cluster of three pods with two nodes each. See docs/server/deployment.md#kubernetes.
apiVersion: v1
kind: Service
metadata: { name: nuthatch }
spec:
  clusterIP: None
  # The nodes must find each other by name before they can become ready.
  publishNotReadyAddresses: true
  selector: { app: nuthatch }
  ports: [{ name: client, port: 6379 }]
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: { name: nuthatch }
spec:
  # Any two pods may hold both copies of a shard.
  maxUnavailable: 1
  selector: { matchLabels: { app: nuthatch } }
---
apiVersion: apps/v1
kind: StatefulSet
metadata: { name: nuthatch }
spec:
  serviceName: nuthatch
  replicas: 3
  # No pod becomes ready alone, so Kubernetes must not wait for the first pod before it starts the second.
  # Updates still replace one pod at a time.
  podManagementPolicy: Parallel
  selector: { matchLabels: { app: nuthatch } }
  template:
    metadata: { labels: { app: nuthatch } }
    spec:
      terminationGracePeriodSeconds: 60
      automountServiceAccountToken: false
      # Otherwise, Kubernetes would set variables such as NUTHATCH_PORT to the addresses of Services.
      enableServiceLinks: false
      securityContext: { runAsNonRoot: true, fsGroup: 1000, seccompProfile: { type: RuntimeDefault } }
      # Each pod needs a host of its own. Remove this rule to try the file on a single host.
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector: { matchLabels: { app: nuthatch } }
      containers:
        - name: nuthatch
          image: nuthatch:0.2.0 # from your registry
          env:
            - { name: POD, valueFrom: { fieldRef: { fieldPath: metadata.name } } }
            - { name: NAMESPACE, valueFrom: { fieldRef: { fieldPath: metadata.namespace } } }
            # This listens on IPv4 and IPv6. Remove it if the kernel of your hosts has IPv6 turned off.
            - { name: NUTHATCH_HOST, value: "::" }
            - { name: NUTHATCH_PROCESSES, value: "2" }
            # Clients connect to the name that a node announces, so it must resolve in every namespace.
            - { name: NUTHATCH_ANNOUNCE_HOST, value: $(POD).nuthatch.$(NAMESPACE).svc }
            - { name: NUTHATCH_JOIN, value: "nuthatch-0.nuthatch,nuthatch-1.nuthatch,nuthatch-2.nuthatch" }
            - { name: NUTHATCH_HTTP_PORT, value: "9379" }
            - { name: NUTHATCH_LIVENESS_PORT, value: "9378" }
            - { name: NUTHATCH_STOP_TIMEOUT, value: 55s }
            - { name: NUTHATCH_PASSWORD_FILE, value: /etc/nuthatch/password }
            - { name: NUTHATCH_CLUSTER_SECRET_FILE, value: /etc/nuthatch/cluster-secret }
            # These two files are empty except during a rotation.
            - { name: NUTHATCH_SECONDARY_PASSWORD_FILE, value: /etc/nuthatch/secondary-password }
            - { name: NUTHATCH_SECONDARY_CLUSTER_SECRET_FILE, value: /etc/nuthatch/secondary-cluster-secret }
          # Prometheus scrapes each node, so list one HTTP port for each of NUTHATCH_PROCESSES.
          ports:
            - { name: http-0, containerPort: 9379 }
            - { name: http-1, containerPort: 9380 }
            - { name: liveness, containerPort: 9378 }
          # The probes need neither TLS nor a password. /readyz answers for all nodes of the pod.
          readinessProbe:
            httpGet: { port: http-0, path: /readyz }
            periodSeconds: 2
            timeoutSeconds: 3
          # The supervisor replaces a node that hangs, and this probe fails only if it cannot do that.
          # A restart empties all nodes of the pod, so the probe waits for a whole minute.
          livenessProbe:
            httpGet: { port: liveness, path: /healthz }
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          resources: { requests: { cpu: 2, memory: 2Gi }, limits: { memory: 2Gi } }
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: { drop: [ALL] }
          volumeMounts:
            - { name: data, mountPath: /data }
            - { name: secrets, mountPath: /etc/nuthatch, readOnly: true }
      volumes:
        - { name: secrets, secret: { secretName: nuthatch } }
  volumeClaimTemplates:
    - metadata: { name: data }
      spec: { accessModes: [ReadWriteOnce], resources: { requests: { storage: 100Mi } } }
