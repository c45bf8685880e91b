# Arguments: a host, and a command that runs there as root, in a copy of the files on standard input.
# With SSH_USER, it logs in as this user and uses sudo. This machine needs no ssh.
run() {
    unpack='folder=$(mktemp -d) && trap "rm -rf $folder" EXIT && cd $folder && tar -xf -'
    if [ "$1" = "$(uname -n | tr A-Z a-z)" ]; then
        sh -c "$unpack && $([ "$(id -u)" = 0 ] || echo sudo) $2"
    else
        ssh -l "${SSH_USER:-root}" "$1" "$unpack && ${SSH_USER:+sudo} $2"
    fi
}
# Runs a step of install.sh on a host.
on() {
    echo "$1: $2" >&2
    tar -cf - install.sh waxwing.service "$1.toml" applied/nodes applied/proxy applied/variables.env |
        run "$1" "sh install.sh $*"
}

hosts='{{hosts}}'
# A new node is not ready without the others, so all start before the first one waits.
for host in $hosts; do on "$host" files; done
for host in $hosts; do on "$host" "${restart:-update}"; done
on '{{proxy}}' caddy
