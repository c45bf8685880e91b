#!/bin/sh
# apply.sh runs this script on the first host, as root. It installs the application's files beside
# those that run, and restarts the backend and its worker if files or variables have changed.
#
#   backend.sh RELEASE [restart]
set -eu
name=waxwing-backend
home=/var/lib/$name
release=$home/releases/$1

fail() {
    printf 'error: %s\nhint: %s\n' "$1" "$2" >&2
    exit 1
}
as_user() {
    setpriv --reuid $name --regid $name --clear-groups env -i -C $home HOME=$home PATH="$PATH" sh -ec "$1"
}

command -v curl >/dev/null || fail "curl is not installed" "apt install curl"
id $name >/dev/null 2>&1 || useradd --system --user-group --home-dir $home --shell /usr/sbin/nologin $name
install -d -o $name -g $name -m 750 $home
if [ ! -e "$release/.installed" ]; then
    as_user "rm -rf $release; mkdir -p $release; cd $release; tar -xf -
        ./serve install </dev/null; touch .installed" <applied/backend.tar ||
        fail "./serve install has failed" "see its output above; the backend is unchanged"
fi

version=$(echo "$1" | cat - applied/backend.env $name.service | cksum)
if [ $# = 2 ] || [ "$version" != "$(cat /etc/$name.started 2>/dev/null)" ]; then
    install -m 600 applied/backend.env /etc/$name.env
    install -m 644 $name.service /etc/systemd/system
    as_user "ln -sfn $release current"
    systemctl daemon-reload
    systemctl restart $name
    echo "$version" >/etc/$name.started
fi
systemctl enable --now $name
curl --fail --silent --noproxy '*' --max-time 5 --retry 90 --retry-delay 1 --retry-all-errors \
    --header 'Host: {{domain}}' --output health http://127.0.0.1:8000/healthz ||
    fail "the backend does not answer GET /healthz on port 8000" "see journalctl -u $name"

# The worker follows the backend, which has migrated the application's tables.
worker=waxwing-worker
if grep -qF './serve worker' "$release/serve" && grep -q '^DATABASE_URL=' applied/backend.env; then
    version=$(echo "$version" | cat - $worker.service | cksum)
    if [ $# = 2 ] || [ "$version" != "$(cat /etc/$worker.started 2>/dev/null)" ]; then
        install -m 644 $worker.service /etc/systemd/system
        systemctl daemon-reload
        systemctl restart $worker
        echo "$version" >/etc/$worker.started
    fi
    systemctl enable --now $worker
elif [ -e /etc/$worker.started ]; then
    systemctl disable --now $worker
    rm /etc/$worker.started
fi
as_user "find releases -mindepth 1 -maxdepth 1 ! -name $1 -exec rm -rf {} +"
