//! Presence over HTTP: paths, queries and responses.

use cluster_tests::in_process::{Cluster, TestNode};
use cluster_tests::sse::EventSource;
use cluster_tests::wait::until;
use serde_json::{Value, json};
use waxwing_node::NodeHandle;

use super::{EVENTS, address, assert_error, get, json_of, send};

/// The key and the id of each presence in a list.
fn names(list: &Value) -> Vec<String> {
    let keys = list["keys"].as_array().unwrap().iter();
    let names = keys.flat_map(|key| {
        let metas = key["metas"].as_array().unwrap().iter();
        metas.map(|meta| format!("{} {}", key["key"], meta["id"]).replace('"', ""))
    });
    names.collect()
}

async fn list(node: &NodeHandle, path: &str) -> Value {
    json_of(&get(node, path).await)
}

#[tokio::test]
async fn path_names_topic_key_and_id() {
    let node = TestNode::start().await;
    for (path, query, topic, name, ttl_s) in [
        ("a/presence/k%2F1/tab", "", "a", "k/1 tab", 30.0),
        ("a%2Fb/presence/k/i", "", "a/b", "k i", 30.0),
        ("x/presence/presence/k/i", "?ttl=90s", "x/presence", "k i", 90.0),
        // These paths could also name messages.
        ("a/presence/k/history", "", "a", "k history", 30.0),
        ("a/presence/history/i", "", "a", "history i", 30.0),
    ] {
        let put = json_of(&send(&node, &format!("PUT /v1/topics/{path}{query}"), "", "[7]").await);
        let of_topic = format!("/v1/topics/{topic}/presence");
        let listed = list(&node, &of_topic).await;
        assert_eq!((&listed["topic"], names(&listed)), (&json!(topic), vec![name.to_owned()]));
        let presence = &listed["keys"][0]["metas"][0];
        assert_eq!(presence["meta"], json!([7]));
        assert_eq!(put, json!({ "ref": presence["ref"], "ttl_s": ttl_s }));
        let count = format!("/v1/topics/{}/presence/count", topic.replace('/', "%2F"));
        assert_eq!(list(&node, &count).await, json!({ "keys": 1, "presences": 1 }));
        assert_eq!(send(&node, &format!("DELETE /v1/topics/{path}"), "", "").await.status, 200);
        assert_eq!(names(&list(&node, &of_topic).await), [""; 0], "{path}");
    }
}

#[tokio::test]
async fn full_peer_lets_no_presence_grow() {
    let cluster = Cluster::start(&["a", "b"]).await;
    let (a, b) = (cluster.node("a"), cluster.node("b"));
    let put = async |key: &str, meta: &str| {
        let answer = send(&a, &format!("PUT /v1/topics/room/presence/{key}/1"), "", meta).await;
        json_of(&answer)["error"]["code"].clone()
    };
    assert_eq!(put("ann", "[1,2]").await, Value::Null);
    for (is_full, refusal) in [(true, json!("memory_short")), (false, Value::Null)] {
        b.membership().set_full(is_full);
        let knows = async || a.membership().members().has_full_peer() == is_full;
        until("a knows the memory of b", knows).await;
        assert_eq!(put("ann", "[1]").await, Value::Null);
        assert_eq!(
            [put("ann", "[1,2,3]").await, put("bob", "[]").await],
            [(); 2].map(|()| refusal.clone())
        );
    }
}

#[tokio::test]
async fn query_selects_a_key_or_a_page() {
    let node = TestNode::start().await;
    let path = "/v1/topics/a/presence";
    for name in ["alice/1", "alice/2", "x%20y/1"] {
        assert_eq!(send(&node, &format!("PUT {path}/{name}"), "", "").await.status, 200);
    }
    let first = list(&node, &format!("{path}?limit=1")).await;
    assert_eq!(names(&first), ["alice 1"]);
    assert_eq!(first["count"], json!({ "keys": 2, "presences": 3 }));
    assert!(first["version"].is_string() && first["next_page"] == "YWxpY2UAMQ", "{first}");
    let rest = list(&node, &format!("{path}?limit=99999&page=YWxpY2UAMQ")).await;
    assert_eq!(names(&rest), ["alice 2", "x y 1"]);
    assert_eq!(names(&list(&node, &format!("{path}?key=x%20y")).await), ["x y 1"]);
    let of_shop = send(&node, &format!("GET {path}"), "waxwing-namespace: shop\r\n", "").await;
    assert_eq!(names(&json_of(&of_shop)), [""; 0]);
}

