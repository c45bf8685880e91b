//! The parts of WebSocket, Phoenix Channels and Socket.IO that the load needs. The messages of a
//! `Channel` come from an application's server, which publishes over RESP.

use std::io::{Read, Write};

use anyhow::{Context as _, ensure};
use cluster_tests::websocket::UPGRADE;
use memchr::memmem;

use crate::protocol::{Dialect, Frames, PAYLOAD_LEN, publish_head};
use crate::sockets::Framing;

pub(crate) const PATH: &str = "/socket/websocket?vsn=2.0.0";

/// The node pings quiet clients. The Socket.IO server of the load does not.
pub(crate) const PING: &[u8] = &[0x89, 0];
pub(crate) const PONG: &[u8] = &[0x8A, 0x80, 0, 0, 0, 0];

/// The last members of a reply to a join.
const PHOENIX_JOINED: &str = r#""phx_reply",{"status":"ok","response":{}}]"#;
const SOCKET_IO_READY: &str = r#"42["ready"]"#;

pub(crate) fn phoenix(topic: &str) -> Frames {
    // Clients accept only JSON objects in text frames.
    let [head, tail] = [r#"{"p":""#, r#""}"#];
    let len = head.len() + PAYLOAD_LEN + tail.len();
    Frames {
        publish: [
            format!("{}{head}", publish_head(topic, len)).into_bytes(),
            format!("{tail}\r\n").into_bytes(),
        ],
        delivery: delivery(
            &format!(r#"[null,null,"{topic}","message",{head}"#),
            &format!("{tail}]"),
        ),
        subscribe: request(PATH),
        subscribed: PHOENIX_JOINED.into(),
    }
}

pub(crate) fn socket_io(room: &str) -> Frames {
    // What @socket.io/redis-adapter sends to other processes, in MessagePack.
    let string = |text: &str| [[0xA0 | text.len() as u8].as_slice(), text.as_bytes()].concat();
    let head = [
        // [uid, {type, data: ["message", payload], nsp}, {rooms, except, flags}]
        vec![0x93],
        string("load"),
        vec![0x83],
        string("type"),
        vec![2],
        string("data"),
        vec![0x92],
        string("message"),
        vec![0xD9, PAYLOAD_LEN as u8],
    ]
    .concat();
    let tail = [
        string("nsp"),
        string("/"),
        vec![0x83],
        string("rooms"),
        vec![0x91],
        string(room),
        string("except"),
        vec![0x90],
        string("flags"),
        vec![0x80],
    ]
    .concat();
    let len = head.len() + PAYLOAD_LEN + tail.len();
    let publish = publish_head(&format!("socket.io#/#{room}#"), len);
    Frames {
        publish: [[publish.into_bytes(), head].concat(), [tail, b"\r\n".to_vec()].concat()],
        delivery: delivery(r#"42["message",""#, r#""]"#),
        subscribe: request(&format!("/socket.io/?EIO=4&transport=websocket&room={room}")),
        subscribed: SOCKET_IO_READY.into(),
    }
}

/// A text frame of the server around a payload.
fn delivery(head: &str, tail: &str) -> [Vec<u8>; 2] {
    let len = u16::try_from(head.len() + PAYLOAD_LEN + tail.len()).expect("messages are short");
    [[[0x81, 126].as_slice(), &len.to_be_bytes(), head.as_bytes()].concat(), tail.into()]
}

fn request(uri: &str) -> Vec<u8> {
    format!("GET {uri} HTTP/1.1\r\nHost: localhost\r\n{UPGRADE}\r\n").into_bytes()
}

/// Appends a frame of a client. Its mask changes nothing.
fn put_frame(opcode: u8, parts: &[&[u8]], out: &mut Vec<u8>) {
    let len = parts.iter().map(|part| part.len()).sum::<usize>();
    out.extend([0x80 | opcode, 0x80 | len.min(126) as u8]);
    if len >= 126 {
        out.extend(u16::try_from(len).expect("messages are short").to_be_bytes());
    }
    out.extend([0; 4]);
    parts.iter().for_each(|part| out.extend_from_slice(part));
}

fn text_frame(text: &str) -> Vec<u8> {
    let mut out = Vec::new();
    put_frame(1, &[text.as_bytes()], &mut out);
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

/// The request of a page that sends `join` when its WebSocket is open.
pub(crate) fn page(uri: &str, join: Vec<u8>) -> (Vec<u8>, Framing) {
    (request(uri), Framing::Upgrade(join))
}

/// `options` are members of a JSON object.
pub(crate) fn join(topic: &str, key: &str, options: &str) -> Vec<u8> {
    text_frame(&format!(r#"["1","1","{topic}","phx_join",{{{options},"access_token":"{key}"}}]"#))
}

/// Appends an event of a Phoenix client.
pub(crate) fn put_push(topic: &str, event: &str, payload: &[u8], out: &mut Vec<u8>) {
    let (topic, event) = (topic.as_bytes(), event.as_bytes());
    put_frame(1, &[br#"["1","2",""#, topic, br#"",""#, event, br#"","#, payload, b"]"], out);
}

/// Appends the event `m` as supabase-js sends it: a binary frame with a JSON payload.
pub(crate) fn put_broadcast(topic: &str, payload: &[u8], out: &mut Vec<u8>) {
    // The kind; the lengths of both refs, the topic, the event and the metadata; the encoding.
    let head = [3, 1, 1, topic.len() as u8, 1, 0, 1];
    put_frame(2, &[&head, b"12", topic.as_bytes(), b"m", payload], out);
}

/// Whether a request has succeeded. `None` if the frame is no reply.
pub(crate) fn reply(frame: &[u8]) -> Option<bool> {
    const EVENT: &[u8] = br#""phx_reply",{"status":""#;
    // Most frames are messages, which have no `join_ref`.
    let rest = frame.strip_prefix(br#"["1","#)?;
    Some(rest[memmem::find(rest, EVENT)? + EVENT.len()..].starts_with(b"ok"))
}

/// Completes the connection after the first request. A Phoenix client without `topic` joins nothing.
pub(crate) fn open(
    stream: &mut (impl Read + Write),
    dialect: Dialect,
    topic: Option<&str>,
) -> anyhow::Result<()> {
    if dialect == Dialect::SocketIo {
        // The server sends its settings behind the response.
        read_until(stream, r#""maxPayload":1000000}"#)?;
        stream.write_all(&text_frame("40"))?;
        return read_until(stream, SOCKET_IO_READY);
    }
    read_until(stream, "\r\n\r\n")?;
    let Some(topic) = topic else { return Ok(()) };
    let join = format!(r#"["1","1","{topic}","phx_join",{{"watch":"none"}}]"#);
    stream.write_all(&text_frame(&join))?;
    read_until(stream, PHOENIX_JOINED)
}

/// The message with which a client enters a room, and the text that it receives for each member.
pub(crate) fn enter(dialect: Dialect, room: &str) -> (Vec<u8>, &'static [u8]) {
    if dialect == Dialect::SocketIo {
        return (text_frame(&format!(r#"42["enter","{room}"]"#)), b"~member");
    }
    let join = format!(r#"["1","1","{room}","phx_join",{{"presence":{{}}}}]"#);
    (text_frame(&join), br#"_ref":""#)
}

/// Reads until the received bytes end with `end`. The server sends nothing more then.
fn read_until(stream: &mut impl Read, end: &str) -> anyhow::Result<()> {
    let (mut received, mut buffer) = (Vec::new(), [0; 1024]);
    while !received.ends_with(end.as_bytes()) {
        let read = stream.read(&mut buffer).with_context(|| format!("wait for {end:?}"))?;
        received.extend_from_slice(&buffer[..read]);
        let text = String::from_utf8_lossy(&received);
        let is_refused = text.starts_with("HTTP/1.1 ") && !text.starts_with("HTTP/1.1 101 ");
        ensure!(read > 0 && !is_refused, "the server refused a WebSocket: {text}");
    }
    Ok(())
}
