//! An app with `own_origins` serves only these pages, and the other apps keep the shared list.

use cluster_tests::http::exchange;
use cluster_tests::wait::within;
use cluster_tests::websocket::{UPGRADE, WebSocket};
use futures_util::future::join_all;
use serde_json::json;
use tokio::net::TcpStream;

use super::{AppNode, key};

const FILE: &str = r#"
[[app]]
name = "shop"
own_origins = ["${SHOP_URL}"]

[[app]]
name = "wiki"
namespaces = ["wiki"]

[[app]]
name = "blog"
namespaces = ["blog"]
"#;

/// Uses the app from the page: in a request, in a connection, and in a join.
async fn check(node: &AppNode, (app, page, is_allowed): (&str, &str, bool)) {
    let (key, origin) = (key(app, 1), format!("origin: https://{page}.example.com\r\n"));
    let query = format!("access_token={key}");
    let line = format!("GET /v1/topics/room/presence?{query}");
    let (status, answer) = exchange(node.web, &line, &origin, "").await;
    assert_eq!(status, if is_allowed { 200 } else { 403 }, "{app} from {page}: {answer}");
    assert_eq!(answer.contains("allow-credentials"), page != "other", "{answer}");
    let join = async |(query, payload)| {
        let io = TcpStream::connect(node.web).await.unwrap();
        let (path, headers) =
            (format!("/websocket?vsn=2.0.0&{query}"), format!("{UPGRADE}{origin}"));
        let (_, mut socket) = WebSocket::request(io, &path, &headers).await.unwrap();
        socket.send([json!(["1", "1", "room", "phx_join", payload]).to_string()]).await.unwrap();
        within("the node replies", socket.text()).await.unwrap()
    };
    let ways = [(query.as_str(), json!({})), ("", json!({ "access_token": key }))];
    for reply in join_all(ways.map(&join)).await {
        let expected = if is_allowed { r#""ok""# } else { "other_origin" };
        assert!(reply.contains(expected), "{app} from {page}: {reply}");
    }
}

#[tokio::test]
async fn own_origins_are_apart_from_the_shared_list() {
    let node = AppNode::start(format!("{FILE}origins = [\"blog.example.com\"]").as_bytes()).await;
    let rows = [
        ("shop", "shop", true),
        ("shop", "blog", false),
        ("blog", "shop", false),
        ("blog", "blog", true),
        ("wiki", "shop", false),
        ("wiki", "blog", true),
    ];
    join_all(rows.map(|row| check(&node, row))).await;
}

#[tokio::test]
async fn own_origins_leave_other_apps_open() {
    let node = AppNode::start(FILE.as_bytes()).await;
    let rows = [("shop", "other", false), ("blog", "other", true), ("blog", "shop", true)];
    join_all(rows.map(|row| check(&node, row))).await;
}
