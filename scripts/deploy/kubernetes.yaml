# Three nodes in Kubernetes 1.30 or later, with TLS, keys and a cluster secret. Run this first, with
# the namespace that kubectl uses:
#
#   namespace=default
#   umask 077
#   waxwing certs ca
#   for i in 0 1 2; do
#     waxwing certs node waxwing-$i --cluster prod --host "waxwing-$i.waxwing-nodes.$namespace.svc.cluster.local" \
#       waxwing "waxwing.$namespace" "waxwing.$namespace.svc.cluster.local" \
#       "waxwing-browsers.$namespace.svc.cluster.local"
#   done
#   waxwing key create --file access.toml --publish '*' --subscribe '*' --presence '*' > backend.key
#   waxwing key create --file access.toml --admin > ops.key
#   waxwing key create --file access.toml --observe > observer.key
#   head -c 32 /dev/urandom | base64 > gossip.keys
#   head -c 32 /dev/urandom | base64 > app.secret
#   printf '%s\n' '[[issuer]]' 'name = "app"' 'algorithm = "HS256"' 'secret_file = "app.secret"' \
#     'audience = "waxwing"' 'namespaces = ["default"]' >> access.toml
#   kubectl create secret generic waxwing --from-file=ca.pem --from-file=gossip.keys --from-file=access.toml \
#     --from-file=observer.key --from-file=app.secret \
#     $(for i in 0 1 2; do echo --from-file=waxwing-$i.pem --from-file=waxwing-$i.key; done)
#   kubectl apply -f kubernetes.yaml
#
# If the first address of a pod is IPv6, replace the last command by this one:
#
#   sed 's/"0.0.0.0:/"[::]:/; s/"$(POD_IP):/"[$(POD_IP)]:/' kubernetes.yaml | kubectl apply -f -
#
# Clients need ca.pem and a key, such as backend.key. Web pages need a token that is signed with
# app.secret. After a change of the secret, the nodes reload certificates by themselves. For keys,
# run this for each pod:
#
#   kubectl exec waxwing-0 -- /waxwing reload --pid 1
#
# This file is also the source of the Helm chart, and of `waxwing init --for kubernetes`, which has
# its own version of each section from `begin` to `end`.
apiVersion: v1
kind: ConfigMap
metadata:
  name: waxwing-size
  labels: { app: waxwing }
data:
  # Keep this equal to `replicas`. Running nodes follow it.
  expect: "3"
---
apiVersion: v1
kind: Service
metadata:
  name: waxwing-nodes
  labels: { app: waxwing }
spec:
  # Nodes find each other through this service. It also lists nodes that are not ready, because a
  # node is not ready before it has found the others.
  clusterIP: None
  publishNotReadyAddresses: true
  selector: { app: waxwing }
  ports:
    - { name: grpc, port: 7400 }
    - { name: peer, port: 7401 }
    - { name: gossip, port: 7401, protocol: UDP }
---
apiVersion: v1
kind: Service
metadata:
  name: waxwing
  labels: { app: waxwing }
spec:
  selector: { app: waxwing }
  ports:
    - { name: grpc, port: 7400 }
    - { name: http, port: 7402 }
    - { name: redis, port: 7403 }
---
apiVersion: v1
kind: Service
metadata:
  name: waxwing-browsers
  labels: { app: waxwing }
spec:
  # A service of its own, so that you can open it to the internet without the other ports.
  type: ClusterIP
  selector: { app: waxwing }
  ports:
    - { name: web, port: 7404, targetPort: 7404 }
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: waxwing
spec:
  maxUnavailable: 1
  selector:
    matchLabels: { app: waxwing }
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: waxwing
  labels: { app: waxwing }
