#!/usr/bin/env bash
# Tests docker-compose.yml with three containers: publish and subscribe between them, a web page,
# a reload, one killed, one disconnected.
#
#   scripts/checks/compose-test.sh [BINARY]        default: the workspace's debug build
#
#   REQUIRE=1                               fail if the test can't run
#
# The image contains only the program and, if it is not static, its libraries. Nothing is
# downloaded. Needs root, dockerd 20.10 or later, docker-compose and iptables (on Debian: docker.io
# docker-compose iptables).
#
# The script starts its own engine in a network namespace, which also contains its firewall rules.
# Everything is removed at the end. If something is missing, the script prints "not run" and
# exits with 77.
set -euo pipefail
cd "$(dirname "$0")/../.."
exec </dev/null

not_run() {
    echo "compose-test: not run ($*)"
    [ "${REQUIRE:-}" = 1 ] && exit 1
    exit 77
}
[ "$(id -u)" = 0 ] || not_run "not root"
for tool in curl ip nsenter dockerd docker docker-compose iptables; do
    command -v "$tool" >/dev/null || not_run "$tool is missing"
done

binary=${1:-}
if [ -z "$binary" ]; then
    cargo build --locked --quiet --bin waxwing
    binary=${CARGO_TARGET_DIR:-target}/debug/waxwing
fi
binary=$(realpath "$binary")

work=$(mktemp -d /tmp/waxwing-compose.XXXXXX)
space=wxdock$$
export DOCKER_HOST=unix://$work/docker.sock
inside() { nsenter --net="/run/netns/$space" "$@"; }
compose() { inside docker-compose --project-name waxwingtest --file "$work/compose.yml" "$@"; }
daemon=
finish() {
    status=$?
    [ $status = 0 ] || { compose logs --tail 30 2>/dev/null || true; tail -20 "$work/dockerd.log" 2>/dev/null || true; }
    compose down --volumes --timeout 1 >/dev/null 2>&1 || true
    [ -z "$daemon" ] || { kill "$daemon" 2>/dev/null && wait "$daemon" 2>/dev/null; } || true
    ip netns del "$space" 2>/dev/null || true
    grep -o "$work[^ ]*" /proc/mounts | sort -r | xargs -r umount -l 2>/dev/null || true
    rm -rf "$work"
    exit $status
}
trap finish EXIT

ip netns add "$space" || not_run "no network namespaces"
ip -n "$space" link set lo up
# Not through the function `inside`: `kill` would then end only its shell.
nsenter --net="/run/netns/$space" dockerd --data-root "$work/data" --exec-root "$work/exec" --pidfile "$work/pid" --host "$DOCKER_HOST" \
    >"$work/dockerd.log" 2>&1 &
daemon=$!

# Repeats a command until it succeeds, for at most this many seconds.
within() {
    local seconds=$1 end=$((SECONDS + $1))
    shift
    until "$@" >"$work/last" 2>&1; do
        if [ $SECONDS -ge $end ]; then
            echo "compose-test: not within $seconds s: $*" >&2
            cat "$work/last" >&2
            return 1
        fi
        sleep 0.2
    done
}
within 60 docker info || not_run "dockerd does not start: $(tail -1 "$work/dockerd.log")"

mkdir -p "$work/image/var/lib/waxwing"
cp "$binary" "$work/image/waxwing"
{
    echo "FROM scratch"
    # The loader and the libraries, at their original paths. A static program has none.
    ldd "$binary" 2>/dev/null | grep -o '/[^ ]*' | while read -r library; do
        mkdir -p "$work/image$(dirname "$library")"
        cp -L "$library" "$work/image$library"
        echo "COPY .$library $library"
    done
    echo "COPY waxwing /waxwing"
    sed -n '/^COPY .*var.lib.waxwing/s/--from=build \(--chown=[^ ]*\).*/\1 var\/lib\/waxwing \/var\/lib\/waxwing/p; /^USER/,$p' Dockerfile
} >"$work/image/Dockerfile"
docker build --quiet --tag waxwing "$work/image" >/dev/null
# The compose file, without lines that older versions of docker-compose do not know, and without
# `build`. An engine in a container may be unable to raise the limit of open files.
files=$(ulimit -Hn)
[ "$files" != unlimited ] && [ "$files" -lt 65536 ] || files=65536
sed "/^name:/d; /^  build:/d; s/nofile: [0-9]*/nofile: $files/" docker-compose.yml >"$work/compose.yml"
WAXWING_BIN=$binary scripts/compose-access.sh "$work" >/dev/null
set -a
# shellcheck source=/dev/null
. "$work/.env"
set +a
compose up --detach --no-build >"$work/up.log" 2>&1

