//! The topics whose handlers have accepted a client.
//!
//! Invariant: a client without the right `serve` can use a topic with `join = handler` only after
//! `Attachment::admit`.

use std::collections::HashSet;
use std::sync::{Arc, OnceLock};

use parking_lot::Mutex;
use waxwing_base::types::Topic;
use waxwing_rights::Handler;

use crate::{Attachment, BrokerError, RequestKind, check_sizes};

/// The admissions of one attachment. An empty set needs no heap memory.
#[derive(Debug, Default)]
pub(crate) struct Admissions(OnceLock<Box<Mutex<HashSet<Topic>>>>);

/// For clients without an attachment.
pub(crate) static NONE: Admissions = Admissions(OnceLock::new());

impl Admissions {
    pub(crate) fn has(&self, topic: &Topic) -> bool {
        self.0.get().is_some_and(|topics| topics.lock().contains(topic))
    }
}

impl Attachment {
    /// The handler that decides whether this client may join the topic. `None`: its rights decide
    /// alone. `payload` is that of the join. An error means that no handler needs to see the join.
    pub fn join_handler(
        &self,
        topic: &str,
        payload: &[u8],
    ) -> Result<Option<Arc<Handler>>, BrokerError> {
        self.state.check_not_superseded()?;
        let auth = &self.info.auth;
        let handler = auth.join_handler(topic).and_then(|handler| {
            if handler.is_some() {
                let limits = self.limits();
                check_sizes(payload.len(), 0, &limits)?;
                self.shared.topic(auth.namespace(), topic, &limits)?;
            }
            Ok(handler)
        });
        handler.inspect_err(|error| self.refuse(RequestKind::Join, topic.as_bytes(), error))
    }

    /// Opens a topic with `join = handler` to this client. Call this before the client subscribes.
    /// The topic's messages wait for `activate`. The caller must hold back the client's requests
    /// for the topic until the handler has accepted the client.
    pub fn admit(&self, topic: &Topic) {
        self.state.mailbox.set_aside(topic);
        self.state.extras().admissions.0.get_or_init(Box::default).lock().insert(topic.clone());
    }

    /// Undoes `admit`. Call this after the end of the subscription.
    pub fn dismiss(&self, topic: &Topic) {
        if let Some(topics) = self.state.admissions().0.get() {
            self.state.mailbox.drop_aside(topic);
            topics.lock().remove(topic);
        }
    }
}
