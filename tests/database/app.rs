//! An application: its database, a node and a handler for the namespace `default`.

use std::net::{Ipv4Addr, SocketAddr};
use std::sync::Arc;

use cluster_tests::http;
use cluster_tests::in_process::TestNode;
use cluster_tests::postgres::{Postgres, Sql};
use cluster_tests::sse::EventSource;
use cluster_tests::wait::{eventually, within};
use parking_lot::Mutex;
use serde_json::{Value, json};
use tokio::sync::Semaphore;
use waxwing_config::{Config, Secret};
use waxwing_node::NodeHandle;
use waxwing_rights::AccessPolicy;
use waxwing_rights::development::{HANDLER_SECRET, SECRET};
use waxwing_rights::key::{KeyHash, RANDOM_LEN, generate};

use crate::backend::Backend;

#[derive(Debug, Clone, Copy)]
pub(crate) enum Key {
    Backend,
    /// Serves only the queue `mail`.
    Mailer,
    /// Serves nothing.
    Page,
    /// Serves everything in the namespace `other`.
    Other,
    /// Serves nothing, and has the right `admin`.
    Admin,
    /// Serves nothing, and has the right `observe`.
    Meter,
}

impl Key {
    fn generate(self) -> (String, String) {
        generate(&[self as u8 + 1; RANDOM_LEN])
    }

    fn entry(self) -> String {
        let (namespace, serve) = match self {
            Self::Backend => ("default", "'*'"),
            Self::Mailer => ("default", "'jobs:mail'"),
            Self::Page | Self::Admin | Self::Meter => ("default", ""),
            Self::Other => ("other", "'*'"),
        };
        let (id, text) = self.generate();
        let hash = KeyHash::of(text.as_bytes());
        format!(
            "[[key]]\nid = '{id}'\nnamespace = '{namespace}'\nhash = '{hash}'\n\
             publish = ['*']\nsubscribe = ['*']\nserve = [{serve}]\nobserve = {}\n\
             admin = {}\n",
            matches!(self, Self::Backend | Self::Admin | Self::Meter),
            matches!(self, Self::Admin)
        )
    }

    pub(crate) fn text(self) -> String {
        self.generate().1
    }

    fn header(self) -> String {
        format!("authorization: Bearer {}\r\n", self.text())
    }
}

/// The payload decides the answer. The nth call receives `answers[n]`, and otherwise that of
/// `usual_answer`. A job or an event with the name `hold` waits for `release` first, and the event
/// `crash` receives the HTTP status 500. The answers for `game:list` announce lists of events, but
/// a list with the event `unknown` is taken for a probe.
pub(crate) struct Handler {
    backend: Backend,
    /// The bodies of the requests.
    requests: Arc<Mutex<Vec<Value>>>,
    releases: Arc<Semaphore>,
}

fn calls_in(body: &Value) -> &[Value] {
    body.as_array().map_or(std::slice::from_ref(body), Vec::as_slice)
}

/// A job is done. An event appends its name to the state, and has the `effects` of its payload.
/// The effect `repeat` of the payload receives the same payload. `grow` exceeds the state's limit.
fn usual_answer(call: &Value) -> Value {
    if call["version"].is_null() {
        return json!({"status": "done"});
    }
    let mut state = call["state"].as_array().cloned().unwrap_or_default();
    state.push(call.get("event").unwrap_or(&call["type"]).clone());
    if call["event"] == "grow" {
        state.push("x".repeat(256 << 10).into());
    }
    let mut effects = call["payload"]["effects"].as_array().cloned().unwrap_or_default();
    if let Some(mut effect) = call["payload"].get("repeat").cloned() {
        effect["payload"] = call["payload"].clone();
        effects.push(effect);
    }
    let mut answer =
        json!({"response": {"count": state.len()}, "state": state, "effects": effects});
    if call["topic"] == "game:list" {
        answer["runs"] = true.into();
    }
    answer
}

