//! The parts of a live page. A connection to `/v1/live` has only such channels.
//!
//! Each part has its own token. `waxwing_live` sends the HTML, and this module the refusals. Some
//! refusals that suit other channels harm LiveView:
//!
//! | Case | Answer | Otherwise, the page |
//! | --- | --- | --- |
//! | an event fails | `ok`, with an error event | leaves the button disabled |
//! | a join can work later | `phx_error` | reloads, and loses its state |
//! | a token is invalid | `error`, but not `unauthorized` | reloads without a pause |
//!
//! Invariant: the session has the tokens of all parts, and ends when any of them expires, is
//! revoked or loses a topic. The parts then join again, and the node checks each token.

use bytes::Bytes;
use futures_util::FutureExt as _;
use serde::Deserialize;
use serde_json::{Value, json};
use waxwing_base::types::Time;
use waxwing_broker::{Attachment, AuthContext, BrokerError, RequestKind, check_sizes};
use waxwing_live::{
    Claim, Join, NextNews, Page, PageEvent, Part, PartEnd, PartError, PartNews, Replay, Track,
    failure_response,
};

use super::{Client, Done};
use crate::identity::{Credential, Identity};
use crate::limits::UNKNOWN_BYTES_MAX;
use crate::origin::OTHER_ORIGIN;
use crate::phoenix::{ChannelName, ClientMessage, ClientPayload, Status, error, reply};
use crate::presence::own_presence;
use crate::refusal::Refusal;

/// The request of a page for earlier output.
const REPLAY: &str = "replay";

#[derive(Debug, Default)]
pub(super) struct Parts {
    channels: Vec<PartChannel>,
    last_number: u32,
}

#[derive(Debug)]
struct PartChannel {
    join: JoinName,
    number: u32,
    auth: AuthContext,
    claim: Claim,
    track: Track,
    /// The path of the page's address.
    path: Box<str>,
    stage: Stage,
}

/// What the answer to a join needs.
#[derive(Debug, Clone)]
struct JoinName {
    topic: Box<str>,
    join_ref: Box<str>,
    reference: Box<str>,
    since: Time,
}

#[derive(Debug)]
enum Stage {
    /// The join waits for the session.
    Waiting(Box<JoinPayload>),
    Open(Part),
}

#[derive(Debug, Default, Deserialize)]
#[serde(default)]
struct JoinPayload {
    session: Option<String>,
    url: Option<String>,
    /// The page has followed a link to another part.
    redirect: Option<String>,
    seal: Option<String>,
    version: Option<String>,
    delta: Option<u8>,
    pieces: Option<u8>,
}

/// An event that has its reply, or has failed.
#[derive(Debug)]
pub(super) struct FinishedEvent {
    /// Without its payload.
    message: ClientMessage,
    name: Option<String>,
    result: Result<(), PartError>,
}

/// Joins.
impl Client {
    /// Returns the message if it concerns no part, like a heartbeat.
    pub(super) fn receive_for_part(&mut self, message: ClientMessage) -> Option<ClientMessage> {
        let found = self.parts().iter().position(|channel| channel.join.topic == message.topic);
        let is_own = |at: &usize| {
            message.join_ref.as_ref().is_none_or(|it| *it == self.parts()[*at].join.join_ref)
        };
        match (&*message.event, found.filter(is_own)) {
            ("phx_join", _) => self.join_part(&message),
            ("phx_leave", at) => {
                at.map(|at| self.parts_mut().remove(at));
                self.answer(&message, Status::Ok, &json!({}));
                self.hide_untracked();
            }
            ("heartbeat", None) => return Some(message),
            ("access_token", at) => {
                if let Err(error) =
                    at.ok_or(PartError::Lost).and_then(|at| self.renew_part(at, &message))
                {
                    self.answer(&message, Status::Error, &refusal_response(&error));
                }
            }
            (REPLAY, at) => self.replay(at, message),
            (_, at) => self.send_to_part(at, message),
        }
        self.start_parts();
        self.wait_for_room();
        None
    }

