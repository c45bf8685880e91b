"""The synchronous client, for Django, Flask and scripts.

It needs only the standard library:

    from waxwing_client.http import Http

    waxwing = Http()
    waxwing.publish("room:1", "hello")
"""

from __future__ import annotations

import math
import os
import re
from base64 import b64decode, b64encode
from collections.abc import Callable, Iterable, Iterator, Mapping
from contextlib import suppress
from datetime import datetime, timedelta
from functools import partial
from types import TracebackType
from typing import Any, Literal
from urllib.parse import quote, urlencode
from uuid import uuid4

from . import tokens
from ._app import COPY, VARIABLE, find_app, opens_all_tenants
from ._connection import Address
from ._faults import error_of_node
from ._files import FromFiles
from ._jobs import batch_number, event_row, job_number, job_row
from ._json import dumps, utf8
from ._once import once_key, once_keys
from ._options import (
    File,
    check_namespace,
    check_no_options,
    check_tenant,
    find_key,
    pinned_ca,
    tls_context,
)
from ._own_topic import check_may_wait
from ._tenant import job_tenant, tenant_of
from ._transport import Transport
from ._watch import Presences, people_of, read_list, watch
from .errors import SettingError, WaxwingError
from .model import (
    EventReply,
    History,
    Identifier,
    Message,
    Person,
    Published,
    StoredState,
    encode,
    identifier,
)

Confirm = Literal["none", "node", "cluster"]

#: Nodes wait 8 s for the messages that other nodes keep, and 10 s for a removal.
_HISTORY_SECONDS, _REMOVE_SECONDS = 10.0, 15.0
#: Nodes wait 9 s for the reply to an event.
_EVENT_SECONDS = 15.0
_JSON = {"Content-Type": "application/json"}
#: A longer topic or event name travels in the body of a publish.
_NAME_LENGTH_MAX = 3 << 10
#: JSON needs six bytes for each of these.
_CONTROL = re.compile(rb"[\x00-\x08\x0b\x0e-\x1f]")


