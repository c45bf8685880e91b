//! Each trouble of a client, with the sentence that names it, and what solves it.

use std::collections::BTreeSet;

use super::{
    about_topic, back, broken_link, client, ended, gone, healthy, inside, outside, refused,
    refused_part, topic, with_part, with_working_part,
};
use crate::database::BlockedTopic;
use crate::why::causes::{CODES, find};
use crate::why::facts::{AccessRow, Facts, MessageRow};

type Change = fn(&mut Facts);

/// For each trouble: the code, the sentence, what causes it, and what solves it.
const TROUBLES: &[(&str, &str, Change, Change)] = &[
    (
        "other_topic",
        "42 is connected, but joined `rooms:7`, not `room:7`.",
        |it| {
            outside(it);
            client(it).topics.push("rooms:7".to_owned());
        },
        inside,
    ),
    (
        "right",
        "42 is connected, but `room:7` was refused 12 times: its token allows `room:8`.",
        |it| {
            outside(it);
            refused(it, "join", "forbidden").allowed = vec!["room:8".to_owned()];
        },
        inside,
    ),
    (
        "right",
        "42 is connected, but may not join `room:7`: its token allows no topic.",
        |it| {
            outside(it);
            let code = "forbidden".to_owned();
            client(it).access = Some(AccessRow { code, ..AccessRow::default() });
        },
        inside,
    ),
    (
        "expired",
        "42 can't connect: its token expired 3 minutes ago.",
        |it| {
            gone(it);
            refused(it, "connect", "key_expired").expired_s = Some(1);
        },
        back,
    ),
    (
        "expired",
        "42 was disconnected 3 minutes ago, because its token expired.",
        |it| ended(it, "expired"),
        back,
    ),
    (
        "namespace",
        "42 is in the namespace `acme`, but the subscribers of `room:7` are in `shop`.",
        |it| {
            it.kept.clear();
            it.topics.push(topic("a", "shop", 3));
        },
        |it| it.topics[0].subscriptions = 5,
    ),
    (
        "namespace",
        "42 was refused: its token is for `acme`, but it requests another namespace.",
        |it| {
            gone(it);
            refused(it, "connect", "other_namespace");
        },
        back,
    ),
    (
        "slow",
        "42 reads too slowly: 1,204 messages were dropped.",
        |it| client(it).dropped = 1_204,
        |it| client(it).dropped = 0,
    ),
    (
        "slow",
        "42 was disconnected 3 minutes ago, because it read too slowly.",
        |it| ended(it, "stalled"),
        back,
    ),
    (
        "link_down",
        "42 is connected to b, and the link from a to b is down, so messages from a don't arrive.",
        |it| it.nodes[0].clients.broken_links.push(broken_link("a", "b")),
        |it| it.nodes[0].clients.broken_links[0] = broken_link("b", "a"),
    ),
    (
        "draining",
        "b is draining, and 42 is still connected to it.",
        |it| it.nodes[1].state = "draining".to_owned(),
        |it| client(it).who.node = "a".to_owned(),
    ),
    (
        "draining",
        "42 has not connected again since b closed its connection 3 minutes ago.",
        |it| ended(it, "node_closes"),
        back,
    ),
    (
        "handler_down",
        "The handler http://app/ gives no valid answer, so no client can join `room:7`.",
        |it| {
            outside(it);
            refused(it, "join", "handler_down");
            it.topics[1].handler = "http://app/".to_owned();
            it.topics[1].handler_failure = "cannot connect".to_owned();
            it.topics[1].is_handler_down = true;
        },
        inside,
    ),
    ("no_subscribers", "No client is subscribed to `room:7`.", about_topic, |it| {
        it.topics[0].subscriptions = 1
    }),
    (
        "clock",
        "b refuses the token of 42, because the clocks of b and a are 20 seconds apart.",
        |it| {
            gone(it);
            refused(it, "connect", "key_expired").expired_s = Some(10);
            it.nodes[1].clock_ahead_ms = 20_300;
        },
        |it| it.nodes[1].clock_ahead_ms = 300,
    ),
    (
        "clock",
        "The clock of the token's issuer is 4 minutes behind: each new token of 42 has already expired.",
        |it| {
            gone(it);
            let row = refused(it, "connect", "key_expired");
            (row.issued_s, row.expired_s, row.has_new_tokens) = (Some(240), Some(180), true);
        },
        back,
    ),
    (
        "clock",
        "The clock of the token's issuer is 4 minutes ahead: tokens of 42 are not valid yet.",
        |it| {
            gone(it);
            refused(it, "connect", "unauthenticated").valid_in_s = Some(240);
        },
        back,
    ),
    (
        "credential",
        "A client that claims to be 42 was refused: invalid token: iss \"https://login.example.com/realms/a-long-name/\" is not an issuer in the access file.",
        |it| {
            gone(it);
            let row = refused(it, "connect", "unauthenticated");
            row.message = "invalid token: iss \"https://login.example.com/realms/a-long-name/\" is not an issuer in the access file; compare every character".to_owned();
            row.is_unverified = true;
        },
        // Others can't make a connected client look refused.
        |it| it.nodes[0].clients.clients = healthy().nodes.remove(1).clients.clients,
    ),
    (
        "topic_off",
        "A rule closes `room:7`: no client may join it.",
        |it| {
            outside(it);
            refused(it, "join", "topic_off");
        },
        inside,
    ),
    (
        "topic_blocked",
        "`room:7` is blocked, because its event `move` fails: status 500.",
        |it| {
            let (event, error) = ("move".to_owned(), Some("status 500".to_owned()));
            it.delay.blocked = Some(BlockedTopic { event, error, ..BlockedTopic::default() });
        },
        |it| it.delay.blocked = None,
    ),
    (
        "handler_refused",
        "The handler does not let 42 join `room:7`: the room is full.",
        |it| {
            outside(it);
            refused(it, "join", "handler_refused");
        },
        inside,
    ),
    (
        "limit",
        "42 can't join `room:7`: the room is full.",
        |it| {
            outside(it);
            refused(it, "join", "too_many_subscriptions");
        },
        inside,
    ),
    ("not_joined", "42 is connected, but has not joined `room:7`.", outside, inside),
    (
        "disconnected",
        "42 lost its connection 3 minutes ago, and has not come back.",
        |it| ended(it, "lost"),
        back,
    ),
    (
        "disconnected",
        "42 was disconnected by an operator 3 minutes ago.",
        |it| {
            ended(it, "killed");
            let row = refused(it, "connect", "unauthenticated");
            (row.is_unverified, row.last_s) = (true, 60.0);
        },
        back,
    ),
    (
        "disconnected",
        "42 has come back: it is connected to b as 10.0.0.9:7.",
        |it| {
            let mut row = client(it).clone();
            row.who.address = "10.0.0.9:7".to_owned();
            ended(it, "lost");
            it.moved = Some(row);
        },
        back,
    ),
    (
        "namespace",
        "The subscribers of `room:7` are in the namespace `acme`, but its messages are in `shop`.",
        |it| {
            about_topic(it);
            it.topics[1].subscriptions = 1;
            let mut other = topic("a", "shop", 0);
            other.messages.push(MessageRow::default());
            it.topics.push(other);
        },
        |it| it.topics[1].messages.push(MessageRow::default()),
    ),
    (
        "slow",
        "42 reads too slowly: 3 messages were dropped.",
        |it| {
            let mut row = client(it).clone();
            row.dropped = 3;
            about_topic(it);
            it.topics[1].subscriptions = 1;
            it.nodes[1].clients.slow.push(row);
        },
        |it| it.nodes[1].clients.slow.clear(),
    ),
    (
        "not_joined",
        "42 is connected, but its pattern `room.*` does not match `room:7`.",
        |it| {
            outside(it);
            client(it).patterns.push("room.*".to_owned());
        },
        inside,
    ),
    (
        "other_topic",
        "42 is connected, but joined `room:*` as a topic, not as a pattern.",
        |it| {
            outside(it);
            client(it).topics.push("room:*".to_owned());
        },
        inside,
    ),
    (
        "no_subscribers",
        "No client is subscribed to `room:7`: 42 was, and disconnected 3 minutes ago.",
        |it| {
            ended(it, "bye");
            about_topic(it);
        },
        |it| it.topics[0].subscriptions = 1,
    ),
    (
        "not_connected",
        "No node knows Ann, but `ann` is connected.",
        |it| {
            gone(it);
            (it.about.client, it.other_name) = ("Ann".to_owned(), "ann".to_owned());
        },
        back,
    ),
    (
        "presence",
        "42 is present in `room:7` through gateway@web-1 on node b.",
        |it| {
            client(it).who.user.clear();
            client(it).who.name = "gateway@web-1".to_owned();
            it.present_in = "room:7".to_owned();
        },
        |it| it.present_in.clear(),
    ),
    (
        "not_joined",
        "42 is connected, but no part of its page follows `room:7`.",
        |it| with_part(it, "lobby", None),
        with_working_part,
    ),
    (
        "live_part",
        "The part `Board` of 42 can't render: the handler gives no valid answer.",
        |it| with_part(it, "room:7", Some("handler_down")),
        with_working_part,
    ),
    (
        "live_part",
        "The part `lv:Board-1` of 42 was refused: live pages are off.",
        |it| {
            gone(it);
            refused_part(it, "join", "live_off", "live pages are off; add a rule");
        },
        |it| {
            back(it);
            with_working_part(it);
        },
    ),
    (
        "live_event",
        "An event of 42 in `lv:Board-1` failed 3 seconds ago: unknown_event.",
        |it| {
            with_working_part(it);
            it.about.topic.clear();
            refused_part(it, "publish", "handler_refused", "unknown_event");
        },
        |it| it.nodes[1].clients.refused[0].last_s = 90.0,
    ),
    (
        "live_event",
        "An event of 42 in `lv:Board-1` failed 3 seconds ago: no valid answer.",
        |it| {
            with_working_part(it);
            it.about.topic.clear();
            refused_part(it, "publish", "handler_no_answer", "no valid answer; try again");
            let clients = &mut it.nodes[1].clients;
            let (namespace, last_failure) =
                (clients.refused[0].who.namespace.clone(), "later".into());
            clients.live_handlers.push(crate::HandlerStatus {
                namespace,
                last_failure,
                ..Default::default()
            });
        },
        |it| it.nodes[1].clients.refused[0].last_s = 90.0,
    ),
    ("not_connected", "No node knows 42.", gone, back),
    (
        "node_down",
        "a is down, and the nodes that answer don't know 42.",
        |it| {
            gone(it);
            (it.nodes[0].state, it.nodes[0].silence) = ("down".to_owned(), "silent".to_owned());
        },
        back,
    ),
    (
        "no_messages",
        "42 receives `room:7`, but no message has arrived for 4 minutes.",
        |it| {
            it.kept.clear();
            it.topics[1].followed_s = 60;
        },
        |it| it.topics[1].messages.push(MessageRow::default()),
    ),
    (
        "no_messages",
        "`room:7` has 1 subscriber in the namespace `acme`, and no message has arrived yet.",
        |it| {
            about_topic(it);
            (it.topics[1].subscriptions, it.topics[1].followed_s) = (1, 299);
        },
        |it| it.topics[1].messages.push(MessageRow::default()),
    ),
    (
        "all_well",
        "42 receives `room:7`, and the latest message was sent to it 3 seconds ago.",
        |_| (),
        gone,
    ),
];

#[test]
fn trouble_is_named_until_it_is_solved() {
    let mut tested = BTreeSet::new();
    for (code, sentence, trouble, solve) in TROUBLES {
        let mut facts = healthy();
        trouble(&mut facts);
        let causes = find(&facts);
        assert_eq!((&*causes[0].code, &*causes[0].text), (*code, *sentence), "{causes:?}");
        solve(&mut facts);
        let solved = find(&facts);
        let is_left = solved.iter().any(|cause| cause.code == *code && cause.level != "info");
        assert!(!is_left, "after {sentence}: {solved:?}");
        for cause in causes.iter().chain(&solved) {
            assert!(cause.text.split_whitespace().count() <= 25, "{cause:?}");
            let needs_step = matches!(&*cause.level, "warning" | "error");
            assert!(!needs_step || !cause.next_step.is_empty(), "{cause:?}");
        }
        tested.insert(*code);
    }
    let mut many = healthy();
    many.nodes[1].clients.total = 2_000;
    let note = find(&many).pop().unwrap();
    assert_eq!(note.text, "This answer covers the latest 1 of 2,000 sessions.");
    tested.insert(&note.code);
    assert_eq!(tested, BTreeSet::from(CODES), "each code has a case");
}
