//! Scenario: a node and its clients die, and new clients connect as soon as the node restarts.
//!
//! The killed clients had presences in a room. One new client watches the room, and another
//! subscribes while clients on the other nodes publish. No other fault is active, so the checkers
//! accept no loss and no wrong list.

use std::cell::Cell;
use std::collections::BTreeSet;
use std::time::Duration;

use futures_util::future::join_all;
use waxwing_proto::v1::Hello;

use super::{LINGERS_MS, Workload};
use crate::client::{Client, ClientError, Got, TIMEOUT};
use crate::history::Presence;
use crate::rng::Rng;

const OWNERS: usize = 2;
const READ_TIMEOUT: Duration = Duration::from_millis(50);
const RETRY_DELAY: Duration = Duration::from_millis(5);
const ATTACHED_WITHIN: Duration = Duration::from_secs(1);
const STARTED_WITHIN: Duration = Duration::from_secs(20);
/// How long the other clients publish after the new subscription was acknowledged.
const PUBLISHED_FOR: Duration = Duration::from_secs(1);
/// After this time, no node lists the killed clients.
const FORGOTTEN_AFTER: Duration = Duration::from_secs(8);

/// Kills and starts nodes.
#[expect(async_fn_in_trait, reason = "the scenario stays on the thread of its caller")]
pub trait NodeControl {
    /// Chooses the node to kill, and another one for the watcher.
    fn choose(&self, nodes: usize, rng: &mut Rng) -> [usize; 2] {
        rng.pair(nodes)
    }

    /// Kills the process of a node.
    async fn kill(&self, node: usize);

    /// Starts a node. Returns when the program runs, possibly before it accepts connections.
    async fn start(&self, node: usize);
}

/// How long a killed node is down.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Away {
    /// The presences still linger, and the other nodes may not have detected the node's death.
    Briefly,
    /// The other nodes removed the presences long ago.
    Long,
}

impl Away {
    fn time(self, rng: &mut Rng) -> Duration {
        match self {
            Self::Briefly => rng.ms(20..1_400),
            Self::Long => rng.ms(12_000..13_000),
        }
    }
}

/// Runs the scenario. `name` must be unique in the history. No fault excuses an error.
pub async fn restart(
    workload: &Workload,
    control: &impl NodeControl,
    name: &str,
    away: Away,
    rng: &mut Rng,
) {
    if let Err(error) = run(workload, control, name, away, rng).await {
        workload.report_problem(format!("clients failed during {name}: {error}"));
    }
}

async fn run(
    workload: &Workload,
    control: &impl NodeControl,
    name: &str,
    away: Away,
    rng: &mut Rng,
) -> Result<(), ClientError> {
    let room = format!("room:{name}");
    let [node, other] = control.choose(workload.nodes.names.len(), rng);
    let mut old_watcher = watch(workload, other, &format!("{name}-before"), &room).await?;
    let mut owners = Vec::new();
    for number in 0..OWNERS {
        owners.push(
            track_presence(workload, node, &format!("{name}-owner{number}"), &room, rng).await?,
        );
    }
    until_listed(&mut old_watcher).await?;
    control.kill(node).await;
    drop(owners);
    read_for(&mut old_watcher, away.time(rng)).await?;

    let stop_publishing = Cell::new(false);
    let others = (0..workload.nodes.names.len()).filter(|one| *one != node);
    let publishing = others.map(|one| publish(workload, one, name, &stop_publishing));
    let publishing = async { join_all(publishing).await.into_iter().collect::<Result<(), _>>() };
    let starting = async {
        control.start(node).await;
        tokio::try_join!(
            async {
                let mut new_watcher =
                    watch(workload, node, &format!("{name}-watcher"), &room).await?;
                read_for(&mut new_watcher, FORGOTTEN_AFTER).await?;
                Ok(new_watcher)
            },
            async {
                let result = subscribe(workload, node, name, &stop_publishing).await;
                stop_publishing.set(true);
                result
            },
        )
    };
    let reading = read_for(&mut old_watcher, FORGOTTEN_AFTER);
    let ((), (new_watcher, ()), ()) = tokio::try_join!(publishing, starting, reading)?;
    for node in 0..workload.nodes.names.len() {
        let mut lister = attach(workload, node, &format!("{name}-lister{node}"), None).await?;
        lister.list(&room).await?;
    }
    old_watcher.record_abandoned();
    new_watcher.record_abandoned();
    Ok(())
}

