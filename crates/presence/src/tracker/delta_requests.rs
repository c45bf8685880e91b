//! Comparison of version vectors. The node that is behind requests the missing data.

use crdts::{CvRDT as _, Dot, VClock};
use waxwing_base::types::{NodeName, Replica, Time};

use super::super::replica::ReplicaStatus;
use super::super::{DeltaRequest, InjectedBug, Tracker, VersionEntry};

impl Tracker {
    /// Requests for a peer, given its version vector.
    ///
    /// A replica that is up sends its deltas to all nodes. If a third node has newer data of it,
    /// the same data is usually on its way here. Such data is requested only if it is still missing
    /// at the next comparison.
    pub fn delta_requests(
        &mut self,
        versions: &[VersionEntry],
        peer: &NodeName,
        now: Time,
    ) -> Vec<DeltaRequest> {
        self.note_peer_progress(versions, peer);
        let (mut requests, mut compared) = (Vec::new(), Vec::new());
        for version in versions {
            if version.replica == *self.me() || self.replicas.is_forgotten(&version.replica) {
                if self.injected_bug == Some(InjectedBug::ForgottenTaken)
                    && version.replica.name != self.me().name
                {
                    requests.push(DeltaRequest {
                        replica: version.replica.clone(),
                        from: 0,
                        is_full: true,
                    });
                }
                continue;
            }
            let id = self.know(&version.replica, now);
            if id.is_some_and(|id| !self.awaits_full_state(id, now)) {
                compared.push(version);
            }
        }
        let theirs: VClock<Replica> =
            compared.iter().map(|it| Dot::new(it.replica.clone(), it.counter)).collect();
        let ours: VClock<Replica> =
            self.replicas.iter().map(|(_, it)| Dot::new(it.replica.clone(), it.counter)).collect();
        let missing = theirs.clone_without(&ours);
        let overdue = self.lags.remove(peer).unwrap_or_default().clone_without(&ours);
        for version in compared {
            let Some(id) = self.replicas.find(&version.replica) else { continue };
            let known = &self.replicas[id];
            let have = known.counter;
            if missing.get(&version.replica) > 0 {
                if known.status != ReplicaStatus::Up || overdue.get(&version.replica) > 0 {
                    let replica = version.replica.clone();
                    requests.push(DeltaRequest { replica, from: have, is_full: false });
                }
                continue;
            }
            // Only the replica itself has reliable data about its operations.
            let differs =
                version.counter == have && version.settled && version.digest != known.digest;
            if differs && version.replica.name == *peer {
                self.replicas[id].repairing = true;
                requests.push(DeltaRequest {
                    replica: version.replica.clone(),
                    from: 0,
                    is_full: true,
                });
            }
        }
        let mut lag = missing;
        lag.merge(overdue);
        if !lag.is_empty() {
            self.lags.insert(peer.clone(), lag);
        }
        requests
    }

    fn note_peer_progress(&mut self, versions: &[VersionEntry], peer: &NodeName) {
        let its = versions.iter().find(|version| version.replica.name == *peer);
        let ours = versions.iter().find(|version| version.replica == *self.me());
        if let Some(its) = its
            && let Some(id) = self.replicas.find(&its.replica)
        {
            if let Some(returning) = &mut self.replicas[id].returning {
                returning.counter = Some(its.counter);
            }
            self.show_returned(id, None);
        }
        if let (Some(its), Some(ours)) = (its, ours)
            && let Some(id) = self.replicas.find(&its.replica)
        {
            let knew = &mut self.replicas[id].knew;
            // After this node has started a new incarnation, the peer reports only what it knows of
            // that one. It may have known the same claims before.
            let before = knew.map_or(0, |(_, ours)| ours);
            *knew = Some((its.counter, ours.counter.max(before)));
        }
    }
}
