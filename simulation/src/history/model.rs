//! What the clients of one topic did and saw, and whether the manual allows it.
//!
//! The model knows publishes, answers, deletions, and when nodes had troubles. It knows no starts,
//! logs or positions. A message is its index in `TopicModel::messages`, and times are milliseconds.
//!
//! A `Finding` is *blocking* if it is a loss or a deleted message that stays, and otherwise
//! *counted*. Under several troubles, the promise allows what would be counted.
//!
//! Invariant: each exception quotes the sentence of the manual from which it follows.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::RangeInclusive;
use std::time::Duration;

use super::plan::{HistoryPlan, Kind, SHORT, SMALL_LIMIT, TopicPlan};

/// "A node that is frozen for 3 seconds or more is cut off in the same way."
pub(super) const CUT_OFF_AFTER: Duration = Duration::from_secs(3);
/// A report reaches its client within this time after the last note of a slow peer.
const REPORTED_WITHIN_MS: u64 = 200;
/// A page of a replay has about ten messages if the mailbox is small.
const MESSAGES_PER_EXCHANGE_MIN: usize = 3;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum TroubleKind {
    /// One node is killed or drained.
    Away,
    /// One node is frozen for less than `CUT_OFF_AFTER`.
    Paused,
    /// One node reaches no other one.
    CutOff,
    /// Some nodes reach each other only in one direction.
    OneWay,
    /// All nodes stop, and start together.
    Outage,
    /// A log and its copy can be missing together.
    Double,
    /// Like `Double`: one node is frozen while another one is killed. No repeat may get through.
    PausedAndAway,
    /// Any troubles follow each other without a recovery.
    Several,
    /// The nodes forget deletions, so a node that has missed one drops its messages.
    Purge,
    /// A stopped node loses its disk, or a part of it.
    LostDisk,
    /// The nodes run without their rules.
    NoRules,
    /// A node has started with a wrong clock.
    WrongClock,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Finding {
    /// A loss without a report, a lost stored message, or a deleted message that stays.
    Blocking(String),
    /// A duplicate, a wrong order or a needless report.
    Counted(String),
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
    /// The node of each attempt, and the time until its answer.
    pub(super) attempts: Vec<(usize, RangeInclusive<u64>)>,
    /// When an answer first promised that the message survives, and the id in that answer.
    pub(super) confirmed: Option<(u64, String)>,
    pub(super) is_copied: bool,
    /// The first attempt had two copies, and no `unknown`. "A publish without such an answer has no
    /// place in this order, even if you repeat it." A message without a copy can arrive "after
    /// later messages".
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
    /// All that such a subscriber receives until it leaves.
    Values,
    /// All messages through a subscription, in so many exchanges.
    Replay(usize),
}

#[derive(Debug, Clone)]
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
    /// When a node has listed a peer as slow.
    pub(super) slow: &'a [u64],
}

impl Message {
    fn is_confirmed_at(&self, time: u64) -> bool {
        self.confirmed.as_ref().is_some_and(|(at, _)| *at < time)
    }
}

impl Finding {
    fn of(self, subject: &str) -> Self {
        match self {
            Self::Blocking(text) => Self::Blocking(format!("{subject}: {text}")),
            Self::Counted(text) => Self::Counted(format!("{subject}: {text}")),
        }
    }

    /// The texts of the blocking findings, and those of the counted ones.
    pub(super) fn split(all: impl IntoIterator<Item = Self>) -> (Vec<String>, Vec<String>) {
        let (mut blocking, mut counted) = (Vec::new(), Vec::new());
        for finding in all {
            match finding {
                Self::Blocking(text) => blocking.push(text),
                Self::Counted(text) => counted.push(text),
            }
        }
        (blocking, counted)
    }
}

impl Trouble {
    /// Whether some running nodes don't reach this one.
    fn cuts_off(&self, node: usize) -> bool {
        self.kind == TroubleKind::OneWay
            || self.kind == TroubleKind::CutOff && self.nodes.contains(&node)
    }
}

