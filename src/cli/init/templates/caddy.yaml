# Caddy in front of the nodes. Point the domain at the external address of this service.
apiVersion: v1
kind: Service
metadata:
  name: waxwing-caddy
  labels: { app: waxwing-caddy }
spec:
  type: LoadBalancer
  # Keeps the address of each client. Nodes limit the connections of an address.
  externalTrafficPolicy: Local
  selector: { app: waxwing-caddy }
  ports:
    - { name: http, port: 80 }
    - { name: https, port: 443 }
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: waxwing-caddy
  labels: { app: waxwing-caddy }
spec:
  serviceName: waxwing-caddy
  # Several pods would need a shared volume for the certificate.
  replicas: 1
  selector:
    matchLabels: { app: waxwing-caddy }
  template:
    metadata:
      labels: { app: waxwing-caddy }
    spec:
      automountServiceAccountToken: false
      containers:
        - name: caddy
          image: caddy:{{caddy}}
          ports:
            - { name: http, containerPort: 80 }
            - { name: https, containerPort: 443 }
          readinessProbe:
            tcpSocket: { port: https }
            periodSeconds: 2
          resources:
            requests: { cpu: 100m, memory: 128Mi }
          securityContext:
            allowPrivilegeEscalation: false
            capabilities: { drop: [ALL], add: [NET_BIND_SERVICE] }
          volumeMounts:
            - { name: files, mountPath: /etc/caddy, readOnly: true }
            - { name: data, mountPath: /data }
      volumes:
        - name: files
          configMap: { name: waxwing-caddy }
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources: { requests: { storage: 1Gi } }
