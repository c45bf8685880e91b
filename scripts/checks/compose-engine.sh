# shellcheck shell=bash
# A private Docker engine and its images, for compose-test.sh.
#
# The engine has its own namespaces. The network namespace holds its firewall rules and published
# ports, and has no route to another host. Its mounts and processes end with its mount and PID
# namespaces.

space=wxdock$$
engine=
# The engine writes to these folders, whatever its options are. It gets empty ones of its own.
new_folders=()
for folder in /etc/docker /opt/containerd; do
    [ -e $folder ] || new_folders+=("$folder")
done

inside() { nsenter --net="/run/netns/$space" "$@"; }

engine_has_answered_or_ended() { docker info || ! kill -0 "$engine"; }

start_engine() {
    ip netns add "$space" || not_run "no network namespaces"
    ip -n "$space" link set lo up
    echo '{}' >"$work/daemon.json"
    mkdir -p /etc/docker /opt/containerd
    # An empty /run hides the machine's containerd. The shell stays as process 1 to reap orphans.
    # Not through the function `inside`: `kill` would then end only its shell.
    nsenter --net="/run/netns/$space" unshare --pid --kill-child --mount-proc \
        bash -c 'for to in /run /etc/docker /opt/containerd; do
            mount -t tmpfs tmpfs $to || exit
        done; "$@"; exit' bash \
        dockerd --config-file "$work/daemon.json" --host "$DOCKER_HOST" --pidfile "$work/pid" \
        --data-root "$work/data" --exec-root "$work/exec" \
        --exec-opt native.cgroupdriver=cgroupfs --cgroup-parent "/$space" \
        >"$work/dockerd.log" 2>&1 &
    engine=$!
    within 60 engine_has_answered_or_ended || true
    docker info >/dev/null 2>&1 || not_run "dockerd does not start: $(tail -1 "$work/dockerd.log")"

    # Some machines start the engine, but no container.
    add_program probe "$(type -P true)" /true
    { build_image probe && docker run --rm --init --publish 127.0.0.1::1 probe /true; } >"$work/last" 2>&1 ||
        not_run "the engine starts no container: $(tail -1 "$work/last")"
    docker compose ls >"$work/last" 2>&1 ||
        not_run "Compose can't use the engine: $(tail -1 "$work/last")"
}

remove_containers() { docker ps --all --quiet | xargs -r docker rm --force --volumes >/dev/null; }

remove_cgroups() {
    local group
    for group in "/sys/fs/cgroup/$space" /sys/fs/cgroup/*/"$space"; do
        [ ! -d "$group" ] || find "$group" -depth -type d -delete || return
    done
}

stop_engine() {
    if [ -n "$engine" ]; then
        remove_containers
        # Killing process 1 of the namespace ends all its processes before `unshare` returns.
        kill -KILL "$(cat "/proc/$engine/task/$engine/children")" || kill -KILL "$engine"
        wait "$engine"
        within 10 remove_cgroups
        [ ${#new_folders[@]} = 0 ] || rmdir "${new_folders[@]}"
    fi
    ip netns del "$space"
}

# Adds a program to an image, with its loader and libraries. A static program has none.
add_program() { # IMAGE PROGRAM PATH
    local root=$work/images/$1/root library
    install -D "$2" "$root$3"
    for library in $(ldd "$2" 2>/dev/null | grep -o '/[^ ]*'); do
        install -D "$library" "$root$library"
    done
}

build_image() { # TAG [INSTRUCTION...]
    local context=$work/images/${1%:*}
    printf '%s\n' "FROM scratch" "COPY root /" "${@:2}" >"$context/Dockerfile"
    docker build --quiet --tag "$1" "$context"
}

# The image `waxwing`: the program, with the settings of the last stage of the Dockerfile.
build_waxwing_image() {
    add_program waxwing "$binary" /waxwing
    mkdir "$work/images/waxwing/empty"
    quietly build_image waxwing "$(sed -n '
        /^COPY .*var.lib.waxwing/s|--from=build \(--chown=[^ ]*\).*|\1 empty /var/lib/waxwing|p
        /^USER/,$p' Dockerfile)"
}

# The machine's Caddy, with the folders and the command of Caddy's official image.
build_caddy_image() { # TAG
    add_program caddy "$(command -v caddy)" /usr/bin/caddy
    quietly build_image "$1" "ENV PATH=/usr/bin XDG_CONFIG_HOME=/config XDG_DATA_HOME=/data" \
        'CMD ["caddy", "run", "--config", "/etc/caddy/Caddyfile", "--adapter", "caddyfile"]'
}

# Prints a limit of open files that the engine can set. In a container, it may be unable to raise
# its own.
open_files() { # WANTED
    if (ulimit -n "$1") 2>/dev/null; then echo "$1"; else ulimit -Hn; fi
}
