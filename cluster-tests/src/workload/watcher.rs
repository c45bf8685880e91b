//! Watchers: clients that follow the presences of rooms, on changing nodes.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use waxwing_proto::v1::{Hello, PresenceEvent};

use super::{ATTACHED_WITHIN, RETRY_DELAY, ROOMS, Stage, Workload, room};
use crate::client::{Client, ClientError, Got};
use crate::rng::Rng;

const READ_TIMEOUT: Duration = Duration::from_millis(50);
/// Average number of reads between two other operations.
const READS_PER_OPERATION: usize = 60;

#[derive(Debug)]
pub(super) struct Watcher {
    name: String,
    home: usize,
    rng: Rng,
}

impl Watcher {
    pub(super) const fn new(name: String, home: usize, rng: Rng) -> Self {
        Self { name, home, rng }
    }

    /// Runs until the stage is `Over`.
    pub(super) async fn run(mut self, workload: Workload) {
        let (mut node, mut attachment) = (self.home, 0);
        while workload.stage(self.home) != Stage::Over {
            let attaching = workload.attach(node, &self.name, attachment, Hello::default());
            if let Ok(Ok(mut client)) = tokio::time::timeout(ATTACHED_WITHIN, attaching).await {
                attachment += 1;
                let ended = self.run_attachment(&workload, &mut client, node).await;
                client.record_abandoned();
                if ended.is_err() && workload.stage(self.home) == Stage::Still {
                    workload.report_problem(format!(
                        "{} lost its attachment after the faults",
                        self.name
                    ));
                }
            }
            node = self.home;
            if workload.stage(self.home) == Stage::Busy && self.rng.one_in(3) {
                node = self.rng.below(workload.nodes.names.len());
            }
            tokio::time::sleep(RETRY_DELAY).await;
        }
    }

    async fn run_attachment(
        &mut self,
        workload: &Workload,
        client: &mut Client,
        node: usize,
    ) -> Result<(), ClientError> {
        let mut marks = Marks::default();
        // Some nodes have no watcher of the other rooms, so they receive their changes later.
        let rooms = if self.home.is_multiple_of(2) { ROOMS } else { 1 };
        for number in 0..rooms {
            client.watch(&room(number)).await?;
        }
        loop {
            match workload.stage(self.home) {
                Stage::Over => return Ok(()),
                Stage::Marks(_) if node != self.home => return Ok(()),
                Stage::Marks(phase) => {
                    let seen = marks.0.get(&phase.mark_of("").key).map_or(0, BTreeSet::len);
                    if seen >= workload.taking_part().len() * workload.profile.owners_per_node {
                        workload.finished(&self.name, phase);
                    }
                }
                Stage::Busy if self.rng.one_in(READS_PER_OPERATION) => {
                    match self.rng.below(4) {
                        0 => return Ok(()),
                        1 => {
                            let room = room(self.rng.below(rooms));
                            client.unwatch(&room).await?;
                            client.watch(&room).await?;
                        }
                        // Stop reading for a while, so that the node has to coalesce changes.
                        _ => tokio::time::sleep(self.rng.ms(500..2_500)).await,
                    }
                }
                Stage::Busy | Stage::Still => {}
            }
            match client.event(READ_TIMEOUT).await {
                Ok(Got::Presence(event)) => marks.add(&event),
                Ok(_) => {}
                Err(error) if error.is_timeout() => {}
                Err(error) => return Err(error),
            }
        }
    }
}

/// Ids that the watcher has seen, by key.
#[derive(Default)]
struct Marks(BTreeMap<String, BTreeSet<String>>);

impl Marks {
    fn add(&mut self, event: &PresenceEvent) {
        for entry in event.joins.iter().filter(|entry| entry.key.starts_with("mark:")) {
            self.0.entry(entry.key.clone()).or_default().insert(entry.id.clone());
        }
    }
}
