//! Tests of what causes a render, and of which parts share one.

use std::time::Duration;

use cluster_tests::grpc::Session;
use cluster_tests::in_process::Cluster;
use cluster_tests::live::Page;
use futures_util::future::join_all;
use serde_json::{Value, json};
use tokio::net::TcpSocket;
use waxwing_proto::v1;
use waxwing_runtime::supervise::Clock;

use super::{RULE, Site, board, caller, count, shows, token, view};

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn viewers_cost_one_call_on_each_node() {
    let site = Site::with(&["a", "b", "c"], RULE, |_| ()).await;
    let open = async |n: usize| site.open_on(["a", "b", "c"][n % 3], &board(&n.to_string())).await;
    let mut pages = join_all((0..150).map(open)).await;
    let before = site.renders();
    let version = site.change("team:7").await;
    for page in &mut pages {
        shows(page, version).await;
        assert!(page.diff.to_string().len() < 60, "{}", page.diff);
    }
    assert_eq!(site.renders() - before, 3);

    let clock = Clock::new();
    let (before, start) = (site.renders(), clock.now());
    let mut pace = tokio::time::interval(Duration::from_millis(10));
    let mut version = 0;
    for _ in 0..100 {
        pace.tick().await;
        version = site.write();
        site.post("default", "/v1/publish", &json!(vec![json!({ "topic": "team:7" }); 10])).await;
    }
    for page in &mut pages {
        shows(page, version).await;
        assert!(versions(page).is_sorted(), "{:?}", versions(page));
    }
    let (calls, took) = (site.renders() - before, clock.now() - start);
    assert!(calls as u128 <= 3 * (took.as_millis() / 100 + 1), "{calls} calls in {took:?}");
    assert!(pages[0].versions.len() > 3, "the page did not change during the storm");
}

