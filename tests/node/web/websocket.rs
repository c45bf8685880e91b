//! Tests of WebSockets: the handshake, frames, limits and closes.

use std::sync::Arc;
use std::time::Duration;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD_NO_PAD;
use cluster_tests::browser::Browser;
use cluster_tests::wait::{until, within};
use cluster_tests::websocket::{Message, UPGRADE};
use rustls::pki_types::ServerName;
use serde_json::json;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::{TcpSocket, TcpStream};
use waxwing_runtime::supervise::Clock;
use waxwing_runtime::tls::WebMaterial;
use waxwing_runtime::tls::issue::{Authority, authority};

use super::{backend, publish, start, token};
use crate::tls::{connector, valid};

/// A frame of a client, whose mask changes nothing. `first` has the opcode.
fn frame(first: u8, payload: &[u8]) -> Vec<u8> {
    let len = u8::try_from(payload.len()).unwrap();
    [[first, 0x80 | len, 0, 0, 0, 0].as_slice(), payload].concat()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn request_decides_version_and_protocol() {
    let node = start(|_| ()).await;
    let version_1 = json!({
        "topic": "phoenix",
        "event": "phx_reply",
        "payload": { "status": "ok", "response": {} },
        "ref": "1",
    });
    let version_2 = json!([null, "1", "phoenix", "phx_reply", { "status": "ok", "response": {} }]);
    let token = STANDARD_NO_PAD.encode(token("ann").trim_start_matches("token="));
    let offer = format!("Sec-WebSocket-Protocol: phoenix, base64url.bearer.phx.{token}\r\n");
    for (query, offer, expected) in [
        ("", "", &version_1),
        ("vsn=1.0.0", "", &version_1),
        ("id=ann&vsn=2.0.0", "", &version_2),
        ("vsn=2.0.0", &*offer, &version_2),
    ] {
        let headers = format!("{UPGRADE}{offer}");
        let (head, mut browser) = Browser::request(&node, query, &headers).await;
        let head = head.to_ascii_lowercase();
        assert!(head.starts_with("http/1.1 101 "), "{head}");
        assert_eq!(head.contains("sec-websocket-protocol: phoenix\r\n"), !offer.is_empty());
        browser.send_heartbeat("1", 0).await;
        assert_eq!(browser.json().await, *expected, "{query}");
    }

    let (clock, long) = (Clock::new(), format!("vsn=2.0.0&token={}", "x".repeat(9_000)));
    for (query, headers, status) in
        [("vsn=3.0.0", UPGRADE, "403"), ("vsn=2.0.0", "", "400"), (&*long, UPGRADE, "414")]
    {
        let before = clock.now();
        let (head, _) = Browser::request(&node, query, headers).await;
        assert_eq!(head.split(' ').nth(1), Some(status), "{head}");
        assert!(clock.now() - before >= Duration::from_millis(500), "the client would try again");
    }
    let (head, _) =
        Browser::request(&node, "", &UPGRADE.replace("Version: 13", "Version: 8")).await;
    let head = head.to_ascii_lowercase();
    assert!(
        head.starts_with("http/1.1 400 ") && head.contains("sec-websocket-version: 13"),
        "{head}"
    );
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn each_frame_has_one_message_in_client_dialect() {
    let ca = authority("test", valid()).unwrap();
    let node = start(|config| {
        let signer = Authority::read(&ca.cert, &ca.key).unwrap();
        let own = signer.node(&config.cluster.name, &config.node.name, &[], valid()).unwrap();
        config.web.material = Some(Arc::new(WebMaterial::validate(&own.cert, &own.key).unwrap()));
    })
    .await;
    let mut phoenix = Browser::connect(&node, &token("ann")).await;
    phoenix.join("room").await;
    let tcp = TcpStream::connect(node.bound().web.unwrap()).await.unwrap();
    let host = ServerName::try_from("localhost").unwrap();
    let tls = within("the TLS handshake succeeds", connector(&ca).connect(host, tcp)).await;
    let mut realtime = Browser::connect_over(tls.unwrap(), &token("bob")).await;
    realtime.join("realtime:room").await;

    // Consecutive messages reach the node together.
    let long = json!({ "text": "é".repeat(50_000) }).to_string();
    let payloads = [br#"{"n":1}"#.as_slice(), br#"{"n":2}"#, long.as_bytes(), b"\xff"];
    let backend = backend(&node).await;
    publish(&backend, "room", "moved", &payloads).await;
    for payload in &payloads[..3] {
        let payload: serde_json::Value = serde_json::from_slice(payload).unwrap();
        assert_eq!(phoenix.json().await, json!([null, null, "room", "moved", payload]));
        let envelope = json!({ "type": "broadcast", "event": "moved", "payload": payload });
        let expected = json!([null, null, "realtime:room", "broadcast", envelope]);
        assert_eq!(realtime.json().await, expected);
    }
    // phoenix.js knows the kind 2, and realtime-js the kind 4.
    assert_eq!(phoenix.next().await, Message::binary(b"\x02\x04\x05roommoved\xff".as_slice()));
    let broadcast = b"\x04\x0d\x05\x00\x00realtime:roommoved\xff".as_slice();
    assert_eq!(realtime.next().await, Message::binary(broadcast));

    // realtime-js sends a broadcast of the kind 3.
    let push = b"\x03\x01\x01\x0d\x03\x00\x0112realtime:roomcur{\"x\":1}".to_vec();
    realtime.send(push).await;
    assert_eq!(phoenix.json().await, json!([null, null, "room", "cur", { "x": 1 }]));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn message_may_arrive_in_pieces_and_fragments() {
    let node = start(|_| ()).await;
    let mut browser = Browser::connect(&node, &token("ann")).await;
    let heartbeat = br#"[null,"1","phoenix","heartbeat",{}]"#;
    let (start, end) = heartbeat.split_at(10);
    let fragments = [frame(0x01, start), frame(0x89, b"there?"), frame(0x80, end)].concat();
    for byte in fragments {
        browser.send_bytes(&[byte]).await;
    }
    // The answers may come in any order.
    let answers = [browser.next().await, browser.next().await];
    assert!(answers.contains(&Message::Pong(b"there?".as_slice().into())), "{answers:?}");
    let is_reply = |answer: &Message| answer.to_text().is_ok_and(|text| text.contains(r#""ok""#));
    assert!(answers.iter().any(is_reply), "{answers:?}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn invalid_frame_closes_only_its_connection() {
    let node = start(|_| ()).await;
    let mut other = Browser::connect(&node, "").await;
    let too_large = [[0x82_u8, 0xFF].as_slice(), &(1_u64 << 40).to_be_bytes(), &[0; 4]].concat();
    for (bytes, expected) in [
        (b"\x81\x02[]".to_vec(), 1002),
        (frame(0x83, b""), 1002),
        (frame(0x81, b"\xff"), 1007),
        (too_large, 1009),
        (frame(0x81, b"hello"), 1011),
        (frame(0x81, b"[]"), 1011),
        (frame(0x82, b"\x09"), 1011),
        (frame(0x82, b""), 1011),
        // The client closes the connection, and receives its own code.
        (frame(0x88, &1001_u16.to_be_bytes()), 1001),
    ] {
        let mut browser = Browser::connect(&node, &token("ann")).await;
        browser.send_bytes(&bytes).await;
        assert_eq!(browser.closed().await, expected, "{}", bytes.escape_ascii());
    }
    other.send_heartbeat("1", 0).await;
    other.expect_heartbeat("1").await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn client_that_reads_nothing_gets_a_gap() {
    // More than the buffers of the operating system hold.
    const MESSAGES: u64 = 250;
    let text = "x".repeat(64 << 10);
    let node = start(|config| config.limits.mailbox_stall = Duration::from_secs(600)).await;
    let socket = TcpSocket::new_v4().unwrap();
    socket.set_recv_buffer_size(16 << 10).unwrap();
    let io = socket.connect(node.bound().web.unwrap()).await.unwrap();
    let mut slow = Browser::connect_over(io, &token("ann")).await;
    slow.join("room").await;
    let mut other = Browser::connect(&node, &token("bob")).await;
    other.join("room").await;
    let backend = backend(&node).await;
    for n in 0..MESSAGES {
        let payload = json!({ "n": n, "text": text });
        publish(&backend, "room", "moved", &[payload.to_string().as_bytes()]).await;
        assert_eq!(other.json().await, json!([null, null, "room", "moved", payload]));
    }

    let (mut received, mut missing) = (0, 0);
    while received + missing < MESSAGES {
        let message = slow.json().await;
        if message[3] == "gap" {
            assert_eq!(message[2], "room");
            missing += message[4]["missing"].as_u64().unwrap();
        } else {
            assert_eq!(message[4]["n"], received + missing, "messages are in order");
            received += 1;
        }
    }
    assert!(received > 0 && missing > 0, "{received} received, {missing} missing");
    publish(&backend, "room", "last", &[b"{}"]).await;
    assert_eq!(slow.json().await, json!([null, null, "room", "last", {}]));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn client_that_sends_too_fast_waits() {
    const BYTES: usize = 60 << 10;
    let node = start(|config| config.limits.web_bytes = BYTES).await;
    let mut fast = Browser::connect(&node, &token("ann")).await;
    let mut other = Browser::connect(&node, &token("bob")).await;
    let clock = Clock::new();
    let before = clock.now();
    for reference in ["1", "2", "3", "4"] {
        fast.send_heartbeat(reference, BYTES).await;
    }
    other.send_heartbeat("1", 0).await;
    other.expect_heartbeat("1").await;
    for reference in ["1", "2", "3", "4"] {
        fast.expect_heartbeat(reference).await;
    }
    // The first second's bytes are free, and one read may exceed the limit.
    assert!(clock.now() - before >= Duration::from_secs(1));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn address_has_limited_connections_while_they_are_open() {
    let node = start(|config| config.limits.web_connections = 3).await;
    let mut browsers = Vec::new();
    for _ in 0..3 {
        browsers.push(Browser::connect(&node, &token("ann")).await);
    }
    let (head, _) = Browser::request(&node, "vsn=2.0.0", UPGRADE).await;
    assert!(head.starts_with("HTTP/1.1 429 "), "{head}");
    browsers.pop();
    until("the place of the closed connection is free", async || {
        Browser::request(&node, "vsn=2.0.0", UPGRADE).await.0.starts_with("HTTP/1.1 101 ")
    })
    .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn drain_closes_connections_with_and_without_channels() {
    let node = start(|_| ()).await;
    let mut joined = Browser::connect(&node, &token("ann")).await;
    joined.join("room").await;
    let mut idle = Browser::connect(&node, "").await;
    let closed = async { (joined.closed().await, idle.closed().await) };
    let ((), codes) = tokio::join!(node.drain(Duration::from_secs(4)), closed);
    assert_eq!(codes, (1012, 1012));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn closed_client_does_not_wait_for_refusal() {
    let node = start(|_| ()).await;
    let mut tcp = TcpStream::connect(node.bound().web.unwrap()).await.unwrap();
    let request = format!("GET /socket/websocket?vsn=3.0.0 HTTP/1.1\r\nhost: a\r\n{UPGRADE}\r\n");
    tcp.write_all(request.as_bytes()).await.unwrap();
    tcp.shutdown().await.unwrap();
    let mut response = String::new();
    within("the node closes", tcp.read_to_string(&mut response)).await.unwrap();
    assert_eq!(response, "");
}
