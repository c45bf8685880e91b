//! Random starts, copies and positions, against a model that knows every message.

use std::collections::BTreeSet;

use proptest::prelude::*;
use waxwing_base::history_rules::Keep;
use waxwing_base::types::{Time, Topic};

use super::*;
use crate::history::log::tests::{batch, log_of_values, numbers, origin, topic};
use crate::history::log::{Deletion, Log};
use crate::once::OnceKey;

const KEEPS_ALL: u32 = 1_000;

/// Who has the log of a start.
#[derive(Debug, Clone, Copy)]
enum Holder {
    Node,
    /// The node lives, but doesn't answer.
    SilentNode,
    /// The node is gone. The copy that counts ends here.
    Copy(u8),
    /// The node is gone, and it had no copy.
    Missing,
    /// The copy that counts is gone too, and an earlier one is left.
    EarlierCopy(u8),
}

/// Places in the log are given in 255ths.
#[derive(Debug, Clone)]
struct Case {
    /// Each with the numbers of other topics before it, its messages, and the time since the one
    /// before.
    batches: Vec<(u64, u32, u64)>,
    keeps: u32,
    holder: Holder,
    has: Option<u8>,
    upto: u8,
}

fn case() -> impl Strategy<Value = Case> {
    let holder = prop_oneof![
        6 => Just(Holder::Node),
        1 => Just(Holder::SilentNode),
        4 => any::<u8>().prop_map(Holder::Copy),
        1 => Just(Holder::Missing),
        1 => any::<u8>().prop_map(Holder::EarlierCopy),
    ];
    let batches = prop::collection::vec((0_u64..3, 1_u32..4, 0_u64..4), 0..10);
    let keeps = prop_oneof![3 => Just(KEEPS_ALL), 1 => 1_u32..8];
    (batches, keeps, holder, prop::option::of(any::<u8>()), any::<u8>())
        .prop_map(|(batches, keeps, holder, has, upto)| Case { batches, keeps, holder, has, upto })
}

/// One start of a node.
struct StartModel {
    start: Start,
    topic: Topic,
    case: Case,
    batches: Vec<Batch>,
    last: u64,
}

impl StartModel {
    fn new(case: Case, incarnation: u64) -> Self {
        let (origin, topic) = (origin(incarnation), topic("default", "room:1"));
        let (mut batches, mut last, mut time_ms) = (Vec::new(), 0, 0);
        for &(skipped, count, pause_ms) in &case.batches {
            time_ms += pause_ms;
            batches.push(batch(&origin, &topic, (last + skipped + 1, count), time_ms, 10));
            last += skipped + u64::from(count);
        }
        Self { start: origin.start(), topic, case, batches, last }
    }

    fn place(&self, part: u8) -> u64 {
        self.last * u64::from(part) / 255
    }

    /// What the client has, and what it needs at most.
    fn wanted(&self) -> (u64, u64) {
        (self.case.has.map_or(0, |part| self.place(part)), self.place(self.case.upto))
    }

    fn answer(&self, since: &Since, bytes_max: usize, answers: &mut Answers) {
        let mut add = |upto: u64, generation| {
            let mut log = Log::new(self.start);
            for batch in self.batches.iter().filter(|batch| batch.last() <= upto) {
                let keep = Keep { messages: self.case.keeps, ..Keep::DEFAULT };
                log.append(batch, None, keep, Time::from_millis(batch.head().time_ms));
            }
            let items = log.read(&self.topic, since, bytes_max);
            let (start, is_newer, is_old) = (self.start, false, false);
            answers.parts.push(LogPart { start, generation, upto, items, is_newer, is_old });
        };
        match self.case.holder {
            Holder::Node => add(self.last, None),
            Holder::SilentNode => answers.is_incomplete = true,
            Holder::Copy(part) => {
                add(self.place(part / 2), Some(1));
                add(self.place(part), Some(2));
                heard(answers, self.start).generation = 2;
            }
            Holder::Missing => {}
            Holder::EarlierCopy(part) => {
                add(self.place(part), Some(1));
                heard(answers, self.start).generation = 2;
            }
        }
    }

