//! Tracks the client's subscriptions, the pending calls about them, and unanswered requests.
//!
//! Each call has exactly one result. If an attachment breaks before its answer, the next one
//! receives the request again. Repeating a request does no harm.
//!
//! The client restores the names that a node has accepted, and then repeats the pending calls.
//! Nodes answer the requests that succeed in their order. For topics with history, the client sends
//! its positions, and the node sends what it has missed.

use std::collections::{BTreeMap, BTreeSet, HashMap};

use super::positions::Positions;
use super::{
    AttachmentId, CallId, Reply, Request, SubscriptionRequest, TopicPosition, is_superseded,
    next_id,
};
use crate::message::{ServerError, TopicResult};
use crate::scan::Batch;

/// Limits of one request when the client restores its subscriptions. Nodes reject large frames.
const NAMES_PER_REQUEST: usize = 1_000;
const BYTES_PER_REQUEST: usize = 64 << 10;

#[derive(Debug, Default)]
pub(crate) struct Subscriptions {
    topics: BTreeSet<String>,
    patterns: BTreeSet<String>,
    positions: Positions,
    calls: BTreeMap<CallId, PendingCall>,
    /// Unanswered requests, by id.
    sent: HashMap<u64, Sent>,
}

#[derive(Debug)]
struct PendingCall {
    request: SubscriptionRequest,
    sent_to: Option<AttachmentId>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Kind {
    Topic,
    Pattern,
}

#[derive(Debug)]
struct Sent {
    to: AttachmentId,
    purpose: Purpose,
}

#[derive(Debug)]
enum Purpose {
    Call(CallId),
    Restore { kind: Kind, names: Vec<String> },
}

#[derive(Debug)]
pub(crate) enum Answered {
    Call {
        call: CallId,
        result: Result<Vec<TopicResult>, ServerError>,
        begun: SubscriptionStarts,
    },
    Restored {
        /// The client is no longer subscribed to these names.
        refused: Vec<(String, ServerError)>,
        begun: SubscriptionStarts,
    },
    /// The same attachment must receive these requests.
    Send(Vec<Request>),
    /// The reply belongs to no pending request. The error is that of a publish without
    /// confirmation.
    Unknown(Option<ServerError>),
}

/// Where the messages of new subscriptions begin.
#[derive(Debug, Default)]
pub(crate) struct SubscriptionStarts {
    pub(crate) positions: Vec<TopicPosition>,
    /// Names whose earlier messages may be missing, although the client needs them.
    pub(crate) missed: Vec<String>,
}

impl Subscriptions {
    pub(crate) fn is_busy(&self) -> bool {
        !self.calls.is_empty() || !self.sent.is_empty()
    }

    pub(crate) fn positions(&self) -> &Positions {
        &self.positions
    }

    pub(crate) fn has(&self, name: &str, is_pattern: bool) -> bool {
        if is_pattern { self.patterns.contains(name) } else { self.topics.contains(name) }
    }

    pub(crate) fn add_call(&mut self, call: CallId, request: SubscriptionRequest) {
        if request.unsubscribe {
            self.forget(&request);
        }
        self.calls.insert(call, PendingCall { request, sent_to: None });
    }

    /// Returns requests for all calls that no living attachment has received.
    pub(crate) fn unsent(&mut self, to: AttachmentId, ids: &mut u64) -> Vec<Request> {
        let mut requests = Vec::new();
        for (&call, pending) in
            self.calls.iter_mut().filter(|(_, pending)| pending.sent_to.is_none())
        {
            pending.sent_to = Some(to);
            let id = next_id(ids);
            self.sent.insert(id, Sent { to, purpose: Purpose::Call(call) });
            let SubscriptionRequest { unsubscribe, topics, patterns, since } =
                pending.request.clone();
            requests.push(if unsubscribe {
                Request::Unsubscribe { id, topics, patterns }
            } else {
                Request::Subscribe { id, topics, patterns, since }
            });
        }
        requests
    }

