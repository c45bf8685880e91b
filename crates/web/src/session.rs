//! The session of a web client at the broker. WebSockets and long polling use it.
//!
//! A client without channels has none. Its first join opens one, and so does the first join after
//! its token has expired. A client that sends the same secret after a reload, or to another node,
//! resumes its session there, so that others see neither a leave nor a join. If another page still
//! uses this session, the browser has copied the secret, and the copy gets a session of its own.
//!
//! Invariant: the secret never leaves the node. Presences show only a hash of it.

use std::num::NonZeroUsize;
use std::sync::Arc;

use bytes::Bytes;
use sha2::{Digest as _, Sha256};
use waxwing_base::types::ResumeToken;
use waxwing_broker::{
    Attachment, AuthContext, BrokerError, ConnectRequest, EventEncoder, EventReceiver, GoAway,
    Welcome,
};
use waxwing_config::Limits;
use waxwing_pubsub::web::WebFrame;
use waxwing_pubsub::{Copies, WebForm};
use waxwing_replicator::Update;

use super::{FRONT, WebInner, presence};

/// Parameter of the connection with a secret that the page keeps.
pub(super) const TAB_PARAMETER: &str = "tab";
/// A shorter secret could be guessed, and with it the session of another client.
const TAB_LEN_MIN: usize = 16;
/// This many pages with one secret find their sessions again. Further ones get random sessions.
const COPIES_MAX: usize = 4;
/// A WebSocket ping without a payload.
pub(super) const PING: Bytes = Bytes::from_static(&[0x80 | WebFrame::Ping as u8, 0]);

/// Identifies the sessions of one page.
#[derive(Debug, Clone)]
pub(super) struct Tab {
    token: ResumeToken,
    /// No node knows a session with this token.
    is_new: bool,
}

/// A client's session.
#[derive(Debug)]
pub(super) struct WebSession {
    pub(super) attachment: Attachment,
    pub(super) receiver: EventReceiver,
}

/// What operators see of a client.
#[derive(Debug, Clone)]
pub(super) struct ClientLabel {
    /// The `User-Agent` header.
    pub(super) agent: Arc<str>,
    pub(super) address: Arc<str>,
}

pub(super) fn random_token() -> ResumeToken {
    let mut token = [0; 16];
    getrandom::fill(&mut token).expect("the operating system provides random numbers");
    ResumeToken::new(token)
}

impl Tab {
    /// The session of a secret. Without a secret, or with one that is too short, it is a new one.
    pub(super) fn of(secret: Option<&str>) -> Self {
        let Some(secret) = secret.filter(|secret| secret.len() >= TAB_LEN_MIN) else {
            return Self::random();
        };
        let mut token = [0; 16];
        token.copy_from_slice(&Sha256::digest(secret)[..16]);
        Self { token: ResumeToken::new(token), is_new: false }
    }

    /// A new session. Use this after another connection has taken the session over: a browser
    /// copies the secret when it duplicates a tab, and the two tabs would disconnect each other
    /// forever.
    pub(super) fn random() -> Self {
        Self { token: random_token(), is_new: true }
    }

    /// Keeps a guest's idempotency keys apart from those of other guests. `None` without a secret.
    pub(super) fn key_scope(&self) -> Option<NonZeroUsize> {
        let bytes = self.token.as_bytes().first_chunk().filter(|_| !self.is_new)?;
        NonZeroUsize::new(usize::from_le_bytes(*bytes))
    }

    /// The session of the next page that has the same secret.
    fn of_copy(&self) -> Self {
        // No user has an empty name.
        Self { token: self.session_of(Some("")), is_new: false }
    }

    /// Each user of a page has a session of their own. If another user logs in, the presences of
    /// the first user end.
    fn session_of(&self, subject: Option<&str>) -> ResumeToken {
        let Some(subject) = subject else { return self.token.clone() };
        let hash = Sha256::new().chain_update(self.token.as_bytes()).chain_update(subject);
        let mut token = [0; 16];
        token.copy_from_slice(&hash.finalize()[..16]);
        ResumeToken::new(token)
    }
}

