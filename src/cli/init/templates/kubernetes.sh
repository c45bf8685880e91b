# Uses the current context and namespace of kubectl.
kubectl apply --kustomize .
[ -z "$restart" ] || kubectl rollout restart statefulset/waxwing
kubectl rollout status statefulset/waxwing --timeout 10m
kubectl rollout status statefulset/waxwing-caddy --timeout 10m
