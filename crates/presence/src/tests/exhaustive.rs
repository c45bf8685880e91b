//! Exhaustive search of the small cluster in `tiny`. From each of a few scenes, the checker of
//! stateright tries every order of all steps, up to a depth.
//!
//! A debug build searches the default depths in some seconds. `WAXWING_DEPTH=4 cargo test -p
//! waxwing-presence --release --lib exhaustive -- --nocapture` searches deeper and prints the number of
//! states.

use std::fmt;
use std::hash::{Hash, Hasher};

use stateright::{Checker, HasDiscoveries, Model, Property};

use super::super::InjectedBug;
use super::tiny::{NODES, Tiny, TinyStep};

/// Agreement is checked from one in this many states. Each check needs a complete run to the end,
/// and checking all states would take ten times as long.
const AGREEING: u64 = 20;

/// Steps that could be repeated without end: an index into `State::spent`, and how often each kind
/// may happen after the scene.
fn budget(step: TinyStep) -> Option<(usize, u8)> {
    match step {
        TinyStep::Attach { .. } => Some((0, 3)),
        TinyStep::Stale { .. } => Some((1, 1)),
        TinyStep::Crash { .. } | TinyStep::Reincarnate { .. } => Some((2, 1)),
        TinyStep::Forget { .. } => Some((3, 1)),
        TinyStep::Drain { .. } => Some((4, 1)),
        TinyStep::Pass => Some((5, 2)),
        TinyStep::Down { .. } => Some((6, 1)),
        TinyStep::PullWhole { .. } => Some((7, 1)),
        _ => None,
    }
}

const BUDGETS: usize = 8;

/// Steps that happen before the search starts.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Scene {
    Nothing,
    /// One session is attached to a, and all nodes know its claim.
    Settled,
    /// The session has moved to b, and no other node knows.
    Moved,
    /// The session has moved to b and back to a. c knows only the claim of b.
    ThereAndBack,
    /// Both sessions have the presence, at a and b. Neither node knows the other claim.
    Twice,
    /// Another session has taken the presence over at b. a knows this, and c doesn't.
    TakenOver,
    /// a has handed its presences over to b and stops. c doesn't know this.
    Drained,
    /// a has crashed and restarted. Only b knows its last operations.
    Crashed,
    /// The same, and c has forgotten the old incarnation.
    Forgotten,
}

const SCENES: [Scene; 9] = [
    Scene::Nothing,
    Scene::Settled,
    Scene::Moved,
    Scene::ThereAndBack,
    Scene::Twice,
    Scene::TakenOver,
    Scene::Drained,
    Scene::Crashed,
    Scene::Forgotten,
];

impl Scene {
    /// Sessions that move back and forth test the ownership rules most, so their search is deeper.
    fn depth(self) -> usize {
        if matches!(self, Self::Moved | Self::ThereAndBack) { 3 } else { 2 }
    }

    fn steps(self) -> Vec<TinyStep> {
        let attach = |session, node| TinyStep::Attach { session, node };
        let pull = |to, from, of| TinyStep::Pull { to, from, of };
        let all_know = |of: usize| {
            let others = (0..NODES).filter(move |to| *to != of);
            others.map(move |to| pull(to, of, of)).collect::<Vec<_>>()
        };
        let settled = [vec![attach(0, 0)], all_know(0)].concat();
        let more = match self {
            Self::Nothing => return Vec::new(),
            Self::Settled => vec![],
            Self::Moved => vec![attach(0, 1)],
            Self::ThereAndBack => vec![attach(0, 1), pull(2, 1, 1), pull(0, 1, 1), attach(0, 0)],
            Self::Twice => return vec![attach(0, 0), attach(1, 1)],
            Self::TakenOver => vec![attach(1, 1), pull(0, 1, 1)],
            Self::Drained => vec![TinyStep::Drain { from: 0, to: 1 }],
            Self::Crashed => vec![attach(1, 0), pull(1, 0, 0), TinyStep::Crash { node: 0 }],
            Self::Forgotten => {
                vec![
                    attach(1, 0),
                    pull(1, 0, 0),
                    TinyStep::Crash { node: 0 },
                    TinyStep::Forget { at: 2 },
                ]
            }
        };
        [settled, more].concat()
    }
}