    fn join_part(&mut self, message: &ClientMessage) {
        let join_ref = message.join_ref.as_ref().or(message.reference.as_ref());
        let join_ref = join_ref.cloned().unwrap_or_else(|| "null".into());
        let reference = message.reference.clone().unwrap_or_else(|| join_ref.clone());
        let since = self.shared.deps.clock.now();
        let join = JoinName { topic: message.topic.clone(), join_ref, reference, since };
        self.parts_mut().retain(|channel| channel.join.topic != join.topic);
        let json = Some(json_of(message)).filter(|json| json.len() <= UNKNOWN_BYTES_MAX);
        let payload: Option<JoinPayload> = json.and_then(|json| serde_json::from_slice(json).ok());
        let Some(payload) = payload else {
            let error = PartError::InvalidEvent("a join must be one of LiveView, within 64 KiB");
            return self.refuse_part(&join, &error, false);
        };
        if payload.redirect.is_some() {
            // The browser loads the address, so that its view checks the user.
            return self.answer(message, Status::Error, &json!({ "reason": "unauthorized" }));
        }
        let limits = self.shared.deps.limits.get();
        if self.rates.take_join(&limits, since).is_err() {
            let text = "this page joins too many parts in a short time";
            return self
                .refuse_for_now(&join, &Refusal::limit("web_joins", "too_many_joins", text));
        }
        if self.parts().len() >= limits.web_channels {
            let text = "this page has too many parts";
            return self
                .refuse_for_now(&join, &Refusal::limit("web_channels", "too_many_channels", text));
        }
        let token = payload.session.as_deref().unwrap_or_default();
        let (auth, claim) = match self.check_part_token(token, &join.topic) {
            Ok(checked) => checked,
            Err(error) => return self.refuse_part(&join, &error, false),
        };
        let path = address(payload.url.as_deref().unwrap_or_default()).0.into();
        let track = Track::at_join(&claim, payload.seal.as_deref());
        let parts = self.parts.get_or_insert_default();
        parts.last_number = parts.last_number.wrapping_add(1);
        let (number, stage) = (parts.last_number, Stage::Waiting(Box::new(payload)));
        parts.channels.reserve_exact(1);
        parts.channels.push(PartChannel { join, number, auth, claim, track, path, stage });
    }

    /// Checks the token of a part, and records its refusal.
    fn check_part_token(
        &self,
        token: &str,
        topic: &str,
    ) -> Result<(AuthContext, Claim), PartError> {
        let credential = Credential::new(token.as_bytes());
        let credential = credential.ok_or(PartError::Token("data-phx-session is empty"))?;
        let auth = self.shared.authenticate(Some(&credential), self.named.clone());
        let auth = auth.map_err(|error| match error {
            // The page can get a newer token.
            BrokerError::Auth(why) if why.is_removal() => BrokerError::Removed,
            other => other,
        })?;
        let allowed = self.shared.check_app_origin(self.origin.as_deref(), auth.namespace());
        allowed.map_err(|_| PartError::Token(OTHER_ORIGIN))?;
        let fits = |other: &PartChannel| {
            let users = other.auth.subject().zip(auth.subject());
            other.auth.namespace() == auth.namespace() && users.is_none_or(|(a, b)| a == b)
        };
        let claim = Claim::of(&auth, topic).and_then(|claim| {
            self.parts().iter().all(fits).then_some(claim).ok_or(PartError::OtherUser)
        });
        let claim = claim.inspect_err(|error| {
            self.shared.note_refusal(&auth, &self.label, &noted(RequestKind::Join, topic, error));
        })?;
        Ok((auth, claim))
    }

    /// Opens the session if a part waits for it, and then opens these parts.
    pub(super) fn start_parts(&mut self) {
        let is_waiting = |channel: &PartChannel| matches!(channel.stage, Stage::Waiting(_));
        while !self.work.as_ref().is_some_and(|work| work.is_opening)
            && let Some(at) = self.parts().iter().position(is_waiting)
        {
            let number = self.parts()[at].number;
            if let Err(refusal) = self.start_part(number)
                && let Some(channel) = self.take_part(number)
            {
                self.refuse_for_now(&channel.join, &refusal);
            }
        }
    }

