//! Ends an attachment, and records how it has ended.
//!
//! A client can have very many subscriptions. They end in steps, and other clients are served in
//! between.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::vec;

use waxwing_base::types::small_set::IntoIter;
use waxwing_base::types::{Pattern, Topic};
use waxwing_pubsub::Subscriptions;
use waxwing_replicator::WatchId;
use waxwing_runtime::metrics::names;
use waxwing_runtime::supervise::Task;

use crate::diagnosis::incidents::short;
use crate::requests::name_steps::NAMES_AT_ONCE;
use crate::sessions::decisions::Input;
use crate::sessions::servers::Server;
use crate::sessions::state::{AttachmentState, ClientInfo};
use crate::{Attachment, BrokerInner, DisconnectReason, EndedConnection};

/// The number of topics that are kept of an ended connection.
const TOPICS_MAX: usize = 8;

impl Drop for Attachment {
    fn drop(&mut self) {
        // If the attachment ended before, its first reason stays. Otherwise its task panicked or
        // was cancelled.
        let reason = if std::thread::panicking() {
            DisconnectReason::Failed
        } else {
            DisconnectReason::Lost
        };
        self.state.end(reason);
        let shared = &self.shared;
        shared.router.meters().of(self.info.auth.namespace()).disconnect(shared.clock.now());
        let subscriptions = shared.router.remove_mailbox(&self.state.mailbox);
        if let Some(usage) = self.info.auth.usage() {
            // At once, because the client may connect again with the same subscriptions. Their
            // topics count until `end_some`, so other topics can still exceed the topic quota.
            usage.release_subscriptions(subscriptions.len());
        }
        let topics: Vec<Topic> = subscriptions.topics.iter().take(TOPICS_MAX).cloned().collect();
        let mut remains = Remains::new(self, subscriptions);
        shared.supervisor.run_in_steps(Task::EndedClient, move || remains.end_some());
        shared.end_page(&self.state);
        let server = {
            let mut table = shared.table.lock();
            table.attachments.remove(&self.state.id);
            table.kept_alive.remove(&self.state.id);
            table.attachments_by_key.remove(&self.info.auth, self.state.id);
            if let Some(ends) = self.info.ends {
                table.expiries.remove(&(ends, self.state.id));
            }
            table.count_attached(&self.info, false);
            table.servers.remove_attachment(self.state.id)
        };
        let lost = Input::Lost { session: self.session(), attachment: self.state.id };
        if shared.decide(lost).is_empty() && self.state.is_registered.load(Ordering::Relaxed) {
            self.release_late_presences();
        }
        let reason = self.state.reason().cloned().unwrap_or(DisconnectReason::Failed);
        let (front, label) = (self.info.front(), reason.label());
        metrics::counter!(names::SESSIONS_CLOSED, "front" => front, "reason" => label).increment(1);
        // A refused client never had a connection that operators could see.
        if self.state.is_welcomed() {
            self.note_end(reason, &topics, server.as_deref());
        }
    }
}

impl Attachment {
    /// A request that was under way when the session moved or ended can still have tracked a
    /// presence. Nothing else would end that one.
    fn release_late_presences(&self) {
        let (table, owner) = (self.shared.table.lock(), self.state.owner());
        if table.sessions.view(owner.session).is_none() {
            self.shared.replicator.moved(owner.session, owner.epoch.saturating_add(1));
        }
    }

    fn note_end(&self, reason: DisconnectReason, topics: &[Topic], server: Option<&Server>) {
        let (mailbox, now) = (self.state.mailbox.report(), self.shared.clock.now());
        let topics = topics.iter().map(|topic| short(&topic.to_string()));
        self.shared.authenticator.incidents().end(EndedConnection {
            client: self.requester().name(),
            server: server.map(|it| it.name.clone()).unwrap_or_default(),
            program: self.info.client.lock().clone(),
            reason,
            lasted: now.since(self.began),
            ended: now,
            delivered: mailbox.delivered,
            dropped: mailbox.dropped,
            topics: topics.collect(),
        });
    }
}

/// The subscriptions and watches of an ended attachment.
struct Remains {
    shared: Arc<BrokerInner>,
    state: Arc<AttachmentState>,
    info: Arc<ClientInfo>,
    topics: IntoIter<Topic>,
    patterns: IntoIter<Pattern>,
    watches: vec::IntoIter<WatchId>,
}

impl Remains {
    fn new(attachment: &Attachment, subscriptions: Subscriptions) -> Self {
        let Attachment { shared, state, info, .. } = attachment;
        let Subscriptions { topics, patterns } = subscriptions;
        Self {
            shared: shared.clone(),
            state: state.clone(),
            info: info.clone(),
            topics: topics.into_iter(),
            patterns: patterns.into_iter(),
            watches: state.take_watches().into_iter(),
        }
    }

    /// Ends some of them. Returns `false` if none is left.
    fn end_some(&mut self) -> bool {
        let Self { shared, state, info, topics, patterns, watches } = self;
        let topics: Vec<Topic> = topics.take(NAMES_AT_ONCE).collect();
        let patterns: Vec<Pattern> = patterns.take(NAMES_AT_ONCE - topics.len()).collect();
        shared.router.end_subscriptions(&state.mailbox, &topics, &patterns);
        if let Some(usage) = info.auth.usage() {
            usage.forget_topics(topics.iter());
        }
        let mut left = NAMES_AT_ONCE - topics.len() - patterns.len();
        while left > 0 {
            let Some(watch) = watches.next() else { return false };
            shared.replicator.unwatch(&watch);
            left -= 1;
        }
        true
    }
}
