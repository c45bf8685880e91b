//! The task `probe`, which has four duties every few seconds:
//!
//! 1. It maintains the metrics exporter, whose samples would pile up between two scrapes.
//! 2. It observes the status, so that an operator later sees when a problem began.
//! 3. It samples the free space of the disk.
//! 4. It measures how long a message takes to each peer and back.
//!
//! A probe is a small message that the peer confirms. That tests the complete path: the outgoing
//! link, the peer's subscriber registry and the incoming link.
//!
//! The probe's topic is in its own namespace and has no subscribers. The status report leaves
//! probes out of the message counts.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use bytes::Bytes;
use futures_util::future::{join, join_all};
use waxwing_base::types::{Namespace, NodeName, Topic};
use waxwing_membership::MembershipHandle;
use waxwing_pubsub::Messages;
use waxwing_router::{Confirm, DeliveryScope, Publish, RouterHandle};
use waxwing_runtime::log;
use waxwing_runtime::metrics::{Exporter, names};
use waxwing_runtime::supervise::{Clock, Shutdown};

use super::StatusHandle;
use super::inputs::ProbeTraffic;

const INTERVAL: Duration = Duration::from_secs(5);
pub(super) const NAMESPACE: &str = "_waxwing";
const PAYLOAD: &[u8] = b"probe";
/// Enough for the prefix and a node name, which has at most 64 bytes.
const TOPIC_LEN_MAX: usize = 128;

#[derive(Debug, Clone)]
pub struct ProbeDeps {
    pub me: NodeName,
    pub membership: MembershipHandle,
    pub router: RouterHandle,
    pub status: StatusHandle,
    pub exporter: Arc<Exporter>,
    pub clock: Clock,
}

/// Number of probes sent. The status report reads it.
#[derive(Debug, Default)]
pub(super) struct ProbeCounter {
    sent: AtomicU64,
}

impl ProbeCounter {
    pub(super) fn traffic(&self) -> ProbeTraffic {
        let sent = self.sent.load(Ordering::Relaxed);
        ProbeTraffic { published: sent, forwarded: sent }
    }
}

#[derive(Debug)]
pub struct Probe {
    deps: ProbeDeps,
}

impl Probe {
    pub const fn new(deps: ProbeDeps) -> Self {
        Self { deps }
    }

    /// Maintains the exporter, observes the status and sends probes until `shutdown`. The
    /// supervisor can run it again after it ended.
    pub async fn run(self, shutdown: Shutdown) {
        let topic = match self.topic() {
            Ok(topic) => topic,
            Err(error) => {
                log::error!(error, "no probes are sent: their topic is invalid");
                return;
            }
        };
        let (mut probes, mut samples) =
            (self.deps.clock.ticks(INTERVAL), self.deps.clock.ticks(INTERVAL));
        let probe = async {
            loop {
                probes.tick().await;
                self.deps.exporter.upkeep();
                self.deps.status.observe();
                self.probe_all(&topic).await;
            }
        };
        let sample = async {
            loop {
                samples.tick().await;
                self.deps.status.sample_disk().await;
            }
        };
        shutdown.run_until_cancelled(join(sample, probe)).await;
    }

    /// Sends one probe to each live peer and waits until all have answered or `limits.confirm` has
    /// passed.
    async fn probe_all(&self, topic: &Topic) {
        let members = self.deps.membership.members();
        join_all(members.live_peers().map(|peer| self.probe(topic, &peer.name))).await;
    }

    async fn probe(&self, topic: &Topic, peer: &NodeName) {
        let publish = Publish {
            topic: topic.clone(),
            messages: Messages::single(Bytes::from_static(PAYLOAD)),
            exclude: None,
            reach: DeliveryScope::Node(peer.clone()),
            confirm: Confirm::Cluster,
            history: None,
        };
        // Count it before it is sent: otherwise a report in between counts it as a client's
        // message.
        let probes = self.deps.status.probes();
        probes.sent.fetch_add(1, Ordering::Relaxed);
        let published = match self.deps.router.publish(publish, self.deps.clock.now()).await {
            Ok(published) => published,
            Err(error) => {
                probes.sent.fetch_sub(1, Ordering::Relaxed);
                log::debug!(%peer, %error, "a probe was not sent");
                return;
            }
        };
        let trace = published.trace.iter().find(|trace| trace.node == *peer);
        let took = trace.and_then(|trace| trace.took).or_else(|| {
            log::debug!(%peer, "a probe was not answered in time");
            // A peer without a link has other problems and alerts.
            let limit =
                self.deps.status.shared.deps.limits.get().confirm + self.deps.membership.margin();
            self.deps.router.is_linked(peer).then_some(limit)
        });
        if let Some(took) = took {
            metrics::histogram!(names::PROBE, "peer" => peer.to_string())
                .record(took.as_secs_f64());
        }
    }

    fn topic(&self) -> Result<Topic, String> {
        let namespace = Namespace::parse(NAMESPACE).map_err(|bad| bad.to_string())?;
        let name = format!("probe/{}", self.deps.me);
        let hasher = self.deps.router.hasher();
        hasher.topic(&namespace, &name, TOPIC_LEN_MAX).map_err(|bad| bad.to_string())
    }
}
