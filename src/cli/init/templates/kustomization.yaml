# The names of the generated objects contain a hash. So a changed file restarts the pods that use it,
# one after the other, and apply.sh knows when all have it.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources: [nodes.yaml, caddy.yaml{{job}}]
secretGenerator:
  - { name: waxwing, files: [applied/nodes/cluster.secret{{url}}] }
  - { name: waxwing-variables, envs: [applied/variables.env] }
configMapGenerator:
  - { name: waxwing-app, files: [applied/nodes/waxwing.app.toml] }
  - { name: waxwing-caddy, files: [applied/proxy/Caddyfile, applied/proxy/waxwing-ca.pem] }
