//! Presence requests of attachments. The broker checks them, and the replicator carries them out.

mod page;

use std::mem::take;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use bytes::Bytes;
use tokio::sync::Notify;
use waxwing_base::types::{Namespace, Topic};
use waxwing_config::Limits;
use waxwing_presence::{Outcome, Owner, Track, TrackError, Tracked, Untrack};
use waxwing_pubsub::mailbox::Mailbox;
use waxwing_replicator::{AnnouncedWatch, Update, UpdateKind, Watcher, Watching};
use waxwing_runtime::memory::{self, Pressure};

use crate::auth::admissions::Admissions;
use crate::error::BadKey;
use crate::sessions::state::{AttachmentState, Watch};
use crate::usage::WatchPermit;
use crate::{
    Attachment, AuthContext, BrokerError, BrokerInner, DisconnectReason, EventEncoder, RequestKind,
};
pub(crate) use page::Page;

/// A client's request to track a presence.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct TrackRequest {
    pub topic: String,
    pub key: String,
    /// If empty, the session's id is used.
    pub id: String,
    pub meta: Bytes,
    /// If 0, the node numbers the revision.
    pub revision: u64,
}

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct UntrackRequest {
    pub topic: String,
    pub key: String,
    /// If empty, the session's id is used.
    pub id: String,
    /// Keeps the presence for this time, so that another session can take it over.
    pub linger: Option<Duration>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Verb {
    Track,
    /// Tracks a presence again after a reconnect, and takes it from no other session.
    Restore,
    /// Changes only a presence that this session already tracks.
    Update,
}

/// The reference of the presence that is now listed.
pub type TrackResult = Result<String, BrokerError>;

/// A checked watch. It has not started, because the reply comes first.
#[derive(Debug)]
pub struct PendingWatch {
    topic: Topic,
    counts_only: bool,
    has_short_diffs: bool,
    /// The client already watches the topic in this way.
    is_old: bool,
    /// Set for a new watch.
    permit: Option<WatchPermit>,
    listed: Option<Arc<Notify>>,
}

impl PendingWatch {
    /// Returns a signal that follows when the complete list is in the mailbox.
    pub fn listed(&mut self) -> Arc<Notify> {
        self.listed.get_or_insert_default().clone()
    }

    /// With `true`, changes leave out what the client already has.
    #[must_use]
    pub fn with_short_diffs(self, has_short_diffs: bool) -> Self {
        Self { has_short_diffs, ..self }
    }
}

impl Attachment {
    /// Returns results in the order of the requests. A rejected request does not affect the others.
    pub fn track(&self, verb: Verb, requests: Vec<TrackRequest>) -> Vec<TrackResult> {
        self.track_with(&self.info.auth, verb, requests)
    }

    /// Tracks the client for a handler. The client itself may lack the right to do this.
    pub fn track_for_backend(&self, request: TrackRequest) -> TrackResult {
        self.track_as(&self.info.auth, request)
    }

    /// Like `track_for_backend`, with the `info` of another token of this client.
    pub fn track_as(&self, auth: &AuthContext, request: TrackRequest) -> TrackResult {
        let answers = self.track_with(&auth.for_backend(), Verb::Track, vec![request]);
        answers.into_iter().next().unwrap_or(Err(BrokerError::NotTracked))
    }

    fn track_with(
        &self,
        auth: &AuthContext,
        verb: Verb,
        requests: Vec<TrackRequest>,
    ) -> Vec<TrackResult> {
        match self.state.check_not_superseded() {
            Err(error) => vec![Err(error); requests.len()],
            Ok(()) => self.track_current(auth, verb, requests),
        }
    }

    fn track_current(
        &self,
        auth: &AuthContext,
        verb: Verb,
        requests: Vec<TrackRequest>,
    ) -> Vec<TrackResult> {
        let (shared, state) = (&self.shared, &self.state);
        let limits = auth.limits(&shared.limits);
        let mut answers: Vec<Option<TrackResult>> = Vec::with_capacity(requests.len());
        let mut tracks = Vec::with_capacity(requests.len());
        // Most requests of a frame are for the same topic, so it is hashed and allocated once.
        let mut last: Option<Topic> = None;
        for mut request in requests {
            let validated =
                shared.validate(auth, &mut request, &mut last, &limits, state.admissions());
            answers.push(validated.map_or_else(
                |error| {
                    self.refuse(RequestKind::Presence, request.topic.as_bytes(), &error);
                    Some(Err(error))
                },
                |track| {
                    tracks.push(track);
                    None
                },
            ));
        }
        let owner = shared.owner(state);
        let done = shared.track_valid(&owner, verb, &tracks, &limits);
        if done.iter().any(|answer| matches!(answer, Err(BrokerError::Superseded))) {
            shared.end_displaced(owner.session, owner.epoch);
        }
        for (track, answer) in tracks.iter().zip(&done) {
            // After other errors, another session or a newer revision has the presence.
            if let Err(error) = answer
                && error.limit().is_some()
            {
                self.refuse(RequestKind::Presence, track.topic.name(), error);
            }
        }
        let mut done = done.into_iter();
        let each = answers.into_iter().map(|answer| answer.or_else(|| done.next()));
        each.map(|answer| answer.unwrap_or(Err(BrokerError::NotTracked))).collect()
    }

    /// A presence that is not tracked is no error.
    pub fn untrack(&self, request: &UntrackRequest) -> Result<(), BrokerError> {
        self.state.check_not_superseded()?;
        let limits = self.shared.limits.get();
        let namespace = self.info.auth.namespace();
        let topic = self.shared.topic(namespace, &request.topic, &limits);
        let validated = topic.and_then(|topic| {
            check_key(&request.key, &request.id, &limits)?;
            Ok(topic)
        });
        let topic = validated.inspect_err(BrokerError::count)?;
        let untrack = Untrack {
            topic,
            key: request.key.as_str().into(),
            id: (!request.id.is_empty()).then(|| request.id.as_str().into()),
            release: request.linger.filter(|it| !it.is_zero()).map(|it| it.min(limits.linger_max)),
        };
        // The result is ignored, because a presence that is not tracked is no error.
        let _ = self.shared.replicator.untrack(self.session(), &untrack);
        Ok(())
    }

    /// Checks a watch. `begin_watch` starts it, after the reply.
    pub fn watch(&self, topic: &str, counts_only: bool) -> Result<PendingWatch, BrokerError> {
        self.state.check_not_superseded()?;
        let validated = self.validate_watch(topic, counts_only);
        validated.inspect_err(|error| self.refuse(RequestKind::Presence, topic.as_bytes(), error))
    }

    /// Like `watch`, for a client that can do without. A missing right is no refusal then.
    pub fn watch_if_allowed(
        &self,
        topic: &str,
        counts_only: bool,
    ) -> Result<PendingWatch, BrokerError> {
        self.state.check_not_superseded()?;
        self.validate_watch(topic, counts_only).inspect_err(|error| {
            if !matches!(error, BrokerError::Forbidden(_)) {
                self.refuse(RequestKind::Presence, topic.as_bytes(), error);
            }
        })
    }

    /// Adds a watch to this node's interest, so that one frame announces it with the next subscribe.
    /// Keep the result until `begin_watch`.
    pub fn expect_watch(&self, topic: &str) -> Option<AnnouncedWatch> {
        let auth = &self.info.auth;
        let topic = self.shared.topic(auth.namespace(), topic, &self.shared.limits.get()).ok()?;
        auth.may_watch(&topic, self.state.admissions()).ok()?;
        Some(self.shared.router.expect_watch(&topic))
    }

    fn validate_watch(&self, topic: &str, counts_only: bool) -> Result<PendingWatch, BrokerError> {
        let (auth, limits) = (&self.info.auth, self.shared.limits.get());
        let topic = self.shared.topic(auth.namespace(), topic, &limits)?;
        auth.may_watch(&topic, self.state.admissions())?;
        let watches = self.state.extras().watches.lock();
        let old = watches.get(&topic);
        if old.is_none() && watches.len() >= limits.watches {
            return Err(BrokerError::TooManyWatches { max: limits.watches });
        }
        if old.is_none() {
            self.check_memory()?;
        }
        let is_old = old.is_some_and(|watch| watch.counts_only == counts_only);
        let usage = auth.usage().filter(|_| old.is_none());
        let permit = usage.map(|usage| usage.acquire_watch()).transpose()?;
        Ok(PendingWatch {
            topic,
            counts_only,
            has_short_diffs: false,
            is_old,
            permit,
            listed: None,
        })
    }

    /// Starts a watch. A snapshot comes at the next tick, and then the changes.
    pub fn begin_watch(&self, pending: PendingWatch) {
        let PendingWatch { topic, counts_only, has_short_diffs, is_old, mut permit, listed } =
            pending;
        if is_old {
            return;
        }
        let replicator = &self.shared.replicator;
        let mut watches = self.state.extras().watches.lock();
        if self.state.closed().is_cancelled() {
            return;
        }
        // A rule may have closed the topic since `watch`.
        if self.info.auth.may_watch(&topic, self.state.admissions()).is_err() {
            drop(watches);
            return self.state.end(DisconnectReason::TopicOff);
        }
        if let Some(old) = watches.remove(&topic) {
            replicator.unwatch(&old.id);
            permit = old.permit.or(permit);
        }
        let (mailbox, encoder) = (self.state.mailbox.clone(), self.state.encoder);
        let watcher = Arc::new(MailboxWatcher { mailbox, encoder, has_short_diffs, listed });
        let list_max = encoder.list_max(&self.shared.limits.get());
        let id = replicator.watch(&topic, Watching { counts_only, list_max }, watcher);
        watches.insert(topic, Watch { id, counts_only, permit });
    }

    pub fn unwatch(&self, topic: &str) -> Result<(), BrokerError> {
        self.state.check_not_superseded()?;
        let limits = self.shared.limits.get();
        let topic = self
            .shared
            .topic(self.info.auth.namespace(), topic, &limits)
            .inspect_err(BrokerError::count)?;
        if let Some(mut watches) = self.state.watches()
            && let Some(watch) = watches.remove(&topic)
        {
            self.shared.replicator.unwatch(&watch.id);
        }
        Ok(())
    }
}

impl BrokerInner {
    pub(crate) fn topic(
        &self,
        namespace: &Namespace,
        topic: &str,
        limits: &Limits,
    ) -> Result<Topic, BrokerError> {
        Ok(self.router.hasher().topic(namespace, topic, limits.topic)?)
    }

    /// Carries out checked requests of one owner, within the limits.
    pub(crate) fn track_valid(
        &self,
        owner: &Owner,
        verb: Verb,
        mut tracks: &[Track],
        limits: &Limits,
    ) -> Vec<TrackResult> {
        let replicator = &self.replicator;
        let convert = |done: Vec<Result<Tracked, TrackError>>| done.into_iter().map(answer_of);
        // A restored presence takes the place of one that the members still have.
        let has_memory = !Pressure::Full.is_reached()
            && (verb == Verb::Restore || !self.membership.members().has_full_peer());
        if verb == Verb::Update {
            return convert(replicator.update_all(owner, tracks, has_memory)).collect();
        }
        let mut answers: Vec<TrackResult> = Vec::with_capacity(tracks.len());
        while !tracks.is_empty() {
            // Some of the requests may be for existing presences. This many fit even if all are
            // new.
            let (room, full) = if has_memory {
                self.presence_room(owner, tracks, limits)
            } else {
                (0, memory_short())
            };
            if room > 0 {
                let (fitting, rest) = tracks.split_at(room.min(tracks.len()));
                answers.extend(convert(if verb == Verb::Restore {
                    replicator.restore_all(owner, fitting)
                } else {
                    replicator.track_all(owner, fitting)
                }));
                tracks = rest;
                continue;
            }
            // Existing presences can still change if there is no room for new ones.
            let done = convert(replicator.update_all(owner, tracks, has_memory));
            answers.extend(done.map(|answer| match answer {
                Err(BrokerError::NotTracked | BrokerError::NotOwner) => Err(full.clone()),
                answer => answer,
            }));
            break;
        }
        answers
    }

    /// Returns how many new presences fit, and the error for the others.
    fn presence_room(
        &self,
        owner: &Owner,
        tracks: &[Track],
        limits: &Limits,
    ) -> (usize, BrokerError) {
        let session = limits.presences.saturating_sub(self.replicator.tracked_by(owner.session));
        let namespace =
            tracks.first().map_or(0, |track| self.replicator.presences_in(track.topic.namespace()));
        let namespace = limits.namespace_presences.saturating_sub(namespace);
        if session <= namespace {
            (session, BrokerError::TooManyPresences { max: limits.presences })
        } else {
            (namespace, BrokerError::NamespaceFull { max: limits.namespace_presences })
        }
    }

    /// Takes everything from `request` but its topic.
    pub(crate) fn validate(
        &self,
        auth: &AuthContext,
        request: &mut TrackRequest,
        last: &mut Option<Topic>,
        limits: &Limits,
        admissions: &Admissions,
    ) -> Result<Track, BrokerError> {
        let TrackRequest { topic, key, id, meta, revision } = request;
        let (key, id, meta) = (take(key), take(id), take(meta));
        let topic = match last {
            Some(last) if last.name() == topic.as_bytes() => last.clone(),
            _ => {
                let topic = self.topic(auth.namespace(), topic, limits)?;
                auth.may_track(&topic, admissions)?;
                last.insert(topic).clone()
            }
        };
        check_key(&key, &id, limits)?;
        let meta = auth.visible_meta(meta)?;
        if meta.len() > limits.metadata {
            return Err(BrokerError::MetadataTooLarge { size: meta.len(), max: limits.metadata });
        }
        let id = (!id.is_empty()).then(|| id.into_boxed_str());
        Ok(Track { topic, key: key.into_boxed_str(), id, meta, revision: *revision })
    }

    /// Returns the session as an owner. Registers a new session with the replicator first.
    fn owner(&self, state: &AttachmentState) -> Owner {
        let owner = state.owner();
        if !state.is_registered.swap(true, Ordering::Relaxed) {
            self.replicator.attached(&owner);
        }
        owner
    }
}

pub(crate) fn answer_of(done: Result<Tracked, TrackError>) -> TrackResult {
    match done {
        Ok(Tracked { reference, outcome: Outcome::Ignored }) => {
            Err(BrokerError::OlderRevision { reference: reference.to_string() })
        }
        Ok(Tracked { reference, .. }) => Ok(reference.to_string()),
        Err(TrackError::NotTracked) => Err(BrokerError::NotTracked),
        Err(TrackError::NotOwner) => Err(BrokerError::NotOwner),
        Err(TrackError::Grows) => Err(memory_short()),
        Err(TrackError::Moved) => Err(BrokerError::Superseded),
        Err(error) => Err(BrokerError::Invalid(error.to_string())),
    }
}

/// Counts the refusal, unless only a peer is full.
fn memory_short() -> BrokerError {
    memory::admits(false);
    BrokerError::MemoryShort
}

pub(crate) fn check_key(key: &str, id: &str, limits: &Limits) -> Result<(), BadKey> {
    let max = limits.key;
    let control = |text: &str| text.chars().find(|c| c.is_control()).map(u32::from);
    if key.is_empty() {
        Err(BadKey::Empty)
    } else if key.len() > max {
        Err(BadKey::KeyTooLong { len: key.len(), max })
    } else if id.len() > max {
        Err(BadKey::IdTooLong { len: id.len(), max })
    } else if let Some(found) = control(key) {
        Err(BadKey::KeyControl(found))
    } else if let Some(found) = control(id) {
        Err(BadKey::IdControl(found))
    } else {
        Ok(())
    }
}

/// Puts the changes of a watched topic into a mailbox.
struct MailboxWatcher {
    mailbox: Arc<Mailbox>,
    encoder: &'static dyn EventEncoder,
    has_short_diffs: bool,
    listed: Option<Arc<Notify>>,
}

impl Watcher for MailboxWatcher {
    fn push(&self, update: &Arc<Update>) -> bool {
        if !self.mailbox.has_room() {
            return false;
        }
        let event = if self.has_short_diffs {
            self.encoder.short_presence(update)
        } else {
            self.encoder.presence(update)
        };
        if let Some(event) = event {
            self.mailbox.push_event(event);
        }
        if let (Some(listed), UpdateKind::Snapshot { more: false, .. }) =
            (&self.listed, &update.kind)
        {
            listed.notify_one();
        }
        true
    }

    fn has_room(&self) -> bool {
        self.mailbox.has_room()
    }
}
