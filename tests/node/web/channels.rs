//! Tests of channels that live longer than one message: events, presences, reloaded
//! pages, and pages with another user.

mod apps;
mod supabase;

use std::time::Duration;

use cluster_tests::browser::Browser;
use cluster_tests::in_process::Cluster;
use serde_json::{Value, json};
use waxwing_node::NodeHandle;

use super::{config, start, token};
use crate::rights::Keys;
use crate::time::skip;

/// A page keeps such a secret, and sends it with each connection.
pub(super) const TAB: &str = "&tab=0123456789abcdef";

pub(super) async fn push(browser: &mut Browser, reference: &str, event: &str, payload: Value) {
    let join_ref = if event == "phx_join" { json!(reference) } else { Value::Null };
    browser.send(json!([join_ref, reference, "room", event, payload]).to_string()).await;
}

/// Joins the room, and checks the reply.
pub(super) async fn join(browser: &mut Browser, reference: &str, wishes: Value) {
    push(browser, reference, "phx_join", wishes).await;
    assert_eq!(browser.json().await, reply(reference, reference));
}

pub(super) fn reply(join_ref: &str, reference: &str) -> Value {
    json!([join_ref, reference, "room", "phx_reply", { "status": "ok", "response": {} }])
}

/// A page that watches the presences of the room.
pub(super) async fn watcher(node: &NodeHandle) -> Browser {
    let mut watcher = Browser::connect(node, &token("watcher")).await;
    join(&mut watcher, "1", json!({})).await;
    assert_eq!(watcher.json().await, json!([null, null, "room", "presence_state", {}]));
    watcher
}