/// Answers the events of a list, and sends only the last state.
fn answer_run(run: &Value, answer: impl Fn(&Value) -> Value) -> Value {
    let (mut answers, mut state) = (Vec::<Value>::new(), run["state"].clone());
    for mut call in run["events"].as_array().unwrap().iter().cloned() {
        if call["event"] == "unknown" {
            return json!({});
        }
        (call["state"], call["version"]) = (state, run["version"].clone());
        let given = answer(&call);
        state = given["state"].clone();
        if let Some(Value::Object(last)) = answers.last_mut().filter(|_| !state.is_null()) {
            last.remove("state");
            last.insert("changed".into(), true.into());
        }
        answers.push(given);
        if state.is_null() || call["event"] == "grow" {
            break;
        }
    }
    json!({"answers": answers})
}

impl Handler {
    pub(crate) fn start() -> Self {
        let requests = Arc::<Mutex<Vec<Value>>>::default();
        let releases = Arc::new(Semaphore::new(0));
        let shared = (requests.clone(), releases.clone());
        let backend = Backend::start(move |body: Value| {
            let (requests, releases) = shared.clone();
            let mut requests = requests.lock();
            let answer = |call: &Value| {
                let earlier =
                    requests.iter().flat_map(calls_in).filter(|it| it["id"] == call["id"]);
                let given = call["payload"].get("answers").and_then(|it| it.get(earlier.count()));
                given.cloned().unwrap_or_else(|| usual_answer(call))
            };
            let response = match &body {
                Value::Array(calls) => calls.iter().map(answer).collect(),
                call if call["run"].is_object() => answer_run(&call["run"], answer),
                call => answer(call),
            };
            let events = body["run"]["events"].as_array().into_iter().flatten();
            let crashes = events.chain([&body]).any(|it| it["event"] == "crash");
            let waits = body["kind"] == "hold" || body["event"] == "hold";
            let status = if crashes { 500 } else { 200 };
            requests.push(body);
            drop(requests);
            async move {
                if waits {
                    releases.acquire().await.unwrap().forget();
                }
                (status, response)
            }
        });
        Self { backend, requests, releases }
    }

    pub(crate) fn release(&self, count: usize) {
        self.releases.add_permits(count);
    }

    pub(crate) fn requests(&self) -> Vec<Value> {
        self.requests.lock().clone()
    }

    /// The calls of a queue or of a topic.
    pub(crate) fn calls(&self, name: &str) -> Vec<Value> {
        let matches = |call: &&Value| call["queue"] == name || call["topic"] == name;
        self.requests.lock().iter().flat_map(calls_in).filter(matches).cloned().collect()
    }

    /// Waits for at least `count` calls of a queue or a topic, and returns this member of each.
    pub(crate) async fn until(&self, name: &str, count: usize, member: &str) -> Vec<Value> {
        eventually(&format!("{count} calls of {name} arrive"), async || match self.calls(name) {
            calls if calls.len() < count => Err(format!("{calls:?}")),
            calls => Ok(calls.iter().map(|call| call[member].clone()).collect()),
        })
        .await
    }

    /// The settings of a node that calls this handler. Topics `history:*` have history. Topics
    /// `game:*` and `table:*` have state, and the handler also receives the joins of `table:*`.
    /// The history of `stored:*` is stored.
    pub(crate) fn config(&self, name: &str, database: &str) -> Config {
        let keys = [Key::Backend, Key::Mailer, Key::Page, Key::Other, Key::Admin, Key::Meter]
            .map(Key::entry)
            .concat();
        let handler = format!(
            "handler = {{ url = 'http://{}/waxwing', secret_file = 'secret', timeout = '8s' }}",
            self.backend.address()
        );
        let file = format!(
            "{keys}[[issuer]]\nname = 'development'\nalgorithm = 'HS256'\n\
             secret_file = 'tokens'\naudience = 'waxwing'\nnamespaces = ['*']\n\
             [[namespace]]\nname = 'other'\n\
             [[namespace]]\nname = 'default'\nrule = [\n\
             {{ pattern = 'jobs:*', join = 'handler', {handler} }},\n\
             {{ pattern = 'game:*', state = true, {handler} }},\n\
             {{ pattern = 'table:*', state = true, join = 'handler', {handler} }},\n\
             {{ pattern = 'stored:*', history = '100 5m', store = true }},\n\
             {{ pattern = 'history:*', history = '100 5m' }}]\n"
        );
        let secret =
            |file: &str, _| Ok(if file == "tokens" { SECRET } else { HANDLER_SECRET }.into());
        let access = AccessPolicy::parse(&file, &secret).unwrap();
        let mut config = Config::for_test(name);
        config.security.access = Some(Arc::new(access));
        config.listen.web = Some(SocketAddr::from((Ipv4Addr::LOCALHOST, 0)));
        config.database.url = Some(Secret::new(database.into()));
        config
    }
}

