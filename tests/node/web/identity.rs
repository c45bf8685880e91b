//! Tests of pages whose token is revoked or expires.

use std::time::Duration;

use cluster_tests::browser::Browser;
use cluster_tests::wait::TIMEOUT;
use serde_json::{Value, json};
use waxwing_runtime::supervise::Clock;

use super::start;
use crate::rights::Keys;
use crate::rights::tokens::{self, now_s, with_claims};
use crate::time::skip;

/// Joins a topic with this payload, and returns the payload of the reply.
async fn join(browser: &mut Browser, reference: &str, payload: Value) -> Value {
    browser.send(json!([reference, reference, "room:1", "phx_join", payload]).to_string()).await;
    let mut reply = browser.json().await;
    assert_eq!((&reply[1], &reply[3]), (&json!(reference), &json!("phx_reply")), "{reply}");
    reply[4].take()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn revoked_user_keeps_the_socket_and_joins_nothing() {
    let keys = tokens::keys();
    let node = start(|config| config.security.access = Some(keys.access())).await;
    let token = with_claims(|_| ());
    let mut browser = Browser::connect(&node, &format!("token={token}")).await;
    browser.join("room:1").await;
    node.broker().set_access(&Keys::default().access());
    assert_eq!(browser.json().await[3], "phx_error");

    let clock = Clock::new();
    let began = clock.now();
    let reply = join(&mut browser, "2", json!({})).await;
    assert_eq!(reply["status"], "error", "{reply}");
    assert!(clock.now() - began >= Duration::from_millis(500), "the refusal came at once");
    // No close follows, so the client tries again.
    browser.send_heartbeat("3", 0).await;
    browser.expect_heartbeat("3").await;

    node.broker().set_access(&keys.access());
    browser.join("room:1").await;
}

/// A Supabase client connects with the key of its project, and joins with the token of its user.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn page_with_foreign_key_joins_with_its_token() {
    let node = start(|config| config.security.access = Some(tokens::keys().access())).await;
    let mut browser = Browser::connect(&node, "apikey=sb_publishable_x").await;
    let reply = join(&mut browser, "1", json!({})).await;
    assert_eq!(reply["response"]["reason"], "unauthenticated", "{reply}");
    let wishes = json!({ "access_token": with_claims(|_| ()), "watch": "none" });
    assert_eq!(join(&mut browser, "2", wishes).await["status"], "ok");
}

#[tokio::test]
async fn page_joins_again_with_a_new_token() {
    let node = start(|config| {
        config.security.access = Some(tokens::keys().access());
        config.limits.handshake = 10 * TIMEOUT;
    })
    .await;
    let until = |exp| with_claims(|it| it.exp = exp);
    let old = until(now_s() - 1);
    let mut late = Browser::connect(&node, &format!("token={old}")).await;
    let reply = join(&mut late, "1", json!({})).await;
    assert_eq!(reply["response"]["reason"], "token_expired", "{reply}");

    let short = until(now_s() + TIMEOUT.as_secs());
    let mut browser = Browser::connect(&node, &format!("token={short}")).await;
    browser.join("room:1").await;
    skip(TIMEOUT).await;
    let lost = browser.json().await;
    assert_eq!((&lost[3], &lost[4]["reason"]), (&json!("phx_error"), &json!("token_expired")));
    for browser in [&mut late, &mut browser] {
        let wishes = json!({ "access_token": with_claims(|_| ()), "watch": "none" });
        assert_eq!(join(browser, "2", wishes).await["status"], "ok");
    }
}
