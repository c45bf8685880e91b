# Names the files of an earlier deployment, while the script returns to it.
earlier=''
compose() { docker compose $earlier "$@"; }
use() {
    earlier="--project-directory . --file $1/compose.yaml"
    [ ! -e compose.override.yaml ] || earlier="$earlier --file compose.override.yaml"
    earlier="$earlier --file $1/images.yml"
}
write_variables() {
    # Docker prints a size such as 7.751GiB.
    mib=$(docker info 2>/dev/null | LC_ALL=C awk '/Total Memory:/ {
        printf "%d", $3 * ($3 ~ /TiB/ ? 1048576 : $3 ~ /GiB/ ? 1024 : 1)
    }')
    cat >.env <<END
COMPOSE_PROJECT_NAME=$(echo 'waxwing-{{domain}}' | tr . -)
NODE_USER=$(id -u):$(id -g)
NODE_MEMORY=$((${mib:-0} / 3))MiB
PROXY_FILES=$(cat applied/proxy/* | cksum | tr ' ' -)
END
}
# Prints a Compose file with the images of the running nodes. A new build can have the same tag.
images() {
    echo services:
    for node in a b c; do
        for container in $(compose ps --quiet $node); do
            image=$(docker inspect "$container" | grep -m 1 '"Image": "sha256:' | cut -d '"' -f 4)
            echo "  $node: { image: '$image', pull_policy: never }"
        done
    done
}
unhealthy() {
    compose logs --tail 30 "$1" >&2
    echo "error: $1 is not healthy; see its log above" >&2
    return 1
}
reload() { compose exec -T "$1" /waxwing reload --quiet --pid 1; }
update() {
    compose up --detach --no-deps --wait ${restart:+--force-recreate} "$1" && reload "$1" &&
        compose exec -T "$1" /waxwing wait --quiet --members 3 --converged --timeout 60s || unhealthy "$1"
}
update_caddy() { compose up --detach --no-deps --wait caddy || unhealthy caddy; }
undo() {
    [ -d applied/before/nodes ] && grep -q image applied/before/images.yml || return 0
    use applied/before
    write_variables
    # The failed node is the first.
    for node in $touched; do update "$node" || return; done
    for node in a b c; do reload $node || return; done
    update_caddy
}

[ -z "$rollback" ] || return_to_previous
mkdir -p data/a data/b data/c
write_variables
if [ -n "$rollback" ]; then
    grep -q image applied/previous/images.yml ||
        fail "no node ran before the last deployment" "revert your change, and run apply.sh"
    use applied/previous
else
    for node in a b c; do compose run --rm --no-deps -T $node check-config --quiet; done
    compose run --rm --no-deps -T caddy caddy adapt --config /etc/caddy/Caddyfile >/dev/null
    if [ -e applied/nodes/database.url ]; then
        compose run --rm --no-deps -T a database migrate --cluster '{{cluster}}' \
            --app-file /etc/waxwing/waxwing.app.toml
    fi
    [ -e applied/compose.yaml ] || cp compose.yaml applied/before
    cp compose.yaml applied
fi
images >applied/before/images.yml
phase=changing touched=''
# A new node is not ready without the others, so all start together.
compose up --detach --no-recreate a b c
for node in a b c; do
    touched="$node $touched"
    update $node
done
update_caddy
images >applied/images.yml
keep_as_previous "$(diff -rq -x before -x previous applied applied/before)"
