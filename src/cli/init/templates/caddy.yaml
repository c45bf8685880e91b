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
# Caddy finds the ready nodes through this service, so their number changes without its restart.
apiVersion: v1
kind: Service
metadata:
  name: waxwing-ready
  labels: { app: waxwing-caddy }
spec:
  clusterIP: None
  selector: { app: waxwing }
  ports:
    - { name: web, port: 7404 }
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
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        # Also opens certificates that Caddy has stored as root.
        fsGroup: 65532
        seccompProfile: { type: RuntimeDefault }
        sysctls: [{ name: net.ipv4.ip_unprivileged_port_start, value: "80" }]
      containers:
        - name: caddy
          image: caddy:{{caddy}}
          ports:
            - { name: http, containerPort: 80 }
            - { name: https, containerPort: 443 }
          readinessProbe:
            tcpSocket: { port: https }
            periodSeconds: 2
          lifecycle:
            # The service needs some seconds to stop sending new connections to a pod that ends.
            preStop: { sleep: { seconds: 5 } }
          resources:
            requests: { cpu: 100m, memory: 128Mi }
          securityContext:
            allowPrivilegeEscalation: false
            # The program in Caddy's image does not start without this capability.
            capabilities: { drop: [ALL], add: [NET_BIND_SERVICE] }
          volumeMounts:
            - { name: files, mountPath: /etc/caddy, readOnly: true }
            - { name: config, mountPath: /config }
            - { name: data, mountPath: /data }
      volumes:
        - { name: config, emptyDir: {} }
        - name: files
          configMap: { name: waxwing-caddy }
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources: { requests: { storage: 1Gi } }
