//! Tests of presences and history that clients of the port for browsers use over HTTP.

use cluster_tests::wait::within;
use futures_util::future::join_all;
use waxwing_client::{Confirm, Publish};

use super::{backend, request, start, token};
use crate::rights::Keys;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn page_cannot_choose_info_over_http() {
    let mut keys = Keys::default();
    let page = keys.add("default", "presence = [\"*\"]");
    let backend = keys.add("default", "publish = [\"*\"]\npresence = [\"*\"]");
    let node = start(|config| config.security.access = Some(keys.access())).await;
    for (key, expected) in [(page, r#"{"n":1}"#), (backend, r#"{"info":"the boss","n":1}"#)] {
        let line = format!("PUT /v1/topics/room/presence/~ann/1?apikey={key}");
        let (status, response) = request(&node, &line, "", r#"{"info":"the boss","n":1}"#).await;
        assert_eq!(status, 200, "{response}");
        let line = format!("GET /v1/topics/room/presence?apikey={key}");
        let (_, response) = request(&node, &line, "", "").await;
        assert!(response.contains(&format!("\"meta\":{expected}")), "{response}");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn user_has_presences_under_its_own_key_only() {
    let mut keys = Keys::default();
    let page = keys.add("default", "subscribe = [\"*\"]\npresence = [\"*\"]");
    let backend = keys.add("default", "publish = [\"room/*\"]\npresence = [\"*\"]");
    let node = start(|config| config.security.access = Some(keys.access())).await;
    let users = start(|_| ()).await;
    let (node, users) = (node.handle(), users.handle());
    let (page, backend) = (format!("apikey={page}"), format!("apikey={backend}"));
    let cases = [
        (&users, token("ann"), "room/1", "ann/1", 200),
        (&users, token("ann"), "room/1", "a%6En/1", 200),
        (&users, token("ann"), "room/1", "bob/1", 403),
        (&users, token("ann"), "room/1", "~ann/1", 403),
        (&node, page.clone(), "room/1", "~ann/1", 200),
        (&node, page.clone(), "room/1", "ann/1", 403),
        // The id of a session, as in a channel.
        (&node, page, "room/1", "~ann/00112233445566778899aabbccddeeff", 403),
        (&node, backend.clone(), "room/1", "ann/1", 200),
        (&node, backend, "lobby", "ann/1", 403),
    ];
    let requests = cases.map(|(node, credential, topic, presence, expected)| async move {
        for method in ["PUT", "DELETE"] {
            let line = format!("{method} /v1/topics/{topic}/presence/{presence}?{credential}");
            let (status, response) = request(node, &line, "", "").await;
            assert_eq!(status, expected, "{method} {topic} {presence}: {response}");
        }
    });
    join_all(requests).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn users_read_history_and_backends_delete_it() {
    let users = start(|_| ()).await;
    let users = users.handle();
    let message = Publish::new("history:1", b"hi").event("said").confirm(Confirm::Node);
    within("the client publishes", backend(&users).await.publish(message)).await.unwrap();
    let ann = token("ann");
    let line = format!("GET /socket/v1/topics/history:1/history?limit=5&{ann}");
    let (status, response) = request(&users, &line, "", "").await;
    assert!(status == 200 && response.contains(r#""event":"said","payload":"hi""#), "{response}");

    let mut keys = Keys::default();
    let reader = keys.add("default", "subscribe = [\"*\"]");
    let server = keys.add("default", "publish = [\"*\"]");
    let admin = keys.add("default", "admin = true");
    let node = start(|config| config.security.access = Some(keys.access())).await;
    let [reader, server, admin] = [reader, server, admin].map(|key| format!("apikey={key}"));
    for (node, path, credential, expected) in [
        (&users, "topics/history:1/history", &ann, 403),
        (&node, "topics/a/history", &reader, 403),
        (&node, "topics/a/history", &server, 200),
        (&node, "history", &server, 403),
        (&node, "history", &admin, 200),
    ] {
        let user = if path == "history" { "user=ann&" } else { "" };
        let line = format!("DELETE /v1/{path}?{user}{credential}");
        let (status, response) = request(node, &line, "", "").await;
        assert_eq!(status, expected, "{line}: {response}");
    }
}