impl Judge<'_> {
    /// The first finding of each class, for each stream and read.
    pub(super) fn findings(&self) -> Vec<Finding> {
        let name = &self.topic.name;
        let streams = self.model.streams.iter().flat_map(|(subscriber, events)| {
            let (mut counted, subject) = (None, format!("{name}, subscriber {subscriber}"));
            let lost =
                self.check_stream(events, &mut counted).and_then(|()| self.check_end(events));
            counted
                .into_iter()
                .chain(lost.err().map(Finding::Blocking))
                .map(move |it| it.of(&subject))
        });
        let reads = self.model.reads.iter().flat_map(|read| {
            let Read { kind, node, time, .. } = read;
            let subject = format!("{name}, {kind:?} from n{node} at {time:?}");
            let counted = self.check_order(read).or_else(|| self.check_report(read));
            counted.into_iter().chain(self.check_read(read).err()).map(move |it| it.of(&subject))
        });
        // "A node may not know an idempotency key that another one has seen."
        let has_all_keys = self.topic.is_stored && self.plan.nodes == 1;
        let again = self.model.messages.iter().position(|it| has_all_keys && it.is_published_again);
        let again = again.map(|it| format!("{name}: forgot the key of {}", self.describe(it)));
        streams.chain(reads).chain(again.map(Finding::Counted)).collect()
    }

    pub(super) fn has_all_arrived(&self) -> bool {
        self.model.streams.values().all(|events| self.check_end(events).is_ok())
    }

    fn describe(&self, number: usize) -> String {
        let Message { attempts, confirmed, .. } = &self.model.messages[number];
        format!("{number} (attempts: {attempts:?}, confirmed: {confirmed:?})")
    }

    fn during(&self, time: RangeInclusive<u64>) -> impl Iterator<Item = &Trouble> {
        let overlaps =
            move |it: &&Trouble| it.time.start() <= time.end() && time.start() <= it.time.end();
        self.troubles.iter().filter(overlaps)
    }

    fn has(&self, kind: TroubleKind, time: RangeInclusive<u64>) -> bool {
        self.during(time).any(|it| it.kind == kind)
    }

    fn allows_repeats(&self, time: RangeInclusive<u64>) -> bool {
        self.has(TroubleKind::Double, time.clone()) || self.has(TroubleKind::Several, time)
    }

    fn has_several(&self, time: RangeInclusive<u64>) -> bool {
        self.allows_repeats(time.clone()) || self.has(TroubleKind::PausedAndAway, time)
    }

    /// "Duplicates and needless reports are then possible."
    fn count(&self, time: RangeInclusive<u64>, text: String) -> Option<Finding> {
        (!self.has_several(time)).then_some(Finding::Counted(text))
    }

    fn has_partition(&self, time: RangeInclusive<u64>) -> bool {
        self.has(TroubleKind::CutOff, time.clone()) || self.has(TroubleKind::OneWay, time)
    }

    /// Whether all clients must see the first message before the second one.
    fn precedes(&self, first: usize, second: usize) -> bool {
        let [first, second] = [first, second].map(|it| &self.model.messages[it]);
        let nodes = || first.attempts.iter().chain(&second.attempts).map(|(node, _)| *node);
        // "Messages of different sides have no order."
        let is_apart = |time: u64| {
            self.during(time..=time).any(|trouble| nodes().any(|node| trouble.cuts_off(node)))
        };
        first.is_ordered
            && first.is_confirmed_at(second.begun)
            && !is_apart(first.begun)
            && !is_apart(second.begun)
    }

    /// Whether a client may receive a second batch of the message at this time.
    fn may_repeat(&self, number: usize, at: u64) -> bool {
        let Message { begun, attempts, may_be_deleted, deleted, .. } = &self.model.messages[number];
        // "A repeat is a new message only if no reachable node knows its key, or if none has the
        // first message."
        let is_leaving = *may_be_deleted && deleted.is_none_or(|deleted| deleted > at);
        attempts.len() > 1 && (is_leaving || self.has_partition(*begun..=at))
    }

    /// Whether a later attempt may have become the latest value by this time.
    fn may_replace_value(&self, number: usize, at: u64) -> bool {
        let Message { begun, attempts, .. } = &self.model.messages[number];
        // "A repeat is a new message only if no reachable node knows its key."
        let is_key_unknown = |time: RangeInclusive<u64>| {
            let troubles = || self.during(*begun..=*time.end());
            let has_forgotten = |node| troubles().any(|it| it.nodes.contains(&node));
            let is_stored = self.topic.is_stored && self.during(time.clone()).next().is_none();
            self.has_partition(time.clone())
                || !is_stored && (0..self.plan.nodes).all(has_forgotten)
        };
        let mut times = attempts.iter().skip(1).map(|(_, it)| *it.start()..=at.min(*it.end()));
        times.any(|time| !time.is_empty() && is_key_unknown(time))
    }

    fn check_reason(&self, Loss { reason, since, time }: &Loss) -> Option<Finding> {
        use TroubleKind::{Away, CutOff, Outage, Paused};
        let (from, at) = (*time.start(), *time.end());
        // "It can get a report instead while a node is cut off, frozen or slow."
        let is_silent = self.has_partition(time.clone())
            || self.slow.iter().any(|slow| *slow <= at && from <= slow + REPORTED_WITHIN_MS)
            || [Paused, Outage].iter().any(|it| self.has(*it, time.clone()));
        // Stored messages return with their nodes, but a position from that time has passed them.
        let away = if self.topic.is_stored && *since == 0 { from..=at } else { *since..=at };
        let outage = if self.topic.is_stored { time.clone() } else { away.clone() };
        let is_gone = self.has(Outage, outage)
            // "Reads can report `unknown_start`, because later ones may be missing."
            || self.has(TroubleKind::LostDisk, 0..=at)
            // "Reads then report `unknown_start` for the starts without rules."
            || self.has(TroubleKind::NoRules, 0..=at)
            // "[...] or while `limits.history` is full."
            || self.plan.has_small_limit
                && [Away, Paused, CutOff].iter().any(|it| self.has(*it, away.clone()));
        let is_true = match &reason[..] {
            // "A read that could include them reports `evicted`." Only values have a short age.
            "evicted" => {
                self.topic.may_evict
                    || self.topic.kind.has_value() && self.has(TroubleKind::WrongClock, 0..=at)
            }
            "SLOW_SUBSCRIBER" => self.topic.may_evict && self.plan.has_small_mailboxes,
            "no_answer" => is_silent || is_gone,
            // A gap has this reason for `no_answer`, and for messages that a link has dropped.
            "LINK" => is_silent || is_gone || self.topic.may_evict,
            "unknown_start" | "MEMBER_LOST" => is_gone,
            _ => false,
        };
        let text = format!("false reason {reason} at {time:?} since {since}");
        self.count(away, text).filter(|_| !is_true)
    }

    /// The confirmed messages that a subscriber needs, apart from those that a loss covers.
    fn needed(&self, since: u64) -> impl Iterator<Item = usize> {
        let is_needed =
            move |it: &Message| it.begun > since && it.confirmed.is_some() && !it.may_be_deleted;
        let all = self.model.messages.iter().enumerate();
        all.filter(move |(_, it)| is_needed(it)).map(|(number, _)| number)
    }

    /// Returns a silent loss. `counted` receives the first other finding.
    fn check_stream(
        &self,
        events: &[(u64, Event)],
        counted: &mut Option<Finding>,
    ) -> Result<(), String> {
        // A client loads the current state after a loss, so the checks begin again.
        let (mut since, mut received) = (u64::MAX, BTreeSet::<usize>::new());
        for (at, event) in events {
            let since_publish = |number: usize| self.model.messages[number].begun..=*at;
            let finding = match event {
                Event::Joined => {
                    since = *at;
                    None
                }
                Event::Loss(loss) => {
                    since = *at;
                    // "After a report, a client can receive earlier messages again."
                    let is_late = matches!(&loss.reason[..], "unknown_start" | "MEMBER_LOST");
                    received.retain(|it| !is_late && self.model.messages[*it].attempts.len() == 1);
                    self.check_reason(loss)
                }
                Event::Message(number) if !received.insert(*number) => {
                    let text = format!("repeat of {} at {at}", self.describe(*number));
                    let is_allowed = self.allows_repeats(since_publish(*number))
                        || self.may_repeat(*number, *at);
                    (!is_allowed).then_some(Finding::Counted(text))
                }
                Event::Message(number) => {
                    // After several troubles, `check_end` judges whether a message has arrived.
                    let is_skipped = |it: &usize| {
                        !received.contains(it)
                            && self.precedes(*it, *number)
                            && !self.has_several(since_publish(*it))
                    };
                    let Some(skipped) = self.needed(since).find(is_skipped) else { continue };
                    let is_late =
                        |(_, it): &(u64, Event)| matches!(it, Event::Message(it) if *it == skipped);
                    let [number, skipped] = [*number, skipped].map(|it| self.describe(it));
                    if !events.iter().any(is_late) {
                        return Err(format!("silent loss: {number} at {at} without {skipped}"));
                    }
                    Some(Finding::Counted(format!(
                        "wrong order: {number} at {at} without {skipped}"
                    )))
                }
            };
            *counted = counted.take().or(finding);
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

    /// Whether a new subscriber has missed a value of a node that was away. Such a node can publish
    /// before it knows of the subscription, and its log keeps only the last value.
    fn has_missed_value(&self, Read { kind, time, messages, .. }: &Read) -> bool {
        let ([value], ReadKind::Value) = (&messages[..], kind) else { return false };
        let away = || self.during(time.clone()).filter(|it| it.kind == TroubleKind::Away);
        let is_from = |node: &usize, it: &Message| {
            time.contains(&it.begun) && it.attempts.iter().any(|(other, _)| other == node)
        };
        let all = &self.model.messages;
        away().flat_map(|it| &it.nodes).any(|node| {
            is_from(node, &all[*value]) && all.iter().filter(|it| is_from(node, it)).count() > 1
        })
    }

    fn check_order(&self, Read { kind, time, messages, loss, .. }: &Read) -> Option<Finding> {
        for (index, number) in messages.iter().enumerate() {
            for later in &messages[index + 1..] {
                let Message { begun, attempts, may_be_deleted, .. } = &self.model.messages[*later];
                // "A repeat is a new message only [...] if none has the first message."
                let is_new = attempts.len() > 1 && (loss.is_some() || *may_be_deleted)
                    || self.topic.kind.has_value() && self.may_replace_value(*later, *time.end());
                let is_repeat = later == number
                    && !(*kind == ReadKind::Values
                        && (is_new || self.may_repeat(*later, *time.end())));
                if is_repeat || !is_new && self.precedes(*later, *number) {
                    let [number, later] = [*number, *later].map(|it| self.describe(it));
                    return self
                        .count(*begun..=*time.end(), format!("{number} is in front of {later}"));
                }
            }
        }
        None
    }

    fn check_report(&self, read: &Read) -> Option<Finding> {
        let reason = read.loss.clone()?;
        // The rule keeps one value, so each subscriber that falls behind can receive a gap.
        if read.kind == ReadKind::Values || reason == "LINK" && self.has_missed_value(read) {
            return None;
        }
        self.check_reason(&Loss { reason, since: 0, time: read.time.clone() })
    }

    fn check_read(&self, read: &Read) -> Result<(), Finding> {
        let Read { kind, time, messages, loss, .. } = read;
        // "A deleted one is gone by then."
        let has_met = !self.has(TroubleKind::Several, time.clone());
        let is_deleted = |it: &&usize| {
            let Message { begun, attempts, confirmed, deleted, .. } = &self.model.messages[**it];
            // "A node that starts with a clock that is five or more minutes off can take a repeat
            // for a new message."
            let published = *begun..=confirmed.as_ref().map_or(u64::MAX, |(at, _)| *at);
            let may_be_two = attempts.len() > 1 && self.has(TroubleKind::WrongClock, published);
            deleted.is_some_and(|at| at < *time.start()) && !may_be_two
        };
        if let Some(number) = messages.iter().find(is_deleted).filter(|_| has_met) {
            return Err(Finding::Blocking(format!("deleted message {}", self.describe(*number))));
        }
        // No report excuses the loss of a stored message whose disk is intact.
        let needs_all =
            *kind == ReadKind::Final && self.topic.is_stored && !self.plan.has_small_limit;
        // "It reports `history_not_stored`, and serves no stored message."
        let is_unserved = *kind == ReadKind::Value && self.has(TroubleKind::NoRules, time.clone());
        if *kind == ReadKind::Values || is_unserved || loss.is_some() && !needs_all {
            return Ok(());
        }
        // "Each side knows only its own messages [...] until the partition ends." "It is then
        // missing while that node is away, perhaps without a report."
        let troubles = || self.during(time.clone());
        let is_known = |it: &Message| {
            let cut = troubles().filter(|it| it.cuts_off(read.node)).map(|it| *it.time.start());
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
        let checked = match kind {
            ReadKind::Value => self.check_value(messages.first().copied(), &known, *time.end()),
            ReadKind::Final if messages.len() > most => Err(format!("{} messages", messages.len())),
            ReadKind::Replay(exchanges)
                if *exchanges > 3 + messages.len() / MESSAGES_PER_EXCHANGE_MIN =>
            {
                Err(format!("{exchanges} exchanges for {} messages", messages.len()))
            }
            _ if self.topic.kind.has_value() => Ok(()),
            // "A node that has missed an older deletion drops its stored history."
            _ if self.has(TroubleKind::Purge, 0..=*time.end()) => Ok(()),
            _ => self.check_kept(read, &known),
        };
        checked.map_err(Finding::Blocking)
    }

    fn check_value(&self, value: Option<usize>, known: &[usize], at: u64) -> Result<(), String> {
        let all = &self.model.messages;
        let is_older =
            |it: usize, newer| self.precedes(it, newer) && !self.may_replace_value(it, at);
        let replaces = |newer: &&usize| match value {
            Some(value) => is_older(value, **newer),
            // "After the deletion of the newest message, there is no value."
            None => (0..all.len()).all(|it| !all[it].may_be_deleted || is_older(it, **newer)),
        };
        let newer = known.iter().find(replaces).map(|it| self.describe(*it));
        let value = || value.map_or("missing".to_owned(), |it| self.describe(it));
        newer.map_or(Ok(()), |newer| Err(format!("the value is {}, and not {newer}", value())))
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
        lost.map_or(Ok(()), |lost| Err(format!("{lost} is missing")))
    }
}
