#!/bin/sh
# Checks ../waxwing.app.toml and this folder, and writes the variables of both services.
set -eu
cd "$(dirname "$0")"
[ $# = 0 ] || { echo "usage: $0" >&2 && exit 64; }
"${WAXWING_BIN:-waxwing}" app prepare --dir .

{{variable}}echo "Give $PWD/applied/node.env to the node's service, and backend.env beside it to your backend." >&2
if grep -qsF './serve worker' ../serve; then
    echo "Jobs need a third service: the backend's image and variables, with the command ./serve worker" >&2
fi
