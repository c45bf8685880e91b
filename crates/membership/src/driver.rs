//! The task that runs chitchat and keeps the view current.

use std::net::SocketAddr;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use waxwing_base::types::{Incarnation, Time};
use waxwing_runtime::supervise::Shutdown;
use waxwing_runtime::supervise::backoff::Backoff;
use waxwing_runtime::{files, log};

use super::config::IncarnationStore;
use super::envelope::Control;
use super::gossip::{Gossip, GossipTiming};
use super::search::Search;
use super::shared::{MembershipInner, TickOutcome};

/// Every known member receives a datagram at this interval, even if it is down or gossip is quiet.
const LIVENESS_EVERY: Duration = Duration::from_secs(1);
const SEEK_FIRST: Duration = Duration::from_millis(500);
const SEEK_MOST: Duration = Duration::from_secs(5);

enum RunEnd {
    Stop,
    /// chitchat ended by itself.
    Died(String),
    Left,
    Reincarnate(Incarnation),
    /// The advertised name has this new address.
    Moved(SocketAddr),
}

/// Runs chitchat, and restarts it when it ends. State that must survive is in `shared`. Returns
/// only at shutdown.
pub(super) async fn run(shared: Arc<MembershipInner>, shutdown: Shutdown) {
    let timing = GossipTiming {
        interval: shared.config.gossip_interval,
        forget_after: shared.config.forget_after,
    };
    loop {
        let (me, saved, left) = {
            let core = shared.core.lock();
            (core.me.clone(), core.saved.clone(), core.left)
        };
        if left || shutdown.is_cancelled() {
            break;
        }
        let cluster = shared.config.cluster.as_str();
        let gossip =
            Gossip::start(&shared.gossip_socket, &shared.inbox, cluster, &me, timing, saved).await;
        let gossip = match gossip {
            Ok(gossip) => gossip,
            Err(error) => {
                log::error!(%error, "cannot start gossip; trying again");
                tokio::time::sleep(timing.interval).await;
                continue;
            }
        };
        let end = tokio::select! {
            () = shutdown.cancelled() => RunEnd::Stop,
            why = gossip.ended() => RunEnd::Died(why),
            end = drive(&shared, &gossip) => end,
            end = seek(&shared, &gossip) => end,
        };
        gossip.stop();
        match end {
            RunEnd::Stop | RunEnd::Left => break,
            RunEnd::Died(why) => {
                log::error!(why, "gossip ended; restarting it");
                tokio::time::sleep(timing.interval).await;
            }
            RunEnd::Reincarnate(above) => {
                let why = "another node knows a higher incarnation of this node";
                reincarnate(&shared, above, why).await;
            }
            RunEnd::Moved(address) => {
                shared.gossip_socket.set_address(address);
                shared.core.lock().me.address = address;
                // The other nodes move a name only for a higher incarnation.
                let why = format!("this node's advertised peer address is now {address}");
                reincarnate(&shared, Incarnation(0), &why).await;
            }
        }
    }
    shutdown.cancelled().await;
}

async fn drive(shared: &Arc<MembershipInner>, gossip: &Gossip) -> RunEnd {
    let known: Vec<_> = shared.core.lock().view.addresses().map(|(_, address)| address).collect();
    // A new run of chitchat knows no members.
    known.into_iter().for_each(|address| gossip.exchange_with(address));
    let woken = shared.clone();
    let _listener = gossip.on_news(move || woken.wake_if_quiet()).await;
    let (mut liveness_due, mut round_due) = (Time::ZERO, Time::ZERO);
    let mut is_woken = true;
    loop {
        let now = shared.clock.now();
        let is_liveness_due = now >= liveness_due;
        if is_woken || is_liveness_due || !shared.tick_alone(now) {
            let (entries, saved) = gossip.exchange(&shared.own_record()).await;
            match shared.merge(&entries, saved) {
                TickOutcome::Continue => {}
                TickOutcome::Left => return RunEnd::Left,
                TickOutcome::Reincarnate(above) => return RunEnd::Reincarnate(above),
            }
        }
        if is_liveness_due {
            liveness_due = shared.clock.next_multiple(LIVENESS_EVERY);
            send_to_all(shared, &Control::Liveness).await;
            shared.probe_seeds().await;
        }
        let (is_quiet, period) = {
            let view = &shared.core.lock().view;
            (view.is_quiet(), view.tick_period())
        };
        if !is_quiet && now >= round_due {
            round_due = shared.clock.next_multiple(shared.config.gossip_interval);
            let random = || getrandom::u32().unwrap_or_default();
            let partners = shared.core.lock().view.gossip_partners(random);
            partners.into_iter().for_each(|address| gossip.exchange_with(address));
        }
        let wait = shared.clock.next_multiple(period).min(liveness_due).since(shared.clock.now());
        is_woken = tokio::time::timeout(wait, shared.wake.notified()).await.is_ok();
    }
}

