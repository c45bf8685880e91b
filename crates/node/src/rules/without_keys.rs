//! Keeps a node that requires no keys closed while another member requires them, as after a start
//! without `--app-file`. Its clients would otherwise reach every topic of every tenant.

use std::sync::Arc;

use waxwing_rights::cluster::MissingRules;
use waxwing_runtime::log;

use crate::Parts;

const CLOSED: MissingRules = MissingRules {
    why: "another member requires access keys, and this node has neither keys nor rules",
    hint: "restart this node with the --app-file or --access-file of the others",
    allows_readiness: false,
    refuses_users: true,
};

/// Runs until the shutdown.
pub(crate) async fn run(parts: Arc<Parts>) {
    let mut members = parts.membership.watch();
    loop {
        let missing = members.borrow_and_update().requiring_keys().map(|_| CLOSED);
        if missing != parts.broker.authenticator().missing_rules() {
            parts.broker.set_missing_rules(missing);
            if let Some(MissingRules { why, hint, .. }) = missing {
                log::warn!("{why}, so it refuses clients; {hint}");
            }
        }
        tokio::select! {
            Ok(()) = members.changed() => {}
            () = parts.supervisor.shutdown().cancelled() => return,
        }
    }
}
