//! Requests to the peers about a session. A resume or a probe waits for the session's last node,
//! and then perhaps for the others, each time for `SESSION_LOOKUP_WAIT` at most.

use std::time::Duration;

use waxwing_base::types::{NodeName, SessionId};

use super::codec::{self, Control};
use super::{RouterHandle, SessionKnown, SessionMoved};

/// Longest time to wait for what peers know of a session.
const SESSION_LOOKUP_WAIT: Duration = Duration::from_millis(300);

/// A request for the state of the web page that has a session.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct PageProbe {
    pub session: SessionId,
    /// The node pings the page, and forgets its earlier answers.
    pub pings: bool,
}

/// What a node knows of the web page that has a session. Among nodes, the highest state counts.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Default)]
pub enum PageState {
    #[default]
    Unknown,
    /// The page has gone, and its session ends after this time.
    Lingering(Duration),
    /// The page seems to be connected, but has not answered the ping.
    Silent,
    Alive,
}

/// The answer of a peer. It has the part that was requested.
pub(super) type SessionAnswer = (SessionKnown, PageState);

impl RouterHandle {
    /// Reports the session to all linked peers. With `wait`, waits for what they know of it.
    pub async fn session_moved(&self, moved: SessionMoved, wait: bool) -> SessionKnown {
        self.report_session(moved, wait, |_| true).await
    }

    /// Like `session_moved` with `wait`. Waits only for `last` if it had the session in the
    /// previous epoch.
    pub async fn session_resumed(
        &self,
        moved: SessionMoved,
        last: Option<&NodeName>,
    ) -> SessionKnown {
        let Some(last) = last else { return self.session_moved(moved, true).await };
        let of_last = self.report_session(moved, true, |peer| peer == last).await;
        let is_latest = of_last.known && of_last.epoch.saturating_add(1) == moved.epoch;
        of_last.and(self.report_session(moved, !is_latest, |peer| peer != last).await)
    }

    /// What the linked peers know of a page. If `last` knows the page, no other peer is probed.
    pub async fn probe_page(&self, probe: PageProbe, last: Option<&NodeName>) -> PageState {
        let mut state = PageState::Unknown;
        if last.is_some() {
            state = self.probe_peers(probe, |peer| Some(peer) == last).await;
        }
        if state == PageState::Unknown {
            state = self.probe_peers(probe, |peer| Some(peer) != last).await;
        }
        state
    }

    async fn report_session(
        &self,
        moved: SessionMoved,
        wait: bool,
        is_recipient: impl Fn(&NodeName) -> bool,
    ) -> SessionKnown {
        let message = |ticket| Control::SessionMoved { ticket, moved };
        let answers = self.send(message, wait, is_recipient).await.into_iter();
        answers.fold(SessionKnown::default(), |all, (known, _)| all.and(known))
    }

    async fn probe_peers(
        &self,
        probe: PageProbe,
        is_recipient: impl Fn(&NodeName) -> bool,
    ) -> PageState {
        let message = |ticket| Control::PageProbe { ticket, probe };
        let answers = self.send(message, true, is_recipient).await;
        answers.into_iter().map(|(_, state)| state).max().unwrap_or_default()
    }

    /// `message` receives the number of the request.
    async fn send(
        &self,
        message: impl FnOnce(u64) -> Control,
        wait: bool,
        is_recipient: impl Fn(&NodeName) -> bool,
    ) -> Vec<SessionAnswer> {
        let request = wait.then(|| self.0.session_lookups.issue());
        let frame = codec::control(&message(request.as_ref().map_or(0, |request| request.number)));
        let mut recipients = Vec::new();
        for peer in self.0.peers().iter().filter(|peer| is_recipient(&peer.name)) {
            if let Some(up) = &peer.state.lock().out
                && up.source.queue(frame.clone())
                && !peer.is_slow()
            {
                recipients.push(peer.name.clone());
            }
        }
        self.0.wake_links_soon();
        let Some(request) = request else { return Vec::new() };
        let answers =
            request.answers(&recipients, SESSION_LOOKUP_WAIT + self.0.membership.margin()).await;
        answers.into_iter().filter_map(|(_, answer)| Some(answer?.0)).collect()
    }
}

impl SessionKnown {
    /// What two nodes know together.
    fn and(self, other: Self) -> Self {
        Self { known: self.known || other.known, epoch: self.epoch.max(other.epoch) }
    }
}
