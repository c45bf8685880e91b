//! Requests to the peers about a session. Each one waits for `SESSION_LOOKUP_WAIT` at most.

use std::time::Duration;

use waxwing_base::types::SessionId;

use super::codec::Control;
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
        let answers =
            self.send_to_all(|ticket| Control::SessionMoved { ticket, moved }, wait).await;
        answers.into_iter().fold(SessionKnown::default(), |best, (other, _)| SessionKnown {
            known: best.known || other.known,
            epoch: best.epoch.max(other.epoch),
        })
    }

    /// What the linked peers know of a page.
    pub async fn probe_page(&self, probe: PageProbe) -> PageState {
        let answers = self.send_to_all(|ticket| Control::PageProbe { ticket, probe }, true).await;
        answers.into_iter().map(|(_, state)| state).max().unwrap_or_default()
    }

    /// `message` receives the number of the request.
    async fn send_to_all(
        &self,
        message: impl FnOnce(u64) -> Control,
        wait: bool,
    ) -> Vec<SessionAnswer> {
        let request = wait.then(|| self.0.session_lookups.issue());
        let message = message(request.as_ref().map_or(0, |request| request.number));
        let mut recipients = Vec::new();
        for peer in self.0.peers().iter() {
            if let Some(up) = &peer.state.lock().out
                && up.source.send(&message)
            {
                recipients.push(peer.name.clone());
            }
        }
        let Some(request) = request else { return Vec::new() };
        let answers = request.answers(&recipients, SESSION_LOOKUP_WAIT).await;
        answers.into_iter().filter_map(|(_, answer)| Some(answer?.0)).collect()
    }
}
