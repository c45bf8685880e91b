//! Groups: each message of a topic goes to one member in the cluster.
//!
//! Each node announces its members and their load with its interest. The publisher's node cuts a
//! batch into *shares*, and sends each one to a node whose members have the lowest load, in turns.
//! That node chooses the member (`table`). It passes the share on if its members have left or
//! become busy meanwhile.
//!
//! Invariant: a share is never copied. It moves until a client takes it, or a member has a gap.

mod calls;
pub(super) mod codec;
mod members;
mod table;
#[cfg(test)]
mod tests;

use std::sync::atomic::{AtomicBool, AtomicU32, Ordering};
use std::sync::{Arc, Weak};

use bytes::Bytes;
use parking_lot::{Mutex, RwLock};
use smallvec::SmallVec;
use tokio::sync::Notify;
use waxwing_base::types::topic::TOPIC_LEN_CEILING;
use waxwing_base::types::{Namespace, Pattern, Time, Topic, TopicHasher};
use waxwing_pubsub::batch::Head;
use waxwing_pubsub::groups::{Load, exact_pattern, gap_topic};
use waxwing_pubsub::interest::LocalInterest;
use waxwing_pubsub::mailbox::PushOutcome;
use waxwing_pubsub::once::KeyUse;
use waxwing_pubsub::{Batch, Gap, GapReason, Mailbox, Messages, OnceKey, Origin, Registry};
use waxwing_runtime::supervise::Clock;

use super::Published;
use super::peer::PeerState;
use super::peers::Peers;
pub use calls::{Inbox, REPLY_TO, ReplyAddress, TIMEOUT};
pub use table::{GroupReport, GroupTotals};
use table::{Groups, Loss};

/// A member exceeds its credit by one share at most.
const SHARE_MESSAGES_MAX: usize = 128;
/// After this many links, a share stays with any member of its node.
const HOPS_TO_BALANCE: u32 = 2;
/// After this many links, a share without a member becomes a gap.
const HOPS_MAX: u32 = 16;

/// A loss in more than this many subscriptions is reported to all members of the group.
const GAP_PATTERNS_MAX: usize = 16;

/// Receives the effects of groups that go to neither a mailbox nor a send queue.
pub(super) trait GroupEffects: Send + Sync {
    /// Sends this node's interest up to `version`.
    fn interest_changed(&self, version: u64);
    /// Sends a gap to the group's members on other instances.
    fn relay_loss(&self, namespace: &Namespace, group: &Arc<str>);
}

/// The parts of a node that groups use.
#[derive(Debug)]
pub(super) struct GroupDeps {
    pub(super) origin: Arc<Origin>,
    pub(super) hasher: TopicHasher,
    pub(super) registry: Arc<Registry>,
    pub(super) interest: Arc<Mutex<LocalInterest>>,
    pub(super) peers: Arc<Peers>,
    pub(super) effects: Weak<dyn GroupEffects>,
    pub(super) clock: Clock,
}

/// Holds this node's members, and chooses the node for each share.
#[derive(Debug)]
pub(super) struct GroupRouter {
    deps: GroupDeps,
    table: RwLock<Groups>,
    has_members: AtomicBool,
    joined: Notify,
    /// Whose turn it is, by the hash of group and topic. The second counter is for shares that move.
    turns: [[AtomicU32; 2]; 32],
    inboxes: calls::Inboxes,
}

/// Messages for one member.
#[derive(Debug, Clone)]
pub(super) struct Share {
    group: Arc<str>,
    batch: Arc<Batch>,
    /// Number of links that the share has passed.
    hops: u32,
    /// When the caller of a request gives up.
    deadline: Option<Time>,
}

impl Share {
    pub(super) fn until(self, deadline: Option<Time>) -> Self {
        Self { deadline, ..self }
    }

    fn has_expired(&self, now: Time) -> bool {
        self.deadline.is_some_and(|deadline| deadline <= now)
    }

    /// Updates a request's time-out header, and resets the hops. `None` if the request has expired.
    fn after_waiting(self, now: Time) -> Option<Self> {
        let batch = match self.deadline {
            Some(_) if self.has_expired(now) => return None,
            Some(deadline) => codec::with_timeout(&self.batch, Some(deadline.since(now))),
            None => self.batch,
        };
        Some(Self { batch, hops: 0, ..self })
    }
}

