//! Tests of streamed output and rows.

use cluster_tests::caller::{Action, Caller};
use cluster_tests::grpc::Session;
use cluster_tests::live::{Page, sign_piece};
use serde_json::{Value, json};
use tokio::net::TcpSocket;
use waxwing_proto::v1;

use super::{RULE, Site, app_secret, counter, shows, token};

const TOPIC: &str = "lv:answer:7";
const OUTPUT: &str = "waxwing:output";
const ROWS: &str = "waxwing:rows";

async fn with_history(nodes: &[&str]) -> Site {
    Site::with(nodes, &format!("{RULE}history = \"10000 1h 4MB\""), |_| ()).await
}

/// A token for a part that has `TOPIC`.
fn reader(claims: Value) -> String {
    token(json!({ "topics": [TOPIC] }), claims)
}

fn signed(piece: &str) -> Value {
    sign_piece(&app_secret(1).handler_secret(), TOPIC, piece)
}

fn numbered(n: u64) -> Value {
    signed(&json!({ "n": n }).to_string())
}

fn large(n: u64) -> Value {
    signed(&json!({ "n": n, "html": "x".repeat(100 << 10) }).to_string())
}

fn numbers(pieces: &[Value]) -> Vec<u64> {
    pieces.iter().map(|piece| piece["n"].as_u64().unwrap()).collect()
}

async fn publish(site: &Site, event: &str, payloads: impl IntoIterator<Item = Value>) {
    let message = |it: Value| json!({ "topic": TOPIC, "event": event, "payload": it.to_string() });
    site.post("default", "/v1/publish", &payloads.into_iter().map(message).collect()).await;
}

/// Waits for this piece. Returns the numbers of all pieces since the last HTML.
async fn receive(page: &mut Page, n: u64) -> Vec<u64> {
    page.until("the piece arrives", |it| it.pieces.last().is_some_and(|it| it["n"] == n)).await;
    numbers(&page.pieces)
}

