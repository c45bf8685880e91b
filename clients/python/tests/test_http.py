"""The synchronous client with real nodes."""

from __future__ import annotations

import threading
import time
import uuid
from pathlib import Path

import pytest
from conftest import Secured, free_port, wait_for, waxwing

from waxwing_client.errors import WaxwingError
from waxwing_client.http import Http
from waxwing_client.model import Message, Published
from waxwing_client.testing import Cluster


def topic(prefix: str = "room") -> str:
    """Return a new topic, because the tests share their nodes."""
    return f"{prefix}:{uuid.uuid4()}"


@pytest.mark.parametrize(
    ("data", "kept"),
    [
        ("café", "café".encode()),
        (b"\x00\xff", b"\x00\xff"),
        ({"text": "café", "n": [1, None]}, '{"text":"café","n":[1,null]}'.encode()),
        ("", b""),
    ],
)
@pytest.mark.parametrize("headers", [None, {"from": "älice"}])
def test_message_is_in_history_of_other_node(
    cluster: Cluster, data: object, kept: bytes, headers: dict[str, str] | None
) -> None:
    here, there = Http(cluster.http[0]), Http(cluster.http[1])
    name = topic("history")
    published = here.publish(name, data, event="said ✓", headers=headers, confirm="cluster")
    history = there.history(name)
    [message] = history.messages
    assert (message.topic, message.data, message.event) == (name, kept, "said ✓")
    assert (message.id, message.headers) == (published.id, headers or {})
    assert message.time is not None
    assert published.copies == 2
    assert history.recovered
    assert not history.more


def test_history_continues_after_its_position(http: Http) -> None:
    name = topic("history")
    results = http.publish_many([(name, str(number)) for number in range(5)], confirm="cluster")
    assert all(isinstance(result, Published) for result in results)
    first = http.history(name, limit=3)
    second = http.history(name, since=first.position)
    assert [message.text for message in first.messages] == ["0", "1", "2"]
    assert [message.text for message in second.messages] == ["3", "4"]
    assert (first.more, second.more) == (True, False)
    assert [message.text for message in http.history(name, since=1).messages] == ["4"]


def test_invalid_message_does_not_stop_others(http: Http) -> None:
    name = topic("history")
    messages: list[Message | tuple[str, object]]
    messages = [Message(name, b"\xff"), ("", "no topic"), (name, {"n": 1})]
    first, bad, last = http.publish_many(messages, confirm="cluster")
    assert isinstance(first, Published)
    assert isinstance(last, Published)
    assert isinstance(bad, WaxwingError)
    assert bad.code
    assert [message.data for message in http.history(name).messages] == [b"\xff", b'{"n":1}']


@pytest.mark.parametrize("meta", [None, {"seat": "w"}, "a text", b"\xff\x00", 7])
def test_presence_is_listed_until_it_ends(cluster: Cluster, meta: object) -> None:
    here, there = Http(cluster.http[0]), Http(cluster.http[2])
    name = topic("a/b c")
    here.present(name, "al/ice", meta, id="tab ?1", ttl=60)
    wait_for(lambda: there.count(name) == 1, "the other node lists the presence")
    [person] = there.who(name)
    [presence] = person.presences
    assert (person.key, presence.id, presence.meta) == ("al/ice", "tab ?1", meta)
    assert presence.since is not None
    there.absent(name, "al/ice", id="tab ?1")
    wait_for(lambda: not here.who(name), "the presence has ended")


def test_presence_ends_after_its_ttl(http: Http) -> None:
    name, start = topic(), time.monotonic()
    http.present(name, "alice", ttl=1)
    wait_for(lambda: http.count(name) == 0, "the ttl has passed", seconds=20)  # default: 30
    assert time.monotonic() - start > 0.9, "alice is listed until then"


def test_long_list_of_people_is_complete(http: Http) -> None:
    name = topic()
    for number in range(1_003):
        http.present(name, f"user{number % 501:03}", id=str(number), ttl=120)
    people = http.who(name)
    assert [person.key for person in people] == [f"user{number:03}" for number in range(501)]
    assert sum(len(person.presences) for person in people) == 1_003