/// Sends the message to every known member.
pub(super) async fn send_to_all(shared: &MembershipInner, control: &Control) {
    let addresses: Vec<_> =
        shared.core.lock().view.addresses().map(|(_, address)| address).collect();
    for address in addresses {
        shared.gossip_socket.send_control(address, control).await;
    }
}

/// Gossips with seeds that are not live and searches for lost members, at first often and then
/// every few seconds. This reunites the parts of a partition that have forgotten each other.
async fn seek(shared: &MembershipInner, gossip: &Gossip) -> RunEnd {
    let mut backoff = Backoff::new(SEEK_FIRST, SEEK_MOST);
    let mut search = Search::default();
    loop {
        let (seeds, live) = {
            let core = shared.core.lock();
            let now = shared.clock.now();
            let live = core.view.link_statuses(now).filter(|status| status.live);
            (core.seeds.clone(), live.map(|status| status.address).collect::<Vec<_>>())
        };
        let exchange = |addresses: Vec<SocketAddr>| {
            let unknown = addresses.into_iter().filter(|address| !live.contains(address));
            unknown.for_each(|address| gossip.exchange_with(address));
        };
        exchange(shared.look_up_seeds(&seeds).await);
        if live.is_empty()
            && let Some(address) = shared.new_address().await
        {
            return RunEnd::Moved(address);
        }
        let random = shared.clock.now().as_micros().wrapping_mul(0x9E37_79B9_7F4A_7C15);
        let pause = tokio::time::timeout(backoff.next(random >> 32), shared.seek.notified());
        let searching = async {
            exchange(search.find_lost(shared).await);
            search.learn_tombstones(shared, &live).await;
        };
        let (woken, ()) = tokio::join!(pause, searching);
        if woken.is_ok() || search.is_undecided() {
            backoff.reset();
        }
    }
}

/// Returns an incarnation above all that are known. It must be stored before its first use.
pub(super) fn next_incarnation(
    heard: Incarnation,
    store: Option<&Arc<dyn IncarnationStore>>,
    unix_ms: u64,
) -> Incarnation {
    let disk = store.map(|store| store.highest()).unwrap_or_default();
    Incarnation(heard.0.max(disk.0).max(unix_ms).saturating_add(1))
}

pub(super) async fn store_incarnation(
    store: Option<&Arc<dyn IncarnationStore>>,
    incarnation: Incarnation,
) -> std::io::Result<()> {
    let Some(store) = store.cloned() else { return Ok(()) };
    files::call(Path::new("the file incarnation"), move || store.store(incarnation)).await
}

/// Gossip waits for the new incarnation, so a disk that hangs would keep the node out.
const STORE_TIME_MAX: Duration = Duration::from_secs(2);

async fn reincarnate(shared: &MembershipInner, above: Incarnation, why: &str) {
    let store = shared.config.incarnations.as_ref();
    let mine = shared.core.lock().me.replica.incarnation;
    let next = next_incarnation(above.max(mine), store, shared.clock.unix_ms());
    let stored = tokio::time::timeout(STORE_TIME_MAX, store_incarnation(store, next)).await;
    let stored = stored.unwrap_or_else(|_| Err(std::io::Error::other("the disk does not answer")));
    if let Err(error) = &stored {
        log::error!(%error, "cannot store the incarnation on disk");
    }
    log::warn!(from = %mine, to = %next, "{why}; taking a new incarnation");
    let mut core = shared.core.lock();
    core.me.replica.incarnation = next;
    core.me.since = shared.clock.now();
    core.not_stored = stored.err().map(|error| error.to_string());
    shared.gossip_socket.set_incarnation(next);
}