    fn start_part(&mut self, number: u32) -> Result<(), Refusal> {
        self.use_all_tokens()?;
        // The session may have ended with all parts.
        let Some(at) = self.parts().iter().position(|it| it.number == number) else {
            return Ok(());
        };
        if self.session.is_none() {
            return self.open_session();
        }
        self.may_call()?;
        let PartChannel { auth, claim, .. } = &self.parts()[at];
        let (auth, claim) = (auth.clone(), claim.clone());
        self.track_part(at);
        let form = self.form();
        let (Some(session), Some(parts)) = (&self.session, &mut self.parts) else { return Ok(()) };
        let PartChannel { join, path, stage, .. } = &mut parts.channels[at];
        let Stage::Waiting(payload) = stage else { return Ok(()) };
        let JoinPayload { seal, version, delta, pieces, .. } = std::mem::take(&mut **payload);
        let (mailbox, join_ref) = (session.shared_mailbox(), join.join_ref.clone());
        let page = Page {
            mailbox,
            form,
            join_ref,
            path: path.clone(),
            wants_deltas: delta == Some(1),
            wants_pieces: pieces == Some(1),
        };
        let (reference, since) = (join.reference.clone(), join.since);
        let (part, news) =
            self.shared.deps.live.join(Join { auth, claim, page, reference, since, seal, version });
        *stage = Stage::Open(part);
        self.follow_part(number, news);
        Ok(())
    }

    fn follow_part(&mut self, number: u32, news: NextNews) {
        self.run(async move { Done::PartNews(number, Box::new(news.receive().await)) });
    }

    pub(super) fn part_changed(&mut self, number: u32, news: PartNews) {
        match news {
            PartNews::Ended(end) => self.part_ended(number, &end),
            PartNews::Tracks(topic, next) => {
                let Some(at) = self.parts().iter().position(|it| it.number == number) else {
                    return;
                };
                self.parts_mut()[at].track = Track::Known(topic);
                self.hide_untracked();
                self.track_part(at);
                self.follow_part(number, next);
            }
        }
    }

    fn use_all_tokens(&mut self) -> Result<(), Refusal> {
        let Some(auth) = AuthContext::of_all(self.parts().iter().map(|it| &it.auth)) else {
            return Ok(());
        };
        self.shared.deps.broker.recheck_auth(&auth)?;
        self.renew_session(&auth, None)?;
        self.identity = Identity::Known(auth);
        Ok(())
    }

    /// A part works without its presence, as when the quota is used up.
    fn track_part(&mut self, at: usize) {
        let (Some(session), Some(parts)) = (&self.session, &self.parts) else { return };
        let PartChannel { auth, track: Track::Known(Some(topic)), .. } = &parts.channels[at] else {
            return;
        };
        let guest = auth.subject().is_none().then(|| session.session().to_string());
        let Ok(request) = own_presence(auth, topic, guest.as_deref(), b"{}") else { return };
        let key = request.key.clone();
        if self.presence_keys.get(&**topic).is_none() && session.track_as(auth, request).is_ok() {
            self.presence_keys.insert((**topic).into(), key);
        }
    }

    /// Ends the presences that no part needs. A part that joins again may need any of them.
    fn hide_untracked(&mut self) {
        let is_needed = |topic: &str| {
            self.parts().iter().any(|it| match &it.track {
                Track::Unknown => true,
                Track::Known(track) => track.as_deref() == Some(topic),
            })
        };
        let ended: Vec<_> =
            self.presence_keys.keys().filter(|it| !is_needed(it)).cloned().collect();
        ended.iter().for_each(|topic| _ = self.hide(topic));
    }

    /// The caller sends the reply after an error.
    fn renew_part(&mut self, at: usize, message: &ClientMessage) -> Result<(), PartError> {
        self.take_event().map_err(|_| PartError::TooManyEvents)?;
        let payload: Value = serde_json::from_slice(json_of(message)).unwrap_or_default();
        let token = payload["access_token"].as_str().unwrap_or_default();
        let (auth, claim) = self.check_part_token(token, &message.topic)?;
        let channel = &mut self.parts_mut()[at];
        if !channel.claim.is_same_part(&claim) || channel.auth.subject() != auth.subject() {
            return Err(PartError::Token("it has another user, name or args than the first one"));
        }
        if channel.auth.info() != auth.info() || !channel.claim.has_same_viewers(&claim) {
            // Renders and presence still follow the join, whose info may name a former role.
            let (number, error) = (channel.number, PartError::Lost);
            self.part_ended(number, &PartEnd { error, has_joined: true });
            self.hide_untracked();
            self.answer(message, Status::Ok, &json!({}));
            return Ok(());
        }
        channel.auth = auth.clone();
        // After an error, the session ends.
        self.use_all_tokens().map_err(|_| PartError::Lost)?;
        let Some(PartChannel { stage: Stage::Open(part), .. }) = self.parts().get(at) else {
            return Err(PartError::Lost);
        };
        let answered = part.renew(auth, message.reference.clone());
        self.run(answered.map(|()| Done::PartRenewed));
        Ok(())
    }
}

