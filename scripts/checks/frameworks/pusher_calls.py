"""Calls Pusher's library for pusher.mjs, and prints the results as JSON.

The arguments are JSON: the client's options, and a list of [METHOD, ARGUMENT, ...].
"""

import json
import sys

from pusher import Pusher  # type: ignore[import-untyped]

options, calls = map(json.loads, sys.argv[1:])
client = Pusher(**options, ssl=False, timeout=60)
json.dump([getattr(client, method)(*arguments) for method, *arguments in calls], sys.stdout)
