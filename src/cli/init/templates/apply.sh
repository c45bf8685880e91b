#!/bin/sh
# Starts the nodes and Caddy, and applies every later change of ../waxwing.app.toml and of the files
# in this folder. Nodes restart only if they must, one after the other.
#
#   apply.sh             start, or apply changes
#   apply.sh restart     also restart each node
set -eu
cd "$(dirname "$0")"
case "$*" in
'' | restart) restart=$* ;;
*) echo "usage: $0 [restart]" >&2 && exit 64 ;;
esac

# Checks the files, and copies them to applied/. Nodes and Caddy receive only these copies.
"${WAXWING_BIN:-waxwing}" app prepare --dir .