def test_watch_yields_each_new_list(http: Http) -> None:
    name = topic()
    lists = http.watch(name)
    assert next(lists) == []
    http.present(name, "alice", {"seat": "w"})
    [alice] = next(lists)
    assert (alice.key, alice.presences[0].meta) == ("alice", {"seat": "w"})
    http.present(name, "alice", {"seat": "b"})
    [alice] = next(lists)
    assert alice.presences[0].meta == {"seat": "b"}
    http.absent(name, "alice")
    assert next(lists) == []


def test_watch_continues_on_another_node(own_cluster: Cluster) -> None:
    http = Http(*own_cluster.http)
    http.present("room:1", "alice", ttl=600)
    lists = http.watch("room:1")
    assert [person.key for person in next(lists)] == ["alice"]
    others = [Http(address) for address in own_cluster.http[1:]]
    wait_for(lambda: all(it.count("room:1") for it in others), "the other nodes list alice")
    own_cluster.kill(1)
    assert [person.key for person in next(lists)] == ["alice"]
    http.present("room:1", "bob", ttl=600)
    assert [person.key for person in next(lists)] == ["alice", "bob"]


def test_requests_continue_on_another_node(own_cluster: Cluster) -> None:
    http = Http(*own_cluster.http)
    http.publish("history:1", "before")
    own_cluster.kill(1)
    assert http.publish("history:1", "after").id
    own_cluster.kill(2)
    assert http.publish("history:1", "last").id
    own_cluster.restart(1)
    own_cluster.kill(3)
    assert http.publish("room:1", "on the first node again").id


def test_threads_share_a_client(http: Http) -> None:
    name = topic("history")
    threads = [
        threading.Thread(target=lambda: [http.publish(name, "x") for _ in range(20)])
        for _ in range(5)
    ]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()
    assert len(http.history(name).messages) == 100


def test_tls_and_keys(secured: Secured, monkeypatch: pytest.MonkeyPatch) -> None:
    with Http(secured.http, ca=secured.ca, key=secured.room_key) as client:
        assert client.publish("room:1", "hello").id
        with pytest.raises(WaxwingError, match="publish") as refused:
            client.publish("other", "hello")
        assert refused.value.code == "forbidden"
    key_file = secured.ca.with_name("a key file")
    key_file.write_text(f"{secured.key}\n")
    monkeypatch.setenv("WAXWING_URL", f"{secured.http}, https://127.0.0.1:{free_port()}")
    monkeypatch.setenv("WAXWING_CA", str(secured.ca))
    monkeypatch.setenv("WAXWING_KEY_FILE", str(key_file))
    with Http() as client:
        assert client.publish("other", "hello").id


def test_authority_of_commands_is_trusted_too(
    secured: Secured, cluster: Cluster, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    waxwing("certs", "ca", "--dir", tmp_path)
    other = tmp_path / "ca.pem"
    monkeypatch.setenv("WAXWING_TLS_CA", str(secured.ca))
    assert Http(secured.http, key=secured.key).count("room:ca") == 0
    with pytest.raises(WaxwingError, match="not trusted"):
        Http(secured.http, key=secured.key, ca=other).count("room:ca")
    # The system's authorities stay, and a bad file does no harm.
    monkeypatch.setenv("SSL_CERT_FILE", str(secured.ca))
    for file in (other, tmp_path / "missing", tmp_path / "ca.key"):
        monkeypatch.setenv("WAXWING_TLS_CA", str(file))
        assert Http(secured.http, key=secured.key).count("room:ca") == 0
    assert Http(cluster.http[0].removeprefix("http://")).count("room:ca") == 0


def test_refusal_has_code_and_hint_of_node(http: Http) -> None:
    with pytest.raises(WaxwingError) as refused:
        http.history("no-history")
    assert refused.value.code == "no_history"
    with pytest.raises(WaxwingError, match="1s to 1h") as refused:
        http.present("room:1", "alice", ttl=0.5)
    assert refused.value.code == "bad_ttl"
    assert refused.value.hint == "?ttl=30s"
    assert "?ttl=30s" in str(refused.value)


def test_long_message_is_refused_with_reason(http: Http) -> None:
    for size in (2_000_000, 20_000_000):
        with pytest.raises(WaxwingError, match="limit") as refused:
            http.publish("room:1", b"x" * size)
        assert refused.value.code == "payload_too_large"
    assert http.publish("room:1", "short").id
