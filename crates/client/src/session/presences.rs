//! Tracks the client's presences and watches, the pending calls about them, and unanswered
//! requests.
//!
//! After each welcome, the client restores all presences and watches. It marks these requests with
//! `restores`, so that they take no presence from another session. Nodes of 0.7.0 ignore this mark,
//! so a resumed session sends an *update*, and tracks only what the node does not list. The client
//! numbers all revisions in ascending order, so nodes recognize repeated requests.
//!
//! The client restores what a node has accepted, and then repeats the pending calls. Replies arrive
//! in the order of their requests.

use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, HashMap, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use waxwing_base::types::Time;

use super::{AttachmentId, CallId, Reply, Request, is_superseded, next_id};
use crate::message::ServerError;
use crate::presence::{Track, Untrack};

/// A node that is killed may not have passed on the untracks of this last time.
const UNTRACKS_KEPT: Duration = Duration::from_secs(5);

/// A call about presence.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum PresenceRequest {
    Track(Vec<Track>),
    Update(Vec<Track>),
    Untrack(Untrack),
    Watch { topic: String, counts_only: bool },
    Unwatch { topic: String },
}

/// A result for each part of a call. For a track or an update, it contains the presence's
/// reference.
pub(crate) type PresenceAnswers = Vec<Result<String, ServerError>>;

#[derive(Debug, Default)]
pub(crate) struct Presences {
    tracked: HashMap<Name, Presence, foldhash::fast::RandomState>,
    /// Watched topics. True: the watch reports only counts.
    watches: BTreeMap<String, bool>,
    revisions: u64,
    /// The last answered untracks. Each new attachment repeats them.
    untracked: VecDeque<(Time, Untrack)>,
    /// The watches follow the reply to this update. An earlier snapshot would lack the presences
    /// that the client has to track again.
    watches_after: Option<u64>,
    calls: BTreeMap<CallId, PendingCall>,
    /// Unanswered requests, by id.
    sent: HashMap<u64, Sent, foldhash::fast::FixedState>,
}

#[derive(Debug, Clone, PartialEq, Eq, Hash, PartialOrd, Ord)]
struct Name {
    topic: String,
    key: String,
    id: String,
}

#[derive(Debug)]
struct Presence {
    /// The last request that no node has rejected.
    requested: Tracked,
    /// The last request that a node has accepted.
    listed: Option<Tracked>,
}

#[derive(Debug, Clone)]
struct Tracked {
    track: Arc<Track>,
    revision: u64,
}

#[derive(Debug)]
struct PendingCall {
    /// `None`: the operation is answered.
    operations: Vec<Option<Operation>>,
    answers: Vec<Option<Result<String, ServerError>>>,
    left: usize,
    sent_to: Option<AttachmentId>,
    /// A node may have received the call, also on an earlier attachment.
    was_sent: bool,
}

#[derive(Debug, Clone)]
enum Operation {
    Track { update: bool, tracked: Tracked },
    Untrack(Untrack),
    Watch { topic: String, counts_only: bool },
    Unwatch { topic: String },
}

#[derive(Debug)]
struct Sent {
    to: AttachmentId,
    purpose: Purpose,
}

#[derive(Debug)]
enum Purpose {
    Operation {
        call: CallId,
        at: usize,
    },
    /// Restores a presence. If an update fails because the presence is not listed, a track follows.
    Restore {
        tracked: Tracked,
        update: bool,
    },
    RestoreWatch {
        topic: String,
    },
}

/// The effect of a reply.
#[derive(Debug)]
pub(crate) enum PresenceAnswered {
    /// The reply does not belong to a request about presence.
    Unrelated(Reply),
    NoEffect,
    Call {
        call: CallId,
        answers: PresenceAnswers,
    },
    /// The client no longer tracks this presence, or no longer watches this topic.
    Refused {
        topic: String,
        error: ServerError,
    },
    /// The same attachment must receive this request.
    Send(Request),
    /// The topic's next event starts a snapshot.
    Watching {
        topic: String,
        completed: Option<(CallId, PresenceAnswers)>,
    },
}

impl Presences {
    pub(crate) fn is_busy(&self) -> bool {
        !self.calls.is_empty() || !self.sent.is_empty()
    }

