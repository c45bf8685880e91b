//! Usage of each limit.

use std::time::Duration;

use waxwing_config::Limits;

use super::document::LimitStatus;
use super::inputs::StatusInputs;

/// Returns one row for each limit. The code destructures `Limits`, so the compiler reports a
/// missing limit.
pub(super) fn rows(inputs: &StatusInputs) -> Vec<LimitStatus> {
    let Limits {
        sessions,
        subscriptions,
        patterns,
        topics,
        topic,
        payload,
        headers,
        presences,
        namespace_presences,
        watches,
        key,
        metadata,
        presence_transfer,
        history,
        namespace_history,
        mailbox,
        mailbox_stall,
        link_window,
        link_window_age,
        http_connections,
        web_connections,
        web_requests,
        web_channels,
        web_joins,
        web_events,
        web_bytes,
        web_waiting,
        web_presences,
        handler_calls,
        handler_bytes,
        handler_requests,
        frame,
        streams,
        handshake,
        idle,
        linger,
        linger_max,
        confirm,
        gossip_message,
        members,
    } = *inputs.limits;
    let kept = &inputs.history;
    vec![
        row("sessions", Some(inputs.sessions.attached), count(sessions), "sessions"),
        row("subscriptions", None, count(subscriptions), "subscriptions per session"),
        row("patterns", None, count(patterns), "patterns per session"),
        row("topics", Some(inputs.router.topics), count(topics), "topics"),
        row("topic", None, count(topic), "bytes"),
        row("payload", None, count(payload), "bytes"),
        row("headers", None, count(headers), "bytes"),
        row("presences", None, count(presences), "presences per session"),
        row("namespace_presences", None, count(namespace_presences), "presences per namespace"),
        row("watches", None, count(watches), "watches per session"),
        row("key", None, count(key), "bytes"),
        row("metadata", None, count(metadata), "bytes"),
        row(
            "presence_transfer",
            Some(inputs.presence.transfer_bytes),
            count(presence_transfer),
            "bytes",
        ),
        row("history", Some(kept.bytes + kept.copied_bytes), count(history), "bytes"),
        row("namespace_history", None, count(namespace_history), "bytes per namespace"),
        row("mailbox", None, count(mailbox), "bytes per session"),
        row("mailbox_stall", None, millis(mailbox_stall), "ms"),
        row(
            "link_window",
            Some(inputs.router.fullest_send_queue),
            count(link_window),
            "bytes per link",
        ),
        row("link_window_age", None, millis(link_window_age), "ms"),
        row("http_connections", None, count(http_connections), "connections"),
        row("web_connections", None, count(web_connections), "connections per address"),
        row("web_requests", None, count(web_requests), "requests per second and address"),
        row("web_channels", None, count(web_channels), "channels per connection"),
        row("web_joins", None, count(web_joins), "joins per second"),
        row("web_events", None, count(web_events), "events per second"),
        row("web_bytes", None, count(web_bytes), "bytes per second"),
        row("web_waiting", None, count(web_waiting), "bytes per connection"),
        row("web_presences", None, count(web_presences), "presences per list"),
        row("handler_calls", None, count(handler_calls), "calls per handler"),
        row("handler_bytes", None, count(handler_bytes), "bytes per handler"),
        row("handler_requests", None, count(handler_requests), "requests per handler"),
        row("frame", None, count(frame), "bytes"),
        row("streams", None, streams.into(), "streams per connection"),
        row("handshake", None, millis(handshake), "ms"),
        row("idle", None, millis(idle), "ms"),
        row("linger", None, millis(linger), "ms"),
        row("linger_max", None, millis(linger_max), "ms"),
        row("confirm", None, millis(confirm), "ms"),
        row("gossip_message", None, count(gossip_message), "bytes"),
        row("members", Some(count(inputs.members.by_name.len())), count(members), "members"),
    ]
}

fn row(name: &str, used: Option<u64>, max: u64, unit: &str) -> LimitStatus {
    LimitStatus { name: name.to_owned(), used, max, unit: unit.to_owned() }
}

fn count(n: usize) -> u64 {
    u64::try_from(n).unwrap_or(u64::MAX)
}

fn millis(duration: Duration) -> u64 {
    u64::try_from(duration.as_millis()).unwrap_or(u64::MAX)
}
