//! Topics with history continue on a new attachment.

use super::*;

/// A position with one message id.
const AT: &str = "00000000000000000000000001";

fn owned(names: &[&str]) -> Vec<String> {
    names.iter().map(|name| (*name).to_owned()).collect()
}

/// A reply with a position for each name, and whether the missed messages follow.
fn begun(attachment: u32, reply: u64, starts: &[(&str, bool)]) -> Input {
    let start = |&(position, is_recovered): &(&str, bool)| TopicStart {
        position: position.to_owned(),
        is_recovered,
    };
    let starts = starts.iter().map(start).collect();
    Input::Replied(id(attachment), Reply { id: reply, starts, ..Reply::default() })
}

/// A client with a kept topic, another topic and a pattern. Its next request id is 6.
fn with_history() -> Script {
    let mut script = Script::started(&["a:1"]);
    let (topics, patterns) = (owned(&["kept", "plain"]), owned(&["p*"]));
    let request = SubscriptionRequest { topics, patterns, ..SubscriptionRequest::default() };
    script.handle(Input::Subscribe { call: 1, request });
    let answer = begun(1, 4, &[(AT, false), ("", false), ("", false)]);
    assert_eq!(script.handle(answer), [format!("1 kept from {AT:?}"), "answer 1 ok".to_owned()]);
    script.session.set_position("kept", AT);
    script
}

/// The same client after a break.
fn reconnected() -> Script {
    let mut script = with_history();
    script.handle(broke(1));
    script.handle(Input::Connected(id(2)));
    let outputs = script.handle(welcomed(2, "b", false, &["b:1"]));
    let kept = format!("2 subscribe #10 [\"kept\"] [] since [{AT:?}]");
    assert_eq!(
        requests(&outputs),
        ["2 subscribe #8 [\"plain\"] []", &*kept, "2 subscribe #12 [] [\"p*\"]"]
    );
    script
}

#[test]
fn reconnect_reports_gap_only_for_missed_topics() {
    let mut script = reconnected();
    assert_eq!(script.handle(replied(2, 8)), ["2 missed [\"plain\"]"]);
    assert_eq!(script.handle(begun(2, 10, &[(AT, true)])), [format!("2 kept at {AT:?}")]);
    assert_eq!(script.handle(replied(2, 12)), ["2 missed [\"p*\"]"]);

    let mut script = reconnected();
    assert_eq!(
        script.handle(begun(2, 10, &[(AT, false)])),
        [format!("2 kept at {AT:?}"), "2 missed [\"kept\"]".to_owned()]
    );

    // The topic no longer has history.
    let mut script = reconnected();
    assert_eq!(script.handle(replied(2, 10)), ["2 kept at \"\"", "2 missed [\"kept\"]"]);
}

#[test]
fn broken_move_reports_gap_only_for_missed_topics() {
    let mut script = with_history();
    script.handle(go_away(1, &["b:1"]));
    script.handle(Input::Connected(id(2)));
    script.handle(replied(1, 6));
    script.handle(Input::AllAnswered(id(1)));
    script.handle(welcomed(2, "b", true, &["b:1"]));
    assert_eq!(script.handle(replied(2, 10)), NOTHING);
    assert_eq!(script.handle(begun(2, 12, &[(AT, true)])), [format!("2 kept at {AT:?}")]);
    assert_eq!(script.handle(replied(2, 14)), ["1 bye keep true"]);
    let gap = "gap [\"plain\", \"p*\"] reconnected";
    assert_eq!(script.handle(broke(1)), ["drop 1", "moved a b", gap, "deliver 2"]);
}

#[test]
fn subscribe_since_reports_gap_unless_recovered() {
    let since = |call| {
        let (topics, since) = (owned(&["t", "u"]), owned(&["5m", AT]));
        let request = SubscriptionRequest { topics, since, ..SubscriptionRequest::default() };
        Input::Subscribe { call, request }
    };
    let mut script = Script::started(&["a:1"]);
    let request = format!("1 subscribe #4 [\"t\", \"u\"] [] since [\"5m\", {AT:?}]");
    assert_eq!(script.handle(since(1)), [request]);
    assert_eq!(
        script.handle(begun(1, 4, &[(AT, true), (AT, false)])),
        [&*format!("1 t from {AT:?}, u from {AT:?}"), "1 missed [\"u\"]", "answer 1 ok"]
    );
    // The client has subscribed to both topics already.
    script.handle(since(2));
    assert_eq!(script.handle(replied(1, 6)), ["answer 2 ok"]);
}

#[test]
fn unsubscribed_topic_has_no_position() {
    let mut script = with_history();
    let request = SubscriptionRequest {
        unsubscribe: true,
        topics: owned(&["kept"]),
        ..SubscriptionRequest::default()
    };
    script.handle(Input::Subscribe { call: 2, request });
    // A mark that was sent before the unsubscribe.
    script.session.set_position("kept", AT);
    script.handle(subscribe(3, &["kept"]));
    script.handle(replied(1, 6));
    script.handle(replied(1, 8));
    script.handle(broke(1));
    script.handle(Input::Connected(id(2)));
    let outputs = script.handle(welcomed(2, "b", false, &["b:1"]));
    assert_eq!(requests(&outputs)[0], "2 subscribe #12 [\"kept\", \"plain\"] []");
}

#[test]
fn positions_count_towards_request_size() {
    let topics: Vec<String> = (0..1_000).map(|n| format!("room:{n}")).collect();
    let mut subscriptions = Subscriptions::default();
    let request = SubscriptionRequest { topics: topics.clone(), ..SubscriptionRequest::default() };
    subscriptions.add_call(1, request);
    let mut ids = 0;
    subscriptions.unsent(id(1), &mut ids);
    subscriptions.on_reply(Reply { id: ids, ..Reply::default() }, &mut ids);
    let starts: Vec<String> = (100..110).map(|start| format!("{start:018}00000001")).collect();
    for topic in &topics {
        subscriptions.set_position(topic, &starts.join("."));
    }
    let mut restored = 0;
    for request in subscriptions.restore(id(2), &mut ids) {
        let Request::Subscribe { topics, since, .. } = request else { panic!("{request:?}") };
        let bytes: usize = topics.iter().chain(&since).map(String::len).sum();
        assert!(bytes <= 64 << 10, "{bytes}");
        restored += topics.len();
    }
    assert_eq!(restored, topics.len());
}
