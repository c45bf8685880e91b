//! Messages of the protocol itself: replies, ends of channels, and gaps.

use bytes::Bytes;
use serde::Serialize;
use waxwing_pubsub::{Gap, WebForm, WebMessage};

/// Whether a push has succeeded. Clients know no other status.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Status {
    Ok,
    Error,
}

/// What identifies a channel in the messages to its client.
#[derive(Debug, Clone, Copy)]
pub(crate) struct ChannelName<'a> {
    /// As the client wrote it, with its prefix.
    pub(crate) topic: &'a str,
    /// JSON. `None` if the topic has no channel.
    pub(crate) join_ref: Option<&'a str>,
}

/// The reply to a push. `response` must serialize to an object.
pub(crate) fn reply(
    form: WebForm,
    channel: ChannelName<'_>,
    reference: Option<&str>,
    status: Status,
    response: &impl Serialize,
) -> Bytes {
    let status = match status {
        Status::Ok => "ok",
        Status::Error => "error",
    };
    let response = serde_json::to_string(response).unwrap_or_else(|_| "{}".to_owned());
    let payload = &[r#"{"status":""#, status, r#"","response":"#, &response, "}"].concat();
    let ChannelName { topic, join_ref } = channel;
    WebMessage { join_ref, reference, topic, event: "phx_reply", payload }.encode(form)
}

/// Appends the reply to a push that has succeeded and has no response.
pub(crate) fn put_ok(
    form: WebForm,
    ChannelName { topic, join_ref }: ChannelName<'_>,
    reference: Option<&str>,
    out: &mut Vec<u8>,
) {
    let payload = r#"{"status":"ok","response":{}}"#;
    WebMessage { join_ref, reference, topic, event: "phx_reply", payload }.put(form, out);
}

/// Ends a channel for good. The client doesn't join again.
pub(crate) fn close(form: WebForm, channel: ChannelName<'_>) -> Bytes {
    end(form, channel, "phx_close", "{}")
}

/// Ends a channel. The client joins again, with its newest token.
pub(crate) fn error(form: WebForm, channel: ChannelName<'_>, reason: &str) -> Bytes {
    error_with(form, channel, &serde_json::json!({ "reason": reason }))
}

/// Like `error`. `payload` must serialize to an object.
pub(crate) fn error_with(
    form: WebForm,
    channel: ChannelName<'_>,
    payload: &impl Serialize,
) -> Bytes {
    let payload = serde_json::to_string(payload).unwrap_or_else(|_| "{}".to_owned());
    end(form, channel, "phx_error", &payload)
}

/// Clients ignore an end whose `ref` is not that of the join.
fn end(form: WebForm, channel: ChannelName<'_>, event: &str, payload: &str) -> Bytes {
    let ChannelName { topic, join_ref } = channel;
    WebMessage { join_ref, reference: join_ref, topic, event, payload }.encode(form)
}

/// Reports lost messages to a channel, or to an event stream.
pub(crate) fn gap(form: WebForm, topic: &str, gap: &Gap) -> Bytes {
    let mut payload = serde_json::json!({
        "missing": gap.missing,
        "certain": gap.certain,
        "reason": gap.reason.as_str(),
    });
    if form == WebForm::Events {
        payload["topic"] = topic.into();
        return format!("event: gap\ndata: {payload}\n\n").into();
    }
    let payload = &payload.to_string();
    WebMessage { join_ref: None, reference: None, topic, event: "gap", payload }.encode(form)
}

#[cfg(test)]
mod tests {
    use serde_json::json;
    use waxwing_pubsub::WebForm;

    use super::{ChannelName, Status, close, error, reply};

    /// The text of the only frame, which is short.
    fn text(frame: &[u8]) -> &str {
        assert_eq!((frame[0], usize::from(frame[1])), (0x81, frame.len() - 2));
        std::str::from_utf8(&frame[2..]).unwrap()
    }

    #[test]
    fn protocol_messages_match_phoenix() {
        let channel = ChannelName { topic: "game:9", join_ref: Some(r#""7""#) };
        let done = |form| reply(form, channel, Some(r#""8""#), Status::Ok, &json!({}));
        for (message, expected) in [
            (
                done(WebForm::Phoenix),
                r#"["7","8","game:9","phx_reply",{"status":"ok","response":{}}]"#,
            ),
            (
                done(WebForm::PhoenixV1),
                r#"{"topic":"game:9","event":"phx_reply","payload":{"status":"ok","response":{}},"ref":"8"}"#,
            ),
            (close(WebForm::Phoenix, channel), r#"["7","7","game:9","phx_close",{}]"#),
            (
                error(WebForm::Phoenix, channel, "token_expired"),
                r#"["7","7","game:9","phx_error",{"reason":"token_expired"}]"#,
            ),
        ] {
            assert_eq!(text(&message), expected);
        }
    }
}
