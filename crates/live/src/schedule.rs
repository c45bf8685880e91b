//! Decides which calls the parts of a namespace make, and which parts show each result.
//!
//! Parts with equal views form a *group*, which has one render at a time and then rests. A message
//! only marks its topic, and the topic marks its groups at most once in a pause. A part is outside
//! all groups while it has an event, and while its page does not read.
//!
//! `Tick`s put changes and the beginnings of calls into one order.
//!
//! Invariants:
//!
//! - A part has one event at a time, in the order of their arrival.
//! - After a change of one of its topics, a part shows the result of a call that began later.
//! - A part shows a render only if it was in the group when the call began. So it never returns to
//!   an earlier result, or to that for an earlier state.

use std::collections::{BTreeSet, HashMap, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use waxwing_base::types::Time;
use waxwing_pubsub::pieces::TOPIC_PREFIX;
use waxwing_pubsub::split_map::{SplitKey, SplitMap};

use super::view::View;

/// The rest after a failed render, for each failure in a row up to `FAILURES_COUNTED`.
const RETRY_PAUSE: Duration = Duration::from_millis(500);
const FAILURES_COUNTED: u32 = 4;

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) struct PartId(pub(crate) u64);

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) struct GroupId(u64);

impl SplitKey for PartId {}
impl SplitKey for GroupId {}
impl SplitKey for View {}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
struct Tick(u64);

/// What a part does not receive while its page has no room.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Pause {
    /// The line is slow. A click must still reach the backend.
    Renders,
    /// The mailbox is full, so events wait, too.
    All,
}

#[derive(Debug, Clone, Copy)]
pub(crate) struct ScheduleLimits {
    /// The shortest time between two visits of a topic's groups.
    pub(crate) pause: Duration,
    /// Renders after messages that run at the same time, for each name of a part.
    pub(crate) renders: usize,
}

/// What the caller must do, before it passes the next input.
#[derive(Debug)]
pub(crate) enum Step<E> {
    /// Call the backend, and pass the result to `rendered` or `render_failed`.
    Render(Render),
    /// Call the backend, and then `event_done`.
    Event { part: PartId, view: Arc<View>, event: E },
    /// No part has this topic any more.
    Forget(Arc<str>),
}

#[derive(Debug)]
pub(crate) struct Render {
    pub(crate) group: GroupId,
    pub(crate) view: Arc<View>,
    /// Any part of the group.
    pub(crate) part: PartId,
    began: Tick,
    is_in_lane: bool,
}

/// `E` is an event.
#[derive(Debug)]
pub(crate) struct Schedule<E> {
    pub(crate) limits: ScheduleLimits,
    tick: Tick,
    parts: SplitMap<PartId, Part<E>>,
    groups: SplitMap<GroupId, Group>,
    by_view: SplitMap<Arc<View>, GroupId>,
    topics: SplitMap<Arc<str>, Topic>,
    /// By the name of the parts. So slow renders delay no other kind of part.
    lanes: HashMap<Arc<str>, Lane>,
    timers: BTreeSet<(Time, Timer)>,
    steps: VecDeque<Step<E>>,
}

#[derive(Debug)]
struct Part<E> {
    view: Arc<View>,
    place: Place,
    /// When the call began whose result the part shows. `None` if it needs a new one anyway.
    shows: Option<Tick>,
    has_joined: bool,
    /// The page does not read.
    pause: Option<Pause>,
    events: VecDeque<E>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Place {
    Group { id: GroupId, since: Tick },
    Event { began: Tick },
    Outside,
}

#[derive(Debug)]
struct Group {
    view: Arc<View>,
    parts: BTreeSet<PartId>,
    /// Number of parts that wait for their first render.
    joining: usize,
    phase: Phase,
    /// The group needs another render.
    is_marked: bool,
    /// When its last render began.
    began: Tick,
    /// Failed renders in a row.
    failures: u32,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Phase {
    Idle,
    InLane,
    Calling,
    Resting,
}

#[derive(Debug, Default)]
struct Topic {
    /// Number of parts, also outside groups.
    parts: usize,
    /// These parts, if the topic can have pieces.
    piece_receivers: BTreeSet<PartId>,
    groups: BTreeSet<GroupId>,
    /// The last change. `None` until the subscription is confirmed.
    changed: Option<Tick>,
    next_visit: Time,
    has_timer: bool,
}

#[derive(Debug, Default)]
struct Lane {
    running: usize,
    waiting: VecDeque<GroupId>,
}

#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Timer {
    Visit(Arc<str>),
    Rested(GroupId),
}

/// Parts and their events.
impl<E> Schedule<E> {
    pub(crate) fn new(limits: ScheduleLimits) -> Self {
        Self {
            limits,
            tick: Tick::default(),
            parts: SplitMap::default(),
            groups: SplitMap::default(),
            by_view: SplitMap::default(),
            topics: SplitMap::default(),
            lanes: HashMap::new(),
            timers: BTreeSet::new(),
            steps: VecDeque::new(),
        }
    }

