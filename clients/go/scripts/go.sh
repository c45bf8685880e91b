#!/usr/bin/env bash
# Runs `go` in the client's folder with Debian's libraries, so that it downloads nothing.
set -euo pipefail
client=$(cd "$(dirname "$0")/.." && pwd -P)
root=$(realpath -m "${CARGO_TARGET_DIR:-$client/../../target}/go")
mkdir -p "$root/src/waxwing.invalid"
cd "$root/src/waxwing.invalid"
link() { [[ $2 -ef $1 ]] || ln -sfn "$1" "$2"; }
link "$client" waxwing
link "$client/../../examples/go-gateway" gateway
cd waxwing
GO111MODULE=off GOPATH=$root:/usr/share/gocode exec go "$@"
