//! Tests of backends and nodes that fail, and of events that are invalid or too many.

use std::time::Duration;

use cluster_tests::live::Page;
use cluster_tests::wait::{until, within};
use futures_util::future::join_all;
use serde_json::json;
use waxwing_runtime::supervise::Clock;

use super::{RULE, Site, board, count, counter, serve, shows, token};
use crate::backend::DIE;

/// The events, and names of parts, for which the backend gives no valid answer.
const BROKEN: [&str; 6] = ["hang", "crash", "empty", "no_json", "latin1", "huge"];

async fn impatient_site() -> Site {
    Site::with(&["a"], &format!("{RULE}handler = {{ timeout = \"1s\" }}"), |_| ()).await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn failed_event_changes_nothing() {
    const NO_ANSWER: &str = "handler_no_answer";
    let site = impatient_site().await;
    let mut page = site.open(&counter("ann")).await;
    let hook = |event: &str, value| json!({ "type": "hook", "event": event, "value": value });
    let topics: Vec<String> = (0..33).map(|n| format!("team:{n}")).collect();
    let refusal = json!({ "status": "error", "response": { "reason": "mine" }, "state": {} });
    let mut cases = BROKEN.map(|event| (hook(event, json!({})), NO_ANSWER)).to_vec();
    cases.extend([
        (hook("launch", json!({})), "unknown_event"),
        (hook("answer", refusal), "mine"),
        (hook("answer", json!({ "state": { "text": "x".repeat(16 << 10) } })), "state_too_large"),
        (hook("answer", json!({ "html": null })), NO_ANSWER),
        (hook("answer", json!({ "html": 7 })), NO_ANSWER),
        (hook("answer", json!({ "state": "text" })), NO_ANSWER),
        (hook("answer", json!({ "topics": topics })), NO_ANSWER),
        (hook("answer", json!({ "redirect": "javascript:alert(1)" })), NO_ANSWER),
        (hook("answer", json!({ "url": "https://example.com/" })), NO_ANSWER),
        (hook("answer", json!({ "effects": [{ "type": "publish", "event": "a" }] })), NO_ANSWER),
        (json!({ "type": "click" }), "invalid_event"),
        (hook("add", json!("x".repeat(1 << 20))), "payload_too_large"),
        (json!({ "type": "form", "event": "check", "value": 7 }), "invalid_event"),
        (json!([]), "invalid_event"),
    ]);
    for (n, (event, reason)) in cases.into_iter().enumerate() {
        let (case, html) = (format!("{:.200}", event.to_string()), page.html.clone());
        let reference = page.push("event", event).await;
        assert_eq!(page.outcome(&reference).await, Err(reason.to_owned()), "{case}");
        assert_eq!(page.html, html, "{case}");
        assert!(page.click("add").await.is_ok(), "after {case}");
        assert_eq!(count(&page), n + 1, "after {case}");
    }
    // The backend may have changed its data before it failed.
    let version = site.write();
    assert!(page.click("crash").await.is_err());
    shows(&mut page, version).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn event_without_answer_is_not_repeated() {
    let site = Site::start().await;
    let mut page = site.open(&counter("ann")).await;
    assert_eq!(page.click(DIE).await, Err("handler_no_answer".to_owned()));
    assert_eq!(site.backend.calls("live_event").len(), 1);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn broken_part_costs_no_other_part() {
    let site = impatient_site().await;
    let mut page = site.open(&board("ann")).await;
    // So many requests without an answer make the handler count as down.
    let names = [&BROKEN[..], &["hang"; 6]].concat();
    let beside_board = names.iter().enumerate().map(async |(n, name)| {
        let board = board(&n.to_string());
        let mut page = site.open(&board).await;
        let broken = token(json!({ "name": name }), json!({ "sub": n.to_string() }));
        let reason = page.join(&broken).await.unwrap_err();
        assert_eq!(reason, "phx_error: handler_no_answer", "{name}");
        assert!(page.select(&board).click("add").await.is_ok(), "after {name}");
    });
    join_all(beside_board).await;
    // Exceptions in one page don't make the node think that the backend is down.
    let mut crashing = site.open(&counter("bob")).await;
    for _ in 0..20 {
        assert_eq!(crashing.click("crash").await.unwrap_err(), "handler_no_answer");
    }
    let answer = json!({ "status": "error", "response": { "reason": "forbidden" } });
    let args = json!({ "from": 1, "answer": answer });
    let refused = token(json!({ "args": args, "topics": ["team:7"] }), json!({}));
    assert_eq!(page.join(&refused).await, Ok(()));
    let version = site.change("team:7").await;
    assert_eq!(page.end().await, "forbidden");
    assert_eq!(page.join(&refused).await.unwrap_err(), "error: forbidden");
    shows(page.select(&board("ann")), version).await;
    assert_eq!(page.ended, None);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn restart_of_backend_loses_no_state() {
    let mut site = Site::start().await;
    let (mut page, mut viewer) = (site.open(&counter("ann")).await, site.open(&board("bob")).await);
    let mut patient = site.open(&counter("max")).await;
    page.click("add").await.unwrap();
    let address = site.backend.address();
    site.backend = serve(cluster_tests::ports::reserve_tcp(), &site.database).await;
    until("the backend has ended", async || tokio::net::TcpStream::connect(address).await.is_err())
        .await;

    let clock = Clock::new();
    let start = clock.now();
    let version = site.change("team:7").await;
    let mut new = Page::connect(site.web("a")).await;
    let token = counter("eve");
    let (clicked, joined) = tokio::join!(page.click("add"), new.join(&token));
    let took = clock.now() - start;
    assert_eq!(clicked.unwrap_err(), "handler_down");
    assert_eq!(joined.unwrap_err(), "phx_error: handler_down");
    assert!((7..15).contains(&took.as_secs()), "the event waited for {took:?}");

    let waiting = [patient.start_click("add").await, patient.start_click("add").await];
    // The node has read both events when it replies to this frame.
    patient.request("access_token", json!({ "access_token": counter("max") })).await;
    site.backend = serve(address, &site.database).await;
    for reference in waiting {
        patient.outcome(&reference).await.unwrap();
    }
    shows(&mut viewer, version).await;
    page.click("add").await.unwrap();
    assert_eq!((count(&page), count(&patient)), (json!(2), json!(2)));
    assert_eq!(site.backend.calls("live_event").len(), 3, "a failed event was sent later");
    assert_eq!([&page.ended, &patient.ended, &viewer.ended], [&None; 3]);
}

/// The backend may have changed its data, so the click must not wait for its return.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn click_fails_if_backend_ends_while_handling_it() {
    let mut site = Site::start().await;
    let mut page = site.open(&counter("ann")).await;
    let held = site.database.events.write().await;
    let open = page.start_click("add").await;
    site.backend.until("live_event", 1).await;
    let address = site.backend.address();
    site.backend = serve(cluster_tests::ports::reserve_tcp(), &site.database).await;
    // A click that waited for the backend's return would fail with `handler_down`.
    assert_eq!(page.outcome(&open).await.unwrap_err(), "handler_no_answer");
    drop(held);
    site.backend = serve(address, &site.database).await;
    page.click("add").await.unwrap();
    assert_eq!((count(&page), site.backend.calls("live_event").len()), (json!(1), 1));
    assert_eq!(page.ended, None);
}

/// The events of a part wait for each other, so their time limits could add up.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn events_behind_hanging_ones_get_replies_in_time() {
    let site = Site::start().await;
    let (mut page, mut other) =
        (site.open(&counter("ann")).await, site.open(&counter("bob")).await);
    let clock = Clock::new();
    let start = clock.now();
    let mut references = Vec::new();
    for _ in 0..10 {
        references.push(page.start_click("hang").await);
    }
    other.click("add").await.unwrap();
    for reference in references {
        let reason = page.outcome(&reference).await.unwrap_err();
        assert!(["handler_no_answer", "busy"].contains(&&*reason), "{reason}");
    }
    let took = clock.now() - start;
    assert!(took < Duration::from_secs(15), "the replies took {took:?}");
    page.click("add").await.unwrap();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn each_of_1000_events_gets_a_reply() {
    let site = Site::start().await;
    let (mut page, mut other) =
        (site.open(&counter("ann")).await, site.open(&counter("bob")).await);
    let mut references = Vec::new();
    for _ in 0..1_000 {
        references.push(page.start_click("add").await);
    }
    other.click("add").await.unwrap();
    let mut accepted = 0;
    for reference in references {
        match page.outcome(&reference).await {
            Ok(_) => accepted += 1,
            Err(reason) => assert!(["too_many_events", "busy"].contains(&&*reason), "{reason}"),
        }
    }
    assert!((64..1_000).contains(&accepted), "{accepted}");
    assert_eq!(count(&page), accepted);
    assert_eq!(site.backend.calls("live_event").len(), accepted + 1);
    until("the page can click again", async || page.click("add").await.is_ok()).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn state_survives_drain_and_death_of_node() {
    let file = format!("{RULE}handler = {{ timeout = \"8s\" }}");
    let mut site = Site::with(&["a", "b", "c"], &file, |_| ()).await;
    let token = board("ann");
    let mut page = site.open_on("c", &token).await;
    let held = site.database.events.write().await;
    let open = page.start_click("add").await;
    site.backend.until("live_event", 1).await;
    let node = site.cluster.node("c");
    let answer = async {
        until("the page is due to leave", async || node.broker().finishing() > 0).await;
        drop(held);
    };
    // The page is due after two thirds of this time at most, within the call's time limit.
    let drain = node.drain(Duration::from_secs(9));
    within("the node drains", async { tokio::join!(drain, answer) }).await;
    page.outcome(&open).await.unwrap();
    assert_eq!((page.closed().await, count(&page)), (1012, json!(1)));

    let mut on_b = Page::connect(site.web("b")).await;
    assert_eq!(on_b.join_with(&token, json!({ "seal": page.seal })).await, Ok(()));
    on_b.click("add").await.unwrap();
    site.cluster.kill("b").await;
    let mut on_a = Page::connect(site.web("a")).await;
    assert_eq!(on_a.join_with(&token, json!({ "seal": on_b.seal })).await, Ok(()));
    shows(&mut on_a, site.change("team:7").await).await;
    assert_eq!(count(&on_a), 2);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn many_hanging_parts_leave_room_for_others() {
    let site = Site::start().await;
    let mut page = site.open(&counter("ann")).await;
    let joins = (0..40).map(async |n| {
        let token = token(json!({ "name": "hang" }), json!({ "sub": n.to_string() }));
        Page::connect(site.web("a")).await.join(&token).await
    });
    let click = async {
        until("the renders hang", async || site.renders() > 24).await;
        page.click("add").await.unwrap();
        assert_eq!(site.renders(), 1 + 24);
    };
    tokio::select! {
        _ = join_all(joins) => panic!("the click has waited for the renders"),
        () = click => {}
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn state_over_the_limit_still_publishes() {
    let site = Site::start().await;
    let (mut page, mut viewer) = (site.open(&counter("ann")).await, site.open(&board("bob")).await);
    let version = site.write();
    let effects = json!([{ "type": "publish", "topic": "team:7", "event": "saved" }]);
    let answer = json!({ "state": { "text": "x".repeat(16 << 10) }, "effects": effects });
    assert_eq!(page.hook("answer", answer).await.unwrap_err(), "state_too_large");
    shows(&mut viewer, version).await;
}
