//! Joins that read history in the round of their subscribe.

use futures_util::FutureExt as _;
use waxwing_history::Round;
use waxwing_pubsub::history::Since;

use super::*;
use crate::codec::{Control, parse_control};

async fn pair_with_history() -> Pair {
    let pair = Pair::start().await;
    pair.keep(Keep::DEFAULT);
    pair
}

/// Subscribes a page, whose requests wait for the next round.
fn join(router: &RouterHandle, since: Option<Since>) -> Option<Round> {
    let mailbox = router.open_mailbox(SESSION, Copies::OneWithin(1 << 20));
    let joins = vec![Join::new(topic(), since.map(Ok), true)];
    router.subscribe(&mailbox, vec![(topic(), true)], Vec::new(), joins).joins.remove(0).round
}

#[tokio::test]
async fn only_reads_with_peers_need_a_round() {
    let pair = pair_with_history().await;
    assert!(join(&pair.a, None).is_none());
    pair.a.0.peers.retain(|_| false);
    assert!(join(&pair.a, Some(Since::Last(5))).is_none());
}

#[tokio::test]
async fn joins_settle_in_one_shared_round_trip() {
    let pair = pair_with_history().await;
    let rounds = [5, 9].map(|last| join(&pair.a, Some(Since::Last(last))).unwrap());
    pair.exchange();
    let [one, other] = rounds.map(|round| round.now_or_never().flatten().expect("it has settled"));
    assert!(Arc::ptr_eq(&one, &other));
}

#[tokio::test]
async fn marker_ahead_of_the_interest_settles_nothing() {
    let pair = pair_with_history().await;
    let round = join(&pair.a, Some(Since::Last(5))).unwrap();
    pair.a.0.wake_links();
    let mut frames = pair.to_a.receiver.take_control();
    frames.retain(|it| matches!(parse_control(it.clone()), Ok(Control::SummaryWanted { .. })));
    pair.to_a.sender.receive_control(frames);
    pair.exchange();
    assert!(round.now_or_never().expect("the marker has arrived").is_none());
}

#[tokio::test]
async fn broken_link_ends_the_round_at_once() {
    let pair = pair_with_history().await;
    let round = join(&pair.a, Some(Since::Last(5))).unwrap();
    pair.a.0.wake_links();
    pair.a.0.down(&pair.to_a.receiver.info);
    assert!(round.now_or_never().expect("the round does not wait").is_none());
}
