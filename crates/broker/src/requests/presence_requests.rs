//! Presence for clients without a session: lists, counts, and presences that last as long as their
//! writer renews them.

use std::slice::from_ref;
use std::sync::Arc;
use std::time::Duration;

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use waxwing_base::types::{SessionId, Topic};
use waxwing_config::Limits;
use waxwing_presence::{Count, Owner, Track, shard_of};
use waxwing_replicator::{Listed, Page, PageToken, Query};
use waxwing_router::{PublishError, SessionMoved};
use waxwing_runtime::memory::{Pressure, SMALL_BYTES};

use crate::auth::admissions;
use crate::auth::http_writers::WriterEntry;
use crate::requests::presence::{TrackRequest, Verb};
use crate::{AuthContext, BadKey, Broker, BrokerError, BrokerInner, RequestKind};

/// gRPC libraries accept messages of 4 MiB by default.
const PAGE_BYTES_MAX: usize = 3 << 20;

/// Other nodes notice within this time that a node has died.
const FAILURE_NOTICED: Duration = Duration::from_secs(10);
const CHECK_INTERVAL: Duration = Duration::from_millis(20);

impl Broker {
    /// Waits until a joining node has the presences of its peers. Call this before a client's list
    /// or count.
    pub async fn until_presences_known(&self) {
        self.shared.replicator.until_joined().await;
    }

    /// Returns one page of the topic's presences.
    pub fn presence_list(
        &self,
        auth: &AuthContext,
        topic: &str,
        query: &Query,
    ) -> Result<Page, BrokerError> {
        let topic = self.presence_topic(auth, topic)?;
        let mut page = self.shared.replicator.list(&topic, query);
        bound_page(&mut page);
        Ok(page)
    }

    pub fn presence_count(&self, auth: &AuthContext, topic: &str) -> Result<Count, BrokerError> {
        let topic = self.presence_topic(auth, topic)?;
        Ok(self.shared.replicator.count(&topic))
    }

    /// Adds or renews a presence without a session. It ends if no node receives a renewal within
    /// `ttl`.
    pub async fn presence_put(
        &self,
        auth: &AuthContext,
        request: TrackRequest,
        ttl: Duration,
    ) -> Result<String, BrokerError> {
        let (track, limits) = self.validate_track(auth, request)?;
        self.until_ready().await;
        let shared = &self.shared;
        let id = track.id.as_deref().unwrap_or_default();
        let session = SessionId::of_writer(&track.topic, &track.key, id);
        let linger = ttl.min(limits.linger_max);
        // The epoch moves the presence to this node. If another node had it, it ends there without
        // a leave.
        let epoch = shared.replicator.local_epoch(session, &track.topic);
        let (owner, shard) = (Owner { session, epoch, linger }, shard_of(&track.topic));
        let answer = shared.track_valid(&owner, Verb::Track, from_ref(&track), &limits).pop();
        let reference = answer.unwrap_or(Err(BrokerError::NotTracked));
        let reference = reference.inspect_err(|error| {
            // After other errors, a newer revision is listed.
            if error.limit().is_some() {
                let topic = String::from_utf8_lossy(track.topic.name());
                shared.refuse(auth, RequestKind::Presence, &topic, error);
            }
        })?;
        shared.replicator.expire(session, ttl);
        if auth.is_authenticated() {
            let until = shared.clock.now() + ttl;
            let mut table = shared.table.lock();
            if let Err(refused) = shared.check_not_revoked(auth).inspect_err(BrokerError::count) {
                table.http_writers.forget(session);
                shared.replicator.ended(session);
                return Err(refused);
            }
            let auth_expires_at = auth.expires_at(shared.clock);
            table
                .http_writers
                .put(session, WriterEntry { shard, auth: auth.clone(), until, auth_expires_at });
            table
                .http_writers
                .forget_idle(|session, shard| shared.replicator.is_tracking(session, shard));
            table.note_deadlines();
        }
        Ok(reference)
    }