    /// Up to which number the messages are confirmed.
    fn end(&self) -> u64 {
        match self.case.holder {
            Holder::Copy(part) => self.place(part),
            Holder::Missing => 0,
            Holder::Node | Holder::SilentNode | Holder::EarlierCopy(_) => self.last,
        }
    }

    /// The confirmed messages that the client needs.
    fn needed(&self) -> BTreeSet<u64> {
        let (confirmed, (has, upto)) = (self.end(), self.wanted());
        let batches = self.batches.iter().filter(|batch| batch.last() <= confirmed);
        let numbers = batches.flat_map(|batch| batch.head().first..=batch.last());
        numbers.filter(|number| *number > has && *number <= upto).collect()
    }

    /// Whether a log that counts can answer.
    fn is_known(&self, is_incomplete: bool) -> bool {
        let (has, upto) = self.wanted();
        has >= upto
            || match self.case.holder {
                Holder::Node => true,
                // The silent node may have the messages behind the end of the copy.
                Holder::Copy(part) => !is_incomplete || upto <= self.place(part),
                // The silent node may know a copy.
                Holder::Missing => !is_incomplete,
                Holder::SilentNode | Holder::EarlierCopy(_) => false,
            }
    }
}

/// Each start has a node of its own.
fn heard(answers: &mut Answers, start: Start) -> &mut StartInfo {
    let new = || StartInfo { node: start.to_string().into(), ..StartInfo::default() };
    Arc::make_mut(&mut answers.heard).entry(start).or_insert_with(new)
}

fn position(numbers: impl IntoIterator<Item = (Start, u64)>) -> Position {
    let mut position = Position::default();
    numbers.into_iter().for_each(|(start, number)| position.set(start, number));
    position
}

proptest! {
    /// A client loses its connection repeatedly, and continues from its position. It gets each
    /// confirmed message once, in the order of the times. Or it learns why some are missing.
    #[test]
    fn every_confirmed_message_comes_once(
        cases in prop::collection::vec(case(), 1..4),
        most in prop_oneof![1_u32..6, Just(u32::MAX)],
        bytes_max in prop_oneof![Just(1_usize), Just(usize::MAX)],
        loses_connection in any::<bool>(),
    ) {
        let models: Vec<_> = (1..).zip(cases).map(|(it, case)| StartModel::new(case, it)).collect();
        let has = models.iter().filter_map(|it| Some((it.start, it.place(it.case.has?))));
        let upto = position(models.iter().map(|it| (it.start, it.wanted().1)));
        let mut wanted =
            ReadRange { since: Since::Position(position(has)), upto: Some(upto), most };
        let (mut found, mut losses) = (Vec::new(), Vec::new());
        loop {
            let mut answers = Answers::default();
            models.iter().for_each(|it| it.answer(&wanted.since, bytes_max, &mut answers));
            let MissedMessages { mut batches, mut position, more, loss, .. } = merge(answers, &wanted);
            losses.extend(loss);
            let is_lost = loses_connection && batches.len() > 1;
            if is_lost {
                batches.truncate(batches.len() / 2);
                position = batches.last().unwrap().position().unwrap().clone();
            }
            found.extend(batches);
            if !more && !is_lost {
                for model in &models {
                    let (number, (has, upto)) = (position.get(model.start), model.wanted());
                    // Only a report lets a position pass the messages that no log has.
                    let is_passed = loss.is_some() && number >= Some(upto);
                    let is_earlier = losses.len() > usize::from(loss.is_some());
                    let expected = upto.min(model.end()).max(has);
                    prop_assert!(is_passed || is_earlier || number == Some(expected), "{:?}", position);
                }
                break;
            }
            prop_assert!(wanted.since != Since::Position(position.clone()), "no progress");
            wanted.since = Since::Position(position);
        }
        prop_assert!(found.is_sorted_by_key(|batch| batch.head().time_ms));
        for model in &models {
            let (has, upto) = model.wanted();
            let of_start = found.iter().filter(|batch| batch.start() == Some(model.start));
            let found = numbers(&of_start.cloned().collect::<Vec<_>>());
            prop_assert!(found.is_sorted_by(|one, next| one < next), "{:?}", found);
            prop_assert!(found.iter().all(|number| *number > has && *number <= upto));
            let is_whole = model.needed().iter().all(|number| found.contains(number));
            prop_assert!(is_whole || !losses.is_empty(), "{:?} {:?}", model.needed(), found);
        }
        if models.iter().all(|it| it.case.keeps == KEEPS_ALL) {
            let is_silent = |it: &StartModel| matches!(it.case.holder, Holder::SilentNode);
            let is_incomplete = models.iter().any(is_silent);
            let are_known = models.iter().all(|it| it.is_known(is_incomplete));
            prop_assert_eq!(losses.is_empty(), are_known, "{:?}", losses);
        }
    }
}