    pub(crate) fn add_call(&mut self, call: CallId, request: PresenceRequest) {
        let operations: Vec<Operation> = match request {
            PresenceRequest::Track(tracks) => self.tracks(tracks, false),
            PresenceRequest::Update(tracks) => self.tracks(tracks, true),
            PresenceRequest::Untrack(untrack) => {
                self.tracked.remove(&Name::of(&untrack.topic, &untrack.key, &untrack.id));
                vec![Operation::Untrack(untrack)]
            }
            PresenceRequest::Watch { topic, counts_only } => {
                vec![Operation::Watch { topic, counts_only }]
            }
            PresenceRequest::Unwatch { topic } => {
                self.watches.remove(&topic);
                vec![Operation::Unwatch { topic }]
            }
        };
        let left = operations.len();
        let answers = vec![None; left];
        let operations = operations.into_iter().map(Some).collect();
        self.calls.insert(
            call,
            PendingCall { operations, answers, left, sent_to: None, was_sent: false },
        );
    }

    pub(crate) fn is_watching(&self, topic: &str) -> bool {
        self.watches.contains_key(topic)
    }

    pub(crate) fn cancel_track(&mut self, call: CallId) -> bool {
        let Entry::Occupied(pending) = self.calls.entry(call) else { return false };
        let PendingCall { operations, was_sent, .. } = pending.get();
        if *was_sent || !matches!(operations.first(), Some(Some(Operation::Track { .. }))) {
            return false;
        }
        for operation in pending.remove().operations {
            if let Some(Operation::Track { tracked, .. }) = operation {
                self.rejected(&tracked, "cancelled");
            }
        }
        true
    }

    fn tracks(&mut self, tracks: Vec<Track>, update: bool) -> Vec<Operation> {
        let mut operations = Vec::with_capacity(tracks.len());
        for track in tracks {
            let name = Name::of(&track.topic, &track.key, &track.id);
            let known = self.tracked.get_mut(&name);
            let tracked = match &known {
                // The revision changes only with the metadata.
                Some(known) if known.requested.track.meta == track.meta => known.requested.clone(),
                _ => {
                    self.revisions += 1;
                    Tracked { track: Arc::new(track), revision: self.revisions }
                }
            };
            let requested = tracked.clone();
            match known {
                Some(known) => known.requested = requested,
                // The node rejects updates of unknown presences, so the client does not store them.
                None if update => {}
                None => {
                    self.tracked.insert(name, Presence { requested, listed: None });
                }
            }
            operations.push(Operation::Track { update, tracked });
        }
        operations
    }

    /// Returns requests for all calls that no living attachment has received.
    pub(crate) fn unsent(&mut self, to: AttachmentId, ids: &mut u64) -> Vec<Request> {
        let mut requests = Vec::new();
        for (&call, pending) in
            self.calls.iter_mut().filter(|(_, pending)| pending.sent_to.is_none())
        {
            (pending.sent_to, pending.was_sent) = (Some(to), true);
            for (at, operation) in pending.operations.iter().enumerate() {
                let Some(operation) = operation else { continue };
                let id = next_id(ids);
                self.sent.insert(id, Sent { to, purpose: Purpose::Operation { call, at } });
                requests.push(operation.request(id));
            }
        }
        requests
    }

    /// Returns requests that restore all presences and watches on a new attachment. The pending
    /// calls must follow them.
    pub(crate) fn restore(
        &mut self,
        to: AttachmentId,
        resumed: bool,
        ids: &mut u64,
    ) -> Vec<Request> {
        for pending in self.calls.values_mut() {
            pending.sent_to = None;
        }
        let mut requests = Vec::with_capacity(self.tracked.len() + self.watches.len());
        // Sorted, so that the order is deterministic.
        let mut tracked: Vec<_> = self.tracked.iter().collect();
        tracked.sort_unstable_by_key(|(name, _)| *name);
        for tracked in tracked.into_iter().filter_map(|(_, presence)| presence.listed.as_ref()) {
            let id = next_id(ids);
            let purpose = Purpose::Restore { tracked: tracked.clone(), update: resumed };
            self.sent.insert(id, Sent { to, purpose });
            requests.push(tracked.request(id, resumed, true));
        }
        self.watches_after = (resumed && !requests.is_empty()).then_some(*ids);
        for (_, untrack) in self.untracked.iter().rev() {
            if !self.tracked.contains_key(&Name::of(&untrack.topic, &untrack.key, &untrack.id)) {
                requests.push(Request::Untrack { id: next_id(ids), untrack: untrack.clone() });
            }
        }
        if self.watches_after.is_none() {
            requests.extend(self.restore_watches(to, ids));
        }
        requests
    }

