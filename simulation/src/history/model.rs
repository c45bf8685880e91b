//! What the clients of one topic did and saw, and whether the manual allows it.
//!
//! The model knows publishes, answers, deletions, and when nodes had troubles. It knows no starts,
//! logs or positions. A message is its index in `TopicModel::messages`, and times are milliseconds.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::RangeInclusive;

use super::plan::{HistoryPlan, Kind, SHORT, SMALL_LIMIT, TopicPlan};

/// A subscriber waits 8 s for a silent node, and its node then reads for 30 s.
const AFTER_SILENCE_MS: u64 = 40_000;
/// The clock of a paused node runs on. After this time it takes the others for down, as in a
/// partition.
const DOWN_AFTER_MS: u64 = 3_500;
/// A page of a replay has about ten messages if the mailbox is small.
const MESSAGES_PER_EXCHANGE_MIN: usize = 3;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum TroubleKind {
    /// One node is killed or drained.
    Away,
    Paused,
    Isolated,
    /// Some nodes reach each other only in one direction.
    OneWay,
    /// All nodes stop, and start together.
    Outage,
    /// A log and its copy can be missing together.
    Double,
}

/// A fault, from its beginning until the cluster has recovered.
#[derive(Debug, Clone)]
pub(super) struct Trouble {
    pub(super) kind: TroubleKind,
    pub(super) nodes: Vec<usize>,
    pub(super) time: RangeInclusive<u64>,
}

#[derive(Debug, Default)]
pub(super) struct Message {
    pub(super) begun: u64,
    /// The node of each attempt.
    pub(super) nodes: Vec<usize>,
    /// When an answer first promised that the message survives, and the id in that answer.
    pub(super) confirmed: Option<(u64, String)>,
    pub(super) is_copied: bool,
    /// The only attempt had two copies, and no `unknown`.
    pub(super) is_ordered: bool,
    /// An attempt after the confirmation was not answered as `repeated`.
    pub(super) is_published_again: bool,
    pub(super) may_be_deleted: bool,
    pub(super) deleted: Option<u64>,
}

/// An answer with `recovered: false`, or a gap.
#[derive(Debug, Clone)]
pub(super) struct Loss {
    pub(super) reason: String,
    /// The client has learned of all losses before this time. 0 for a client without a position.
    pub(super) since: u64,
    /// From the request until the report.
    pub(super) time: RangeInclusive<u64>,
}

#[derive(Debug, Clone)]
pub(super) enum Event {
    Joined,
    Message(usize),
    Loss(Loss),
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum ReadKind {
    All,
    /// `All`, after the cluster has been quiet for longer than values age.
    Final,
    /// What a new subscriber receives from a topic with `latest`.
    Value,
    /// All messages through a subscription, in so many exchanges.
    Replay(usize),
}

#[derive(Debug)]
pub(super) struct Read {
    pub(super) kind: ReadKind,
    pub(super) node: usize,
    pub(super) time: RangeInclusive<u64>,
    pub(super) messages: Vec<usize>,
    pub(super) loss: Option<String>,
}

#[derive(Debug, Default)]
pub(super) struct TopicModel {
    pub(super) messages: Vec<Message>,
    /// What each subscriber received over all its connections.
    pub(super) streams: BTreeMap<usize, Vec<(u64, Event)>>,
    pub(super) reads: Vec<Read>,
}

/// Judges one topic.
pub(super) struct Judge<'a> {
    pub(super) plan: &'a HistoryPlan,
    pub(super) topic: &'a TopicPlan,
    pub(super) model: &'a TopicModel,
    pub(super) troubles: &'a [Trouble],
}

impl Message {
    fn is_confirmed_at(&self, time: u64) -> bool {
        self.confirmed.as_ref().is_some_and(|(at, _)| *at < time)
    }
}

