//! Runs the schedule against a backend with random delays and failures, and checks what each part
//! shows.

use std::collections::BTreeMap;

use proptest::prelude::*;

use super::*;
use crate::view::Viewer;

const PAUSE: Duration = Duration::from_millis(100);
const LIMITS: ScheduleLimits = ScheduleLimits { pause: PAUSE, renders: 2 };
const TOPICS: [&str; 3] = ["a", "b", "c"];
const PARTS: u64 = 6;

fn view(viewer: Viewer, topics: &[&str]) -> View {
    let topics = topics.iter().copied().map(Arc::from).collect();
    let [channel, name, args, state] = ["lv:A", "A", "{}", "0"].map(Arc::from);
    View { channel, name, args, state, topics, track: None, viewer }
}

/// Bit `n` selects topic `n`.
fn topics(bits: u8) -> Vec<String> {
    let chosen = TOPICS.iter().enumerate().filter(|(at, _)| bits >> at & 1 == 1);
    chosen.map(|(_, name)| (*name).to_owned()).collect()
}

/// The first number selects a part, a topic or an open call.
#[derive(Debug, Clone)]
enum Action {
    Join {
        is_shared: bool,
        topics: u8,
    },
    Leave(usize),
    Event(usize),
    Pause(usize, bool),
    /// Also confirms the subscription.
    Publish(usize),
    Answer {
        call: usize,
        changes_state: bool,
        topics: Option<u8>,
    },
    Fail(usize),
    SkipRender(usize),
    Wait(u64),
}

fn action() -> impl Strategy<Value = Action> {
    let (index, topics) = (0..60_usize, 0..8_u8);
    let answer =
        (index.clone(), prop::bool::weighted(0.3), prop::option::weighted(0.15, topics.clone()));
    let answer = answer.prop_map(|(call, changes_state, topics)| Action::Answer {
        call,
        changes_state,
        topics,
    });
    prop_oneof![
        2 => (any::<bool>(), topics)
            .prop_map(|(is_shared, topics)| Action::Join { is_shared, topics: topics | 1 }),
        1 => index.clone().prop_map(Action::Leave),
        4 => index.clone().prop_map(Action::Event),
        1 => (index.clone(), any::<bool>()).prop_map(|(at, is)| Action::Pause(at, is)),
        5 => index.clone().prop_map(Action::Publish),
        8 => answer,
        2 => index.clone().prop_map(Action::SkipRender),
        2 => index.prop_map(Action::Fail),
        4 => (0..150_u64).prop_map(Action::Wait),
    ]
}

/// A part as its page and its backend know it.
#[derive(Debug)]
struct Page {
    view: View,
    /// When the call began whose result it shows.
    shows: Option<u64>,
    /// It must show the result of a later call in the end.
    needs_after: u64,
    sent: u32,
    received: u32,
    has_call: bool,
    is_paused: bool,
}

enum Call {
    Render(Render),
    Event(PartId),
}

struct World {
    schedule: Schedule<u32>,
    now: Time,
    /// Counts everything that happens.
    moment: u64,
    pages: BTreeMap<PartId, Page>,
    /// With the moment of their beginning.
    calls: Vec<(u64, Call)>,
    /// The last change of each confirmed subscription.
    changed: BTreeMap<Arc<str>, u64>,
}

impl World {
    fn new() -> Self {
        let (pages, calls, changed) = Default::default();
        Self { schedule: Schedule::new(LIMITS), now: Time::ZERO, moment: 0, pages, calls, changed }
    }

    fn part(&self, at: usize) -> Option<PartId> {
        self.pages.keys().nth(at.checked_rem(self.pages.len())?).copied()
    }

    fn act(&mut self, action: &Action) {
        self.moment += 1;
        self.input(action);
        while let Some(step) = self.schedule.next_step() {
            self.moment += 1;
            match step {
                Step::Render(render) => self.calls.push((self.moment, Call::Render(render))),
                Step::Event { part, view, event } => {
                    let page = self.pages.get_mut(&part).unwrap();
                    assert!(!std::mem::replace(&mut page.has_call, true), "two events at once");
                    page.received += 1;
                    assert_eq!((event, &*view), (page.received, &page.view));
                    self.calls.push((self.moment, Call::Event(part)));
                }
                Step::Forget(topic) => _ = self.changed.remove(&topic),
            }
        }
        let in_lane = |(_, call): &&(u64, Call)| matches!(call, Call::Render(it) if it.is_in_lane);
        assert!(self.calls.iter().filter(in_lane).count() <= LIMITS.renders);
    }