/// A start with three messages of one batch each, at these times.
fn model(incarnation: u64, times_ms: [u64; 3]) -> StartModel {
    let [first, second, third] = times_ms;
    let batches = vec![(0, 1, first), (0, 1, second - first), (0, 1, third - second)];
    let case = Case { batches, keeps: KEEPS_ALL, holder: Holder::Node, has: None, upto: 255 };
    StartModel::new(case, incarnation)
}

fn read(
    models: &[&StartModel],
    since: Since,
    old: Option<Start>,
) -> (Vec<(u64, u64)>, MissedMessages) {
    let mut answers = Answers::default();
    models.iter().for_each(|it| it.answer(&since, usize::MAX, &mut answers));
    answers.parts.iter_mut().for_each(|part| part.is_old = Some(part.start) == old);
    let upto = models.iter().filter(|it| Some(it.start) != old).map(|it| (it.start, it.last));
    let upto = Some(position(upto));
    let missed = merge(answers, &ReadRange { since, upto, most: u32::MAX });
    let seen = missed.batches.iter().map(|it| (it.head().time_ms, it.last())).collect();
    (seen, missed)
}

#[test]
fn newest_messages_of_all_starts_are_selected() {
    let models = [&model(1, [10, 20, 50]), &model(2, [30, 40, 60])];
    let (seen, missed) = read(&models, Since::Last(4), None);
    assert_eq!(seen, [(30, 1), (40, 2), (50, 3), (60, 3)]);
    assert_eq!(missed.loss, None);
    let (start, other) = (models[0].start, models[1].start);
    let first = missed.batches[0].position().unwrap();
    assert_eq!((first.get(start), first.get(other)), (Some(2), Some(1)));
    assert_eq!(missed.position, position([(start, 3), (other, 3)]));
    let (seen, missed) = read(&models, Since::Time(45), None);
    assert_eq!((seen, missed.loss), (vec![(50, 3), (60, 3)], None));
}

#[test]
fn replay_is_limited_by_time_and_number() {
    let models = [&model(1, [10, 20, 50]), &model(2, [30, 40, 60])];
    for (from_ms, most, expected) in
        [(0, 2, &[(50, 3), (60, 3)][..]), (40, 25, &[(40, 2), (50, 3), (60, 3)]), (61, 25, &[])]
    {
        let (seen, missed) = read(&models, Since::Replay { from_ms, most }, None);
        assert_eq!((&*seen, missed.loss), (expected, None), "{from_ms} {most}");
        assert!(missed.batches.iter().all(|batch| batch.is_replayed()));
        assert_eq!(missed.position, position(models.map(|it| (it.start, 3))));
    }
}

#[test]
fn old_start_matters_only_to_its_positions() {
    let (old, new) = (model(1, [10, 20, 30]), model(2, [40, 50, 60]));
    let (start, other) = (old.start, new.start);
    for (since, expected) in [
        (Since::Position(position([(other, 2)])), vec![(60, 3)]),
        (Since::Position(position([(start, 2), (other, 2)])), vec![(30, 3), (60, 3)]),
        (Since::Last(4), vec![(30, 3), (40, 1), (50, 2), (60, 3)]),
    ] {
        let (seen, missed) = read(&[&old, &new], since, Some(start));
        assert_eq!((seen, missed.loss), (expected, None));
        assert_eq!(missed.position, position([(other, 3)]), "new positions omit the old start");
    }
}