    /// Ends a presence that `presence_put` has added on any node.
    pub async fn presence_delete(
        &self,
        auth: &AuthContext,
        topic: &str,
        key: &str,
        id: &str,
    ) -> Result<(), BrokerError> {
        let request = TrackRequest {
            topic: topic.to_owned(),
            key: key.to_owned(),
            id: id.to_owned(),
            ..TrackRequest::default()
        };
        let (track, _) = self.validate_track(auth, request)?;
        let session = SessionId::of_writer(&track.topic, key, id);
        let BrokerInner { replicator, router, clock, .. } = &*self.shared;
        let epoch = replicator.last_epoch(session);
        {
            let mut table = self.shared.table.lock();
            table.http_writers.forget(session);
            replicator.ended_everywhere(session, epoch);
        }
        let moved = SessionMoved { session, epoch, overlap: false, ended: true };
        router.session_moved(moved, true).await;
        // A dead node can't end the presence. It leaves when this node notices the failure.
        let until = clock.now() + FAILURE_NOTICED;
        while let Some(node) = replicator.awaits_withdrawal(session, &track.topic) {
            if clock.now() >= until {
                return Err(PublishError::NotConnected(node).into());
            }
            tokio::time::sleep(CHECK_INTERVAL).await;
        }
        Ok(())
    }

    fn validate_track(
        &self,
        auth: &AuthContext,
        mut request: TrackRequest,
    ) -> Result<(Track, Arc<Limits>), BrokerError> {
        let auth = &*self.authenticator().remaining(auth)?;
        let limits = auth.limits(&self.shared.limits);
        let validated = if request.id.is_empty() {
            Err(BadKey::IdEmpty.into())
        } else {
            self.shared.validate(auth, &mut request, &mut None, &limits, &admissions::NONE)
        };
        let track = validated.inspect_err(|error| {
            self.shared.refuse(auth, RequestKind::Presence, &request.topic, error);
        })?;
        Ok((track, limits))
    }

    fn presence_topic(&self, auth: &AuthContext, topic: &str) -> Result<Topic, BrokerError> {
        let auth = &*self.authenticator().remaining(auth)?;
        let (shared, limits) = (&self.shared, self.shared.limits.get());
        let parsed = shared.topic(auth.namespace(), topic, &limits);
        let may = parsed.and_then(|it| auth.may_watch(&it, &admissions::NONE).map(|()| it));
        may.inspect_err(|error| shared.refuse(auth, RequestKind::Presence, topic, error))
    }
}

/// Shortens a page whose entries are large.
fn bound_page(page: &mut Page) {
    let most = if Pressure::High.is_reached() { SMALL_BYTES } else { PAGE_BYTES_MAX };
    let mut bytes = 0;
    let fits = page.entries.iter().take_while(|entry| {
        let shown = &entry.shown;
        bytes += shown.key().len() + shown.id().len() + shown.meta().len() + 128;
        bytes <= most
    });
    // A page has at least one entry.
    let fits = fits.count().max(1);
    if fits < page.entries.len() {
        page.entries.truncate(fits);
        page.next = page.entries.last().map(|Listed { shown, .. }| PageToken {
            key: shown.key().to_owned(),
            id: shown.id().to_owned(),
        });
    }
}

/// The text form of a page token for clients.
pub fn page_text(page: &PageToken) -> String {
    let PageToken { key, id } = page;
    // The key contains no control characters, so the first NUL ends it.
    URL_SAFE_NO_PAD.encode(format!("{key}\0{id}"))
}

/// `None` if no node can have created this text.
pub fn parse_page(text: &str) -> Option<PageToken> {
    let bytes = URL_SAFE_NO_PAD.decode(text).ok()?;
    let (key, id) = std::str::from_utf8(&bytes).ok()?.split_once('\0')?;
    Some(PageToken { key: key.to_owned(), id: id.to_owned() })
}
