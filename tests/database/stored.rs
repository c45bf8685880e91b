//! Tests of history in the database, and of direct publishes between instances.

use std::time::Duration;

use cluster_tests::in_process::{TestNode, options};
use cluster_tests::sse::EventSource;
use cluster_tests::wait::{until, within};
use serde_json::{Value, json};
use waxwing_client::{Client, Event, Group, Member, Options};
use waxwing_node::NodeHandle;

use crate::app::{App, Key, request};

/// An empty `position` begins with the next message.
async fn page(node: &NodeHandle, topic: &str, position: &str) -> EventSource {
    let mut headers = format!("authorization: Bearer {}\r\n", Key::Backend.text());
    headers.extend((!position.is_empty()).then(|| format!("last-event-id: {position}\r\n")));
    EventSource::open(node.bound().web.unwrap(), &format!("/v1/events?topic={topic}"), &headers)
        .await
}

/// The event is also the key.
async fn publish(node: &NodeHandle, topic: &str, event: &str) -> Value {
    let items = json!([{"topic": topic, "event": event, "once": event, "payload": "{}"}]);
    request(node, Key::Backend, "POST /v1/publish?confirm=cluster", items).await.1["results"][0]
        .take()
}

async fn next_instance(app: &App) -> TestNode {
    Box::pin(TestNode::ready(app.handler.config("a", &app.postgres.url()))).await
}

#[tokio::test]
async fn direct_publishes_reach_both_instances_once() {
    let app = App::start().await;
    let (old, new) = (&app.node, &next_instance(&app).await);
    for topic in ["plain", "history:1", "stored:1"] {
        let mut pages = [page(old, topic, "").await, page(new, topic, "").await];
        for (event, nodes) in [("first", [new, old]), ("second", [old, new]), ("last", [new, new])]
        {
            publish(nodes[0], topic, event).await;
            for page in &mut pages {
                page.expect_event(event).await;
            }
            publish(nodes[1], topic, event).await;
        }
    }
}

async fn member(node: &NodeHandle, group: &str) -> (Member, Client) {
    let options = Options { key: Some(Key::Backend.text()), ..options(node) };
    let (client, _) = Client::connect(options).await.unwrap();
    (client.join(Group::new(group, ["plain", "stored:1"])).await.unwrap(), client)
}

/// The event of the next message, or `gap`.
async fn next(member: &mut Member) -> String {
    match within("the member has an event", member.next()).await.unwrap() {
        Event::Messages(batch) => batch.messages().map(|it| it.event().to_owned()).collect(),
        Event::Gap(_) => "gap".to_owned(),
        other => panic!("{other:?}"),
    }
}

#[tokio::test]
async fn group_receives_publish_once_or_a_gap() {
    let app = App::start().await;
    let (old, new) = (&app.node, &next_instance(&app).await);
    let mut page = page(old, "plain", "").await;
    publish(new, "plain", "before").await;
    page.expect_event("before").await;
    let (mut mail, mut old_billing, mut new_billing) =
        (member(old, "mail").await, member(old, "billing").await, member(new, "billing").await);
    publish(new, "plain", "direct").await;
    assert_eq!([next(&mut mail.0).await, next(&mut new_billing.0).await], ["direct"; 2]);
    publish(new, "stored:1", "stored").await;
    assert_eq!([next(&mut mail.0).await, next(&mut old_billing.0).await], ["gap"; 2]);
    assert_eq!(next(&mut new_billing.0).await, "stored");
    app.sql.run("SELECT waxwing.publish('plain', 'sql')").await;
    let mut events = [next(&mut old_billing.0).await, next(&mut new_billing.0).await];
    events.sort();
    assert_eq!(events, ["gap", "sql"]);
    drop(new_billing);
    assert_eq!(next(&mut old_billing.0).await, "gap");
}

#[tokio::test]
async fn page_moves_between_instances_with_its_position() {
    let app = App::start().await;
    let (mut ann, mut bob) =
        (page(&app.node, "stored:1", "").await, page(&app.node, "history:1", "").await);
    let new = next_instance(&app).await;
    for (topic, page) in [("stored:1", &mut ann), ("history:1", &mut bob)] {
        publish(&new, topic, "first").await;
        page.expect_event("first").await;
    }
    publish(&app.node, "stored:1", "old").await;
    publish(&new, "stored:1", "new").await;
    app.sql.run("SELECT waxwing.publish('stored:1', 'sql')").await;
    let mut ann = page(&new, "stored:1", &ann.last_id).await;
    for event in ["old", "new", "sql"] {
        ann.expect_event(event).await;
    }
    page(&new, "history:1", &bob.last_id).await.expect_event("gap").await;

    let mut plain = page(&new, "plain", "").await;
    publish(&app.node, "plain", "last").await;
    app.node.drain(Duration::from_secs(5)).await;
    plain.expect_event("last").await;
    app.sql.until("SELECT count(*) FROM waxwing.history WHERE key BETWEEN 'r' AND 's'", "0").await;
    for (topic, page) in [("stored:1", &mut ann), ("plain", &mut plain)] {
        publish(&new, topic, "alone").await;
        page.expect_event("alone").await;
    }
}

#[tokio::test]
async fn full_relay_causes_a_gap() {
    let app = App::start().await;
    let new = next_instance(&app).await;
    let mut ann = page(&app.node, "plain", "").await;
    app.sql.run("BEGIN; LOCK waxwing.history").await;
    for _ in 0..15 {
        let large = json!("x".repeat(200_000));
        assert_eq!(
            request(&new, Key::Backend, "POST /v1/topics/other/publish", large).await.0,
            200
        );
    }
    publish(&new, "plain", "lost").await;
    app.sql.run("COMMIT").await;
    ann.expect_event("gap").await;
}

#[tokio::test]
async fn outage_delays_no_delivery() {
    let mut app = App::start().await;
    let mut ann = page(&app.node, "stored:1", "").await;
    app.postgres.stop();
    assert_eq!(publish(&app.node, "stored:1", "first").await["stored"], false);
    ann.expect_event("first").await;
    app.postgres.restart().await;
    let is_stored = async || publish(&app.node, "stored:1", "first").await["stored"] == true;
    until("the message is stored", is_stored).await;
}

#[tokio::test]
async fn repeated_rows_of_the_outbox_arrive_once() {
    let app = App::start().await;
    let mut ann = page(&app.node, "stored:1", "").await;
    for statement in [
        "CREATE FUNCTION stay() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RETURN NULL; END'",
        "CREATE TRIGGER stay BEFORE DELETE ON waxwing.outbox FOR EACH ROW EXECUTE FUNCTION stay()",
    ] {
        app.sql.run(statement).await;
    }
    let publish = |number: u32| format!("SELECT waxwing.publish('stored:1', 'e', '{number}')");
    app.sql.run(&publish(1)).await;
    assert_eq!(ann.expect_event("e").await, 1);
    app.sql.run(&publish(2)).await;
    app.sql.run("DROP TRIGGER stay ON waxwing.outbox").await;
    assert_eq!(ann.expect_event("e").await, 2);
}

#[tokio::test]
async fn burst_beyond_the_rule_reaches_other_instance() {
    let app = App::start().await;
    let new = next_instance(&app).await;
    let mut ann = page(&new, "stored:1", "").await;
    app.sql
        .run("SELECT waxwing.publish('stored:1', 'e' || n) FROM generate_series(1, 300) n")
        .await;
    for number in 1..=300 {
        ann.expect_event(&format!("e{number}")).await;
    }
}
