use waxwing_base::types::{Incarnation, Time};
use waxwing_membership::{Addresses, Load};
use waxwing_pubsub::Resp;

use super::*;

/// Members with a name, a state and a Redis address. The first one is this node.
fn members(rows: &[(&str, MemberState, &str)]) -> Members {
    let by_name = rows.iter().enumerate().map(|(index, (name, state, redis))| {
        let name = NodeName::parse(name).unwrap();
        let member = Member {
            name: name.clone(),
            incarnation: Incarnation(1),
            addresses: Addresses { redis: (*redis).to_owned(), ..Addresses::default() },
            version: String::new(),
            state: *state,
            load: Load::default(),
            control: None,
            rules: None,
            apps: None,
            traits: Default::default(),
            me: index == 0,
            since: Time::ZERO,
            problem: None,
            network: Default::default(),
        };
        (name, member)
    });
    Members { by_name: by_name.collect() }
}

fn id(name: &str) -> String {
    node_id(&NodeName::parse(name).unwrap())
}

/// The layout that the first member reports to a client on 127.0.0.1:1.
fn layout(rows: &[(&str, MemberState, &str)]) -> ClusterLayout {
    ClusterLayout::new(&members(rows), &id(rows[0].0), ("127.0.0.1".to_owned(), 1))
}

/// The lines of `CLUSTER NODES`, with the names in place of the ids.
fn lines(layout: &ClusterLayout) -> Vec<String> {
    let text = layout.nodes_text(9);
    let named = ["a", "b", "c"].iter().fold(text, |text, name| text.replace(&id(name), name));
    named.lines().map(str::to_owned).collect()
}

fn written(resp: Resp, write: impl FnOnce(&mut Printer<'_>)) -> String {
    let mut out = Vec::new();
    write(&mut Printer::new(&mut out, resp));
    String::from_utf8(out).unwrap()
}

#[test]
fn ready_nodes_divide_slots() {
    use MemberState::{Down, Draining, Joining, Ready};
    let layout = layout(&[
        ("b", Ready, "[fd00::1]:7403"),
        ("a", Ready, "a.example.com:7403"),
        ("c", Ready, "10.0.0.3:7403"),
        ("d", Draining, "10.0.0.4:7403"),
        ("e", Down, "10.0.0.5:7403"),
        ("f", Joining, "10.0.0.6:7403"),
        ("g", Ready, ""),
    ]);
    assert_eq!(
        lines(&layout),
        [
            "a a.example.com:7403@7403 master - 0 9 1 connected 0-5460",
            "b fd00::1:7403@7403 myself,master - 0 0 2 connected 5461-10921",
            "c 10.0.0.3:7403@7403 master - 0 9 3 connected 10922-16383",
        ]
    );
    let info = layout.info_text();
    for line in ["cluster_known_nodes:3\r\n", "cluster_size:3\r\n", "cluster_my_epoch:2\r\n"] {
        assert!(info.contains(line), "{info}");
    }
}

/// The expected bytes are those of Redis 7.0.
#[test]
fn slots_and_shards_have_the_format_of_redis() {
    let layout = layout(&[
        ("a", MemberState::Ready, "127.0.0.1:7403"),
        ("b", MemberState::Ready, "127.0.0.1:7413"),
    ]);
    let (a, b) = (id("a"), id("b"));
    for (resp, empty) in [(Resp::Two, "*0"), (Resp::Three, "%0")] {
        let expected = format!(
            "*2\r\n*3\r\n:0\r\n:8191\r\n*4\r\n$9\r\n127.0.0.1\r\n:7403\r\n$40\r\n{a}\r\n{empty}\r\n\
             *3\r\n:8192\r\n:16383\r\n*4\r\n$9\r\n127.0.0.1\r\n:7413\r\n$40\r\n{b}\r\n{empty}\r\n"
        );
        assert_eq!(written(resp, |printer| layout.write_slots(printer)), expected);
    }
    let shard = |id: &str, port: u16, slots: &str| {
        format!(
            "%2\r\n$5\r\nslots\r\n*2\r\n{slots}$5\r\nnodes\r\n*1\r\n%7\r\n$2\r\nid\r\n$40\r\n{id}\r\n\
             $4\r\nport\r\n:{port}\r\n$2\r\nip\r\n$9\r\n127.0.0.1\r\n$8\r\nendpoint\r\n$9\r\n127.0.0.1\r\n\
             $4\r\nrole\r\n$6\r\nmaster\r\n$18\r\nreplication-offset\r\n:0\r\n\
             $6\r\nhealth\r\n$6\r\nonline\r\n"
        )
    };
    let expected = format!(
        "*2\r\n{}{}",
        shard(&a, 7403, ":0\r\n:8191\r\n"),
        shard(&b, 7413, ":8192\r\n:16383\r\n")
    );
    assert_eq!(written(Resp::Three, |printer| layout.write_shards(printer)), expected);
}

#[test]
fn draining_node_owns_slots_only_if_alone() {
    let alone = layout(&[("a", MemberState::Draining, "10.0.0.1:7403")]);
    assert_eq!(lines(&alone), ["a 127.0.0.1:1@1 myself,master - 0 0 1 connected 0-16383"]);
    let with_other = layout(&[
        ("a", MemberState::Draining, "10.0.0.1:7403"),
        ("b", MemberState::Ready, "10.0.0.2:7403"),
    ]);
    assert_eq!(
        lines(&with_other),
        [
            "b 10.0.0.2:7403@7403 master - 0 9 1 connected 0-16383",
            "a 127.0.0.1:1@1 myself,master - 0 0 2 connected",
        ]
    );
}

#[test]
fn nodes_with_one_address_are_one_node() {
    let layout = layout(&[
        ("b", MemberState::Ready, "lb.example.com:7403"),
        ("a", MemberState::Ready, "lb.example.com:7403"),
    ]);
    let expected = "a lb.example.com:7403@7403 myself,master - 0 0 1 connected 0-16383";
    assert_eq!(lines(&layout), [expected]);
}

#[test]
fn key_slots_match_redis() {
    for (key, slot) in [
        ("foo", 12_182),
        ("123456789", 12_739),
        ("{user1000}.following", 3_443),
        ("user1000", 3_443),
        ("foo{}{bar}", 8_363),
        ("", 0),
    ] {
        assert_eq!(key_slot(key.as_bytes()), slot, "{key}");
    }
}