/// A start begins and ends while clients are away. Positions no longer have it.
#[test]
fn client_from_before_a_start_needs_its_messages() {
    let (live, mut ended) = (model(1, [10, 20, 30]), model(2, [40, 50, 60]));
    let returns = |has, ended: &StartModel| {
        let since = Since::Position(position([(live.start, has)]));
        let mut answers = Answers { omitted_ms: 61, ..Answers::default() };
        [&live, ended].iter().for_each(|it| it.answer(&since, usize::MAX, &mut answers));
        answers.parts.iter_mut().for_each(|part| part.is_old = part.start == ended.start);
        // The live node had published two messages when it noticed the end.
        let known = heard(&mut answers, ended.start);
        (known.generation, known.ended) = (2, position([(live.start, 2)]));
        let upto = Some(position([(live.start, 3)]));
        let missed = merge(answers, &ReadRange { since, upto, most: u32::MAX });
        let times: Vec<u64> = missed.batches.iter().map(|it| it.head().time_ms).collect();
        (times, missed.loss)
    };
    ended.case.holder = Holder::Copy(255);
    assert_eq!(returns(2, &ended), (vec![30], None), "the position is from after the end");
    assert_eq!(returns(1, &ended), (vec![20, 30, 40, 50, 60], None));
    ended.case.keeps = 1;
    assert_eq!(returns(1, &ended), (vec![20, 30, 60], Some(Loss::Evicted)));
    ended.case.holder = Holder::Missing;
    assert_eq!(returns(1, &ended), (vec![20, 30], Some(Loss::UnknownStart)));
}

/// A wrong clock has made the start look old, although it has young messages.
#[test]
fn pages_get_behind_an_old_start() {
    let (live, mut ended) = (model(1, [40, 50, 60]), model(2, [10, 20, 30]));
    ended.case.holder = Holder::Copy(255);
    let (mut has, mut times) = (position([(live.start, 0)]), Vec::new());
    for _ in 0..2 {
        let (since, mut answers) = (Since::Position(has), Answers::default());
        [&live, &ended].iter().for_each(|it| it.answer(&since, usize::MAX, &mut answers));
        answers.parts.iter_mut().for_each(|part| part.is_old = part.start == ended.start);
        heard(&mut answers, ended.start).ended = position([(live.start, 2)]);
        let upto = Some(position([(live.start, 3)]));
        let missed = merge(answers, &ReadRange { since, upto, most: 3 });
        times.extend(missed.batches.iter().map(|it| it.head().time_ms));
        has = missed.position;
    }
    assert_eq!((times, has), (vec![10, 20, 30, 40, 50, 60], position([(live.start, 3)])));
}

/// The client's node has never heard of the start, and the position is from after the start's end.
#[test]
fn position_without_recent_start_needs_its_messages() {
    let (live, mut ended) = (model(1, [10, 20, 30]), model(2, [40, 50, 60]));
    ended.case.holder = Holder::Copy(255);
    for (omitted_ms, keeps, expected) in [
        (0, KEEPS_ALL, (vec![40, 50, 60], None)),
        (0, 1, (vec![60], Some(Loss::Evicted))),
        (45, KEEPS_ALL, (vec![50, 60], None)),
        (61, 1, (vec![], None)),
    ] {
        ended.case.keeps = keeps;
        let since = Since::Position(position([(live.start, 3)]));
        let mut answers = Answers { omitted_ms, ..Answers::default() };
        [&live, &ended].iter().for_each(|it| it.answer(&since, usize::MAX, &mut answers));
        heard(&mut answers, ended.start).ended = position([(live.start, 2)]);
        let upto = Some(position([(live.start, 3), (ended.start, 3)]));
        let missed = merge(answers, &ReadRange { since, upto, most: u32::MAX });
        let times: Vec<u64> = missed.batches.iter().map(|it| it.head().time_ms).collect();
        assert_eq!((times, missed.loss), expected, "{omitted_ms} {keeps}");
    }
}

