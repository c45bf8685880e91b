#!/usr/bin/env bash
# Tests clients of other projects with three real nodes. Each publishes on one node and receives on
# another.
#
# - gRPC and HTTP: the examples in Rust, a reflection client, curl
# - Redis port: redis-py, ioredis, node-redis, hiredis, phpredis, Predis, redis-rs, redis-cli,
#   redis-benchmark, Socket.IO's adapter, channels_redis, Action Cable, and comparisons with
#   redis-server and its Sentinel
#
# Clients that are not installed are reported as not run. The last line is the summary. The script
# ends with exit code 0 if no client has failed.
#
#   scripts/checks/clients.sh
#
#   WAXWING_BIN=path   a node that is already built
#   PYTHON=path        a Python with the packages of scripts/requirements.txt
#   REDIS_ONLY=1       only the clients of the Redis port
set -euo pipefail
cd "$(dirname "$0")/../.."
exec </dev/null

python=${PYTHON:-python3}
if [ -z "${WAXWING_BIN:-}" ]; then
    cargo build --locked --bin waxwing --example chat --example room
    WAXWING_BIN=${CARGO_TARGET_DIR:-target}/debug/waxwing
fi
# Cargo writes the examples next to the program.
examples=$(dirname "$WAXWING_BIN")/examples
if [ -z "${REDIS_ONLY:-}" ] && { [ ! -x "$examples/chat" ] || [ ! -x "$examples/room" ]; }; then
    cargo build --locked --example chat --example room
    examples=${CARGO_TARGET_DIR:-target}/debug/examples
fi

work=$(mktemp -d)
nodes=
stop() {
    local job
    # The nodes. After an error or a signal, also tests, to which `timeout` passes the signal on.
    for job in $(jobs -pr); do
        kill "$job" 2>/dev/null || true
    done
    if [ -n "$nodes" ]; then
        for _ in $(seq 100); do
            kill -0 "$nodes" 2>/dev/null || break
            sleep 0.1
        done
        # The nodes end when the program that started them ends.
        kill -9 "$nodes" 2>/dev/null || true
    fi
    rm -rf "$work"
}
trap stop EXIT

# Each node uses ports within the ten above its base. Other tests with their own nodes use ports from
# 20000 on.
ports_are_free() {
    "$python" - "$1" <<'END'
import socket, sys
for port in range(int(sys.argv[1]), int(sys.argv[1]) + 30):
    for kind in (socket.SOCK_STREAM, socket.SOCK_DGRAM):
        with socket.socket(socket.AF_INET, kind) as s:
            s.bind(("127.0.0.1", port))
END
}
base=
for _ in $(seq 50); do
    try=$((10000 + RANDOM % 990 * 10))
    if ports_are_free "$try" 2>/dev/null; then
        base=$try
        break
    fi
done
if [ -z "$base" ]; then
    echo "clients: no thirty free ports in a row" >&2
    exit 1
fi

"$WAXWING_BIN" dev --nodes 3 --base-port "$base" >"$work/nodes.log" 2>&1 &
nodes=$!
a=127.0.0.1:$base b=127.0.0.1:$((base + 10)) c=127.0.0.1:$((base + 20)) http=127.0.0.1:$((base + 2))
for node in "$a" "$b" "$c"; do
    # The first request may come before the port is open.
    ready=
    for _ in $(seq 20); do
        if "$WAXWING_BIN" --node "$node" --timeout 30s wait --members 3 --converged >>"$work/wait.log" 2>&1; then
            ready=1
            break
        fi
        kill -0 "$nodes" 2>/dev/null || break
        sleep 0.5
    done
    if [ -z "$ready" ]; then
        echo "clients: $node is not ready in time" >&2
        tail -n 5 "$work/wait.log" >&2
        tail -n 40 "$work/nodes.log" >&2
        exit 1
    fi
done