/// Retries until the node accepts the connection.
async fn attach(
    workload: &Workload,
    node: usize,
    who: &str,
    linger: Option<Duration>,
) -> Result<Client, ClientError> {
    let linger = linger.and_then(|linger| prost_types::Duration::try_from(linger).ok());
    let retries = async {
        let mut attachment = 0;
        loop {
            let hello = Hello { linger, ..Hello::default() };
            let attaching = workload.attach(node, who, attachment, hello);
            if let Ok(Ok(client)) = tokio::time::timeout(ATTACHED_WITHIN, attaching).await {
                return client;
            }
            attachment += 1;
            tokio::time::sleep(RETRY_DELAY).await;
        }
    };
    let attached = tokio::time::timeout(STARTED_WITHIN, retries).await;
    attached.map_err(|_| ClientError::Timeout { what: "session", within: STARTED_WITHIN })
}

async fn track_presence(
    workload: &Workload,
    node: usize,
    who: &str,
    room: &str,
    rng: &mut Rng,
) -> Result<Client, ClientError> {
    let linger = Duration::from_millis(*rng.pick(&LINGERS_MS));
    let mut client = attach(workload, node, who, Some(linger)).await?;
    let presence = Presence { topic: room.to_owned(), key: who.to_owned(), id: "1".to_owned() };
    client.track(&presence, "\"here\"", 1).await?;
    Ok(client)
}

async fn watch(
    workload: &Workload,
    node: usize,
    who: &str,
    room: &str,
) -> Result<Client, ClientError> {
    let mut client = attach(workload, node, who, None).await?;
    client.watch(room).await?;
    Ok(client)
}

async fn until_listed(watcher: &mut Client) -> Result<(), ClientError> {
    let mut seen = BTreeSet::new();
    while seen.len() < OWNERS {
        if let Got::Presence(event) = watcher.event(TIMEOUT).await? {
            seen.extend(event.joins.into_iter().map(|entry| entry.key));
        }
    }
    Ok(())
}

/// Reads events for the duration `time`. The client records them.
async fn read_for(client: &mut Client, time: Duration) -> Result<(), ClientError> {
    let mut over = std::pin::pin!(tokio::time::sleep(time));
    while !over.is_elapsed() {
        tokio::select! {
            biased;
            () = &mut over => {}
            event = client.event(READ_TIMEOUT) => match event {
                Ok(_) => {}
                Err(error) if error.is_timeout() => {}
                Err(error) => return Err(error),
            },
        }
    }
    Ok(())
}

async fn subscribe(
    workload: &Workload,
    node: usize,
    name: &str,
    stop_publishing: &Cell<bool>,
) -> Result<(), ClientError> {
    let mut client = attach(workload, node, &format!("{name}-subscriber"), None).await?;
    client.subscribe(&[&topic(name)], &[]).await?;
    read_for(&mut client, PUBLISHED_FOR).await?;
    stop_publishing.set(true);
    // Messages that are on their way still arrive.
    read_for(&mut client, PUBLISHED_FOR).await
}

async fn publish(
    workload: &Workload,
    node: usize,
    name: &str,
    stop_publishing: &Cell<bool>,
) -> Result<(), ClientError> {
    let mut client = attach(workload, node, &format!("{name}-publisher{node}"), None).await?;
    while !stop_publishing.get() {
        client.publish(&topic(name)).await?;
        tokio::time::sleep(RETRY_DELAY * 4).await;
    }
    Ok(())
}

fn topic(name: &str) -> String {
    format!("news:{name}")
}
