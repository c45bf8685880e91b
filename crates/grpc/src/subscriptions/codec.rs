//! Converts subscribes and unsubscribes, and their replies.

use std::collections::{HashMap, HashSet};

use bytes::Bytes;
use v1::event::Kind as EventKind;
use waxwing_base::types::Topic;
use waxwing_broker::{BrokerError, PendingSubscribe};
use waxwing_proto::v1;
use waxwing_router::{Confirmed, TopicStart};

use super::super::codec::{error_of, frame, reply};

/// The names of a request.
#[derive(Debug, Clone, Default, PartialEq)]
pub(crate) struct Names {
    pub(crate) topics: Vec<String>,
    pub(crate) patterns: Vec<String>,
    /// `SubscribeRequest.since`, by topic.
    pub(crate) since: HashMap<String, String>,
}

impl Names {
    /// The approximate memory that the names occupy.
    pub(crate) fn bytes(&self) -> usize {
        let of = |text: &String| text.capacity() + size_of::<String>();
        let names = self.topics.iter().chain(&self.patterns).map(of);
        names.sum::<usize>()
            + self.since.iter().map(|(name, has)| of(name) + of(has)).sum::<usize>()
    }
}

pub(crate) fn names(request: v1::SubscribeRequest) -> Names {
    let v1::SubscribeRequest { topics, patterns, since } = request;
    Names { topics, patterns, since }
}

/// The reply to a subscribe, as one complete gRPC message. A request without an id receives a reply
/// only if something failed or may be missing.
pub(crate) fn subscribed(
    id: u64,
    names: &Names,
    pending: &PendingSubscribe,
    confirmed: &Confirmed,
    reconnected: bool,
) -> Bytes {
    let is_incomplete = |start: &TopicStart| {
        let has_since = |name: &str| names.since.contains_key(name);
        matches!(start.recovered, Some(Err(_))) && start.topic.as_str().is_some_and(has_since)
    };
    let has_failed = pending.results.iter().any(Result::is_err);
    let mut events = Vec::new();
    if id != 0 || has_failed || pending.starts.iter().any(is_incomplete) {
        let topics = subscribe_results(names, pending, confirmed);
        events.push(EventKind::Reply(v1::Reply { topics, ..reply(id) }));
    }
    if reconnected {
        events.push(EventKind::Gap(v1::Gap {
            reason: v1::gap::Reason::Reconnected.into(),
            ..v1::Gap::default()
        }));
    }
    frame(events)
}

/// The first event of a stream that only receives messages.
pub(crate) fn listening(names: &Names, pending: &PendingSubscribe, confirmed: &Confirmed) -> Bytes {
    let topics = subscribe_results(names, pending, confirmed);
    frame(vec![EventKind::Reply(v1::Reply { topics, ..reply(0) })])
}

fn subscribe_results(
    names: &Names,
    pending: &PendingSubscribe,
    confirmed: &Confirmed,
) -> Vec<v1::TopicResult> {
    let mut results = topic_results(names, &pending.results, &pending.starts, Some(confirmed));
    if !pending.with_latest.is_empty() {
        let with_latest: HashSet<_> = pending.with_latest.iter().map(Topic::as_str).collect();
        for result in results.iter_mut().take(names.topics.len()) {
            result.latest = with_latest.contains(&Some(&result.topic));
        }
    }
    results
}

/// The results in the order of the names. `confirmed` is `None` for an unsubscribe.
pub(crate) fn topic_results(
    names: &Names,
    results: &[Result<bool, BrokerError>],
    starts: &[TopicStart],
    confirmed: Option<&Confirmed>,
) -> Vec<v1::TopicResult> {
    let (confirmed, members) = confirmed.map_or((0, 0), |by| (by.confirmed, by.members));
    let starts: HashMap<&str, &TopicStart> =
        starts.iter().filter_map(|start| Some((start.topic.as_str()?, start))).collect();
    let topics = names.topics.iter().map(|name| (name, starts.get(name.as_str()).copied()));
    let patterns = names.patterns.iter().map(|name| (name, None));
    // Errors with the same code are explained once. 100,000 explanations would take many megabytes.
    let mut explained: Vec<&'static str> = Vec::new();
    let each = topics.chain(patterns).zip(results).map(|((name, start), result)| match result {
        Ok(_) => {
            let result = v1::TopicResult {
                topic: name.clone(),
                confirmed,
                members,
                ..v1::TopicResult::default()
            };
            match start {
                Some(start) => with_start(result, start, names.since.contains_key(name)),
                None => result,
            }
        }
        Err(error) => {
            let code = error.code();
            let mut details = error_of(error);
            if explained.contains(&code) {
                details = v1::Error { code: details.code, ..v1::Error::default() };
            } else {
                explained.push(code);
            }
            v1::TopicResult {
                topic: name.clone(),
                error: Some(details),
                ..v1::TopicResult::default()
            }
        }
    });
    each.collect()
}

/// Adds where the messages of a topic with history begin. `has_since`: the client has sent `since`
/// for the topic. Otherwise, the node may still have read the newest message for it.
fn with_start(result: v1::TopicResult, start: &TopicStart, has_since: bool) -> v1::TopicResult {
    let recovered = start.recovered.filter(|_| has_since);
    let reason = recovered.and_then(Result::err).map_or("", |loss| loss.as_str());
    v1::TopicResult {
        position: start.position.to_string(),
        recovered: recovered.map(|recovered| recovered.is_ok()),
        reason: reason.to_owned(),
        ..result
    }
}

#[cfg(test)]
mod tests {
    use waxwing_base::types::{ClusterName, Namespace, TopicHasher};
    use waxwing_broker::BrokerError;
    use waxwing_pubsub::history::{Loss, Position};
    use waxwing_router::{Confirmed, TopicStart};

    use super::{Names, topic_results};

    #[test]
    fn results_have_positions_of_topics() {
        let hasher = TopicHasher::new(&ClusterName::parse("test").unwrap());
        let position = "0".repeat(26);
        let start = |name, recovered| TopicStart {
            topic: hasher.topic(&Namespace::default(), name, 99).unwrap(),
            position: Position::parse(&position).unwrap(),
            recovered,
        };
        // The order of the starts is not that of the request.
        let starts = [
            start("latest", Some(Ok(()))),
            start("hole", Some(Err(Loss::Evicted))),
            start("whole", Some(Ok(()))),
            start("new", None),
        ];
        let list = |names: &[&str]| names.iter().map(|name| (*name).to_owned()).collect();
        let names = Names {
            topics: list(&["whole", "hole", "new", "latest", "plain", "off"]),
            patterns: list(&["whole"]),
            since: ["whole", "hole", "plain"].map(|name| (name.to_owned(), "5m".to_owned())).into(),
        };
        let mut results = vec![Ok(true); 7];
        results[5] = Err(BrokerError::TopicOff);
        let confirmed =
            Confirmed { confirmed: 2, members: 3, missing: Vec::new(), absent: Vec::new() };
        let rows = topic_results(&names, &results, &starts, Some(&confirmed));
        let rows: Vec<_> = rows
            .iter()
            .map(|row| (&*row.topic, row.confirmed, &*row.position, row.recovered, &*row.reason))
            .collect();
        let at = &*position;
        let expected = [
            ("whole", 2, at, Some(true), ""),
            ("hole", 2, at, Some(false), "evicted"),
            ("new", 2, at, None, ""),
            ("latest", 2, at, None, ""),
            ("plain", 2, "", None, ""),
            ("off", 0, "", None, ""),
            ("whole", 2, "", None, ""),
        ];
        assert_eq!(rows, expected);
    }
}
