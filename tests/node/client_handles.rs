//! The handles of the Rust client. The clients' contract tests them through failures.

use std::time::Duration;

use cluster_tests::in_process::{Cluster, connect, options, publish, texts};
use cluster_tests::wait::{until, within};
use futures_util::{Stream, StreamExt as _};
use waxwing_base::history_rules::Keep;
use waxwing_client::{Confirm, Connection, Error, Options, Serve, Update};

use crate::history::keep_all;

const MANY: Keep = Keep { messages: 10_000, bytes: 64 << 20, ..Keep::DEFAULT };

async fn start(inbox_bytes: usize) -> (Cluster, Connection) {
    let cluster = Cluster::start(&["a"]).await;
    let connection = Connection::open(Options { inbox_bytes, ..options(&cluster.node("a")) }).await;
    (cluster, connection.unwrap())
}

async fn next(stream: &mut (impl Stream<Item = Result<Update, Error>> + Unpin)) -> String {
    match within("an update arrives", stream.next()).await.unwrap().unwrap() {
        Update::Message(message) => message.text().into_owned(),
        Update::Gap(gap) => format!("gap {:?}", gap.missing),
        Update::Joined(person) => format!("joined {}", person.key),
        Update::Changed(person) => format!("changed {} {}", person.key, person.presences.len()),
        Update::Left(person) => format!("left {}", person.key),
        other => panic!("{other:?}"),
    }
}

#[tokio::test]
async fn room_reports_people_instead_of_tabs() {
    let (_cluster, waxwing) = start(1 << 20).await;
    let mut ann = waxwing.join("room", "ann").await.unwrap();
    let first = waxwing.join("room", "bob").await.unwrap();
    assert_eq!(Vec::from_iter(first.people().into_iter().map(|it| it.key)), ["ann", "bob"]);
    assert_eq!(next(&mut ann).await, "joined bob");
    let second = waxwing.track("room", "bob").await.unwrap();
    assert_eq!(next(&mut ann).await, "changed bob 2");
    assert_eq!(waxwing.who("room").await.unwrap()[1].presences.len(), 2);
    drop(first);
    assert_eq!(next(&mut ann).await, "changed bob 1");
    drop(second);
    assert_eq!(next(&mut ann).await, "left bob");
    waxwing.close().await.unwrap();
    while within("the stream ends", ann.next()).await.is_some() {}
    assert_eq!(ann.publish("late").await.unwrap_err().code(), "closed");
}

#[tokio::test]
async fn reload_within_linger_is_invisible() {
    let (_cluster, waxwing) = start(1 << 20).await;
    let join = || waxwing.join("room", "ann").id("tab").linger(Duration::from_secs(60));
    let old = join().await.unwrap();
    let mut watcher = waxwing.watch("room").await.unwrap();
    drop(old);
    let _bob = waxwing.join("room", "bob").await.unwrap();
    join().await.unwrap().update("back").await.unwrap();
    assert_eq!(
        [next(&mut watcher).await, next(&mut watcher).await],
        ["joined bob", "changed ann 1"]
    );
}

#[tokio::test]
async fn overlapping_names_deliver_once_until_dropped() {
    let (_cluster, waxwing) = start(1 << 20).await;
    let mut all = waxwing.subscribe_pattern("room:*").topic("room:1").await.unwrap();
    let mut one = waxwing.subscribe("room:2").await.unwrap();
    for topic in ["room:1", "other", "room:2"] {
        waxwing.publish(topic, topic).await.unwrap();
    }
    assert_eq!([next(&mut all).await, next(&mut all).await], ["room:1", "room:2"]);
    assert_eq!(next(&mut one).await, "room:2");
    drop(all);
    let receivers = async |topic| waxwing.publish(topic, "").await.unwrap().subscriptions;
    until("both names have ended", async || receivers("room:1").await == 0).await;
    assert_eq!(receivers("room:2").await, 1);
}

#[tokio::test]
async fn slow_handle_without_history_gets_counted_gap() {
    let (_cluster, waxwing) = start(0).await;
    let mut slow = waxwing.subscribe("news").await.unwrap();
    let mut fast = waxwing.subscribe("news").await.unwrap();
    for text in ["1", "2", "3"] {
        waxwing.publish("news", text).await.unwrap();
        assert_eq!(next(&mut fast).await, text);
    }
    assert_eq!([next(&mut slow).await, next(&mut slow).await], ["1", "gap Some(2)"]);
}

#[tokio::test]
async fn slow_handle_reads_pages_while_messages_arrive() {
    let (cluster, waxwing) = start(1_000).await;
    keep_all(&cluster.node("a"), MANY);
    let mut slow = waxwing.subscribe("news").await.unwrap();
    let send = |number: u32| waxwing.publish("news", number.to_string());
    for number in 0..2_500 {
        let confirm = if number % 100 == 99 { Confirm::Node } else { Confirm::None };
        send(number).confirm(confirm).await.unwrap();
    }
    for number in 0..2_526 {
        assert_eq!(next(&mut slow).await, number.to_string());
        if number % 100 == 0 {
            send(2_500 + number / 100).await.unwrap();
        }
        if number == 1_234 {
            let resumed = waxwing.subscribe("news").since(slow.position("news").unwrap()).await;
            assert_eq!(next(&mut resumed.unwrap()).await, "1235");
        }
    }
}

/// Each confirmed publish makes the client read on, beyond the limit of its queue.
#[tokio::test]
async fn overflowing_events_catch_up_from_history() {
    let cluster = Cluster::start(&["a"]).await;
    keep_all(&cluster.node("a"), MANY);
    let (client, mut events) =
        connect(Options { inbox_bytes: 1_000, ..options(&cluster.node("a")) }).await;
    client.subscribe(["even", "odd"], [""; 0]).await.unwrap();
    let mut received = Vec::new();
    for number in 0..400 {
        publish(&client, ["even", "odd"][number % 2], &number.to_string()).await;
        if number >= 200 && received.len() <= number {
            received.extend(texts(&mut events, 1).await);
        }
    }
    received.extend(texts(&mut events, 400 - received.len()).await);
    let mut numbers: Vec<u32> = received.iter().map(|text| text.parse().unwrap()).collect();
    numbers.sort_by_key(|number| number % 2);
    assert_eq!(numbers, Vec::from_iter((0..400).step_by(2).chain((1..400).step_by(2))));
}

#[tokio::test]
async fn each_handle_begins_with_the_latest_value() {
    let (cluster, waxwing) = start(1 << 20).await;
    keep_all(&cluster.node("a"), Keep { messages: 1, latest: true, ..Keep::DEFAULT });
    let mut early =
        [waxwing.subscribe("price").await.unwrap(), waxwing.subscribe("price").await.unwrap()];
    waxwing.publish("price", "1").await.unwrap();
    let mut late = waxwing.subscribe("price").await.unwrap();
    assert_eq!(next(&mut late).await, "1");
    for handle in &mut early {
        assert_eq!(next(handle).await, "1");
    }
    waxwing.publish("price", "2").await.unwrap();
    assert_eq!(next(&mut late).await, "2");
}

#[tokio::test]
async fn service_refuses_a_pattern() {
    let cluster = Cluster::start(&["a"]).await;
    let (client, _events) = cluster.client("a").await;
    let served = client.serve(Serve::new("users.*"), async |_| Ok::<_, Error>("")).await;
    assert!(served.unwrap_err().to_string().contains("users.* is a pattern"));
}
