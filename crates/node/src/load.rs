//! Reports this node's load to the members, and whether they have copies of its history. It also
//! stores the members, and measures how late tasks run. Membership rounds the load, and limits how
//! often it is sent.

use std::sync::Arc;
use std::time::Duration;

use waxwing_membership::Load;
use waxwing_occupancy::Occupancy;

use super::Parts;
use super::members_file::MembersFile;

const INTERVAL: Duration = Duration::from_secs(1);
/// The interval while history is being copied.
const COPYING_INTERVAL: Duration = Duration::from_millis(100);

/// Runs until the shutdown.
pub(super) async fn report(parts: Arc<Parts>) {
    let file = parts.config.node.data_dir.as_deref().map(MembersFile::new);
    let mut members = parts.membership.watch();
    loop {
        let sessions = parts.broker.session_counts().attached;
        let all = parts.replicator.own_presences();
        let of_occupancy = parts.occupancy.as_ref().map_or(0, Occupancy::records);
        let presences = all.saturating_sub(parts.handlers.records() + of_occupancy);
        let movable = Some(parts.broker.movable().count);
        parts.membership.set_load(Load { sessions, presences, movable });

        let digest = members.borrow_and_update().digest();
        let is_copied = parts.router.history().is_confirmed_copied();
        let history_digest = is_copied.map(|is_copied| if is_copied { digest } else { 0 });
        parts.membership.set_history_digest(history_digest);
        if let Some(file) = &file {
            file.write(&parts.membership.remembered());
        }
        let interval = if history_digest == Some(0) { COPYING_INTERVAL } else { INTERVAL };
        let due = parts.clock.next_multiple(interval);
        tokio::select! {
            () = parts.clock.next_tick(interval) => {
                parts.supervisor.note_delay(due, parts.clock.now());
            }
            // The pause lets the copier see the change first.
            () = async { _ = members.changed().await; tokio::time::sleep(COPYING_INTERVAL).await },
                if file.is_some() || history_digest.is_some() => {}
            () = parts.supervisor.shutdown().cancelled() => return,
        }
    }
}
