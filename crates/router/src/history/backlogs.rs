//! Peers confirm messages without a node that they take for down, and queue them for it. When the
//! links return, each queue would arrive as a whole. So this node holds the messages with stamps
//! until all peers have sent a marker, and then delivers them in the order of their stamps.
//!
//! Invariant: the items of one peer keep their order.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use parking_lot::Mutex;
use tokio::sync::Notify;
use tokio::time::{sleep, timeout};
use waxwing_base::types::{NodeName, Time};
use waxwing_link::Pace;
use waxwing_pubsub::history::Stamp;

use super::super::Router;
use super::super::codec::{Control, Item};
use super::super::peer::PeerState;

/// How long the first link that returns waits for the others.
const HOLD_MAX: Duration = Duration::from_secs(3);
/// Above this size, the subscribers read the messages from the logs instead.
const HELD_BYTES_MAX: usize = 8 << 20;
const CHECK_INTERVAL: Duration = Duration::from_millis(20);

#[derive(Debug, Default)]
pub(crate) struct HeldBacklogs {
    /// Whether `held` has a value. Otherwise, a frame costs only this load.
    is_on: AtomicBool,
    held: Mutex<Option<Backlogs<Item>>>,
    begun: Notify,
    released: Notify,
}

impl HeldBacklogs {
    #[inline]
    pub(super) fn is_on(&self) -> bool {
        self.is_on.load(Ordering::Acquire)
    }
}

/// The items of all peers, in the order of their arrival.
#[derive(Debug)]
struct Backlogs<T> {
    queues: BTreeMap<NodeName, VecDeque<(Option<Stamp>, T)>>,
    /// The peers that have answered a request for a marker from this number on.
    complete: (u64, BTreeSet<NodeName>),
    bytes: usize,
    /// When the first of these links broke.
    broke: Time,
    /// Links stop reading, so that the queues become empty.
    is_released: bool,
}

impl<T> Backlogs<T> {
    fn new(broke: Time) -> Self {
        let (queues, complete) = Default::default();
        Self { queues, complete, bytes: 0, broke, is_released: false }
    }

    /// Returns an item that has no stamp and follows no held one.
    fn hold(&mut self, peer: &NodeName, stamp: Option<Stamp>, item: T) -> Option<T> {
        if stamp.is_none() && !self.queues.contains_key(peer) {
            return Some(item);
        }
        self.queues.entry(peer.clone()).or_default().push_back((stamp, item));
        None
    }

    /// A peer's queue stays when it is empty, because its last item may be on its way.
    fn pop(&mut self) -> Option<(NodeName, T)> {
        let queues = self.queues.iter_mut().filter(|(_, queue)| !queue.is_empty());
        let (peer, queue) = queues.min_by_key(|(_, queue)| queue[0].0)?;
        Some((peer.clone(), queue.pop_front()?.1))
    }
}

impl Router {
    /// A peer's link has returned, which broke at this time.
    pub(crate) fn hold_backlogs(&self, broke: Time) {
        let backlogs = &self.history_links.backlogs;
        if self.registry.history().is_on() {
            let mut held = backlogs.held.lock();
            let held = held.get_or_insert_with(|| Backlogs::new(broke));
            held.broke = held.broke.min(broke);
            held.complete = (self.requests.syncs.issue().number, BTreeSet::new());
            backlogs.is_on.store(true, Ordering::Release);
            backlogs.begun.notify_one();
        }
    }

    /// Returns the item if it can be delivered at once.
    #[inline]
    pub(crate) fn unless_held(&self, peer: &PeerState, item: Item, bytes: usize) -> Option<Item> {
        let backlogs = &self.history_links.backlogs;
        if !backlogs.is_on() {
            return Some(item);
        }
        let Some(held) = &mut *backlogs.held.lock() else { return Some(item) };
        if matches!(item, Item::Marker { ticket, .. } if ticket >= held.complete.0) {
            held.complete.1.insert(peer.name.clone());
        }
        let stamp = if let Item::Batch(batch) = &item { batch.own_stamp() } else { None };
        let item = held.hold(&peer.name, stamp, item);
        held.bytes += if item.is_none() { bytes } else { 0 };
        item
    }