async fn replay(page: &mut Page, topic: &str, since: &str) -> Value {
    let reply = page.request("replay", json!({ "topic": topic, "since": since })).await;
    assert_eq!(reply["status"], "ok");
    reply["response"].clone()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn pieces_cross_nodes_without_render_and_replay() {
    let site = with_history(&["a", "b"]).await;
    let mut page = site.open_on("b", &reader(json!({}))).await;
    publish(&site, OUTPUT, (0..250).map(numbered)).await;
    publish(&site, ROWS, [numbered(250)]).await;
    assert_eq!(receive(&mut page, 250).await, Vec::from_iter(0..=250));
    let detail = &page.diff["e"][0][1];
    assert_eq!([&detail["part"], &detail["topic"]], ["Counter-1", TOPIC]);

    let first = replay(&mut page, TOPIC, "").await;
    let second = replay(&mut page, TOPIC, first["position"].as_str().unwrap()).await;
    for (response, range, more) in [(first, 0..200, true), (second, 200..250, false)] {
        assert_eq!(numbers(response["pieces"].as_array().unwrap()), Vec::from_iter(range));
        assert_eq!(response["more"], more);
    }
    assert_eq!(site.renders(), 1);
    shows(&mut page, site.change(TOPIC).await).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn invalid_pieces_are_dropped() {
    let site = with_history(&["a"]).await;
    let mut page = site.open(&reader(json!({}))).await;
    let piece = r#"{"n":0}"#;
    let invalid = [
        json!({ "piece": piece }),
        json!({ "piece": piece, "mac": "" }),
        json!({ "piece": piece, "mac": "aéa" }),
        json!({ "piece": piece, "mac": numbered(1)["mac"] }),
        sign_piece(&app_secret(2).handler_secret(), TOPIC, piece),
        sign_piece(&app_secret(1).handler_secret(), "lv:answer:8", piece),
        signed("[]"),
        signed(&format!("{piece},{piece}")),
        signed(&json!({ "n": 0, "html": "x".repeat(128 << 10) }).to_string()),
    ];
    publish(&site, OUTPUT, invalid.into_iter().chain([numbered(1)])).await;
    assert_eq!(receive(&mut page, 1).await, [1]);
    assert_eq!(replay(&mut page, TOPIC, "").await["pieces"], json!([{ "n": 1 }]));
    assert_eq!(site.renders(), 1);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn only_parts_with_the_topic_receive_pieces() {
    let site = with_history(&["a"]).await;
    let mut own = site.open(&counter("ann")).await;
    own.hook("answer", json!({ "topics": [TOPIC] })).await.unwrap();
    assert_eq!(replay(&mut own, TOPIC, "").await["pieces"], json!([]));
    let mut former = site.open(&reader(json!({ "sub": "bob" }))).await;
    former.hook("answer", json!({ "topics": ["team:7"] })).await.unwrap();
    let mut tenant = site.open(&reader(json!({ "namespace": "tenant-1" }))).await;
    let node = site.cluster.node("a");
    let wide = Caller::with_key(&token(json!({}), json!({ "subscribe": ["*"] })));
    let mut session = Session::open(&wide, &node, v1::Hello::default()).await.unwrap();
    assert!(session.run(Action::Subscribe(TOPIC)).await.is_err());
    assert_eq!(session.run(Action::Pattern("*")).await, Ok(()));

    publish(&site, OUTPUT, [numbered(0)]).await;
    publish(&site, ROWS, [numbered(1)]).await;
    receive(&mut own, 1).await;
    for topic in [TOPIC, "team:7"] {
        assert_eq!(replay(&mut former, topic, "").await["reason"], "unknown_topic");
    }
    assert_eq!(replay(&mut tenant, TOPIC, "").await["pieces"], json!([]));
    assert_eq!((former.pieces.len(), tenant.pieces.len()), (0, 0));
    site.change("lv:plain").await;
    assert_eq!(session.messages(1).await[0].0, "lv:plain");
    let (_, answer) = wide.http(&node, "GET", &format!("/v1/topics/{TOPIC}/history"), "").await;
    assert!(answer.contains("topic_off"), "{answer}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn refused_replay_names_its_reason() {
    let site = Site::start().await;
    let ann = reader(json!({}));
    let mut page = site.open(&ann).await;
    assert_eq!(replay(&mut page, TOPIC, "").await["reason"], "no_history");
    assert_eq!(page.request("replay", json!({})).await["response"]["reason"], "invalid_event");
    // The backend has not accepted this join.
    let _held = site.database.renders.write().await;
    page.push("phx_join", json!({ "session": ann })).await;
    site.backend.until("live_render", 2).await;
    assert_eq!(replay(&mut page, TOPIC, "").await["reason"], "busy");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn script_without_pieces_receives_renders() {
    let site = Site::start().await;
    let mut page = Page::connect(site.web("a")).await;
    page.join_with(&reader(json!({})), json!({ "pieces": null })).await.unwrap();
    let version = site.write();
    publish(&site, ROWS, [numbered(0)]).await;
    shows(&mut page, version).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn html_is_followed_by_rows_of_its_call() {
    let site = Site::start().await;
    let mut page = site.open(&reader(json!({}))).await;
    publish(&site, ROWS, [numbered(0)]).await;
    receive(&mut page, 0).await;

    let held = site.database.renders.write().await;
    let version = site.change(TOPIC).await;
    site.backend.until("live_render", 2).await;
    publish(&site, ROWS, [numbered(1)]).await;
    receive(&mut page, 1).await;
    drop(held);
    shows(&mut page, version).await;
    assert_eq!(receive(&mut page, 1).await, [1], "after a render");

    let held = site.database.events.write().await;
    let click = page.start_click("add").await;
    site.backend.until("live_event", 1).await;
    publish(&site, ROWS, [numbered(2)]).await;
    receive(&mut page, 2).await;
    drop(held);
    page.outcome(&click).await.unwrap();
    assert_eq!(receive(&mut page, 2).await, [2], "after an event");

    let (held, bob) = (site.database.renders.write().await, reader(json!({ "sub": "bob" })));
    let (mut late, ()) = tokio::join!(site.open(&bob), async {
        site.backend.until("live_render", 3).await;
        publish(&site, ROWS, [numbered(3)]).await;
        receive(&mut page, 3).await;
        drop(held);
    });
    assert_eq!(receive(&mut late, 3).await, [3], "after a join");
    assert_eq!(site.renders(), 3);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn equal_html_replaces_rows() {
    let site = Site::start().await;
    let mut page = site.open(&reader(json!({}))).await;
    publish(&site, ROWS, [numbered(0)]).await;
    receive(&mut page, 0).await;
    publish(&site, "changed", [json!({})]).await;
    page.until("the HTML arrives again", |page| page.pieces.is_empty()).await;
    publish(&site, ROWS, [numbered(1)]).await;
    receive(&mut page, 1).await;
    for _ in 0..2 {
        page.hook("answer", json!({})).await.unwrap();
        assert_eq!(page.versions, [page.html.as_str(); 3]);
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn too_many_rows_during_call_cause_render() {
    let site = Site::start().await;
    let mut page = site.open(&reader(json!({}))).await;
    let held = site.database.events.write().await;
    page.start_click("add").await;
    site.backend.until("live_event", 1).await;
    for from in [0, 600] {
        publish(&site, ROWS, (from..from + 600).map(numbered)).await;
    }
    receive(&mut page, 1_199).await;
    drop(held);
    site.backend.until("live_render", 2).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn slow_page_skips_pieces_and_catches_up() {
    const PIECES: u64 = 100;
    let site = Site::start().await;
    let socket = TcpSocket::new_v4().unwrap();
    socket.set_recv_buffer_size(16 << 10).unwrap();
    let mut slow = Page::connect_over(socket.connect(site.web("a")).await.unwrap()).await;
    slow.join(&reader(json!({ "sub": "bob" }))).await.unwrap();
    let mut fast = site.open(&reader(json!({}))).await;
    for n in 0..PIECES {
        publish(&site, OUTPUT, [large(n)]).await;
        receive(&mut fast, n).await;
    }
    let version = site.write();
    publish(&site, ROWS, [numbered(PIECES)]).await;
    receive(&mut fast, PIECES).await;
    let received = receive(&mut slow, PIECES - 1).await;
    assert!(received.len() < PIECES as usize, "the node kept all pieces for the page");
    shows(&mut slow, version).await;
}
