//! Tests the client against a small in-process cluster on loopback.

mod history;

use std::time::Duration;

use tokio_util::sync::CancellationToken;

use super::*;
use crate::testing::Hub;

const NO_NAMES: [&str; 0] = [];

async fn connect(addresses: &[&str]) -> (Client, Events) {
    Client::connect(Options::new(addresses.iter().copied())).await.unwrap()
}

/// Fails the test after 20 seconds.
async fn within<T>(what: &str, future: impl Future<Output = T>) -> T {
    match tokio::time::timeout(Duration::from_secs(20), future).await {
        Ok(value) => value,
        Err(_) => panic!("{what}: timed out after 20 s"),
    }
}

/// Reads events until one equals `until`. Returns payloads, and short descriptions of other events.
async fn read_until(events: &mut Events, until: &str) -> Vec<String> {
    let mut texts = Vec::new();
    within(until, async {
        while let Some(event) = events.next().await {
            let before = texts.len();
            match event {
                Event::Messages(batch) => texts.extend(
                    batch.messages().map(|m| String::from_utf8_lossy(m.payload()).into_owned()),
                ),
                Event::Gap(gap) => texts.push(format!("gap: {}", gap.reason)),
                Event::Presence(event) => {
                    for entry in &event.joins {
                        texts.push(format!("{} {}", event.topic, entry.key));
                    }
                }
                Event::Disconnected { .. } => texts.push("disconnected".to_owned()),
                Event::Reconnected { node, resumed } => {
                    texts.push(format!("reconnected to {node}, resumed {resumed}"));
                }
                Event::Moved { from, to, .. } => texts.push(format!("moved from {from} to {to}")),
                Event::Refused { topic, error } => {
                    texts.push(format!("refused {topic:?}: {}", error.code));
                }
            }
            if texts[before..].iter().any(|text| text == until) {
                return;
            }
        }
    })
    .await;
    texts
}

/// Like `read_until`, but returns nothing if `before` contains `until`.
async fn read_unless_seen(before: &[String], events: &mut Events, until: &str) -> Vec<String> {
    if before.iter().any(|text| text == until) {
        Vec::new()
    } else {
        read_until(events, until).await
    }
}

#[tokio::test]
async fn publishes_arrive_in_order_and_are_confirmed() {
    let hub = Hub::new();
    let (a, b) = (hub.node("a").await, hub.node("b").await);
    let (subscriber, mut events) = connect(&[&a.address]).await;
    let (publisher, _events) = connect(&[&b.address]).await;
    assert_eq!(subscriber.node().as_deref(), Some("a"));
    let results = subscriber.subscribe(["room:1"], ["x*"]).await.unwrap();
    let confirmations: Vec<_> =
        results.iter().map(|r| (&*r.topic, r.confirmed, r.members)).collect();
    assert_eq!(confirmations, [("room:1", 2, 2), ("x*", 2, 2)]);

    let headers = [("k", "v")];
    let publish = Publish::new("room:1", b"hi").event("greeting").headers(&headers);
    let outcome = publisher.publish(publish.confirm(Confirm::Cluster)).await.unwrap();
    let Outcome::Confirmed(published) = outcome else { panic!("{outcome:?}") };
    assert_eq!((published.members, published.subscriptions), (2, 1));
    let Some(Event::Messages(batch)) = within("a message", events.next()).await else { panic!() };
    let message = batch.messages().next().unwrap();
    assert_eq!((batch.topic(), batch.origin(), message.event()), ("room:1", "b", "greeting"));
    assert_eq!((message.id(), message.payload()), (&*published.id, &b"hi"[..]));
    assert_eq!(message.headers().collect::<Vec<_>>(), headers);

    let mut sent = Vec::new();
    for i in 0..5_000 {
        let payload = i.to_string();
        publisher.send(Publish::new("xyz", payload.as_bytes())).await.unwrap();
        sent.push(payload);
    }
    assert_eq!(read_until(&mut events, "4999").await, sent);
    assert!(within("close", publisher.close()).await);
    assert!(matches!(publisher.send(Publish::new("xyz", b"")).await, Err(ClientError::Closed)));
}

#[tokio::test]
async fn rejected_calls_return_errors() {
    let hub = Hub::new();
    let a = hub.node("a").await;
    let (client, _events) = connect(&[&a.address]).await;
    let results = client.subscribe(["forbidden", "fine"], NO_NAMES).await.unwrap();
    assert_eq!(results[0].error.as_ref().unwrap().code, "forbidden");
    assert_eq!(results[1].error, None);
    let large = vec![0; crate::connect::DEFAULT_FRAME_MAX];
    let result = client.publish(Publish::new("fine", &large)).await;
    assert!(matches!(result, Err(ClientError::TooLarge { .. })), "{result:?}");
    assert!(result.unwrap_err().to_string().contains("limits.frame"));
}

