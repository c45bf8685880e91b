//! Tests of stored history on the disk of one process.

use std::fs;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use cluster_tests::in_process::TestNode;
use cluster_tests::wait::{until, within};
use serde_json::{Value, json};
use waxwing_rights::AccessPolicy;
use waxwing_rights::key::{KeyHash, RANDOM_LEN, generate};

use super::{json_of, send};

const RULES: &str = "{ pattern = 'chat', history = '3 5m', store = true },
    { pattern = 'score', latest = true, store = true }, { pattern = 'memory', history = '3' }";
const FILE: &str = "history.redb";

struct Site {
    node: TestNode,
    header: String,
}

impl Site {
    async fn start(data_dir: Option<PathBuf>, rules: &str) -> Self {
        let (id, key) = generate(&[1; RANDOM_LEN]);
        let file = format!(
            "[[key]]\nid = '{id}'\nnamespace = 'default'\nhash = '{}'\npublish = ['*']\n\
             subscribe = ['*']\nserve = ['*']\n[[namespace]]\nname = 'default'\nrule = [{rules}]",
            KeyHash::of(key.as_bytes())
        );
        let access = AccessPolicy::parse(&file, &|_, _| Ok(String::new())).unwrap();
        let node = Box::pin(TestNode::with_config(|config| {
            (config.security.access, config.node.data_dir) = (Some(Arc::new(access)), data_dir);
        }));
        Self { node: node.await, header: format!("authorization: Bearer {key}\r\n") }
    }

    /// Stops the node. Returns a copy of its store, because the process still locks the directory.
    async fn stop(self, dir: &tempfile::TempDir) -> tempfile::TempDir {
        self.node.drain(Duration::from_secs(1)).await;
        within("the node ends", self.node.ended()).await;
        let next = tempfile::tempdir().unwrap();
        fs::copy(dir.path().join(FILE), next.path().join(FILE)).unwrap();
        next
    }

    async fn request(&self, line: &str) -> Value {
        json_of(&send(&self.node, line, &self.header, "").await)
    }

    async fn publish(&self, topic: &str, text: &str) -> Value {
        let line = format!("POST /v1/topics/{topic}/publish?confirm=cluster");
        let headers = format!("{}idempotency-key: {text}\r\n", self.header);
        json_of(&send(&self.node, &line, &headers, text).await)
    }

    /// The payloads after a message, and the reason of a loss.
    async fn after(&self, topic: &str, published: &Value) -> Value {
        let since = published["id"].as_str().unwrap();
        let page = self.request(&format!("GET /v1/topics/{topic}/history?since={since}")).await;
        let messages = page["messages"].as_array().unwrap_or_else(|| panic!("{page}")).iter();
        json!([messages.map(|it| &it["payload"]).collect::<Vec<_>>(), page["reason"]])
    }

    async fn until_problem(&self, text: &str) {
        until(text, async || json!(self.node.status().report()).to_string().contains(text)).await;
    }
}

async fn start(dir: &tempfile::TempDir) -> Site {
    Site::start(Some(dir.path().into()), RULES).await
}

#[tokio::test]
async fn restart_keeps_stored_topics_and_their_keys() {
    let dir = tempfile::tempdir().unwrap();
    let site = start(&dir).await;
    let (first, score) = (site.publish("chat", "a").await, site.publish("score", "0:0").await);
    let deleted = site.publish("chat", "deleted").await;
    site.publish("chat", "b").await;
    site.publish("score", "1:0").await;
    let unstored = site.publish("memory", "a").await;
    assert_eq!(json!([first["stored"], unstored["stored"]]), json!([true, false]));
    let line = format!("DELETE /v1/topics/chat/history/{}", deleted["id"].as_str().unwrap());
    assert_eq!(site.request(&line).await, json!({"messages": 1, "missing": [], "stopped": []}));

    let dir = site.stop(&dir).await;
    let site = start(&dir).await;
    let repeat = site.publish("score", "0:0").await;
    assert_eq!(json!([repeat["id"], repeat["stored"]]), json!([score["id"], true]));
    assert_eq!(site.after("chat", &first).await, json!([["b"], null]));
    assert_eq!(site.after("score", &score).await, json!([["1:0"], null]));
    assert_eq!(site.after("memory", &unstored).await, json!([[], "unknown_start"]));
}

#[tokio::test]
async fn topic_without_its_rule_leaves_the_store() {
    let mut dir = tempfile::tempdir().unwrap();
    let site = start(&dir).await;
    let first = site.publish("chat", "a").await;
    site.publish("chat", "b").await;
    dir = site.stop(&dir).await;
    dir = Site::start(Some(dir.path().into()), "").await.stop(&dir).await;
    assert_eq!(start(&dir).await.after("chat", &first).await, json!([[], "unknown_start"]));
}

#[tokio::test]
async fn positions_stay_short_through_restarts() {
    let mut dir = tempfile::tempdir().unwrap();
    let site = start(&dir).await;
    let first = site.publish("chat", "a").await;
    site.publish("chat", "b").await;
    dir = site.stop(&dir).await;
    for number in 0..5 {
        let site = start(&dir).await;
        site.publish("score", &format!("{number}:0")).await;
        dir = site.stop(&dir).await;
    }
    let site = start(&dir).await;
    until("the position has only the first start and the last one", async || {
        let page = site.request("GET /v1/topics/chat/history").await;
        page["position"].as_str().unwrap().split('.').count() == 2
    })
    .await;
    assert_eq!(site.after("chat", &first).await, json!([["b"], null]));
}

#[tokio::test]
async fn damaged_store_causes_a_loss() {
    let dir = tempfile::tempdir().unwrap();
    let site = start(&dir).await;
    let first = site.publish("chat", "a").await;
    let dir = site.stop(&dir).await;
    fs::write(dir.path().join(FILE), [7; 10_000]).unwrap();
    let site = start(&dir).await;
    assert_eq!(site.publish("chat", "b").await["stored"], true);
    assert_eq!(site.after("chat", &first).await, json!([["b"], "unknown_start"]));
    site.until_problem("history.redb.damaged").await;
}

#[tokio::test]
async fn restart_after_failed_writes_reports_a_loss() {
    let dir = tempfile::tempdir().unwrap();
    let site = start(&dir).await;
    let first = site.publish("chat", "a").await;
    site.publish("chat", "b").await;
    let dir = site.stop(&dir).await;
    fs::write(dir.path().join("history.behind"), "").unwrap();
    assert_eq!(start(&dir).await.after("chat", &first).await, json!([["b"], "evicted"]));
}

#[tokio::test]
async fn failing_store_is_reported_until_it_works() {
    let dir = tempfile::tempdir().unwrap();
    fs::create_dir(dir.path().join(FILE)).unwrap();
    let site = start(&dir).await;
    assert_eq!(site.publish("chat", "a").await["stored"], false);
    site.until_problem("history_not_stored").await;
    fs::remove_dir(dir.path().join(FILE)).unwrap();
    until("the message is stored", async || site.publish("chat", "a").await["stored"] == true)
        .await;
}

#[tokio::test]
async fn node_without_a_store_reports_it() {
    let site = Site::start(None, RULES).await;
    assert_eq!(site.publish("chat", "a").await["stored"], false);
    site.until_problem("neither a data directory nor a database").await;
}