impl WebSession {
    pub(super) async fn open(
        shared: &WebInner,
        auth: AuthContext,
        tab: &mut Tab,
        form: WebForm,
        label: &ClientLabel,
    ) -> Result<Self, BrokerError> {
        let request = |token: &[u8]| ConnectRequest {
            auth: auth.clone(),
            front: FRONT,
            client: label.agent.to_string(),
            address: label.address.to_string(),
            token: token.to_vec(),
            epoch: 0,
            linger: None,
            overlap: false,
        };
        let copies = Copies::OneWithin(shared.deps.limits.get().web_waiting);
        let (broker, encoder) = (&shared.deps.broker, encoder(form));
        let mut pages = 1;
        let attachment = loop {
            let session = tab.session_of(auth.subject());
            if tab.is_new {
                break broker.open_new(request(&[]), session, encoder, copies).await?;
            }
            let ping = (form != WebForm::Poll).then_some(PING);
            let opened = broker.open_page(request(session.as_bytes()), ping, encoder, copies);
            if let Some(attachment) = opened.await? {
                break attachment;
            }
            *tab = if pages < COPIES_MAX { tab.of_copy() } else { Tab::random() };
            pages += 1;
        };
        tab.is_new = false;
        let receiver = attachment.receiver();
        Ok(Self { attachment, receiver })
    }
}

/// Encodes the broker's events in one form. Web clients receive neither a welcome nor a GOAWAY: a
/// drain ends their connections.
#[derive(Debug)]
struct WebEncoder(WebForm);

static ENCODERS: [WebEncoder; WebForm::COUNT] = [
    WebEncoder(WebForm::Phoenix),
    WebEncoder(WebForm::PhoenixV1),
    WebEncoder(WebForm::Realtime),
    WebEncoder(WebForm::RealtimeV1),
    WebEncoder(WebForm::Poll),
    WebEncoder(WebForm::Events),
];

fn encoder(form: WebForm) -> &'static dyn EventEncoder {
    &ENCODERS[form.index()]
}

impl EventEncoder for WebEncoder {
    fn welcome(&self, _: &Welcome) -> Option<Bytes> {
        None
    }

    fn go_away(&self, _: &GoAway) -> Option<Bytes> {
        None
    }

    fn presence(&self, update: &Update) -> Option<Bytes> {
        Some(presence::encode(update, self.0, false))
    }

    fn short_presence(&self, update: &Update) -> Option<Bytes> {
        Some(presence::encode(update, self.0, true))
    }

    fn list_max(&self, limits: &Limits) -> Option<usize> {
        Some(limits.web_presences)
    }
}

#[cfg(test)]
mod tests {
    use super::{ENCODERS, Tab};

    #[test]
    fn encoders_are_in_the_order_of_their_forms() {
        assert!(ENCODERS.iter().enumerate().all(|(at, encoder)| encoder.0.index() == at));
    }

    #[test]
    fn same_secret_resumes_and_short_secret_does_not() {
        let secret = Some("0123456789abcdef");
        assert_eq!(Tab::of(secret).token, Tab::of(secret).token);
        assert!(!Tab::of(secret).is_new && Tab::of(Some("short")).is_new && Tab::of(None).is_new);
        assert_ne!(Tab::of(Some("short")).token, Tab::of(Some("short")).token);
    }

    #[test]
    fn users_of_one_page_have_different_sessions() {
        let tab = Tab::of(Some("0123456789abcdef"));
        let sessions = [None, Some("ann"), Some("bob")].map(|subject| tab.session_of(subject));
        assert!(sessions[0] != sessions[1] && sessions[1] != sessions[2]);
        assert!(sessions[1] == tab.session_of(Some("ann")));
    }
}