unset WAXWING_KEY
as() { local who=$1 port=$2; shift 2; inside "$binary" --tls-ca "$work/compose/shared/ca.pem" --key-file "$work/compose/$who.key" --node "127.0.0.1:$port" "$@"; }
at() { as app "$@"; }
ready_members() { as ops "$1" members -o json | grep -oE '"state": ?"ready"' | wc -l; }
sees() { [ "$(ready_members "$1")" = "$2" ]; }
all_see() { sees 7400 "$1" && sees 7410 "$1"; }
step() { echo "compose-test: $*"; }

# A message that is published on one container reaches a subscriber on another.
crosses() { # FROM TO TOPIC
    at "$2" subscribe "$3" --count 1 --raw >"$work/got" 2>&1 &
    local subscriber=$! try
    for try in $(seq 100); do
        kill -0 $subscriber 2>/dev/null || break
        at "$1" publish "$3" "message of $3" >/dev/null 2>&1 || true
        sleep 0.1
    done
    wait $subscriber
    grep -q "message of $3" "$work/got"
}

step "three nodes find each other"
within 60 all_see 3
within 20 sees 7420 3
step "publish and subscribe across containers"
crosses 7400 7410 first
crosses 7420 7400 second

step "clients without a key are refused"
is_refused() { ! inside "$binary" --timeout 2s --node 127.0.0.1:7400 "$@" >/dev/null 2>&1; }
is_refused publish first x
is_refused --tls-ca "$work/compose/shared/ca.pem" publish first x
step "a web page with a token receives a message"
token=$("$binary" token mint --issuer app --sign-with "$work/compose/shared/app.secret" --subject alice --subscribe news)
events() { inside curl --silent --no-buffer --noproxy '*' --max-time 60 --header "Origin: http://localhost:3000" "$@"; }
events --include "http://127.0.0.1:7414/v1/events?topic=news&access_token=$token" >"$work/page" &
within 20 grep -q "^HTTP/1.1 200" "$work/page"
at 7400 publish news "for the page" >/dev/null
within 20 grep -q "^data: for the page" "$work/page"
[ "$(events --output /dev/null --write-out '%{http_code}' "http://127.0.0.1:7404/v1/events?topic=news")" = 401 ]
step "a reload applies a new key"
"$binary" -q key create --file "$work/compose/shared/access.toml" --observe >"$work/compose/new.key"
docker exec "$(compose ps --quiet a)" /waxwing -q reload --pid 1
within 10 as new 7400 members
step "health checks pass"
healthy() { [ "$(docker inspect --format '{{.State.Health.Status}}' "$(compose ps --quiet a)")" = healthy ]; }
within 30 healthy

step "a node is killed"
compose kill -s SIGKILL c >/dev/null 2>&1
within 15 all_see 2
crosses 7400 7410 after-the-kill
compose start c >/dev/null 2>&1
within 40 all_see 3
crosses 7420 7410 back

step "a node is disconnected"
network=$(docker network ls --quiet --filter name=waxwingtest)
container=$(compose ps --quiet c)
docker network disconnect "$network" "$container"
within 15 all_see 2
crosses 7410 7400 beside-the-cut
docker network connect --alias c "$network" "$container"
within 60 all_see 3
crosses 7400 7410 healed

step "a node is stopped"
compose stop c >/dev/null 2>&1
exit_code=$(docker inspect --format '{{.State.ExitCode}}' "$container")
[ "$exit_code" = 0 ] || { echo "compose-test: the stopped node ended with $exit_code, expected 0" >&2; exit 1; }
within 5 all_see 2
step "passed"