class Http:
    """A client for the HTTP API of the nodes. Threads can share it, and it works after a fork.

    With the variable `WAXWING_APP`, it needs no argument. Each call takes a tenant as `namespace`.

    - `app` replaces the value of `WAXWING_APP`. With `app=""`, the client ignores the variable.
    - `nodes` (`WAXWING_URL`, with commas) are tried in their order. Default: `waxwing dev`. Each
      process tries those of `WAXWING_APP` in a random order of its own.
    - `key` (`WAXWING_KEY`) is a key or a token, and `key_file` (`WAXWING_KEY_FILE`) its file.
    - `ca` (`WAXWING_CA`) is the file with the certificate of the nodes' authority. `cert` and
      `cert_key` are for nodes that require a certificate. The client follows changes of all files.
    - `namespace` is for calls that name none. Without it, they use the tenant of the running job,
      handler, live part or topic with state, unless the client has another key or app.
    - `timeout` is how many seconds a request may take.
    - `secret`, `issuer` and `kid` let `token` sign for an issuer of your own.
    """

    def __init__(
        self,
        *nodes: str,
        app: str | None = None,
        key: str | None = None,
        key_file: File | None = None,
        ca: File | None = None,
        cert: File | None = None,
        cert_key: File | None = None,
        namespace: str | None = None,
        timeout: float = 4.0,
        secret: str | None = None,
        issuer: str | None = None,
        kid: str | None = None,
    ) -> None:
        check_no_options('Http(namespace="acme")', *nodes)
        ca = ca or os.environ.get("WAXWING_CA")
        if not nodes and (url := os.environ.get("WAXWING_URL")):
            nodes = tuple(url.split(","))
        own_key = find_key(key, key_file)
        key = own_key.get()
        found = find_app(app, is_configured=bool(nodes or key or ca))
        pinned = pinned_ca(found, has_nodes=bool(nodes), has_key=bool(key), has_ca=bool(ca))
        addresses = [
            Address.parse(node.strip(), secure=bool(ca or pinned or (found and found.is_public)))
            for node in nodes or (found.http if found else ["http://127.0.0.1:7402"])
        ]
        if found and found.is_public and not key:
            found.check_public(map(str, addresses))
        elif found and nodes and not key:
            unchecked = [(it.host, it.port) for it in addresses if not (pinned and it.secure)]
            found.check_plain(unchecked, found.http)
        is_secure = any(address.secure for address in addresses)
        # The variable of the command line may be set for other nodes, so it replaces no authority.
        more_ca = None if ca or found else os.environ.get("WAXWING_TLS_CA")
        context = partial(tls_context, pinned=pinned, more_ca=more_ca)
        tls = FromFiles(context, ca, cert, cert_key) if is_secure else None
        headers = {"User-Agent": "waxwing-client (Python)"}
        key = key or (found.key if found else "")
        if namespace := check_namespace(namespace):
            headers["Waxwing-Namespace"] = namespace
        self._transport = Transport(
            addresses, headers, lambda: own_key.get() or key, tls, timeout, shuffle=not nodes
        )
        self._pages = found.pages if found else ()
        self._namespace = namespace or None
        self._follows_tenant = opens_all_tenants(key)
        if found and not secret and not issuer:
            secret, issuer = found.token_secret, found.name
        self._secret, self._issuer, self._kid = secret, issuer, kid

    @property
    def pages_url(self) -> str:
        """The address that pages connect to. It also serves `/v1/waxwing.js`."""
        return self.pages_urls[0]

    @property
    def pages_urls(self) -> list[str]:
        """All addresses for pages, if `WAXWING_APP` has several."""
        if not self._pages:
            raise SettingError(VARIABLE, f"it is not set, and has the address for pages; {COPY}")
        return list(self._pages)

    def __enter__(self) -> Http:
        return self

    def __exit__(
        self,
        kind: type[BaseException] | None,
        error: BaseException | None,
        traceback: TracebackType | None,
    ) -> None:
        self.close()

    def close(self) -> None:
        """Close the connections of this thread. Other threads close theirs when they end."""
        self._transport.close()

    def publish(
        self,
        topic: str,
        data: object,
        *,
        event: str = "",
        headers: Mapping[str, str] | None = None,
        confirm: Confirm = "node",
        once: Identifier | None = None,
        namespace: str | None = None,
    ) -> Published:
        """Publish text, bytes, or anything that JSON can hold.

        With `once`, subscribers receive one message for a topic and key within 5 minutes, and the
        client repeats the publish until its `timeout`.

        Without it, no message is sent twice. If the connection breaks before the answer, the
        error has the code `outcome_unknown`. If certainly no node has accepted the message, the
        client tries again for 2 seconds.
        """
        key = once_key(once)
        if headers or not all(_fits_in_head(name) for name in (topic, event, key) if name):
            message = Message(topic, encode(data), event, headers=headers or {})
            # The `publish_many` of a subclass may lack the parameter.
            keys = {"once": [key]} if key else {}
            [published] = self.publish_many([message], confirm=confirm, namespace=namespace, **keys)
            if isinstance(published, WaxwingError):
                raise published
            return published
        path = f"{_topic(topic)}/publish?confirm={confirm}"
        names: dict[str, str | bytes] = {**self._headers(namespace)}
        if event:
            names["Waxwing-Event"] = event.encode()
        if key:
            names["Idempotency-Key"] = f'"{key}"'.encode()  # The node removes one pair of quotes.
        answer = self._transport.request(
            "POST", path, encode(data), names, repeatable=False, keyed=bool(key)
        )
        return _published(answer)

    def publish_many(
        self,
        messages: Iterable[Message | tuple[str, object]],
        *,
        confirm: Confirm = "node",
        once: Iterable[Identifier | None] | None = None,
        namespace: str | None = None,
    ) -> list[Published | WaxwingError]:
        """Publish up to 1,000 messages in one request: `[("room:1", "hello"), ...]`.

        A `Message` can also have an event and headers. The result of a message is an error if only
        this message has failed. `once` lists a key for each message. The client repeats the
        request as in `publish` if all messages have one.
        """
        rows = [_row(message) for message in messages]
        keys = once_keys(once, len(rows))
        rows = [row | {"once": key} if key else row for row, key in zip(rows, keys, strict=True)]
        answer = self._transport.request(
            "POST",
            f"/v1/publish?confirm={confirm}",
            # Unlike `encode`, this does not turn an invalid topic into another topic.
            dumps(rows).encode(errors="surrogatepass"),
            _JSON | self._headers(namespace),
            repeatable=False,
            keyed=bool(keys) and all(keys),
        )
        return [_result(row) for row in answer["results"]]

    def enqueue(
        self,
        queue: str,
        kind: str,
        payload: object = None,
        *,
        group: Identifier | None = None,
        after: float | timedelta | None = None,
        run_at: datetime | None = None,
        priority: int | None = None,
        key: Identifier | None = None,
        once: Identifier | None = None,
        namespace: str | None = None,
    ) -> int:
        """Enqueue a job with a JSON payload, and return its id. The nodes need a database.

        One call enqueues at most one job. After `outcome_unknown` or `database_down`, the job may
        exist. `once` makes a second call safe.

        - `group`: groups, such as customers, take turns in a queue.
        - `after` (seconds) and `run_at` delay the job.
        - `priority`: a group starts its jobs with lower numbers first. Default: 0.
        - `key`: the job replaces the job with this key that has not started.
        - `once`: the job is ignored while a job with this value is kept.
        """
        row = job_row(
            kind,
            payload,
            group=group,
            after=after,
            run_at=run_at,
            priority=priority,
            key=key,
            once=once,
        )
        return self._add_job(queue, row, self._job_namespace(namespace))

    def enqueue_batch(
        self,
        jobs: Iterable[Mapping[str, Any]],
        *,
        then: Mapping[str, Any] | None = None,
        once: Identifier | None = None,
        namespace: str | None = None,
    ) -> int:
        """Enqueue up to 1,000 jobs, and `then` when all have ended. Return the id of the batch.

        Each job is JSON: `{"queue": "photos", "kind": "resize", "payload": {"photo": 7}}`.
        """
        once = uuid4().hex if once is None else identifier("once", once)
        row = {"jobs": list(jobs), "once": once, **({} if then is None else {"then": then})}
        return self._add_batch(row, self._job_namespace(namespace))

    def add_to_batch(
        self, id: int, jobs: Iterable[Mapping[str, Any]], *, namespace: str | None = None
    ) -> None:
        """Add up to 1,000 jobs to a batch that has not ended."""
        path, body = f"/v1/batches/{batch_number(id)}/jobs", utf8(dumps({"jobs": list(jobs)}))
        headers = _JSON | self._headers(self._job_namespace(namespace))
        self._transport.request(
            "POST", path, body, headers, repeatable=False, final="database_down"
        )

    def read_job(self, id: int | str, *, namespace: str | None = None) -> dict[str, Any]:
        """Return the record of a job, or raise the code `not_found`.

        It has `status`, `progress`, `worker`, `started_at`, `result`, and `errors` with tracebacks.
        """
        path, namespace = f"/v1/jobs/{job_number(id)}", self._job_namespace(namespace)
        return dict(self._transport.request("GET", path, None, self._headers(namespace)))

    def cancel_job(self, id: int | str, *, namespace: str | None = None) -> dict[str, Any]:
        """Delete a job at once, in no transaction of the caller, and return its last record.

        A running job receives the request to stop, and its result is ignored. The error has the
        code `not_found` if the job is gone, and `conflict` if it is done or a transaction holds it.
        """
        path, namespace = f"/v1/jobs/{job_number(id)}", self._job_namespace(namespace)
        return dict(self._transport.request("DELETE", path, None, self._headers(namespace)))

    def read_batch(self, id: int, *, namespace: str | None = None) -> dict[str, Any]:
        """Return a batch with its `status`, `total`, `done`, `failed` and `cancelled`."""
        path, namespace = f"/v1/batches/{batch_number(id)}", self._job_namespace(namespace)
        return dict(self._transport.request("GET", path, None, self._headers(namespace)))

    def send_event(
        self,
        topic: str,
        event: str,
        payload: object = None,
        *,
        user: Identifier | None = None,
        once: Identifier | None = None,
        wait: bool = True,
        namespace: str | None = None,
    ) -> EventReply:
        """Send an event with a JSON payload to a topic with state, and return the handler's reply.

        It waits up to 9 seconds, or with `wait=False` only until the event is stored.

        After `outcome_unknown` or `database_down`, the event may count. `once` makes a repeat safe:
        for 24 hours, an event with the same value only receives the first reply.
        """
        if wait:
            check_may_wait(self._namespace_of(namespace), topic)
        return self._add_event(
            topic, event_row(event, payload, user=user, once=once), wait, namespace
        )

    def read_state(self, topic: str, *, namespace: str | None = None) -> StoredState:
        """Return the state of a topic."""
        answer = self._transport.request(
            "GET", f"{_topic(topic)}/state", None, self._headers(namespace)
        )
        return StoredState(answer["state"], answer["version"])

    def delete_state(self, topic: str, *, namespace: str | None = None) -> None:
        """Delete the state of a topic, its timers and its waiting events."""
        self._transport.request("DELETE", f"{_topic(topic)}/state", None, self._headers(namespace))

    def _namespace_of(self, namespace: str | None) -> str | None:
        """Return the namespace of a call. None stands for the default of the key."""
        if namespace is not None:
            return namespace
        return self._namespace or (tenant_of(None) if self._follows_tenant else None)

    def _job_namespace(self, namespace: str | None) -> str | None:
        """Return the namespace of a call about jobs. With any key, a job keeps its own."""
        namespace = self._namespace_of(namespace)
        return job_tenant() if namespace is None else namespace

    def _headers(self, namespace: str | None) -> dict[str, str]:
        return _tenant(self._namespace_of(namespace))

    def _add_job(self, queue: str, row: dict[str, Any], namespace: str | None) -> int:
        if "key" not in row:  # A job can't have both.
            row = {"once": uuid4().hex, **row}
        return int(self._store("job", f"/v1/queues/{_quote(queue)}/jobs", row, namespace)["id"])

    def _add_batch(self, row: dict[str, Any], namespace: str | None) -> int:
        return int(self._store("batch", "/v1/batches", row, namespace)["id"])

    def _defer(self, enqueue: Callable[[], int]) -> tuple[int | None, Callable[[], object]]:
        """Return the id, if it is known before the commit, and the function for the commit."""
        return None, enqueue

    def _report(self, id: str, progress: object, attempt: int, namespace: str) -> None:
        body = utf8(dumps({"progress": progress, "attempt": attempt}))
        path = f"/v1/jobs/{job_number(id)}/progress"
        self._transport.request("POST", path, body, _JSON | self._headers(namespace))

    def _add_event(
        self, topic: str, row: dict[str, Any], wait: bool, namespace: str | None
    ) -> EventReply:
        path = f"{_topic(topic)}/events{'' if wait else '?wait=false'}"
        it = self._store("event", path, row, namespace, patience=_EVENT_SECONDS)
        return EventReply(it["id"], it["status"], it.get("response") or {}, it.get("version"))

    def _store(
        self, what: str, path: str, row: dict[str, Any], namespace: str | None, **options: Any
    ) -> Any:
        body, headers = utf8(dumps(row)), _JSON | self._headers(namespace)
        # The database may have stored the row before it failed.
        options["final"] = None if "once" in row else "database_down"
        try:
            return self._transport.request("POST", path, body, headers, repeatable=False, **options)
        except WaxwingError as error:
            if error.code != "outcome_unknown":
                raise
            text, hint = f"the {what} may or may not be enqueued", "pass once=, and repeat the call"
            raise WaxwingError(text, code=error.code, hint=hint) from error

    def who(self, topic: str, *, namespace: str | None = None) -> list[Person]:
        """Return who is present in a topic, ordered by key."""
        presences: Presences = {}
        query = ""
        while True:
            path = f"{_topic(topic)}/presence{query}"
            page = self._transport.request("GET", path, None, self._headers(namespace))
            presences |= read_list(page["keys"])
            if "next_page" not in page:
                return people_of(presences)
            query = "?" + urlencode({"page": page["next_page"]})

    def count(self, topic: str, *, namespace: str | None = None) -> int:
        """Return how many people are present in a topic."""
        path = f"{_topic(topic)}/presence/count"
        count: int = self._transport.request("GET", path, None, self._headers(namespace))["keys"]
        return count

    def present(
        self,
        topic: str,
        key: Identifier,
        meta: object = None,
        *,
        id: Identifier = "1",
        ttl: float = 30.0,
        namespace: str | None = None,
    ) -> None:
        """List `key` as present for `ttl` seconds, 1 to 3,600. Call it again before they end."""
        path = f"{_presence(topic, key, id)}?ttl={round(ttl * 1000)}ms"
        self._transport.request(
            "PUT", path, b"" if meta is None else encode(meta), self._headers(namespace)
        )

    def absent(
        self, topic: str, key: Identifier, *, id: Identifier = "1", namespace: str | None = None
    ) -> None:
        """End a presence at once."""
        self._transport.request("DELETE", _presence(topic, key, id), None, self._headers(namespace))

    def history(
        self, topic: str, *, since: str | int = "", limit: int = 100, namespace: str | None = None
    ) -> History:
        """Return the messages that the nodes keep, the oldest first.

        `since` is a position, a time, an age such as "5m", or a number of messages.
        """
        query = urlencode({"since": since, "limit": limit})
        path = f"{_topic(topic)}/history?{query}"
        answer = self._transport.request(
            "GET", path, None, self._headers(namespace), patience=_HISTORY_SECONDS
        )
        return History(
            [_message(topic, row) for row in answer["messages"]],
            answer["position"],
            answer["more"],
            answer["recovered"],
            answer.get("reason") or "",
        )

    def watch(
        self, topic: str, *, repeat: bool = False, namespace: str | None = None
    ) -> Iterator[list[Person]]:
        """Yield who is present, and the new list after each change.

        The loop continues until you leave it. With `repeat`, it also yields the list every 15 s
        without a change. So a web server that sends the list to a browser notices a closed page.
        """
        path = f"{_topic(topic)}/presence"
        return watch(self._transport, path, self._headers(namespace), repeat)

    def remove(
        self,
        user: Identifier,
        topic: str | None = None,
        *,
        refuse_for: float | None = None,
        namespace: str | None = None,
    ) -> list[str]:
        """Remove a user from a topic, or from all topics, and refuse the user's earlier tokens.

        Return the nodes that have not confirmed it. Call it again if there are any. The refusal
        lasts `refuse_for` seconds, which must cover these tokens. Default: `token_lifetime`.
        """
        check_no_options('remove("ann", refuse_for=60)', topic)
        row = {"user": identifier("user", user)}
        if topic is not None:
            row["topic"] = topic
        if refuse_for is not None:
            row["refuse_for"] = f"{math.ceil(refuse_for)}s"
        body, headers = dumps(row).encode(errors="surrogatepass"), _JSON | self._headers(namespace)
        answer = self._transport.request(
            "POST", "/v1/remove", body, headers, patience=_REMOVE_SECONDS
        )
        return list(answer["unconfirmed"])

    def token(self, user: Identifier | None = None, **claims: Any) -> str:
        """Return a signed token for a user. It takes the arguments of `waxwing_client.token`."""
        check_no_options('token("ann", subscribe="room:1")', user)
        if not self._secret or not self._issuer:
            hint = f"set {VARIABLE}: {COPY}; or pass secret= and issuer="
            raise WaxwingError("the client can't sign tokens", hint=hint)
        claims["namespace"] = self._namespace_of(claims.get("namespace"))
        return tokens.token(
            self._secret, issuer=self._issuer, user=user, **{"kid": self._kid, **claims}
        )