#[tokio::test]
async fn invalid_presence_requests_change_nothing() {
    let node = TestNode::with_config(|config| config.limits.metadata = 10).await;
    let put = send(&node, "PUT /v1/topics/a/presence/k/i?ttl=10m", "", "1").await;
    assert_eq!(put.status, 200);
    let before = list(&node, "/v1/topics/a/presence").await;
    let requests = [
        ("GET", "/v1/topics/a/presence?limit=0", "", 400, "bad_query"),
        ("GET", "/v1/topics/a/presence?limt=1", "", 400, "bad_query"),
        ("GET", "/v1/topics/a/presence?page=%00", "", 400, "bad_page"),
        ("GET", "/v1/topics/a/presence?page=YWxpY2U", "", 400, "bad_page"),
        ("GET", "/v1/topics/%zz/presence", "", 400, "bad_topic_encoding"),
        ("GET", "/v1/topics/a/presences", "", 404, "not_found"),
        ("PUT", "/v1/topics/a/presence/k", "", 404, "not_found"),
        ("POST", "/v1/topics/a/presence", "", 405, "method_not_allowed"),
        ("GET", "/v1/topics/a/presence/k/i", "", 405, "method_not_allowed"),
        ("PUT", "/v1/topics/a/presence/k/i?ttl=5", "", 400, "bad_ttl"),
        ("PUT", "/v1/topics/a/presence/k/i?ttl=1ms", "", 400, "bad_ttl"),
        ("PUT", "/v1/topics/a/presence/k/i?ttl=2h", "", 400, "bad_ttl"),
        ("PUT", "/v1/topics/a/presence/k/i?for=2h", "", 400, "bad_ttl"),
        ("PUT", "/v1/topics/a/presence/k/i", "12345678901", 413, "metadata_too_large"),
        ("PUT", "/v1/topics/a/presence/%ff/i", "", 400, "bad_topic_encoding"),
        ("DELETE", "/v1/topics/a/k/i", "", 404, "not_found"),
        ("PATCH", "/v1/topics/a/presence/k/i", "", 405, "method_not_allowed"),
    ];
    for (method, path, body, status, code) in requests {
        let line = format!("{method} {path}");
        assert_error(&send(&node, &line, "", body).await, status, code, &line);
    }
    for method in ["PUT", "DELETE"] {
        let line = format!("{method} /v1/topics/a/presence/k/i");
        let response = send(&node, &line, "origin: http://evil.example\r\n", "").await;
        assert_error(&response, 403, "cross_origin", &line);
    }
    assert_eq!(list(&node, "/v1/topics/a/presence").await, before);
}

#[tokio::test]
async fn clients_accepting_event_streams_get_one() {
    let node = TestNode::start().await;
    let agent = "user-agent: test/1\r\n";
    let mut stream = EventSource::open(address(&node), "/v1/topics/a/b/presence", agent).await;
    assert_eq!(stream.expect_event("snapshot").await["topic"], "a/b");
    let clients = get(&node, "/status/why?about=127.0.0.1").await;
    assert!(clients.body.contains("test/1"), "{clients:?}");
    for (accept, path) in [("*/*", "presence"), ("text/event-streams", "presence/count")] {
        let (line, headers) = (format!("GET /v1/topics/a/{path}"), format!("accept: {accept}\r\n"));
        assert!(json_of(&send(&node, &line, &headers, "").await).get("keys").is_some(), "{accept}");
    }
    // Only a stream refuses this query.
    for headers in [EVENTS, "accept: text/html, Text/Event-Stream;q=0.9\r\n"] {
        let response = send(&node, "GET /v1/topics/a/presence?limit=5", headers, "").await;
        assert_error(&response, 400, "bad_query", headers);
    }
}