    pub(crate) fn next_step(&mut self) -> Option<Step<E>> {
        self.steps.pop_front()
    }

    pub(crate) fn view(&self, id: PartId) -> Option<&Arc<View>> {
        self.parts.get(&id).map(|part| &part.view)
    }

    pub(crate) fn groups(&self) -> usize {
        self.groups.len()
    }

    pub(crate) fn has_topic(&self, topic: &str) -> bool {
        self.topics.contains_key(topic)
    }

    pub(crate) fn piece_receivers(&self, topic: &str) -> Vec<PartId> {
        self.topics.get(topic).into_iter().flat_map(|it| &it.piece_receivers).copied().collect()
    }

    pub(crate) fn is_paused(&self, id: PartId) -> bool {
        self.parts.get(&id).is_some_and(|part| part.pause.is_some())
    }

    /// Whether the part shows a result from after the last change of its topics.
    pub(crate) fn is_current(&self, id: PartId) -> bool {
        self.parts.get(&id).is_some_and(|part| {
            let mut topics = part.view.topics.iter().filter_map(|name| self.topics.get(name));
            part.shows.is_some() && topics.all(|topic| topic.changed <= part.shows)
        })
    }

    /// The caller subscribes to the view's topics, and reports each confirmation to `changed`.
    pub(crate) fn join(&mut self, id: PartId, view: View) {
        self.hold_topics(id, &view);
        let (view, place, events) = (Arc::new(view), Place::Outside, VecDeque::new());
        let part = Part { view, place, shows: None, has_joined: false, pause: None, events };
        self.parts.insert(id, part);
        self.place(id);
    }

    /// Removes the part with its waiting events.
    pub(crate) fn leave(&mut self, id: PartId) {
        self.leave_group(id);
        if let Some(part) = self.parts.remove(&id) {
            self.release_topics(id, &part.view);
        }
    }

    /// Drops the event if the part has ended.
    pub(crate) fn event(&mut self, id: PartId, event: E) {
        self.parts.modify(&id, |part| part.events.push_back(event));
        self.place(id);
    }

    /// The newest event that has not begun.
    pub(crate) fn last_event(&mut self, id: PartId) -> Option<&mut E> {
        self.parts.get_mut(&id)?.events.back_mut()
    }

    /// `view` has the new state and topics, and is `None` after a failure. The backend may have
    /// changed its data, so a part that has received no HTML renders again.
    pub(crate) fn event_done(&mut self, id: PartId, view: Option<View>, has_html: bool) {
        let Some(part) = self.parts.get_mut(&id) else { return };
        let Place::Event { began } = part.place else { return };
        (part.place, part.shows) = (Place::Outside, has_html.then_some(began));
        if let Some(view) = view {
            self.set_view(id, Arc::new(view));
        }
        self.place(id);
    }

    /// The part keeps its view and its HTML, so a render that is due still happens.
    pub(crate) fn event_done_without_render(&mut self, id: PartId) {
        self.parts.modify(&id, |part| part.place = Place::Outside);
        self.place(id);
    }

    /// The part must be paused.
    pub(crate) fn render_after_pause(&mut self, id: PartId) {
        self.parts.modify(&id, |part| part.shows = None);
    }

    /// Returns whether the part was not paused before.
    pub(crate) fn set_pause(&mut self, id: PartId, pause: Option<Pause>) -> bool {
        let Some(part) = self.parts.get_mut(&id) else { return false };
        let was_paused = std::mem::replace(&mut part.pause, pause).is_some();
        self.place(id);
        !was_paused
    }

    /// Moves a part to where it belongs: to its next event, into its group, or outside.
    fn place(&mut self, id: PartId) {
        let Some(part) = self.parts.get(&id) else { return };
        let has_event = part.has_joined && !part.events.is_empty();
        match part.place {
            Place::Event { .. } => {}
            _ if has_event && part.pause != Some(Pause::All) => self.begin_event(id),
            _ if part.pause.is_some() => self.leave_group(id),
            Place::Outside => self.enter_group(id),
            Place::Group { .. } => {}
        }
    }

    fn begin_event(&mut self, id: PartId) {
        self.leave_group(id);
        let began = self.next_tick();
        let Some(part) = self.parts.get_mut(&id) else { return };
        let Some(event) = part.events.pop_front() else { return };
        if part.events.is_empty() {
            // Frees the buffer of an idle part.
            part.events = VecDeque::new();
        }
        part.place = Place::Event { began };
        self.steps.push_back(Step::Event { part: id, view: part.view.clone(), event });
    }