#[derive(Clone)]
struct State {
    tiny: Tiny,
    spent: [u8; BUDGETS],
    /// Not part of the hash, because the search reaches each state by the shortest way first.
    depth: usize,
    error: Option<String>,
}

impl Hash for State {
    fn hash<H: Hasher>(&self, hash: &mut H) {
        (&self.tiny, self.spent, &self.error).hash(hash);
    }
}

impl State {
    fn fingerprint(&self) -> u64 {
        let mut hash = std::hash::DefaultHasher::new();
        self.hash(&mut hash);
        hash.finish()
    }
}

impl PartialEq for State {
    fn eq(&self, other: &Self) -> bool {
        self.fingerprint() == other.fingerprint()
    }
}

impl fmt::Debug for State {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}\n{}", self.error.as_deref().unwrap_or("fine"), self.tiny.brief())
    }
}

struct Search {
    scene: Scene,
    depth: usize,
    injected_bug: Option<InjectedBug>,
}

impl Search {
    fn agrees(&self, state: &State) -> bool {
        state.error.is_some()
            || !state.fingerprint().is_multiple_of(AGREEING)
            || state.tiny.clone().agree().is_ok()
    }
}

const NOTHING_WRONG: &str =
    "the presence never leaves without a reason, and no forgotten data returns";
const AGREE: &str = "all nodes agree when everything is delivered";

impl Model for Search {
    type State = State;
    type Action = TinyStep;

    fn init_states(&self) -> Vec<State> {
        let mut tiny = Tiny::new(self.injected_bug);
        let mut error = None;
        for step in self.scene.steps() {
            error = error.or(tiny.step(step).err());
        }
        vec![State { tiny, spent: [0; BUDGETS], depth: 0, error }]
    }

    fn actions(&self, state: &State, actions: &mut Vec<TinyStep>) {
        if state.depth == self.depth || state.error.is_some() {
            return;
        }
        let affordable =
            |step: &TinyStep| budget(*step).is_none_or(|(of, most)| state.spent[of] < most);
        let changes = |step: &TinyStep| match step {
            TinyStep::Up { at, node } => !state.tiny.is_up(*at, *node),
            _ => true,
        };
        let choices = state.tiny.choices().into_iter();
        actions.extend(choices.filter(affordable).filter(changes));
    }

    fn next_state(&self, state: &State, step: TinyStep) -> Option<State> {
        let mut next = state.clone();
        next.depth += 1;
        if let Some((of, _)) = budget(step) {
            next.spent[of] += 1;
        }
        next.error = next.tiny.step(step).err();
        Some(next)
    }

    fn properties(&self) -> Vec<Property<Self>> {
        vec![
            Property::always(NOTHING_WRONG, |_, state: &State| state.error.is_none()),
            Property::always(AGREE, Self::agrees),
        ]
    }
}

#[test]
fn every_order_of_steps_is_safe() {
    let given = std::env::var("WAXWING_DEPTH").map(|depth| depth.parse().unwrap()).ok();
    let mut states = 0;
    for scene in SCENES {
        let depth = given.unwrap_or_else(|| scene.depth());
        let checker = Search { scene, depth, injected_bug: None }.checker().spawn_bfs().join();
        states += checker.unique_state_count();
        println!(
            "{scene:?}: {} states by {} steps, depth {}",
            checker.unique_state_count(),
            checker.state_count(),
            checker.max_depth() - 1
        );
        checker.assert_properties();
    }
    println!("{states} states");
    assert!(states > 1_000, "{states} states are too few to prove anything");
}

/// The search also finds bugs that are close to one of the scenes.
#[test]
fn search_finds_injected_bugs() {
    for (injected_bug, scene, depth) in [
        (InjectedBug::NoBecause, Scene::Moved, 2),
        (InjectedBug::ForgottenTaken, Scene::Forgotten, 3),
    ] {
        let search = Search { scene, depth, injected_bug: Some(injected_bug) };
        let checker = search.checker().finish_when(HasDiscoveries::AnyFailures).spawn_bfs().join();
        let found = checker.discovery(NOTHING_WRONG);
        let path = found.unwrap_or_else(|| panic!("{injected_bug:?} was not found")).into_actions();
        println!("{injected_bug:?}: {} states, then {path:?}", checker.unique_state_count());
    }
}