    /// Returns the watches that have waited for this reply.
    pub(crate) fn after_reply(
        &mut self,
        to: AttachmentId,
        reply: u64,
        ids: &mut u64,
    ) -> Vec<Request> {
        let due = self.watches_after.take_if(|last| *last == reply);
        due.map_or_else(Vec::new, |_| self.restore_watches(to, ids))
    }

    fn restore_watches(&mut self, to: AttachmentId, ids: &mut u64) -> Vec<Request> {
        let mut requests = Vec::with_capacity(self.watches.len());
        for (topic, &counts_only) in &self.watches {
            let id = next_id(ids);
            self.sent
                .insert(id, Sent { to, purpose: Purpose::RestoreWatch { topic: topic.clone() } });
            requests.push(Request::Watch { id, topic: topic.clone(), counts_only });
        }
        requests
    }

    /// Requests a new snapshot, because the event queue dropped an event of this topic.
    pub(crate) fn restart_watch(
        &mut self,
        to: AttachmentId,
        topic: &str,
        ids: &mut u64,
    ) -> Vec<Request> {
        let Some(&counts_only) = self.watches.get(topic) else { return Vec::new() };
        let (first, second) = (next_id(ids), next_id(ids));
        let topic = topic.to_owned();
        self.sent
            .insert(second, Sent { to, purpose: Purpose::RestoreWatch { topic: topic.clone() } });
        vec![
            Request::Unwatch { id: first, topic: topic.clone() },
            Request::Watch { id: second, topic, counts_only },
        ]
    }

    pub(crate) fn on_reply(&mut self, reply: Reply, ids: &mut u64, now: Time) -> PresenceAnswered {
        let Some(Sent { to, purpose }) = self.sent.remove(&reply.id) else {
            return PresenceAnswered::Unrelated(reply);
        };
        if is_superseded(reply.error.as_ref()) {
            return PresenceAnswered::NoEffect;
        }
        let Reply { error, reference, .. } = reply;
        match purpose {
            Purpose::RestoreWatch { topic } => match error {
                None => PresenceAnswered::Watching { topic, completed: None },
                Some(error) => {
                    self.watches.remove(&topic);
                    PresenceAnswered::Refused { topic, error }
                }
            },
            Purpose::Restore { tracked, update } => {
                let Some(error) = error else {
                    self.accepted(tracked);
                    return PresenceAnswered::NoEffect;
                };
                let name = tracked.name();
                let listed = self.tracked.get(&name).and_then(|presence| presence.listed.as_ref());
                // Another request has changed or ended the presence, and reports that.
                if listed.is_none_or(|listed| listed.revision != tracked.revision)
                    || error.code == "older_revision"
                {
                    return PresenceAnswered::NoEffect;
                }
                if update && error.code == "not_tracked" {
                    let id = next_id(ids);
                    let request = tracked.request(id, false, true);
                    let purpose = Purpose::Restore { tracked, update: false };
                    self.sent.insert(id, Sent { to, purpose });
                    return PresenceAnswered::Send(request);
                }
                self.tracked.remove(&name);
                PresenceAnswered::Refused { topic: name.topic, error }
            }
            Purpose::Operation { call, at } => {
                self.operation_answered(call, at, error, reference, now)
            }
        }
    }

