//! Topics with history over HTTP: parsing of requests, and responses.

use std::sync::Arc;

use serde_json::json;
use waxwing_base::types::{ClusterName, Incarnation, Namespace, NodeName, TopicHasher};
use waxwing_pubsub::batch::Head;
use waxwing_pubsub::history::{Loss, Position};
use waxwing_pubsub::{Batch, Messages, Origin};
use waxwing_router::HistoryPage;

use super::{FakeNode, serve};

/// A page with one message, which may not be the first one.
pub(super) fn page() -> HistoryPage {
    let hasher = TopicHasher::new(&ClusterName::parse("test").unwrap());
    let topic = hasher.topic(&Namespace::default(), "a", 9).unwrap();
    let origin = Arc::new(Origin::new(&NodeName::parse("a").unwrap(), Incarnation(7)));
    let position = Position::parse(&origin.id_string(4)).unwrap();
    let head = Head { topic, first: 4, count: 1, time_ms: 1_500, exclude: None, ticket: 0 };
    let batch = Batch::local(head, Messages::single("hi".into()), origin);
    HistoryPage { batches: vec![batch.into()], position, more: true, loss: Some(Loss::Evicted) }
}

#[tokio::test]
async fn history_requests_reach_the_node_decoded() {
    let server = serve(FakeNode::default()).await;
    for (request, expected) in [
        ("GET /v1/topics/room:1/history", "history default room:1 \"\" 0"),
        ("GET /v1/topics/a/history/history?since=5m&limit=9", "history default a/history \"5m\" 9"),
        ("GET /v1/topics/a/presence/history", "history default a/presence \"\" 0"),
        ("DELETE /v1/topics/a%2Fb/history", "forget default \"a/b\" \"\" \"\""),
        ("DELETE /v1/topics/a/b/history/01X", "forget default \"a/b\" \"01X\" \"\""),
        ("DELETE /v1/topics/a/history?user=ann", "forget default \"a\" \"\" \"ann\""),
        ("DELETE /v1/history?user=a%20b", "forget default \"\" \"\" \"a b\""),
        // These name presences.
        ("DELETE /v1/topics/a/presence/k/history", "delete default a k history"),
        ("DELETE /v1/topics/a/presence/history/i", "delete default a history i"),
    ] {
        let (method, path) = request.split_once(' ').unwrap();
        let response = server.request(method, path, "", b"").await;
        assert_eq!(response.status, 200, "{request}: {response:?}");
        assert_eq!(server.node.requests.lock().pop().as_deref(), Some(expected), "{request}");
    }
}

#[tokio::test]
async fn history_response_has_messages_and_position() {
    let server = serve(FakeNode::default()).await;
    let id = page().position.to_string();
    let expected = json!({
        "topic": "a", "position": id, "more": true, "recovered": false, "reason": "evicted",
        "messages": [{ "id": id, "time": "1970-01-01T00:00:01.500Z", "payload": "hi" }],
    });
    assert_eq!(server.get("/v1/topics/a/history").await.json(), expected);
    let deleted = server.request("DELETE", "/v1/topics/a/history", "", b"").await;
    assert_eq!(deleted.json(), json!({ "messages": 3, "missing": ["b"] }));
}

#[tokio::test]
async fn invalid_history_requests_change_nothing() {
    let server = serve(FakeNode::default()).await;
    for (request, status, code) in [
        ("GET /v1/topics/a/history?limit=0", 400, "bad_query"),
        ("GET /v1/topics/a/history?sinse=1", 400, "bad_query"),
        ("GET /v1/topics/a/history/01X", 405, "method_not_allowed"),
        ("PUT /v1/topics/a/history", 405, "method_not_allowed"),
        ("GET /v1/history?user=ann", 405, "method_not_allowed"),
        // Empty variables of a script must not delete more than it names.
        ("DELETE /v1/topics/a/history/", 404, "not_found"),
        ("DELETE /v1/topics/a/history?user=", 400, "bad_query"),
        ("DELETE /v1/topics//history?user=ann", 400, "topic_empty"),
        ("DELETE /v1/history?user=", 400, "bad_query"),
        ("DELETE /v1/history", 400, "bad_query"),
    ] {
        let (method, path) = request.split_once(' ').unwrap();
        let response = server.request(method, path, "", b"").await;
        response.assert_error(status, code, request);
    }
    assert!(server.node.requests.lock().is_empty());
}