    fn input(&mut self, action: &Action) -> Option<()> {
        match *action {
            Action::Join { is_shared, topics: bits } if self.pages.len() < PARTS as usize => {
                let part = PartId(self.moment);
                let viewer =
                    if is_shared { Viewer::All } else { Viewer::Guest { part, info: None } };
                let view = view(viewer, &[]).with_topics(&topics(bits));
                self.schedule.join(part, view.clone());
                let (sent, received, has_call, is_paused) = Default::default();
                let (shows, needs_after) = (None, self.moment);
                let page = Page { view, shows, needs_after, sent, received, has_call, is_paused };
                self.pages.insert(part, page);
            }
            Action::Join { .. } => {}
            Action::Leave(at) => {
                let id = self.part(at)?;
                self.pages.remove(&id);
                self.schedule.leave(id);
            }
            Action::Event(at) => {
                let id = self.part(at)?;
                let page = self.pages.get_mut(&id)?;
                page.sent += 1;
                self.schedule.event(id, page.sent);
            }
            Action::Pause(at, is_paused) => {
                let id = self.part(at)?;
                self.pages.get_mut(&id)?.is_paused = is_paused;
                self.schedule.set_pause(id, is_paused.then_some(super::Pause::All));
            }
            Action::Publish(at) => {
                let topic = Arc::from(TOPICS[at % TOPICS.len()]);
                self.schedule.has_topic(&topic).then_some(())?;
                self.schedule.changed(&topic, self.now);
                self.changed.insert(topic, self.moment);
            }
            Action::Answer { call, changes_state, topics: bits } => {
                let (began, call) = self.calls.remove(call.checked_rem(self.calls.len())?);
                self.answer(began, call, changes_state, bits.map(topics).as_deref());
            }
            Action::Fail(call) => match self.calls.remove(call.checked_rem(self.calls.len())?).1 {
                Call::Render(render) => self.schedule.render_failed(&render, self.now),
                Call::Event(id) => {
                    let page = self.pages.get_mut(&id)?;
                    (page.has_call, page.needs_after) = (false, self.moment);
                    self.schedule.event_done(id, None, false);
                }
            },
            Action::SkipRender(call) => {
                let at = call.checked_rem(self.calls.len())?;
                let Call::Event(id) = self.calls[at].1 else { return None };
                self.calls.remove(at);
                self.pages.get_mut(&id)?.has_call = false;
                self.schedule.event_done_without_render(id);
            }
            Action::Wait(ms) => {
                self.now = self.now + Duration::from_millis(ms);
                self.schedule.run_timers(self.now);
            }
        }
        Some(())
    }

    fn answer(&mut self, began: u64, call: Call, changes_state: bool, topics: Option<&[String]>) {
        let show = |page: &mut Page| {
            assert!(page.shows.replace(began) < Some(began), "the part shows an earlier result");
            page.view =
                topics.map_or_else(|| page.view.clone(), |it| page.view.clone().with_topics(it));
        };
        match call {
            Call::Render(render) => {
                for id in self.schedule.audience(&render) {
                    let page = self.pages.get_mut(&id).unwrap();
                    assert_eq!(page.view, *render.view, "the render is for another view");
                    assert!(!page.has_call && !page.is_paused);
                    show(page);
                }
                let view = topics.map(|it| View::clone(&render.view).with_topics(it));
                let view = view.filter(|view| view.topics != render.view.topics);
                self.schedule.rendered(&render, view, self.now + PAUSE);
            }
            Call::Event(id) => {
                let Some(page) = self.pages.get_mut(&id) else { return };
                show(page);
                page.has_call = false;
                if changes_state {
                    page.view.state = (page.received % 2).to_string().into();
                }
                self.schedule.event_done(id, Some(page.view.clone()), true);
            }
        }
    }

    /// Lets pages read, confirms subscriptions and answers calls, until nothing is left to do.
    fn settle(&mut self) {
        (0..self.pages.len()).for_each(|at| self.act(&Action::Pause(at, false)));
        for (at, topic) in TOPICS.into_iter().enumerate() {
            if !self.changed.contains_key(topic) {
                self.act(&Action::Publish(at));
            }
        }
        for _ in 0..10_000 {
            if !self.calls.is_empty() {
                self.act(&Action::Answer { call: 0, changes_state: false, topics: None });
            } else if self.schedule.next_timer().is_some() {
                self.act(&Action::Wait(50));
            } else {
                return;
            }
        }
        panic!("the calls don't end");
    }

    fn renders(&self) -> usize {
        self.calls.iter().filter(|(_, call)| matches!(call, Call::Render(_))).count()
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(2_000))]

    #[test]
    fn random_delays_and_failures_keep_the_promises(
        actions in prop::collection::vec(action(), 1..200),
    ) {
        let mut world = World::new();
        actions.iter().for_each(|action| world.act(action));
        world.settle();
        for page in world.pages.values() {
            prop_assert_eq!(page.received, page.sent);
            let changes = page.view.topics.iter().map(|topic| world.changed[topic]);
            let last = changes.chain([page.needs_after]).max();
            prop_assert!(page.shows > last, "{page:?} lacks the change at {last:?}");
        }
        while !world.pages.is_empty() {
            world.act(&Action::Leave(0));
        }
        let Schedule { parts, groups, by_view, topics, lanes, .. } = &world.schedule;
        let left = [parts.len(), groups.len(), by_view.len(), topics.len(), lanes.len()];
        prop_assert_eq!(left, [0; 5]);
    }
}

/// Parts that show their first render, and have the first topic.
fn joined(is_shared: bool) -> World {
    let mut world = World::new();
    (0..PARTS).for_each(|_| world.act(&Action::Join { is_shared, topics: 1 }));
    assert_eq!(world.renders(), 0, "the subscription is not confirmed");
    world.settle();
    world
}

#[test]
fn storm_causes_ten_shared_renders_per_second() {
    let (mut world, mut renders) = (joined(true), 0);
    for _ in 0..1_000 {
        world.act(&Action::Publish(0));
        renders += world.renders();
        world.act(&Action::Answer { call: 0, changes_state: false, topics: None });
        world.act(&Action::Wait(1));
    }
    assert_eq!(renders, 10);
}

#[test]
fn joins_and_events_pass_a_full_lane() {
    let mut world = joined(false);
    world.act(&Action::Leave(0));
    world.act(&Action::Publish(0));
    assert_eq!(world.renders(), LIMITS.renders);
    world.act(&Action::Join { is_shared: false, topics: 1 });
    world.act(&Action::Event(4));
    assert_eq!((world.renders(), world.calls.len()), (LIMITS.renders + 1, LIMITS.renders + 2));
}
