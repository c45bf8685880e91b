#!/usr/bin/env bash
# Builds examples/go-gateway with Debian's libraries, also golang-github-gorilla-websocket-dev.
set -euo pipefail
out=$(realpath -m "${1:?usage: build-gateway.sh OUT}")
exec "$(dirname "$0")/go.sh" build -o "$out" waxwing.invalid/gateway
