//! Writes and restores with a store that fails or is slow.

use std::collections::BTreeMap;
use std::ops::Range;

use tokio::sync::watch;
use waxwing_pubsub::history::SecondCopy;
use waxwing_pubsub::history::copies::CountingCopy;
use waxwing_pubsub::registry::KeptPublish;
use waxwing_store::{Changes, Key, Store};

use super::*;

const STORED: Keep = Keep { store: true, ..Keep::DEFAULT };

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
enum Health {
    #[default]
    Good,
    Failing,
    Hanging,
}

#[derive(Debug, Default)]
struct Disk {
    rows: Mutex<BTreeMap<Key, Vec<u8>>>,
    health: watch::Sender<Health>,
}

#[async_trait]
impl Store for Disk {
    async fn read(&self, keys: Range<Key>) -> Result<Vec<(Key, Vec<u8>)>, String> {
        Ok(self.rows.lock().range(keys).map(|(key, row)| (key.clone(), row.clone())).collect())
    }

    async fn write(&self, changes: Arc<Changes>) -> Result<(), String> {
        let health = *self.health.subscribe().wait_for(|it| *it != Health::Hanging).await.unwrap();
        if health == Health::Failing {
            return Err("the disk is full".to_owned());
        }
        let mut rows = self.rows.lock();
        rows.retain(|key, _| !changes.cleared.iter().any(|range| range.contains(key)));
        for (key, row) in &changes.rows {
            rows.remove(key);
            rows.extend(row.clone().map(|row| (key.clone(), row)));
        }
        Ok(())
    }
}

impl Node {
    /// A node without peers.
    async fn restore(incarnation: u64, disk: &Arc<Disk>) -> Self {
        let supervisor = Supervisor::new(Shutdown::new());
        let own = membership("a", Vec::new(), &supervisor).await.handle();
        let node = Self::with(incarnation, own, OtherMember::new(&[]), supervisor, STORED);
        node.service.set_store(disk.clone());
        node.service.finish_restore().await;
        node.service.begin_storing();
        node
    }

    /// Returns the message's number.
    async fn publish(&self) -> u64 {
        let (service, time_ms) = (&self.service, self.service.clock.unix_ms());
        let make = |first| {
            let head = Head { topic: topic(), first, count: 1, time_ms, exclude: None, ticket: 0 };
            Batch::local(head, batch(1, 1).messages().into_owned(), service.origin.clone())
        };
        let (kept, now) =
            (KeptPublish { keep: STORED, user: None, keeps_order: false }, service.clock.now());
        let (number, _) =
            service.registry.publish_kept(&topic(), 1, now, kept, Default::default, make).await;
        service.on_appended(false, true);
        number
    }

    async fn is_stored(&self, number: u64) -> bool {
        self.service.confirm(number, true, self.service.clock.now()).await.1
    }

    async fn read_all(&self) -> (usize, Option<Loss>) {
        let wanted = ReadRange { since: Since::Last(100), upto: None, most: 100 };
        let missed = self.service.read(topic(), wanted, 1 << 20).await;
        (missed.batches.len(), missed.loss)
    }
}

#[tokio::test]
async fn message_is_stored_when_the_store_recovers() {
    for health in [Health::Failing, Health::Hanging] {
        let disk = Arc::new(Disk::default());
        let node = Node::restore(1, &disk).await;
        tokio::time::pause();
        assert!(node.is_stored(node.publish().await).await);
        disk.health.send_replace(health);
        let number = node.publish().await;
        assert!(!node.is_stored(number).await, "{health:?}");
        disk.health.send_replace(Health::Good);
        let stored = async {
            while !node.is_stored(number).await {
                tokio::time::sleep(Duration::from_millis(10)).await;
            }
        };
        tokio::time::timeout(PATIENCE, stored).await.expect("the writer continues");
        tokio::time::resume();
        drop(node);
        assert_eq!(Node::restore(2, &disk).await.read_all().await, (2, None), "{health:?}");
    }
}

#[tokio::test]
async fn node_with_peer_answers_stored_only_with_copy() {
    let node = Node::restore(1, &Arc::default()).await;
    tokio::time::pause();
    let acks = &node.service.registry.history().acks;
    acks.set(SecondCopy::Incomplete);
    let number = node.publish().await;
    assert!(!node.is_stored(number).await);
    acks.set(SecondCopy::Upto(number));
    assert!(node.is_stored(number).await);
}

/// The keeper has died, and the next one has the message after the time for `copies`.
#[tokio::test]
async fn stored_waits_for_the_next_keeper() {
    let node = Node::restore(1, &Arc::default()).await;
    let (service, acks) = (&node.service, &node.service.registry.history().acks);
    acks.set(SecondCopy::Incomplete);
    let number = node.publish().await;
    tokio::time::pause();
    let next_keeper = async {
        tokio::time::sleep(service.copy_limit() * 3 / 2).await;
        acks.set(SecondCopy::Upto(number));
    };
    let (answer, ()) =
        tokio::join!(service.confirm(number, true, service.clock.now()), next_keeper);
    assert_eq!(answer, (false, true));
}

#[tokio::test]
async fn listed_start_without_log_is_a_loss() {
    let disk = Arc::new(Disk::default());
    let node = Node::restore(1, &disk).await;
    tokio::time::pause();
    assert!(node.is_stored(node.publish().await).await);
    let counting = CountingCopy { generation: 2, keeper: "c".into(), node: origin().name.clone() };
    node.service
        .answer_call(&NodeName::parse("b").unwrap(), Call::Counts { start: start(), counting });
    node.service.until_copies_stored().await;
    tokio::time::resume();
    drop(node);
    let node = Node::restore(2, &disk).await;
    assert_eq!(node.read_all().await, (1, Some(Loss::UnknownStart)));
    assert_eq!(node.service.listed_generation(start()), 2, "an earlier copy does not count");
}