    /// Returns requests that restore all subscriptions on a new attachment. The pending calls must
    /// follow them.
    pub(crate) fn restore(&mut self, to: AttachmentId, ids: &mut u64) -> Vec<Request> {
        for pending in self.calls.values_mut() {
            pending.sent_to = None;
        }
        // A late answer of the old attachment is not valid for the new one.
        self.sent.retain(|_, sent| !matches!(sent.purpose, Purpose::Call(_)));
        let (mut plain, mut kept) = (Vec::new(), Vec::new());
        for topic in &self.topics {
            match self.positions.text_len(topic) {
                0 => plain.push((topic, topic.len())),
                // The request contains the topic twice.
                position => kept.push((topic, 2 * topic.len() + position)),
            }
        }
        let patterns = self.patterns.iter().map(|pattern| (pattern, pattern.len()));
        let patterns = chunks(patterns).into_iter().map(|names| (Kind::Pattern, names));
        // Missed messages can take a node seconds, so the other topics come first. Patterns come
        // last, because a node sends no missed messages of topics that a pattern covers already.
        let topics = chunks(plain).into_iter().chain(chunks(kept));
        let mut requests = Vec::new();
        for (kind, names) in topics.map(|names| (Kind::Topic, names)).chain(patterns) {
            requests.push(self.restore_part(to, kind, names, ids));
        }
        requests
    }

    fn restore_part(
        &mut self,
        to: AttachmentId,
        kind: Kind,
        names: Vec<String>,
        ids: &mut u64,
    ) -> Request {
        let id = next_id(ids);
        let request = match kind {
            Kind::Topic => {
                let since = names.iter().map(|topic| self.positions.get(topic)).collect();
                Request::Subscribe { id, topics: names.clone(), patterns: Vec::new(), since }
            }
            Kind::Pattern => {
                let patterns = names.clone();
                Request::Subscribe { id, topics: Vec::new(), patterns, since: Vec::new() }
            }
        };
        self.sent.insert(id, Sent { to, purpose: Purpose::Restore { kind, names } });
        request
    }

    pub(crate) fn on_reply(&mut self, reply: Reply, ids: &mut u64) -> Answered {
        let Some(Sent { to, purpose }) = self.sent.remove(&reply.id) else {
            return Answered::Unknown(reply.error.filter(|_| reply.id == 0));
        };
        if is_superseded(reply.error.as_ref()) {
            return Answered::Unknown(None);
        }
        match purpose {
            Purpose::Call(call) => {
                let Some(PendingCall { request, .. }) = self.calls.remove(&call) else {
                    return Answered::Unknown(None);
                };
                let mut begun = SubscriptionStarts::default();
                if request.unsubscribe {
                    // An earlier request may have been accepted since the call.
                    self.forget(&request);
                } else if reply.error.is_none() {
                    begun = self.accepted(request, &reply);
                }
                let result = match reply.error {
                    Some(error) => Err(error),
                    None => Ok(reply.topics),
                };
                Answered::Call { call, result, begun }
            }
            Purpose::Restore { kind, mut names } => {
                if reply.error.is_some() && names.len() > 1 {
                    // The node may accept fewer names at once, or reject only some of them.
                    let rest = names.split_off(names.len() / 2);
                    let mut requests = Vec::new();
                    for mut names in [names, rest] {
                        // The application may have unsubscribed since.
                        names.retain(|name| self.set(kind).contains(name));
                        if !names.is_empty() {
                            requests.push(self.restore_part(to, kind, names, ids));
                        }
                    }
                    return Answered::Send(requests);
                }
                self.restored(kind, names, reply)
            }
        }
    }