/// All nodes that noticed the end of the first start have restarted since. The client's topic was
/// quiet, so its position has none of the present starts of these nodes.
#[test]
fn client_with_later_start_has_lost_nothing() {
    let (mut old, new) = (model(1, [10, 20, 30]), model(2, [40, 50, 60]));
    (old.case.keeps, old.case.holder) = (1, Holder::Copy(255));
    let returns = |node_of_new: &str| {
        let since = Since::Position(position([(new.start, 3)]));
        let mut answers = Answers { omitted_ms: 31, ..Answers::default() };
        [&old, &new].iter().for_each(|it| it.answer(&since, usize::MAX, &mut answers));
        let known = heard(&mut answers, old.start);
        (known.node, known.ended) = ("a".into(), position([(origin(9).start(), 5)]));
        heard(&mut answers, new.start).node = node_of_new.into();
        let upto = Some(position([(new.start, 3)]));
        merge(answers, &ReadRange { since, upto, most: u32::MAX }).loss
    };
    assert_eq!(returns("a"), None);
    assert_eq!(returns("b"), Some(Loss::Evicted));
}

/// All nodes have restarted since the start ended, so none knows when that was. Its last message is
/// still there, because the topic keeps the latest one.
#[test]
fn client_with_later_start_has_old_messages() {
    let (mut old, new) = (model(1, [10, 20, 30]), model(2, [40, 50, 60]));
    old.case.holder = Holder::Copy(255);
    let since = Since::Position(position([(new.start, 3)]));
    let mut answers = Answers::default();
    [&old, &new].iter().for_each(|it| it.answer(&since, usize::MAX, &mut answers));
    let known = heard(&mut answers, old.start);
    (known.node, known.ended) = ("a".into(), position([(origin(9).start(), 5)]));
    heard(&mut answers, new.start).node = "a".into();
    let upto = Some(position([(new.start, 3)]));
    let wanted = ReadRange { since, upto, most: u32::MAX };
    let count = |omitted_ms| {
        let answers = Answers { omitted_ms, ..answers.clone() };
        merge(answers, &wanted).batches.len()
    };
    assert_eq!([0, 25, 1_000].map(count), [3, 1, 0]);
}

/// The reader has lost the other nodes. They may have the log, so the client can try again.
#[test]
fn log_of_a_lost_node_is_not_gone() {
    let model = model(1, [10, 20, 30]);
    let loss = |is_cut_off| {
        let mut answers = Answers { is_cut_off, ..Answers::default() };
        heard(&mut answers, model.start).generation = 1;
        let since = Since::Position(position([(model.start, 1)]));
        let upto = Some(position([(model.start, 3)]));
        merge(answers, &ReadRange { since, upto, most: u32::MAX }).loss
    };
    assert_eq!([true, false].map(loss), [Some(Loss::NoAnswer), Some(Loss::UnknownStart)]);
}

/// The client has all messages of a node that has just died. Its copy has not answered yet.
#[test]
fn possible_repeat_waits_for_silent_log() {
    let loss = |key| {
        let [mut silent, mut other] = [1, 2].map(|incarnation| model(incarnation, [10, 20, 30]));
        silent.case.holder = Holder::SilentNode;
        other.batches[2].set_key(key, None);
        let since = Since::Position(position([(silent.start, 3), (other.start, 2)]));
        let mut answers = Answers { unread: Arc::new([silent.start].into()), ..Answers::default() };
        [&silent, &other].iter().for_each(|it| it.answer(&since, usize::MAX, &mut answers));
        let upto = Some(position([(silent.start, 3), (other.start, 3)]));
        merge(answers, &ReadRange { since, upto, most: u32::MAX }).loss
    };
    assert_eq!([OnceKey::from_bits(1), None].map(loss), [Some(Loss::NoAnswer), None]);
}

