//! What a client sends in a joined channel.
//!
//! | Phoenix clients | Supabase clients | effect |
//! | --- | --- | --- |
//! | `track`, with the metadata | `presence` | begins or changes the client's presence |
//! | `untrack` | `presence` | ends it |
//! | `access_token` | `access_token` | continues with another token |
//! | any other event | `broadcast`, with event and payload | goes to the topic |

use bytes::Bytes;
use waxwing_pubsub::WebForm;
use waxwing_pubsub::web::{AS_MEMBERS, DATABASE_MEMBER, header_for_bytes, is_of_channels};

use super::payload::Members;
use super::{Channel, ChannelStep, PublishStep, ReplyTo, Steps, TrackStep, reserved_event};
use crate::identity::Credential;
use crate::phoenix::{ClientMessage, ClientPayload};
use crate::refusal::Refusal;

const EMPTY: &[u8] = b"{}";

/// The steps for a message in this channel.
pub(super) fn steps(form: WebForm, channel: &Channel, message: ClientMessage) -> Steps {
    let ClientMessage { reference, topic, event, payload, .. } = message;
    let join_ref = Some(channel.join_ref.clone());
    let reply = reference.map(|reference| ReplyTo { form, topic, join_ref, reference });
    let mut reads_reply = reply.is_some();
    let step = match form {
        WebForm::Realtime | WebForm::RealtimeV1 => {
            let is_broadcast =
                &*event == "broadcast" || matches!(payload, ClientPayload::Broadcast { .. });
            reads_reply &= channel.ack || !is_broadcast;
            supabase(channel, &event, &payload, reply.clone())
        }
        WebForm::Phoenix | WebForm::PhoenixV1 | WebForm::Poll | WebForm::Events => {
            phoenix(channel, event, &payload, reply.clone())
        }
    };
    let refusal = match step {
        Ok(step) => return step.into_iter().collect(),
        Err(refusal) => refusal,
    };
    let reply = reply.map(|reply| ChannelStep::Send(reply.encode(&Err(refusal.clone()))));
    let report =
        (!reads_reply).then(|| ChannelStep::Report { topic: channel.topic.clone(), refusal });
    reply.into_iter().chain(report).collect()
}

fn phoenix(
    channel: &Channel,
    event: Box<str>,
    payload: &ClientPayload,
    reply: Option<ReplyTo>,
) -> Result<Option<ChannelStep>, Refusal> {
    Ok(Some(match &*event {
        "track" => track(channel, json(payload)?, reply),
        "untrack" => untrack(channel, reply),
        "access_token" => {
            let token = token(payload).ok_or(invalid("access_token needs a token"))?;
            ChannelStep::Renew { token, reply }
        }
        _ => publish(channel, event, as_sent(payload), reply)?,
    }))
}

fn supabase(
    channel: &Channel,
    event: &str,
    payload: &ClientPayload,
    reply: Option<ReplyTo>,
) -> Result<Option<ChannelStep>, Refusal> {
    let of_broadcast = |reply: Option<ReplyTo>| reply.filter(|_| channel.ack);
    if matches!(payload, ClientPayload::Broadcast { .. }) {
        return publish(channel, event.into(), as_sent(payload), of_broadcast(reply)).map(Some);
    }
    let members = Members::of(payload);
    let inner = |name| members.raw(name).map(|raw| part(payload, raw));
    Ok(match event {
        "broadcast" => {
            let event = members.text("event").ok_or(invalid("a broadcast needs an event"))?;
            let content = of_envelope(inner("payload"), members)?;
            Some(publish(channel, event.into(), content, of_broadcast(reply))?)
        }
        "presence" => {
            Some(match members.text("event").map(|it| it.to_ascii_lowercase()).as_deref() {
                Some("track") => {
                    track(channel, inner("payload").unwrap_or(Bytes::from_static(EMPTY)), reply)
                }
                Some("untrack") => untrack(channel, reply),
                _ => return Err(invalid("the event of a presence must be track or untrack")),
            })
        }
        // These clients send `null` without a user, and expect no reply.
        "access_token" => token(payload).map(|token| ChannelStep::Renew { token, reply: None }),
        _ => return Err(invalid("the event must be broadcast, presence or access_token")),
    })
}

/// The payload of an event, and `PublishStep::header`.
type Content = (Bytes, Option<Box<str>>);

/// The content of a frame that states whether it has JSON or bytes.
fn as_sent(payload: &ClientPayload) -> Content {
    let header = match payload {
        ClientPayload::Bytes(data) | ClientPayload::Broadcast { data, is_json: false } => {
            header_for_bytes(data)
        }
        ClientPayload::Json(_) | ClientPayload::Broadcast { is_json: true, .. } => None,
    };
    (bytes(payload), header.map(Box::from))
}

/// The content of a broadcast in JSON. Supabase passes the complete envelope on, and its client for
/// Dart puts the members of the application beside `type` and `event`.
fn of_envelope(payload: Option<Bytes>, envelope: Members<'_>) -> Result<Content, Refusal> {
    if envelope.raw(DATABASE_MEMBER).is_some() {
        return Err(invalid(
            "clients take a broadcast with the member ids for a database change; rename the \
             member, or put it below payload",
        ));
    }
    Ok(match (payload, envelope.besides(&["type", "event", "payload"])) {
        (Some(payload), others) => (payload, others.map(String::into_boxed_str)),
        (None, Some(members)) => (members.into(), Some(AS_MEMBERS.into())),
        (None, None) => (Bytes::from_static(EMPTY), None),
    })
}

const fn invalid(message: &'static str) -> Refusal {
    Refusal::for_good("invalid", message)
}

fn track(channel: &Channel, meta: Bytes, reply: Option<ReplyTo>) -> ChannelStep {
    let (topic, key) = (channel.topic.clone(), channel.presence_key.clone());
    ChannelStep::Track(TrackStep { topic, key, meta, reply })
}

fn untrack(channel: &Channel, reply: Option<ReplyTo>) -> ChannelStep {
    let (topic, key) = (channel.topic.clone(), channel.presence_key.clone());
    ChannelStep::Untrack { topic, key, reply }
}

fn publish(
    channel: &Channel,
    event: Box<str>,
    (payload, header): Content,
    reply: Option<ReplyTo>,
) -> Result<ChannelStep, Refusal> {
    // A handler may receive the other reserved events.
    if is_of_channels(&event) {
        return Err(reserved_event());
    }
    let (topic, echo) = (channel.topic.clone(), channel.echo);
    Ok(ChannelStep::Publish(PublishStep { topic, event, payload, header, echo, reply, once: None }))
}

fn token(payload: &ClientPayload) -> Option<Credential> {
    Credential::new(Members::of(payload).text("access_token")?.as_bytes())
}

fn json(payload: &ClientPayload) -> Result<Bytes, Refusal> {
    match payload {
        ClientPayload::Json(json) => Ok(json.clone()),
        ClientPayload::Bytes(_) | ClientPayload::Broadcast { .. } => {
            Err(invalid("the metadata of a presence must be JSON"))
        }
    }
}

pub(super) fn bytes(payload: &ClientPayload) -> Bytes {
    let (ClientPayload::Json(bytes)
    | ClientPayload::Bytes(bytes)
    | ClientPayload::Broadcast { data: bytes, .. }) = payload;
    bytes.clone()
}

/// A part of the payload, with the same buffer.
fn part(payload: &ClientPayload, raw: &str) -> Bytes {
    bytes(payload).slice_ref(raw.as_bytes())
}
