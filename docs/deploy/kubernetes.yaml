apiVersion: v1
kind: Service
metadata:
  name: files
spec:
  clusterIP: None
  # The nodes must find one another before they are ready.
  publishNotReadyAddresses: true
  selector:
    app: file-replication
  ports:
    - name: raft
      port: 6001
    - name: files
      port: 6002
    - name: http
      port: 8470
---
# The S3 endpoint, on the ready pods. See --s3 below.
apiVersion: v1
kind: Service
metadata:
  name: files-s3
spec:
  selector:
    app: file-replication
  ports:
    - name: s3
      port: 9000
      targetPort: s3
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: files
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      app: file-replication
---
# In addition to TLS, only the nodes may reach the Raft port and the data port. This needs a network plugin that enforces policies.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: files
spec:
  podSelector:
    matchLabels:
      app: file-replication
  policyTypes:
    - Ingress
  ingress:
    - from:
        - podSelector:
            matchLabels:
              app: file-replication
    - ports:
        - port: 8470
        - port: 9000
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: files
spec:
  serviceName: files
  replicas: 3
  # A node is ready when there is a leader, so all nodes must start at once.
  podManagementPolicy: Parallel
  selector:
    matchLabels:
      app: file-replication
  template:
    metadata:
      labels:
        app: file-replication
    spec:
      automountServiceAccountToken: false
      terminationGracePeriodSeconds: 60
      securityContext:
        runAsNonRoot: true
        runAsUser: 10001
        runAsGroup: 10001
        fsGroup: 10001
        # Otherwise each new pod makes all its files group-writable, including those that the node keeps private.
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile:
          type: RuntimeDefault
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels:
                    app: file-replication
      containers:
        - name: node
          image: file-replication:3.0.0
          args:
            - node
            - --peer=files-0=files-0.files:6001:6002
            - --peer=files-1=files-1.files:6001:6002
            - --peer=files-2=files-2.files:6001:6002
            # Additional pods join the first three.
            - --peer=$(HOSTNAME)=$(HOSTNAME).files:6001:6002
            - --join
            - --listen=0.0.0.0
            - --http=0.0.0.0:8470
            - --files=/files/node
            - --secrets=/secret/secret
            - -D=node.tls=secret
            # kubernetes.md says how to enable S3.
            - --s3=off
            - -D=node.s3.keys=/secret/s3-keys
          env:
            - name: HOSTNAME
              valueFrom:
                fieldRef:
                  fieldPath: metadata.name
            - name: FILEREPLICATION_DIR
              value: /raft/node
            # By default, Java caches the address of a name for 30 s, but a restarted pod has a new address.
            # When the heap is full, Java exits with 3, and the container restarts.
            - name: JDK_JAVA_OPTIONS
              value: -XX:MaxRAMPercentage=50 -XX:+ExitOnOutOfMemoryError -Dsun.net.inetaddr.ttl=5
          ports:
            - name: http
              containerPort: 8470
            - name: s3
              containerPort: 9000
          startupProbe:
            httpGet:
              path: /health
              port: http
            periodSeconds: 5
            failureThreshold: 60
          livenessProbe:
            httpGet:
              path: /health
              port: http
          readinessProbe:
            httpGet:
              path: /ready
              port: http
          resources:
            requests:
              cpu: 500m
              memory: 2Gi
            limits:
              memory: 2Gi
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop:
                - ALL
          volumeMounts:
            - name: files
              mountPath: /files
            - name: raft
              mountPath: /raft
            - name: secret
              mountPath: /secret
              readOnly: true
            - name: tmp
              mountPath: /tmp
      volumes:
        - name: secret
          secret:
            secretName: file-replication
            defaultMode: 0440
        - name: tmp
          emptyDir: {}
  volumeClaimTemplates:
    - metadata:
        name: files
      spec:
        accessModes:
          - ReadWriteOnce
        resources:
          requests:
            storage: 100Gi
    - metadata:
        name: raft
      spec:
        accessModes:
          - ReadWriteOnce
        resources:
          requests:
            storage: 10Gi