    /// How a link continues after a frame with held items.
    pub(crate) fn pace_backlog(&self) -> Pace {
        let is_full = |router: &Self| {
            let held = router.history_links.backlogs.held.lock();
            held.as_ref().is_some_and(|it| it.is_released || it.bytes > HELD_BYTES_MAX)
        };
        if !is_full(self) {
            return Pace::ReadOn;
        }
        let router = self.me();
        Pace::Wait(Box::pin(async move {
            let released = router.history_links.backlogs.released.notified();
            if is_full(&router) {
                released.await;
            }
        }))
    }

    /// Never returns.
    pub(crate) async fn release_backlogs(&self) {
        let backlogs = &self.history_links.backlogs;
        loop {
            while !backlogs.is_on() {
                backlogs.begun.notified().await;
            }
            let limit = HOLD_MAX + self.membership.margin();
            let deliver = async {
                let _ = timeout(limit, self.until_backlogs_are_complete()).await;
                self.deliver_backlogs().await;
            };
            self.history.with_backlogs(self.clock.now() + limit, deliver).await;
        }
    }

    async fn until_backlogs_are_complete(&self) {
        let mut requested = BTreeMap::new();
        loop {
            let (broke, (ticket, complete)) = match &*self.history_links.backlogs.held.lock() {
                Some(held) if held.bytes <= HELD_BYTES_MAX => (held.broke, held.complete.clone()),
                _ => return,
            };
            let mut awaited = self.peers_with_backlogs(broke);
            awaited.retain(|peer| !complete.contains(peer));
            if awaited.is_empty() {
                return;
            }
            for peer in awaited.into_iter().filter_map(|it| self.peers.find(&it)) {
                let request = Control::Sync { ticket, stamp: None };
                let is_sent =
                    || peer.state.lock().inward.as_ref().is_some_and(|up| up.source.send(&request));
                if requested.get(&peer.name) != Some(&ticket) && is_sent() {
                    requested.insert(peer.name.clone(), ticket);
                }
            }
            sleep(CHECK_INTERVAL).await;
        }
    }

    /// Live peers, and silent ones unless they were gone well before the break.
    fn peers_with_backlogs(&self, broke: Time) -> Vec<NodeName> {
        let was_linked = |name: &NodeName| {
            let gone = self.peers.find(name).and_then(|peer| peer.state.lock().gone_since);
            gone.is_none_or(|gone| broke.since(gone) < HOLD_MAX + self.membership.margin())
        };
        let silent = self.history.silent_members().into_iter().filter(was_linked);
        self.membership.members().live_peers().map(|it| it.name.clone()).chain(silent).collect()
    }

    async fn deliver_backlogs(&self) {
        let backlogs = &self.history_links.backlogs;
        let (peers, bytes) = backlogs.held.lock().as_mut().map_or_else(Default::default, |held| {
            held.is_released = true;
            (Vec::from_iter(held.queues.keys().cloned()), held.bytes)
        });
        if bytes > HELD_BYTES_MAX || self.history.has_unread_loss() {
            // Messages that are missing here have to come between the held ones.
            peers.iter().for_each(|peer| _ = self.doubt(&self.peers.find_or_add(peer).origin));
        }
        let pop = || {
            let mut held = backlogs.held.lock();
            let next = held.as_mut().and_then(Backlogs::pop);
            if next.is_none() {
                *held = None;
                backlogs.is_on.store(false, Ordering::Release);
            }
            next
        };
        while let Some((peer, item)) = pop() {
            match self.receive(&self.peers.find_or_add(&peer), item).await {
                Some(slow) => super::super::pace(slow).await,
                None => tokio::task::coop::consume_budget().await,
            }
        }
        backlogs.released.notify_waiters();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn backlogs_merge_by_stamp_and_keep_each_order() {
        let [a, b] = ["a", "b"].map(|name| NodeName::parse(name).unwrap());
        let mut backlogs = Backlogs::new(Time::ZERO);
        assert_eq!(backlogs.hold(&a, None, "early"), Some("early"));
        for (peer, stamp, item) in
            [(&a, 1, "1"), (&a, 3, "3"), (&a, 0, "plain"), (&b, 2, "2"), (&b, 4, "4")]
        {
            assert_eq!(backlogs.hold(peer, Stamp(stamp).non_zero(), item), None);
        }
        let order: Vec<_> = std::iter::from_fn(|| backlogs.pop()).map(|(_, item)| item).collect();
        assert_eq!(order, ["1", "2", "3", "plain", "4"]);
    }
}