    /// The part must be outside all groups.
    fn set_view(&mut self, id: PartId, view: Arc<View>) {
        self.hold_topics(id, &view);
        let Some(part) = self.parts.get_mut(&id) else { return };
        // The call had the people of the old topic.
        part.shows = part.shows.filter(|_| part.view.track == view.track);
        let old = std::mem::replace(&mut part.view, view);
        self.release_topics(id, &old);
    }

    fn next_tick(&mut self) -> Tick {
        self.tick.0 += 1;
        self.tick
    }
}

/// Topics.
impl<E> Schedule<E> {
    /// Reports a message, a gap or a change of presence. The first call confirms the subscription.
    pub(crate) fn changed(&mut self, name: &Arc<str>, now: Time) {
        let tick = self.next_tick();
        let Some(topic) = self.topics.get_mut(name) else { return };
        topic.changed = Some(tick);
        if topic.has_timer {
            return;
        }
        if now < topic.next_visit {
            topic.has_timer = true;
            self.timers.insert((topic.next_visit, Timer::Visit(name.clone())));
        } else {
            self.visit(name, now);
        }
    }

    /// When `run_timers` has something to do.
    pub(crate) fn next_timer(&self) -> Option<Time> {
        self.timers.first().map(|(at, _)| *at)
    }

    pub(crate) fn run_timers(&mut self, now: Time) {
        while self.next_timer().is_some_and(|at| at <= now)
            && let Some((_, timer)) = self.timers.pop_first()
        {
            match timer {
                Timer::Visit(name) => self.visit(&name, now),
                Timer::Rested(id) => {
                    self.groups.modify(&id, |group| group.phase = Phase::Idle);
                    self.advance(id);
                }
            }
        }
    }

    /// Marks the groups whose last render began before the topic's last change.
    fn visit(&mut self, name: &str, now: Time) {
        let Some(topic) = self.topics.get_mut(name) else { return };
        (topic.has_timer, topic.next_visit) = (false, now + self.limits.pause);
        let (changed, ids) = (topic.changed, Vec::from_iter(topic.groups.iter().copied()));
        for id in ids {
            self.groups.modify(&id, |it| it.is_marked |= Some(it.began) < changed);
            self.advance(id);
        }
    }

    fn hold_topics(&mut self, id: PartId, view: &View) {
        for name in &view.topics {
            let topic = self.topics.get_or_insert_with(name.clone(), Topic::default);
            topic.parts += 1;
            topic.piece_receivers.extend(name.starts_with(TOPIC_PREFIX).then_some(id));
        }
    }

    fn release_topics(&mut self, id: PartId, view: &View) {
        for name in &view.topics {
            let Some(topic) = self.topics.get_mut(name) else { continue };
            topic.parts -= 1;
            if topic.piece_receivers.contains(&id)
                && self.parts.get(&id).is_none_or(|part| !part.view.topics.contains(name))
            {
                topic.piece_receivers.remove(&id);
            }
            if topic.parts == 0 {
                self.timers.remove(&(topic.next_visit, Timer::Visit(name.clone())));
                self.topics.remove(name);
                self.steps.push_back(Step::Forget(name.clone()));
            }
        }
    }
}

/// Groups and their renders.
impl<E> Schedule<E> {
    /// The parts that may show the result of this render.
    pub(crate) fn audience(&self, render: &Render) -> Vec<PartId> {
        let was_there = |id: &PartId| {
            let place = self.parts.get(id).map(|part| part.place);
            matches!(place, Some(Place::Group { since, .. }) if since < render.began)
        };
        let parts = self.groups.get(&render.group).into_iter().flat_map(|group| &group.parts);
        parts.copied().filter(was_there).collect()
    }

    /// The audience shows the result. `view` has other topics or another `track` than the render's
    /// view. The group rests until `until`.
    pub(crate) fn rendered(&mut self, render: &Render, view: Option<View>, until: Time) {
        let (audience, view) = (self.audience(render), view.map(Arc::new));
        for id in &audience {
            let Some(part) = self.parts.get_mut(id) else { continue };
            part.shows = Some(render.began);
            if !std::mem::replace(&mut part.has_joined, true) {
                self.groups.modify(&render.group, |group| group.joining -= 1);
            }
        }
        self.groups.modify(&render.group, |group| group.failures = 0);
        self.end_render(render, until);
        for id in audience {
            if let Some(view) = &view {
                self.leave_group(id);
                self.set_view(id, view.clone());
            }
            self.place(id);
        }
        // Otherwise a backend that names new topics in each answer would be called without a pause.
        let new = view.and_then(|view| self.by_view.get(&view).copied());
        if let Some(id) =
            new.filter(|id| self.groups.get(id).is_some_and(|it| it.phase == Phase::Idle))
        {
            self.rest(id, until);
        }
    }

