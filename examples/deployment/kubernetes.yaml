# A cluster of three pods with two nodes each. See docs/deployment.md#kubernetes.
apiVersion: v1
kind: Service
metadata: { name: nuthatch }
spec:
  clusterIP: None
  publishNotReadyAddresses: true # nodes must find each other before they are ready
  selector: { app: nuthatch }
  ports: [{ port: 6379 }]
---
apiVersion: apps/v1
kind: StatefulSet
metadata: { name: nuthatch }
spec:
  serviceName: nuthatch
  replicas: 3
  podManagementPolicy: Parallel
  minReadySeconds: 30 # time to copy the shards before the next pod is updated
  selector: { matchLabels: { app: nuthatch } }
  template:
    metadata: { labels: { app: nuthatch } }
    spec:
      terminationGracePeriodSeconds: 60
      securityContext: { fsGroup: 1000 }
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector: { matchLabels: { app: nuthatch } }
      containers:
        - name: nuthatch
          image: nuthatch:0.1.0 # from your registry
          envFrom: [{ secretRef: { name: nuthatch } }]
          env:
            - { name: POD, valueFrom: { fieldRef: { fieldPath: metadata.name } } }
            - { name: NUTHATCH_PROCESSES, value: "2" }
            - { name: NUTHATCH_ANNOUNCE_HOST, value: $(POD).nuthatch }
            - { name: NUTHATCH_JOIN, value: "nuthatch-0.nuthatch,nuthatch-1.nuthatch,nuthatch-2.nuthatch" }
            - { name: NUTHATCH_STOP_TIMEOUT, value: 55s }
          resources: { requests: { cpu: 2, memory: 2Gi }, limits: { memory: 2Gi } }
          readinessProbe: { exec: { command: [nuthatch, call, PING] }, timeoutSeconds: 5 }
          livenessProbe: { exec: { command: [nuthatch, call, PING] }, timeoutSeconds: 5, periodSeconds: 30 }
          volumeMounts: [{ name: data, mountPath: /data }]
  volumeClaimTemplates:
    - metadata: { name: data }
      spec: { accessModes: [ReadWriteOnce], resources: { requests: { storage: 100Mi } } }
