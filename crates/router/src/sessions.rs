//! Requests to the peers about a session. A resume waits for the session's last node,
//! and then perhaps for the others, each time for `SESSION_LOOKUP_WAIT` at most.

use std::time::Duration;

use waxwing_base::types::NodeName;

use super::codec::{self, Control};
use super::{PageState, Router, RouterHandle, SessionKnown, SessionMoved};

/// Longest time to wait for what peers know of a session.
pub(super) const SESSION_LOOKUP_WAIT: Duration = Duration::from_millis(300);

/// The answer of a peer. Only a probe returns the state of a page.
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

    async fn report_session(
        &self,
        moved: SessionMoved,
        wait: bool,
        is_recipient: impl Fn(&NodeName) -> bool,
    ) -> SessionKnown {
        let request = wait.then(|| self.0.requests.session_lookups.issue());
        let ticket = request.as_ref().map_or(0, |request| request.number);
        let frame = codec::control(&Control::SessionMoved { ticket, moved });
        let mut recipients = Vec::new();
        for peer in self.0.peers.all().iter().filter(|peer| is_recipient(&peer.name)) {
            if let Some(up) = &peer.state.lock().out
                && up.source.queue(frame.clone())
                && !peer.is_slow()
            {
                recipients.push(peer.name.clone());
            }
        }
        self.0.wake_links_soon();
        let Some(request) = request else { return SessionKnown::default() };
        let answers =
            request.answers(&recipients, SESSION_LOOKUP_WAIT + self.0.membership.margin()).await;
        let known = answers.into_iter().filter_map(|(_, answer)| Some(answer?.0.0));
        known.fold(SessionKnown::default(), SessionKnown::and)
    }
}

impl Router {
    /// Reports to this node's session table that a session is on a peer.
    pub(super) fn moved_to(&self, peer: &NodeName, moved: SessionMoved) -> SessionKnown {
        let known = self.directory.get().map(|directory| directory.moved(moved));
        self.send_presences_of(peer, moved.session);
        known.unwrap_or_default()
    }
}

impl SessionKnown {
    /// What two nodes know together.
    pub(super) fn and(self, other: Self) -> Self {
        Self { known: self.known || other.known, epoch: self.epoch.max(other.epoch) }
    }
}
