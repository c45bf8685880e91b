//! Clients that send too much, too slowly, invalid data or nothing, and the shutdown of the front.

use std::time::Duration;

use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;

use super::{FakeNode, Response, limited, read_to_end, serve};

#[tokio::test]
async fn chunked_body_over_the_limit_is_refused() {
    let server = serve(limited(|limits| limits.payload = 1_000)).await;
    let mut request =
        b"POST /v1/topics/a/publish HTTP/1.1\r\nhost: x\r\ntransfer-encoding: chunked\r\n\r\n"
            .to_vec();
    for _ in 0..100 {
        request.extend_from_slice(b"64\r\n");
        request.extend_from_slice(&[b'x'; 100]);
        request.extend_from_slice(b"\r\n");
    }
    request.extend_from_slice(b"0\r\n\r\n");
    Response::parse(&server.raw(request).await).assert_error(413, "payload_too_large", "");
}

#[tokio::test]
async fn client_sending_huge_body_gets_the_error() {
    let server = serve(FakeNode::default()).await;
    let response = server.request("POST", "/v1/topics/a/publish", "", &vec![b'x'; 5 << 20]).await;
    response.assert_error(413, "payload_too_large", "");
    assert!(response.body.contains("limits.payload"), "{response:?}");
}

#[tokio::test]
async fn client_that_never_reads_is_disconnected() {
    let mut node = limited(|limits| limits.idle = Duration::from_millis(200));
    // More than the kernel buffers on both sides.
    node.page_bytes = 64 << 20;
    let server = serve(node).await;
    let mut stream = server.connect().await;
    stream.write_all(b"GET /metrics HTTP/1.1\r\nhost: x\r\n\r\n").await.unwrap();
    let sessions = || server.supervisor.report().iter().filter(|t| t.kind == "session").count();
    let closed = async {
        let mut was_open = false;
        while !was_open || sessions() > 0 {
            was_open |= sessions() > 0;
            tokio::task::yield_now().await;
        }
    };
    let closed = tokio::time::timeout(Duration::from_secs(20), closed).await;
    closed.expect("the connection is closed in time");
    drop(stream);
}

#[tokio::test]
async fn slow_and_idle_clients_are_disconnected() {
    let server = serve(limited(|limits| {
        limits.handshake = Duration::from_millis(200);
        limits.idle = Duration::from_millis(300);
    }))
    .await;
    // No bytes, half a head, half a body, and no second request.
    assert_eq!(server.raw(b"").await, "");
    assert_eq!(server.raw(b"GET /status HT").await, "");
    let half = b"POST /v1/topics/a/publish HTTP/1.1\r\nhost: x\r\ncontent-length: 10\r\n\r\nhalf";
    Response::parse(&server.raw(half).await).assert_error(408, "request_timeout", "");
    let response = server.raw(b"GET /healthz HTTP/1.1\r\nhost: x\r\n\r\n").await;
    assert!(response.starts_with("HTTP/1.1 200 OK") && response.ends_with("ok\n"), "{response:?}");
    assert_eq!(server.published().len(), 0);
}

#[tokio::test]
async fn invalid_http_leaves_other_clients_unaffected() {
    let server = serve(limited(|limits| limits.handshake = Duration::from_millis(200))).await;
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
        let response = server.raw(&bytes).await;
        assert!(response.is_empty() || response.starts_with("HTTP/1.1 4"), "{response:?}");
        assert_eq!(server.get("/healthz").await.status, 200);
    }
}

#[tokio::test]
async fn connections_over_the_limit_get_an_error() {
    let server = serve(limited(|limits| limits.http_connections = 8)).await;
    let mut connections = Vec::new();
    for _ in 0..8 {
        connections.push(server.connect().await);
    }
    let path = "/v1/topics/a/presence";
    server.get(path).await.assert_error(503, "too_many_connections", "");
    for path in ["/", "/healthz", "/readyz", "/status", "/status/cluster", "/metrics"] {
        assert_eq!(server.get(path).await.status, 200, "{path}");
    }
    connections.clear();
    // The server notices the closed connections a little later.
    let accepted = async {
        while server.get(path).await.status != 200 {
            tokio::task::yield_now().await;
        }
    };
    tokio::time::timeout(Duration::from_secs(20), accepted).await.unwrap();
}

#[tokio::test]
async fn shutdown_closes_idle_connections() {
    let server = serve(FakeNode::default()).await;
    let mut idle = server.connect().await;
    idle.write_all(b"GET /healthz HTTP/1.1\r\nhost: x\r\n\r\n").await.unwrap();
    let mut response = [0; 15];
    idle.read_exact(&mut response).await.unwrap();
    server.shutdown.cancel();
    read_to_end(&mut idle).await;
    let ended = tokio::time::timeout(Duration::from_secs(10), server.supervisor.all_ended());
    ended.await.expect("all tasks end");
    assert!(TcpStream::connect(server.address).await.is_err());
}
