//! Tests of live pages, and the application that they use. Its HTML is the JSON of what a call
//! contains, so each page shows for whom it was rendered.

mod access;
mod events;
mod failures;
mod pieces;
mod renders;

use std::net::{Ipv4Addr, SocketAddr};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use cluster_tests::caller::Caller;
use cluster_tests::in_process::{Cluster, give_disk};
use cluster_tests::live::{Page, merge, sign};
use cluster_tests::ports::reserve_tcp;
use cluster_tests::rng::Rng;
use serde_json::{Value, json};
use tokio::sync::RwLock;
use waxwing_base::app::AppSecret;
use waxwing_config::Config;
use waxwing_rights::AccessPolicy;
use waxwing_rights::apps::Apps;
use waxwing_rights::derive::ClusterSecret;

use crate::backend::Backend;
use crate::rights::tokens::now_s;

pub(crate) const RULE: &str = "[[app.rule]]\npattern = \"lv:*\"\njoin = \"live\"\n";

/// Nodes and the backend of the app `shop`.
pub(crate) struct Site {
    pub(crate) cluster: Cluster,
    pub(crate) backend: Backend,
    database: Arc<Database>,
}

#[derive(Default)]
struct Database {
    /// Rises with each change. The HTML has it as `data`.
    version: AtomicU64,
    /// A write lock delays the answers to renders, which have read the version before.
    renders: RwLock<()>,
    /// The same for all other calls.
    events: RwLock<()>,
}

impl Site {
    /// The node `a`, with the rule for live pages.
    pub(crate) async fn start() -> Self {
        Self::with(&["a"], RULE, |_| ()).await
    }

    /// `file` is the end of the application's file.
    pub(crate) async fn with(names: &[&str], file: &str, change: impl Fn(&mut Config)) -> Self {
        let mut site = Self::without_nodes().await;
        let configs = site.configs(names, file).into_iter().map(|mut config| {
            change(&mut config);
            config
        });
        site.cluster = Box::pin(Cluster::of(configs)).await;
        site.cluster.eventually("all nodes know the leader", |node| node.control().is_led()).await;
        site
    }

    async fn without_nodes() -> Self {
        let database = Arc::default();
        let backend = serve(reserve_tcp(), &database).await;
        Self { cluster: Cluster::default(), backend, database }
    }

    fn configs(&self, names: &[&str], file: &str) -> Vec<Config> {
        let config = |name: &&str| {
            let mut config = Config::for_test(name);
            config.security.access = Some(self.policy(AccessPolicy::default(), file));
            config.listen.web = Some(SocketAddr::from((Ipv4Addr::LOCALHOST, 0)));
            config.cluster.expect = names.len();
            give_disk(&mut config);
            config
        };
        names.iter().map(config).collect()
    }

    fn policy(&self, access: AccessPolicy, file: &str) -> Arc<AccessPolicy> {
        let file = format!(
            "[[app]]\nname = \"shop\"\nnamespaces = [\"default\", \"tenant-*\"]\n\
             handler = \"http://{}/waxwing\"\n{file}",
            self.backend.address()
        );
        let apps = Apps::parse(&file, Some(&|_: &str| None)).unwrap();
        Arc::new(access.with_apps(&apps, &[cluster_secret()]).unwrap())
    }

    /// Gives the node `a` another end of the application's file.
    fn save(&self, file: &str) {
        let policy = self.policy(AccessPolicy::default(), file);
        self.cluster.node("a").broker().set_access(&policy).unwrap();
    }

    pub(crate) fn web(&self, node: &str) -> SocketAddr {
        self.cluster.node(node).bound().web.unwrap()
    }

    /// A page on the node `a` that has joined this part.
    pub(crate) async fn open(&self, token: &str) -> Page {
        self.open_on("a", token).await
    }

    pub(crate) async fn open_on(&self, node: &str, token: &str) -> Page {
        let mut page = Page::connect(self.web(node)).await;
        assert_eq!(page.join(token).await, Ok(()));
        page
    }

    /// Sends a request of the backend to the node `a`.
    pub(crate) async fn post(&self, namespace: &'static str, path: &str, body: &Value) {
        let node = self.cluster.node("a");
        let (status, answer) = caller(namespace).http(&node, "POST", path, &body.to_string()).await;
        assert!(status == 200 && !answer.contains("error"), "{answer}");
    }

    /// Changes the data without a message. Returns its version.
    fn write(&self) -> u64 {
        self.database.version.fetch_add(1, Ordering::SeqCst) + 1
    }

    /// Changes the data, and publishes to a topic. Returns the version of the data.
    pub(crate) async fn change(&self, topic: &str) -> u64 {
        let version = self.write();
        self.post("default", &format!("/v1/topics/{topic}/publish"), &json!({})).await;
        version
    }

    fn renders(&self) -> usize {
        self.backend.calls("live_render").len()
    }
}

fn cluster_secret() -> ClusterSecret {
    ClusterSecret::new(b"a-cluster-secret-that-is-long-enough").unwrap()
}

