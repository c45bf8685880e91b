# Uses the current context of kubectl.
kubectl() { command kubectl {{namespace}}"$@"; }
sets='waxwing waxwing-caddy'
# Arguments: an object, and the path of a field.
field() { kubectl get "$1" --ignore-not-found --output "jsonpath={$2}"; }
# Prints each StatefulSet with its revision. A revision names the image, the settings and the files.
revisions() {
    kubectl get statefulset $sets --ignore-not-found --no-headers \
        --output custom-columns=SET:.metadata.name,REVISION:.status.currentRevision
}
# Argument: a selector.
unready_pods() {
    kubectl get pods --selector "$1" --no-headers \
        --output 'custom-columns=POD:.metadata.name,READY:.status.containerStatuses[0].ready' |
        awk '$2 != "true" { print $1 }'
}
# Prints why pods can't start. Argument: a selector.
failing_pods() {
    state='.status.containerStatuses[0]'
    columns="POD:.metadata.name,READY:$state.ready,RESTARTS:$state.restartCount"
    columns="$columns,REASON:$state.state.waiting.reason,TEXT:$state.state.waiting.message"
    kubectl get pods --selector "$1" --no-headers --output "custom-columns=$columns" | awk '
        $2 == "true" { next }
        $4 ~ /Image|^CreateContainer/ { pod = $1; $1 = $2 = $3 = ""; $0 = $0; $1 = $1; print pod ": " $0; next }
        $3 + 0 > 1 { print $1 ": the program ends after each start" }'
}
# Prints why Kubernetes has last refused a pod of this object.
refusal() {
    kubectl get events --field-selector "involvedObject.name=$1,reason=FailedCreate" \
        --sort-by .lastTimestamp --no-headers --output custom-columns=TEXT:.message | tail -n 1
}
causes_of_set() {
    failing_pods "app=$set,controller-revision-hash=$revision"
    [ "$(field "statefulset/$set" .status.replicas)" = "$(field "statefulset/$set" .spec.replicas)" ] ||
        refusal "$set"
}
causes_of_job() {
    failing_pods job-name=waxwing-migrate
    [ -n "$(field job/waxwing-migrate .status.active)$(field job/waxwing-migrate .status.failed)" ] ||
        refusal waxwing-migrate
}
# Repeats a command until it succeeds. Gives up after the time limit, or at a cause that has lasted
# for 30 seconds. Arguments: the limit in seconds, a function that prints causes, and the command.
repeat() {
    deadline=$(($(date +%s) + $1)) causes=$2 since='' shown=''
    shift 2
    while :; do
        progress=$("$@" 2>&1) && return
        progress=$(printf '%s\n' "$progress" | grep -v 'timed out waiting' | tail -n 1)
        [ "$progress" = "$shown" ] || echo "$progress"
        shown=$progress cause=$($causes) now=$(date +%s)
        if [ -z "$cause" ]; then since=$now; else since=${since:-$now}; fi
        [ "$now" -lt $deadline ] && [ $((now - since)) -lt 30 ] || break
        sleep 1
    done
    printf 'error: %s\nhint: correct that, and run apply.sh again\n' \
        "${cause:-not ready within the time limit; see kubectl get events}" >&2
    return 1
}
await() {
    for set in $sets; do
        # After a refusal, Kubernetes waits for minutes, unless the object changes.
        kubectl annotate "statefulset/$set" "waxwing/applied=$(date +%s)" --overwrite >/dev/null &&
            kubectl wait "statefulset/$set" >/dev/null \
                --for "jsonpath={.status.observedGeneration}=$(field "statefulset/$set" .metadata.generation)" &&
            revision=$(field "statefulset/$set" .status.updateRevision) || return
        # A StatefulSet would wait for its failed pods.
        for pod in $(unready_pods "app=$set,controller-revision-hash!=$revision"); do
            kubectl delete pod "$pod" --ignore-not-found --wait=false || return
        done
    done
    for set in $sets; do
        revision=$(field "statefulset/$set" .status.updateRevision)
        repeat 600 causes_of_set kubectl rollout status "statefulset/$set" --timeout 4s && continue
        for pod in $(unready_pods "app=$set"); do kubectl logs "$pod" --tail 30 >&2 || true; done
        return 1
    done
}
has_job_ended() {
    [ -n "$(field job/waxwing-migrate '.status.conditions[?(@.type=="Failed")].type')" ] ||
        kubectl wait job/waxwing-migrate --for condition=complete --timeout 4s
}
migrate() {
    kubectl delete job waxwing-migrate --ignore-not-found
    # The job and its files come first. The nodes change only after the migration.
    kubectl apply --kustomize . --selector 'app notin (waxwing, waxwing-caddy)'
    repeat 300 causes_of_job has_job_ended &&
        kubectl wait job/waxwing-migrate --for condition=complete --timeout 0 2>/dev/null && return
    kubectl logs job/waxwing-migrate >&2 || true
    fail "the migration of the database has failed" "correct the error above, and run apply.sh again"
}
# Argument: the number of nodes.
expect() {
    [ -z "$(field configmap/waxwing-size .metadata.name)" ] ||
        kubectl patch configmap waxwing-size --patch "{\"data\": {\"expect\": \"$1\"}}" >/dev/null
}
# Stops one node after the other. Argument: how many stay.
shrink() {
    count=$(field statefulset/waxwing .spec.replicas)
    while [ -n "$count" ] && [ -n "$1" ] && [ "$count" -gt "$1" ]; do
        count=$((count - 1))
        echo "Stopping waxwing-$count."
        expect "$1" || return
        [ "$(field "pod/waxwing-$count" '.status.containerStatuses[0].ready')" != true ] ||
            kubectl exec "waxwing-$count" -- /waxwing wait --converged --timeout 2m >/dev/null ||
            echo "warning: waxwing-$count stops, although the nodes have not converged" >&2
        kubectl scale statefulset/waxwing --replicas $count >/dev/null &&
            kubectl wait "pod/waxwing-$count" --for delete --timeout 3m >/dev/null || return
    done
}
restore() {
    size=$(cat "$1/size" 2>/dev/null) || true
    shrink "$size" || echo "warning: the remaining extra nodes stop together" >&2
    while read -r set revision; do
        number=$(kubectl get controllerrevision "$revision" --output 'jsonpath={.revision}') &&
            kubectl rollout undo "statefulset/$set" --to-revision "$number" || return
    done <"$1/revisions"
    if [ -n "$size" ]; then
        echo "Number of nodes: $size"
        expect "$size" && kubectl scale statefulset/waxwing --replicas "$size" >/dev/null || return
    fi
    await
}
undo() { [ ! -s applied/before/revisions ] || restore applied/before; }
# Argument: a folder.
record() {
    revisions >"$1/revisions"
    field statefulset/waxwing .spec.replicas >"$1/size"
}

record applied/before
if [ -n "$rollback" ]; then
    return_to_previous
    [ -s applied/previous/revisions ] && cmp -s applied/before/revisions applied/revisions ||
        fail "this folder lacks the deployment before the running one" "revert your change, and run apply.sh"
    phase=changing
    restore applied/previous
else
    # A first install that has failed is nothing to return to.
    [ -e applied/revisions ] || [ -n "$(field statefulset/waxwing .status.readyReplicas)" ] ||
        : >applied/before/revisions
    size=$(kubectl apply --kustomize . --selector 'app in (waxwing, waxwing-caddy)' --dry-run=server \
        --output 'jsonpath={.items[?(@.spec.serviceName=="waxwing-nodes")].spec.replicas}')
    [ ! -e applied/nodes/database.url ] || migrate
    phase=changing
    shrink "$size"
    kubectl apply --kustomize .
    [ -z "$restart" ] || kubectl rollout restart statefulset/waxwing
    await
fi
record applied
keep_as_previous "$(diff applied/revisions applied/before/revisions; diff applied/size applied/before/size)"