    pub(crate) fn render_failed(&mut self, render: &Render, now: Time) {
        let failures = self.groups.get_mut(&render.group).map_or(0, |group| {
            (group.is_marked, group.failures) = (true, FAILURES_COUNTED.min(group.failures + 1));
            group.failures
        });
        self.end_render(render, now + RETRY_PAUSE * failures);
    }

    fn end_render(&mut self, render: &Render, until: Time) {
        self.rest(render.group, until);
        if let Some(lane) = self.lanes.get_mut(&render.view.name).filter(|_| render.is_in_lane) {
            lane.running -= 1;
            self.run_lane(&render.view.name);
        }
    }

    fn rest(&mut self, id: GroupId, until: Time) {
        if let Some(group) = self.groups.get_mut(&id) {
            group.phase = Phase::Resting;
            self.timers.insert((until, Timer::Rested(id)));
        }
    }

    fn enter_group(&mut self, id: PartId) {
        let (since, is_current) = (self.next_tick(), self.is_current(id));
        let Some(part) = self.parts.get_mut(&id) else { return };
        let group_id = *self.by_view.get_or_insert_with(part.view.clone(), || GroupId(since.0));
        let group = self.groups.get_or_insert_with(group_id, || {
            for name in &part.view.topics {
                self.topics
                    .get_or_insert_with(name.clone(), Topic::default)
                    .groups
                    .insert(group_id);
            }
            Group::new(part.view.clone(), since)
        });
        group.is_marked |= !is_current;
        group.joining += usize::from(!part.has_joined);
        group.parts.insert(id);
        // The parts of a group share one copy of their view.
        (part.view, part.place) = (group.view.clone(), Place::Group { id: group_id, since });
        self.advance(group_id);
    }

    fn leave_group(&mut self, id: PartId) {
        let Some(part) = self.parts.get_mut(&id) else { return };
        let Place::Group { id: group_id, .. } = part.place else { return };
        part.place = Place::Outside;
        let Some(group) = self.groups.get_mut(&group_id) else { return };
        group.joining -= usize::from(!part.has_joined);
        group.parts.remove(&id);
        if group.parts.is_empty() {
            self.groups.remove(&group_id);
            self.by_view.remove(&part.view);
            for name in &part.view.topics {
                self.topics.modify(name, |it| _ = it.groups.remove(&group_id));
            }
        }
    }

    /// Begins the group's render if it is due. Joins bypass the lane.
    fn advance(&mut self, id: GroupId) {
        let Some(group) = self.groups.get_mut(&id).filter(|group| group.is_marked) else { return };
        let is_confirmed = |name| self.topics.get(name).is_some_and(|it| it.changed.is_some());
        match group.phase {
            Phase::Calling | Phase::Resting => {}
            _ if !group.view.topics.iter().all(is_confirmed) => {}
            _ if group.joining > 0 => self.begin_render(id, false),
            Phase::InLane => {}
            Phase::Idle => {
                group.phase = Phase::InLane;
                let name = group.view.name.clone();
                self.lanes.entry(name.clone()).or_default().waiting.push_back(id);
                self.run_lane(&name);
            }
        }
    }

    fn run_lane(&mut self, name: &str) {
        while let Some(lane) = self.lanes.get_mut(name)
            && lane.running < self.limits.renders
        {
            let Some(id) = lane.waiting.pop_front() else {
                if lane.running == 0 {
                    self.lanes.remove(name);
                }
                return;
            };
            if self.groups.get(&id).is_some_and(|group| group.phase == Phase::InLane) {
                lane.running += 1;
                self.begin_render(id, true);
            }
        }
    }

    fn begin_render(&mut self, id: GroupId, is_in_lane: bool) {
        let began = self.next_tick();
        let Some(group) = self.groups.get_mut(&id) else { return };
        let Some(&part) = group.parts.first() else { return };
        (group.phase, group.is_marked, group.began) = (Phase::Calling, false, began);
        let view = group.view.clone();
        self.steps.push_back(Step::Render(Render { group: id, view, part, began, is_in_lane }));
    }
}

impl Group {
    /// `enter_group` marks the group for changes before `since`.
    fn new(view: Arc<View>, since: Tick) -> Self {
        let (parts, phase) = (BTreeSet::new(), Phase::Idle);
        Self { view, parts, joining: 0, phase, is_marked: false, began: since, failures: 0 }
    }
}

#[cfg(test)]
mod tests;
