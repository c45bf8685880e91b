//! Presences and watches of a session, and their restoration.

use super::*;

fn presence(call: CallId, request: PresenceRequest) -> Input {
    Input::Presence { call, request }
}

fn track(key: &str, meta: &'static str) -> crate::Track {
    crate::Track::new("room", key).meta(meta)
}

fn done(attachment: u32, reply: u64, reference: &str) -> Input {
    let reply = Reply { id: reply, reference: reference.to_owned(), ..Reply::default() };
    Input::Replied(id(attachment), reply)
}

/// A client that tracks alice and bob and watches the room. Its next request id is 10.
fn with_presences() -> Script {
    let mut script = Script::started(&["a:1"]);
    let both = PresenceRequest::Track(vec![track("alice", "1"), track("bob", "1")]);
    assert_eq!(
        script.handle(presence(1, both)),
        ["1 track #4 room/alice r1", "1 track #6 room/bob r2"]
    );
    assert_eq!(script.handle(done(1, 6, "B")), NOTHING);
    assert_eq!(script.handle(done(1, 4, "A")), ["answer 1 ok A, ok B"]);
    let watch = PresenceRequest::Watch { topic: "room".to_owned(), counts_only: false };
    assert_eq!(script.handle(presence(2, watch)), ["1 watch #8 room"]);
    assert_eq!(script.handle(done(1, 8, "")), ["watching 1 room", "answer 2 ok "]);
    script
}

#[test]
fn resumed_session_updates_or_tracks_presences() {
    let mut script = with_presences();
    script.handle(broke(1));
    script.handle(Input::Connected(id(2)));
    assert_eq!(
        script.handle(welcomed(2, "b", true, &["a:1", "b:1"]))[2..],
        ["2 update #12 room/alice r1", "2 update #14 room/bob r2", "publishes Some(2)"]
    );
    assert_eq!(script.handle(refused(2, 12, "not_tracked")), ["2 restore #16 room/alice r1"]);
    // Another session has taken bob over, so the client never tracks him again.
    assert_eq!(
        script.handle(refused(2, 14, "not_owner")),
        ["refused Some(\"room\") not_owner", "2 watch #18 room"]
    );
    assert_eq!(script.handle(done(2, 16, "A")), NOTHING);
    assert_eq!(script.handle(done(2, 18, "")), ["watching 2 room"]);
    script.handle(broke(2));
    script.handle(Input::Connected(id(3)));
    let outputs = script.handle(welcomed(3, "a", true, &["a:1"]));
    assert_eq!(requests(&outputs), ["3 update #22 room/alice r1"]);
    assert_eq!(script.handle(done(3, 22, "A")), ["3 watch #24 room"]);
}

#[test]
fn new_session_tracks_all_presences() {
    let mut script = with_presences();
    script.handle(broke(1));
    script.handle(Input::Connected(id(2)));
    let outputs = script.handle(welcomed(2, "b", false, &["b:1"]));
    let expected = ["2 restore #12 room/alice r1", "2 restore #14 room/bob r2", "2 watch #16 room"];
    assert_eq!(requests(&outputs), expected);
}

#[test]
fn calls_without_connection_go_to_next_node() {
    let mut script = with_presences();
    script.handle(broke(1));
    let untrack = crate::Untrack::new("room", "alice");
    assert_eq!(script.handle(presence(3, PresenceRequest::Untrack(untrack))), NOTHING);
    let changed = PresenceRequest::Update(vec![track("bob", "2")]);
    assert_eq!(script.handle(presence(4, changed)), NOTHING);
    script.handle(Input::Connected(id(2)));
    let outputs = script.handle(welcomed(2, "b", true, &["b:1"]));
    assert_eq!(
        requests(&outputs),
        ["2 update #12 room/bob r2", "2 untrack #14 room/alice", "2 update #16 room/bob r3",]
    );
    assert_eq!(script.handle(done(2, 14, "")), ["answer 3 ok "]);
    assert_eq!(script.handle(done(2, 16, "B2")), ["answer 4 ok B2"]);
}

#[test]
fn rejected_track_is_dropped_and_revisions_are_stable() {
    let mut script = with_presences();
    let one = |key, meta| PresenceRequest::Track(vec![track(key, meta)]);
    assert_eq!(script.handle(presence(3, one("carol", "1"))), ["1 track #10 room/carol r3"]);
    let answer = ["answer 3 metadata_too_large"];
    assert_eq!(script.handle(refused(1, 10, "metadata_too_large")), answer);
    assert_eq!(script.handle(presence(4, one("alice", "1"))), ["1 track #12 room/alice r1"]);
    assert_eq!(script.handle(presence(5, one("alice", "2"))), ["1 track #14 room/alice r4"]);
    script.handle(broke(1));
    script.handle(Input::Connected(id(2)));
    let outputs = script.handle(welcomed(2, "b", true, &["b:1"]));
    let expected = ["2 update #18 room/alice r1", "2 update #20 room/bob r2"];
    assert_eq!(requests(&outputs)[..2], expected);
}

#[test]
fn watch_restarts_after_lost_event() {
    let mut script = with_presences();
    assert_eq!(
        script.handle(Input::WatchLost("room".to_owned())),
        ["1 unwatch #10 room", "1 watch #12 room"]
    );
    assert_eq!(script.handle(done(1, 10, "")), NOTHING);
    assert_eq!(script.handle(done(1, 12, "")), ["watching 1 room"]);
    assert_eq!(script.handle(Input::WatchLost("other".to_owned())), NOTHING);
}

