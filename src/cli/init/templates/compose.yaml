# Three Waxwing nodes and Caddy on one machine. apply.sh starts them. Don't apply a change with
# `docker compose up`: it restarts all nodes at once, and they lose the history of all topics.
x-node: &node
  image: "{{image}}"
  # No image of Waxwing is published. `docker build -t waxwing .` in its repository creates one.
  pull_policy: {{pull}}
  user: ${NODE_USER:?run apply.sh} # owner of the files
  init: true # passes every signal on to the node
  read_only: true
  cap_drop: [ALL]
  stop_grace_period: 90s # SIGTERM drains the node, which takes up to 60 s
  restart: unless-stopped
  ulimits: { nofile: 65536 } # enough for 58,000 clients
  env_file: [applied/variables.env]
  healthcheck:
    test: [CMD, /waxwing, health, --ready]
    interval: 5s
    timeout: 6s
    start_period: 60s

x-environment: &environment
  WAXWING_NODE_DATA_DIR: /var/lib/waxwing
  WAXWING_CLUSTER_NAME: {{cluster}}
  WAXWING_CLUSTER_SEEDS: a:7401,b:7401,c:7401
  WAXWING_CLUSTER_EXPECT: "3"
  WAXWING_CLUSTER_SECRET_FILE: /etc/waxwing/cluster.secret
  WAXWING_SECURITY_APP_FILE: /etc/waxwing/waxwing.app.toml
  WAXWING_LIMITS_MEMORY: ${NODE_MEMORY:-0} # a third of the memory of the machine
  WAXWING_TLS_DERIVE: "true"
  WAXWING_LISTEN_GRPC: 0.0.0.0:7400
  WAXWING_LISTEN_PEER: 0.0.0.0:7401
  WAXWING_LISTEN_HTTP: 0.0.0.0:7402
  WAXWING_LISTEN_WEB: 0.0.0.0:7404
  WAXWING_WEB_NODE_CERT: "true"
  # Containers of this network may name the address of a client. The port is not published.
  WAXWING_WEB_PROXIES: 10.0.0.0/8,172.16.0.0/12,192.168.0.0/16

# The mounts are folders, because a container does not see that a mounted file was replaced.
services:
{{nodes}}  caddy:
    image: caddy:{{caddy}}
    restart: unless-stopped
    ulimits: { nofile: 262144 }
    # Caddy restarts when its files change.
    labels: { waxwing.files: "${PROXY_FILES:?run apply.sh}" }
    ports: ["80:80", "443:443", "443:443/udp"]
    volumes: ["./applied/proxy:/etc/caddy:ro", "caddy:/data"]

volumes:
  caddy: {} # the public certificate
