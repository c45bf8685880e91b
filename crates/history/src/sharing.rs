//! Lets reads share calls to the nodes, and results.
//!
//! Numbers of a start rise over all topics. So clients of a quiet topic that have the same messages
//! still have different positions. `Steps` makes these positions equal.

use std::collections::HashMap;
use std::sync::Arc;

use tokio::sync::oneshot;
use waxwing_base::types::Topic;
use waxwing_pubsub::history::{
    Answers, LogPart, MissedMessages, Position, ReadRange, Since, Start,
};

use super::summaries::Summaries;

#[derive(Debug)]
pub(super) struct Request {
    pub(super) topic: Topic,
    pub(super) wanted: ReadRange,
    /// Bytes that the client can take.
    pub(super) room: u64,
    /// Does not share a call with requests that want older messages.
    pub(super) is_alone: bool,
    /// From the round of the client's join.
    pub(super) summaries: Option<Arc<Summaries>>,
    pub(super) answer: oneshot::Sender<Arc<MissedMessages>>,
}

/// Requests for one topic that share a call.
#[derive(Debug)]
pub(super) struct Group {
    pub(super) topic: Topic,
    /// Covers what all of them want.
    pub(super) since: Since,
    /// Of the client that can take most.
    pub(super) room: u64,
    pub(super) requests: Vec<Request>,
}

impl Group {
    /// The summaries of the last request, if all requests have some. `ended` is that of the read.
    pub(super) fn summaries(&self, ended: &[Start]) -> Option<&Arc<Summaries>> {
        let newest = self.requests.last()?.summaries.as_ref().filter(|it| it.ended == ended)?;
        self.requests.iter().all(|request| request.summaries.is_some()).then_some(newest)
    }
}

/// Requests with positions share a call, and so do equal requests. A time or a number of messages
/// would not get the same answer in a call that covers more.
pub(super) fn group(requests: Vec<Request>) -> Vec<Group> {
    let mut groups: Vec<Group> = Vec::new();
    let mut places: HashMap<(Topic, Option<Since>), usize> = HashMap::new();
    for request in requests {
        let since = &request.wanted.since;
        let is_shared = matches!(since, Since::Position(_)) && !request.is_alone;
        let equal = (!is_shared).then(|| since.clone());
        let place = *places.entry((request.topic.clone(), equal)).or_insert_with(|| {
            let (topic, since) = (request.topic.clone(), since.clone());
            groups.push(Group { topic, since, room: 0, requests: Vec::new() });
            groups.len() - 1
        });
        let group = &mut groups[place];
        cover(&mut group.since, since);
        group.room = group.room.max(request.room);
        group.requests.push(request);
    }
    groups
}

/// Lets a position cover everything that is missing after another one.
fn cover(since: &mut Since, other: &Since) {
    if let (Since::Position(since), Since::Position(other)) = (since, other)
        && since != other
    {
        let mut both = Position::default();
        for (start, number) in since.iter() {
            // Without a number, everything of the start is missing.
            if let Some(other) = other.get(start) {
                both.set(start, number.min(other));
            }
        }
        *since = both;
    }
}

/// The numbers at which the missed messages of a topic change.
#[derive(Debug, Default)]
pub(super) struct Steps(HashMap<Start, StepsOfStart>);

#[derive(Debug)]
struct StepsOfStart {
    /// Sorted. Clients with numbers behind one of them and up to the next one miss the same
    /// messages.
    numbers: Vec<u64>,
    /// Messages up to this number may be missing, so each lower number has its own result.
    floor: u64,
    /// Nothing is known about later messages, because an answer has ended here.
    end: u64,
}

impl Steps {
    pub(super) fn new(Answers { parts, heard, .. }: &Answers) -> Self {
        let mut steps = Self::default();
        for LogPart { start, upto, items, .. } in parts {
            let new = || StepsOfStart { numbers: Vec::new(), floor: 0, end: u64::MAX };
            let of_start = steps.0.entry(*start).or_insert_with(new);
            of_start.floor = of_start.floor.max(items.floor);
            for batch in &items.batches {
                of_start.numbers.extend(batch.head().first.saturating_sub(1)..batch.last());
            }
            if items.more {
                let end = items.batches.last().map_or(0, |batch| batch.last());
                of_start.end = of_start.end.min(end);
            } else {
                of_start.numbers.push(*upto);
            }
        }
        // Positions from before and after the end of another start differ.
        for (start, number) in heard.values().flat_map(|it| it.ended.iter()) {
            if let Some(of_start) = steps.0.get_mut(&start) {
                of_start.numbers.push(number.saturating_sub(1));
            }
        }
        for of_start in steps.0.values_mut() {
            of_start.numbers.sort_unstable();
        }
        steps
    }

