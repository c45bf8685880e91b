//! Tests of connections: clients that stop halfway, clients that take too many, and the drain.

use std::sync::Arc;
use std::time::Duration;

use cluster_tests::browser::Browser;
use cluster_tests::http::closed_after;
use cluster_tests::in_process::Cluster;
use cluster_tests::wait::{until, within};
use futures_util::future::join_all;
use tokio::io::AsyncWriteExt as _;
use tokio::net::{TcpSocket, TcpStream};
use waxwing_runtime::supervise::Clock;
use waxwing_runtime::tls::WebMaterial;
use waxwing_runtime::tls::issue::{Authority, authority};

use super::{config, request, start, token};
use crate::time::{SKIPPED_LIMIT, closed_after_skip};
use crate::tls::valid;

#[tokio::test]
async fn half_open_connections_are_closed() {
    let ca = authority("test", valid()).unwrap();
    let node = start(|config| {
        let signer = Authority::read(&ca.cert, &ca.key).unwrap();
        let own = signer.node(&config.cluster.name, &config.node.name, &[], valid()).unwrap();
        config.web.material = Some(Arc::new(WebMaterial::validate(&own.cert, &own.key).unwrap()));
        config.limits.handshake = SKIPPED_LIMIT;
        config.limits.http_idle = SKIPPED_LIMIT;
        config.limits.idle = SKIPPED_LIMIT;
    })
    .await;
    let path = format!("/v1/topics/room/publish?{}", token("ann"));
    let half_body = format!("POST {path} HTTP/1.1\r\ncontent-length: 10\r\n\r\nhalf");
    let half_hello = &[0x16, 3, 1, 2, 0, 1];
    let only_one = b"GET /healthz HTTP/1.1\r\n\r\n";
    let all: [&[u8]; 5] = [b"", b"GET /healthz HT", half_hello, half_body.as_bytes(), only_one];
    for sent in all {
        closed_after_skip(node.bound().web.unwrap(), sent).await;
    }
    assert_eq!(request(&node, "GET /healthz", "", "").await.0, 200);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn client_that_reads_no_responses_is_disconnected() {
    let node = start(|config| {
        config.limits.idle = Duration::from_secs(1);
        config.limits.web_requests = 1_000_000;
    })
    .await;
    let (token, metadata) = (token("ann"), format!("\"{}\"", "x".repeat(4_000)));
    let line = format!("PUT /v1/topics/room/presence/ann/1?{token}");
    let (status, response) = request(&node, &line, "", &metadata).await;
    assert_eq!(status, 200, "{response}");
    let socket = TcpSocket::new_v4().unwrap();
    socket.set_recv_buffer_size(4 << 10).unwrap();
    let mut io = socket.connect(node.bound().web.unwrap()).await.unwrap();
    let requests = format!("GET /v1/topics/room/presence?{token} HTTP/1.1\r\n\r\n").repeat(100);
    let writing = async { while io.write_all(requests.as_bytes()).await.is_ok() {} };
    within("the node disconnects the client", writing).await;
    assert_eq!(request(&node, "GET /healthz", "", "").await.0, 200);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn address_can_open_a_limited_number_of_sockets() {
    let node = start(|config| {
        config.limits.web_connections = 2;
        config.limits.handshake = Duration::from_secs(300);
    })
    .await;
    let port = node.bound().web.unwrap();
    // Twice as many sockets as lasting connections.
    let mut open = Vec::new();
    for _ in 0..4 {
        open.push(TcpStream::connect(port).await.unwrap());
    }
    closed_after(port, b"").await;
    open.pop();
    until("the node accepts another socket", async || {
        request(&node, "GET /healthz", "", "").await.0 == 200
    })
    .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn browsers_leave_draining_node_spread_over_time() {
    // Ports close after 1.5 s, and the last browser leaves after two thirds of this time.
    const GRACE: Duration = Duration::from_millis(4_500);
    const JOINED: u64 = 20;
    let mut cluster = Cluster::of(["a", "b"].map(config)).await;
    let node = cluster.node("a");
    let mut browsers = Vec::new();
    for n in 0..2 * JOINED {
        let mut browser = Browser::connect(&node, &token(&format!("user-{n}"))).await;
        // The others have no session.
        if n < JOINED {
            browser.join("room").await;
        }
        browsers.push(browser);
    }
    assert_eq!(node.status().report().sessions.web, JOINED);

    let _draining = cluster.take("a");
    let clock = Clock::new();
    let closes = join_all(browsers.iter_mut().map(|browser| async move {
        let code = browser.closed().await;
        (clock.now(), code)
    }));
    let (mut closes, ()) = tokio::join!(closes, within("the node drains", node.drain(GRACE)));
    closes.sort_unstable();
    assert!(closes.iter().all(|(_, code)| *code == 1012), "{closes:?}");
    let spread = closes[closes.len() - 1].0 - closes[0].0;
    assert!(spread > Duration::from_secs(1), "all browsers left within {spread:?}");
}
