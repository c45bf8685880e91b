#!/usr/bin/env bash
# Installs each package outside of the repository, starts its program, and sends a message and a
# presence through it. Nothing remains installed.
#
#   scripts/packages/install-test.sh [--binary FILE] [DIR]
#
#   DIR              the packages; default: target/packages
#   --binary FILE    first build the packages of this program into DIR
#
#   PYTHON=path      for the Helm chart: a Python with PyYAML and helm-python-sdk
#   REQUIRE=1        fail if a test can't run
#
# Needs Ruby, and Python and npm, which download the dependencies of the clients. The test of the Debian package
# needs root, and that of the container image also umoci and runc. The script reports tests that can't
# run.
set -euo pipefail
cd "$(dirname "$0")/../.."
exec </dev/null
source=$PWD/scripts/packages
python=${PYTHON:-python3}

binary=
if [ "${1:-}" = --binary ]; then
    binary=$(realpath "$2")
    shift 2
fi
packages=${1:-${CARGO_TARGET_DIR:-target}/packages}
[ -z "$binary" ] || "$source/build.sh" "$packages" "$binary"
packages=$(realpath "$packages")
case $(uname -m) in
    aarch64) machine=aarch64 debian=arm64 ;;
    *) machine=x86_64 debian=amd64 ;;
esac

work=$(mktemp -d)
container=waxwing-install-test-$$
finish() {
    runc delete --force "$container" 2>/dev/null || true
    rm -rf "$work"
}
trap finish EXIT
missing=0

