//! Presence over HTTP: parsing of requests, and responses.

use serde_json::json;

use super::{FakeNode, limited, serve};

#[tokio::test]
async fn presence_requests_reach_the_node_decoded() {
    let server = serve(FakeNode::default()).await;
    let requests = [
        ("GET", "/v1/topics/room:1/presence", "list default room:1 None 0"),
        ("GET", "/v1/topics/a/b/presence?key=x%20y&limit=5", "list default a/b Some(\"x y\") 5"),
        ("GET", "/v1/topics/a/presence?limit=99999&page=YWxpY2UAMQ", "list default a None 99999"),
        ("GET", "/v1/topics/a%2Fb/presence/count", "count default a/b"),
        ("PUT", "/v1/topics/a/presence/k%2F1/tab", "put default a k/1 tab b\"{}\" 30s"),
        (
            "PUT",
            "/v1/topics/x/presence/presence/k/i?ttl=90s",
            "put default x/presence k i b\"{}\" 90s",
        ),
        ("DELETE", "/v1/topics/a/presence/k/i", "delete default a k i"),
    ];
    for (method, path, expected) in requests {
        let body: &[u8] = if method == "PUT" { b"{}" } else { b"" };
        let response = server.request(method, path, "", body).await;
        assert_eq!(response.status, 200, "{method} {path}: {}", response.body);
        assert_eq!(server.node.requests.lock().pop().as_deref(), Some(expected));
    }
    let response =
        server.request("GET", "/v1/topics/a/presence", "waxwing-namespace: shop\r\n", b"").await;
    assert_eq!(
        response.json(),
        json!({
            "topic": "a", "keys": [], "count": { "keys": 2, "presences": 3 },
            "version": "1-2-3", "next_page": "YWxpY2UAMQ",
        })
    );
    assert_eq!(server.node.requests.lock().pop().as_deref(), Some("list shop a None 0"));
}

#[tokio::test]
async fn invalid_presence_requests_change_nothing() {
    let server = serve(limited(|limits| limits.metadata = 10)).await;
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
        let response = server.request(method, path, "", body.as_bytes()).await;
        assert_eq!(response.status, status, "{method} {path}: {}", response.body);
        assert_eq!(response.json()["error"]["code"], code, "{method} {path}");
    }
    for method in ["PUT", "DELETE"] {
        let headers = "origin: http://evil.example\r\n";
        let response = server.request(method, "/v1/topics/a/presence/k/i", headers, b"").await;
        assert_eq!(
            (response.status, response.json()["error"]["code"].as_str()),
            (403, Some("cross_origin"))
        );
    }
    assert!(server.node.requests.lock().is_empty());
}

#[tokio::test]
async fn clients_accepting_event_streams_get_one() {
    let server = serve(FakeNode::default()).await;
    let streams = [
        ("text/event-stream", "/v1/topics/a/b/presence", "watch default a/b false test/1"),
        (
            "text/html, Text/Event-Stream;q=0.9",
            "/v1/topics/a/presence",
            "watch default a false test/1",
        ),
        ("text/event-stream", "/v1/topics/a/presence/count", "watch default a true test/1"),
        ("*/*", "/v1/topics/a/presence", "list default a None 0"),
        ("text/event-streams", "/v1/topics/a/presence/count", "count default a"),
    ];
    for (accept, path, expected) in streams {
        let headers = format!("accept: {accept}\r\nuser-agent: test/1\r\n");
        let response = server.request("GET", path, &headers, b"").await;
        assert_eq!(response.status, 200, "{response:?}");
        assert_eq!(server.node.requests.lock().pop().as_deref(), Some(expected));
        let is_stream = response.head.contains("content-type: text/event-stream");
        assert_eq!(is_stream, expected.starts_with("watch"), "{response:?}");
        if is_stream {
            // The last event has the reason, and an empty chunk ends the body.
            assert!(
                response.body.contains("event: end\ndata: {\"error\":{\"code\":\"node_closes\"")
            );
            assert!(response.body.ends_with("\r\n0\r\n\r\n"), "{response:?}");
        }
    }
    let headers = "accept: text/event-stream\r\n";
    let response = server.request("GET", "/v1/topics/a/presence?limit=5", headers, b"").await;
    response.assert_error(400, "bad_query", "a stream with a limit");
}
