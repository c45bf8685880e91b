#!/usr/bin/env bash
# Runs simulations of clusters. Complete nodes run in one thread, with a simulated network and time.
# The seed determines everything that happens. With seeds from 1000000 on, topics have history. From
# 2000000 on, they keep their latest value, and from 9000000 on, nodes start without a quorum. A
# sweep of lower seeds adds some of each kind.
#
#   scripts/simulate.sh [sweep [FROM [COUNT]]] [--jobs N] [--json FILE]    default: 200 seeds from 0
#   scripts/simulate.sh run SEED [--log] [--history FILE]                  repeats one simulation
#   scripts/simulate.sh find BUG [FROM [COUNT]]                            runs until an injected bug is found
set -euo pipefail
cd "$(dirname "$0")/.."
exec </dev/null

[ $# -gt 0 ] || set -- sweep
# The simulation spends its time in the code of these packages. A little optimization halves this
# time, but compiles for some 10 minutes. WAXWING_SIMULATION=dev uses the build of the tests.
optimized=()
if [ "${WAXWING_SIMULATION:-}" != dev ]; then
    for package in \
        waxwing waxwing-{admin,base,broker,client,config,control,core,front,link,membership,node,proto,runtime,status} \
        cluster-tests simulation; do
        optimized+=(--config "profile.dev.package.$package.opt-level=1")
    done
fi
cargo build --workspace --example simulation --locked --quiet "${optimized[@]}"
exec "${CARGO_TARGET_DIR:-target}/debug/examples/simulation" "$@"