/// Reconnects, and returns the requests that restore the presences of a resumed session.
fn restored(script: &mut Script, attachment: u32) -> Vec<String> {
    script.handle(broke(attachment));
    script.handle(Input::Connected(id(attachment + 1)));
    let outputs = script.handle(welcomed(attachment + 1, "b", true, &["b:1"]));
    outputs.into_iter().filter(|output| output.contains(" room/")).collect()
}

#[test]
fn rejected_change_keeps_listed_presence() {
    let mut script = with_presences();
    let change = |meta| PresenceRequest::Update(vec![track("alice", meta)]);
    assert_eq!(script.handle(presence(3, change("large"))), ["1 update #10 room/alice r3"]);
    assert_eq!(script.handle(presence(4, change("larger"))), ["1 update #12 room/alice r4"]);
    for (call, request) in [(3, 10), (4, 12)] {
        let answer = [format!("answer {call} metadata_too_large")];
        assert_eq!(script.handle(refused(1, request, "metadata_too_large")), answer);
    }
    // The revision of unchanged metadata stays the same.
    assert_eq!(script.handle(presence(5, change("1"))), ["1 update #14 room/alice r1"]);
    assert_eq!(script.handle(done(1, 14, "A")), ["answer 5 ok A"]);
    let expected = ["2 update #18 room/alice r1", "2 update #20 room/bob r2"];
    assert_eq!(restored(&mut script, 1), expected);
}

#[test]
fn presence_is_restored_if_any_request_succeeded() {
    let mut script = Script::started(&["a:1"]);
    for (call, request) in [(1, 4), (2, 6)] {
        let carol = PresenceRequest::Track(vec![track("carol", "1")]);
        assert_eq!(
            script.handle(presence(call, carol)),
            [format!("1 track #{request} room/carol r1")]
        );
    }
    assert_eq!(script.handle(refused(1, 4, "namespace_full")), ["answer 1 namespace_full"]);
    assert_eq!(script.handle(done(1, 6, "C")), ["answer 2 ok C"]);
    assert_eq!(restored(&mut script, 1), ["2 update #10 room/carol r1"]);
}

#[test]
fn session_repeats_last_untracks() {
    let mut script = Script::started(&["a:1"]);
    script.handle(presence(1, PresenceRequest::Track(vec![track("carol", "1")])));
    let untrack = crate::Untrack::new("room", "carol");
    script.handle(presence(2, PresenceRequest::Untrack(untrack)));
    script.handle(presence(3, PresenceRequest::Track(vec![track("carol", "large")])));
    assert_eq!(script.handle(done(1, 4, "C")), ["answer 1 ok C"]);
    assert_eq!(script.handle(done(1, 6, "")), ["answer 2 ok "]);
    script.handle(refused(1, 8, "metadata_too_large"));
    assert_eq!(restored(&mut script, 1), ["2 untrack #12 room/carol"]);
    script.handle(broke(2));
    script.handle(Input::Connected(id(3)));
    let outputs = script.handle(welcomed(3, "b", false, &["b:1"]));
    assert_eq!(requests(&outputs).last().unwrap(), "3 untrack #16 room/carol");
}

#[test]
fn restored_presence_survives_newer_revision() {
    let mut script = with_presences();
    let change = PresenceRequest::Track(vec![track("alice", "2")]);
    script.handle(presence(3, change));
    // The node has accepted the change, but its reply is lost.
    assert_eq!(
        restored(&mut script, 1),
        ["2 update #14 room/alice r1", "2 update #16 room/bob r2", "2 track #18 room/alice r3"]
    );
    assert_eq!(script.handle(refused(2, 14, "older_revision")), NOTHING);
    assert_eq!(script.handle(done(2, 18, "A2")), ["answer 3 ok A2"]);
    let expected = ["3 update #22 room/alice r3", "3 update #24 room/bob r2"];
    assert_eq!(restored(&mut script, 2), expected);
}

#[test]
fn watch_is_restored_if_any_request_succeeded() {
    let mut script = Script::started(&["a:1"]);
    for call in [1, 2] {
        let watch = PresenceRequest::Watch { topic: "room".to_owned(), counts_only: false };
        script.handle(presence(call, watch));
    }
    assert_eq!(script.handle(refused(1, 4, "too_many_watches")), ["answer 1 too_many_watches"]);
    assert_eq!(script.handle(done(1, 6, "")), ["watching 1 room", "answer 2 ok "]);
    script.handle(broke(1));
    script.handle(Input::Connected(id(2)));
    let outputs = script.handle(welcomed(2, "b", true, &["b:1"]));
    assert_eq!(requests(&outputs).last().unwrap(), "2 watch #10 room");
}

#[test]
fn superseded_attachment_ends_no_presence() {
    let mut script = with_presences();
    script.handle(broke(1));
    script.handle(Input::Connected(id(2)));
    script.handle(welcomed(2, "b", true, &["b:1"]));
    for (request, sent) in [(12, &[][..]), (14, &["2 watch #16 room"]), (16, &[])] {
        assert_eq!(script.handle(refused(2, request, "superseded")), sent);
    }
    let expected = ["3 update #20 room/alice r1", "3 update #22 room/bob r2"];
    assert_eq!(restored(&mut script, 2), expected);
}
