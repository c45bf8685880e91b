//! Tests of handlers that restart, hang or give invalid answers.

use std::sync::{Arc, Mutex};
use std::time::Duration;

use cluster_tests::browser::Browser;
use cluster_tests::wait::until;
use serde_json::{Value, json};
use waxwing_node::NodeHandle;
use waxwing_runtime::supervise::Clock;

use crate::backend::{Backend, DIE};
use crate::web::{start, token};

const PAGES: usize = 50;

/// Pages that have joined the room.
async fn join(node: &NodeHandle) -> Vec<Browser> {
    let mut pages = Vec::new();
    for number in 0..PAGES {
        let mut page = Browser::connect(node, &token(&format!("user-{number}"))).await;
        page.join("room").await;
        pages.push(page);
    }
    pages
}

/// Sends an event from each page, and returns the reasons of the events that fail. Checks that each
/// reply arrives in time, and that each error is temporary.
async fn say(pages: &mut [Browser]) -> Vec<Value> {
    let clock = Clock::new();
    let before = clock.now();
    let event = json!([null, "2", "room", "say", {}]).to_string();
    for page in pages.iter_mut() {
        page.send(event.clone()).await;
    }
    let mut reasons = Vec::new();
    for page in pages {
        let message = page.json().await;
        assert_eq!((&message[1], &message[3]), (&json!("2"), &json!("phx_reply")), "{message}");
        if message[4]["status"] != "ok" {
            reasons.push(message[4]["response"]["reason"].clone());
        }
    }
    let took = clock.now() - before;
    assert!(took < Duration::from_secs(10), "the replies took {took:?}");
    let temporary = ["busy", "handler_down", "handler_no_answer"];
    assert!(reasons.iter().all(|reason| temporary.iter().any(|it| reason == it)), "{reasons:?}");
    reasons
}

/// Checks that events succeed soon, and that all pages are still connected.
async fn expect_recovery(node: &NodeHandle, pages: &mut [Browser]) {
    let clock = Clock::new();
    let before = clock.now();
    until("an event succeeds", async || say(&mut pages[..1]).await.is_empty()).await;
    let took = clock.now() - before;
    assert!(took < Duration::from_secs(3), "clients noticed the handler after {took:?}");
    assert!(say(pages).await.is_empty());
    assert!(node.broker().attached() >= PAGES as u64);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn restart_of_handler_disconnects_no_client() {
    let backend = Backend::start(|_| async { (200, json!({})) });
    let node = start(|config| backend.use_in(config)).await;
    let mut pages = join(&node).await;
    assert!(say(&mut pages).await.is_empty());

    let address = backend.address();
    drop(backend);
    until("all events fail", async || say(&mut pages).await.len() >= PAGES).await;
    let mut new = Browser::connect(&node, &token("new")).await;
    new.send(json!(["1", "1", "room", "phx_join", {}]).to_string()).await;
    assert_eq!(new.json().await[4]["response"]["reason"], "handler_down");

    let backend = Backend::start_at(address, |_| async { (200, json!({})) }).await;
    expect_recovery(&node, &mut pages).await;
    assert!(backend.calls("join").is_empty(), "a page has joined again");
    new.join("room").await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn event_without_answer_is_not_repeated() {
    let backend = Backend::start(|_| async { (200, json!({})) });
    let node = start(|config| backend.use_in(config)).await;
    let mut page = Browser::connect(&node, &token("ann")).await;
    page.join("room").await;
    page.send(json!([null, "2", "room", DIE, {}]).to_string()).await;
    assert_eq!(page.json().await[4]["response"]["reason"], "handler_no_answer");
    assert_eq!(backend.calls("event").len(), 1);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn invalid_answers_disconnect_no_client() {
    let ok = Some((200, json!({})));
    // `None` makes the handler hang.
    let answer = Arc::new(Mutex::new(ok.clone()));
    let shared = answer.clone();
    let backend = Backend::start(move |_| {
        let answer = shared.lock().unwrap().clone();
        async move {
            match answer {
                Some(answer) => answer,
                None => std::future::pending().await,
            }
        }
    });
    let node = start(|config| backend.use_in(config)).await;
    let mut pages = join(&node).await;
    for wrong in [Some((503, json!({}))), Some((200, json!("<html>"))), None] {
        answer.lock().unwrap().clone_from(&wrong);
        assert_eq!(say(&mut pages).await.len(), PAGES, "{wrong:?}");
        answer.lock().unwrap().clone_from(&ok);
        expect_recovery(&node, &mut pages).await;
    }
    assert_eq!(backend.calls("join").len(), PAGES);
}
