//! Moves to another node, because the old one drains.

use super::*;

#[test]
fn move_leaves_old_node_after_subscribing() {
    let mut script = Script::subscribed(&["a:1"], &["t"]);
    assert_eq!(script.handle(go_away(1, &["b:1"])), ["connect 2 b:1"]);
    assert_eq!(script.handle(Input::Connected(id(2))), ["publishes None", "1 unsubscribe #6 []"]);
    assert_eq!(script.session.awaits_answers(), Some(id(1)));
    // A call during a move waits for the new node.
    assert_eq!(script.handle(subscribe(2, &["v"])), NOTHING);
    assert_eq!(script.handle(replied(1, 6)), NOTHING);
    assert_eq!(script.handle(Input::AllAnswered(id(1))), ["2 hello token 16 epoch 1 overlap true"]);
    assert_eq!(
        script.handle(welcomed(2, "b", true, &["b:1"])),
        ["2 subscribe #10 [\"t\"] []", "2 subscribe #12 [\"v\"] []", "publishes Some(2)"]
    );
    assert_eq!(script.handle(replied(2, 10)), ["1 bye keep true"]);
    assert_eq!(script.handle(replied(2, 12)), ["answer 2 ok"]);
    assert_eq!(script.handle(Input::Ended(id(1), Ok(()))), ["drop 1", "moved a b", "deliver 2"]);
    assert!(!script.session.is_busy());
    assert_eq!(script.session.node(), Some("b"));
}

#[test]
fn unanswered_fence_delays_move_for_limited_time() {
    let mut script = Script::subscribed(&["a:1"], &[]);
    script.handle(go_away(1, &["b:1"]));
    script.handle(Input::Connected(id(2)));
    assert_eq!(script.due(), ["2 hello token 16 epoch 1 overlap true"]);
    assert_eq!(script.now.as_millis(), 30_000);
}

#[test]
fn long_fence_holds_publishes_and_connects_again() {
    let mut script = Script::subscribed(&["a:1"], &[]);
    script.handle(go_away(1, &["b:1"]));
    script.handle(Input::Connected(id(2)));
    let impatient = Input::Ended(id(2), Err("no hello within limits.handshake (no_hello)".into()));
    script.now = Time::from_millis(10_000);
    assert_eq!(script.handle(impatient), ["drop 2", "connect 3 b:1"]);
    script.handle(Input::Connected(id(3)));
    assert_eq!(script.session.deadline(), Some(Time::from_millis(30_000)));
}

#[test]
fn failed_overlap_reports_gap() {
    // The old attachment breaks before the new node has answered.
    let mut script = overlapping();
    assert_eq!(script.handle(broke(1)), ["drop 1", "moved a b", "deliver 2"]);
    assert_eq!(script.handle(replied(2, 10)), ["2 missed [\"t\"]"]);

    // The new node has answered, but the old one does not end in time.
    let mut script = overlapping();
    assert_eq!(script.handle(replied(2, 10)), ["1 bye keep true"]);
    let gap = "gap [\"t\"] reconnected";
    assert_eq!(script.due(), ["drop 1", "moved a b", gap, "deliver 2"]);

    // The new node does not answer in time, or the limit for held messages is reached.
    for input in [None, Some(Input::HeldFull(id(2)))] {
        let mut script = overlapping();
        let outputs = match input {
            Some(input) => script.handle(input),
            None => script.due(),
        };
        assert_eq!(outputs, ["1 bye keep true"]);
        assert_eq!(script.handle(replied(2, 10)), ["2 missed [\"t\"]"]);
        assert_eq!(
            script.handle(Input::Ended(id(1), Ok(()))),
            ["drop 1", "moved a b", "deliver 2"]
        );
    }
}

#[test]
fn move_continues_after_new_node_breaks() {
    let mut script = overlapping();
    assert_eq!(script.handle(broke(2)), ["publishes None", "drop 2", "connect 3 b:1"]);
    script.handle(Input::Connected(id(3)));
    let fence = script.session.ids;
    script.handle(replied(1, fence));
    assert_eq!(script.handle(Input::AllAnswered(id(1))), ["3 hello token 16 epoch 2 overlap true"]);

    // The new attachment breaks after the old one received its bye. Held messages are still
    // delivered.
    let mut script = overlapping();
    assert_eq!(script.handle(replied(2, 10)), ["1 bye keep true"]);
    assert_eq!(script.handle(broke(2)), NOTHING);
    assert_eq!(
        script.handle(Input::Ended(id(1), Ok(()))),
        [
            "drop 1",
            "moved a b",
            "deliver 2",
            "drop 2",
            "publishes None",
            "disconnected",
            "connect 3 a:1"
        ]
    );
}

#[test]
fn go_away_without_other_node_is_retried() {
    let mut script = Script::subscribed(&["a:1"], &["t"]);
    assert_eq!(script.handle(go_away(1, &["b:1"])), ["connect 2 b:1"]);
    // The address of the old node is the last choice.
    assert_eq!(script.handle(broke(2)), ["drop 2", "publishes Some(1)", "connect 3 a:1"]);
    assert_eq!(script.handle(broke(3)), ["drop 3", "publishes Some(1)"]);
    assert_eq!(script.due(), ["connect 4 b:1"]);
    // The old node ends the stream, which counts as a break.
    assert_eq!(
        script.handle(Input::Ended(id(1), Ok(()))),
        ["drop 1", "publishes None", "disconnected"]
    );
    assert_eq!(script.handle(Input::Connected(id(4))), ["4 hello token 16 epoch 1 overlap false"]);
    let outputs = script.handle(welcomed(4, "b", true, &[]));
    assert_eq!(outputs[..2], ["deliver 4", "reconnected b true"]);
}

#[test]
fn move_through_load_balancer_is_retried_every_second() {
    let mut script = Script::subscribed(&["balancer:1"], &["t"]);
    assert_eq!(script.handle(go_away(1, &["balancer:1"])), ["connect 2 balancer:1"]);
    for attempt in 2..12 {
        // The load balancer leads to the old node, which refuses the client.
        script.handle(Input::Connected(id(attempt)));
        let refused = format!("drop {attempt}");
        assert_eq!(script.handle(broke(attempt)), [&*refused, "publishes Some(1)"]);
        let before = script.now;
        assert_eq!(script.due(), [format!("connect {} balancer:1", attempt + 1)]);
        assert!(script.now - before <= Duration::from_secs(1));
    }
    assert_eq!(script.session.node(), Some("a"));
}

#[test]
fn break_during_overlap_handshake_reports_gap() {
    let mut script = Script::subscribed(&["a:1"], &["t"]);
    script.handle(go_away(1, &["b:1"]));
    script.handle(Input::Connected(id(2)));
    script.handle(replied(1, 6));
    script.handle(Input::AllAnswered(id(1)));
    assert_eq!(script.handle(broke(1)), ["drop 1", "publishes None", "disconnected"]);
    let outputs = script.handle(welcomed(2, "b", true, &[]));
    assert_eq!(outputs[..2], ["deliver 2", "reconnected b true"]);
    let subscribe = script.session.ids;
    assert_eq!(script.handle(replied(2, subscribe)), ["2 missed [\"t\"]"]);
}

#[test]
fn go_away_from_new_node_starts_next_move() {
    let mut script = overlapping();
    assert_eq!(script.handle(go_away(2, &["c:1"])), NOTHING);
    script.handle(replied(2, 10));
    assert_eq!(
        script.handle(Input::Ended(id(1), Ok(()))),
        ["drop 1", "moved a b", "deliver 2", "connect 3 c:1"]
    );
}
