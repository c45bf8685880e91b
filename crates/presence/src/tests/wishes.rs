//! Random walks of one session that moves, tracks and untracks, while messages arrive in any order.
//! In the end, its last request must hold on all nodes.

use super::super::InjectedBug;
use super::walks::random;
use super::*;

const LINGER: u64 = 5_000;

/// Seed that once found a bug and that the default number of walks doesn't reach.
const REGRESSION: u64 = 2_174;

#[derive(Debug, Clone, Copy)]
enum Step {
    /// The session attaches to a node, which adopts the presences of the session that it knows.
    Attach(usize),
    /// The session tracks the presence on its latest node.
    Track,
    /// The session untracks the presence there, after the node has received all data.
    Untrack,
    /// A node learns that the session is attached to another node.
    Moved(usize),
    /// A node gets missing data of a replica from another node.
    Pull { to: usize, from: usize, of: usize },
    /// A node gets the full state of a replica from another node.
    FullState { to: usize, from: usize, of: usize },
}

fn step(state: &mut u64) -> Step {
    let node = random(state, 3);
    let (other, of) = ((node + 1 + random(state, 2)) % 3, random(state, 3));
    match random(state, 12) {
        0 | 1 => Step::Attach(node),
        2 | 3 => Step::Track,
        4 => Step::Untrack,
        5 => Step::Moved(node),
        6 => Step::FullState { to: node, from: other, of },
        _ => Step::Pull { to: node, from: other, of },
    }
}

struct Simulation {
    nodes: Nodes,
    names: Vec<Replica>,
    epoch: u64,
    at: Option<usize>,
    revision: u64,
    /// The last request of the session was to track the presence.
    tracked: bool,
}

impl Simulation {
    fn owner(&self) -> Owner {
        owner(1, self.epoch, LINGER)
    }

    fn moved(&mut self, node: usize) {
        let epoch = self.epoch;
        if self.at.is_some_and(|at| at != node) {
            self.nodes.on(node, |node, now, _| node.moved(session(1), epoch, now));
        }
    }

    fn step(&mut self, step: Step) {
        match step {
            Step::Attach(node) => {
                self.epoch += 1;
                self.at = Some(node);
                let owner = self.owner();
                self.nodes.on(node, |node, now, diff| node.attached(&owner, now, diff));
            }
            Step::Track => {
                let (Some(at), owner) = (self.at, self.owner()) else { return };
                self.revision += 1;
                self.nodes.track(at, &owner, &track("ann", "1", "x", self.revision));
                self.tracked = true;
            }
            Step::Untrack => {
                let Some(at) = self.at else { return };
                (0..3).filter(|from| *from != at).for_each(|from| self.nodes.pull_all(at, from));
                let gone = untrack("ann", "1", 0);
                self.nodes.on(at, |node, now, diff| node.untrack(session(1), &gone, now, diff));
                self.tracked = false;
            }
            Step::Moved(node) => self.moved(node),
            Step::Pull { to, from, of } => {
                if of != to {
                    self.nodes.pull(to, from, &self.names[of]);
                }
            }
            Step::FullState { to, from, of } => {
                let answer = self.nodes.all[from].full_state(&self.names[of], self.nodes.now);
                if let Answer::FullState(full_state) = answer
                    && of != to
                {
                    let source = self.names[from].name.clone();
                    let merge = |node: &mut Tracker, now, diff: &mut Diff| {
                        node.merge(&source, full_state, now, diff)
                    };
                    self.nodes.on(to, merge).unwrap();
                }
            }
        }
    }

    /// Delivers all data, reports the session's move to every node, and lets all lingers pass. Then
    /// the last request must hold on all nodes.
    fn validate(mut self) -> Result<(), String> {
        self.nodes.sync();
        (0..3).for_each(|node| self.moved(node));
        for _ in 0..3 {
            self.nodes.sync();
            self.nodes.sleep(LINGER + 1_000);
        }
        self.nodes.sync();
        let expected: &[&str] = if self.tracked { &["ann/1=x"] } else { &[] };
        for at in 0..3 {
            if self.nodes.list(at) != expected {
                return Err(format!("at {at} {:?}, not {expected:?}", self.nodes.list(at)));
            }
            if self.nodes.all[at].report().claims != expected.len() {
                return Err(format!("at {at} {:?}", self.nodes.all[at].report()));
            }
        }
        Ok(())
    }
}

fn walk(seed: u64, injected_bug: Option<InjectedBug>) -> Result<(), String> {
    let nodes = Nodes::with_injected_bug(3, injected_bug);
    let names = nodes.all.iter().map(|node| node.me().clone()).collect();
    let mut simulation =
        Simulation { nodes, names, epoch: 0, at: None, revision: 0, tracked: false };
    let mut state = seed;
    random(&mut state, 1);
    let length = 3 + random(&mut state, 22);
    let steps: Vec<Step> = (0..length).map(|_| step(&mut state)).collect();
    for step in &steps {
        simulation.step(*step);
    }
    simulation.validate().map_err(|error| format!("{error}, after {steps:?}"))
}

#[test]
fn last_request_of_session_holds() {
    let seeds: Vec<u64> = match std::env::var("SEED") {
        Ok(seed) => vec![seed.parse().unwrap()],
        Err(_) => {
            let walks = std::env::var("WAXWING_WALKS");
            let count = walks.map_or(2_000, |walks| walks.parse().unwrap());
            (0..count).chain([REGRESSION]).collect()
        }
    };
    for seed in seeds {
        if let Err(error) = walk(seed, None) {
            panic!(
                "seed {seed}: {error}\nrepeat it with: SEED={seed} cargo test -p waxwing-presence --lib last_request_of"
            );
        }
    }
}