fn app_secret(number: u64) -> AppSecret {
    cluster_secret().app_secret("shop", number)
}

pub(crate) fn caller(namespace: &'static str) -> Caller {
    Caller { key: Some(app_secret(1).key("shop")), namespace: Some(namespace) }
}

/// The claims for ann's part `Counter`, with changes to the claim `live` and to the others.
fn claims(part: Value, changes: Value) -> Value {
    let mut live = json!({ "name": "Counter", "state": { "count": 0 } });
    merge(&mut live, part);
    let topic = format!("lv:{}-1", live["name"].as_str().unwrap_or_default());
    let mut claims = json!({
        "iss": "shop", "aud": "waxwing", "sub": "ann", "iat": now_s(), "exp": now_s() + 3_600,
        "subscribe": [topic], "live": live,
    });
    merge(&mut claims, changes);
    claims
}

/// A token with `claims`.
pub(crate) fn token(part: Value, changes: Value) -> String {
    sign(&app_secret(1).token_secret(), &claims(part, changes))
}

/// A token for the part `Counter` of this user.
pub(crate) fn counter(user: &str) -> String {
    token(json!({}), json!({ "sub": user }))
}

/// A token for the shared part `Board`, which has the topic `team:7`.
pub(crate) fn board(user: &str) -> String {
    token(json!({ "name": "Board", "topics": ["team:7"], "shared": true }), json!({ "sub": user }))
}

fn view(page: &Page) -> Value {
    serde_json::from_str(&page.html).unwrap_or_default()
}

fn count(page: &Page) -> Value {
    view(page)["state"]["count"].clone()
}

/// Waits until the page shows this version of the data.
pub(crate) async fn shows(page: &mut Page, version: u64) {
    page.until(&format!("the page shows version {version}"), |it| view(it)["data"] == version)
        .await;
}

async fn serve(address: SocketAddr, database: &Arc<Database>) -> Backend {
    let (database, secrets) = (database.clone(), [1, 2].map(|it| app_secret(it).handler_secret()));
    Backend::start_raw(address, &secrets, move |call| respond(database.clone(), call)).await
}

/// The event, or the name of a part that renders, selects a failure.
async fn respond(database: Arc<Database>, call: Value) -> (u16, Vec<u8>) {
    let version = database.version.load(Ordering::SeqCst);
    let is_render = call["type"] == "live_render";
    drop(if is_render { &database.renders } else { &database.events }.read().await);
    let body = match (&call, call[if is_render { "name" } else { "event" }].as_str()) {
        (Value::Array(calls), _) => calls.iter().map(|call| answer(call, version)).collect(),
        (_, Some("hang")) => std::future::pending().await,
        (_, Some("crash")) => return (500, b"Server Error".to_vec()),
        (_, Some("empty")) => return (200, Vec::new()),
        (_, Some("no_json")) => return (200, b"<html>".to_vec()),
        (_, Some("latin1")) => return (200, b"{\"html\": \"Jos\xe9\"}".to_vec()),
        (_, Some("huge")) => json!({ "html": "x".repeat((1 << 20) + 1) }),
        _ => answer(&call, version),
    };
    (200, body.to_string().into_bytes())
}

/// The payload of the event `answer` becomes part of the answer. So does `args.answer` in a render,
/// from the version `args.from` on. `args.bytes` adds text that is different in each version. With
/// `args.follows`, the state is the query, and `track` is its `room`.
fn answer(call: &Value, version: u64) -> Value {
    let (args, mut state) = (&call["args"], call["state"].clone());
    let mut changes = json!({});
    match (call["type"].as_str().unwrap(), call["event"].as_str()) {
        ("live_render", _) if version < args["from"].as_u64().unwrap_or(0) => {}
        _ if args["follows"] == true => {
            state = call.get("query").cloned().unwrap_or(state);
            changes = json!({ "topics": ["room:1", "room:2"] });
        }
        ("live_render", _) => changes = args.get("answer").cloned().unwrap_or(changes),
        ("live_url", _) => state["query"] = call["query"].clone(),
        (_, Some("add")) => state["count"] = json!(state["count"].as_u64().unwrap() + 1),
        (_, Some("check" | "save")) => state["form"] = call["form"].clone(),
        (_, Some("answer")) => changes = call["payload"].clone(),
        _ => return json!({ "status": "error", "response": { "reason": "unknown_event" } }),
    }
    let mut random = Rng::new(version);
    let words = (0..args["bytes"].as_u64().unwrap_or(0) / 16).map(|_| random.draw());
    let text: String = words.map(|word| format!("{word:016x}")).collect();
    let mut view = json!({ "state": state, "data": version, "text": format!("Grüße 🐦 {text}") });
    for member in ["namespace", "user", "info", "name", "args", "track", "people", "people_count"] {
        view[member] = call[member].clone();
    }
    let mut answer = json!({ "html": view.to_string(), "state": state });
    merge(&mut answer, changes);
    if args["follows"] == true {
        answer["track"] = state["room"][0].clone();
    }
    answer
}
