//! Logs the events that concern no handle, and reports the changes of the node.

use std::collections::HashMap;
use std::time::Duration;

use tokio::sync::watch;
use tracing::warn;
use waxwing_base::clock::Clock;
use waxwing_base::types::Time;

use crate::{Event, Events};

/// The time between two warnings about refusals with the same code.
const REFUSAL_PAUSE: Duration = Duration::from_secs(10);

/// Reports the session's node, and none after it is dropped, as with its runtime.
pub(super) struct CurrentNode(pub(super) watch::Sender<Option<String>>);

impl Drop for CurrentNode {
    fn drop(&mut self) {
        self.0.send_replace(None);
    }
}

/// Runs until the client has closed.
pub(super) async fn log(mut events: Events, current_node: CurrentNode) {
    let (clock, mut quiet_until) = (Clock::new(), HashMap::new());
    while let Some(event) = events.next().await {
        match event {
            Event::Disconnected { reason } => {
                warn!("the connection has ended, and the client reconnects: {reason}");
                current_node.0.send_replace(None);
            }
            Event::Reconnected { node, .. } | Event::Moved { to: node, .. } => {
                current_node.0.send_replace(Some(node));
            }
            // Another client has taken a presence over, which is no fault.
            Event::Refused { error, .. } if error.code == "not_owner" => {}
            Event::Refused { topic: Some(topic), error } => {
                warn!("a request for {topic:?} has failed: {error}")
            }
            Event::Refused { topic: None, error } => {
                let until = quiet_until.entry(error.code.clone()).or_insert(Time::ZERO);
                if *until <= clock.now() {
                    *until = clock.now() + REFUSAL_PAUSE;
                    warn!("a node has refused a message: {error}");
                }
            }
            Event::Gap(gap) => warn!("a service may have missed messages: {}", gap.reason),
            Event::Messages(_) | Event::Presence(_) => {}
        }
    }
}