/// Events.
impl Client {
    fn send_to_part(&mut self, at: Option<usize>, message: ClientMessage) {
        let limits = self.session.as_ref().map(Attachment::limits);
        let size = limits.map_or(Ok(()), |limits| check_sizes(json_of(&message).len(), 0, &limits));
        let event = match (size, &*message.event) {
            (Err(error), _) => Err(error.into()),
            (_, "event") => PageEvent::parse(json_of(&message)),
            (_, "live_patch") => {
                let payload: Value = serde_json::from_slice(json_of(&message)).unwrap_or_default();
                let (path, query) = address(payload["url"].as_str().unwrap_or_default());
                if at.is_some_and(|at| *self.parts()[at].path != *path) {
                    // The browser loads the address.
                    return self.answer(&message, Status::Ok, &json!({ "link_redirect": true }));
                }
                PageEvent::address(query)
            }
            _ => Err(PartError::InvalidEvent("live pages lack LiveView's uploads and components")),
        };
        let name = event.as_ref().ok().and_then(PageEvent::name).map(str::to_owned);
        self.request_of_part(at, message, name, |part, auth, reference| {
            Ok(part.send(auth.clone(), event?, reference))
        });
    }

    fn replay(&mut self, at: Option<usize>, message: ClientMessage) {
        let replay = Replay::parse(json_of(&message));
        self.request_of_part(at, message, None, |part, _, reference| {
            Ok(part.replay(replay?, reference))
        });
    }

    /// Counts the message as an event. `send` passes it to the part, with its reference.
    fn request_of_part<F: Future<Output = Result<(), PartError>> + Send + 'static>(
        &mut self,
        at: Option<usize>,
        message: ClientMessage,
        name: Option<String>,
        send: impl FnOnce(&Part, &AuthContext, Option<Box<str>>) -> Result<F, PartError>,
    ) {
        let message = ClientMessage { payload: ClientPayload::Json(Bytes::new()), ..message };
        let sent = self.take_event().map_err(|_| PartError::TooManyEvents).and_then(|()| {
            let at = at.filter(|_| self.session.is_some()).ok_or(PartError::Lost)?;
            self.may_call().map_err(|_| BrokerError::Draining)?;
            let PartChannel { auth, stage: Stage::Open(part), .. } = &self.parts()[at] else {
                return Err(PartError::Lost);
            };
            send(part, auth, message.reference.clone())
        });
        match sent {
            Ok(result) => {
                self.work().handler_events += 1;
                self.run(async move {
                    let result = result.await;
                    Done::PartEvent(Box::new(FinishedEvent { message, name, result }))
                });
            }
            Err(error) => self.refuse_event(&message, name.as_deref(), &error),
        }
    }

    pub(super) fn part_event_finished(&mut self, finished: &FinishedEvent) {
        self.work().handler_events -= 1;
        if let Err(error) = &finished.result {
            self.refuse_event(&finished.message, finished.name.as_deref(), error);
        }
    }

    fn refuse_event(&mut self, message: &ClientMessage, name: Option<&str>, error: &PartError) {
        if *message.event == *REPLAY {
            // The user sees no error for it, and the script tries again after `busy`.
            let may_retry = matches!(
                error,
                PartError::TooManyEvents
                    | PartError::Lost
                    | PartError::Broker(BrokerError::Draining)
            );
            let reason = if may_retry { "busy" } else { error.reason() };
            let response = json!({ "reason": reason, "message": error.to_string() });
            return self.answer(message, Status::Ok, &response);
        }
        self.note_refusal(&noted(RequestKind::Publish, &message.topic, error));
        self.answer(message, Status::Ok, &failure_response(name, error));
    }

    fn answer(&mut self, message: &ClientMessage, status: Status, response: &Value) {
        let name = ChannelName { topic: &message.topic, join_ref: message.join_ref.as_deref() };
        self.send(reply(self.form(), name, message.reference.as_deref(), status, response));
    }
}

