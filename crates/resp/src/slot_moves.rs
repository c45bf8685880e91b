//! Disconnects the sharded subscribers of ioredis's cluster client when their slots move away.
//!
//! That client subscribes at a slot's new owner, and does not unsubscribe at the old one. So it
//! would receive each message twice. A closed connection makes it read the slots again.
//!
//! Invariant: other clients keep their subscriptions, because every node serves every channel.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;

use super::RespInner;
use super::clients::ClientEntry;
use super::cluster::key_slot;
use super::frame::Command;

/// The start of the name that ioredis gives these connections.
const CLIENT_NAME: &[u8] = b"ioredis-cluster(ssubscriber)";
/// A client can also subscribe by outdated slots, after the members have changed.
const CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// The subscribers by their client id.
#[derive(Debug, Default)]
pub(super) struct SlotSubscribers(Mutex<BTreeMap<u64, Subscriber>>);

/// A node owns one range of slots, so the two outermost slots of a client are enough.
#[derive(Debug, Clone)]
struct Subscriber {
    entry: Arc<ClientEntry>,
    lowest: u16,
    highest: u16,
}

impl SlotSubscribers {
    /// Records an `SSUBSCRIBE` of the client with this name.
    pub(super) fn add(&self, entry: &Arc<ClientEntry>, name: &[u8], command: Command<'_>) {
        if !name.starts_with(CLIENT_NAME) {
            return;
        }
        // The client refuses a command whose channels have different slots.
        let slot = key_slot(command.get(1));
        let first = || Subscriber { entry: entry.clone(), lowest: slot, highest: slot };
        let mut all = self.0.lock();
        let subscriber = all.entry(entry.id).or_insert_with(first);
        subscriber.lowest = subscriber.lowest.min(slot);
        subscriber.highest = subscriber.highest.max(slot);
    }

    pub(super) fn remove(&self, id: u64) {
        self.0.lock().remove(&id);
    }
}

/// Never returns.
pub(super) async fn run(shared: &RespInner) {
    let mut members = shared.deps.membership.watch();
    loop {
        tokio::select! {
            Ok(()) = members.changed() => {}
            () = shared.deps.clock.next_tick(CHECK_INTERVAL) => {}
        }
        let subscribers: Vec<_> = shared.slot_subscribers.0.lock().values().cloned().collect();
        let Some(first) = subscribers.first() else { continue };
        let layout = shared.layout(first.entry.local());
        for Subscriber { entry, lowest, highest } in subscribers {
            if !layout.owns(lowest, highest) {
                let session = entry.activity.lock().session.to_string();
                // This fails only if the session has ended.
                let _ = shared.deps.broker.kill(&session).await;
            }
        }
    }
}