    fn operation_answered(
        &mut self,
        call: CallId,
        at: usize,
        error: Option<ServerError>,
        reference: String,
        now: Time,
    ) -> PresenceAnswered {
        let Some(pending) = self.calls.get_mut(&call) else {
            return PresenceAnswered::NoEffect;
        };
        let Some(operation) = pending.operations[at].take() else {
            return PresenceAnswered::NoEffect;
        };
        pending.left -= 1;
        pending.answers[at] = Some(error.clone().map_or(Ok(reference), Err));
        let is_done = pending.left == 0;
        let mut watching = None;
        match (operation, error) {
            (Operation::Track { tracked, .. }, None) => self.accepted(tracked),
            (Operation::Track { tracked, .. }, Some(error)) => self.rejected(&tracked, &error.code),
            // An earlier request may have been accepted since the call.
            (Operation::Untrack(untrack), _) => {
                self.tracked.remove(&Name::of(&untrack.topic, &untrack.key, &untrack.id));
                let old = self.untracked.partition_point(|(time, _)| *time + UNTRACKS_KEPT < now);
                self.untracked.drain(..old);
                self.untracked.push_back((now, untrack));
            }
            (Operation::Watch { topic, counts_only }, None) => {
                self.watches.insert(topic.clone(), counts_only);
                watching = Some(topic);
            }
            (Operation::Watch { .. }, Some(_)) => {}
            (Operation::Unwatch { topic }, _) => {
                self.watches.remove(&topic);
            }
        }
        let done = if is_done { self.calls.remove(&call) } else { None };
        let done = done.map(|pending| (call, pending.answers.into_iter().flatten().collect()));
        match (watching, done) {
            (Some(topic), completed) => PresenceAnswered::Watching { topic, completed },
            (None, Some((call, answers))) => PresenceAnswered::Call { call, answers },
            (None, None) => PresenceAnswered::NoEffect,
        }
    }

    fn accepted(&mut self, tracked: Tracked) {
        let first = || Presence { requested: tracked.clone(), listed: None };
        let presence = self.tracked.entry(tracked.name()).or_insert_with(first);
        if presence.requested.revision < tracked.revision {
            presence.requested = tracked.clone();
        }
        presence.listed = Some(tracked);
    }

    /// Returns to what the node lists, unless a newer request is pending.
    fn rejected(&mut self, tracked: &Tracked, code: &str) {
        let name = tracked.name();
        let Some(presence) = self.tracked.get_mut(&name) else { return };
        if matches!(code, "not_tracked" | "not_owner") {
            presence.listed = None;
        }
        if presence.requested.revision != tracked.revision {
            return;
        }
        if let Some(listed) = &presence.listed {
            presence.requested = listed.clone();
        } else {
            self.tracked.remove(&name);
        }
    }

    pub(crate) fn is_restoring(&self, attachment: AttachmentId) -> bool {
        let is_call = |sent: &Sent| matches!(sent.purpose, Purpose::Operation { .. });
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
}

impl Name {
    fn of(topic: &str, key: &str, id: &str) -> Self {
        Self { topic: topic.to_owned(), key: key.to_owned(), id: id.to_owned() }
    }
}

impl Tracked {
    fn name(&self) -> Name {
        Name::of(&self.track.topic, &self.track.key, &self.track.id)
    }

    fn request(&self, id: u64, update: bool, restores: bool) -> Request {
        Request::Track { id, update, restores, track: self.track.clone(), revision: self.revision }
    }
}

impl Operation {
    fn request(&self, id: u64) -> Request {
        match self {
            Self::Track { update, tracked } => tracked.request(id, *update, false),
            Self::Untrack(untrack) => Request::Untrack { id, untrack: untrack.clone() },
            Self::Watch { topic, counts_only } => {
                Request::Watch { id, topic: topic.clone(), counts_only: *counts_only }
            }
            Self::Unwatch { topic } => Request::Unwatch { id, topic: topic.clone() },
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_unsent_tracks_can_be_cancelled() {
        let (mut presences, mut ids) = (Presences::default(), 0);
        presences.add_call(1, PresenceRequest::Track(vec![Track::new("t", "sent")]));
        presences.unsent(AttachmentId(1), &mut ids);
        presences.lost(AttachmentId(1));
        presences.add_call(2, PresenceRequest::Track(vec![Track::new("t", "unsent")]));
        presences.add_call(3, PresenceRequest::Untrack(Untrack::new("t", "other")));
        assert_eq!([1, 2, 3].map(|call| presences.cancel_track(call)), [false, true, false]);
        let requests = presences.unsent(AttachmentId(2), &mut ids);
        assert!(matches!(requests[..], [Request::Track { .. }, Request::Untrack { .. }]));
        assert_eq!(Vec::from_iter(presences.tracked.keys().map(|name| &name.key)), ["sent"]);
    }
}
