//! Counts what a visit costs on the links of a busy cluster. Each node has the same load, whatever
//! their number.
//!
//! A page joins its user's topic, which has history, and a room of five with presence. It receives
//! one confirmed message, continues on a random node, and leaves.

use std::cell::{Cell, RefCell};
use std::future::poll_fn;
use std::rc::Rc;
use std::time::Duration;

use anyhow::{Context as _, ensure};
use bytes::Bytes;
use cluster_tests::rng::Rng;
use tokio::sync::mpsc::{Sender, channel};
use tokio::task::JoinSet;
use tokio::time::sleep;
use waxwing_base::history_rules::{HistoryRules, Keep, PatternHistory};
use waxwing_base::types::Namespace;
use waxwing_broker::{Attachment, TrackRequest, Verb};
use waxwing_node::NodeHandle;
use waxwing_pubsub::Messages;
use waxwing_pubsub::history::Position;
use waxwing_pubsub::mailbox::MailboxEntry;
use waxwing_router::{Confirm, DeliveryScope, Publish};

use crate::cluster::Cluster;
use crate::plan::Plan;
use crate::traffic::Traffic;
use crate::{host, tabs};

/// Visits that begin on each node in a second.
const RATE: usize = 500;
const PAGES_OF_ROOM: u64 = 5;
/// The milliseconds between two actions of a visit.
const PAUSE_MS: std::ops::Range<usize> = 50..150;
const LINGER: Duration = Duration::from_millis(200);
/// After this time, visits end as fast as they begin.
const WARM_UP: Duration = Duration::from_millis(700);
const MEASURED: Duration = Duration::from_secs(1);
const DONE_WITHIN: Duration = Duration::from_secs(30);
const ACTIONS_MAX: usize = 1_024;

enum Action {
    Arrive,
    Notify,
    Click(Position),
}

struct Visits {
    /// For each node, its next actions with the numbers of their visits.
    nodes: Vec<Sender<(Action, u64)>>,
    rng: RefCell<Rng>,
    ended: Cell<u64>,
    failure: RefCell<Option<anyhow::Error>>,
}

/// Returns the number of visits that began in the measured time, and the traffic of that time.
pub(crate) fn run(nodes: usize) -> turmoil::Result<(u64, Traffic)> {
    let mut rng = Rng::new(0);
    let mut cluster = Cluster::on_fast_network(nodes, &mut rng);
    cluster.shared.switchboard.restart_traffic();
    let rule = PatternHistory::keeping("user:*", Keep::DEFAULT);
    cluster.shared.history_rules = Some(HistoryRules::of_default_namespace(&[rule]));
    for node in 0..nodes {
        let mut config = host::config(&Plan { nodes, ..Plan::default() }, node, &cluster)?;
        config.limits.linger = LINGER;
        cluster.add_node(config, || 0);
    }
    let has_copies = |it: &Cluster| {
        nodes == 1 || it.shared.observations.borrow().values().all(|it| it.history_is_copied)
    };
    if !cluster.run_until(DONE_WITHIN, |it| it.is_settled(nodes) && has_copies(it))? {
        return Err("the nodes don't connect".into());
    }
    let visits = Visits::start(&cluster, rng.fork());
    let mut begun = 0;
    let mut load = |cluster: &mut Cluster, time: Duration| -> turmoil::Result<u64> {
        let (before, until) = (begun, cluster.sim.elapsed() + time);
        while cluster.sim.elapsed() < until {
            for _ in (0..nodes).filter(|_| rng.below(1_000) < RATE) {
                visits.send(Action::Arrive, begun);
                begun += 1;
            }
            cluster.step()?;
        }
        Ok(begun - before)
    };
    load(&mut cluster, WARM_UP)?;
    cluster.shared.switchboard.restart_traffic();
    let measured = (load(&mut cluster, MEASURED)?, cluster.shared.switchboard.restart_traffic());
    let has_ended = cluster.run_until(DONE_WITHIN, |_| {
        visits.ended.get() == begun || visits.failure.borrow().is_some()
    })?;
    match visits.failure.take() {
        Some(failure) => Err(failure.into()),
        None if has_ended => Ok(measured),
        None => Err(format!("only {} of {begun} visits have ended", visits.ended.get()).into()),
    }
}

