//! Problems with what all members should have: the Raft state, the topic rules, and the
//! application's file.

use waxwing_membership::MemberState;

use super::place::place;
use super::{DetectedProblem, codes, problem};
use crate::inputs::StatusInputs;

pub(super) fn add(inputs: &StatusInputs, all: &mut Vec<DetectedProblem>) {
    if let Some(missing) = inputs.auth.missing_rules {
        let effect = match inputs.node.app_file {
            _ if !inputs.auth.requires_auth => "it refuses all clients",
            Some(_) => "it refuses the tokens of users",
            None if missing.refuses_users => {
                "it refuses users, and the clients of namespaces that its access file does not name"
            }
            None => "it refuses the clients of namespaces that its access file does not name",
        };
        let message = format!("{}; {effect}", missing.why);
        all.push(problem(codes::RULES_UNKNOWN, "", message, missing.hint));
    }
    if inputs.auth.has_cluster_rules && !inputs.control.durable {
        let message = "this node takes topic rules from the cluster and has no data directory; after a restart, it needs a Raft quorum to serve clients";
        let me = place(&inputs.me);
        let hint = format!("add the setting node.data_dir on {me}, and restart the node");
        all.push(problem(codes::RULES_NOT_STORED, "", message.to_owned(), hint));
    }
    for peer in inputs.members.live_peers() {
        let name = peer.name.as_str();
        // A node that waits for the rules reports that itself.
        let know_rules = inputs.auth.missing_rules.is_none() && peer.state != MemberState::Joining;
        let me = &inputs.node.name;
        let compare_file =
            |file| format!("compare {file} and its variables on nodes {me} and {name}");
        if peer.control.map_or(1, |control| control.format) < inputs.control.format {
            let message = format!(
                "{name} runs an earlier version, which can't read the Raft state; it misses changes of namespaces, keys and leases"
            );
            let hint = format!("upgrade {name} to version {}", inputs.node.version);
            all.push(problem(codes::CONTROL_OLD_MEMBER, name, message, hint));
        } else if peer.rules != inputs.me.rules && know_rules {
            let message = format!("{name} applies other topic rules than this node");
            let hint = match &inputs.node.app_file {
                Some(file) => compare_file(file),
                None => format!(
                    "compare the [[namespace]] entries in the access files of {me} and {name}, and whether both require keys"
                ),
            };
            all.push(problem(codes::TOPIC_RULES_DIFFER, name, message, hint));
        } else if let Some(file) = &inputs.node.app_file
            && peer.apps.zip(inputs.me.apps).is_some_and(|(other, own)| other != own)
        {
            let message = format!("{name} applies another {file} than this node");
            all.push(problem(codes::APP_FILES_DIFFER, name, message, compare_file(file)));
        }
    }
}
