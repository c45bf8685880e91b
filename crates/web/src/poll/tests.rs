//! Tests of requests and answers, without a client's channels.

use axum::http::{HeaderName, HeaderValue};
use http_body_util::BodyExt as _;
use serde_json::{Value, json};
use tokio::sync::mpsc;

use super::*;
use crate::phoenix::ClientPayload;

/// The JSON of an answer, whose HTTP status is always 200.
async fn body(response: Response) -> Value {
    assert_eq!(response.status(), StatusCode::OK);
    let body = response.into_body().collect().await.unwrap().to_bytes();
    serde_json::from_slice(&body).unwrap()
}

#[test]
fn token_of_session_follows_those_of_the_application() {
    for (header, query, expected) in [
        (None, "id=ann&vsn=2.0.0&", None),
        (None, "token=jwt&vsn=2.0.0&", None),
        (None, "token=jwt&vsn=2.0.0&token=poll.a", Some("poll.a")),
        (Some("poll.b"), "token=poll.a", Some("poll.b")),
        (Some("jwt"), "token=poll.a", Some("poll.a")),
    ] {
        let header = header.map(|token| {
            (HeaderName::from_static("x-phoenix-longpoll-token"), HeaderValue::from_static(token))
        });
        let headers: HeaderMap = header.into_iter().collect();
        assert_eq!(token_of(&headers, query).as_deref(), expected, "{query}");
    }
}

#[test]
fn lines_are_text_or_base64() {
    let binary = STANDARD.encode(b"\x00\x01\x01\x01\x0178tex");
    let lines = format!("[\"7\",\"8\",\"t\",\"e\",{{}}]\r\n{binary}\n");
    let messages = decode(&lines.into()).unwrap();
    let payloads: Vec<_> = messages.iter().map(|message| &message.payload).collect();
    let (text, bytes) = (Bytes::from_static(b"{}"), Bytes::from_static(b"x"));
    assert_eq!(payloads, [&ClientPayload::Json(text), &ClientPayload::Bytes(bytes)]);
    let hundred = vec![r#"["7","8","t","e",{}]"#; 100].join("\n");
    assert_eq!(decode(&hundred.into()).unwrap().len(), 100);
    for invalid in ["", "\n", "{}", "[]", "[\"7\",\"8\",\"t\",\"e\",{}]\n!"] {
        assert_eq!(decode(&invalid.into()), None, "{invalid}");
    }
}

#[tokio::test(start_paused = true)]
async fn request_without_messages_is_answered_in_time() {
    let ((polls, mut requests), (pushes, _pushes)) = (mpsc::channel(1), mpsc::channel(1));
    let session = SessionHandle { polls, pushes, is_known: Arc::default(), named: None };
    // Clients give up after 20 s.
    let in_time = Duration::from_secs(15);
    let polled = tokio::time::timeout(in_time, poll("poll.a", &session, || false)).await;
    let expected = json!({ "status": 204, "token": "poll.a", "messages": [] });
    assert_eq!(body(polled.expect("an answer in time")).await, expected);

    // The session has not taken the first request from its queue, and answers the second one.
    let (answered, ()) = tokio::join!(poll("poll.a", &session, || false), async {
        let mut waiting = requests.recv().await.unwrap();
        if waiting.is_closed() {
            waiting = requests.recv().await.unwrap();
        }
        waiting.send(b"\"[1]\",{\"binary\":\"AA==\"},".to_vec()).unwrap();
    });
    let messages = json!(["[1]", { "binary": "AA==" }]);
    let expected = json!({ "status": 200, "token": "poll.a", "messages": messages });
    assert_eq!(body(answered).await, expected);

    drop(requests);
    assert_eq!(body(poll("poll.a", &session, || false).await).await["status"], 410);
}

#[tokio::test]
async fn client_of_another_node_joins_again() {
    let first = body(gone("poll.a")).await;
    assert_eq!(first["status"], 410);
    // phoenix.js before 1.8 continues with this token, and closes after this answer.
    assert_eq!(body(gone(first["token"].as_str().unwrap())).await["status"], 500);
}

#[tokio::test]
async fn refusals_have_a_status_that_clients_know() {
    for (status, expected) in [
        (StatusCode::UNAUTHORIZED, 403),
        (StatusCode::FORBIDDEN, 403),
        (StatusCode::TOO_MANY_REQUESTS, 500),
        (StatusCode::URI_TOO_LONG, 500),
    ] {
        let refusal = Refusal::new(status, "code", "a text");
        assert_eq!(body(refuse(&refusal)).await["status"], expected, "{status}");
    }
}
