//! Problems with the keys of clients, and with the files that have them.

use waxwing_broker::UnreadKeys;

use super::place::place;
use super::{DetectedProblem, codes, problem};
use crate::inputs::StatusInputs;
use crate::words::counted;

pub(super) fn add(inputs: &StatusInputs, all: &mut Vec<DetectedProblem>) {
    let auth = &inputs.auth;
    let mut add = |code, message: String, hint: &str| {
        all.push(problem(code, "", message, hint));
    };
    if auth.rejects_everyone() {
        let message =
            "clients can't authenticate: neither the access file nor the cluster has a key";
        let hint = "run waxwing key create --admin --file access.toml, and restart this node with --access-file access.toml";
        add(codes::NO_KEYS, message.to_owned(), hint);
    } else if auth.rejects_cluster_keys && auth.cluster_keys > 0 {
        let message = format!(
            "this node rejects the {} cluster keys because no Raft leader confirms them (security.stale_keys)",
            auth.cluster_keys
        );
        let hint = "start the missing voters: waxwing control status lists them; if all run, check the disk and the network of this node";
        add(codes::STALE_KEYS, message, hint);
    }
    if auth.overridden > 0 {
        let message = format!(
            "this node ignores {} cluster keys: its access file has keys with the same ids",
            auth.overridden
        );
        let hint = "run waxwing key list, and revoke one of each two keys with the same id: waxwing key revoke ID, or with --file FILE";
        add(codes::KEYS_OVERRIDDEN, message, hint);
    }
    for UnreadKeys { address, why, has_older } in &auth.unread_keys {
        let effect = if *has_older {
            "the keys that it read before still apply"
        } else {
            "it refuses the issuer's tokens"
        };
        let message = format!("this node can't read the keys at {address}: {why}; {effect}");
        let me = place(&inputs.me);
        let hint = format!("run on {me}: curl '{address}'; it must print the keys of the issuer");
        all.push(problem(codes::ISSUER_KEYS, address, message, hint).only_for_admins());
    }
    let mut faults = inputs.reload_faults.iter();
    if let Some(first) = faults.next() {
        let others = match faults.count() {
            0 => String::new(),
            others => format!(" (its log has {})", counted(others as u64, "further mistake")),
        };
        let message = format!("this node keeps its previous settings: {first}{others}");
        let hint = match &inputs.node.app_file {
            Some(file) => {
                format!("correct the file; if it is not {file}, also run waxwing reload --pid PID")
            }
            None => "correct the file, then run waxwing reload --pid PID".to_owned(),
        };
        all.push(problem(codes::SETTINGS_INVALID, "", message, hint).only_for_admins());
    }
}
