//! Scenario: a subscriber and a publisher start at the same time on two nodes.
//!
//! The publisher stops after the first reply that counts a subscription. Some applications publish
//! until a subscriber exists, and rely on the delivery of that message.

use std::time::Duration;

use waxwing_proto::v1::Hello;

use super::{Phase, RETRY_DELAY, Workload};
use crate::client::{Client, ClientError, Counted, Got};
use crate::rng::Rng;

const ATTACHED_WITHIN: Duration = Duration::from_secs(2);
/// Time limit for the first reply that counts a subscription. A node replies to a subscribe after
/// `limits.confirm` at the latest. A node that has just started takes longer.
const COUNTED_WITHIN: Duration = Duration::from_secs(8);
/// Without faults, the message or its gap arrives within this time.
const ARRIVES_WITHIN: Duration = Duration::from_secs(2);
/// During faults, the subscriber waits this long.
const ARRIVES_AFTER_FAULTS: Duration = Duration::from_secs(6);
const PAUSE_MS: std::ops::Range<usize> = 1..8;

/// Runs one meeting after another until the faults end. Their numbers begin at `first`.
pub(super) async fn meet_during_faults(workload: Workload, first: usize, mut rng: Rng) {
    let mut number = first;
    while workload.phase() == Phase::Faults {
        // A fault may end the sessions. The checkers read the history up to that point.
        let _ = meet(&workload, &workload.name("early", number), &mut rng).await;
        number += workload.profile.meetings;
        tokio::time::sleep(RETRY_DELAY).await;
    }
}

/// Runs meetings after all faults have ended. The checkers then accept no loss.
pub async fn meet_without_faults(workload: &Workload, count: usize, rng: &mut Rng) {
    for number in 0..count {
        let name = workload.name("late", number);
        if let Err(error) = meet(workload, &name, rng).await {
            workload.report_problem(format!("{name} failed without a fault: {error}"));
        }
    }
}

/// Runs the scenario. `name` must be unique in the history. After an error, the history shows how
/// far the scenario got.
async fn meet(workload: &Workload, name: &str, rng: &mut Rng) -> Result<(), ClientError> {
    let nodes = rng.pair(workload.nodes.names.len());
    let has_faults = workload.phase() == Phase::Faults;
    let topic = format!("meeting:{name}");
    let mut subscriber = attach(workload, nodes[0], &format!("{name}-subscriber")).await?;
    let mut publisher = attach(workload, nodes[1], &format!("{name}-publisher")).await?;
    let (delay, mut publisher_rng) = (rng.ms(0..40), rng.fork());
    let subscribing = async {
        tokio::time::sleep(delay).await;
        subscriber.subscribe(&[&topic], &[]).await
    };
    let publishing = until_counted(&mut publisher, &topic, &mut publisher_rng);
    let (subscribed, counted) = tokio::join!(subscribing, publishing);
    let ended = match (subscribed, counted) {
        (Ok(_), Ok(Some(counted))) => {
            let within = if has_faults { ARRIVES_AFTER_FAULTS } else { ARRIVES_WITHIN };
            match wait_for_message(&mut subscriber, counted, within).await {
                // Without faults the message had enough time to arrive. The checker decides whether
                // it is missing.
                Err(error) if error.is_timeout() && !has_faults => Ok(()),
                ended => ended,
            }
        }
        (Ok(_), Ok(None)) => {
            if has_faults {
                // The subscriber's node may have died in the meantime. The subscriber has not read
                // its stream, so the history has no end of it.
                subscriber.record_abandoned();
            }
            Ok(())
        }
        (Err(error), _) | (_, Err(error)) => Err(error),
    };
    if ended.is_err() {
        subscriber.record_abandoned();
    }
    ended
}

async fn attach(workload: &Workload, node: usize, name: &str) -> Result<Client, ClientError> {
    let attaching = workload.attach(node, name, 0, Hello::default());
    let attached = tokio::time::timeout(ATTACHED_WITHIN, attaching).await;
    attached.unwrap_or(Err(ClientError::Timeout { what: "session", within: ATTACHED_WITHIN }))
}

/// Publishes until a reply counts a subscription. Returns `None` after `COUNTED_WITHIN`.
async fn until_counted(
    publisher: &mut Client,
    topic: &str,
    rng: &mut Rng,
) -> Result<Option<Counted>, ClientError> {
    let publishing = async {
        loop {
            let counted = publisher.publish_counted(topic).await?;
            if counted.subscriptions > 0 {
                return Ok(counted);
            }
            tokio::time::sleep(rng.ms(PAUSE_MS)).await;
        }
    };
    tokio::time::timeout(COUNTED_WITHIN, publishing).await.ok().transpose()
}

/// Waits until the counted message arrives.
async fn wait_for_message(
    subscriber: &mut Client,
    counted: Counted,
    within: Duration,
) -> Result<(), ClientError> {
    loop {
        if let Got::Message(message) = subscriber.event(within).await?
            && message.text().split(' ').nth(1) == Some(&counted.seq.to_string())
        {
            return Ok(());
        }
    }
}