/// A link has lost shares, or a peer has called `report_loss`.
#[derive(Debug)]
pub(super) struct GroupGap {
    pub(super) namespace: Namespace,
    pub(super) group: Arc<str>,
    /// Empty for all topics.
    pub(super) glob: Bytes,
    /// The number of messages that the link has lost.
    pub(super) missing: Option<u64>,
}

/// A publish or a request, for the groups of its topic.
#[derive(Debug)]
pub(super) struct ForGroups {
    pub(super) messages: Messages,
    pub(super) served: Served,
    pub(super) deadline: Option<Time>,
}

/// The groups to which another instance has given the messages of a publish.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Served {
    None,
    These(Arc<[Arc<str>]>),
    /// Any group may have them, so the groups of this instance receive a gap instead.
    Unknown,
}

/// The members of one node that have the same group and rank.
struct Candidate {
    group: Arc<str>,
    rank: Rank,
    members: u32,
    target: Target,
}

/// The lowest one receives the share.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Rank {
    Member(Load),
    Leaving,
    /// The share waits for the peer's link.
    Unlinked,
}

enum Target {
    Here,
    Peer(Arc<PeerState>),
}

type Candidates = SmallVec<Candidate, 8>;

impl Candidate {
    const fn is_here(&self) -> bool {
        matches!(self.target, Target::Here)
    }

    fn order(&self) -> (&str, Rank, bool, u64) {
        let id = match &self.target {
            Target::Here => 0,
            Target::Peer(peer) => peer.number.into(),
        };
        (&self.group, self.rank, !self.is_here(), id)
    }
}

/// Those with the lowest rank, of the sorted candidates of one group.
fn best(candidates: &[Candidate]) -> &[Candidate] {
    candidates.chunk_by(|a, b| a.rank == b.rank).next().unwrap_or_default()
}

/// Hashes a name with a seed. All nodes compute the same number.
fn mix(seed: u64, name: &str) -> u64 {
    let step =
        |hash: u64, byte| ((hash ^ u64::from(byte)).wrapping_mul(0x100_0000_01b3)).rotate_left(23);
    name.bytes().chain([0; 2]).fold(seed, step)
}

impl GroupRouter {
    pub(super) fn new(deps: GroupDeps) -> Self {
        Self {
            deps,
            table: RwLock::default(),
            has_members: AtomicBool::new(false),
            joined: Notify::new(),
            turns: Default::default(),
            inboxes: calls::Inboxes::default(),
        }
    }

    #[inline]
    pub(super) fn has_groups(&self) -> bool {
        self.has_members.load(Ordering::Acquire) || self.deps.peers.topics.has_groups()
    }

    /// Sorted by group and rank, with this node's members first.
    fn candidates(&self, topic: &Topic, group: Option<&str>) -> Candidates {
        let mut all = Candidates::new();
        self.table.read().ranks(topic).for_each(|(group, rank)| {
            match all.iter_mut().find(|it| it.rank == rank && it.group == *group) {
                Some(equal) => equal.members += 1,
                None => all.push(Candidate {
                    group: group.clone(),
                    rank,
                    members: 1,
                    target: Target::Here,
                }),
            }
        });
        for peer in self.deps.peers.read().iter().filter(|_| self.deps.peers.topics.has_groups()) {
            all.extend(peer.interest.read().members(topic).map(|count| Candidate {
                group: count.group.clone(),
                rank: if peer.is_linked() { Rank::Member(count.load) } else { Rank::Unlinked },
                members: count.members,
                target: Target::Peer(peer.clone()),
            }));
        }
        all.retain(|it| group.is_none_or(|group| *it.group == *group));
        all.sort_unstable_by(|a, b| a.order().cmp(&b.order()));
        all
    }

