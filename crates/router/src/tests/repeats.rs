//! Publishes with an idempotency key.

use futures_util::FutureExt as _;
use waxwing_pubsub::once::Durability;
use waxwing_pubsub::{Messages, OnceKey};

use super::*;

fn with_key(router: &RouterHandle, key: u64) -> Publish {
    let mut messages = Messages::single(Bytes::from_static(b"paid"));
    messages.once = OnceKey::from_bits(key);
    let (reach, history) = (DeliveryScope::Cluster, router.kept(&topic(), None));
    Publish { topic: topic(), messages, exclude: None, reach, confirm: Confirm::Node, history }
}

async fn publish(router: &RouterHandle, key: u64) -> Published {
    router.publish(with_key(router, key), router.0.clock.now()).await.unwrap()
}

pub(super) async fn subscribe_on_b(pair: &Pair) -> Arc<Mailbox> {
    let mailbox = pair.b.open_mailbox(SESSION, Copies::One);
    let inactive = pair.b.subscribe(&mailbox, vec![(topic(), true)], Vec::new(), Vec::new());
    let confirmed = pair.run(pair.b.confirmed(inactive.version)).await;
    pair.b.activate(&mailbox, inactive, &confirmed, Bytes::from_static(b"subscribed"));
    assert_eq!(entries(&mailbox).len(), 1);
    mailbox
}

#[tokio::test]
async fn repeat_through_either_node_arrives_once() {
    let pair = Pair::start().await;
    let mailbox = subscribe_on_b(&pair).await;
    let (first, repeat) = (publish(&pair.a, 1).await, publish(&pair.a, 1).await);
    assert_eq!((repeat.is_repeated, repeat.id(0)), (true, first.id(0)));
    let other = publish(&pair.a, 2).await;
    pair.exchange();
    assert!(publish(&pair.b, 1).await.is_repeated);
    assert_eq!(numbers(&mailbox), [first.first, other.first]);
}

#[tokio::test]
async fn peer_sends_repeat_unless_first_batch_is_durable() {
    for (store, copied, stored, is_dropped) in [
        (false, 0, None, false),
        (false, 100, None, true),
        (true, 100, Some(0), false),
        (true, 100, Some(100), true),
    ] {
        let pair = Pair::start().await;
        pair.keep(Keep { store, ..Keep::DEFAULT });
        let _mailbox = subscribe_on_b(&pair).await;
        publish(&pair.a, 1).await;
        pair.exchange();
        let durability = Durability { copied, stored };
        pair.b.0.note_durability(Some(pair.a.start()), Some(durability));
        assert_eq!(pair.b.is_repeat(&with_key(&pair.b, 1)), is_dropped, "{durability:?}");
    }
}

#[tokio::test]
async fn publish_waits_only_for_its_own_key() {
    let router = start_router("a", Vec::new()).await;
    let try_lock = |key| router.0.lock_key(&with_key(&router, key)).now_or_never().flatten();
    let guard = try_lock(1).unwrap();
    assert_eq!([1, 2].map(|key| try_lock(key).is_some()), [false, true]);
    drop(guard);
    assert!(try_lock(1).is_some());
}
