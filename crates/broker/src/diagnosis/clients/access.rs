//! Finds out whether a client receives a topic, and whether it may join it.

use waxwing_base::glob::matches;
use waxwing_base::types::Pattern;

use super::TopicAccess;
use crate::auth::admissions;
use crate::diagnosis::reports::Row;
use crate::{BrokerError, BrokerInner};

/// The front whose clients can join topics with a handler.
const FRONT_WITH_HANDLERS: &str = "web";

impl BrokerInner {
    pub(super) fn access(&self, row: &Row, topic: &str) -> TopicAccess {
        let auth = &row.info.auth;
        let text = |glob: &[u8]| String::from_utf8_lossy(glob).into_owned();
        let mut access = TopicAccess {
            allowed: auth.allowed_topics().map(text).collect(),
            ..TopicAccess::default()
        };
        let topic = match self.topic(auth.namespace(), topic, &auth.limits(&self.limits)) {
            Ok(topic) => topic,
            Err(error) => return TopicAccess { refusal: Some(error), ..access },
        };
        let admissions = row.state.as_ref().map_or(&admissions::NONE, |state| state.admissions());
        let refusal = auth.may_subscribe(&topic, admissions).err();
        let is_undecided = row.info.front() == FRONT_WITH_HANDLERS;
        access.refusal =
            refusal.filter(|error| !(is_undecided && *error == BrokerError::HandlerOnly));
        if let Some(state) = &row.state {
            let held = state.mailbox.subscriptions.lock();
            access.is_subscribed = held.topics.contains(&topic);
            let covers = |pattern: &&Pattern| {
                pattern.namespace == *topic.namespace() && matches(&pattern.glob, topic.name())
            };
            let pattern = held.patterns.iter().find(covers);
            access.pattern = pattern.map(|pattern| text(&pattern.glob)).unwrap_or_default();
        }
        access
    }
}
