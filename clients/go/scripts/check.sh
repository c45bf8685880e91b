#!/usr/bin/env bash
# Checks the Go client: generated code, format, vet, and tests with the race detector.
# WAXWING_BIN is the absolute path of the program. Arguments go to `go test`.
set -euo pipefail
cd "$(dirname "$0")/.."
fresh=$(mktemp -d)
trap 'rm -r "$fresh"' EXIT
scripts/generate.sh "$fresh"
if ! diff -rq -I '^//.*protoc' "$fresh/internal/pb" internal/pb; then
    echo "the generated code is outdated; run clients/go/scripts/generate.sh" >&2 && exit 1
fi
if gofmt -l . ../../examples/go-gateway | grep .; then
    echo "these files are not formatted; run gofmt -w on them" >&2 && exit 1
fi
scripts/go.sh vet -race . ./examples/... ./internal/... waxwing.invalid/gateway
scripts/go.sh test -race -count=1 "$@" .