    /// The groups of a topic, with their members in the cluster and their messages on this node.
    /// Also returns the number of members on this node.
    pub(super) fn reports_of(&self, topic: &Topic) -> (Vec<(Arc<str>, GroupReport)>, u64) {
        if !self.has_groups() {
            return (Vec::new(), 0);
        }
        let mut local = self.table.read().reports(Some(topic), self.deps.clock.now());
        let here = local.values().map(|report| report.members).sum();
        let mut all = self.candidates(topic, None);
        all.retain(|it| it.rank != Rank::Unlinked);
        let report = |equal: &[Candidate]| {
            let key = (topic.namespace().clone(), equal[0].group.clone());
            let members = equal.iter().map(|it| u64::from(it.members)).sum();
            (key.1.clone(), GroupReport { members, ..local.remove(&key).unwrap_or_default() })
        };
        (all.chunk_by(|a, b| a.group == b.group).map(report).collect(), here)
    }

    /// The groups to which a publish on this node goes.
    pub(super) fn names_of(&self, topic: &Topic) -> Vec<Arc<str>> {
        let all = if self.has_groups() { self.candidates(topic, None) } else { Candidates::new() };
        all.chunk_by(|a, b| a.group == b.group).map(|equal| equal[0].group.clone()).collect()
    }

    pub(super) fn totals(&self) -> GroupTotals {
        self.table.read().totals(self.deps.clock.now())
    }

    /// Whether a group receives the topic.
    pub(super) fn has_group_for(&self, topic: &Topic) -> bool {
        topic.is_text() && !self.candidates(topic, None).is_empty()
    }

    /// Sends this node's messages to each group of their topic. A group counts as one subscription.
    pub(super) fn publish(
        &self,
        head: &Head,
        publish: &ForGroups,
        published: &mut Published,
        now: Time,
    ) {
        self.publish_to(&self.candidates(&head.topic, None), head, publish, published, now);
    }

    fn publish_to(
        &self,
        candidates: &[Candidate],
        head: &Head,
        ForGroups { messages, served, deadline }: &ForGroups,
        published: &mut Published,
        now: Time,
    ) {
        // A service can pass on the headers of a request. Clients must not skip such a message.
        let names_timeout =
            |fields: &[u8]| fields.windows(TIMEOUT.len()).any(|it| it == TIMEOUT.as_bytes());
        let has_false_timeout = deadline.is_none() && messages.iter().any(|it| names_timeout(it.1));
        for group in candidates.chunk_by(|a, b| a.group == b.group) {
            match served {
                Served::These(names) if names.contains(&group[0].group) => continue,
                Served::Unknown => {
                    self.report_loss_in_instance(&loss_in(&group[0].group, &head.topic));
                    continue;
                }
                Served::None | Served::These(_) => {}
            }
            published.subscriptions += u64::from(group[0].rank != Rank::Unlinked);
            let members: usize = best(group).iter().map(|it| it.members as usize).sum();
            let size = messages.len().div_ceil(members).clamp(1, SHARE_MESSAGES_MAX);
            let parts = if messages.once.is_some() || size == messages.len() {
                vec![messages.clone()]
            } else {
                messages.split(&vec![size; messages.len().div_ceil(size)])
            };
            for (part, first) in parts.into_iter().zip((head.first..).step_by(size)) {
                let (key, head) =
                    (part.once, Head { first, count: part.len() as u32, ..head.clone() });
                let mut batch = Arc::new(Batch::local(head, part, self.deps.origin.clone()));
                if has_false_timeout {
                    batch = codec::with_timeout(&batch, None);
                }
                self.deps.registry.count_share(&batch);
                let share =
                    Share { group: group[0].group.clone(), batch, hops: 0, deadline: *deadline };
                let pushed = match key {
                    Some(key) => self.push_keyed(&share, key, group, now),
                    None => self.push_in_turn(&share, best(group), false, now),
                };
                let slow = pushed.unwrap_or_else(|Gone| self.move_share(&share, now));
                published.slow = slow.or(published.slow.take());
            }
        }
    }

    /// All repeats of a publish go to the same node, which drops them.
    fn push_keyed(&self, share: &Share, key: OnceKey, group: &[Candidate], now: Time) -> Pushed {
        let weight = |candidate: &&Candidate| {
            let name = match &candidate.target {
                Target::Here => &self.deps.origin.name,
                Target::Peer(peer) => &peer.origin,
            };
            (candidate.rank < Rank::Leaving, mix(key.bits(), name))
        };
        match &group.iter().max_by_key(weight).ok_or(Gone)?.target {
            Target::Here => Ok(self.receive_share(share, now)),
            Target::Peer(peer) => self.push_to_peer(peer, share, Some(key), now),
        }
    }

