//! Simulations of browser tabs whose pages reload, are copied, and open on two nodes at once.
//!
//! A tab has one session, no node sees its user leave in a reload, and nothing of it stays after
//! its end. Seeds from `FIRST_SEED` on run these simulations.

mod page;

use std::cell::RefCell;
use std::rc::Rc;
use std::time::Duration;

use cluster_tests::rng::Rng;
use waxwing_base::injected_bugs::InjectedBug;
use waxwing_base::types::{Namespace, Topic};
use waxwing_node::NodeHandle;

pub(crate) use self::page::open_session;
use self::page::{Page, PageStatus};
use crate::cluster::Cluster;
use crate::host;
use crate::plan::Plan;
use crate::verdict::{self, Verdict};

pub(crate) const FIRST_SEED: u64 = 4_000_000;

const NODES: usize = 4;
const ROUNDS: u8 = 5;
const LINGER: Duration = Duration::from_secs(2);
/// Longer than the time between two pings of a link.
const SETTLED_WITHIN: Duration = Duration::from_millis(1_500);
/// All nodes subscribe to this room, so a join adds no topic to their interest.
const LOBBY: &str = "lobby";

struct Simulation {
    cluster: Cluster,
    nodes: Rc<RefCell<Vec<NodeHandle>>>,
    latency_max: Duration,
    rng: Rng,
}

/// Whether only these simulations can find the bug.
pub(crate) fn finds(bug: InjectedBug) -> bool {
    matches!(
        bug,
        InjectedBug::JoinBeforeSession
            | InjectedBug::SessionStaysShared
            | InjectedBug::ClosedPageKeepsInterest
            | InjectedBug::AdoptionPostponed
    )
}

pub(crate) fn run(seed: u64) -> anyhow::Result<Verdict> {
    let mut rng = Rng::new(seed);
    let (plan, latency_max) = (Plan { nodes: NODES, ..Plan::default() }, rng.ms(5..40));
    let mut cluster = Cluster::new(NODES, latency_max, &mut rng);
    for node in 0..NODES {
        let mut config = host::config(&plan, node, &cluster)?;
        config.limits.linger = LINGER;
        cluster.add_node(config, || 0);
    }
    let mut simulation = Simulation { cluster, nodes: Rc::default(), latency_max, rng };
    let (ended, elapsed) = (simulation.execute(), simulation.cluster.sim.elapsed());
    let mut violations = verdict::of_process(&verdict::metrics());
    violations.extend(ended.err().map(|error| format!("at {elapsed:?}: {error}")));
    Ok(Verdict {
        seed,
        simulated_ms: elapsed.as_millis().try_into()?,
        violations,
        ..Verdict::default()
    })
}

impl Simulation {
    fn execute(&mut self) -> turmoil::Result {
        if !self.cluster.run_until(SETTLED_WITHIN * 20, |it| it.is_settled(NODES))? {
            return Err("the nodes don't connect".into());
        }
        for sender in self.cluster.shared.local_clients.borrow().values() {
            let nodes = self.nodes.clone();
            let _ = sender.try_send(Box::new(move |node| nodes.borrow_mut().push(node)));
        }
        let open = |node| Page::open(&self.cluster, node, u8::MAX - node as u8, LOBBY, None);
        let _lobby: Vec<_> = (0..NODES).map(open).collect();
        self.cluster.run_for(SETTLED_WITHIN)?;
        for round in 0..ROUNDS {
            self.copy_tab(3 * round)?;
            self.open_twice(3 * round + 1)?;
            self.reload(3 * round + 2)?;
        }
        Ok(())
    }

    fn expect(
        &mut self,
        within: Duration,
        what: &str,
        is_true: impl Fn() -> bool,
    ) -> turmoil::Result {
        self.cluster
            .run_until(within, |_| is_true())?
            .then_some(())
            .ok_or(format!("not true: {what}").into())
    }

    fn copy_tab(&mut self, tab: u8) -> turmoil::Result {
        let [node, other] = self.rng.pair(NODES);
        let page = Page::open(&self.cluster, node, tab, LOBBY, None);
        self.expect(SETTLED_WITHIN, "a new page joins", || {
            page.status.get() == PageStatus::Joined
        })?;
        let copy = Page::open(&self.cluster, other, tab, LOBBY, None);
        self.expect(SETTLED_WITHIN, "a copied tab leaves the session to the first page", || {
            (page.status.get(), copy.status.get()) == (PageStatus::Joined, PageStatus::Copy)
        })
    }

    fn open_twice(&mut self, tab: u8) -> turmoil::Result {
        let pages =
            self.rng.pair(NODES).map(|node| Page::open(&self.cluster, node, tab, LOBBY, None));
        self.cluster.run_for(SETTLED_WITHIN)?;
        self.expect(Duration::ZERO, "one of two simultaneous pages keeps the session", || {
            pages.iter().filter(|page| page.status.get() == PageStatus::Joined).count() == 1
        })
    }

    fn reload(&mut self, tab: u8) -> turmoil::Result {
        let (room, nodes) = (format!("room:{tab}"), self.nodes.borrow().clone());
        let topic: Topic =
            nodes[0].router().hasher().topic(&Namespace::default(), &room, usize::MAX)?;
        let showing =
            || nodes.iter().filter(|node| node.replicator().count(&topic).presences > 0).count();
        let owners = || nodes.iter().map(|node| node.replicator().own_presences()).sum::<u64>();
        let mut page = Page::open(&self.cluster, self.rng.below(NODES), tab, &room, Some("ann"));
        self.expect(SETTLED_WITHIN, "all nodes list the user", || showing() == NODES)?;
        for _ in 0..6 {
            drop(page);
            let away = *self.rng.pick(&[Duration::ZERO, Duration::ZERO, LINGER * 3 / 4]);
            self.cluster.run_for(away)?;
            page = Page::open(&self.cluster, self.rng.below(NODES), tab, &room, Some("ann"));
            let has_left = || showing() < NODES;
            self.cluster.run_until(SETTLED_WITHIN, |_| {
                has_left() || page.status.get() != PageStatus::Opening
            })?;
            self.expect(self.latency_max, "the last node gives the presence up", || {
                has_left() || owners() == 1
            })?;
            let stays = self.rng.ms(0..300);
            if self.cluster.run_until(stays, |_| has_left())?
                || page.status.get() != PageStatus::Joined
            {
                return Err(format!(
                    "after a reload, {} nodes list the user of {page:?}",
                    showing()
                )
                .into());
            }
        }
        drop(page);
        self.expect(SETTLED_WITHIN, "no node counts a closed page", || {
            nodes.iter().all(|node| node.router().matching_subscriptions(&topic) == 0)
        })?;
        self.expect(LINGER + SETTLED_WITHIN, "the user leaves", || showing() == 0)
    }
}
