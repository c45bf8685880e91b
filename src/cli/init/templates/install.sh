#!/bin/sh
# apply.sh runs the steps of this script on each host, as root, in a copy of this folder.
#
#   install.sh HOST files       migrate the database, install the node's files, and start a stopped node
#   install.sh HOST update      restart the node if its program or settings have changed
#   install.sh HOST restart     restart the node
#   install.sh HOST caddy       install Caddy's files
set -eu
host=$1
etc=/etc/waxwing

fail() {
    printf 'error: %s: %s\nhint: %s\n' "$host" "$1" "$2" >&2
    exit 1
}
# Arguments: owner, mode, source, destination. No reader sees a part of the file.
put() {
    install -o "$1" -g "$1" -m "$2" "$3" "$4.new"
    mv "$4.new" "$4"
}
# Identifies all that a node reads only at its start. A running node needs no seeds to find new hosts.
version() {
    {
        grep -v '^\(seeds\|expect\) =' $etc/waxwing.toml
        cat "$(command -v waxwing)" $etc/variables.env waxwing.service
        [ ! -e $etc/database.url ] || cat $etc/database.url
    } | cksum
}
cluster() { sed -n '/^\[cluster\]/,/^\[/s/^name *= *//p' "$1"; }
converged() {
    waxwing wait --quiet --cluster-secret-file $etc/cluster.secret --members {{count}} --converged --timeout 60s ||
        fail "the nodes form no cluster of {{count}}" \
            "see journalctl -u waxwing, and check port 7401 (TCP and UDP); to change a failed node, stop it first"
}

case $2 in
files)
    command -v waxwing >/dev/null ||
        fail "waxwing is not installed" "install the Debian package, or copy the program to /usr/local/bin"
    if [ ! -e $etc/cluster.secret ] &&
        { grep -qs '^\[cluster\]' $etc/waxwing.toml || systemctl is-active --quiet waxwing; }; then
        fail "this host has another node" "stop that node, and move $etc and /var/lib/waxwing away"
    fi
    if [ -e $etc/cluster.secret ] && [ "$(cluster $etc/waxwing.toml)" != "$(cluster "$host.toml")" ]; then
        fail "this host has a node of another cluster" \
            "give each environment its own hosts; or stop that node, and move $etc and /var/lib/waxwing away"
    fi
    # Nodes that share no secret would form two clusters.
    if systemctl is-active --quiet waxwing &&
        ! tr -d '\r' <applied/nodes/cluster.secret | grep -v '^ *\(#\|$\)' | grep -qFf - $etc/cluster.secret; then
        fail "the running node has another cluster secret" "copy $etc/cluster.secret from there, or stop all nodes"
    fi
    # Only Caddy's host may name the address of a client.
    proxies=$(getent ahosts '{{proxy}}' | cut -d ' ' -f 1 | LC_ALL=C sort -u | paste -s -d , -)
    [ -n "$proxies" ] || fail "the name {{proxy}} is unknown there" "add it to DNS or to /etc/hosts"
    echo "WAXWING_WEB_PROXIES=127.0.0.1,$proxies" | cat - applied/variables.env >variables.env

    url=applied/nodes/database.url
    # The first host migrates. For the others, this shows that they reach the database.
    if [ -e $url ]; then
        WAXWING_DATABASE_URL=$(cat $url) waxwing database migrate --cluster '{{cluster}}' \
            --app-file applied/nodes/waxwing.app.toml ||
            fail "the migration has failed" "check database.url; each host must reach this database"
    fi

    id waxwing >/dev/null 2>&1 ||
        useradd --system --user-group --home-dir /var/lib/waxwing --shell /usr/sbin/nologin waxwing
    install -d -o waxwing -g waxwing -m 750 $etc
    put waxwing 600 applied/nodes/cluster.secret $etc/cluster.secret
    [ ! -e $url ] || put waxwing 600 $url $etc/database.url
    put waxwing 644 applied/nodes/waxwing.app.toml $etc/waxwing.app.toml
    put waxwing 644 "$host.toml" $etc/waxwing.toml
    put waxwing 600 variables.env $etc/variables.env
    put root 644 waxwing.service /etc/systemd/system/waxwing.service
    systemctl daemon-reload
    if ! systemctl is-active --quiet waxwing; then
        systemctl enable --now waxwing
        version >$etc/started
    fi
    ;;
update | restart)
    if [ "$2" = restart ] || ! version | cmp -s - $etc/started; then
        converged
        systemctl restart waxwing
        version >$etc/started
    fi
    converged
    systemctl reload waxwing
    ;;
caddy)
    command -v caddy >/dev/null || fail "Caddy is not installed" "apt install caddy"
    # The file is from an earlier run, or is the example of Caddy's package.
    case $(sed 's/#.*//' /etc/caddy/Caddyfile | tr -d ' \t\n') in
    *waxwing-ca.pem* | ':80{root*/usr/share/caddyfile_server}' | '') ;;
    *) fail "/etc/caddy/Caddyfile has other sites" "move them into the Caddyfile beside apply.sh, and empty the file" ;;
    esac
    # Caddy 2.8 has replaced this option. Debian's Caddy 2.6 knows only the old one.
    if caddy list-modules | grep -q '^tls.ca_pool.source.file'; then
        sed -i 's/tls_trusted_ca_certs/tls_trust_pool file/' applied/proxy/Caddyfile
    fi
    # A reload disconnects all pages for a moment.
    if ! cat applied/proxy/* | cksum | cmp -s - /etc/caddy/waxwing.loaded; then
        put root 644 applied/proxy/waxwing-ca.pem /etc/caddy/waxwing-ca.pem
        put root 644 applied/proxy/Caddyfile /etc/caddy/Caddyfile
        systemctl reload-or-restart caddy
        cat applied/proxy/* | cksum >/etc/caddy/waxwing.loaded
    fi
    systemctl enable --now caddy
    ;;
esac
