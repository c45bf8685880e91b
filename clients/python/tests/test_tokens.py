"""Signed tokens, checked by the product and by a node."""

from __future__ import annotations

import json
import sys

import pytest
from conftest import APP_SECRET, Secured, waxwing

from waxwing_client import literal, token
from waxwing_client.errors import WaxwingError
from waxwing_client.http import Http


def inspect(signed: str, secured: Secured) -> dict[str, object]:
    """Return the claims of a token that the nodes accept."""
    shown = json.loads(
        waxwing("-o", "json", "token", "inspect", "--file", secured.access_file, stdin=signed)
    )
    assert shown["believed"] is True
    claims: dict[str, object] = shown["claims"]
    return claims


def test_nodes_accept_tokens_with_a_shared_secret(secured: Secured) -> None:
    signed = token(
        f"{APP_SECRET}\n",
        issuer="app",
        user="älice",
        subscribe="news",
        publish=["room:*"],
        expires=60.5,
        info={"name": "Älice"},
        namespace="acme",
        claims={"deny_publish": ["room:secret"]},
    )
    claims = inspect(signed, secured)
    assert claims["exp"] == claims["iat"] + 60  # type: ignore[operator]
    assert {name: it for name, it in claims.items() if name not in ("exp", "iat")} == {
        "iss": "app",
        "aud": "waxwing",
        "sub": "älice",
        "namespace": "acme",
        "info": {"name": "Älice"},
        "subscribe": ["news"],
        "publish": ["room:*"],
        "deny_publish": ["room:secret"],
    }
    with Http(secured.http, ca=secured.ca, key=signed) as client:
        assert client.publish("room:1", "hello").id
        for topic in ("room:secret", "news"):
            with pytest.raises(WaxwingError) as error:
                client.publish(topic, "hello")
            assert error.value.code == "forbidden"


@pytest.mark.parametrize("name", ["*", "?", "[a-z]", "[^b]", "\\a"])
def test_literal_allows_only_its_topic(secured: Secured, name: str) -> None:
    signed = token(APP_SECRET, issuer="app", publish=literal(f"room:{name}"))
    with Http(secured.http, ca=secured.ca, key=signed) as client:
        assert client.publish(f"room:{name}", "hello").id
        with pytest.raises(WaxwingError) as error:
            client.publish("room:a", "hello")
        assert error.value.code == "forbidden"


def test_nodes_accept_tokens_with_ed25519(secured: Secured) -> None:
    key = secured.access_file.with_name("app.pem").read_text()
    signed = token(key, issuer="app", kid="ed", user="bob", publish="*")
    assert inspect(signed, secured)["sub"] == "bob"
    with Http(secured.http, ca=secured.ca, key=signed) as client:
        assert client.publish("room:1", "hello").id


def test_client_signs_tokens_with_its_secret(secured: Secured) -> None:
    client = Http(secured.http, secret=APP_SECRET, issuer="app")
    assert inspect(client.token("alice", subscribe=["room:*"]), secured)["sub"] == "alice"
    with pytest.raises(WaxwingError, match="pass secret= and issuer="):
        Http(secured.http).token("alice")


def test_invalid_arguments_are_explained(monkeypatch: pytest.MonkeyPatch) -> None:
    with pytest.raises(WaxwingError, match="less than 32 characters"):
        token("short", issuer="app")
    with pytest.raises(WaxwingError, match="accept at most 8192"):
        token(APP_SECRET, issuer="app", subscribe=["x" * 9000])
    with pytest.raises(WaxwingError, match="can't be read"):
        token("-----BEGIN PRIVATE KEY-----\n-----END PRIVATE KEY-----", issuer="app")
    monkeypatch.setitem(sys.modules, "cryptography.hazmat.primitives.serialization", None)
    with pytest.raises(WaxwingError, match="pip install cryptography"):
        token("-----BEGIN PRIVATE KEY-----", issuer="app")


def test_client_with_own_secret_signs_its_namespace(secured: Secured) -> None:
    with Http(secured.http, secret=APP_SECRET, issuer="app", namespace="acme") as client:
        assert inspect(client.token("ann", subscribe="news"), secured)["namespace"] == "acme"
