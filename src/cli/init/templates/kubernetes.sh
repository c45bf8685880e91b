# Uses the current context of kubectl.
kubectl() { command kubectl {{namespace}}"$@"; }

if [ -e applied/nodes/database.url ]; then
    kubectl delete job waxwing-migrate --ignore-not-found
    # The job and its files come first. The nodes change only after the migration.
    kubectl apply --kustomize . --selector 'app notin (waxwing, waxwing-caddy)'
    if ! kubectl wait job/waxwing-migrate --for condition=complete --timeout 5m; then
        kubectl logs job/waxwing-migrate
        exit 1
    fi
fi
kubectl apply --kustomize .
[ -z "$restart" ] || kubectl rollout restart statefulset/waxwing
kubectl rollout status statefulset/waxwing --timeout 10m
kubectl rollout status statefulset/waxwing-caddy --timeout 10m
