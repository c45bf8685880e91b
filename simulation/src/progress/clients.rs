//! Publishers and returning subscribers of topics with history.

use std::cell::Cell;
use std::rc::Rc;
use std::time::Duration;

use cluster_tests::connector::Nodes;
use cluster_tests::recovery::{self, Journal, Publisher, Subscriber};
use cluster_tests::rng::Rng;
use tokio::task::JoinSet;

/// Most topics have few subscribers, so that nodes often gain and lose interest. The nodes keep 100
/// messages of each one, which covers 40 seconds.
const TOPICS: usize = 16;
const TOPICS_EACH: usize = 4;
const PUBLISHERS: usize = 3;
const BURST: usize = 2;
const EVERY: Duration = Duration::from_millis(150);

/// What the clients do. Only the simulation changes it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Stage {
    /// The nodes have not yet found each other.
    Form,
    Publish,
    /// Nothing more is published.
    Receive,
}

pub(crate) async fn run(
    nodes: Nodes,
    journal: Journal,
    mut rng: Rng,
    stage: Rc<Cell<Stage>>,
) -> turmoil::Result {
    let topics = recovery::topics(TOPICS);
    let mut all = JoinSet::new();
    for number in 0..PUBLISHERS {
        let (name, topics, stage) = (format!("p{number}"), topics.clone(), stage.clone());
        let publisher = Publisher { name, topics, burst: BURST, every: EVERY };
        let is_over = move || stage.get() > Stage::Publish;
        all.spawn_local(publisher.run(nodes.clone(), journal.clone(), rng.fork(), is_over));
    }
    for number in 0..nodes.names.len() + 2 {
        let name = format!("s{number}");
        let topics = rng.sample(&topics, TOPICS_EACH);
        let subscriber = Subscriber { name, topics, stays_ms: 500..6_000, away_ms: 0..8_000 };
        all.spawn_local(subscriber.run(nodes.clone(), journal.clone(), rng.fork(), || false));
    }
    while let Some(ended) = all.join_next().await {
        ended?;
    }
    Ok(())
}