passed=0
failed=0
skipped=0
# Arguments: the client, and what to install for it.
skip() {
    skipped=$((skipped + 1))
    echo "client $1: not run ($2)"
}
run() {
    local name=$1
    shift
    local code=0
    timeout "${LIMIT_S:-120}" "$@" >"$work/out.log" 2>&1 &
    wait $! || code=$?
    report "$name" "$code" "$work/out.log"
}
# Runs a test beside the following ones. `finish` waits for all of these tests.
beside=()
run_beside() {
    local name=$1
    shift
    timeout "${LIMIT_S:-120}" "$@" >"$work/$name.log" 2>&1 &
    beside+=("$name" $!)
}
finish() {
    local code
    set -- ${beside[@]+"${beside[@]}"}
    while [ $# -gt 0 ]; do
        code=0
        wait "$2" || code=$?
        report "$1" "$code" "$work/$1.log"
        shift 2
    done
}
# Arguments: the client, the exit code, and the log of its test.
report() {
    local name=$1 code=$2 log=$3
    if [ "$code" -eq 0 ]; then
        passed=$((passed + 1))
        echo "client $name: passed"
        # A test can leave out some of its clients.
        grep ': not run (' "$log" || true
    else
        failed=$((failed + 1))
        echo "client $name: FAILED (exit $code)"
        sed 's/^/    /' "$log" | tail -n 40
        # A Redis client can't tell a lost message from a late one.
        for port in $((base + 2)) $((base + 12)) $((base + 22)); do
            curl -sm 5 "http://127.0.0.1:$port/metrics" | sed -n "s/^waxwing_gaps_total/    $port: &/p" || true
        done
    fi
}

# This test starts nodes of its own, and spends most of its time waiting.
LIMIT_S=300 run_beside reconnect "$python" scripts/checks/clients/reconnect.py "$WAXWING_BIN"

# Publishes on one node over HTTP. The command line receives the message on another node.
curl_to_subscriber() {
    "$WAXWING_BIN" --node "$c" --timeout 20s subscribe clients/curl --count 1 --raw >"$work/received" 2>"$work/subscribed" &
    local subscriber=$!
    for _ in $(seq 100); do
        grep -q subscribed "$work/subscribed" && break
        kill -0 "$subscriber" || break
        sleep 0.1
    done
    curl -fsS --max-time 10 -d 'sent by curl' "http://$http/v1/topics/clients%2Fcurl/publish?confirm=cluster"
    wait "$subscriber"
    cat "$work/subscribed" "$work/received"
    grep -qx 'sent by curl' "$work/received"
}

# Creates a presence on one node over HTTP. The command line lists it on another node. A third node
# deletes it.
curl_presence() {
    local here="http://$http/v1/topics/clients%2Froom/presence" there="http://$http_b/v1/topics/clients%2Froom/presence"
    curl -fsS --max-time 10 -X PUT -d '{"job":"nightly"}' "$here/worker/1?ttl=60s"
    for _ in $(seq 100); do
        "$WAXWING_BIN" --node "$c" presence list clients/room -o json >"$work/listed"
        grep -q nightly "$work/listed" && break
        sleep 0.1
    done
    cat "$work/listed"
    grep -q '"meta":{"job":"nightly"}' "$work/listed"
    curl -fsS --max-time 10 "$there/count"
    curl -fsS --max-time 10 -X DELETE "$there/worker/1"
    for _ in $(seq 100); do
        [ "$("$WAXWING_BIN" --node "$c" presence count clients/room)" = 0 ] && return
        sleep 0.1
    done
    return 1
}
http_b=127.0.0.1:$((base + 12))
export WAXWING_BIN work c http http_b
export -f curl_to_subscriber curl_presence

if [ -z "${REDIS_ONLY:-}" ]; then
    run rust "$examples/chat" --smoke "$c" "$a"
    run rust-room "$examples/room" --smoke "$a" "$b"
    run http-presence bash -euo pipefail -c curl_presence
    run reflection "$python" scripts/checks/reflection_client.py "$c" "$a"
    run http bash -euo pipefail -c curl_to_subscriber
fi

# redis-cli subscribes on one node and publishes on another, with both protocols. redis-benchmark
# then loads both nodes.
redis_tools() {
    local port protocol subscriber
    for protocol in -2 -3; do
        redis-cli "$protocol" -p "$port_a" subscribe clients:cli >"$work/cli" &
        subscriber=$!
        for _ in $(seq 100); do
            grep -q subscribe "$work/cli" && break
            sleep 0.1
        done
        [ "$(redis-cli "$protocol" -p "$port_b" publish clients:cli 'sent by redis-cli')" = 1 ]
        for _ in $(seq 100); do
            grep -q 'sent by redis-cli' "$work/cli" && break
            sleep 0.1
        done
        kill "$subscriber"
        cat "$work/cli"
        grep -q 'sent by redis-cli' "$work/cli"
    done
    redis-cli -p "$port_b" info | grep '^role:master'
    redis-cli -p "$port_b" get key | grep 'data command'
    redis-cli -c -p "$port_b" spublish clients:cli x
    printf 'PING\nPUBSUB NUMPAT\n' | redis-cli -p "$port_b"
    for port in "$port_a" "$port_b"; do
        redis-benchmark -p "$port" -t ping -n 10000 -c 20 -q
        redis-benchmark -p "$port" -t ping -n 10000 -c 5 -P 100 -q
        redis-benchmark -p "$port" -n 10000 -c 5 -P 100 -q publish clients:bench hello
    done
}
port_a=$((base + 3)) port_b=$((base + 13)) port_c=$((base + 23))
redis_a=127.0.0.1:$port_a redis_b=127.0.0.1:$port_b redis_c=127.0.0.1:$port_c
export port_a port_b
export -f redis_tools
# Debian installs servers in this folder, which is not in every user's PATH.
PATH=$PATH:/usr/sbin

run redis-py "$python" scripts/checks/clients/redis_py.py --smoke "$redis_a" "$redis_b"
if "$python" -c 'import channels_redis' 2>/dev/null; then
    run channels_redis "$python" scripts/checks/clients/channels_layer.py --smoke "$redis_a" "$redis_b"
else
    skip channels_redis "install scripts/requirements.txt"
fi
if command -v redis-cli >/dev/null; then
    run redis-cli bash -euo pipefail -c redis_tools
else
    skip redis-cli "install redis-tools"
fi
if command -v ruby >/dev/null && ruby -e 'require "action_cable"; require "redis"' 2>/dev/null; then
    run action-cable ruby scripts/checks/clients/action_cable.rb --smoke "$redis_b" "$redis_c"
else
    skip action-cable "install ruby-actioncable and ruby-redis"
fi
if command -v redis-server >/dev/null; then
    # A fixed seed, so that each run sends the same commands. To search for new differences, run the
    # script with another --seed.
    LIMIT_S=300 run differential "$python" scripts/checks/clients/differential.py "$(command -v redis-server)" "$redis_a" "$redis_b" "$redis_c" --seed 1 --rounds 40
else
    skip differential "install redis-server"
fi
if cc -o "$work/hiredis" scripts/checks/clients/hiredis.c -lhiredis 2>/dev/null; then
    run hiredis "$work/hiredis" --smoke "$redis_a" "$redis_b"
else
    skip hiredis "install libhiredis-dev"
fi
if command -v php >/dev/null && php -r 'exit(class_exists("Redis") ? 0 : 1);'; then
    run phpredis php scripts/checks/clients/phpredis.php --smoke "$redis_b" "$redis_c"
else
    skip phpredis "install php-cli and php-redis"
fi
if command -v php >/dev/null && php -r 'require "Predis/autoload.php";' >/dev/null 2>&1; then
    run predis php scripts/checks/clients/predis.php --smoke "$redis_c" "$redis_a"
else
    skip predis "install php-cli and php-nrk-predis"
fi
can_compare_sentinels() {
    command -v redis-server && php -r 'require "Predis/autoload.php";' && ruby -r redis -e '' &&
        unshare --map-root-user --net --mount ip link set lo up
} >/dev/null 2>&1
if [ -d scripts/checks/node_modules ]; then
    run ioredis node scripts/checks/clients/ioredis.js --smoke "$redis_b" "$redis_c"
    run ioredis-5 node scripts/checks/clients/ioredis.js --smoke "$redis_c" "$redis_a" ioredis5
    run node-redis node scripts/checks/clients/node_redis.js --smoke "$redis_c" "$redis_a"
    if can_compare_sentinels; then
        LIMIT_S=400 run sentinel "$python" scripts/checks/clients/sentinel.py "$WAXWING_BIN"
    else
        skip sentinel "install redis-server, iproute2, php-nrk-predis and ruby-redis, and allow user namespaces"
    fi
    # This test kills a node. Later tests must not need all three nodes.
    run socket.io node scripts/checks/clients/socketio.js --smoke "$redis_a" "$redis_b" "$redis_c"
else
    skip "ioredis, node-redis, sentinel, socket.io" "npm ci in scripts/checks"
fi
redis_rs() {
    cargo build --quiet --manifest-path scripts/checks/clients/redis-rs/Cargo.toml --example redis-rs --target-dir "$1"
    "$1/debug/examples/redis-rs" --smoke "$2" "$3"
}
export -f redis_rs
if command -v cargo >/dev/null; then
    LIMIT_S=300 run redis-rs bash -euo pipefail -c 'redis_rs "$@"' - "${CARGO_TARGET_DIR:-target}/clients" "$redis_c" "$redis_a"
else
    skip redis-rs "install Rust"
fi
finish

if [ "$failed" -gt 0 ]; then
    echo "--- end of the nodes' log"
    tail -n 60 "$work/nodes.log"
fi
echo "clients: $passed passed, $failed failed, $skipped skipped"
[ "$failed" -eq 0 ]