/// The versions of the data that a part has shown.
fn versions(page: &Page) -> Vec<u64> {
    let version = |html: &String| serde_json::from_str::<Value>(html).unwrap()["data"].as_u64();
    page.versions.iter().filter_map(version).collect()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn only_equal_calls_share_a_render() {
    let site = Site::start().await;
    let mut pages = Vec::new();
    for (part, claims) in [
        // Each of these two pairs shares a render.
        (json!({}), json!({})),
        (json!({}), json!({})),
        (json!({ "shared": true }), json!({ "info": "of ann" })),
        (json!({ "shared": true }), json!({ "sub": "bob" })),
        // The other parts share none.
        (json!({}), json!({ "sub": "bob" })),
        (json!({}), json!({ "info": "of ann" })),
        (json!({}), json!({ "sub": null })),
        (json!({}), json!({ "sub": null })),
        (json!({}), json!({ "namespace": "tenant-1" })),
        (json!({ "shared": true }), json!({ "namespace": "tenant-1" })),
        (json!({ "shared": true, "name": "Board" }), json!({})),
        (json!({ "shared": true, "args": { "team": 8 } }), json!({})),
        (json!({ "shared": true, "state": { "count": 1 } }), json!({})),
    ] {
        let mut part = part;
        part["topics"] = json!(["team:7"]);
        let page = site.open(&token(part.clone(), claims.clone())).await;
        pages.push((page, super::claims(part, claims)));
    }
    let before = site.renders();
    let version = site.change("team:7").await;
    for (page, _) in pages.iter_mut().filter(|(_, claims)| claims["namespace"].is_null()) {
        shows(page, version).await;
    }
    assert_eq!(site.renders() - before, 9, "the message causes no render in another tenant");
    site.post("tenant-1", "/v1/topics/team:7/publish", &json!({})).await;
    for (page, claims) in &mut pages {
        shows(page, version).await;
        let (live, seen) = (&claims["live"], view(page));
        let user = if live["shared"] == true { &Value::Null } else { &*claims };
        assert_eq!((&seen["user"], &seen["info"]), (&user["sub"], &user["info"]), "{claims}");
        assert_eq!((&seen["name"], &seen["state"]), (&live["name"], &live["state"]), "{claims}");
        assert_eq!(seen["args"], live.get("args").cloned().unwrap_or(json!({})), "{claims}");
        assert_eq!(seen["namespace"], claims["namespace"].as_str().unwrap_or("default"));
    }
    assert_eq!(site.renders() - before, 11);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn html_of_an_event_reaches_no_other_viewer() {
    let site = Site::start().await;
    let (mut ann, mut bob) = (site.open(&board("ann")).await, site.open(&board("bob")).await);
    // The state stays the same, so both parts still make the same call.
    ann.hook("answer", json!({})).await.unwrap();
    assert_eq!(view(&ann)["user"], "ann");
    let mut max = site.open(&board("max")).await;
    let version = site.change("team:7").await;
    for page in [&mut ann, &mut bob, &mut max] {
        shows(page, version).await;
        assert!(!page.html.contains("ann"), "{}", page.html);
    }
    assert!(bob.versions.iter().chain(&max.versions).all(|html| !html.contains("ann")));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn late_render_does_not_undo_an_event() {
    let site = Site::start().await;
    let (mut ann, mut bob) = (site.open(&board("ann")).await, site.open(&board("bob")).await);
    let (held, before) = (site.database.renders.write().await, site.renders());
    site.change("team:7").await;
    site.backend.until("live_render", before + 1).await;
    let second = site.change("team:7").await;
    ann.click("add").await.unwrap();
    drop(held);
    // The open call began before the second message, so another one follows.
    shows(&mut bob, second).await;
    shows(&mut ann, site.change("team:7").await).await;
    assert!(!versions(&ann).contains(&1), "{:?}", ann.versions);
    assert_eq!((count(&ann), count(&bob)), (json!(1), json!(0)));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn answer_replaces_the_topics() {
    let site = Site::start().await;
    let mut page = site.open(&token(json!({ "topics": ["team:7"] }), json!({}))).await;
    // This change is later than the call, and earlier than the subscription.
    let held = site.database.events.write().await;
    let answer = json!({ "type": "hook", "event": "answer", "value": { "topics": ["team:8"] } });
    let reference = page.push("event", answer).await;
    site.backend.until("live_event", 1).await;
    let version = site.change("team:8").await;
    drop(held);
    page.outcome(&reference).await.unwrap();
    shows(&mut page, version).await;
    shows(&mut page, site.change("team:8").await).await;
    let node = site.cluster.node("a");
    let old = cluster_tests::in_process::topic(&node, "team:7");
    assert_eq!(node.router().describe_topic(&old).local_subscriptions, 0);

    let part = json!({ "args": { "answer": { "topics": ["team:9"] } } });
    let mut page = site.open(&token(part, json!({}))).await;
    shows(&mut page, site.change("team:9").await).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn presence_and_gap_cause_a_render() {
    let mut site = Site::without_nodes().await;
    let mut configs = site.configs(&["a", "b"], RULE);
    for config in &mut configs {
        config.limits.link_window = 64 << 10;
    }
    site.cluster = Box::pin(Cluster::proxied(configs)).await;
    site.cluster.eventually("all nodes know the leader", |node| node.control().is_led()).await;
    let room = json!({ "topics": ["team:7"], "track": "room", "shared": true });
    let mut bob = site.open_on("b", &token(room.clone(), json!({ "sub": "bob" }))).await;
    let mut ann = site.open(&token(room, json!({ "info": { "name": "Ann" } }))).await;
    for page in [&mut ann, &mut bob] {
        page.until("both are online", |page| view(page)["people_count"] == 2).await;
        let people = json!([{ "key": "ann", "info": { "name": "Ann" } }, { "key": "bob" }]);
        assert_eq!(view(page)["people"], people);
    }
    ann.request("phx_leave", json!({})).await;
    bob.until("ann has left", |page| view(page)["people"] == json!([{ "key": "bob" }])).await;

    // The message for the part is lost between others, which exceed the window of the link.
    let node = site.cluster.node("b");
    let mut witness = Session::open(&caller("default"), &node, v1::Hello::default()).await.unwrap();
    witness.subscribe(&["other"], &[]).await;
    let link = site.cluster.connections("a", "b");
    link.cut();
    let version = site.write();
    for topic in [&["other"; 5][..], &["team:7"], &["other"; 5]].concat() {
        let path = format!("/v1/topics/{topic}/publish");
        site.post("default", &path, &json!("x".repeat(20 << 10))).await;
    }
    assert!(site.cluster.node("a").router().report().dropped_for_links > 5);
    link.heal();
    shows(&mut bob, version).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn presence_follows_the_state() {
    let site = Site::start().await;
    let viewer = |user: &str| {
        let (args, state) = (json!({ "follows": true }), json!({ "room": ["room:1"] }));
        token(json!({ "args": args, "state": state, "track": "room:1" }), json!({ "sub": user }))
    };
    let visit = async |page: &mut Page, query: &str| {
        let link = page.push("live_patch", json!({ "url": format!("http://a/?{query}") })).await;
        page.outcome(&link).await.unwrap();
    };
    let lists = async |page: &mut Page, topic: Value, users: &[&str]| {
        let people = Vec::from_iter(users.iter().map(|key| json!({ "key": key })));
        let fits = |page: &Page| {
            let shown = view(page);
            shown["track"] == topic && *shown["people"].as_array().unwrap_or(&Vec::new()) == people
        };
        page.until(&format!("{topic} lists {users:?}"), fits).await;
    };
    let (mut ann, mut bob) = (site.open(&viewer("ann")).await, site.open(&viewer("bob")).await);
    lists(&mut bob, json!("room:1"), &["ann", "bob"]).await;
    visit(&mut ann, "room=room:2").await;
    lists(&mut ann, json!("room:2"), &["ann"]).await;
    lists(&mut bob, json!("room:1"), &["bob"]).await;

    // Ann's token names the first room, and her seal the second.
    let seen = site.backend.calls("live_render").len();
    ann.request("phx_leave", json!({})).await;
    assert_eq!(ann.join(&viewer("ann")).await, Ok(()));
    lists(&mut ann, json!("room:2"), &["ann"]).await;
    for call in site.backend.calls("live_render").iter().skip(seen) {
        assert!(call["track"] != "room:1" || call["people_count"] == 1, "{call}");
    }

    visit(&mut bob, "room=room:2").await;
    lists(&mut ann, json!("room:2"), &["ann", "bob"]).await;
    visit(&mut bob, "").await;
    lists(&mut bob, Value::Null, &[]).await;
    lists(&mut ann, json!("room:2"), &["ann"]).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn parts_over_live_bytes_get_complete_html() {
    let site = Site::with(&["a"], RULE, |config| config.limits.live_bytes = 1 << 20).await;
    let part = json!({ "args": { "bytes": 100 << 10 } });
    let mut pages = Vec::new();
    for n in 0..14 {
        pages.push(site.open(&token(part.clone(), json!({ "sub": format!("user-{n}") }))).await);
    }
    let mut complete = 0;
    for page in &mut pages {
        page.click("add").await.unwrap();
        assert_eq!(count(page), 1);
        complete += usize::from(page.diff.to_string().len() > 100 << 10);
    }
    assert!(complete >= 4, "the node kept the HTML of {} parts", 14 - complete);
    // The memory of parts that have left is free again.
    for page in &mut pages[1..] {
        page.request("phx_leave", json!({})).await;
    }
    for _ in 0..2 {
        pages[0].click("add").await.unwrap();
    }
    assert!(pages[0].diff.to_string().len() < 1 << 10);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn page_that_reads_nothing_skips_versions() {
    // Together more than the buffers of the operating system hold.
    const PARTS: usize = 12;
    const VERSIONS: usize = 12;
    // On a busy machine, the renders take longer than a node waits for a silent page.
    let patience = Duration::from_secs(600);
    let site = Site::with(&["a"], RULE, |config| {
        (config.limits.idle, config.limits.mailbox_stall) = (patience, patience);
    })
    .await;
    let part = |n: usize| {
        let (name, args) = (format!("Large{n}"), json!({ "bytes": 48 << 10 }));
        token(
            json!({ "name": name, "args": args, "topics": ["team:7"], "shared": true }),
            json!({}),
        )
    };
    let socket = TcpSocket::new_v4().unwrap();
    socket.set_recv_buffer_size(16 << 10).unwrap();
    let mut slow = Page::connect_over(socket.connect(site.web("a")).await.unwrap()).await;
    let mut fast = Page::connect(site.web("a")).await;
    let tokens: Vec<String> = (0..PARTS).map(part).collect();
    for token in &tokens {
        assert_eq!((slow.join(token).await, fast.join(token).await), (Ok(()), Ok(())));
    }
    let mut version = 0;
    for _ in 0..VERSIONS {
        // No setting extends the minute after which a node closes a WebSocket that sends nothing.
        for page in [&mut slow, &mut fast] {
            page.push("heartbeat", json!({})).await;
        }
        version = site.change("team:7").await;
        for token in &tokens {
            shows(fast.select(token), version).await;
        }
    }
    let mut received = 0;
    for token in &tokens {
        shows(slow.select(token), version).await;
        assert_eq!(slow.html, fast.select(token).html);
        assert!(versions(&slow).is_sorted(), "{:?}", versions(&slow));
        received += slow.versions.len() - 1;
    }
    assert!(received < PARTS * VERSIONS, "the node kept all versions for the page");
}

/// The socket's buffers take all versions, as those of a proxy do.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn page_with_late_pongs_skips_versions() {
    const VERSIONS: usize = 20;
    let site = Site::start().await;
    let args = json!({ "bytes": 24 << 10 });
    let part = json!({ "name": "Large", "args": args, "topics": ["team:7"], "shared": true });
    let part = token(part, json!({}));
    let (mut slow, mut fast) = (site.open(&part).await, site.open(&part).await);
    // The first ping precedes this version, and its answer leaves with the request.
    shows(&mut slow, site.change("team:7").await).await;
    slow.request("access_token", json!({ "access_token": part })).await;
    let mut version = 0;
    for _ in 0..VERSIONS {
        version = site.change("team:7").await;
        shows(&mut fast, version).await;
    }
    // Its clicks still reach the backend.
    slow.start_click("add").await;
    site.backend.until("live_event", 1).await;
    shows(&mut slow, version).await;
    assert!(versions(&slow).len() < VERSIONS / 2, "{:?}", versions(&slow));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn page_that_polls_late_skips_versions() {
    const VERSIONS: usize = 12;
    let site = Site::with(&["a"], RULE, |config| {
        config.limits.web_waiting = 32 << 10;
        config.limits.mailbox_stall = Duration::from_secs(600);
    })
    .await;
    let args = json!({ "bytes": 12 << 10 });
    let part = json!({ "name": "Large", "args": args, "topics": ["team:7"], "shared": true });
    let part = token(part, json!({}));
    let (mut slow, mut fast) = (Page::poll(site.web("a")).await, site.open(&part).await);
    assert_eq!(slow.join(&part).await, Ok(()));
    let mut version = 0;
    for _ in 0..VERSIONS {
        version = site.change("team:7").await;
        shows(&mut fast, version).await;
    }
    shows(&mut slow, version).await;
    assert_eq!((&slow.html, &slow.ended), (&fast.html, &None));
    let seen = versions(&slow);
    assert!(seen.is_sorted() && seen.len() <= VERSIONS / 2, "{seen:?}");
}
