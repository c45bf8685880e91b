//! Topics with history, over all kinds of breaks.

use super::*;

const TOPIC: &str = "history:1";

async fn publish(client: &Client, topic: &str, payload: &str) {
    let publish = Publish::new(topic, payload.as_bytes()).confirm(Confirm::Node);
    let outcome = client.publish(publish).await.unwrap();
    assert!(matches!(outcome, Outcome::Confirmed(_)), "{outcome:?}");
}

#[tokio::test]
async fn mark_keeps_position_of_quiet_topic_valid() {
    let hub = Hub::new();
    let (a, b) = (hub.node("a").await, hub.node("b").await);
    let (client, mut events) = connect(&[&a.address]).await;
    let (publisher, _events) = connect(&[&b.address]).await;
    client.subscribe([TOPIC, "t"], NO_NAMES).await.unwrap();
    publish(&publisher, "another", "1").await;
    hub.evict_history();
    hub.mark(TOPIC);
    publish(&publisher, "t", "behind the mark").await;
    assert_eq!(read_until(&mut events, "behind the mark").await, ["behind the mark"]);
    client.unsubscribe(["t"], NO_NAMES).await.unwrap();
    a.kill();
    publish(&publisher, TOPIC, "2").await;
    assert_eq!(
        read_until(&mut events, "2").await,
        ["disconnected", "reconnected to b, resumed true", "2"]
    );
}

#[tokio::test]
async fn subscribe_since_brings_earlier_messages_again() {
    let hub = Hub::new();
    let a = hub.node("a").await;
    let (client, mut events) = connect(&[&a.address]).await;
    client.subscribe([TOPIC], NO_NAMES).await.unwrap();
    for payload in ["1", "2", "3"] {
        publish(&client, TOPIC, payload).await;
    }
    assert_eq!(read_until(&mut events, "3").await, ["1", "2", "3"]);
    client.unsubscribe([TOPIC], NO_NAMES).await.unwrap();
    let results = client.subscribe_since([(TOPIC, "2")]).await.unwrap();
    assert_eq!((&*results[0].topic, results[0].confirmed), (TOPIC, 1));
    assert_eq!(read_until(&mut events, "3").await, ["2", "3"]);

    // A topic without history can't bring them.
    client.subscribe_since([("t", "5m")]).await.unwrap();
    assert_eq!(read_until(&mut events, "gap: reconnected").await, ["gap: reconnected"]);
}