/// The next change of the presences, as the entries of `joins` and `leaves` for this key. A gap may
/// come first, after the loss of a node.
pub(super) async fn change(watcher: &mut Browser, key: &str) -> (Value, Value) {
    let mut message = watcher.json().await;
    if message[3] == "gap" {
        message = watcher.json().await;
    }
    assert_eq!(message[3], "presence_diff", "{message}");
    let entry = |list: &str| message[4][list][key]["metas"][0].clone();
    (entry("joins"), entry("leaves"))
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn event_reaches_others_and_gets_a_reply() {
    const EVENTS: usize = 200;
    let node = start(|config| config.limits.web_events = 20).await;
    let mut ann = Browser::connect(&node, &token("ann")).await;
    let mut bob = Browser::connect(&node, &token("bob")).await;
    ann.join("room").await;
    bob.join("room").await;
    push(&mut ann, "2", "typing", json!({ "n": 1 })).await;
    assert_eq!(ann.json().await, reply("1", "2"));
    let event = json!([null, null, "room", "typing", { "n": 1 }]);
    assert_eq!(bob.json().await, event);

    // A second join replaces the channel. The sender's own events come before their replies.
    join(&mut ann, "3", json!({ "self": true, "watch": "none" })).await;
    assert_eq!(ann.json().await, json!(["1", "1", "room", "phx_close", {}]));
    push(&mut ann, "4", "typing", json!({ "n": 1 })).await;
    assert_eq!(ann.json().await, event);
    assert_eq!(ann.json().await, reply("3", "4"));

    for reference in 0..EVENTS {
        push(&mut bob, &reference.to_string(), "typing", json!({})).await;
    }
    let (mut replies, mut refused) = (0, 0);
    while replies < EVENTS {
        let message = bob.json().await;
        if message[3] == "phx_reply" {
            replies += 1;
            let response = &message[4]["response"];
            refused += usize::from(response["reason"] == "too_many_events");
        }
    }
    assert!(refused > 0, "a client may send 20 events each second");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn repeated_token_is_no_event() {
    let node = start(|config| config.limits.web_events = 1).await;
    let query = token("ann");
    let mut page = Browser::connect(&node, &query).await;
    page.join("room").await;
    for reference in ["2", "3", "4"] {
        let renewal = json!({ "access_token": query.replace("token=", "") });
        push(&mut page, reference, "access_token", renewal).await;
        assert_eq!(page.json().await, reply("1", reference));
    }
}

#[tokio::test]
async fn reloaded_page_keeps_presence_in_same_room() {
    let linger = Duration::from_secs(20);
    let node = start(|config| config.limits.linger = linger).await;
    let mut watcher = watcher(&node).await;
    let query = format!("{}{TAB}", token("ann"));
    let mut page = Browser::connect(&node, &query).await;
    join(&mut page, "1", json!({ "watch": "none", "presence": { "n": 1 } })).await;
    let (joined, _) = change(&mut watcher, "ann").await;
    assert_eq!(joined["n"], 1);

    drop(page);
    let mut page = Browser::connect(&node, &query).await;
    join(&mut page, "1", json!({ "watch": "none" })).await;
    push(&mut page, "2", "track", json!({ "n": 2 })).await;
    assert_eq!(page.json().await, reply("1", "2"));
    // The metadata changed, and no user left.
    let (changed, _) = change(&mut watcher, "ann").await;
    assert_eq!((&changed["n"], &changed["phx_ref_prev"]), (&json!(2), &joined["phx_ref"]));

    drop(page);
    let mut page = Browser::connect(&node, &query).await;
    page.join("other room").await;
    skip(linger).await;
    let (joined, left) = change(&mut watcher, "ann").await;
    assert_eq!((joined, &left["phx_ref"]), (Value::Null, &changed["phx_ref"]));
}

/// The page doesn't know how often it was loaded, and the node that knows it is gone.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn reloaded_page_stays_present_when_its_node_is_killed() {
    let mut cluster = Cluster::of(["a", "b"].map(|name| {
        let mut config = config(name);
        config.limits.linger = Duration::from_secs(600);
        config
    }))
    .await;
    let mut watcher = watcher(&cluster.node("b")).await;
    let query = format!("{}{TAB}", token("ann"));
    let wishes = |n: u32| json!({ "watch": "none", "presence": { "n": n } });
    let mut before = Value::Null;
    for n in 1..=2 {
        let mut page = Browser::connect(&cluster.node("a"), &query).await;
        join(&mut page, "1", wishes(n)).await;
        (before, _) = change(&mut watcher, "ann").await;
        assert_eq!(before["n"], n);
    }
    cluster.kill("a").await;
    let mut page = Browser::connect(&cluster.node("b"), &query).await;
    // The reply would contain a refusal of the presence.
    join(&mut page, "1", wishes(3)).await;
    let (changed, _) = change(&mut watcher, "ann").await;
    assert_eq!((&changed["n"], &changed["phx_ref_prev"]), (&json!(3), &before["phx_ref"]));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn user_who_logs_out_leaves_at_once() {
    let node = start(|config| config.limits.linger = Duration::from_secs(600)).await;
    let mut watcher = watcher(&node).await;
    let mut page = Browser::connect(&node, &format!("{}{TAB}", token("ann"))).await;
    let wishes = json!({ "watch": "none", "presence": {} });
    join(&mut page, "1", wishes.clone()).await;
    let (joined, _) = change(&mut watcher, "ann").await;
    let token = token("bob").replace("token=", "");
    push(&mut page, "2", "access_token", json!({ "access_token": token })).await;
    let lost = json!(["1", "1", "room", "phx_error", { "reason": "other_user" }]);
    assert_eq!(page.json().await, lost);
    assert_eq!(page.json().await, reply("1", "2"));
    let (_, left) = change(&mut watcher, "ann").await;
    assert_eq!(left["phx_ref"], joined["phx_ref"]);
    join(&mut page, "3", wishes).await;
    assert!(change(&mut watcher, "bob").await.0.is_object());
}

/// The channels of the first user must stay. Otherwise, the two would end each other forever.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn join_of_second_user_is_refused() {
    let node = start(|_| ()).await;
    let mut page = Browser::connect(&node, &token("ann")).await;
    join(&mut page, "1", json!({ "watch": "none" })).await;
    let bob = json!({ "access_token": token("bob").replace("token=", "") });
    page.send(json!(["2", "2", "lobby", "phx_join", bob]).to_string()).await;
    let refused = page.json().await;
    assert_eq!((&refused[2], &refused[3]), (&json!("lobby"), &json!("phx_reply")), "{refused}");
    let response = &refused[4]["response"];
    assert_eq!(response["reason"], "other_user");
    assert!(response["message"].as_str().unwrap().contains("a connection for each user"));
    push(&mut page, "3", "track", json!({})).await;
    assert_eq!(page.json().await, reply("1", "3"));
}

/// The key is in the URL of the connection, and no join repeats it.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn page_continues_when_its_key_gets_other_rights() {
    let [before, after] = ["room", "*"].map(|topics| {
        let mut keys = Keys::default();
        let key = keys.add("default", &format!("subscribe = [\"{topics}\"]"));
        (keys.access(), key)
    });
    let node = start(|config| config.security.access = Some(before.0)).await;
    let mut page = Browser::connect(&node, &format!("apikey={}", after.1)).await;
    page.join("room").await;
    node.broker().set_access(&after.0);
    let lost = json!(["1", "1", "room", "phx_error", { "reason": "revoked" }]);
    assert_eq!(page.json().await, lost);
    page.join("another room").await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn reply_has_frame_limit_and_time_on_request() {
    let node = start(|config| config.limits.frame = 8 << 20).await;
    let mut page = Browser::connect(&node, &token("ann")).await;
    let clock = waxwing_runtime::supervise::Clock::new();
    let before = clock.unix_ms();
    page.send(json!(["1", "1", "room", "phx_join", { "waxwing": true }]).to_string()).await;
    let facts = page.json().await[4]["response"]["waxwing"].take();
    assert_eq!(facts["frame_max"], 8 << 20);
    assert!(facts["time"].as_u64().unwrap().abs_diff(before) < 60_000, "{facts}");
}
