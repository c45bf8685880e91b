#!/usr/bin/env bash
# Tests docker-compose.yml and the files of `waxwing init --for compose` with a real Docker engine.
#
#   scripts/checks/compose-test.sh [BINARY]        default: the workspace's debug build
#
#   REQUIRE=1                               fail if the test can't run
#
# Needs root. The script fetches missing programs with apt and micromamba, and builds its images
# from local programs. It starts its own engine, and removes everything but the fetched programs at
# the end. If it can't get a program or start the engine, it prints "not run" and exits with 77.
set -euo pipefail
cd "$(dirname "$0")/../.."
exec </dev/null

not_run() {
    echo "compose-test: not run ($*)"
    [ "${REQUIRE:-}" = 1 ] && exit 1
    exit 77
}
step() { echo "compose-test: $* ($SECONDS s)"; }
fail() {
    echo "compose-test: $*" >&2
    exit 1
}
# Prints the output of a command only if it fails.
quietly() { "$@" >"$work/last" 2>&1 || { cat "$work/last" >&2 && fail "failed: $*"; }; }
# Repeats a command until it succeeds, for at most this many seconds.
within() {
    local seconds=$1 end=$((SECONDS + $1)) log=$work/within${#FUNCNAME[@]}
    shift
    until "$@" >"$log" 2>&1; do
        if [ $SECONDS -ge $end ]; then
            echo "compose-test: not within $seconds s: $*" >&2
            cat "$log" >&2
            return 1
        fi
        sleep 0.2
    done
}

[ "$(id -u)" = 0 ] || not_run "not root"
for tool in curl ip nsenter unshare; do
    command -v "$tool" >/dev/null || not_run "$tool is missing"
done

binary=${1:-}
if [ -z "$binary" ]; then
    cargo build --locked --quiet --bin waxwing
    binary=${CARGO_TARGET_DIR:-target}/debug/waxwing
fi
binary=$(realpath "$binary")

# The caller's variables must not select another engine, project or cluster.
unset "${!DOCKER_@}" "${!COMPOSE_@}" "${!WAXWING_@}"
work=$(mktemp -d /tmp/waxwing-compose.XXXXXX)
export DOCKER_HOST=unix://$work/docker.sock
mkdir "$work/bin"
ln -s "$binary" "$work/bin/waxwing"
PATH=$work/bin:$PATH

. scripts/checks/compose-engine.sh
finish() {
    status=$?
    set +e
    if [ $status != 0 ] && [ $status != 77 ] && [ -n "$engine" ]; then
        for container in $(docker ps --all --format '{{.Names}}'); do
            echo "--- $container"
            docker logs --tail 15 "$container"
        done
        echo "--- dockerd"
        tail -5 "$work/dockerd.log"
    fi
    stop_engine 2>/dev/null
    rm -rf "$work"
    exit $status
}
trap finish EXIT
trap 'exit 1' HUP INT TERM

. scripts/checks/compose-tools.sh
start_engine
step "Docker $(docker version --format '{{.Server.Version}}') runs"
build_waxwing_image

step "docker-compose.yml"
. scripts/checks/compose-repository.sh
remove_containers

step "waxwing init --for compose"
. scripts/checks/compose-generated.sh
step "passed"
