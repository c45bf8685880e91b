# shellcheck shell=bash
# Puts a Docker engine, iptables, Caddy and `docker compose` on PATH, for compose-test.sh.
#
# Programs that the machine lacks are unpacked in target/ci/containers, an engine with its client.
# They stay there for the next run. Nothing is installed, because the packages would replace the machine's
# Docker client and start services.

tools=$(realpath -m "${CARGO_TARGET_DIR:-target}/ci/containers")
PATH=$PATH:/usr/sbin:/sbin

has() { for tool; do command -v "$tool" >/dev/null || return; done; }

# With its own lists, apt works on a machine that has none, and needs no lock of another apt.
private_apt() {
    apt-get -qq -o "Dir::State::Lists=$work/apt/lists" -o "Dir::Cache=$work/apt/cache" \
        -o Acquire::Retries=3 -o APT::Sandbox::User=root "$@"
}

unpack_debian() { # FOLDER PACKAGE...
    local folder=$1 package
    shift
    if [ ! -d "$work/apt" ]; then
        mkdir -p "$work/apt/lists/partial" "$work/apt/cache"
        # A source that fails may be one that the download does not need.
        private_apt update || true
    fi
    mkdir "$folder" && (cd "$folder" && private_apt download "$@") || return
    for package in "$folder"/*.deb; do
        dpkg -x "$package" "$folder" && rm "$package" || return
    done
}

unpack_conda() { # FOLDER PACKAGE
    micromamba create --quiet --yes --prefix "$work/conda" --override-channels -c conda-forge "$2" &&
        install -D "$work/conda/bin/$2" "$1/usr/bin/$2" &&
        micromamba env remove --quiet --yes --prefix "$work/conda"
}

# Fills $tools/NAME unless an earlier run has, and puts its programs on PATH.
fetch() { # NAME debian|conda PACKAGE...
    local folder=$tools/$1 source=$2 status=0
    shift 2
    if [ ! -d "$folder" ]; then
        mkdir -p "$tools"
        # The rename keeps an interrupted download from looking complete.
        "unpack_$source" "$folder.$$" "$@" >"$work/fetch.log" 2>&1 &&
            { mv -T "$folder.$$" "$folder" || [ -d "$folder" ]; } || status=$?
        rm -rf "$folder.$$"
        [ $status = 0 ] || not_run "can't fetch $1: $(tail -1 "$work/fetch.log")"
    fi
    PATH=$folder/usr/bin:$folder/usr/sbin:$PATH
}

# `init: true` needs tini.
has dockerd docker || fetch engine debian docker.io containerd runc tini
has caddy || fetch caddy debian caddy

if ! has iptables; then
    fetch iptables debian iptables libxtables12 libmnl0 libnftnl11 libnetfilter-conntrack3 \
        libnfnetlink0
    # Does the work of the package's installation: it names the libraries, and selects nftables.
    libraries=$(echo "$tools"/iptables/usr/lib/*-linux-*)
    for name in iptables ip6tables; do
        cat >"$work/bin/$name" <<END
#!/bin/sh
export LD_LIBRARY_PATH='$libraries' XTABLES_LIBDIR='$libraries/xtables'
exec '$tools/iptables/usr/sbin/$name-nft' "\$@"
END
        chmod +x "$work/bin/$name"
    done
fi

# A private configuration leaves the user's plugins, contexts and proxies alone.
user_plugin=${HOME:-}/.docker/cli-plugins/docker-compose
export DOCKER_CONFIG=$work/client
mkdir -p "$DOCKER_CONFIG/cli-plugins"
has_compose() { docker compose version 2>/dev/null | grep -q 'Compose version'; }
# Fails for Compose 1, which is no plugin.
use_plugin() {
    has "$1" && ln -sf "$(command -v "$1")" "$DOCKER_CONFIG/cli-plugins/docker-compose" && has_compose
}
if ! has_compose && ! use_plugin "$user_plugin" && ! use_plugin docker-compose; then
    fetch compose conda docker-compose
    use_plugin docker-compose || not_run "docker compose does not start"
fi