    /// Raises all numbers as far as the missed messages stay the same. Clients then also have newer
    /// positions, which stay valid for longer.
    pub(super) fn raise(&self, wanted: &ReadRange) -> ReadRange {
        let since = match &wanted.since {
            Since::Position(position) => Since::Position(self.raise_position(position)),
            other => other.clone(),
        };
        let upto = wanted.upto.as_ref().map(|upto| self.raise_position(upto));
        ReadRange { since, upto, most: wanted.most }
    }

    fn raise_position(&self, position: &Position) -> Position {
        let mut raised = position.clone();
        for (start, number) in position.iter() {
            if let Some(of_start) = self.0.get(&start) {
                raised.set(start, of_start.raise(number));
            }
        }
        raised
    }
}

impl StepsOfStart {
    fn raise(&self, number: u64) -> u64 {
        if number < self.floor || number >= self.end {
            return number;
        }
        let at = self.numbers.partition_point(|step| *step < number);
        self.numbers.get(at).map_or(number, |step| (*step).min(self.end))
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use waxwing_pubsub::history::log::TopicItems;
    use waxwing_pubsub::history::{Loss, StartInfo, merge};

    use super::super::tests::{batch, position, start, topic};
    use super::*;

    fn wanted(since: Since, upto: Option<u64>) -> ReadRange {
        ReadRange { since, upto: upto.map(position), most: u32::MAX }
    }

    /// Numbers of the messages, whether others follow, and what is missing.
    fn read(answers: &Answers, wanted: &ReadRange) -> (Vec<u64>, bool, Option<Loss>) {
        let missed = merge(answers.clone(), wanted);
        let numbers = missed.batches.iter().flat_map(|it| it.head().first..=it.last());
        (numbers.collect(), missed.more, missed.loss)
    }

    proptest! {
        /// Gaps between the messages of the topic are messages of other topics.
        #[test]
        fn raised_numbers_bring_the_same_messages(messages in prop::collection::vec((0_u64..4, 1_u32..4), 0..8), floor in 0_u64..20, more in any::<bool>(), has in 0_u64..50, behind in 0_u64..50) {
            let (mut last, mut batches) = (floor, Vec::new());
            for (gap, count) in messages {
                batches.push(Arc::new(batch(last + gap + 1, count)));
                last += gap + u64::from(count);
            }
            let items = TopicItems { batches, floor, more, ..TopicItems::default() };
            let (start, upto) = (start(), last + 3);
            let part = LogPart { start, generation: None, upto, items, is_newer: false, is_old: false };
            let answers = Answers { parts: vec![part], ..Answers::default() };
            let own = wanted(Since::Position(position(has)), Some(has + behind));
            let raised = Steps::new(&answers).raise(&own);
            prop_assert_eq!(read(&answers, &raised), read(&answers, &own), "{:?}, {:?}", own, raised);
        }
    }

    /// A start ended when this one had reached 20.
    #[test]
    fn raised_numbers_stay_before_an_end() {
        let (start, items) = (start(), TopicItems::default());
        let part =
            LogPart { start, generation: None, upto: 50, items, is_newer: false, is_old: false };
        let heard = StartInfo { generation: 1, ended: position(20), ..StartInfo::default() };
        let heard = Arc::new([(Start::default(), heard)].into());
        let steps = Steps::new(&Answers { parts: vec![part], heard, ..Answers::default() });
        for (number, raised) in [(5, 19), (19, 19), (20, 50)] {
            let own = wanted(Since::Position(position(number)), None);
            assert_eq!(steps.raise(&own).since, Since::Position(position(raised)));
        }
    }

    #[test]
    fn positions_and_equal_requests_share_a_call() {
        let request = |since: &Since, is_alone| {
            let (answer, _) = oneshot::channel();
            let wanted = wanted(since.clone(), None);
            Request { topic: topic(), wanted, room: 1, is_alone, summaries: None, answer }
        };
        let [three, five] = [3, 5].map(|number| Since::Position(position(number)));
        let (one, two) = (Since::Last(1), Since::Last(2));
        let requests =
            [(&five, false), (&three, false), (&one, false), (&two, false), (&one, false)];
        let requests = requests.into_iter().chain([(&five, true)]);
        let groups = group(requests.map(|(since, is_alone)| request(since, is_alone)).collect());
        let groups: Vec<_> = groups.iter().map(|it| (&it.since, it.requests.len())).collect();
        assert_eq!(groups, [(&three, 2), (&one, 2), (&two, 1), (&five, 1)]);
    }
}
