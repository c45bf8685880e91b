//! Tests of what pages see of each other, and of the demo page.

use cluster_tests::browser::Browser;
use serde_json::{Value, json};

use super::channels::watcher;
use super::{request, start, token};
use crate::rights::Keys;
use crate::rights::tokens::{self, with_claims};

async fn join(page: &mut Browser, topic: &str, wishes: Value) {
    page.send(json!(["1", "1", topic, "phx_join", wishes]).to_string()).await;
    let reply = page.json().await;
    assert_eq!((&reply[3], &reply[4]["status"]), (&json!("phx_reply"), &json!("ok")), "{reply}");
}

/// The next message, without its topic.
async fn event(page: &mut Browser) -> (Value, Value) {
    let mut message = page.json().await;
    (message[3].take(), message[4].take())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn crowded_topic_has_counts_but_no_list() {
    let node = start(|config| config.limits.web_presences = 1).await;
    let mut watcher = Browser::connect(&node, &token("watcher")).await;
    join(&mut watcher, "room", json!({})).await;
    let empty = (json!("presence_state"), json!({}));
    assert_eq!(event(&mut watcher).await, empty);
    let wishes = json!({ "watch": "none", "presence": {} });
    let mut ann = Browser::connect(&node, &token("ann")).await;
    join(&mut ann, "room", wishes.clone()).await;
    assert_eq!(event(&mut watcher).await.0, "presence_diff");
    let mut bob = Browser::connect(&node, &token("bob")).await;
    join(&mut bob, "room", wishes).await;
    assert_eq!(event(&mut watcher).await, empty);
    let count = json!({ "keys": 2, "presences": 2 });
    assert_eq!(event(&mut watcher).await, (json!("presence_count"), count));
    bob.send(json!(["1", "2", "room", "phx_leave", {}]).to_string()).await;
    let (name, list) = event(&mut watcher).await;
    assert_eq!((name, list.as_object().unwrap().len()), (json!("presence_state"), 1));
    assert!(list["ann"].is_object(), "{list}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn user_data_comes_only_from_issuer() {
    let node = start(|config| config.security.access = Some(tokens::keys().access())).await;
    let token = with_claims(|claims| {
        claims.info = Some(json!({ "name": "Alice" }));
        claims.rights.presence = vec!["room:*".to_owned()];
    });
    let mut page = Browser::connect(&node, &format!("token={token}")).await;
    join(&mut page, "room:1", json!({ "presence": { "info": "the boss", "n": 1 } })).await;
    let mut meta = Value::Null;
    while meta.is_null() {
        let (name, mut payload) = event(&mut page).await;
        let list = if name == "presence_diff" { payload["joins"].take() } else { payload };
        meta = list["alice"]["metas"][0].clone();
    }
    assert_eq!((&meta["info"], &meta["n"]), (&json!({ "name": "Alice" }), &json!(1)));
}

/// A parser would change the numbers, and refuse the other values.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn metadata_keeps_its_bytes_until_the_leave() {
    let node = start(|_| ()).await;
    let mut watcher = watcher(&node).await;
    let mut page = Browser::connect(&node, &token("ann")).await;
    page.join("room").await;
    let deep = format!("{}{}", "[".repeat(200), "]".repeat(200));
    let odd = format!(r#""z":"party \ud83c","\ud83c":1e999,"deep":{deep}"#);
    let exact = r#""x":969.6119648827439,"id":123456789012345678901234567890"#;
    let mut next_diff = async |event: &str, members: &str| {
        let meta = format!("{{\n{members}}}");
        page.send(format!(r#"["1",null,"room","{event}",{meta}]"#)).await;
        let diff = watcher.next().await.into_text().unwrap();
        let (joins, leaves) = diff.split_once(r#""leaves""#).unwrap();
        (joins.to_owned(), leaves.to_owned())
    };
    let (joins, _) = next_diff("track", &odd).await;
    assert!(joins.contains(&odd), "{joins}");
    let (joins, leaves) = next_diff("track", exact).await;
    assert!(joins.contains(exact) && leaves.contains(&odd), "{joins} {leaves}");
    let line = format!("GET /v1/topics/room/presence?{}", token("bob"));
    let (_, list) = request(&node, &line, "", "").await;
    assert!(list.contains(&format!(r#""meta":{{{exact}}}"#)), "{list}");
    let (_, leaves) = next_diff("untrack", "").await;
    assert!(leaves.contains(exact), "{leaves}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn demo_is_on_development_nodes_only() {
    let node = start(|_| ()).await;
    for (path, text) in [("/", "demo/main.js"), ("/demo/phoenix.js", "Socket")] {
        let (status, response) = request(&node, &format!("GET {path}"), "", "").await;
        assert!(status == 200 && response.contains(text), "{path}: {response}");
    }
    let (status, response) = request(&node, "GET /demo/token?user=ann", "", "").await;
    assert_eq!(status, 200, "{response}");
    let token = response.split("\r\n\r\n").last().unwrap();
    Browser::connect(&node, &format!("token={token}")).await.join("room").await;

    let access = Keys::default().access();
    for (development, access) in [(false, None), (true, Some(access))] {
        let node = start(|config| {
            config.web.development = development;
            config.security.access = access;
        });
        let node = node.await;
        for path in ["/", "/demo/phoenix.js", "/demo/token?user=ann"] {
            let (status, response) = request(&node, &format!("GET {path}"), "", "").await;
            assert_eq!(status, 404, "{path}: {response}");
        }
    }
}
