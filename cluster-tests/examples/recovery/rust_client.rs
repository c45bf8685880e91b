//! The Rust client as a subscriber. It reconnects and returns to its topics by itself.

use std::collections::BTreeMap;
use std::time::Duration;

use cluster_tests::recovery::{Journal, StreamId};
use waxwing_client::{Client, Event, Options};

const READ_TIMEOUT: Duration = Duration::from_millis(200);

/// Receives until `is_over` returns true.
pub(crate) async fn run(
    addresses: Vec<String>,
    name: String,
    topics: Vec<String>,
    journal: Journal,
    is_over: impl Fn() -> bool,
) {
    let stream = |topic: &String| (topic.clone(), journal.stream(&name, topic));
    let streams: BTreeMap<String, StreamId> = topics.iter().map(stream).collect();
    let (client, mut events) = match Client::connect(Options::new(addresses)).await {
        Ok(connected) => connected,
        Err(error) => return journal.problem(format!("{name}: {error}")),
    };
    match client.subscribe(topics, Vec::<String>::new()).await {
        Ok(results) => {
            for result in results.iter().filter(|result| result.error.is_some()) {
                journal.problem(format!("{name}: {result:?}"));
            }
        }
        Err(error) => return journal.problem(format!("{name}: {error}")),
    }
    streams.values().for_each(|stream| journal.subscribed(*stream, None, ""));
    while !is_over() {
        let Ok(event) = tokio::time::timeout(READ_TIMEOUT, events.next()).await else { continue };
        match event {
            Some(Event::Messages(batch)) => {
                if let Some(stream) = streams.get(batch.topic()) {
                    batch.messages().for_each(|it| journal.received(*stream, it.payload()));
                }
            }
            // The client reports a gap for the topics that were not recovered.
            Some(Event::Reconnected { .. }) => {
                streams.values().for_each(|stream| journal.subscribed(*stream, Some(true), ""));
            }
            Some(Event::Gap(gap)) => {
                let is_concerned = |topic: &str| {
                    gap.topics.is_empty() || gap.topics.iter().any(|other| other == topic)
                };
                for (_, stream) in streams.iter().filter(|(topic, _)| is_concerned(topic)) {
                    journal.gap(*stream, &gap.reason.to_string());
                }
            }
            Some(Event::Refused { topic, error }) => {
                journal.problem(format!("{name}: {topic:?} was refused: {error}"));
            }
            Some(Event::Presence(_) | Event::Disconnected { .. } | Event::Moved { .. }) => {}
            None => return journal.problem(format!("{name}: the client has closed")),
        }
    }
    client.close().await;
}
