# shellcheck shell=bash
# The steps of compose-test.sh for the files of `waxwing init --for compose`. They follow
# docs/containers.md.

# Caddy signs the certificate of a name below localhost with its own authority.
domain=live.localhost
mkdir "$work/shop"
cd "$work/shop" || exit
quietly waxwing init
quietly waxwing init --for compose --domain $domain --set APP_URL=https://shop.localhost

compose() { (cd waxwing-deploy && docker compose "$@"); }
apply() { quietly inside waxwing-deploy/apply.sh; }

build_caddy_image "$(sed -n 's/^ *image: \(caddy:.*\)/\1/p' waxwing-deploy/compose.yaml)"
# Caddy 2.8 has replaced an option. Debian's Caddy 2.6 knows only the old one.
if [[ $(caddy list-modules) != *tls.ca_pool.source.file* ]]; then
    sed -i 's/tls_trust_pool file/tls_trusted_ca_certs/' waxwing-deploy/Caddyfile
fi
cat >waxwing-deploy/compose.override.yaml <<END
services:
  a: &node { ulimits: { nofile: $(open_files 65536) } }
  b: *node
  c: *node
  caddy: { ulimits: { nofile: $(open_files 262144) } }
END

app=$(waxwing app env)
backend() { inside env "$app" waxwing "$@"; }
operator() { inside waxwing --cluster-secret-file waxwing-deploy/cluster.secret --node "127.0.0.1:$1" "${@:2}"; }
sees() { [ "$(operator "$1" members -o json | grep -oE '"state": ?"ready"' | wc -l)" = "$2" ]; }
all_are_ready() { sees 7400 3 && sees 7410 3 && sees 7420 3; }
node_containers() { compose ps --all --quiet a b c | sort; }

token=$(backend token mint --subject alice --subscribe 'room:*')
# Requests the event stream of a topic through Caddy, and verifies Caddy's certificate.
page() { # ORIGIN TOPIC [OPTION...]
    inside curl --silent --show-error --no-buffer --noproxy '*' --max-time 180 \
        --cacert "$work/caddy-ca.pem" --resolve $domain:443:127.0.0.1 --header "Origin: $1" \
        "${@:3}" "https://$domain/v1/events?topic=$2&access_token=$token"
}
is_refused_page() { [ "$(page "$1" room:0 --max-time 10 --output /dev/null --write-out '%{http_code}')" = 403 ]; }
has_ended() { ! kill -0 "$1"; }
is_open_or_ended() { grep -q '^HTTP/' "$work/$1" || has_ended "$stream"; }
# Caddy refuses a page until it has a certificate and a healthy node, so callers repeat this.
open_page() { # ORIGIN TOPIC
    : >"$work/$2"
    page "$1" "$2" --include >"$work/$2" 2>&1 &
    stream=$!
    within 30 is_open_or_ended "$2"
    cat "$work/$2" && grep -q '^HTTP/[12.]* 200' "$work/$2"
}
page_receives() { # ORIGIN TOPIC
    within 30 open_page "$1" "$2"
    within 20 backend publish "$2" "message of $2"
    within 20 grep -q "^data: message of $2" "$work/$2"
}

step "apply.sh starts three nodes and Caddy"
apply
grep -q '^NODE_MEMORY=[1-9]' waxwing-deploy/.env || fail "apply.sh has set no memory limit"
within 10 all_are_ready

step "a page receives a backend's message through Caddy with TLS"
within 30 compose cp caddy:/data/caddy/pki/authorities/local/root.crt "$work/caddy-ca.pem"
page_receives https://shop.localhost room:1
within 20 is_refused_page https://other.localhost

step "the page's node is killed"
declare -A ports=([a]=7400 [b]=7410 [c]=7420)
for node in a b c; do
    topics=$(operator "${ports[$node]}" topics list)
    if [[ $topics = *room:1* ]]; then killed=$node; else other=$node; fi
done
quietly compose kill -s SIGKILL "${killed:?no node has the page}"
within 20 has_ended "$stream"
within 30 sees "${ports[$other]}" 2
page_receives https://shop.localhost room:2

step "apply.sh starts the killed node, and applies a rule to the running ones"
before=$(node_containers)
printf '\n[[app.rule]]\npattern = "news"\nhistory = "10 5m"\n' >>waxwing.app.toml
apply
within 10 all_are_ready
[ "$(node_containers)" = "$before" ] || fail "a new rule has replaced a container"
quietly backend publish room:2 "after the rule"
within 20 grep -q "^data: after the rule" "$work/room:2"
quietly backend publish news "for the history"
has_history() { [[ $(backend history news) = *"for the history"* ]]; }
within 10 has_history

step "apply.sh replaces the nodes after a change of a variable"
sed -i 's/shop.localhost/other.localhost/' waxwing-deploy/variables.env
apply
within 10 all_are_ready
[ -z "$(comm -12 <(node_containers) <(echo "$before"))" ] || fail "a container has the old variables"
within 10 has_history
page_receives https://other.localhost room:3
within 20 is_refused_page https://shop.localhost
