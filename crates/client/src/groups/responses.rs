//! Counts the responses of one stream that the node has not confirmed.

use bytes::BytesMut;
use parking_lot::Mutex;
use tokio::sync::{Notify, mpsc};

use crate::unconfirmed::{FENCE_DELAY, FENCE_EVERY, Reporter, fence_frame};

#[derive(Debug)]
pub(super) struct Responses {
    counts: Mutex<Counts>,
    /// A response follows the last fence.
    burst: Notify,
    reporter: Reporter,
}

#[derive(Debug, Default)]
struct Counts {
    sent: u64,
    fenced: u64,
    /// Confirmed or reported.
    settled: u64,
}

impl Responses {
    pub(super) fn new(reporter: Reporter) -> Self {
        Self { counts: Mutex::default(), burst: Notify::new(), reporter }
    }

    pub(super) fn send(&self, permit: mpsc::OwnedPermit<BytesMut>, mut frame: BytesMut) {
        let mut counts = self.counts.lock();
        counts.sent += 1;
        match counts.sent - counts.fenced {
            1 => self.burst.notify_one(),
            FENCE_EVERY => {
                counts.fenced = counts.sent;
                frame.extend_from_slice(&fence_frame(counts.sent));
            }
            _ => {}
        }
        permit.send(frame);
    }

    /// Confirms the last responses of a stream that has gone quiet. Never returns.
    pub(super) async fn fence_bursts(&self, sender: mpsc::Sender<BytesMut>) {
        loop {
            self.burst.notified().await;
            tokio::time::sleep(FENCE_DELAY).await;
            if let Ok(permit) = sender.reserve().await {
                let mut counts = self.counts.lock();
                counts.fenced = counts.sent;
                permit.send(fence_frame(counts.sent));
            }
        }
    }

    /// Settles the responses below `end`, and returns how many of them were open.
    pub(super) fn settle(&self, end: u64) -> u64 {
        let mut counts = self.counts.lock();
        let open = end.min(counts.sent).saturating_sub(counts.settled);
        counts.settled += open;
        open
    }

    pub(super) fn report(&self) {
        self.reporter.report(self.settle(u64::MAX));
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn responses_after_last_fence_are_reported_once() {
        let (reporter, (counts, reported)) = (Reporter::default(), std::sync::mpsc::channel());
        reporter.set(Arc::new(move |count| counts.send(count).unwrap()));
        let (responses, (sender, mut frames)) = (Responses::new(reporter), mpsc::channel(8));
        let send = || responses.send(sender.clone().try_reserve_owned().unwrap(), "x".into());
        send();
        let timer = responses.fence_bursts(sender.clone());
        tokio::time::timeout(4 * FENCE_DELAY, timer).await.unwrap_err();
        let sent: Vec<_> = std::iter::from_fn(|| frames.try_recv().ok()).collect();
        assert_eq!(sent, ["x".into(), fence_frame(1)]);
        send();
        send();
        responses.settle(1);
        responses.report();
        responses.report();
        assert_eq!(reported.try_iter().collect::<Vec<_>>(), [2]);
    }
}
