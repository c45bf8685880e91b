image:
  repository: waxwing
  # Default: the version of the chart's program.
  tag: ""
  pullPolicy: IfNotPresent
  pullSecrets: []

# Number of nodes. Each one needs a certificate in the secret.
replicas: 3

cluster:
  # Name of the cluster, as in `waxwing certs node --cluster`.
  name: prod
  # DNS domain of the Kubernetes cluster. The certificates must contain it.
  domain: cluster.local
  # Secret with certificates, keys and the cluster secret. Default: the name of the release.
  secret: ""

# Whether the first address of a pod is IPv6.
ipv6: false

# The port for browsers. If `env` sets WAXWING_CONFIG, that file must set listen.web.
web:
  # Secret of the type kubernetes.io/tls, with a certificate that browsers accept. Default: the
  # certificate of the node.
  tlsSecret: ""
  # Networks of the ingress or load balancer that ends TLS, such as [10.42.0.0/16].
  proxies: []
  # Web pages that may connect, such as [https://app.example.com]. Default: all that have a token.
  origins: []
  service:
    type: ClusterIP
    port: 7404
    annotations: {}

storage:
  size: 1Gi
  # Default: the default class of the Kubernetes cluster.
  className: ""

resources:
  requests: { cpu: 500m, memory: 256Mi }
  limits: { memory: 2Gi }

# More settings of the nodes, such as { name: WAXWING_LIMITS_PAYLOAD, value: 2MiB }.
env: []

# For pods.
annotations: {}
nodeSelector: {}
tolerations: []
