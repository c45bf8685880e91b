//! Positions of an event stream, so that a browser misses nothing while it reconnects.
//!
//! A browser remembers the `id` of the last event, and sends it as `Last-Event-ID`. Each event of a
//! topic with history has the topic's position as its `id`. In a stream of several topics, the `id`
//! has all positions, in the order of the query. Commas separate them. A topic without history has
//! an empty position.
//!
//! If no topic has history, only the beginning of the stream has an `id`. A browser that returns
//! with any `id` receives a gap for each topic without history.

use axum::http::HeaderMap;
use bytes::Bytes;
use waxwing_pubsub::Batch;
use waxwing_pubsub::history::Position;
use waxwing_router::TopicStart;

use crate::identity::parameter;

/// What a line with a position begins with.
const ID: &[u8] = b"id: ";
/// Many proxies refuse a header line of 8 KiB, and the browser would never connect again.
const ID_LEN_MAX: usize = 6 << 10;
/// Replaces positions that are too long. After a reconnect, the browser then receives gaps.
const TOO_LONG: &str = "too_long";
/// An invalid `since`. It replaces positions of other topics.
const INVALID: &str = "";
/// The id of a stream whose topics have no history.
const NO_HISTORY: &str = "no_history";

fn since_text(headers: &HeaderMap, query: &str) -> Option<String> {
    let last_id = headers.get("last-event-id");
    let last_id = last_id.map(|id| String::from_utf8_lossy(id.as_bytes()).into_owned());
    last_id.or_else(|| parameter(query, "since")).filter(|since| !since.is_empty())
}

/// Whether the client has sent the id of an earlier stream.
pub(super) fn is_return(headers: &HeaderMap, query: &str) -> bool {
    since_text(headers, query).is_some_and(|since| {
        [NO_HISTORY, TOO_LONG].contains(&&*since)
            || since.contains(',')
            || Position::parse(&since).is_some()
    })
}

/// The client's `since` for each topic, for `Attachment::set_since`.
pub(super) fn since_of(headers: &HeaderMap, query: &str, topics: usize) -> Vec<Option<String>> {
    let Some(since) = since_text(headers, query) else { return vec![None; topics] };
    if !since.contains(',') && Position::parse(&since).is_none() {
        // A time, an age or a number of messages is the same for all topics.
        return vec![Some(since); topics];
    }
    let positions: Vec<&str> = since.split(',').collect();
    if positions.len() != topics {
        return vec![Some(INVALID.to_owned()); topics];
    }
    let not_empty = |position: &&str| !position.is_empty();
    positions.into_iter().map(|it| Some(it).filter(not_empty).map(str::to_owned)).collect()
}

/// The position of each topic of a stream, in the order of the query.
#[derive(Debug)]
pub(super) struct Positions(Vec<(String, String)>);

impl Positions {
    pub(super) fn new(topics: Vec<String>, starts: &[TopicStart]) -> Self {
        let with_position = |topic: String| {
            let start = starts.iter().find(|start| start.topic.as_str() == Some(&*topic));
            let position = start.map(|start| start.position.to_string());
            (topic, position.unwrap_or_default())
        };
        Self(topics.into_iter().map(with_position).collect())
    }

    pub(super) fn topics(&self) -> impl Iterator<Item = &str> {
        self.0.iter().map(|(topic, _)| &**topic)
    }

    pub(super) fn without_history(&self) -> impl Iterator<Item = &str> {
        self.0.iter().filter(|(_, position)| position.is_empty()).map(|(topic, _)| &**topic)
    }

    /// The line that gives the browser all positions.
    pub(super) fn line(&self) -> String {
        if self.0.iter().all(|(_, position)| position.is_empty()) {
            return format!("id: {NO_HISTORY}\n");
        }
        let positions: Vec<&str> = self.0.iter().map(|(_, position)| &**position).collect();
        let id = positions.join(",");
        format!("id: {}\n", if id.len() <= ID_LEN_MAX { id.as_str() } else { TOO_LONG })
    }

    /// Keeps `line` current in a stream of a single topic.
    pub(super) fn note(&mut self, batch: &Batch) {
        if let ([(_, own)], Some(position)) = (&mut self.0[..], batch.position()) {
            *own = position.to_string();
        }
    }

    /// Completes the ids in the events of a batch. All streams of a single topic share the bytes.
    pub(super) fn with_all_positions(&mut self, batch: &Batch, events: Bytes) -> Bytes {
        if self.0.len() == 1 || batch.position().is_none() {
            return events;
        }
        let at = self.0.iter().position(|(topic, _)| Some(&**topic) == batch.topic().as_str());
        let Some(at) = at else { return events };
        let mut own = Vec::with_capacity(2 * events.len());
        for line in events.split_inclusive(|byte| *byte == b'\n') {
            match line.strip_prefix(ID) {
                Some(position) => {
                    self.0[at].1 = String::from_utf8_lossy(position.trim_ascii_end()).into_owned();
                    own.extend_from_slice(self.line().as_bytes());
                }
                None => own.extend_from_slice(line),
            }
        }
        own.into()
    }
}

