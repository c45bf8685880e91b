"""Clients follow their files of keys and certificates."""

from __future__ import annotations

import os
from pathlib import Path

import pytest
from conftest import Secured, waxwing
from scenario import scenario

from waxwing_client import WaxwingError, connect
from waxwing_client import _proto as pb
from waxwing_client.http import Http


@pytest.mark.parametrize("name", ["key", "ca"])
@scenario
async def test_only_a_good_file_replaces_the_last(
    secured: Secured,
    tmp_path: Path,
    monkeypatch: pytest.MonkeyPatch,
    caplog: pytest.LogCaptureFixture,
    name: str,
) -> None:
    waxwing("certs", "ca", "--dir", tmp_path)
    good = {"key": secured.key, "ca": secured.ca.read_text()}
    old = {"key": "revoked", "ca": (tmp_path / "ca.pem").read_text()}
    for it, content in (good | {name: old[name]}).items():
        (tmp_path / it).write_text(content)
    with monkeypatch.context() as patch:
        patch.chdir(tmp_path)
        http = Http(secured.http, ca="ca", key_file="key")
        client = connect(secured.grpc, ca="ca", key_file="key")
    with pytest.raises(WaxwingError):
        http.who("files")
    file = tmp_path / name
    file.write_text(good[name])
    async with client:
        for faults, text in enumerate([good[name], "", "top secret", None]):
            file.unlink()
            if text is not None:
                file.write_text(text)
            for _ in range(2):
                with http:
                    assert http.who("files") == await client.who("files") == []
            assert caplog.text.count("keeps the last good content") == 2 * faults
        assert "top secret" not in caplog.text
        file.write_text(old[name])
        with pytest.raises(WaxwingError):
            await client._calls.call(
                "Presence/List", pb.ListRequest(topic="t"), pb.ListResponse, 20
            )


def test_key_from_a_pipe_is_read_once(secured: Secured, caplog: pytest.LogCaptureFixture) -> None:
    reader, writer = os.pipe()
    with os.fdopen(writer, "w") as pipe:
        pipe.write(secured.key)
    with os.fdopen(reader), Http(secured.http, ca=secured.ca, key_file=f"/dev/fd/{reader}") as http:
        assert (http.who("files"), caplog.text) == ([], "")