    /// Returns a mailbox that publishers should wait for.
    pub(super) fn receive_share(&self, share: &Share, now: Time) -> Option<Arc<Mailbox>> {
        if let Some(used) = share.batch.key_use() {
            let (topic, namespace) = (share.batch.topic(), share.batch.topic().namespace());
            let key = used.key.scoped(&self.gap_topic(namespace, &share.group, &[])?, None);
            let mut keys = self.deps.registry.keys();
            if keys.get(namespace, key, used.time_ms).is_some() {
                return None;
            }
            keys.insert(namespace, KeyUse { key, ..used });
            drop(keys);
            // The key has chosen this node, whatever its number of members.
            let all = self.candidates(topic, Some(&share.group));
            if let Ok(slow) = self.push_in_turn(share, best(&all), false, now) {
                return slow;
            }
        }
        self.move_share(share, now)
    }

    /// Gives the share to a member of this node, unless a peer has a better one.
    fn move_share(&self, share: &Share, now: Time) -> Option<Arc<Mailbox>> {
        let mut all = self.candidates(share.batch.topic(), Some(&share.group));
        all.retain(|candidate| match &candidate.target {
            Target::Here => true,
            Target::Peer(peer) => share.hops < HOPS_MAX && peer.send_queue.read().is_some(),
        });
        if share.hops >= HOPS_TO_BALANCE {
            all.sort_by_key(|candidate| !candidate.is_here());
        }
        for equal in all.chunk_by(|a, b| (a.rank, a.is_here()) == (b.rank, b.is_here())) {
            // A member can close at any moment.
            for _ in equal {
                if let Ok(slow) = self.push_in_turn(share, equal, true, now) {
                    return slow;
                }
            }
        }
        self.report_loss(&loss_in(&share.group, share.batch.topic()));
        None
    }

    fn push_in_turn(
        &self,
        share: &Share,
        equal: &[Candidate],
        has_moved: bool,
        now: Time,
    ) -> Pushed {
        let hash = mix(share.batch.topic().hash64(), &share.group);
        let turns = &self.turns[hash as usize % self.turns.len()];
        let members: u64 = equal.iter().map(|it| u64::from(it.members)).sum();
        let turn = turns[usize::from(has_moved)].fetch_add(1, Ordering::Relaxed);
        // Steps of the golden ratio spread evenly, even if topics or groups share the counter.
        let turn = turn.wrapping_mul(0x9E37_79B9).wrapping_add((hash >> 32) as u32);
        let (place, mut end) = ((u128::from(turn) * u128::from(members)) >> 32, 0);
        let chosen = equal.iter().find(|candidate| {
            end += u128::from(candidate.members);
            place < end
        });
        match &chosen.ok_or(Gone)?.target {
            Target::Peer(peer) => self.push_to_peer(peer, share, None, now),
            Target::Here => {
                let (pushed, mailbox) = self.table.write().offer(share, now).ok_or(Gone)?;
                if mailbox.is_almost_full() {
                    self.change_table(|it, announce, now| {
                        it.update_load(mailbox.id(), announce, now)
                    });
                }
                result_of(pushed, &mailbox)
            }
        }
    }

    fn push_to_peer(
        &self,
        peer: &PeerState,
        share: &Share,
        key: Option<OnceKey>,
        now: Time,
    ) -> Pushed {
        let (namespace, glob) =
            (share.batch.topic().namespace(), exact_pattern(share.batch.topic()).glob);
        let topic = self.gap_topic(namespace, &share.group, &glob).ok_or(Gone)?;
        let (pushed, send_queue) =
            self.push_item(peer, topic, share.batch.count(), codec::share(share, key, now), now)?;
        result_of(pushed, &send_queue)
    }