def _tenant(namespace: str | None) -> dict[str, str]:
    return {} if namespace is None else {"Waxwing-Namespace": check_tenant(namespace)}


def _fits_in_head(name: str) -> bool:
    """Whether the name arrives unchanged in a path or a header, also through a proxy."""
    is_plain = name.isprintable() and name == name.strip() and name not in (".", "..")
    return is_plain and len(_quote(name)) <= _NAME_LENGTH_MAX


def _quote(name: str) -> str:
    # Nodes refuse half of a surrogate pair with a reason.
    return quote(name, safe="", errors="surrogatepass")


def _topic(topic: str) -> str:
    return f"/v1/topics/{_quote(topic)}"


def _presence(topic: str, key: Identifier, id: Identifier) -> str:
    key, id = identifier("key", key), identifier("id", id)
    return f"{_topic(topic)}/presence/{_quote(key)}/{_quote(id)}"


def _row(message: Message | tuple[str, object]) -> dict[str, Any]:
    if not isinstance(message, Message):
        check_no_options('Message("room:1", b"hello", event="said")', message)
        message = Message(message[0], encode(message[1]))
    row: dict[str, Any] = {"topic": message.topic, "event": message.event}
    if message.headers:
        row["headers"] = dict(message.headers)
    if not _CONTROL.search(message.data):
        with suppress(UnicodeDecodeError):
            return row | {"payload": message.data.decode()}
    return row | {"payload_base64": b64encode(message.data).decode()}


def _result(row: dict[str, Any]) -> Published | WaxwingError:
    if "error" in row:
        return error_of_node(row["error"])
    return _published(row)


def _published(row: dict[str, Any]) -> Published:
    fields = ("id", "subscriptions", "members", "unknown", "copies", "stored", "repeated")
    return Published(**{name: row[name] for name in fields if name in row})


def _message(topic: str, row: dict[str, Any]) -> Message:
    data = row["payload"].encode() if "payload" in row else b64decode(row["payload_base64"])
    time = datetime.fromisoformat(row["time"].replace("Z", "+00:00"))
    return Message(topic, data, row.get("event", ""), row["id"], time, row.get("headers", {}))
