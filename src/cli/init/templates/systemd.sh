# Runs a step of install.sh on a host. With SSH_USER, it logs in as this user and uses sudo.
on() {
    echo "$1: $2" >&2
    tar -cf - install.sh waxwing.service "$1.toml" applied | ssh -l "${SSH_USER:-root}" "$1" "
        folder=\$(mktemp -d) && trap 'rm -rf \$folder' EXIT && cd \$folder && tar -xf - &&
        ${SSH_USER:+sudo} sh install.sh $*"
}

hosts='{{hosts}}'
# A new node is not ready without the others, so all start before the first one waits.
for host in $hosts; do on "$host" files; done
for host in $hosts; do on "$host" "${restart:-update}"; done
on '{{proxy}}' caddy
