//! Finds the starts that this node has missed: before it began, and while it was cut off.
//!
//! This node *meets* its peers when the members change, and every few seconds. It applies the
//! deletions of new peers, and compares all starts and copies with its own. `decisions` has the
//! rules.
//!
//! Invariant: a position has a start only if its client has the start's messages up to that number,
//! does not need them, or has received a gap. A client whose position lacks a start receives its
//! messages on any node. So joins wait for the first meeting.

mod decisions;

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use parking_lot::Mutex;
use tokio::sync::OnceCell;
use tokio::time::{sleep, timeout};
use waxwing_base::types::{Namespace, NodeName, Replica, Time};
use waxwing_membership::Member;
use waxwing_pubsub::history::copies::OLD_AFTER;
use waxwing_pubsub::history::{LogPart, Since, Start, StartInfo};

use self::decisions::{EndedStart, Knowledge, Treatment};
use super::catch_up::RETRY;
use super::codec::{Call, Read, Reply, ago};
use crate::HistoryService;
use crate::peers::is_healthy;
use crate::storing::notes::DAY_MS;
use crate::upkeep::UPKEEP_INTERVAL;

/// How long this node waits for members that don't answer.
const LEARN_MAX: Duration = Duration::from_secs(5);
/// Time between two meetings. If this node is frozen, a start can begin and end without a change of
/// its members.
const MEETING_INTERVAL: Duration = Duration::from_secs(10);

#[derive(Debug)]
pub(crate) struct Learning {
    /// When this node began.
    began: Time,
    /// Set once this node follows the logs of all members.
    learned: OnceCell<()>,
    /// Set if this node had no witnesses after its first meeting.
    began_alone: AtomicBool,
    /// Starts that ended before this time are old. A longer age does not bring their messages back.
    old_before: Mutex<Time>,
    /// The live peers whose notes this node has applied.
    met: Mutex<BTreeSet<Replica>>,
    /// See `lacks_deletions`.
    was_forgotten: AtomicBool,
}

impl Learning {
    pub(crate) fn new(began: Time) -> Self {
        let (learned, began_alone, old_before, met, was_forgotten) = Default::default();
        Self { began, learned, began_alone, old_before, met, was_forgotten }
    }
}

/// What the peers have answered about some starts.
#[derive(Debug, Default)]
pub(crate) struct PeerLogs {
    pub(crate) logs: Vec<(NodeName, LogPart)>,
    heard: HashMap<Start, StartInfo>,
    answered: BTreeSet<NodeName>,
}

impl PeerLogs {
    /// The highest generation that a peer knows, and the longest copy that has it.
    pub(crate) fn counting(&self, start: Start) -> (u64, Option<&(NodeName, LogPart)>) {
        let heard = self.heard.get(&start).map_or(0, |it| it.generation);
        (heard, self.longest(start, |generation| generation == heard))
    }

    /// Whether the start's own node has answered.
    pub(crate) fn has_running(&self, start: Start) -> bool {
        self.logs.iter().any(|(_, log)| log.start == start && log.generation.is_none())
    }

    fn longest(&self, start: Start, has: impl Fn(u64) -> bool) -> Option<&(NodeName, LogPart)> {
        let copies = self.logs.iter().filter(|(_, it)| it.start == start);
        copies.filter(|(_, it)| it.generation.is_some_and(&has)).max_by_key(|(_, it)| it.upto)
    }
}

impl HistoryService {
    /// Learns how far the logs of the members are, and which starts had ended before this node
    /// began. Concurrent calls share the work. Later calls return at once.
    pub(super) async fn learn_ended_starts(&self) {
        self.learning.learned.get_or_init(|| self.learn()).await;
    }

    /// Like `learn_ended_starts`, for a client's request, which waits only for a moment.
    pub(super) async fn until_learned(&self) {
        if !self.knows_all_starts() {
            let _ = timeout(self.confirm_limit(), self.learn_ended_starts()).await;
        }
    }

    /// Waits a moment until this node has met all live peers. Returns at once without history.
    pub async fn until_met(&self) {
        let meeting = async {
            self.learn_ended_starts().await;
            while !self.has_met_all() && !self.meet().await {
                sleep(RETRY).await;
            }
        };
        if self.registry.history().is_on() {
            let _ = timeout(self.confirm_limit(), Box::pin(meeting)).await;
        }
    }

    /// Whether the positions of this node have all starts.
    pub fn knows_all_starts(&self) -> bool {
        self.learning.learned.initialized()
    }

    /// Whether this node has applied the deletions that the peer knew when they met.
    pub(crate) fn has_notes_of(&self, peer: &Replica) -> bool {
        self.learning.met.lock().contains(peer)
    }

    /// The cluster has forgotten this node, which has kept its messages.
    pub(crate) fn request_all_notes(&self) {
        self.learning.met.lock().clear();
        self.learning.was_forgotten.store(true, Ordering::Relaxed);
    }

