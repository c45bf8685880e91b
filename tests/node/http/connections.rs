//! Clients that send too much, too slowly, invalid data or nothing, and the end of the port.

use std::time::Duration;

use cluster_tests::in_process::TestNode;
use cluster_tests::wait::{TIMEOUT, until, within};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::{TcpSocket, TcpStream};
use waxwing_broker::GoAway;

use super::{address, assert_error, get, kept, parse, send, send_raw, with_history};
use crate::time::{SKIPPED_LIMIT, closed_after_skip};

const HEALTH: &[u8] = b"GET /healthz HTTP/1.1\r\nhost: x\r\n\r\n";

#[tokio::test]
async fn chunked_body_over_the_limit_is_refused() {
    let node = TestNode::with_config(|config| config.limits.payload = 1_000).await;
    let head = "POST /v1/topics/a/publish HTTP/1.1\r\nhost: x\r\ntransfer-encoding: chunked\r\n";
    let chunks = format!("64\r\n{}\r\n", "x".repeat(100)).repeat(100);
    let response = send_raw(&node, format!("{head}\r\n{chunks}0\r\n\r\n").as_bytes()).await;
    assert_error(&response, 413, "payload_too_large", "");
}

#[tokio::test]
async fn client_sending_huge_body_gets_the_error() {
    let node = TestNode::start().await;
    let response = send(&node, "POST /v1/topics/a/publish", "", &"x".repeat(5 << 20)).await;
    assert_error(&response, 413, "payload_too_large", "");
    assert!(response.body.contains("limits.payload"), "{response:?}");
}

#[tokio::test]
async fn client_that_never_reads_is_disconnected() {
    let node = TestNode::with_config(|config| {
        config.limits.idle = Duration::from_millis(200);
        config.limits.handshake = 10 * TIMEOUT;
    })
    .await;
    let socket = TcpSocket::new_v4().unwrap();
    socket.set_recv_buffer_size(4 << 10).unwrap();
    let mut io = socket.connect(address(&node)).await.unwrap();
    let requests = "GET / HTTP/1.1\r\naccept: text/html\r\n\r\n".repeat(100);
    let writing = async { while io.write_all(requests.as_bytes()).await.is_ok() {} };
    within("the node disconnects the client", writing).await;
}

#[tokio::test]
async fn slow_and_idle_clients_are_disconnected() {
    let node = with_history(|config| {
        config.limits.handshake = SKIPPED_LIMIT;
        config.limits.http_idle = SKIPPED_LIMIT;
        config.limits.idle = SKIPPED_LIMIT;
    })
    .await;
    // No bytes, half a head, half a body, and no second request.
    assert_eq!(closed_after_skip(address(&node), b"").await, "");
    assert_eq!(closed_after_skip(address(&node), b"GET /status HT").await, "");
    let half = b"POST /v1/topics/history:a/publish HTTP/1.1\r\ncontent-length: 10\r\n\r\nhalf";
    let response = parse(&closed_after_skip(address(&node), half).await);
    assert_error(&response, 408, "request_timeout", "");
    let response = parse(&closed_after_skip(address(&node), HEALTH).await);
    assert_eq!((response.status, &*response.body), (200, "ok\n"));
    assert_eq!(kept(&node, "history:a").await, [""; 0]);
}

#[tokio::test]
async fn invalid_http_leaves_other_clients_unaffected() {
    let node = TestNode::with_config(|config| {
        config.limits.handshake = SKIPPED_LIMIT;
        config.limits.http_idle = SKIPPED_LIMIT;
    })
    .await;
    let binary: Vec<u8> = (0..10_000u32).map(|i| (i * 31 % 251) as u8).collect();
    let many_headers = format!("GET / HTTP/1.1\r\n{}\r\n", "a: b\r\n".repeat(500));
    let huge_head = format!("GET / HTTP/1.1\r\na: {}\r\n\r\n", "b".repeat(100_000));
    for bytes in [
        binary,
        b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n".to_vec(),
        b"GET / HTTP/9.9\r\n\r\n".to_vec(),
        b"GET  / HTTP/1.1\r\nbad header\r\n\r\n".to_vec(),
        b"POST /v1/publish HTTP/1.1\r\ncontent-length: -1\r\n\r\n".to_vec(),
        b"POST /v1/publish HTTP/1.1\r\ncontent-length: 99999999999999999999\r\n\r\n".to_vec(),
        b"POST /v1/topics/a/publish HTTP/1.1\r\ntransfer-encoding: chunked\r\n\r\nZZZ\r\n".to_vec(),
        many_headers.into_bytes(),
        huge_head.into_bytes(),
    ] {
        let response = closed_after_skip(address(&node), &bytes).await;
        assert!(response.is_empty() || response.starts_with("HTTP/1.1 4"), "{response:?}");
        assert_eq!(get(&node, "/healthz").await.status, 200);
    }
}

#[tokio::test]
async fn connections_over_the_limit_get_an_error() {
    let node = TestNode::with_config(|config| {
        config.limits.http_connections = 8;
        config.limits.handshake = 10 * TIMEOUT;
    })
    .await;
    let mut connections = Vec::new();
    for _ in 0..8 {
        connections.push(TcpStream::connect(address(&node)).await.unwrap());
    }
    let path = "/v1/topics/a/presence";
    assert_error(&get(&node, path).await, 503, "too_many_connections", "");
    for path in ["/", "/healthz", "/readyz", "/status", "/status/cluster", "/metrics"] {
        assert_eq!(get(&node, path).await.status, 200, "{path}");
    }
    connections.clear();
    until("the node accepts a client", async || get(&node, path).await.status == 200).await;
}

#[tokio::test]
async fn draining_node_publishes_and_closes_connection() {
    let node = with_history(|config| config.limits.handshake = 10 * TIMEOUT).await;
    node.broker().drain(GoAway {
        reason: "test".to_owned(),
        grace: TIMEOUT,
        endpoints: Vec::new(),
    });
    let request = b"POST /v1/topics/history:a/publish HTTP/1.1\r\ncontent-length: 1\r\n\r\nx";
    let response = send_raw(&node, request).await;
    assert_eq!(response.status, 200, "{response:?}");
    assert!(response.head.contains("connection: close"), "{response:?}");
    assert_eq!(kept(&node, "history:a").await, ["x"]);
}

#[tokio::test]
async fn shutdown_closes_idle_connections() {
    let node = TestNode::with_config(|config| config.limits.handshake = 10 * TIMEOUT).await;
    let handle = node.handle();
    let mut idle = TcpStream::connect(address(&node)).await.unwrap();
    idle.write_all(HEALTH).await.unwrap();
    within("the node responds", idle.read_u8()).await.unwrap();
    drop(node);
    let _ = within("the connection ends", idle.read_to_end(&mut Vec::new())).await;
    within("all tasks end", handle.ended()).await;
    assert!(TcpStream::connect(address(&handle)).await.is_err());
}