/// The reader's node has received a third message of a start, which the copy lacks.
#[test]
fn position_stops_at_end_of_copy() {
    let mut model = model(1, [10, 20, 30]);
    let start = model.start;
    let read = |model: &StartModel, upto, is_unread: bool| {
        let since = Since::Position(position([(start, 1)]));
        let mut answers = Answers::default();
        model.answer(&since, usize::MAX, &mut answers);
        answers.unread = Arc::new(is_unread.then_some(start).into_iter().collect());
        let upto = Some(position([(start, upto)]));
        let missed = merge(answers, &ReadRange { since, upto, most: u32::MAX });
        (missed.loss, missed.position.get(start))
    };
    // Two of the three messages.
    model.case.holder = Holder::Copy(170);
    assert_eq!(read(&model, 3, true), (Some(Loss::NoAnswer), Some(3)));
    assert_eq!(read(&model, 3, false), (None, Some(2)));
    assert_eq!(read(&model, 2, true), (None, Some(2)));
    model.case.holder = Holder::Missing;
    assert_eq!(read(&model, 3, true), (Some(Loss::NoAnswer), Some(3)));
    assert_eq!(read(&model, 3, false), (None, Some(1)));
}

#[test]
fn value_beyond_the_bound_replaces_earlier_ones() {
    let models = [model(1, [10, 20, 30]), model(2, [15, 25, 40])];
    let mut answers = Answers::default();
    models.iter().for_each(|it| it.answer(&Since::Latest, usize::MAX, &mut answers));
    let [upto, ends] = [1, 3].map(|number| position(models.iter().map(|it| (it.start, number))));
    let missed = merge(answers, &ReadRange { since: Since::Latest, upto: Some(upto), most: 9 });
    assert!(missed.batches.iter().map(|it| it.head().time_ms).eq([40]));
    assert_eq!([missed.position, missed.beyond], [ends.clone(), ends]);
}

/// The node knows the key of a value only after the value has arrived there.
#[test]
fn value_beyond_the_bound_has_a_receipt() {
    let mut model = model(1, [10, 20, 30]);
    model.batches[2].set_key(OnceKey::from_bits(1), None);
    for (bound, has_receipt) in [(2, true), (3, false)] {
        let mut answers = Answers::default();
        model.answer(&Since::Latest, usize::MAX, &mut answers);
        let upto = Some(position([(model.start, bound)]));
        let missed = merge(answers, &ReadRange { since: Since::Latest, upto, most: 9 });
        assert_eq!(missed.position.receipts.has(&model.batches[2]), has_receipt, "{bound}");
    }
}

#[test]
fn loss_is_reported_once() {
    let mut model = model(1, [10, 20, 30]);
    model.case.keeps = 1;
    let model = StartModel::new(model.case, 1);
    let unknown = (origin(9).start(), 5);
    for (since, loss) in [
        (position([(model.start, 1)]), Loss::Evicted),
        (position([(model.start, 3), unknown]), Loss::UnknownStart),
    ] {
        let (_, missed) = read(&[&model], Since::Position(since), None);
        assert_eq!(missed.loss, Some(loss));
        let (seen, missed) = read(&[&model], Since::Position(missed.position), None);
        assert_eq!((seen, missed.loss), (Vec::new(), None));
    }
}

/// Reads from copies of starts that positions no longer have. Returns the stamps of the messages.
fn stamps_of_copies(logs: &[&Log], since: Since) -> Vec<u64> {
    let mut answers = Answers::default();
    for log in logs {
        let items = log.read(&topic("default", "price"), &since, usize::MAX);
        let (start, generation, upto) = (log.start(), Some(1), log.upto());
        answers.parts.push(LogPart {
            start,
            generation,
            upto,
            items,
            is_newer: false,
            is_old: false,
        });
    }
    let missed = merge(answers, &ReadRange { since, upto: Some(Position::default()), most: 9 });
    missed.batches.iter().map(|batch| batch.stamp().0).collect()
}