#[tokio::test]
async fn connect_fails_without_reachable_node() {
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap().to_string();
    drop(listener);
    let result = Client::connect(Options::new([address.clone()])).await.unwrap_err();
    let ClientError::Unreachable { tried } = result else { panic!("{result}") };
    assert_eq!(tried.len(), 1);
    assert_eq!(tried[0].0, address);
    assert!(tried[0].1.to_lowercase().contains("refused"), "{tried:?}");
    let result = Client::connect(Options::new(["no port"])).await.unwrap_err();
    assert!(matches!(result, ClientError::BadAddress { .. }));
}

#[tokio::test]
async fn publish_once_needs_key_and_times_out() {
    let hub = Hub::new();
    let a = hub.node("a").await;
    let (client, _events) = connect(&[&a.address]).await;
    hub.mute(b"paid");
    let (publish, timeout) = (Publish::new("t", b"paid"), Duration::from_millis(50));
    assert!(matches!(
        client.publish_once(publish, "", timeout).await,
        Err(ClientError::Refused(_))
    ));
    assert_eq!(client.publish_once(publish, "k", timeout).await, Ok(Outcome::Unknown));
}

#[tokio::test]
async fn publishes_wait_without_connection() {
    let hub = Hub::new();
    let a = hub.node("a").await;
    let (client, mut events) = connect(&[&a.address]).await;
    a.kill();
    assert_eq!(read_until(&mut events, "disconnected").await, ["disconnected"]);
    let confirmation =
        client.send(Publish::new("t", b"kept").confirm(Confirm::Node)).await.unwrap();
    assert!(hub.published().is_empty());
    drop(client);
    // The client closed without a connection, so it knows that the publish was not sent.
    assert_eq!(within("an answer", confirmation).await, Err(ClientError::Closed));
}

#[test]
fn connection_closes_with_its_runtime() {
    let runtime = || tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
    let (connection, mut news) = runtime().block_on(async {
        let a = Hub::new().node("a").await;
        let connection = Connection::open(Options::new([a.address])).await.unwrap();
        let news = connection.subscribe("news").await.unwrap();
        (connection, news)
    });
    assert_eq!(connection.node(), None);
    runtime().block_on(async {
        let publish = connection.publish("news", "1").confirm(Confirm::None);
        assert_eq!(publish.await.unwrap_err().code(), "closed");
        assert!(within("the end of the loop", news.next()).await.is_none());
    });
}

async fn disconnected() -> Connection {
    let hub = Hub::new();
    let a = hub.node("a").await;
    let connection = Connection::open(Options::new([a.address.clone()])).await.unwrap();
    let mut node = connection.watch_node();
    a.kill();
    within("a disconnect", node.wait_for(Option::is_none)).await.unwrap();
    connection
}

#[tokio::test]
async fn publish_without_connection_waits_20_seconds() {
    let connection = disconnected().await;
    tokio::time::pause();
    let mut publish = connection.publish("t", "late").into_future();
    tokio::time::timeout(Duration::from_secs(19), &mut publish).await.unwrap_err();
    let result = tokio::time::timeout(Duration::from_secs(2), publish).await.unwrap();
    assert_eq!(result.unwrap_err().code(), "no_node");
}

#[tokio::test]
async fn close_ends_the_wait_for_a_lease() {
    let connection = disconnected().await;
    let (leases, hour) = (connection.leases(), Duration::from_secs(3600));
    let acquire = Acquire::new("job", Duration::from_secs(15)).wait(hour);
    let both = async { tokio::join!(leases.hold(&acquire), connection.close()) };
    let (held, _) = within("the end of the wait", both).await;
    assert!(matches!(held, Err(LeaseError::Client(ClientError::Closed))), "{held:?}");
}

