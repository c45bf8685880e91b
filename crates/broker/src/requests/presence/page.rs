//! Sessions of web pages. A page keeps its secret, but neither its epoch nor its presences, and a
//! browser copies the secret into other windows.
//!
//! Invariants:
//!
//! - No page takes over the session of a page that answers a ping.
//! - A presence ends one linger after the last page that tracked it. Further pages of the session
//!   don't extend this time.
//! - If a higher epoch refuses or removes a presence of a page, the page's attachment ends. The
//!   page then joins again, in a new session.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use parking_lot::Mutex;
use waxwing_base::types::{SessionId, Time};
use waxwing_pubsub::Copies;
use waxwing_router::{PageLookup, PageProbe, PageState, SessionKnown};

use crate::sessions::decisions::SessionView;
use crate::sessions::open::{ConnectRequest, SessionOrigin, parse_token};
use crate::sessions::state::{AttachmentState, EventEncoder};
use crate::sessions::table::Table;
use crate::{Attachment, Broker, BrokerError, BrokerInner, DisconnectReason};

/// A page that answers no ping within this time has lost its connection.
const PING_TIME_MAX: Duration = Duration::from_secs(1);
/// The first pause between two probes. It doubles with each one.
const PROBE_PAUSE: Duration = Duration::from_millis(8);
/// How long a page waits for the presences of a node that starts. They show its last epoch.
const PRESENCES_TIME_MAX: Duration = Duration::from_secs(2);
/// A page that connects at the end of the linger has this time to track its presences again.
const JOIN_TIME: Duration = Duration::from_secs(1);

/// The attachment of a page.
#[derive(Debug)]
pub(crate) struct Page {
    /// `None` if the connection has no pings, or has ended.
    ping: Option<Bytes>,
    has_answered: bool,
    /// When the presences of earlier pages end.
    forgotten_end: Time,
}

impl Broker {
    /// Like `open_with`, for a page that may have had the session before. `ping` is an event that
    /// the page answers, which the front reports with [`Attachment::note_pong`].
    ///
    /// Returns `None` if another page uses the session.
    pub async fn open_page(
        &self,
        request: ConnectRequest,
        ping: Option<Bytes>,
        encoder: &'static dyn EventEncoder,
        copies: Copies,
    ) -> Result<Option<Attachment>, BrokerError> {
        let shared = &self.shared;
        let session = parse_token(&request.token)?.session_id(request.auth.namespace());
        shared.until_members_known().await;
        if !shared.membership.is_alone() {
            let limit = PRESENCES_TIME_MAX + shared.membership.margin();
            let _ = tokio::time::timeout(limit, shared.replicator.until_joined()).await;
        }
        let lookup = shared.find_page(session).await;
        let linger_left = match lookup.state {
            PageState::Alive => return Ok(None),
            PageState::Lingering(left) => left,
            PageState::Unknown | PageState::Silent => shared.limits.get().linger,
        };
        let request = ConnectRequest { epoch: lookup.known.epoch, ..request };
        let opened = self.try_open(&request, SessionOrigin::Page(&lookup), encoder, copies).await;
        let attachment = opened.inspect_err(|error| shared.refuse_connect(&request, error))?;
        let announced = shared.router.announce_page(session, &lookup);
        let forgotten_end = shared.clock.now() + linger_left.max(JOIN_TIME);
        let page = Page { ping, has_answered: false, forgotten_end };
        attachment.state.extras().page.get_or_init(|| Box::new(Mutex::new(page)));
        let mut table = shared.table.lock();
        // The session may have ended meanwhile.
        if table.sessions.view(session).is_some() {
            table.announced.insert(session, announced);
        }
        Ok(Some(attachment))
    }
}

impl Attachment {
    /// The page has answered a ping.
    pub fn note_pong(&self) {
        if let Some(mut page) = self.state.page() {
            page.has_answered = true;
        }
    }

    /// The time that the page has to track the presences of earlier pages again. Call
    /// `untrack_forgotten` after it. `None` if the session is new.
    pub fn time_to_track(&self) -> Option<Duration> {
        let end = self.state.page()?.forgotten_end;
        (self.state.owner().epoch > 1).then(|| end.since(self.shared.clock.now()))
    }

    /// Removes the presences that the page has not tracked again since it connected.
    pub fn untrack_forgotten(&self) {
        self.shared.replicator.untrack_forgotten(&self.state.owner(), None);
    }
}

impl BrokerInner {
    /// Probes the nodes until the page of this session has answered, or has had the time for it.
    async fn find_page(&self, session: SessionId) -> PageLookup {
        let (began, mut pause) = (self.clock.now(), PROBE_PAUSE);
        let mut probe = PageProbe { session, pings: true };
        let last =
            (!self.membership.is_alone()).then(|| self.replicator.last_peer(session)).flatten();
        loop {
            let mut lookup = self.router.probe_page(probe, last.as_ref()).await;
            lookup.state = lookup.state.max(self.probe_page(probe).1);
            let limit = PING_TIME_MAX + self.membership.distance();
            if lookup.state != PageState::Silent || self.clock.now().since(began) >= limit {
                return lookup;
            }
            tokio::time::sleep(pause).await;
            (pause, probe.pings) = (pause * 2, false);
        }
    }

    /// What this node knows of the session's page.
    pub(crate) fn probe_page(&self, probe: PageProbe) -> (SessionKnown, PageState) {
        let table = self.table.lock();
        let Some(view) = table.sessions.view(probe.session) else { return Default::default() };
        let (linger_end, state) = (table.sessions.linger_end(probe.session), table.current(view));
        drop(table);
        let state = match (linger_end, state) {
            (Some(end), _) => PageState::Lingering(end.since(self.clock.now())),
            (None, Some(state)) => self.page_state(&state, probe),
            (None, None) => PageState::Unknown,
        };
        (view.known(), state)
    }

    fn page_state(&self, state: &AttachmentState, probe: PageProbe) -> PageState {
        let Some(mut page) = state.page() else { return PageState::Unknown };
        if probe.pings {
            // The next page may take the session over.
            self.release_forgotten(state, &page);
        }
        let Some(ping) = page.ping.clone() else { return PageState::Unknown };
        page.has_answered &= !probe.pings;
        let has_answered = page.has_answered;
        drop(page);
        if probe.pings {
            state.mailbox.push_event(ping);
        }
        if has_answered { PageState::Alive } else { PageState::Silent }
    }

    /// Ends the page of this attachment, if it has one. Call it before removing the attachment from
    /// the table.
    pub(crate) fn end_page(&self, state: &AttachmentState) {
        if let Some(mut page) = state.page() {
            self.release_forgotten(state, &page);
            page.ping = None;
        }
    }

    /// Lets the presences of earlier pages end on time, whatever happens to this attachment.
    fn release_forgotten(&self, state: &AttachmentState, page: &Page) {
        let left = page.forgotten_end.since(self.clock.now());
        self.replicator.untrack_forgotten(&state.owner(), Some(left));
    }

    /// Ends the attachment of a page if it has this epoch. Other clients keep their epoch, so a
    /// higher one is really later.
    pub(crate) fn end_displaced(&self, session: SessionId, epoch: u64) {
        let table = self.table.lock();
        let state = table.sessions.view(session).and_then(|view| table.current(view));
        drop(table);
        if let Some(state) = state.filter(|it| it.page().is_some() && it.owner().epoch == epoch) {
            state.end(DisconnectReason::Superseded);
        }
    }
}

impl Table {
    /// The current attachment of a session.
    fn current(&self, session: SessionView) -> Option<Arc<AttachmentState>> {
        self.attachments.get(&session.attachment?).cloned()
    }
}