    /// Queues an encoded item. If the queue drops it, the peer receives a gap for `topic`.
    fn push_item(
        &self,
        peer: &PeerState,
        topic: Topic,
        count: u32,
        item: Bytes,
        now: Time,
    ) -> Result<(PushOutcome, Arc<Mailbox>), Gone> {
        let head = Head { topic, first: 0, count, time_ms: 0, exclude: None, ticket: 0 };
        let carrier = Arc::new(Batch::ready_made(head, self.deps.origin.name.clone(), item));
        carrier.link(|carrier| carrier.grpc().clone());
        let send_queue = peer.send_queue.read().clone().ok_or(Gone)?;
        Ok((send_queue.push(&carrier, now), send_queue))
    }

    /// A glob that is too long stands for all topics.
    fn gap_topic(&self, namespace: &Namespace, group: &str, glob: &[u8]) -> Option<Topic> {
        [glob, &[]].into_iter().find_map(|glob| {
            let (namespace, name) = gap_topic(namespace, group, glob);
            self.deps.hasher.binary_topic(&namespace, &name, TOPIC_LEN_CEILING).ok()
        })
    }

    /// Sends a possible gap to the members that it concerns, also on another instance.
    fn report_loss(&self, loss: &Loss) {
        if let Some(effects) = self.deps.effects.upgrade() {
            effects.relay_loss(&loss.namespace, &loss.group);
        }
        self.report_loss_in_instance(loss);
    }

    /// Another instance has called `report_loss`.
    pub(super) fn report_relayed_loss(&self, namespace: Namespace, group: Arc<str>) {
        let loss = Loss { namespace, group, patterns: Vec::new() };
        self.table.read().report_gap(&loss, &Gap::possible(None, GapReason::MemberLost));
    }

    fn report_loss_in_instance(&self, loss: &Loss) {
        let gap = Gap::possible(None, GapReason::MemberLost);
        self.table.read().report_gap(loss, &gap);
        let globs: Vec<&[u8]> = match loss.patterns.len() {
            1..=GAP_PATTERNS_MAX => loss.patterns.iter().map(|it| &it.glob[..]).collect(),
            _ => vec![&[]],
        };
        for topic in globs.iter().filter_map(|it| self.gap_topic(&loss.namespace, &loss.group, it))
        {
            for peer in self.deps.peers.all().iter() {
                let Some(queue) = peer.send_queue.read().clone() else { continue };
                queue.push_gap(Gap { topics: vec![topic.clone()], ..gap.clone() });
            }
        }
    }

    pub(super) fn receive_gap(&self, origin: &Arc<str>, gap: GroupGap) {
        let GroupGap { namespace, group, glob, missing } = gap;
        let pattern = Pattern { namespace: namespace.clone(), glob: glob[..].into() };
        let patterns = Vec::from_iter((!glob.is_empty()).then_some(pattern));
        let gap = match missing {
            None => Gap::possible(None, GapReason::MemberLost),
            // Without the topic, the number could go to a member that has lost nothing.
            Some(_) if glob.is_empty() => Gap::possible(Some(origin.clone()), GapReason::Link),
            Some(missing) => crate::codec::gap_of(None, missing, true, origin),
        };
        let loss = Loss { namespace, group, patterns };
        let is_reported = self.table.read().report_gap(&loss, &gap);
        if !is_reported && missing.is_some() && !loss.group.is_empty() {
            self.report_loss(&loss);
        }
    }

    /// Another instance has stored messages of the topic, which reach no group of this one.
    pub(super) fn report_gap_in(&self, topic: &Topic) {
        self.table.read().report_gap_in(topic, &Gap::possible(None, GapReason::MemberLost));
    }
}

fn loss_in(group: &Arc<str>, topic: &Topic) -> Loss {
    let patterns = vec![exact_pattern(topic)];
    Loss { namespace: topic.namespace().clone(), group: group.clone(), patterns }
}

/// The member or the peer's queue has closed, and has not taken the share.
struct Gone;

/// `Ok` has the mailbox if publishers should wait for it.
type Pushed = Result<Option<Arc<Mailbox>>, Gone>;

fn result_of(pushed: PushOutcome, mailbox: &Arc<Mailbox>) -> Pushed {
    match pushed {
        PushOutcome::Closed => Err(Gone),
        pushed => Ok((pushed == PushOutcome::Slow).then(|| mailbox.clone())),
    }
}