    /// Whether this node was forgotten, and has not applied the notes of all peers since. It
    /// answers no peer's read meanwhile.
    pub(crate) fn lacks_deletions(&self) -> bool {
        self.learning.was_forgotten.load(Ordering::Relaxed) && {
            let has_all = !self.learning.met.lock().is_empty() && self.has_met_all();
            self.learning.was_forgotten.store(!has_all, Ordering::Relaxed);
            !has_all && self.membership.members().live_peers().next().is_some()
        }
    }

    fn has_met_all(&self) -> bool {
        self.membership.members().live_peers().all(|it| self.has_notes_of(&it.replica()))
    }

    async fn learn(&self) {
        self.until_restored().await;
        let until = self.clock.now() + LEARN_MAX + self.membership.margin();
        while !self.follows_all().await && self.clock.now() < until {
            sleep(RETRY).await;
        }
        while !self.meet().await && !self.has_witnesses() && self.clock.now() < until {
            sleep(RETRY).await;
        }
        self.learning.began_alone.store(!self.has_witnesses(), Ordering::Relaxed);
    }

    /// Whether all members have sent a marker.
    async fn follows_all(&self) -> bool {
        if !self.membership.sees_expected() {
            return false;
        }
        self.links().sync().await;
        let members = self.membership.members();
        members.live_peers().all(|member| self.links().start_of(member).is_some())
    }

    /// Meets the peers when the members change, and at each `MEETING_INTERVAL`.
    pub(super) async fn follow_peers(&self) {
        let (mut members, mut live) = (self.membership.watch(), BTreeSet::new());
        let (mut due, mut day) = (Time::ZERO, self.now_ms() / DAY_MS);
        loop {
            if self.registry.history().is_on() {
                self.learn_ended_starts().await;
                let peers = self.membership.members().live_peers().map(Member::replica).collect();
                let has_changed = std::mem::replace(&mut live, peers) != live;
                // The notes of a peer also change when it forgets deletions.
                let is_same_day = std::mem::replace(&mut day, self.now_ms() / DAY_MS) == day;
                self.learning.met.lock().retain(|peer| is_same_day && live.contains(peer));
                self.clear_if_forgotten();
                let is_due = self.clock.now() >= due || self.lacks_deletions();
                if has_changed || !is_same_day || is_due || !self.has_witnesses() {
                    let has_all = self.meet().await;
                    due =
                        self.clock.now() + if has_all { MEETING_INTERVAL } else { Duration::ZERO };
                }
            }
            tokio::select! {
                changed = members.changed() => {
                    if changed.is_err() {
                        return;
                    }
                }
                () = self.clock.next_tick(UPKEEP_INTERVAL) => {}
            }
        }
    }

    /// Returns whether all live peers have answered with all their starts.
    async fn meet(&self) -> bool {
        let (members, links) = (self.membership.members(), self.links());
        // The markers show which starts of the peers have ended.
        if members.live_peers().any(|it| is_healthy(it) && links.start_of(it).is_none()) {
            links.sync().await;
        }
        // A peer may have gained witnesses since its last answer.
        let done =
            if self.has_witnesses() { self.learning.met.lock().clone() } else { BTreeSet::new() };
        let mut witnesses = Vec::new();
        let (peers, has_notes) = self
            .request_notes(&done, |peer, notes| {
                let is_ready = !notes.is_starting;
                witnesses.extend((is_ready && !notes.lacks_witnesses).then(|| peer.name.clone()));
                is_ready
            })
            .await;
        let answered = self.compare_starts().await;
        let count = peers.iter().filter(|peer| answered.contains(&peer.name)).count();
        self.count_witnesses(count, witnesses.iter().any(|name| answered.contains(name)));
        self.learning.met.lock().extend(peers);
        let is_known = |it: &Member| answered.contains(&it.name) && links.start_of(it).is_some();
        has_notes && members.live_peers().all(is_known)
    }