/// One client publishes through `b`. The other one subscribes and publishes, and moves between `a`
/// and `b`.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn move_delivers_each_message_once_in_order() {
    let hub = Hub::new();
    let (a, b) = (hub.node("a").await, hub.node("b").await);
    let (mover, mut events) = connect(&[&a.address]).await;
    let (publisher, mut publisher_events) = connect(&[&b.address]).await;
    mover.subscribe(["theirs", "own"], NO_NAMES).await.unwrap();
    let stop = CancellationToken::new();
    for (client, topic) in [(publisher.clone(), "theirs"), (mover.clone(), "own")] {
        let stop = stop.clone();
        spawn(async move {
            for i in 0.. {
                let payload = format!("{topic} {i}");
                let publish = Publish::new(topic, payload.as_bytes());
                if i % 7 == 0 {
                    // The test cluster has no backpressure, so regular confirmations limit the
                    // rate.
                    let outcome = client.publish(publish.confirm(Confirm::Node)).await.unwrap();
                    assert!(matches!(outcome, Outcome::Confirmed(_)), "{topic} {i}: {outcome:?}");
                } else {
                    client.send(publish).await.unwrap();
                }
                if stop.is_cancelled() {
                    let end = format!("{topic} end");
                    let end = Publish::new(topic, end.as_bytes()).confirm(Confirm::Node);
                    client.publish(end).await.unwrap();
                    return;
                }
            }
        });
    }
    let mut received = Vec::new();
    for (moves, node, from, to) in [(1, &a, "a", "b"), (2, &b, "b", "a"), (3, &a, "a", "b")] {
        // Waits until messages of both topics arrive.
        for topic in ["theirs", "own"] {
            let some = format!("{topic} {}", 7 * 10 * moves);
            received.extend(read_unless_seen(&received, &mut events, &some).await);
        }
        node.go_away();
        let moved = format!("moved from {from} to {to}");
        received.extend(read_until(&mut events, &moved).await);
    }
    stop.cancel();
    for end in ["theirs end", "own end"] {
        received.extend(read_unless_seen(&received, &mut events, end).await);
    }
    for topic in ["theirs", "own"] {
        let of_topic: Vec<_> = received.iter().filter(|text| text.starts_with(topic)).collect();
        let published: Vec<_> =
            hub.published().into_iter().map(|p| String::from_utf8(p).unwrap()).collect();
        let published: Vec<_> = published.iter().filter(|p| p.starts_with(topic)).collect();
        assert!(
            of_topic == published,
            "{topic}: received {} of {}",
            of_topic.len(),
            published.len()
        );
    }
    assert!(!received.iter().any(|text| text.starts_with("gap")), "a move must not report a gap");
    let stray: Vec<_> = std::iter::from_fn(|| publisher_events.try_next()).collect();
    assert!(stray.iter().all(|event| matches!(event, Event::Moved { .. })), "{stray:?}");
    within("the old attachments to end", async {
        while hub.attachments("a") + hub.attachments("b") > 2 {
            tokio::task::yield_now().await;
        }
    })
    .await;
}

#[tokio::test]
async fn answer_behind_unread_messages_arrives() {
    let hub = Hub::new();
    let a = hub.node("a").await;
    let mut options = Options::new([a.address.clone()]);
    options.inbox_bytes = 10_000;
    let (client, mut events) = Client::connect(options).await.unwrap();
    client.subscribe(["t"], NO_NAMES).await.unwrap();
    for i in 0..2_000u32 {
        // The test reads no events during this loop.
        let publish = Publish::new("t", &[7; 100]).confirm(Confirm::Node);
        within("an answer", client.publish(publish))
            .await
            .unwrap_or_else(|err| panic!("{i}: {err}"));
    }
    let (mut delivered, mut missing) = (0, 0);
    while delivered + missing < 2_000 {
        match within("an event", events.next()).await {
            Some(Event::Messages(batch)) => delivered += batch.len() as u64,
            Some(Event::Gap(gap)) => {
                assert!(gap.certain);
                assert_eq!(gap.topics, ["t"]);
                missing += gap.missing.unwrap();
            }
            other => panic!("{other:?}"),
        }
    }
    assert_eq!(delivered + missing, 2_000);
    assert!(missing > 0);
}

#[tokio::test]
async fn only_broken_connection_reports_publishes() {
    let hub = Hub::new();
    let (a, b, _c) = (hub.node("a").await, hub.node("b").await, hub.node("c").await);
    let (counts, reported) = std::sync::mpsc::channel();
    for (node, is_killed) in [(&a, false), (&b, true)] {
        let ((client, mut events), counts) = (connect(&[&node.address]).await, counts.clone());
        client.on_unconfirmed(move |count| {
            counts.send(count).unwrap();
            panic!("the client survives this");
        });
        client.subscribe(["t"], NO_NAMES).await.unwrap();
        client.publish(Publish::new("t", b"flushed")).await.unwrap();
        within("a flush", client.flush()).await.unwrap();
        hub.mute(b"last");
        client.publish(Publish::new("t", b"last")).await.unwrap();
        read_until(&mut events, "last").await;
        if is_killed {
            node.kill()
        } else {
            node.go_away()
        }
        assert_eq!(within("a flush", client.flush()).await.is_err(), is_killed);
        client.publish(Publish::new("t", b"flushed")).await.unwrap();
        within("a flush", client.flush()).await.unwrap();
        client.publish(Publish::new("t", b"closing")).await.unwrap();
        assert!(within("close", client.close()).await);
        assert_eq!(client.flush().await, Err(ClientError::Closed));
        assert_eq!(Vec::from_iter(reported.try_iter()), Vec::from_iter(is_killed.then_some(1)));
    }
}

#[test]
fn repeated_refusals_leave_room_for_events() {
    let queue = event_queue::EventQueue::new(10_000);
    let error =
        ServerError { code: "rate".to_owned(), message: String::new(), hint: String::new() };
    for _ in 0..1_000 {
        queue.push(Event::Refused { topic: None, error: error.clone() });
    }
    let mut cx = std::task::Context::from_waker(std::task::Waker::noop());
    assert!(queue.poll_room(&mut cx).is_ready());
}