/// Ends of parts.
impl Client {
    fn part_ended(&mut self, number: u32, PartEnd { error, has_joined }: &PartEnd) {
        let Some(PartChannel { join, .. }) = self.take_part(number) else { return };
        if !matches!(error, PartError::Redirect(_)) {
            self.note_refusal(&noted(RequestKind::Join, &join.topic, error));
        }
        self.refuse_part(&join, error, *has_joined);
    }

    /// Refuses all joins, because the session can't be opened.
    pub(super) fn refuse_parts(&mut self, refusal: &Refusal) {
        let channels = self.parts.as_mut().map(|parts| std::mem::take(&mut parts.channels));
        channels.iter().flatten().for_each(|channel| self.refuse_for_now(&channel.join, refusal));
    }

    /// `phx_error` for every part.
    pub(super) fn part_errors(&self, reason: &str) -> Vec<u8> {
        self.parts().iter().flat_map(|it| error(self.form(), it.join.name(), reason)).collect()
    }

    pub(super) fn lose_parts(&mut self) {
        self.parts.iter_mut().for_each(|parts| parts.channels.clear());
    }

    fn refuse_part(&mut self, join: &JoinName, why: &PartError, has_joined: bool) {
        let (form, name) = (self.form(), join.name());
        let refused = |response| reply(form, name, Some(&join.reference), Status::Error, &response);
        // The page gets a new token after these, and the user waits for that.
        let needs_token = ["token_expired", BrokerError::Removed.code()].contains(&why.code());
        match why {
            _ if has_joined || needs_token => self.send(error(form, name, why.reason())),
            PartError::Redirect(to) => self.send(refused(json!({ "redirect": { "to": to } }))),
            _ if why.is_final() => self.send_refusal(join.since, refused(refusal_response(why))),
            _ => self.send_refusal(join.since, error(form, name, why.reason())),
        }
        // After other errors, the page returns soon.
        if why.is_final() || why.code() == BrokerError::Removed.code() {
            self.hide_untracked();
        }
    }

    fn refuse_for_now(&mut self, join: &JoinName, refusal: &Refusal) {
        self.send_refusal(join.since, error(self.form(), join.name(), refusal.code));
    }

    fn take_part(&mut self, number: u32) -> Option<PartChannel> {
        let at = self.parts().iter().position(|channel| channel.number == number)?;
        Some(self.parts_mut().remove(at))
    }

    fn parts(&self) -> &[PartChannel] {
        self.parts.as_ref().map_or(&[], |parts| &parts.channels)
    }

    fn parts_mut(&mut self) -> &mut Vec<PartChannel> {
        &mut self.parts.get_or_insert_default().channels
    }
}

impl JoinName {
    fn name(&self) -> ChannelName<'_> {
        ChannelName { topic: &self.topic, join_ref: Some(&self.join_ref) }
    }
}

fn json_of(message: &ClientMessage) -> &[u8] {
    match &message.payload {
        ClientPayload::Json(json) => json,
        ClientPayload::Bytes(_) | ClientPayload::Broadcast { .. } => b"",
    }
}

fn refusal_response(error: &PartError) -> Value {
    json!({ "reason": error.reason(), "message": error.to_string() })
}

/// An error as operators see it.
fn noted<'a>(
    request: RequestKind,
    topic: &'a str,
    error: &'a PartError,
) -> waxwing_broker::Refusal<'a> {
    waxwing_broker::Refusal { request, topic, code: error.code(), message: error }
}

/// The path and the query of a complete address.
fn address(url: &str) -> (&str, &str) {
    let url = url.split_once('#').map_or(url, |(before, _)| before);
    let (before, query) = url.split_once('?').unwrap_or((url, ""));
    let host_and_path = before.split_once("://").map_or(before, |(_, rest)| rest);
    (host_and_path.find('/').map_or("/", |at| &host_and_path[at..]), query)
}

#[cfg(test)]
mod tests {
    use super::address;

    #[test]
    fn address_has_path_and_query() {
        for (url, expected) in [
            ("https://a.example:8/b/c?d=1&e=http://f/#g?h", ("/b/c", "d=1&e=http://f/")),
            ("http://a?b", ("/", "b")),
            ("", ("/", "")),
        ] {
            assert_eq!(address(url), expected);
        }
    }
}
