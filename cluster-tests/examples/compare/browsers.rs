//! The parts of WebSocket, Phoenix Channels and Socket.IO that the load needs. Messages come from an
//! application's server, which publishes over RESP.

use std::io::{Read, Write};

use anyhow::{Context as _, ensure};
use cluster_tests::websocket::UPGRADE;

use crate::protocol::{Dialect, Frames, PAYLOAD_LEN, publish_head};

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
        subscribe: request("/socket/websocket?vsn=2.0.0"),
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

/// A short text frame of a client. Its mask changes nothing.
fn text_frame(text: &str) -> Vec<u8> {
    assert!(text.len() < 126, "a longer frame has another head");
    [[0x81, 0x80 | text.len() as u8, 0, 0, 0, 0].as_slice(), text.as_bytes()].concat()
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
