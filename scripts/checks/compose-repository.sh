# shellcheck shell=bash
# The steps of compose-test.sh for the repository's docker-compose.yml.

compose() { docker compose --project-name waxwingtest --file "$work/compose.yml" "$@"; }

sed "s/nofile: [0-9]*/nofile: $(open_files 65536)/" docker-compose.yml >"$work/compose.yml"
WAXWING_BIN=$binary scripts/compose-access.sh "$work" >/dev/null
quietly compose up --detach --no-build

as() { local who=$1 port=$2; shift 2; inside timeout 60 "$binary" --tls-ca "$work/compose/shared/ca.pem" --key-file "$work/compose/$who.key" --node "127.0.0.1:$port" "$@"; }
at() { as app "$@"; }
ready_members() { as ops "$1" members -o json | grep -oE '"state": ?"ready"' | wc -l; }
sees() { [ "$(ready_members "$1")" = "$2" ]; }
all_see() { sees 7400 "$1" && sees 7410 "$1"; }

# A message that is published on one container reaches a subscriber on another.
arrives() { at "$1" publish "$2" "message of $2" && grep "message of $2" "$work/got"; }
crosses() { # FROM TO TOPIC
    at "$2" subscribe "$3" --count 1 --raw >"$work/got" 2>&1 &
    within 30 arrives "$1" "$3"
    wait $!
}

step "three nodes find each other"
within 60 all_see 3
within 20 sees 7420 3
step "publish and subscribe across containers"
crosses 7400 7410 first
crosses 7420 7400 second

step "clients without a key are refused"
is_refused() { ! inside "$binary" --timeout 2s --node 127.0.0.1:7400 "$@" >/dev/null 2>&1; }
is_refused publish first x || fail "a client without a key has published"
is_refused --tls-ca "$work/compose/shared/ca.pem" publish first x || fail "a client without a key has published"
step "a web page with a token receives a message"
token=$("$binary" token mint --issuer app --sign-with "$work/compose/shared/app.secret" --subject alice --subscribe news)
events() { inside curl --silent --no-buffer --noproxy '*' --max-time 60 --header "Origin: http://localhost:3000" "$@"; }
events --include "http://127.0.0.1:7414/v1/events?topic=news&access_token=$token" >"$work/page" &
within 20 grep -q "^HTTP/1.1 200" "$work/page"
at 7400 publish news "for the page" >/dev/null
within 20 grep -q "^data: for the page" "$work/page"
[ "$(events --output /dev/null --write-out '%{http_code}' "http://127.0.0.1:7404/v1/events?topic=news")" = 401 ] ||
    fail "a page without a token is not refused"
step "a reload applies a new key"
(umask 077 && "$binary" -q key create --file "$work/compose/shared/access.toml" --observe >"$work/compose/new.key")
compose exec -T a /waxwing -q reload --pid 1
within 10 as new 7400 members
step "health checks pass"
healthy() { [ "$(docker inspect --format '{{.State.Health.Status}}' "$(compose ps --quiet a)")" = healthy ]; }
within 30 healthy

step "a node is killed"
quietly compose kill -s SIGKILL c
within 30 all_see 2
crosses 7400 7410 after-the-kill
quietly compose start c
within 40 all_see 3
crosses 7420 7410 back

step "a node is disconnected"
network=$(docker network ls --quiet --filter name=waxwingtest)
container=$(compose ps --quiet c)
docker network disconnect "$network" "$container"
within 30 all_see 2
crosses 7410 7400 beside-the-cut
docker network connect --alias c "$network" "$container"
within 60 all_see 3
crosses 7400 7410 healed

step "a node is stopped"
quietly compose stop c
exit_code=$(docker inspect --format '{{.State.ExitCode}}' "$container")
[ "$exit_code" = 0 ] || fail "the stopped node ended with $exit_code, expected 0"
within 10 all_see 2