spec:
  serviceName: waxwing-nodes
  replicas: 3
  podManagementPolicy: Parallel
  # An update restarts one node at a time. This gives each node time to get a Raft vote.
  minReadySeconds: 10
  selector:
    matchLabels: { app: waxwing }
  template:
    metadata:
      labels: { app: waxwing }
    spec:
      # preStop takes 5 s. SIGTERM then drains the node, which takes up to 60 s.
      terminationGracePeriodSeconds: 90
      # Without this, Kubernetes adds variables such as WAXWING_PORT to the environment.
      enableServiceLinks: false
      automountServiceAccountToken: false
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels: { app: waxwing }
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        # Secret files then belong to root, and only this group can read them. The node requires
        # this.
        fsGroup: 65532
        seccompProfile: { type: RuntimeDefault }
      containers:
        - name: waxwing
          # begin image
          image: waxwing
          # end
          args: [start]
          env:
            - name: POD_NAME
              valueFrom: { fieldRef: { fieldPath: metadata.name } }
            - name: POD_NAMESPACE
              valueFrom: { fieldRef: { fieldPath: metadata.namespace } }
            - name: POD_IP
              valueFrom: { fieldRef: { fieldPath: status.podIP } }
            - name: NODES
              valueFrom: { configMapKeyRef: { name: waxwing-size, key: expect } }
            - { name: WAXWING_NODE_NAME, value: $(POD_NAME) }
            - { name: WAXWING_NODE_DATA_DIR, value: /var/lib/waxwing }
            - { name: WAXWING_CLUSTER_NAME, value: prod }
            - { name: WAXWING_CLUSTER_SEEDS, value: "waxwing-nodes:7401" }
            - { name: WAXWING_CLUSTER_EXPECT_FILE, value: /etc/size/expect }
            # For images of 0.5.0, which don't read that file. This needs `value`, because after a
            # rollback, kubectl can't replace that by `valueFrom`.
            - { name: WAXWING_CLUSTER_EXPECT, value: $(NODES) }
            # begin cluster secret
            - { name: WAXWING_CLUSTER_SECRET_FILE, value: /etc/waxwing/gossip.keys }
            # end
            - { name: WAXWING_LISTEN_GRPC, value: "0.0.0.0:7400" }
            - { name: WAXWING_LISTEN_PEER, value: "0.0.0.0:7401" }
            - { name: WAXWING_LISTEN_HTTP, value: "0.0.0.0:7402" }
            - { name: WAXWING_LISTEN_REDIS, value: "0.0.0.0:7403" }
            - { name: WAXWING_LISTEN_REDIS_CLUSTER, value: "0.0.0.0:7406" }
            # Other nodes use the address, because the name of a new pod may still have the address of
            # the pod before it.
            - { name: WAXWING_ADVERTISE_PEER, value: "$(POD_IP):7401" }
            - { name: WAXWING_ADVERTISE_GRPC, value: "$(POD_NAME).waxwing-nodes.$(POD_NAMESPACE).svc.cluster.local:7400" }
            # begin credentials
            # The certificate must contain the name that the node advertises to clients.
            - { name: WAXWING_TLS_CERT, value: /etc/waxwing/$(POD_NAME).pem }
            - { name: WAXWING_TLS_KEY, value: /etc/waxwing/$(POD_NAME).key }
            - { name: WAXWING_TLS_PEER_CA, value: /etc/waxwing/ca.pem }
            - { name: WAXWING_SECURITY_ACCESS_FILE, value: /etc/waxwing/access.toml }
            - { name: WAXWING_LISTEN_WEB, value: "0.0.0.0:7404" }
            # Browsers don't accept the node's certificate, but an ingress can. See docs/containers.md.
            - { name: WAXWING_WEB_CERT, value: /etc/waxwing/$(POD_NAME).pem }
            - { name: WAXWING_WEB_KEY, value: /etc/waxwing/$(POD_NAME).key }
            # For read-only commands in the container.
            - { name: WAXWING_TLS_CA, value: /etc/waxwing/ca.pem }
            - { name: WAXWING_KEY, valueFrom: { secretKeyRef: { name: waxwing, key: observer.key, optional: true } } }
            # end
            - { name: WAXWING_LOG_FORMAT, value: json }
          ports:
            - { name: grpc, containerPort: 7400 }
            - { name: peer, containerPort: 7401 }
            - { name: gossip, containerPort: 7401, protocol: UDP }
            - { name: http, containerPort: 7402 }
            - { name: redis, containerPort: 7403 }
            - { name: redis-cluster, containerPort: 7406 }
            - { name: web, containerPort: 7404 }
          # The health checks need no key, and a node answers them even if it accepts no more clients.
          startupProbe:
            httpGet: { path: /healthz, port: http, scheme: HTTPS }
            periodSeconds: 2
            timeoutSeconds: 5
            failureThreshold: 150
          readinessProbe:
            httpGet: { path: /readyz, port: http, scheme: HTTPS }
            periodSeconds: 5
            timeoutSeconds: 5
          # Restarts a node that has not answered for two minutes. A restart costs a busy node its
          # connections, so this must not be short.
          livenessProbe:
            httpGet: { path: /healthz, port: http, scheme: HTTPS }
            periodSeconds: 10
            timeoutSeconds: 10
            failureThreshold: 12
          lifecycle:
            # Services need some seconds to stop sending new clients to a pod that ends.
            preStop: { sleep: { seconds: 5 } }
          resources:
            requests: { cpu: 500m, memory: 256Mi }
            limits: { memory: 2Gi }
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: { drop: [ALL] }
          volumeMounts:
            # begin mounts
            - { name: credentials, mountPath: /etc/waxwing, readOnly: true }
            # end
            - { name: size, mountPath: /etc/size, readOnly: true }
            - { name: data, mountPath: /var/lib/waxwing }
      volumes:
        # begin volumes
        - name: credentials
          secret:
            secretName: waxwing
            defaultMode: 0440
        # end
        - { name: size, configMap: { name: waxwing-size } }
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources: { requests: { storage: 1Gi } }
