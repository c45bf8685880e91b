//! A watcher of presence that uses `waxwing_client`, moves between nodes and keeps all events.

use std::sync::{Arc, Mutex, PoisonError};

use waxwing_client::{Client, Event, Options};
use waxwing_runtime::supervise::Task;

use crate::check::presence::{self, List, WatchEvent, WatchRecord};
use crate::cluster::Cluster;

#[derive(Debug)]
pub struct Watcher {
    pub name: String,
    pub client: Client,
    records: Arc<Mutex<Vec<WatchRecord>>>,
}

impl Watcher {
    /// Starts a watcher that connects to node `i` first.
    pub async fn start(cluster: &Cluster, i: usize, topic: &str) -> Self {
        let (client, mut events) =
            Client::connect(options(cluster, i)).await.expect("connect the watcher");
        let records = Arc::new(Mutex::new(Vec::new()));
        let (stored, clock) = (Arc::clone(&records), cluster.clock());
        let name = format!("watcher on {}", cluster.node(i).name);
        cluster.supervisor().spawn(Task::Client(name.clone()), async move {
            while let Some(event) = events.next().await {
                let event = match event {
                    Event::Presence(event) => WatchEvent::Presence(event),
                    Event::Moved { .. } | Event::Reconnected { .. } => WatchEvent::Moved,
                    _ => continue,
                };
                let record = WatchRecord { at: clock.now(), event };
                stored.lock().unwrap_or_else(PoisonError::into_inner).push(record);
            }
        });
        client.watch(topic).await.expect("watch the topic");
        Self { name, client, records }
    }

    pub fn history(&self) -> Vec<WatchRecord> {
        self.records.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }

    pub fn list(&self) -> List {
        presence::list(&self.history())
    }

    pub fn keys(&self) -> Vec<String> {
        self.list().into_keys().map(|(key, _)| key).collect()
    }
}

/// Options of `waxwing_client` that prefer node `i` and list the other nodes.
pub fn options(cluster: &Cluster, i: usize) -> Options {
    let n = cluster.len();
    Options::new((0..n).map(|k| cluster.node((i + k) % n).ports.grpc.to_string()))
}
