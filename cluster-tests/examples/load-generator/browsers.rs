//! The parts of WebSocket and Phoenix Channels that the pages need.

use cluster_tests::websocket::UPGRADE;
use memchr::memmem;

pub(crate) const PATH: &str = "/socket/websocket?vsn=2.0.0";

/// The node pings quiet clients.
pub(crate) const PING: &[u8] = &[0x89, 0];
pub(crate) const PONG: &[u8] = &[0x8A, 0x80, 0, 0, 0, 0];

/// Each of the `headers` ends with a line break.
pub(crate) fn request(uri: &str, headers: &str) -> Vec<u8> {
    format!("GET {uri} HTTP/1.1\r\nHost: localhost\r\n{UPGRADE}{headers}\r\n").into_bytes()
}

/// Appends a text frame of a client. Its mask changes nothing.
pub(crate) fn put_frame(parts: &[&[u8]], out: &mut Vec<u8>) {
    let len = parts.iter().map(|part| part.len()).sum::<usize>();
    out.extend([0x81, 0x80 | len.min(126) as u8]);
    if len >= 126 {
        out.extend(u16::try_from(len).expect("messages are short").to_be_bytes());
    }
    out.extend([0; 4]);
    parts.iter().for_each(|part| out.extend_from_slice(part));
}

pub(crate) fn text_frame(text: &str) -> Vec<u8> {
    let mut out = Vec::new();
    put_frame(&[text.as_bytes()], &mut out);
    out
}

/// The lengths of the head and of all of a server's first frame, if this frame is complete.
pub(crate) fn frame_len(bytes: &[u8]) -> Option<(usize, usize)> {
    let (head, len) = match *bytes.get(1)? {
        126 => (4, usize::from(u16::from_be_bytes(*bytes[2..].first_chunk()?))),
        127 => (10, u64::from_be_bytes(*bytes[2..].first_chunk()?) as usize),
        len => (2, usize::from(len)),
    };
    (head + len <= bytes.len()).then_some((head, head + len))
}

/// `options` are members of a JSON object.
pub(crate) fn join(topic: &str, key: &str, options: &str) -> Vec<u8> {
    text_frame(&format!(r#"["1","1","{topic}","phx_join",{{{options},"access_token":"{key}"}}]"#))
}

/// Appends an event of a Phoenix client.
pub(crate) fn put_push(topic: &str, event: &str, payload: &[u8], out: &mut Vec<u8>) {
    let (topic, event) = (topic.as_bytes(), event.as_bytes());
    put_frame(&[br#"["1","2",""#, topic, br#"",""#, event, br#"","#, payload, b"]"], out);
}

/// Whether a request has succeeded. `None` if the frame is no reply.
pub(crate) fn reply(frame: &[u8]) -> Option<bool> {
    const EVENT: &[u8] = br#""phx_reply",{"status":""#;
    // Most frames are messages, which have no `join_ref`.
    let rest = frame.strip_prefix(br#"["1","#)?;
    Some(rest[memmem::find(rest, EVENT)? + EVENT.len()..].starts_with(b"ok"))
}