#[test]
fn highest_stamp_is_the_value_even_if_deleted() {
    let price = [topic("default", "price")];
    let (mut later, earlier) = (log_of_values(1, &price, 20), log_of_values(2, &price, 10));
    assert_eq!(stamps_of_copies(&[&later, &earlier], Since::Last(2)), [10, 20]);
    assert_eq!(stamps_of_copies(&[&later, &earlier], Since::Latest), [20]);
    let namespace = price[0].namespace().clone();
    let deletion = Deletion { namespace, topic: None, message: None, user: None, key: None };
    later.delete(2, &Arc::new(deletion), Time::ZERO);
    assert_eq!(stamps_of_copies(&[&later, &earlier], Since::Last(1)), [10]);
    assert_eq!(stamps_of_copies(&[&later, &earlier], Since::Latest), [0; 0]);
}

/// The node of a start and its keeper have been gone for some time. Another start has a message.
#[test]
fn lost_log_matters_if_its_messages_would() {
    let (age, now_ms) = (Keep::DEFAULT.age, 10_000_000);
    let end_ms = now_ms - age.as_millis() as u64;
    for (since, message_ms, ended_ago, is_missing, is_lost) in [
        (Since::Time(0), 1, age, false, true),
        (Since::Time(end_ms + 1), 1, age, false, false),
        (Since::Time(0), 1, age + OLD_AFTER, true, false),
        (Since::Last(5), now_ms, age, false, true),
        (Since::Last(1), now_ms, age, false, false),
        (Since::Last(5), 1, age + OLD_AFTER, false, false),
        (Since::Latest, 1, age * 10, true, true),
        (Since::Latest, now_ms, age * 10, true, false),
    ] {
        for upto in [None, Some(position([(origin(2).start(), 3)]))] {
            let mut answers = Answers { age, now_ms, ..Answers::default() };
            model(2, [message_ms; 3]).answer(&since, usize::MAX, &mut answers);
            let known = heard(&mut answers, origin(1).start());
            (known.generation, known.ended_ago, known.is_missing) =
                (1, Some(ended_ago), is_missing);
            let loss = merge(answers, &ReadRange { since: since.clone(), upto, most: 5 }).loss;
            assert_eq!(loss, is_lost.then_some(Loss::UnknownStart), "{since:?} {ended_ago:?}");
        }
    }
}

/// The client has all of the lost start that its node has received, which may not be all.
#[test]
fn lost_log_matters_to_positions_before_its_end() {
    let (live, lost) = (model(2, [10, 20, 30]), origin(1).start());
    for (has, loss) in [(1, Some(Loss::UnknownStart)), (2, None)] {
        let since = Since::Position(position([(lost, 5), (live.start, has)]));
        let mut answers = Answers::default();
        live.answer(&since, usize::MAX, &mut answers);
        let known = heard(&mut answers, lost);
        (known.generation, known.ended) = (1, position([(live.start, 2)]));
        let upto = Some(position([(lost, 5), (live.start, 3)]));
        assert_eq!(merge(answers, &ReadRange { since, upto, most: 5 }).loss, loss);
    }
}

#[test]
fn evicted_value_is_a_loss_until_superseded() {
    let price = [topic("default", "price")];
    let loss = |log: &Log| {
        let (items, start) = (log.read(&price[0], &Since::Latest, usize::MAX), log.start());
        let part =
            LogPart { start, generation: None, upto: 1, items, is_newer: false, is_old: false };
        let answers = Answers { parts: vec![part], ..Answers::default() };
        merge(answers, &ReadRange { since: Since::Latest, upto: None, most: 1 }).loss
    };
    let [mut superseded, mut forgotten] = [(); 2].map(|()| log_of_values(1, &price, 20));
    for log in [&mut superseded, &mut forgotten] {
        log.evict(&price[0]);
        assert_eq!(loss(log), Some(Loss::Evicted));
    }
    superseded.supersede(&price[0], Stamp(21));
    assert!(forgotten.forget_trace());
    assert_eq!([&superseded, &forgotten].map(loss), [None, Some(Loss::Evicted)]);
}