    /// Adds the names of a call that the node has accepted. The results have the same order.
    fn accepted(&mut self, request: SubscriptionRequest, reply: &Reply) -> SubscriptionStarts {
        let mut begun = SubscriptionStarts::default();
        let SubscriptionRequest { topics, patterns, since, .. } = request;
        let topics = topics.into_iter().map(|name| (Kind::Topic, name));
        let names = topics.chain(patterns.into_iter().map(|name| (Kind::Pattern, name)));
        for (at, (kind, name)) in names.enumerate() {
            if reply.topics.get(at).is_some_and(|result| result.error.is_some()) {
                continue;
            }
            let start = reply.starts.get(at).cloned().unwrap_or_default();
            // A topic that was subscribed already continues as before.
            let wants_earlier = since.get(at).is_some_and(|since| !since.is_empty())
                && !self.topics.contains(&name);
            if wants_earlier && !start.is_recovered {
                begun.missed.push(name.clone());
            }
            if !start.position.is_empty() {
                let (topic, position) = (name.clone(), start.position);
                begun.positions.push(TopicPosition { topic, position, is_new: true });
            }
            self.set(kind).insert(name);
        }
        begun
    }

    fn restored(&mut self, kind: Kind, names: Vec<String>, reply: Reply) -> Answered {
        let (mut refused, mut begun) = (Vec::new(), SubscriptionStarts::default());
        let (mut results, mut starts) = (reply.topics.into_iter(), reply.starts.into_iter());
        for name in names {
            let result = results.next().and_then(|result| result.error);
            let start = starts.next().unwrap_or_default();
            if let Some(error) = reply.error.clone().or(result) {
                self.set(kind).remove(&name);
                self.positions.remove(&name);
                refused.push((name, error));
                continue;
            }
            if !start.position.is_empty() || self.positions.has(&name) {
                let (topic, position) = (name.clone(), start.position);
                begun.positions.push(TopicPosition { topic, position, is_new: false });
            }
            if !start.is_recovered {
                begun.missed.push(name);
            }
        }
        Answered::Restored { refused, begun }
    }

    /// Notes how far the client is, unless the application has unsubscribed since.
    pub(crate) fn set_position(&mut self, topic: &str, position: &str) {
        if self.topics.contains(topic) {
            self.positions.set(topic, position);
        }
    }

    /// Notes the messages of a delivered batch.
    pub(crate) fn receive(&mut self, batch: &Batch) {
        self.positions.receive(batch);
    }

    pub(crate) fn is_restoring(&self, attachment: AttachmentId) -> bool {
        let is_call = |sent: &Sent| matches!(sent.purpose, Purpose::Call(_));
        self.sent.values().any(|sent| sent.to == attachment && !is_call(sent))
    }

    pub(crate) fn awaits(&self, attachment: AttachmentId) -> bool {
        self.sent.values().any(|sent| sent.to == attachment)
    }

    /// Handles the end of an attachment. Another one must receive its unanswered requests.
    pub(crate) fn lost(&mut self, attachment: AttachmentId) {
        self.sent.retain(|_, sent| sent.to != attachment);
        for pending in self.calls.values_mut().filter(|pending| pending.sent_to == Some(attachment))
        {
            pending.sent_to = None;
        }
    }

    fn forget(&mut self, request: &SubscriptionRequest) {
        for topic in &request.topics {
            self.topics.remove(topic);
            self.positions.remove(topic);
        }
        for pattern in &request.patterns {
            self.patterns.remove(pattern);
        }
    }

    fn set(&mut self, kind: Kind) -> &mut BTreeSet<String> {
        match kind {
            Kind::Topic => &mut self.topics,
            Kind::Pattern => &mut self.patterns,
        }
    }
}

/// Divides names with their encoded sizes into requests.
fn chunks<'a>(names: impl IntoIterator<Item = (&'a String, usize)>) -> Vec<Vec<String>> {
    let mut chunks: Vec<Vec<String>> = Vec::new();
    let mut bytes = 0;
    for (name, size) in names {
        bytes += size;
        match chunks.last_mut() {
            Some(chunk) if chunk.len() < NAMES_PER_REQUEST && bytes <= BYTES_PER_REQUEST => {
                chunk.push(name.clone());
            }
            _ => {
                bytes = size;
                chunks.push(vec![name.clone()]);
            }
        }
    }
    chunks
}