pub(crate) struct App {
    pub(crate) node: TestNode,
    pub(crate) handler: Handler,
    /// A session of the schema's owner.
    pub(crate) sql: Sql,
    pub(crate) postgres: Postgres,
}

impl App {
    pub(crate) async fn start() -> Self {
        let postgres = Postgres::start().await;
        let url = postgres.url();
        Self::with(postgres, &url).await
    }

    /// Starts a node that reaches `postgres` through `url`, and waits until it is the dispatcher.
    pub(crate) async fn with(postgres: Postgres, url: &str) -> Self {
        let (handler, sql) = (Handler::start(), postgres.connect().await);
        let node = Box::pin(TestNode::ready(handler.config("a", url))).await;
        sql.until("SELECT waxwing.overview(NULL)->>'dispatcher'", "a").await;
        Self { node, handler, sql, postgres }
    }

    pub(crate) async fn set_queue(&self, queue: &str, settings: Value) {
        self.sql
            .run(&format!("SELECT waxwing.queue_set('default', '{queue}', '{settings}')"))
            .await;
    }

    /// Enqueues a job whose calls receive these answers, and returns its id.
    pub(crate) async fn enqueue(&self, queue: &str, answers: Value) -> String {
        let payload = json!({"answers": answers});
        self.sql.text(&format!("SELECT waxwing.enqueue('{queue}', 'test', '{payload}')")).await
    }

    /// Waits until a job has this status, and returns the job.
    pub(crate) async fn job(&self, id: &str, status: &str) -> Value {
        let show = format!("SELECT waxwing.job_show(NULL, '{id}')");
        eventually(&format!("the job {id} is {status}"), async || {
            let job = self.sql.json(&show).await;
            if job["status"] == status { Ok(job) } else { Err(job.to_string()) }
        })
        .await
    }

    pub(crate) async fn subscribe(&self, topics: &[&str]) -> EventSource {
        let path = format!("/v1/events?topic={}", topics.join("&topic="));
        let web = self.node.bound().web.unwrap();
        let events = EventSource::open(web, &path, &Key::Backend.header()).await;
        assert_eq!(events.status, 200);
        events
    }

    /// Sends a request such as `GET /v1/jobs/1`. A body of `null` is left out.
    pub(crate) async fn http(&self, key: Key, line: &str, body: Value) -> (u16, Value) {
        request(&self.node, key, line, body).await
    }
}

/// Like `App::http`, for any node.
pub(crate) async fn request(node: &NodeHandle, key: Key, line: &str, body: Value) -> (u16, Value) {
    let headers = key.header() + "content-type: application/json\r\n";
    let body = if body.is_null() { String::new() } else { body.to_string() };
    let request = http::request(node.bound().http.unwrap(), line, &headers, &body);
    let response = within(line, request).await.unwrap();
    (response.status, serde_json::from_str(&response.body).unwrap_or_default())
}

#[track_caller]
pub(crate) fn assert_contains(text: impl std::fmt::Display, parts: &[&str]) {
    let text = text.to_string();
    assert!(parts.iter().all(|part| text.contains(part)), "expected {parts:?} in: {text}");
}
