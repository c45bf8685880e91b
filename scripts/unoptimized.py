#!/usr/bin/env python3
"""Checks that unoptimized crates compile no future that handles messages.

    scripts/unoptimized.py TARGET/debug

The crate that first polls a future compiles it. `waxwing-node` and the command line are not
optimized, and start tasks that handle messages. So the methods that they await must return boxed
futures. Needs nm, and a build of the tests.
"""

import re
import subprocess
import sys
from pathlib import Path

# Unoptimized crates, each with the crates whose futures it must not compile.
CRATES = {
    "waxwing_node": ("waxwing_broker", "waxwing_core", "waxwing_front", "waxwing_link"),
    "waxwing": ("waxwing_bench",),
}
# These handle no messages. Some are inline functions with closures, not futures.
ALLOWED = {
    "waxwing_bench::meter::Finish::reached",
    "waxwing_core::rights::access::AccessPolicy::parse",
    "waxwing_core::rights::access::file::read",
    "waxwing_core::rights::development::policy",
    "waxwing_core::rights::development::policy_with_handler",
    "waxwing_core::rights::issuers::Issuers::key_addresses",
    "waxwing_front::http::topics::TopicRoutes::respond",
}


def check(target: Path, crate: str, optimized: tuple[str, ...]) -> bool:
    libraries = list((target / "deps").glob(f"lib{crate}-*.rlib"))
    if not libraries:
        print(f"{target} has no build of {crate}: run `cargo test --no-run`", file=sys.stderr)
        return False
    newest = max(libraries, key=lambda path: path.stat().st_mtime)
    symbols = subprocess.run(
        ["nm", "--demangle", "--defined-only", newest], capture_output=True, text=True).stdout
    if crate not in symbols:
        print(f"nm finds no function in {newest}", file=sys.stderr)
        return False
    # The body of a future is a closure in the function that returns it.
    body = re.compile(rf"^\w+ \w <?((?:{'|'.join(optimized)})::.*?)::\{{+closure", re.MULTILINE)
    found = sorted(set(body.findall(symbols)) - ALLOWED)
    for name in found:
        print(f"{crate} compiles a future of {name}: return a BoxFuture there", file=sys.stderr)
    return not found


def main() -> int:
    if len(sys.argv) != 2:
        print(__doc__, file=sys.stderr)
        return 2
    results = [check(Path(sys.argv[1]), crate, optimized) for crate, optimized in CRATES.items()]
    return 0 if all(results) else 1


if __name__ == "__main__":
    sys.exit(main())
