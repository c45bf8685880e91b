//! Problems with the messages that nodes keep for topics with history.

use std::time::Duration;

use waxwing_membership::MemberState;

use super::{DetectedProblem, NEAR_PERCENT, codes, problem};
use crate::inputs::StatusInputs;

pub(super) fn add(inputs: &StatusInputs, all: &mut Vec<DetectedProblem>) {
    let history = &inputs.history;
    if let Some(error) = &history.store_error {
        let message = format!("a restart loses the messages of topics with store: {error}");
        let hint = "give the node a working disk in node.data_dir, or a database in database.url";
        all.push(problem(codes::HISTORY_NOT_STORED, "", message, hint));
    }
    if history.lacks_rules {
        let message = "this node has stored history but no rules, and deletes it within a day";
        let hint = "start the node with its --app-file or --access-file";
        all.push(problem(codes::HISTORY_NOT_STORED, "", message.to_owned(), hint));
    }
    if let Some(damage) = &history.store_damage {
        let message = format!("this node has lost stored history: {damage}");
        all.push(problem(codes::HISTORY_DAMAGED, "", message, "check the disk or the database"));
    }
    if history.has_too_many_keys {
        let message = "this node forgets keys of publishes in less than 5 minutes".to_owned();
        all.push(problem(codes::ONCE_KEYS_FULL, "", message, "raise limits.history"));
    }
    if !history.is_on {
        return;
    }
    // A lone node can't have a second copy. `HistoryStatus::at_risk` reports that.
    let has_ready_peer = inputs.members.live_peers().any(|peer| peer.state == MemberState::Ready);
    if !history.is_copied && has_ready_peer {
        let message = "no other node has all messages that this node keeps for topics with history; they are lost if it is killed";
        let hint =
            "look for links that are down, and for nodes with another version: waxwing members";
        all.push(problem(codes::HISTORY_NOT_COPIED, "", message.to_owned(), hint));
    }
    let (bytes, limit) =
        (history.bytes.saturating_add(history.copied_bytes), inputs.limits.history as u64);
    let namespace_limit = inputs.limits.namespace_history as u64;
    let is_near =
        |used: u64, room: u64| used.saturating_mul(100) >= room.saturating_mul(NEAR_PERCENT);
    let (what, hint) = match history.memory_limit.filter(|room| is_near(history.memory, *room)) {
        _ if is_near(bytes, limit) => (
            format!("its messages and copies use {bytes} of {limit} bytes"),
            "raise limits.history, or let the rules keep less",
        ),
        _ if is_near(history.namespace_bytes, namespace_limit) => (
            format!("a namespace uses {} of {namespace_limit} bytes", history.namespace_bytes),
            "raise limits.namespace_history, or let the rules keep less",
        ),
        Some(room) => (
            format!(
                "it takes {} bytes of memory, and the node has room for {room}",
                history.memory
            ),
            "give the node more memory, or let the rules keep less",
        ),
        None => return,
    };
    let oldest = humantime::format_duration(Duration::from_secs(history.oldest.as_secs()));
    let message = format!(
        "the history of this node is full or almost full, so topics lose messages early: {what}, and its oldest message is {oldest} old"
    );
    let subject = if history.bytes >= history.copied_bytes { "own" } else { "copies" };
    all.push(problem(codes::HISTORY_FULL, subject, message, hint));
}