    /// Returns the peers that have answered.
    async fn compare_starts(&self) -> BTreeSet<NodeName> {
        let history = self.registry.history();
        let mut peers = self.peer_logs(Vec::new(), is_healthy).await;
        self.heard_starts().into_iter().for_each(|heard| heard.add_to(&mut peers.heard));
        let (live, own) = (self.live_origins(), history.start());
        let is_over = |(start, it): &(Start, StartInfo)| {
            *start != own
                && !self.overlap.follows(*start)
                && history.progress.lock().is_over(*start, &it.node, &live)
        };
        let ended: BTreeMap<_, _> =
            std::mem::take(&mut peers.heard).into_iter().filter(is_over).collect();
        if ended.is_empty() {
            return peers.answered;
        }
        let copies = self.peer_logs(ended.keys().copied().collect(), is_healthy).await;
        for (start, StartInfo { node, generation, ended_ago, .. }) in ended {
            if copies.has_running(start) {
                continue;
            }
            let counting = generation.max(copies.counting(start).0);
            let current = copies.longest(start, |it| it >= counting).map(|(_, log)| log);
            let best = current.or_else(|| Some(&copies.longest(start, |_| true)?.1));
            let ended_at = ago(self.clock.now(), ended_ago.unwrap_or_default());
            let held = history.copies.lock().log(start).map(|(log, _)| log.upto());
            let upto = best.map(|log| log.upto).or(held);
            let is_old = best.is_some_and(|log| log.is_old) || self.is_old(ended_at);
            self.note_start(start, &node, EndedStart { counting, upto, ended_at, is_old });
            if !self.knows_all_starts() && !live.contains(&node) {
                // The node may come back with later messages.
                history.progress.lock().doubt(&node);
            }
            if current.is_some() {
                history.copies.lock().set_found(start, counting);
            }
            // A database has one version of each log.
            let compare =
                || history.copies.lock().compare(start, current.map(|it| it.upto), &self.node);
            if let Some(version) = (!self.storing.is_shared()).then(compare).flatten() {
                self.announce_log_of(start, node, version, ended_at).await;
            }
        }
        &peers.answered & &copies.answered
    }

    /// Whether new positions may omit a start that ended at this time.
    fn is_old(&self, ended_at: Time) -> bool {
        let longest = self.registry.history().rules.read().now().longest_age();
        let limit = longest.map(|longest| ago(self.clock.now(), longest + OLD_AFTER));
        let mut old_before = self.learning.old_before.lock();
        *old_before = limit.unwrap_or_default().max(*old_before);
        limit.is_some() && ended_at <= *old_before
    }

    /// Lists the start, and lets the subscribers read what they may lack of it.
    fn note_start(&self, start: Start, node: &Arc<str>, ended: EndedStart) {
        let history = self.registry.history();
        let progress = || history.progress.lock();
        let (is_followed, is_forgotten) = {
            let progress = progress();
            (progress.has_ended(start).is_some(), progress.has_forgotten(start, node))
        };
        let knowledge = Knowledge {
            has_positions: self.knows_all_starts(),
            is_followed,
            is_forgotten,
            is_listed: self.listed_generation(start) > 0,
            would_be_listed: start < history.start()
                && !self.learning.began_alone.load(Ordering::Relaxed),
            began: self.learning.began,
        };
        if ended.counting > 0 && !ended.is_old {
            history.copies.lock().set_elsewhere(start, node, ended.ended_at);
        }
        history.copies.lock().hear(start, ended.counting);
        match decisions::treat(ended, knowledge) {
            Treatment::Ignore => return,
            Treatment::Skip(upto) => return progress().learn(start, node, upto, ended.ended_at),
            Treatment::ReadAll(late) => progress().learn_late(start, node, late),
            Treatment::ReadEnd(upto) => progress().find_end(start, upto),
        }
        if progress().has_ended(start) == Some(false) {
            self.note_doubt();
        }
    }

    /// Reads how far the peers have the logs of these starts, and which starts they know.
    pub(crate) async fn peer_logs(
        &self,
        ended: Vec<Start>,
        is_awaited: fn(&Member) -> bool,
    ) -> PeerLogs {
        // The answer for any topic shows how far a log is.
        let any = self.hasher.topic(&Namespace::default(), "any", usize::MAX);
        let topics = any.ok().filter(|_| !ended.is_empty()).map(|any| (any, Since::Last(1)));
        let call = Call::Read(Read { topics: Vec::from_iter(topics), ended, bytes_max: 1 });
        let mut all = PeerLogs::default();
        for (peer, reply) in self.call_awaited(&call, self.answer_limit(), is_awaited).await {
            if let Ok(Reply::Read { topics, heard }) = reply {
                all.logs.extend(topics.into_iter().flatten().map(|log| (peer.clone(), log)));
                heard.into_iter().for_each(|heard| heard.add_to(&mut all.heard));
                all.answered.insert(peer);
            }
        }
        all
    }

    /// Announces to all nodes the last number and the generation of a log from a store.
    pub(crate) async fn announce_log_of(
        &self,
        start: Start,
        node: Arc<str>,
        (upto, generation): (u64, u64),
        ended_at: Time,
    ) {
        self.on_restored(start, &node, upto, ended_at, generation);
        let call = Call::Restored { start, node, upto, ended_at, generation };
        self.call_all(&call, self.answer_limit()).await;
    }

    pub(crate) fn on_restored(
        &self,
        start: Start,
        node: &Arc<str>,
        upto: u64,
        ended_at: Time,
        generation: u64,
    ) {
        let history = self.registry.history();
        history.turn_on();
        if start == history.start() {
            return;
        }
        history.copies.lock().set_found(start, generation);
        // The restored messages have missed the stamps that supersede them.
        self.latest.begin_again();
        let (counting, is_old) = (generation.max(1), self.is_old(ended_at));
        self.note_start(start, node, EndedStart { counting, upto: Some(upto), ended_at, is_old });
        self.read_again();
    }
}
