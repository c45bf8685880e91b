//! Subscriptions of a session, and their restoration.

use super::*;

#[test]
fn rejected_names_are_not_restored() {
    // The node rejects the last name.
    let refused = |names: &[&str], id| {
        let error = ServerError { code: "no".into(), message: String::new(), hint: String::new() };
        let result = |name: &&str| TopicResult {
            lacks_latest: false,
            topic: (*name).to_owned(),
            confirmed: 0,
            members: 1,
            error: (Some(name) == names.last()).then(|| error.clone()),
        };
        Reply { id, topics: names.iter().map(result).collect(), ..Reply::default() }
    };
    let mut script = Script::started(&["a:1"]);
    script.handle(subscribe(1, &["t", "u"]));
    assert_eq!(script.handle(Input::Replied(id(1), refused(&["t", "u"], 4))), ["answer 1 ok"]);
    script.handle(broke(1));
    script.handle(Input::Connected(id(2)));
    let outputs = script.handle(welcomed(2, "b", true, &["b:1"]));
    assert_eq!(requests(&outputs).last().unwrap(), "2 subscribe #8 [\"t\"] []");
    assert_eq!(
        script.handle(Input::Replied(id(2), refused(&["t"], 8))),
        ["refused Some(\"t\") no"]
    );
}

#[test]
fn reply_with_many_names_takes_linear_time() {
    let names: Vec<String> = (0..200_000).map(|n| format!("room:{n}")).collect();
    let refused = || ServerError { code: "no".into(), message: String::new(), hint: String::new() };
    let result = |(n, topic): (usize, &String)| TopicResult {
        lacks_latest: false,
        topic: topic.clone(),
        confirmed: 1,
        members: 1,
        error: (n % 2 == 1).then(refused),
    };
    let topics = names.iter().enumerate().map(result).collect();
    let clock = waxwing_base::clock::Clock::new();
    let mut subscriptions = Subscriptions::default();
    subscriptions.add_call(1, SubscriptionRequest { topics: names, ..Default::default() });
    let mut ids = 0;
    subscriptions.unsent(AttachmentId(1), &mut ids);
    subscriptions.on_reply(Reply { id: ids, topics, ..Reply::default() }, &mut ids);
    // This takes a fraction of a second. Searching all results for each name would take minutes.
    let took = clock.now().since(Time::ZERO);
    assert!(took < Duration::from_secs(20), "{took:?}");
    let outputs = subscriptions.restore(AttachmentId(2), &mut ids);
    let names = outputs.iter().map(|request| match request {
        Request::Subscribe { topics, .. } => topics.len(),
        other => panic!("{other:?}"),
    });
    assert_eq!(names.sum::<usize>(), 100_000);
}

#[test]
fn topic_is_restored_if_any_subscribe_succeeded() {
    let mut script = Script::started(&["a:1"]);
    for call in [1, 2] {
        script.handle(subscribe(call, &["t"]));
    }
    let answer = ["answer 1 too_many_subscriptions"];
    assert_eq!(script.handle(refused(1, 4, "too_many_subscriptions")), answer);
    assert_eq!(script.handle(replied(1, 6)), ["answer 2 ok"]);
    script.handle(broke(1));
    script.handle(Input::Connected(id(2)));
    let outputs = script.handle(welcomed(2, "b", true, &["b:1"]));
    assert_eq!(requests(&outputs).last().unwrap(), "2 subscribe #10 [\"t\"] []");
}

#[test]
fn rejected_restoration_is_repeated_in_parts() {
    let mut script = Script::subscribed(&["a:1"], &["t", "u", "v"]);
    script.handle(broke(1));
    script.handle(Input::Connected(id(2)));
    script.handle(welcomed(2, "b", true, &["b:1"]));
    let code = "too_many_subscriptions";
    assert_eq!(
        script.handle(refused(2, 8, code)),
        ["2 subscribe #10 [\"t\"] []", "2 subscribe #12 [\"u\", \"v\"] []"]
    );
    assert_eq!(script.handle(replied(2, 10)), ["2 missed [\"t\"]"]);
    assert_eq!(
        script.handle(refused(2, 12, code)),
        ["2 subscribe #14 [\"u\"] []", "2 subscribe #16 [\"v\"] []"]
    );
    assert_eq!(script.handle(replied(2, 14)), ["2 missed [\"u\"]"]);
    assert_eq!(script.handle(refused(2, 16, code)), [format!("refused Some(\"v\") {code}")]);
    assert!(!script.session.is_busy());
    script.handle(broke(2));
    script.handle(Input::Connected(id(3)));
    let outputs = script.handle(welcomed(3, "b", true, &["b:1"]));
    assert_eq!(requests(&outputs).last().unwrap(), "3 subscribe #20 [\"t\", \"u\"] []");
}

#[test]
fn superseded_attachment_answers_no_call() {
    let mut script = Script::started(&["a:1"]);
    script.handle(subscribe(1, &["t"]));
    script.handle(go_away(1, &["b:1"]));
    script.handle(Input::Connected(id(2)));
    // The old node answers neither the call nor the fence in time.
    assert_eq!(script.due(), ["2 hello token 16 epoch 1 overlap true"]);
    script.handle(welcomed(2, "b", true, &["b:1"]));
    let repeated = script.session.ids;
    assert_eq!(script.handle(refused(1, 4, "superseded")), NOTHING);
    assert_eq!(script.handle(refused(1, 6, "invalid")), NOTHING);
    assert_eq!(script.handle(replied(2, repeated))[0], "answer 1 ok");
}
