//! Losses on a link whose topics are unknown.

use waxwing_pubsub::{Gap, GapReason};

use super::repeats::subscribe_on_b;
use super::*;

/// Expects one possible gap for the subscriber on `b`.
async fn expect_possible_gap(cause: impl FnOnce(&Pair)) {
    let pair = Pair::start().await;
    let mailbox = subscribe_on_b(&pair).await;
    mailbox.subscriptions.lock().topics.insert(topic());
    cause(&pair);
    pair.exchange();
    let received = entries(&mailbox);
    let [MailboxEntry::Gap(gap)] = &received[..] else { panic!("{received:?}") };
    assert_eq!(**gap, Gap::possible(Some("a".into()), GapReason::Link));
}

#[tokio::test]
async fn skipped_numbers_cause_a_possible_gap() {
    expect_possible_gap(|pair| pair.b.0.on_sequence_gap(&pair.to_b.receiver.info)).await;
}

#[tokio::test]
async fn counted_loss_without_topics_becomes_possible() {
    expect_possible_gap(|pair| {
        let gap = Gap { certain: true, missing: Some(3), ..Gap::possible(None, GapReason::Link) };
        let send_queue = pair.a.0.peers.find_or_add(&name("b")).send_queue.read().clone();
        send_queue.unwrap().push_gap(gap);
    })
    .await;
}