impl Judge<'_> {
    /// The first violation of each stream and read.
    pub(super) fn violations(&self) -> Vec<String> {
        let name = &self.topic.name;
        let streams = self.model.streams.iter().filter_map(|(subscriber, events)| {
            let error = self.check_stream(events).and_then(|()| self.check_end(events)).err()?;
            Some(format!("{name}, subscriber {subscriber}: {error}"))
        });
        let reads = self.model.reads.iter().filter_map(|read| {
            let (error, Read { kind, node, time, .. }) = (self.check_read(read).err()?, read);
            Some(format!("{name}, {kind:?} from n{node} at {time:?}: {error}"))
        });
        // Other nodes may lack a key, and readers then drop the repeat.
        let has_all_keys = self.topic.is_stored && self.plan.nodes == 1;
        let again = self.model.messages.iter().position(|it| has_all_keys && it.is_published_again);
        let again = again.map(|it| format!("{name}: forgot the key of {}", self.describe(it)));
        streams.chain(reads).chain(again).collect()
    }

    pub(super) fn has_all_arrived(&self) -> bool {
        self.model.streams.values().all(|events| self.check_end(events).is_ok())
    }

    fn describe(&self, number: usize) -> String {
        let Message { begun, nodes, confirmed, .. } = &self.model.messages[number];
        format!("{number} (begun at {begun} on {nodes:?}, confirmed: {confirmed:?})")
    }

    fn during(&self, time: RangeInclusive<u64>) -> impl Iterator<Item = &Trouble> {
        let overlaps =
            move |it: &&Trouble| it.time.start() <= time.end() && time.start() <= it.time.end();
        self.troubles.iter().filter(overlaps)
    }

    fn has(&self, kind: TroubleKind, time: RangeInclusive<u64>) -> bool {
        self.during(time).any(|it| it.kind == kind)
    }

    /// Whether all clients must see the first message before the second one.
    fn precedes(&self, first: usize, second: usize) -> bool {
        let [first, second] = [first, second].map(|it| &self.model.messages[it]);
        let hides_first = |it: &Trouble| match it.kind {
            TroubleKind::Away | TroubleKind::Outage => false,
            TroubleKind::OneWay => true,
            TroubleKind::Paused | TroubleKind::Isolated | TroubleKind::Double => {
                first.nodes.iter().chain(&second.nodes).any(|node| it.nodes.contains(node))
            }
        };
        first.is_ordered
            && first.is_confirmed_at(second.begun)
            && !self
                .during(first.begun..=first.begun)
                .chain(self.during(second.begun..=second.begun))
                .any(hides_first)
    }

    fn check_reason(&self, Loss { reason, since, time }: &Loss) -> Result<(), String> {
        use TroubleKind::{Away, Double, Isolated, OneWay, Outage, Paused};
        let (from, at) = (*time.start(), *time.end());
        let recently = || from.saturating_sub(AFTER_SILENCE_MS)..=at;
        let is_silent = [Paused, Isolated, OneWay, Double].iter().any(|it| self.has(*it, recently()))
                || self.has(Outage, time.clone())
                // A lone node can't tell a kill from a cut, behind which the other one stores.
                || self.plan.nodes == 2 && self.topic.is_stored && self.has(Away, time.clone());
        // Stored messages return with their nodes, but a position from that time has passed them.
        let away = if self.topic.is_stored && *since == 0 { from..=at } else { *since..=at };
        let is_gone = self.has(Double, away.clone())
            || self.has(Outage, if self.topic.is_stored { time.clone() } else { away.clone() })
            // A full node has dropped its spare copy.
            || self.plan.has_small_limit && [Away, Paused, Isolated].iter().any(|it| self.has(*it, away.clone()));
        let is_true = match &reason[..] {
            "evicted" => self.topic.may_evict || *since > 0 && self.has(Double, away),
            "SLOW_SUBSCRIBER" => self.topic.may_evict && self.plan.has_small_mailboxes,
            "no_answer" => is_silent || is_gone,
            "LINK" => is_silent || self.topic.may_evict,
            "unknown_start" | "MEMBER_LOST" => is_gone,
            _ => false,
        };
        is_true
            .then_some(())
            .ok_or_else(|| format!("false reason {reason} at {time:?} since {since}"))
    }

    /// The confirmed messages that a subscriber needs, apart from those that a loss covers.
    fn needed(&self, since: u64) -> impl Iterator<Item = usize> {
        let is_needed =
            move |it: &Message| it.begun > since && it.confirmed.is_some() && !it.may_be_deleted;
        let all = self.model.messages.iter().enumerate();
        all.filter(move |(_, it)| is_needed(it)).map(|(number, _)| number)
    }

    fn check_stream(&self, events: &[(u64, Event)]) -> Result<(), String> {
        // A client loads the current state after a loss, so the checks begin again.
        let (mut since, mut received) = (u64::MAX, BTreeSet::<usize>::new());
        for (at, event) in events {
            match event {
                Event::Joined => since = *at,
                Event::Loss(loss) => {
                    self.check_reason(loss)?;
                    since = *at;
                    // The loss may include the keys. A new position omits a start that is late.
                    let is_late = matches!(&loss.reason[..], "unknown_start" | "MEMBER_LOST");
                    received.retain(|it| !is_late && self.model.messages[*it].nodes.len() == 1);
                }
                Event::Message(number) if !received.insert(*number) => {
                    // Not all nodes know a key during its deletion, or during a partition.
                    let Message { begun, nodes, may_be_deleted, deleted, is_copied, .. } =
                        &self.model.messages[*number];
                    let is_leaving = *may_be_deleted && deleted.is_none_or(|deleted| deleted > *at);
                    let is_cut = |it: &Trouble| match it.kind {
                        TroubleKind::Paused => {
                            let is_apart =
                                it.time.contains(at) || self.has(TroubleKind::Double, *at..=*at);
                            is_apart && it.time.start() + DOWN_AFTER_MS < *at.min(it.time.end())
                        }
                        // The first node was alone, and was killed before the other one returned.
                        TroubleKind::Double => !is_copied && it.time.contains(begun),
                        kind => matches!(kind, TroubleKind::Isolated | TroubleKind::OneWay),
                    };
                    if nodes.len() == 1 || !(is_leaving || self.during(*begun..=*at).any(is_cut)) {
                        return Err(format!("repeat of {} at {at}", self.describe(*number)));
                    }
                }
                Event::Message(number) => {
                    let is_skipped =
                        |it: &usize| !received.contains(it) && self.precedes(*it, *number);
                    if let Some(skipped) = self.needed(since).find(is_skipped) {
                        let is_late = |(_, it): &(u64, Event)| matches!(it, Event::Message(it) if *it == skipped);
                        let what =
                            if events.iter().any(is_late) { "wrong order" } else { "silent loss" };
                        let [number, skipped] = [*number, skipped].map(|it| self.describe(it));
                        return Err(format!("{what}: {number} at {at} without {skipped}"));
                    }
                }
            }
        }
        Ok(())
    }

    fn check_end(&self, events: &[(u64, Event)]) -> Result<(), String> {
        let (mut since, mut received) = (None, BTreeSet::new());
        for (at, event) in events {
            match event {
                Event::Message(number) => _ = received.insert(*number),
                Event::Joined | Event::Loss(_) => since = Some(*at),
            }
        }
        let lost = self.needed(since.ok_or("never subscribed")?).find(|it| !received.contains(it));
        lost.map_or(Ok(()), |it| Err(format!("silent loss of {}", self.describe(it))))
    }

    fn check_read(&self, read: &Read) -> Result<(), String> {
        let Read { kind, time, messages, loss, .. } = read;
        for (index, number) in messages.iter().enumerate() {
            if self.model.messages[*number].deleted.is_some_and(|at| at < *time.start()) {
                return Err(format!("deleted message {}", self.describe(*number)));
            }
            for later in &messages[index + 1..] {
                // Without its first batch, a message has the place of its repeat.
                let has_place = loss.is_none() && !self.model.messages[*later].may_be_deleted;
                if later == number || has_place && self.precedes(*later, *number) {
                    return Err(format!("{number} is in front of {}", self.describe(*later)));
                }
            }
        }
        if let Some(reason) = loss {
            return self.check_reason(&Loss {
                reason: reason.clone(),
                since: 0,
                time: time.clone(),
            });
        }
        // A node can't know what the other side of a partition confirms.
        let troubles = || self.during(time.clone());
        let is_known = |it: &Message| {
            let is_cut =
                |it: &&Trouble| it.kind != TroubleKind::Away && it.nodes.contains(&read.node);
            let cut = troubles().filter(is_cut).map(|it| *it.time.start());
            it.is_confirmed_at(cut.fold(*time.start(), u64::min))
                && (it.is_copied || troubles().next().is_none())
        };
        let all = self.model.messages.iter().enumerate();
        let known: Vec<usize> = all.filter(|(_, it)| is_known(it)).map(|(it, _)| it).collect();
        let most = match self.topic.kind {
            Kind::Price | Kind::Device => 1,
            Kind::Short if self.plan.nodes == 1 => SHORT,
            _ => usize::MAX,
        };
        match kind {
            ReadKind::Value if messages.is_empty() && self.has_value_on_its_way(time) => Ok(()),
            ReadKind::Value => self.check_value(messages.first().copied(), &known),
            ReadKind::Final if messages.len() > most => Err(format!("{} messages", messages.len())),
            ReadKind::Replay(exchanges)
                if *exchanges > 3 + messages.len() / MESSAGES_PER_EXCHANGE_MIN =>
            {
                Err(format!("{exchanges} exchanges for {} messages", messages.len()))
            }
            _ if self.topic.kind.has_value() => Ok(()),
            _ => self.check_kept(read, &known),
        }
    }

    /// A newer value hides the one before it, and may arrive after the client's patience.
    fn has_value_on_its_way(&self, time: &RangeInclusive<u64>) -> bool {
        let has_newer = |from: u64| {
            self.model.messages.iter().any(|it| (from..=*time.end()).contains(&it.begun))
        };
        self.during(time.clone()).any(|it| match it.kind {
            TroubleKind::OneWay => true,
            TroubleKind::Double => has_newer(*it.time.start()),
            _ => false,
        })
    }

    fn check_value(&self, value: Option<usize>, known: &[usize]) -> Result<(), String> {
        let all = &self.model.messages;
        let replaces = |newer: &&usize| match value {
            Some(value) => self.precedes(value, **newer),
            // Any deleted message that is not certainly older hides it.
            None => (0..all.len()).all(|it| !all[it].may_be_deleted || self.precedes(it, **newer)),
        };
        let newer = known.iter().find(replaces).map(|it| self.describe(*it));
        newer.map_or(Ok(()), |newer| Err(format!("the value is {value:?}, and not {newer}")))
    }

    /// A limit evicts the oldest messages of a node. On one node, they are the oldest of the topic.
    fn check_kept(&self, read: &Read, known: &[usize]) -> Result<(), String> {
        let all = &self.model.messages;
        let newest = match self.topic.kind {
            Kind::Short => SHORT,
            Kind::Bulk => SMALL_LIMIT / 8 / self.topic.bytes,
            _ => usize::MAX,
        };
        let may_be_evicted = |number: usize| {
            let may_be_newer = |(other, it): &(usize, &Message)| {
                *other != number
                    && it.begun <= *read.time.end()
                    && !it.is_confirmed_at(all[number].begun)
            };
            let is_older = |other: &usize| all[*other].is_confirmed_at(all[number].begun);
            all.iter().enumerate().filter(may_be_newer).count() >= newest
                && (self.plan.nodes > 1
                    || read.kind != ReadKind::Final
                    || !read.messages.iter().any(is_older))
        };
        let is_lost = |it: &&usize| {
            !read.messages.contains(it) && !all[**it].may_be_deleted && !may_be_evicted(**it)
        };
        let lost = known.iter().find(is_lost).map(|it| self.describe(*it));
        lost.map_or(Ok(()), |lost| Err(format!("recovered without {lost}")))
    }
}
