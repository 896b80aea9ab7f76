# Agents join by this name. It lists pods before they are ready, because an agent becomes ready only by joining.
apiVersion: v1
kind: Service
metadata:
  name: seeds
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector:
    app: agent
---
# Other services join by this name. It lists only agents that are in the cluster.
apiVersion: v1
kind: Service
metadata:
  name: agents
spec:
  clusterIP: None
  selector:
    app: agent
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: agent
spec:
  replicas: 3
  # Start one new pod at a time, since two with the same wrong key would join each other and become ready.
  strategy:
    type: RollingUpdate
    rollingUpdate:
      maxSurge: 1
      maxUnavailable: 0
  selector:
    matchLabels:
      app: agent
  template:
    metadata:
      labels:
        app: agent
    spec:
      automountServiceAccountToken: false
      securityContext:
        runAsNonRoot: true
        fsGroup: 1000
        seccompProfile:
          type: RuntimeDefault
      containers:
        - name: agent
          image: tserf
          args: [agent, -config-dir=/etc/tserf]
          ports:
            - { name: health, containerPort: 7381 }
          startupProbe:
            httpGet: { path: /healthz, port: health }
            periodSeconds: 1
            failureThreshold: 60
          livenessProbe:
            httpGet: { path: /healthz, port: health }
            timeoutSeconds: 5
          readinessProbe:
            httpGet: { path: /readyz, port: health }
            periodSeconds: 2
            timeoutSeconds: 5
          volumeMounts:
            - { name: config, mountPath: /etc/tserf }
            - { name: keyring, mountPath: /etc/keyring }
            - { name: data, mountPath: /var/lib/tserf }
            - { name: tmp, mountPath: /tmp }
          resources:
            requests:
              cpu: 20m
              memory: 64Mi
            limits:
              memory: 256Mi
          securityContext:
            readOnlyRootFilesystem: true
            allowPrivilegeEscalation: false
            capabilities:
              drop: [ALL]
      volumes:
        - name: config
          configMap:
            name: agent
        - name: data
          emptyDir: {}
        - name: tmp
          emptyDir: {}
        - name: keyring
          secret:
            secretName: keyring
            defaultMode: 0440