/// Takes the positions away from a browser, so that it receives gaps if it reconnects.
pub(super) fn lost() -> String {
    format!("id: {TOO_LONG}\n\n")
}

/// Reports that a topic's messages since the client's position are not complete.
pub(super) fn not_recovered(topic: &str, reason: &str) -> String {
    let data = serde_json::json!({
        "topic": topic,
        "missing": null,
        "certain": false,
        "reason": reason,
    });
    format!("event: gap\ndata: {data}\n\n")
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use axum::http::{HeaderMap, HeaderValue};
    use waxwing_base::types::{ClusterName, Incarnation, Namespace, NodeName, Topic, TopicHasher};
    use waxwing_pubsub::batch::Head;
    use waxwing_pubsub::history::{Position, Start};
    use waxwing_pubsub::{Batch, Messages, Origin};
    use waxwing_router::TopicStart;

    use super::{Positions, since_of};

    fn topic(name: &str) -> Topic {
        let hasher = TopicHasher::new(&ClusterName::parse("test").unwrap());
        hasher.topic(&Namespace::default(), name, 100).unwrap()
    }

    fn position(number: u64) -> Position {
        let mut position = Position::default();
        position.set(Start::new(7, 0), number);
        position
    }

    #[test]
    fn browser_sends_position_of_each_topic() {
        let [a, b] = [1, 2].map(|number| position(number).to_string());
        let (both, second) = (format!("{a},{b}"), format!("since=,{b}"));
        for (last_id, query, topics, expected) in [
            (None, "topic=a", 1, vec![None]),
            (Some(""), "since=", 1, vec![None]),
            (Some(&*a), "since=5m", 1, vec![Some(&*a)]),
            (None, "since=5m", 2, vec![Some("5m"), Some("5m")]),
            (Some(&*both), "", 2, vec![Some(&*a), Some(&*b)]),
            (None, &*second, 2, vec![None, Some(&*b)]),
            // The positions belong to other topics.
            (Some(&*a), "", 2, vec![Some(""), Some("")]),
            (Some(&*both), "", 1, vec![Some("")]),
            (Some("too_long"), "", 2, vec![Some("too_long"), Some("too_long")]),
        ] {
            let mut headers = HeaderMap::new();
            if let Some(id) = last_id {
                headers.insert("last-event-id", HeaderValue::from_str(id).unwrap());
            }
            let since = since_of(&headers, query, topics);
            let since: Vec<Option<&str>> = since.iter().map(Option::as_deref).collect();
            assert_eq!(since, expected, "{last_id:?} {query}");
        }
    }

    fn positions(topics: &[&str]) -> Positions {
        let start = TopicStart { topic: topic("a"), position: position(4), recovered: None };
        Positions::new(topics.iter().map(|topic| (*topic).to_owned()).collect(), &[start])
    }

    #[test]
    fn event_of_one_topic_has_positions_of_all() {
        let origin = Arc::new(Origin::new(&NodeName::parse("n").unwrap(), Incarnation(7)));
        let batch = |name| {
            let head = Head {
                topic: topic(name),
                first: 9,
                count: 1,
                time_ms: 0,
                exclude: None,
                ticket: 0,
            };
            Batch::local(head, Messages::single("id: x".into()), origin.clone())
        };
        let kept = batch("b").with_history(origin.start()).part(9..10, Some(position(9)));
        let (a, b) = (position(4), position(9));
        let events = |all: &mut Positions, batch: &Batch| {
            all.with_all_positions(batch, batch.web(waxwing_pubsub::WebForm::Events).clone())
        };
        let mut several = positions(&["a", "b", "c"]);
        assert_eq!(several.line(), format!("id: {a},,\n"));
        assert_eq!(events(&mut several, &batch("c")), "data: id: x\n\n");
        assert_eq!(events(&mut several, &kept), format!("id: {a},{b},\ndata: id: x\n\n"));
        assert_eq!(several.line(), format!("id: {a},{b},\n"));
        assert_eq!(events(&mut positions(&["b"]), &kept), format!("id: {b}\ndata: id: x\n\n"));
        assert_eq!(positions(&["b"]).line(), "id: no_history\n");
    }

    #[test]
    fn long_positions_never_become_a_header() {
        let several = Positions(vec![("t".to_owned(), position(1).to_string()); 300]);
        assert_eq!(several.line(), "id: too_long\n");
    }
}
