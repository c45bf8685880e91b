//! Tests of presence: requests, replies and the events that watchers receive.

use std::collections::BTreeMap;

use cluster_tests::caller::Caller;
use cluster_tests::grpc::Session;
use cluster_tests::in_process::{Cluster, TestNode};
use cluster_tests::wait::{TIMEOUT, until, within};
use tonic::Code;
use waxwing_config::Limits;
use waxwing_proto::v1;
use waxwing_proto::v1::presence_client::PresenceClient;
use waxwing_proto::v1::request::Kind;

fn track(key: &str, meta: &str, revision: u64) -> v1::TrackRequest {
    v1::TrackRequest {
        topic: "room".to_owned(),
        key: key.to_owned(),
        id: "1".to_owned(),
        meta: meta.to_owned().into(),
        revision,
        restores: false,
    }
}

fn untrack(key: &str) -> Kind {
    Kind::Untrack(v1::UntrackRequest {
        topic: "room".to_owned(),
        key: key.to_owned(),
        id: "1".to_owned(),
        linger: None,
    })
}

fn watch(topic: &str, counts_only: bool) -> v1::WatchRequest {
    v1::WatchRequest { topic: topic.to_owned(), counts_only }
}

/// Returns the changes of an event as text: `+` joins, `~` updates, `-` leaves. `!` marks the first
/// or last presence of a key.
fn summary(event: &v1::PresenceEvent) -> Vec<String> {
    let first = |entry: &v1::PresenceEntry| if entry.first_of_key { "!" } else { "" };
    let last = |entry: &v1::PresenceEntry| if entry.last_of_key { "!" } else { "" };
    let meta = |entry: &v1::PresenceEntry| String::from_utf8_lossy(&entry.meta).into_owned();
    let joins = event.joins.iter().map(|e| format!("+{}{}{}", e.key, meta(e), first(e)));
    let updates = event.updates.iter().map(|e| format!("~{}{}", e.key, meta(e)));
    let leaves = event.leaves.iter().map(|e| format!("-{}{}", e.key, last(e)));
    joins.chain(updates).chain(leaves).collect()
}

