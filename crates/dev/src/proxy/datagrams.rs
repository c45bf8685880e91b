//! Forwards datagrams to the target. The proxy applies loss, duplication and delays when a datagram
//! arrives, and queues the datagram until it is due.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use tokio::net::UdpSocket;
use waxwing_base::types::Time;

use super::faults::TargetFaults;
use super::rng::{Odds, Rng};
use super::{FaultTarget, ProxyInner, add};

/// Maximum number of queued datagrams. Further ones are dropped and counted.
pub(super) const WAITING_MAX: usize = 4_096;
const DATAGRAM_SIZE_MAX: usize = 64 << 10;
/// Maximum delay of a reordered datagram.
const LATE_MAX_US: u64 = 30_000;
/// Pause after a failed read. The target's refusals cause no such failure, so the reason may
/// persist.
const PAUSE: Duration = Duration::from_millis(20);

struct DatagramRngs {
    loss: Rng,
    duplication: Rng,
    reordering: Rng,
}

impl DatagramRngs {
    fn new() -> Self {
        let never = Odds::NEVER;
        Self { loss: Rng::new(never), duplication: Rng::new(never), reordering: Rng::new(never) }
    }

    fn set(&mut self, faults: &TargetFaults) {
        self.loss.set(faults.loss);
        self.duplication.set(faults.duplication);
        self.reordering.set(faults.reordering);
    }
}

pub(super) async fn run(shared: Arc<ProxyInner>, inbound: UdpSocket, outbound: UdpSocket) {
    let counters = &shared.counters;
    let mut faults = shared.faults.subscribe();
    let mut rngs = DatagramRngs::new();
    let mut waiting: BTreeMap<(Time, u64), Vec<u8>> = BTreeMap::new();
    let mut number = 0;
    let mut cuts = 0;
    // A shorter delay must not change the order of datagrams. Only reordering may do that.
    let mut last_due = Time::ZERO;
    let mut buffer = vec![0; DATAGRAM_SIZE_MAX];
    loop {
        let active = faults.borrow_and_update().of(FaultTarget::Datagrams).clone();
        rngs.set(&active);
        if active.cuts != cuts {
            cuts = active.cuts;
            add(&counters.datagrams_dropped, waiting.len() as u64);
            waiting.clear();
        }
        let next = if active.is_stalled() { None } else { waiting.first_key_value() };
        let due = next.map(|((due, _), _)| *due);
        tokio::select! {
            () = shared.stop.cancelled() => return,
            _ = faults.changed() => {}
            () = reached(&shared, due), if due.is_some() => {
                if let Some((_, datagram)) = waiting.pop_first() {
                    match outbound.send_to(&datagram, shared.target).await {
                        Ok(_) => add(&counters.datagrams, 1),
                        // As in a network, the sender receives no error.
                        Err(_) => add(&counters.datagrams_dropped, 1),
                    }
                }
            }
            read = inbound.recv_from(&mut buffer) => {
                let Ok((size, _)) = read else {
                    tokio::time::sleep(PAUSE).await;
                    continue;
                };
                // Reads the faults again, so that they apply to all datagrams that arrive after
                // they were set.
                let active = faults.borrow().of(FaultTarget::Datagrams).clone();
                rngs.set(&active);
                if active.cut || active.half_open || waiting.len() >= WAITING_MAX || rngs.loss.hits() {
                    add(&counters.datagrams_dropped, 1);
                    continue;
                }
                let mut due = last_due.max(shared.clock.now() + active.delay);
                last_due = due;
                if rngs.reordering.hits() {
                    add(&counters.datagrams_late, 1);
                    due = due + Duration::from_micros(rngs.reordering.up_to(LATE_MAX_US));
                }
                if rngs.duplication.hits() {
                    add(&counters.datagrams_doubled, 1);
                    waiting.insert((due, number), buffer[..size].to_vec());
                    number += 1;
                }
                waiting.insert((due, number), buffer[..size].to_vec());
                number += 1;
            }
        }
    }
}

async fn reached(shared: &ProxyInner, due: Option<Time>) {
    let Some(due) = due else { return std::future::pending().await };
    let wait = due.since(shared.clock.now());
    if !wait.is_zero() {
        tokio::time::sleep(wait).await;
    }
}
