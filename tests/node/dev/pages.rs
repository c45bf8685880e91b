//! Tests of the one address for pages, and of the requests behind the demo's buttons.

use cluster_tests::browser::Browser;
use cluster_tests::http::{exchange, get};
use cluster_tests::wait::{until, within};
use serde_json::Value;
use tokio::io::{AsyncBufReadExt as _, AsyncWriteExt as _, BufReader};
use tokio::net::TcpStream;

use super::{Dev, call};

/// Checks that a WebSocket and an event stream receive a message.
async fn expect_delivery(dev: &Dev, token: &str) {
    let dial = async || TcpStream::connect(dev.at(4)).await.unwrap();
    let mut page = Browser::connect_over(dial().await, &format!("token={token}")).await;
    page.join("room").await;
    let mut stream = dial().await;
    let head = format!(
        "GET /v1/events?topic=room&token={token} HTTP/1.1\r\nHost: localhost\r\nAccept: text/event-stream\r\n\r\n"
    );
    stream.write_all(head.as_bytes()).await.unwrap();
    let mut lines = BufReader::new(stream).lines();
    let mut expect = async |text: &str| {
        while !within(text, lines.next_line()).await.unwrap().unwrap().contains(text) {}
    };
    expect("200 OK").await;
    let (status, response) = call(dev.at(4), "POST /v1/topics/room/publish", token, "").await;
    assert!((200..300).contains(&status), "{response}");
    expect("hello").await;
    page.next().await;
}

/// Opens a session of long polling, and returns its token.
async fn open_poll(dev: &Dev) -> String {
    let opened = get(dev.at(4), "/socket/longpoll?vsn=2.0.0").await.unwrap();
    serde_json::from_str::<Value>(&opened.body).unwrap()["token"].as_str().unwrap().to_owned()
}

async fn has_poll(dev: &Dev, session: &str) -> bool {
    let line = format!("POST /socket/longpoll?vsn=2.0.0&token={session}");
    let heartbeat = r#"[null,"1","phoenix","heartbeat",{}]"#;
    exchange(dev.at(4), &line, "", heartbeat).await.1.contains(r#""status":200"#)
}

#[tokio::test]
async fn address_for_pages_survives_each_node() {
    let mut dev = Dev::start();
    let token = dev.printed("  token ").await;
    for name in ["a", "b", "c"] {
        dev.keys(&format!("k{name}")).await;
        dev.expect_line(&format!("node {name} killed")).await;
        expect_delivery(&dev, &token).await;
        assert_eq!(get(dev.at(4), "/status-page/status/cluster").await.unwrap().status, 200);
        let session = open_poll(&dev).await;
        dev.keys(&format!("r{name}")).await;
        dev.expect_line(&format!("node {name} is ready")).await;
        assert!(has_poll(&dev, &session).await, "long polling has moved when {name} came back");
    }
    dev.keys("s1").await;
    dev.expect_line("node a stopped").await;
    assert_eq!(get(dev.at(4), "/readyz").await.unwrap().status, 200);
    dev.quit().await;
}

#[tokio::test]
async fn buttons_need_the_printed_token() {
    let mut dev = Dev::start_in(".".as_ref(), &["--nodes", "1"]);
    let demo = dev.printed("  demo ").await;
    let own = format!("waxwing-dev-token: {}\r\n", demo.split_once("#dev=").unwrap().1);
    let (pages, foreign) = (dev.at(4), format!("{own}Origin: https://other.example\r\n"));
    for (line, headers, expected) in [
        ("POST /demo/nodes/a/kill", "", 403),
        ("POST /demo/nodes/a/kill", "waxwing-dev-token: other\r\n", 403),
        ("POST /demo/nodes/a/kill", &foreign, 403),
        ("GET /demo/nodes/a/kill", &own, 404),
        ("POST /demo/nodes/z/kill", &own, 404),
        ("GET /readyz", "", 200),
        ("POST /demo/nodes/a/kill", &own, 202),
    ] {
        assert_eq!(exchange(pages, line, headers, "").await.0, expected, "{line} {headers}");
    }
    dev.expect_line("node a killed").await;
    for (path, expected) in
        [("/readyz", 503), ("/status-page/", 503), ("/", 200), ("/v1/waxwing.js", 200)]
    {
        assert_eq!(exchange(pages, &format!("GET {path}"), "", "").await.0, expected, "{path}");
    }
    assert_eq!(exchange(pages, "POST /demo/nodes/a/start", &own, "").await.0, 202);
    until("a is ready", async || exchange(pages, "GET /readyz", "", "").await.0 == 200).await;
    dev.quit().await;
}