# Runs a test, and prints its output only if it fails. Arguments: the name of the test, and its command.
check() {
    local what=$1
    shift
    # `set -e` has no effect in a condition, but it has one in the background.
    (
        cd "$work"
        "$@"
    ) >"$work/log" 2>&1 &
    if ! wait $!; then
        echo "install-test: $what: FAILED" >&2
        cat "$work/log" >&2
        exit 1
    fi
    echo "install-test: $what: passed"
}
not_run() {
    missing=1
    echo "install-test: $1: not run ($2)"
}
# Checks that there is exactly one package of a kind.
package() {
    [ $# = 1 ] && [ -e "$1" ] && return
    echo "install-test: $packages has no such package, or several: $*" >&2
    exit 1
}

wheel() {
    python3 -m venv venv
    venv/bin/pip install --no-index --disable-pip-version-check "$1"
    [ "$(venv/bin/python -m waxwing_server --version)" = "$(venv/bin/waxwing --version)" ]
    "$source/smoke_test.py" venv/bin/waxwing-server
}
wheels=("$packages"/waxwing_server-*_"$machine".whl)
package "${wheels[@]}"
check "Python wheel" wheel "${wheels[0]}"

python_client() {
    venv/bin/pip install --disable-pip-version-check "$1"
    "$source/smoke_test.py" --client "venv/bin/python $source/clients/app.py" venv/bin/waxwing
}
clients=("$packages"/waxwing_client-*.whl)
package "${clients[@]}"
check "Python client" python_client "${clients[0]}"

npm_package() {
    mkdir project
    cd project
    npm init --yes
    npm install --offline --no-audit --no-fund "$1"
    [ "$(npx --offline waxwing-server --version)" = "$(node_modules/.bin/waxwing --version)" ]
    "$source/smoke_test.py" node_modules/.bin/waxwing-server
}
tarballs=("$packages"/waxwing-server-*.tgz)
package "${tarballs[@]}"
check "npm package" npm_package "${tarballs[0]}"

node_client() {
    cd project
    npm install --no-audit --no-fund "$1"
    cp "$source/clients/app.mjs" .
    "$source/smoke_test.py" --client "node app.mjs" node_modules/.bin/waxwing
}
clients=("$packages"/waxwing-client-*.tgz)
package "${clients[@]}"
check "Node.js client" node_client "${clients[0]}"

ruby_client() {
    export GEM_HOME=$PWD/gems
    gem install --local "$1"
    [ "waxwing $(ruby -r waxwing -e 'print Waxwing::VERSION')" = "$(venv/bin/waxwing --version)" ]
}
clients=("$packages"/waxwing-client-*.gem)
package "${clients[@]}"
check "Ruby client" ruby_client "${clients[0]}"

# Runs in a mount namespace of its own. `copy` shows the files of this machine, and changes to them
# stay in memory.
debian_package() {
    mkdir memory copy
    mount -t tmpfs waxwing memory
    mkdir memory/changes memory/work
    mount -t overlay -o lowerdir=/,upperdir=memory/changes,workdir=memory/work waxwing copy
    mount --rbind /proc copy/proc
    mount --rbind /dev copy/dev
    mkdir -p copy/tmp
    cp "$1" copy/waxwing.deb
    chroot copy dpkg --install /waxwing.deb
    chroot copy runuser -u waxwing -- waxwing check-config /etc/waxwing/waxwing.toml
    chroot copy bash -c '. /usr/share/bash-completion/completions/waxwing && complete -p waxwing'
    "$source/smoke_test.py" chroot copy waxwing
    chroot copy dpkg --purge waxwing
    [ ! -e copy/usr/bin/waxwing ] && [ ! -e copy/var/lib/waxwing ] && [ ! -e copy/etc/waxwing ]
}
debs=("$packages"/waxwing_*_"$debian".deb)
package "${debs[@]}"
if [ "$(id -u)" != 0 ]; then
    not_run "Debian package" "needs root"
elif ! command -v dpkg >/dev/null; then
    not_run "Debian package" "needs dpkg"
else
    export -f debian_package
    export source
    # shellcheck disable=SC2016 # The inner shell expands the argument.
    check "Debian package" unshare --mount bash -euo pipefail -c 'debian_package "$1"' - "${debs[0]}"
fi

# The container has a network of its own, without other hosts. Clients use an address that is not
# loopback, as those of other hosts do.
image() {
    mkdir layout
    tar -xf "$1" -C layout
    umoci unpack --image layout:waxwing:latest bundle
    "$python" - <<'PYTHON'
import json
from pathlib import Path

path = Path("bundle/config.json")
config = json.loads(path.read_text())
config["process"]["terminal"] = False
config["process"]["env"].append("WAXWING_DEV=1")
config["linux"].setdefault("resources", {})["memory"] = {"limit": 1 << 30}
for mount in config["mounts"]:
    # Docker gives a volume the owner of its folder in the image.
    if mount["destination"] == "/var/lib/waxwing":
        mount["options"] += ["uid=65532", "gid=65532"]
path.write_text(json.dumps(config))
PYTHON
    runc run --detach --bundle bundle "$container" >container.log 2>&1
    pid=$(runc state "$container" | sed -n 's/.*"pid": \([0-9]*\).*/\1/p')
    inside() { nsenter --net="/proc/$pid/ns/net" "$@"; }
    inside ip address add 198.51.100.1/32 dev lo
    if ! inside "$source/smoke_test.py" --nodes 198.51.100.1:7400,198.51.100.1:7410 bundle/rootfs/waxwing; then
        cat container.log
        return 1
    fi
    grep "without TLS and keys" container.log
    runc exec "$container" /waxwing health --ready
    runc exec --env WAXWING_LIMITS_HISTORY=2GiB "$container" /waxwing check-config 2>&1 |
        grep "it has only 1024MiB"
    runc kill "$container" TERM
    for _ in $(seq 100); do
        [ "$(runc state "$container" | sed -n 's/.*"status": "\(.*\)".*/\1/p')" != stopped ] || return 0
        sleep 0.1
    done
    echo "the container does not end after SIGTERM"
    return 1
}
images=("$packages"/waxwing-*-image-"$debian".tar)
if [ ! -e "${images[0]}" ]; then
    not_run "container image" "build.sh has not built it"
elif [ "$(id -u)" != 0 ]; then
    not_run "container image" "needs root"
elif ! command -v umoci >/dev/null || ! command -v runc >/dev/null; then
    not_run "container image" "needs umoci and runc"
else
    package "${images[@]}"
    check "container image" image "${images[0]}"
fi

charts=("$packages"/waxwing-*-chart.tgz)
package "${charts[@]}"
"$python" "$source/chart_test.py" "${charts[0]}" "$work/chart.yaml" && code=0 || code=$?
case $code in
    0) echo "install-test: Helm chart, without a cluster: passed" ;;
    2) not_run "Helm chart" "needs PyYAML, and helm or helm-python-sdk" ;;
    *) exit 1 ;;
esac

[ "$missing" = 0 ] || [ "${REQUIRE:-}" != 1 ]