impl Visits {
    fn start(cluster: &Cluster, rng: Rng) -> Rc<Self> {
        let hosts = cluster.shared.local_clients.borrow();
        let (nodes, actions): (_, Vec<_>) = hosts.iter().map(|_| channel(ACTIONS_MAX)).unzip();
        let (rng, ended, failure) = (RefCell::new(rng), Cell::new(0), RefCell::default());
        let visits = Rc::new(Self { nodes, rng, ended, failure });
        for (host, mut actions) in hosts.values().zip(actions) {
            let visits = visits.clone();
            let serve = move |node: NodeHandle| async move {
                let mut tasks = JoinSet::new();
                while let Some((action, number)) = actions.recv().await {
                    while tasks.try_join_next().is_some() {}
                    let (visits, node) = (visits.clone(), node.clone());
                    tasks.spawn_local(async move {
                        if let Err(error) = visits.act(&node, action, number).await {
                            visits.failure.replace(Some(error.context(format!("visit {number}"))));
                        }
                    });
                }
            };
            let _ = host.try_send(Box::new(|node| drop(tokio::task::spawn_local(serve(node)))));
        }
        visits
    }

    /// Lets a random node take the action.
    fn send(&self, action: Action, number: u64) {
        let _ = self.rng.borrow_mut().pick(&self.nodes).try_send((action, number));
    }

    async fn pause(&self) {
        let pause = self.rng.borrow_mut().ms(PAUSE_MS);
        sleep(pause).await;
    }

    async fn act(&self, node: &NodeHandle, action: Action, number: u64) -> anyhow::Result<()> {
        match action {
            Action::Arrive => {
                let (page, mut position) = open_page(node, number, None).await?;
                self.pause().await;
                self.send(Action::Notify, number);
                next_message(&page, &mut position).await?;
                self.pause().await;
                self.send(Action::Click(position), number);
            }
            Action::Notify => notify(node, number).await?,
            Action::Click(position) => {
                let _page = open_page(node, number, Some(position)).await?;
                self.pause().await;
                self.ended.update(|ended| ended + 1);
            }
        }
        Ok(())
    }
}

/// Joins both topics as the port for browsers does. Returns the position in the user's topic.
async fn open_page(
    node: &NodeHandle,
    number: u64,
    since: Option<Position>,
) -> anyhow::Result<(Attachment, Position)> {
    let tab = u128::from(number).to_le_bytes().to_vec();
    let page = tabs::open_session(node, tab).await?.context("another page has the session")?;
    let (user, room) = (format!("user:{number}"), format!("room:{}", number / PAGES_OF_ROOM));
    let mut names = page.parse(&[user.clone(), room.clone()], &[])?;
    if let (Some(since), Ok(topic)) = (&since, names.topics[0].clone()) {
        page.set_since(&mut names, &topic, &since.to_string());
    }
    let _watch = page.expect_watch(&room);
    let (pending, confirmed) = page.confirmed(page.subscribe(names)?).await;
    let start = pending.starts.first().context("the topic has no history")?.clone();
    ensure!(start.recovered == since.map(|_| Ok(())), "not recovered: {:?}", start.recovered);
    ensure!(confirmed.missing.is_empty(), "not confirmed by {:?}", confirmed.missing);
    let request = TrackRequest { topic: room.clone(), key: user, ..TrackRequest::default() };
    page.track(Verb::Track, vec![request]).remove(0)?;
    page.activate(pending, &confirmed, Bytes::new());
    page.begin_watch(page.watch(&room, false)?);
    Ok((page, start.position))
}

async fn next_message(page: &Attachment, position: &mut Position) -> anyhow::Result<()> {
    let mut last = None;
    while last.is_none() {
        let mut take = |entry| match entry {
            MailboxEntry::Batch(batch) if batch.count() > 0 => {
                last = batch.start().map(|start| (start, batch.last()));
            }
            _ => {}
        };
        let taken = poll_fn(|cx| page.mailbox().poll_entries(cx, usize::MAX, &mut take)).await;
        ensure!(taken.is_ok(), "the page was closed: {taken:?}");
    }
    last.into_iter().for_each(|(start, number)| position.advance(start, number));
    Ok(())
}

async fn notify(node: &NodeHandle, number: u64) -> anyhow::Result<()> {
    let (router, name) = (node.router(), format!("user:{number}"));
    let topic = router.hasher().topic(&Namespace::default(), &name, usize::MAX)?;
    let (history, messages) = (router.kept(&topic, None), Messages::single(r#"{"a":1}"#.into()));
    let (reach, confirm) = (DeliveryScope::Cluster, Confirm::Cluster);
    let publish = Publish { topic, messages, exclude: None, reach, confirm, history };
    let published = router.publish(publish, node.clock().now()).await?;
    ensure!((published.subscriptions, published.unknown) == (1, 0), "{published:?}");
    Ok(())
}