#[tokio::test]
async fn watcher_receives_joins_updates_and_leaves() {
    let node = TestNode::start().await;
    let (mut owner, mut watcher) = (node.session().await, node.session().await);
    let first = owner.tracked(Kind::Track(track("alice", "1", 1))).await;
    watcher.send_one(5, Kind::Watch(watch("room", false))).await;
    assert_eq!(watcher.reply().await.id, 5, "the reply comes before the snapshot");
    let snapshot = watcher.presence().await;
    assert!(snapshot.snapshot && !snapshot.more && !snapshot.reset, "{snapshot:?}");
    assert_eq!(summary(&snapshot), ["+alice1!"]);
    assert_eq!(snapshot.joins[0].r#ref, first);
    assert_eq!(snapshot.joins[0].node, "a");
    assert_eq!(snapshot.count, Some(v1::CountResponse { presences: 1, keys: 1 }));

    // The same revision changes nothing. A newer one is an update, and an older one an error.
    assert_eq!(owner.tracked(Kind::Track(track("alice", "1", 1))).await, first);
    let second = owner.tracked(Kind::Update(track("alice", "2", 2))).await;
    assert_ne!(second, first);
    owner.send_one(11, Kind::Track(track("alice", "0", 1))).await;
    let ignored = owner.reply().await;
    assert_eq!(ignored.error.unwrap_or_default().code, "older_revision");
    assert_eq!(ignored.r#ref, second, "the error has the reference of the listed presence");
    let update = watcher.presence().await;
    assert_eq!(summary(&update), ["~alice2"]);
    assert_eq!((&update.updates[0].r#ref, &update.updates[0].prev_ref), (&second, &first));

    // Another session takes the presence over. Its metadata is equal, so watchers receive no event.
    // The previous owner gets an error for its next update.
    let mut other = node.session().await;
    assert_eq!(other.tracked(Kind::Track(track("alice", "2", 1))).await, second);
    owner.send_one(13, Kind::Update(track("alice", "3", 3))).await;
    assert_eq!(owner.error_code().await, (13, "not_owner".to_owned()));
    owner.send_one(15, untrack("alice")).await;
    assert_eq!(
        owner.reply().await.error,
        None,
        "untracking another session's presence does nothing"
    );
    other.send_one(17, untrack("alice")).await;
    assert_eq!(other.reply().await.error, None);
    let leave = watcher.presence().await;
    assert_eq!(summary(&leave), ["-alice!"]);
    assert_eq!(leave.count, Some(v1::CountResponse { presences: 0, keys: 0 }));

    watcher.send_one(19, Kind::Unwatch(watch("room", false))).await;
    assert_eq!(watcher.reply().await.id, 19);
    other.tracked(Kind::Track(track("bob", "", 2))).await;
    watcher.send_one(21, Kind::Watch(watch("room", true))).await;
    assert_eq!(watcher.reply().await.id, 21, "an event arrived after the unwatch");
    let count = watcher.presence().await;
    assert_eq!(summary(&count), Vec::<String>::new());
    assert_eq!(count.count, Some(v1::CountResponse { presences: 1, keys: 1 }));
}

#[tokio::test]
async fn invalid_presence_requests_change_nothing() {
    let limits = Limits { presences: 2, watches: 1, key: 8, metadata: 10, ..Limits::default() };
    let node = TestNode::with_limits(limits).await;
    let mut client = node.session().await;
    client.tracked(Kind::Track(track("alice", "1", 5))).await;
    client.tracked(Kind::Track(track("bob", "1", 1))).await;
    let mut rival = node.session().await;
    rival.tracked(Kind::Track(track("carol", "1", 1))).await;
    client.send_one(1, Kind::Watch(watch("room", false))).await;
    assert_eq!(client.error_code().await, (1, String::new()));
    assert_eq!(summary(&client.presence().await).len(), 3);

    let request_with = |change: fn(&mut v1::TrackRequest)| {
        let mut request = track("alice", "2", 6);
        change(&mut request);
        request
    };
    let cases: Vec<(&str, Kind, &str)> = vec![
        (
            "metadata",
            Kind::Track(request_with(|r| r.meta = vec![b'x'; 11].into())),
            "metadata_too_large",
        ),
        ("long key", Kind::Track(request_with(|r| r.key = "k".repeat(9))), "key_too_long"),
        ("no key", Kind::Track(request_with(|r| r.key.clear())), "key_empty"),
        (
            "odd key",
            Kind::Track(request_with(|r| r.key = "a\n".to_owned())),
            "key_control_character",
        ),
        ("long id", Kind::Track(request_with(|r| r.id = "i".repeat(9))), "id_too_long"),
        (
            "odd id",
            Kind::Track(request_with(|r| r.id = "\u{7f}".to_owned())),
            "id_control_character",
        ),
        ("no topic", Kind::Track(request_with(|r| r.topic.clear())), "topic_empty"),
        (
            "long topic",
            Kind::Track(request_with(|r| r.topic = "t".repeat(2_000))),
            "topic_too_long",
        ),
        ("older", Kind::Track(request_with(|r| r.revision = 4)), "older_revision"),
        ("third", Kind::Track(request_with(|r| r.key = "dave".to_owned())), "too_many_presences"),
        (
            "update of nothing",
            Kind::Update(request_with(|r| r.key = "dave".to_owned())),
            "not_tracked",
        ),
        (
            "update of another's",
            Kind::Update(request_with(|r| r.key = "carol".to_owned())),
            "not_owner",
        ),
        ("untrack without key", untrack(""), "key_empty"),
        ("second watch", Kind::Watch(watch("room2", false)), "too_many_watches"),
        ("watch of no topic", Kind::Watch(watch("", false)), "topic_empty"),
        ("unwatch of no topic", Kind::Unwatch(watch("", false)), "topic_empty"),
    ];
    for (case, kind, code) in cases {
        client.send_one(33, kind).await;
        assert_eq!(client.error_code().await, (33, code.to_owned()), "{case}");
    }
    let negative = prost_types::Duration { seconds: -1, nanos: 0 };
    let Kind::Untrack(mut request) = untrack("alice") else { unreachable!() };
    request.linger = Some(negative);
    client.send_one(35, Kind::Untrack(request)).await;
    assert_eq!(client.error_code().await, (35, "invalid".to_owned()));

    // Valid requests still succeed, and the watcher received no event for the invalid ones.
    client.tracked(Kind::Track(track("alice", "2", 6))).await;
    client.send_one(37, untrack("unknown")).await;
    assert_eq!(client.error_code().await, (37, String::new()));
    loop {
        let event = client.presence().await;
        if !summary(&event).is_empty() {
            assert_eq!(summary(&event), ["~alice2"]);
            break;
        }
    }
}

#[tokio::test]
async fn tracks_in_one_frame_are_answered_in_order() {
    let limits = Limits { presences: 1_000, ..Limits::default() };
    let node = TestNode::with_limits(limits).await;
    let mut client = node.session().await;
    let requests: Vec<(u64, Kind)> = (1..=1_200)
        .map(|n| (n, Kind::Track(track(&format!("k{n}"), "", 1))))
        .chain([(2_000, Kind::Track(track("", "", 1))), (2_001, Kind::Update(track("k1", "x", 2)))])
        .collect();
    client.send(requests).await;
    for n in 1..=1_200 {
        let reply = client.reply().await;
        let code = reply.error.map(|error| error.code);
        assert_eq!((reply.id, code.is_some()), (n, n > 1_000), "{code:?}");
        assert_eq!(reply.r#ref.len(), if n > 1_000 { 0 } else { 11 });
    }
    assert_eq!(client.error_code().await, (2_000, "key_empty".to_owned()));
    assert_eq!(client.error_code().await, (2_001, String::new()));
}

#[tokio::test]
async fn watcher_sees_ended_sessions_but_no_resumes() {
    let node = TestNode::start().await;
    let mut watcher = node.session().await;
    watcher.send_one(1, Kind::Watch(watch("room", false))).await;
    assert_eq!(watcher.reply().await.id, 1);
    assert_eq!(summary(&watcher.presence().await), Vec::<String>::new());

    let linger =
        |millis: i32| Some(prost_types::Duration { seconds: 0, nanos: millis * 1_000_000 });
    let mut clean = node.session().await;
    clean.tracked(Kind::Track(track("clean", "", 1))).await;
    assert_eq!(summary(&watcher.presence().await), ["+clean!"]);
    clean.send_one(2, Kind::Bye(v1::Bye { keep_session: false })).await;
    assert_eq!(summary(&watcher.presence().await), ["-clean!"]);

    let mut broken = node.stream().await;
    broken.hello(v1::Hello { linger: linger(100), ..v1::Hello::default() }).await;
    broken.tracked(Kind::Track(track("broken", "", 1))).await;
    assert_eq!(summary(&watcher.presence().await), ["+broken!"]);
    drop(broken);
    assert_eq!(summary(&watcher.presence().await), ["-broken!"]);

    let mut resumed = node.session().await;
    let mut client = node.stream().await;
    let long = Some(prost_types::Duration { seconds: 600, nanos: 0 });
    let welcome = client.hello(v1::Hello { linger: long, ..v1::Hello::default() }).await;
    client.tracked(Kind::Track(track("stays", "", 1))).await;
    assert_eq!(summary(&watcher.presence().await), ["+stays!"]);
    drop(client);
    let mut client = node.stream().await;
    let again = v1::Hello {
        resume_token: welcome.resume_token,
        epoch: welcome.epoch,
        ..v1::Hello::default()
    };
    assert!(client.hello(again).await.resumed);
    client.tracked(Kind::Update(track("stays", "", 1))).await;
    resumed.tracked(Kind::Track(track("marker", "", 1))).await;
    assert_eq!(summary(&watcher.presence().await), ["+marker!"], "the resume caused an event");

    let bad = v1::Hello { resume_token: vec![1; 15].into(), ..v1::Hello::default() };
    let mut client = node.stream().await;
    client.send_one(1, Kind::Hello(bad)).await;
    assert_eq!(client.end_codes().await, (Code::InvalidArgument, "bad_resume_token".to_owned()));
    let unknown = v1::Hello { resume_token: vec![1; 16].into(), ..v1::Hello::default() };
    let mut client = node.stream().await;
    assert!(!client.hello(unknown).await.resumed, "an unknown token starts a new session");
}

#[tokio::test]
async fn presence_service_lists_pages_and_watches() {
    let node = TestNode::start().await;
    let mut owner = node.session().await;
    let mut expected = BTreeMap::new();
    for n in 0..25 {
        let key = format!("k{:02}", n / 2);
        let mut request = track(&key, &n.to_string(), 1);
        request.id = n.to_string();
        let reference = owner.tracked(Kind::Track(request)).await;
        expected.insert((key, n.to_string()), reference);
    }
    let mut calls = PresenceClient::new(node.channel().await);
    let list_request = |key: &str, limit, page: &str| v1::ListRequest {
        topic: "room".to_owned(),
        key: key.to_owned(),
        limit,
        page: page.to_owned(),
    };
    let mut listed = Vec::new();
    let mut page = String::new();
    loop {
        let answer = calls.list(list_request("", 7, &page)).await.unwrap().into_inner();
        assert_eq!(answer.count, Some(v1::CountResponse { presences: 25, keys: 13 }));
        assert!(answer.entries.len() <= 7 && !answer.version.is_empty());
        listed.extend(answer.entries.into_iter().map(|e| ((e.key, e.id), e.r#ref)));
        page = answer.next_page;
        if page.is_empty() {
            break;
        }
    }
    assert_eq!(
        listed,
        expected.into_iter().collect::<Vec<_>>(),
        "the pages contain each presence once, in order"
    );
    let one = calls.list(list_request("k03", 0, "")).await.unwrap().into_inner();
    let ids: Vec<_> = one.entries.iter().map(|entry| &*entry.id).collect();
    assert_eq!((ids, one.next_page), (vec!["6", "7"], String::new()));
    let refused = calls.list(list_request("", 1, "!")).await.unwrap_err();
    assert_eq!(refused.code(), Code::InvalidArgument);
    let refused = calls.count(v1::CountRequest::default()).await.unwrap_err();
    assert_eq!(refused.code(), Code::InvalidArgument);
    let refused = async {
        let mut events = calls.clone().watch(watch("", false)).await?.into_inner();
        events.message().await
    };
    assert_eq!(refused.await.unwrap_err().code(), Code::InvalidArgument);

    let mut events = calls.watch(watch("room", false)).await.unwrap().into_inner();
    let snapshot = within("the snapshot arrives", events.message()).await.unwrap().unwrap();
    assert!(snapshot.snapshot);
    assert_eq!(snapshot.joins.len(), 25);
    owner.tracked(Kind::Track(track("new", "", 1))).await;
    let change = within("the change arrives", events.message()).await.unwrap().unwrap();
    assert_eq!(summary(&change), ["+new!"]);
    drop(events);
    until("the watcher's session is gone", async || node.broker().session_counts().attached == 1)
        .await;
}

#[tokio::test]
async fn slow_watcher_gets_new_snapshot() {
    // Each round of updates has about the size of the mailbox.
    // The long limit keeps the slow watcher connected on a busy machine.
    let limits = Limits { mailbox_stall: 10 * TIMEOUT, mailbox: 2 << 20, ..Limits::default() };
    let node = TestNode::with_limits(limits).await;
    let (mut owner, mut slow) = (node.session().await, node.session().await);
    slow.send_one(1, Kind::Watch(watch("room", false))).await;
    let meta = |n: u32| format!("{n:04000}");
    for n in 1..=40_u32 {
        for part in 0..5 {
            let requests = (0..100).map(|k| {
                let key = format!("k{}", part * 100 + k);
                (0, Kind::Track(track(&key, &meta(n), n.into())))
            });
            owner.send(requests.collect()).await;
        }
        owner.tracked(Kind::Track(track("round", &n.to_string(), n.into()))).await;
    }
    assert_eq!(slow.reply().await.id, 1);
    let mut list = BTreeMap::new();
    let (mut resets, mut is_first) = (0, true);
    while list.len() < 501 || list["round"] != "40" || list["k499"] != meta(40) {
        let event = slow.presence().await;
        if event.snapshot && is_first {
            resets += u32::from(event.reset);
            list.clear();
        }
        is_first = !(event.snapshot && event.more);
        for entry in event.joins.iter().chain(&event.updates) {
            let meta = String::from_utf8_lossy(&entry.meta).into_owned();
            list.insert(entry.key.clone(), meta);
        }
        assert!(event.leaves.is_empty());
    }
    assert!(resets > 0, "the mailbox held 80 MB, but its limit is 2 MiB");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn restored_presence_outlasts_first_end() {
    let cluster = Cluster::start(&["a", "b"]).await;
    let open = async |name| {
        Session::open(&Caller::default(), &cluster.node(name), v1::Hello::default()).await.unwrap()
    };
    let mut watcher = open("a").await;
    watcher.send_one(5, Kind::Watch(watch("room", false))).await;
    watcher.reply().await;
    watcher.presence().await;
    for (node, key, first_to_end) in
        [("a", "ann", 0), ("a", "bob", 1), ("b", "cy", 0), ("b", "di", 1)]
    {
        let mut sessions = [open(node).await, open("a").await];
        sessions[0].tracked(Kind::Track(track(key, "live", 1))).await;
        assert_eq!(summary(&watcher.presence().await), [format!("+{key}live!")]);
        let restore = v1::TrackRequest { restores: true, ..track(key, "old", 7) };
        // A resumed session sends an update.
        sessions[1]
            .tracked(if node == "a" { Kind::Track(restore) } else { Kind::Update(restore) })
            .await;

        sessions[first_to_end].tracked(untrack(key)).await;
        if first_to_end == 0 {
            assert_eq!(summary(&watcher.presence().await), [format!("~{key}old")]);
        }
        let last = &mut sessions[1 - first_to_end];
        last.tracked(Kind::Update(track(key, "new", 8))).await;
        assert_eq!(summary(&watcher.presence().await), [format!("~{key}new")]);
        last.tracked(untrack(key)).await;
        assert_eq!(summary(&watcher.presence().await), [format!("-{key}!")]);
    }
}
