//! Three tables that share their records, while members move, calls fail and reporters die.

use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet};
use std::time::Duration;

use proptest::prelude::*;
use waxwing_base::types::{ClusterName, Namespace, Time, TopicHasher};

use super::{Action, CallError, Facts, Retry, Table};
use crate::subject::{Phase, Progress, Receiver, Subject};

fn subject(user: Option<&str>) -> Subject {
    let hasher = TopicHasher::new(&ClusterName::parse("test").unwrap());
    let topic = hasher.topic(&Namespace::default(), "room", 4).unwrap();
    Subject { topic, receiver: Receiver::Handler, user: user.map(Into::into) }
}

#[derive(Default)]
struct Model {
    tables: [Table; 3],
    reporter: usize,
    records: HashMap<(usize, Subject), Progress>,
    members: BTreeSet<&'static str>,
    /// The receiver has each call, but its answers are lost.
    loses_answers: bool,
    /// The node's queue has no room for calls.
    is_busy: bool,
    is_cut_off: bool,
    is_any_node_down: bool,
    now: Time,
    ids: HashSet<(Subject, u64, bool)>,
    /// The epochs of the subjects that the receiver considers present. The topic has the name "".
    received: BTreeMap<String, u64>,
    dropped: usize,
}

impl Model {
    fn note(&mut self, subject: &Subject, seen: Option<Progress>) {
        self.tables.iter_mut().for_each(|table| table.note(subject, seen, self.now));
    }

    fn toggle(&mut self, user: &'static str) {
        let _ = self.members.remove(user) || self.members.insert(user);
        self.note(&subject(Some(user)), None);
        self.note(&subject(None), None);
    }

    /// Replaces the reporter's process by one that reads the presences and the remaining records.
    fn kill(&mut self) {
        let dead = self.reporter;
        self.records.retain(|(node, _), _| *node != dead);
        (self.tables[dead], self.reporter) = (Table::default(), (dead + 1) % 3);
        for ((_, subject), progress) in self.records.clone() {
            self.note(&subject, Some(progress));
        }
        self.tables[self.reporter].subjects().iter().for_each(|subject| self.note(subject, None));
    }

    fn pass(&mut self, time: Duration) {
        let end = self.now + time;
        loop {
            let due = (0..3).filter_map(|node| Some((self.tables[node].next_due()?, node)));
            let first = due.filter(|((at, _), _)| *at <= end).min_by_key(|((at, _), _)| *at);
            let Some(((at, subject), node)) = first else { break };
            let subject = subject.clone();
            self.now = at;
            let user = subject.user.as_deref();
            let facts = Facts {
                is_wanted: true,
                is_present: user.map_or(!self.members.is_empty(), |it| self.members.contains(it)),
                is_reporter: node == self.reporter,
                recorded: (0..3)
                    .filter_map(|it| self.records.get(&(it, subject.clone())))
                    .max()
                    .copied(),
                is_cut_off: self.is_cut_off,
                is_any_node_down: self.is_any_node_down,
                unix_ms: at.as_millis(),
            };
            for action in self.tables[node].step(&subject, facts, at) {
                self.act(node, &subject, action);
            }
        }
        self.now = end;
    }

    fn act(&mut self, node: usize, subject: &Subject, action: Action) {
        match action {
            Action::Record(progress) => {
                self.records.remove(&(node, subject.clone()));
                self.records.extend(progress.map(|it| ((node, subject.clone()), it)));
                self.note(subject, progress);
            }
            Action::Send(progress) => {
                if !self.is_busy {
                    self.receive(subject, progress);
                }
                let retry =
                    Retry { error: self.is_busy.then_some(CallError::Busy), ..Retry::default() };
                let result = if self.loses_answers || self.is_busy { Err(retry) } else { Ok(()) };
                if let Some(action) = self.tables[node].sent(subject, progress, result, self.now) {
                    self.act(node, subject, action);
                }
            }
            Action::GiveUp => self.dropped += 1,
        }
    }

    fn receive(&mut self, subject: &Subject, Progress { epoch, phase }: Progress) {
        let (name, begins) = (subject.user.as_deref().unwrap_or(""), phase == Phase::Beginning);
        if !self.ids.insert((subject.clone(), epoch, begins)) {
            return;
        }
        if begins {
            assert_eq!(self.received.insert(name.to_owned(), epoch), None, "{name} begins twice");
        } else {
            assert_eq!(self.received.remove(name), Some(epoch), "{name} has not begun");
        }
        assert!(
            self.received.is_empty() || self.received.contains_key(""),
            "no topic for a member"
        );
    }
}

