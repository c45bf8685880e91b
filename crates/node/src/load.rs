//! Reports the number of this node's sessions and presences to the members. Membership rounds the
//! numbers and limits how often they are sent.

use std::sync::Arc;
use std::time::Duration;

use waxwing_membership::Load;
use waxwing_occupancy::Occupancy;

use super::Parts;

const INTERVAL: Duration = Duration::from_secs(1);

/// Runs until the shutdown.
pub(super) async fn report(parts: Arc<Parts>) {
    loop {
        let sessions = parts.broker.session_counts().attached;
        let all = parts.replicator.own_presences();
        let of_occupancy = parts.occupancy.as_ref().map_or(0, Occupancy::records);
        let presences = all.saturating_sub(parts.handlers.records() + of_occupancy);
        parts.membership.set_load(Load { sessions, presences });
        tokio::select! {
            () = tokio::time::sleep(INTERVAL) => {}
            () = parts.supervisor.shutdown().cancelled() => return,
        }
    }
}
