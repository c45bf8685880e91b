#!/usr/bin/env bash
# Checks the Python client: format, rules, types, and tests with real nodes.
#
#   pip install -e 'clients/python[dev]'
#   clients/python/scripts/check.sh
#
#   WAXWING_BIN=path   a node that is already built; default: target/debug/waxwing
#   PYTHON=path        a Python with the packages above
set -euo pipefail
[ -z "${WAXWING_BIN:-}" ] || WAXWING_BIN=$(realpath "$WAXWING_BIN")
cd "$(dirname "$0")/.."

python=${PYTHON:-python3}
examples=../../examples/python
"$python" -m ruff format --check . "$examples" ../../examples/state
"$python" -m ruff check . "$examples" ../../examples/state
"$python" -m mypy src tests scripts "$examples"/*.py
# Many tests wait for nodes. A file stays in one process, because its tests share fixtures.
"$python" -m pytest -q --numprocesses 2 --dist loadfile