proptest! {
    #[test]
    fn events_alternate_and_reach_the_true_state(
        steps in prop::collection::vec((0..5, prop::sample::select(&[0, 50, 400, 4_000, 40_000][..])), 0..40),
    ) {
        let mut model = Model::default();
        for (step, ms) in steps {
            match step {
                0 | 1 => model.toggle("ann"),
                2 => model.toggle("bob"),
                3 => model.kill(),
                _ => model.loses_answers ^= true,
            }
            model.pass(Duration::from_millis(ms));
        }
        model.loses_answers = false;
        model.pass(Duration::from_secs(200));
        let topic = (!model.members.is_empty()).then_some("");
        prop_assert!(model.received.keys().eq(topic.into_iter().chain(model.members.clone())));
        model.members.clone().into_iter().for_each(|user| model.toggle(user));
        model.pass(Duration::from_secs(200));
        prop_assert!(model.received.is_empty() && model.records.is_empty());
        prop_assert!(model.tables.iter().all(|it| it.entries.is_empty() && it.members.is_empty()));
    }
}

#[test]
fn short_absence_sends_nothing() {
    for (is_cut_off, absent_s, events) in
        [(false, 2, 2), (false, 5, 6), (true, 59, 2), (true, 62, 6)]
    {
        let mut model = Model { is_cut_off, ..Model::default() };
        for seconds in [5, absent_s, 5] {
            model.toggle("ann");
            model.pass(Duration::from_secs(seconds));
        }
        assert_eq!(model.ids.len(), events, "{is_cut_off} {absent_s}");
    }
}

#[test]
fn failing_receiver_frees_memory_after_an_hour() {
    let mut model = Model { loses_answers: true, ..Model::default() };
    for (seconds, dropped) in [(7_200, 0), (3_700, 1)] {
        model.toggle("ann");
        model.pass(Duration::from_secs(seconds));
        assert_eq!(model.dropped, dropped);
    }
    assert!(model.records.is_empty() && model.tables.iter().all(|it| it.entries.is_empty()));
}

#[test]
fn full_namespace_drops_failing_events_early() {
    let (mut model, users) = (Model::default(), ["a", "b", "c", "d", "e", "f"]);
    for loses_answers in [false, true] {
        model.loses_answers = loses_answers;
        users.into_iter().for_each(|user| model.toggle(user));
        model.pass(Duration::from_secs(60));
    }
    assert_eq!(model.dropped, users.len());
}

#[test]
fn full_namespace_keeps_ends_until_queue_has_room() {
    let (mut model, users) = (Model::default(), ["a", "b", "c", "d", "e", "f"]);
    for is_busy in [false, true] {
        model.is_busy = is_busy;
        users.into_iter().for_each(|user| model.toggle(user));
        model.pass(Duration::from_secs(600));
    }
    model.is_busy = false;
    model.pass(Duration::from_secs(60));
    assert_eq!((model.dropped, model.received.len()), (0, 0));
}

#[test]
fn ends_stay_recorded_while_node_is_down() {
    for (is_any_node_down, seconds, is_recorded) in
        [(false, 20, true), (false, 40, false), (true, 590, true), (true, 610, false)]
    {
        let mut model = Model { is_any_node_down, ..Model::default() };
        for seconds in [5, seconds] {
            model.toggle("ann");
            model.pass(Duration::from_secs(seconds));
        }
        assert_eq!(!model.records.is_empty(), is_recorded, "{is_any_node_down} {seconds}");
    }
}

#[test]
fn topic_vacated_elsewhere_begins_with_its_members() {
    let mut model = Model::default();
    model.toggle("ann");
    model.pass(Duration::from_secs(5));
    // Behind a partition, another node has vacated the topic. Its record has not survived.
    let ended = Progress { epoch: model.received[""], phase: Phase::Ended };
    model.received.clear();
    model.tables[1].note(&subject(None), Some(ended), model.now);
    model.pass(Duration::from_secs(5));
    assert!(model.received.keys().eq(["", "ann"]));
}

#[test]
fn reporter_without_memory_learns_of_open_subjects() {
    let mut model = Model::default();
    model.toggle("ann");
    model.pass(Duration::from_secs(5));
    model.kill();
    model.reporter = 0;
    model.toggle("ann");
    model.pass(Duration::from_secs(15));
    assert!(model.received.is_empty());
}
