//! Two nodes with a database, and tenants that use all their features.

use std::os::unix::fs::PermissionsExt as _;

use cluster_tests::browser::sign_token;
use cluster_tests::cli;
use cluster_tests::live::Page;
use cluster_tests::ports::reserve_tcp;
use cluster_tests::postgres::Postgres;
use cluster_tests::process::Process;
use cluster_tests::redis::{Redis, Reply};
use cluster_tests::wait::eventually;
use futures_util::future::join_all;
use prost::Message as _;
use serde_json::{Value, json};
use tempfile::TempDir;
use waxwing_proto::v1;
use waxwing_proto::v1::request::Kind;
use waxwing_rights::derive::ClusterSecret;
use waxwing_runtime::supervise::Clock;

use super::ports::{Answer, Client, Ports};
use super::rows::{request, session};
use crate::backend::Backend;

#[derive(Clone, Copy)]
pub(super) struct Tenant {
    pub(super) namespace: &'static str,
    /// Is in each name, payload and note that the tenant does not share with the other.
    pub(super) word: &'static str,
    pub(super) address: &'static str,
}

pub(super) const MARKED: Tenant =
    Tenant { namespace: "team-canary", word: "canary", address: "127.77.77.77" };
pub(super) const OTHER: Tenant =
    Tenant { namespace: "team-1", word: "plain", address: "127.0.0.1" };
pub(super) const MONITOR: &str = "an observer of default";
pub(super) const SCRIPT: &str = "return redis.call('publish','room','hello')";

const SECRET: &str = "0123456789abcdef0123456789abcdef";
const ISSUER_SECRET: &str = "the secret of an issuer in the access file";
const ALL_RIGHTS: &str = "--publish * --subscribe * --presence * --lease * --serve *";

/// The ids of a tenant's objects.
pub(super) struct Objects {
    pub(super) session: String,
    pub(super) redis_id: i64,
    pub(super) key_id: String,
    pub(super) message: String,
    /// A job that runs with this ticket.
    pub(super) job: u64,
    pub(super) ticket: String,
    pub(super) batch: u64,
}

/// A tenant at work. Its clients stay connected while this value lives.
pub(super) struct Working {
    pub(super) objects: Objects,
    /// Has all rights, and `admin`.
    pub(super) admin_key: String,
    _clients: (Vec<Vec<Answer>>, Redis, Page),
}

pub(super) struct Site {
    nodes: Vec<(Process, Ports)>,
    /// A key of the other tenant in the access file.
    pub(super) file_key: String,
    folder: TempDir,
    postgres: Postgres,
    _handler: Backend,
}

fn secret() -> ClusterSecret {
    ClusterSecret::new(SECRET.as_bytes()).unwrap()
}

/// The claims of a token with all rights, and these changes.
fn claims(namespace: &str, changes: Value) -> Value {
    let now = Clock::new().unix_ms() / 1_000;
    let mut claims = json!({
        "iss": "shop", "aud": "waxwing", "iat": now, "exp": now + 3_600, "namespace": namespace,
        "publish": ["*"], "subscribe": ["*"], "presence": ["*"], "lease": ["*"], "serve": ["*"],
    });
    cluster_tests::live::merge(&mut claims, changes);
    claims
}

fn token(namespace: &str, changes: Value) -> String {
    sign_token(&secret().app_secret("shop", 1).token_secret(), &claims(namespace, changes))
}

/// The handler fails the joins of `checked`, and repeats the payloads of events in the state.
fn answer(call: &Value) -> (u16, Value) {
    match call["type"].as_str() {
        Some("join") => (500, json!({})),
        Some("live_render") => (200, json!({ "html": call["args"].to_string() })),
        _ => (200, json!({ "state": call["payload"], "response": { "got": call["payload"] } })),
    }
}

impl Site {
    pub(super) async fn start() -> Self {
        let (folder, postgres) = (tempfile::tempdir().unwrap(), Postgres::start().await);
        let secrets = [secret().app_secret("shop", 1).handler_secret()];
        let handler = Backend::start_raw(reserve_tcp(), &secrets, async |call| {
            let (status, body) = answer(&call);
            (status, body.to_string().into_bytes())
        });
        let handler = handler.await;
        let app = format!(
            "[[app]]\nname = 'shop'\nnamespaces = ['default', 'team-*']\n\
             handler = 'http://{}/waxwing'\nrule = [\n\
             {{ pattern = 'room', history = '100 5m' }},\n\
             {{ pattern = 'game', state = true }},\n\
             {{ pattern = 'checked', join = 'handler' }},\n\
             {{ pattern = 'lv:*', join = 'live' }}]\n\
             [[app]]\nname = 'blog'\nnamespaces = ['blog']\n",
            handler.address()
        );
        let issuer = "[[issuer]]\nname = 'login'\nalgorithm = 'HS256'\nsecret_file = 'issuer'\n\
                      audience = 'waxwing'\nnamespaces = ['team-1']\n";
        for (name, text) in
            [("app.toml", &*app), ("access.toml", issuer), ("issuer", ISSUER_SECRET)]
        {
            let path = folder.path().join(name);
            std::fs::write(&path, text).unwrap();
            std::fs::set_permissions(path, std::fs::Permissions::from_mode(0o600)).unwrap();
        }
        let mut site = Self {
            nodes: Vec::new(),
            file_key: String::new(),
            folder,
            postgres,
            _handler: handler,
        };
        site.file_key = site
            .run(&format!("key create --file access.toml -n team-1 --observe {ALL_RIGHTS}"))
            .unwrap();
        let peers = [reserve_tcp(), reserve_tcp()];
        for (name, peer) in ["a", "b"].into_iter().zip(peers) {
            let [grpc, http, web, redis] = [(); 4].map(|()| reserve_tcp());
            let line = format!(
                "start --name {name} --app-file app.toml --access-file access.toml --data-dir {name} \
                 --listen-grpc {grpc} --listen-peer {peer} --listen-http {http} --listen-web {web} \
                 --listen-redis {redis} --join {} --expect 2",
                peers[0]
            );
            let mut command = site.command(&line);
            command
                .env("WAXWING_CLUSTER_SECRET", SECRET)
                .env("WAXWING_DATABASE_URL", site.postgres.url());
            let process = Process::run(command, &site.folder.path().join(format!("{name}.log")));
            site.nodes.push((process.unwrap(), Ports { grpc, http, web, redis }));
        }
        site.operate("wait --members 2 --converged").await;
        for namespace in ["default", "team-*"] {
            site.operate(&format!("namespace create {namespace}")).await;
        }
        site.postgres
            .connect()
            .await
            .run(r#"SELECT waxwing.queue_set('*', 'mail', '{"pull": true, "timeout": 900}')"#)
            .await;
        site
    }

    fn command(&self, line: &str) -> std::process::Command {
        let mut command = cli::waxwing(&Vec::from_iter(line.split(' ')));
        command.current_dir(&self.folder);
        command
    }

    fn run(&self, line: &str) -> Result<String, String> {
        let mut command = self.command(line);
        if let Some((_, ports)) = self.nodes.first() {
            command
                .env("WAXWING_NODE", ports.grpc.to_string())
                .env("WAXWING_KEY", secret().admin_key());
        }
        let output = cli::output(&mut command);
        if output.code == 0 { Ok(output.stdout.trim().to_owned()) } else { Err(output.stderr) }
    }

    /// Repeats a command of the operator until it succeeds, and returns its output.
    async fn operate(&self, line: &str) -> String {
        eventually(line, async || self.run(line)).await
    }

    pub(super) fn client(&self, key: &str) -> Client {
        Client {
            ports: self.nodes[0].1,
            address: OTHER.address,
            key: key.to_owned(),
            namespace: None,
        }
    }

    /// Each kind of credential that is not valid for the marked tenant.
    pub(super) async fn strangers(&self) -> Vec<(&'static str, String)> {
        let key =
            async |flags: &str| self.operate(&format!("key create {flags} {ALL_RIGHTS}")).await;
        let of_issuer = claims(OTHER.namespace, json!({ "iss": "login", "sub": "bob" }));
        vec![
            ("no key", String::new()),
            ("a key of the cluster", key("-n team-1").await),
            ("an observer of the cluster", key("-n team-1 --observe").await),
            ("an observer of the access file", self.file_key.clone()),
            (MONITOR, key("--observe").await),
            ("the key of another app", secret().app_secret("blog", 1).key("blog")),
            ("a user's token", token(OTHER.namespace, json!({ "sub": "bob" }))),
            ("a token without a user", token(OTHER.namespace, json!({}))),
            ("a token of an issuer", sign_token(ISSUER_SECRET, &of_issuer)),
        ]
    }

    fn backend(&self, tenant: &Tenant, node: usize) -> Client {
        let Tenant { namespace, address, .. } = *tenant;
        let key = secret().app_secret("shop", 1).key("shop");
        Client { ports: self.nodes[node].1, address, key, namespace: Some(namespace) }
    }

    /// A request of the tenant's backend, which must succeed.
    async fn request(&self, tenant: &Tenant, line: &str, body: Value) -> Value {
        let backend = self.backend(tenant, 0);
        let answer = backend.http(backend.ports.http, line, &body).await;
        assert!(!answer.is_refused, "{line}: {}", answer.first);
        serde_json::from_str(&answer.first).unwrap_or_default()
    }

    pub(super) async fn use_all(&self, tenant: &Tenant) -> Working {
        let Tenant { namespace, word, .. } = *tenant;
        let post =
            async |path: &str, body| self.request(tenant, &format!("POST {path}"), body).await;
        self.operate(&format!("namespace create {namespace} --sessions 1000")).await;
        let key = self
            .operate(&format!(
                "key create -n {namespace} --note {word} --subscribe {word}:* -o json"
            ))
            .await;
        let key_id =
            serde_json::from_str::<Value>(&key).unwrap()["id"].as_str().unwrap().to_owned();
        let admin_key =
            self.operate(&format!("key create -n {namespace} --admin {ALL_RIGHTS}")).await;
        post("/v1/remove", json!({ "user": format!("{word}-removed"), "topic": word })).await;

        let clients = join_all([0, 1].map(|node| self.connect_clients(tenant, node))).await;
        let backend = self.backend(tenant, 0);
        let mut redis = backend.log_in().await;
        let Reply::Number(redis_id) = redis.call(&[b"CLIENT", b"ID"]).await else {
            panic!("no id")
        };
        for command in
            ["CLIENT SETNAME", "GET", "SENTINEL GET-MASTER-ADDR-BY-NAME", "SSUBSCRIBE", "SUBSCRIBE"]
        {
            let words = Vec::from_iter(command.split(' ').chain([word]).map(str::as_bytes));
            redis.call(&words).await;
        }
        let mut page = Page::connect_over(backend.connect(backend.ports.web).await).await;
        let live = json!({ "name": word, "args": { word: 1 }, "topics": ["room"] });
        let part = token(
            namespace,
            json!({ "sub": "ann", "subscribe": [format!("lv:{word}")], "live": live }),
        );
        assert_eq!(page.join(&part).await, Ok(()));
        let ttl = Some(prost_types::Duration { seconds: 600, nanos: 0 });
        for name in ["lock", word] {
            let lease = request!(AcquireLeaseRequest { name: name, note: word, ttl: ttl });
            let answer = backend
                .grpc("waxwing.v1.Control/AcquireLease", &lease.encode_to_vec(), false)
                .await;
            assert!(!answer.is_refused, "{}", answer.first);
        }

        let message =
            post("/v1/publish", json!([{ "topic": "room", "payload": word, "once": "first" }]))
                .await;
        post(
            "/v1/topics/game/events",
            json!({ "event": word, "payload": { word: 1 }, "once": "first" }),
        )
        .await;
        let job = json!({ "kind": word, "group": word, "payload": word });
        post("/v1/queues/mail/jobs", json!([job, job, job])).await;
        post("/v1/queues/mail/jobs", json!({ "kind": word, "once": "first" })).await;
        post(&format!("/v1/queues/{word}/jobs"), json!({ "kind": word, "after": "1h" })).await;
        let taken = post("/v1/queues/mail/take", json!({ "count": 2 })).await;
        let (running, failed) = (&taken["jobs"][0], &taken["jobs"][1]);
        let failure = json!({ "ticket": failed["ticket"], "status": "failed", "error": word });
        post(&format!("/v1/jobs/{}/finish", failed["id"]), failure).await;
        let batch =
            post("/v1/batches", json!({ "jobs": [{ "queue": "mail", "kind": word }] })).await;
        let watch = format!(
            "CREATE TABLE {word} (id int PRIMARY KEY, note text); \
             SELECT waxwing.watch('{word}', 'room', namespace => '{namespace}'); \
             INSERT INTO {word} VALUES (1, '{word}')"
        );
        self.postgres.connect().await.run(&watch).await;
        self.publish_everywhere(tenant).await;

        let sessions =
            self.operate(&format!("sessions list -n {namespace} --front grpc -o json")).await;
        let text = |value: &Value| value.as_str().unwrap_or_else(|| panic!("{value}")).to_owned();
        let objects = Objects {
            session: text(&serde_json::from_str::<Value>(&sessions).unwrap()["sessions"][0]["id"]),
            redis_id,
            key_id,
            message: text(&message["results"][0]["id"]),
            job: running["id"].as_u64().unwrap(),
            ticket: text(&running["ticket"]),
            batch: batch["id"].as_u64().unwrap(),
        };
        Working { objects, admin_key, _clients: (clients, redis, page) }
    }

    /// A gRPC session, pages of two users, and refused clients.
    async fn connect_clients(&self, tenant: &Tenant, node: usize) -> Vec<Answer> {
        let (Tenant { namespace, word, .. }, backend) = (*tenant, self.backend(tenant, node));
        let names = request!(SubscribeRequest {
            topics: ["room".to_owned(), word.to_owned()],
            patterns: [format!("{word}:*"), format!("[r{word}]oom")]
        });
        let requests = vec![
            Kind::Subscribe(names),
            Kind::Track(request!(TrackRequest {
                topic: "room",
                key: word,
                meta: format!("{word:?}")
            })),
            Kind::JoinGroup(word.to_owned()),
        ];
        let frame = session(word, requests).encode_to_vec();
        let mut clients = vec![backend.grpc("waxwing.v1.Session/Open", &frame, true).await];
        for (user, topic, is_refused) in [
            ("ann", "room", false),
            (word, word, false),
            ("ann", "checked", true),
            ("ann", "lv:x", true),
        ] {
            let key =
                token(namespace, json!({ "sub": user, "info": { "name": word }, "serve": [] }));
            let page = Client { key, ..backend.clone() }.join(topic).await;
            assert_eq!(page.is_refused, is_refused, "{}", page.first);
            clients.push(page);
        }
        let forged = sign_token(
            "a secret that no node has, of enough length",
            &claims(namespace, json!({ "sub": "ann" })),
        );
        clients.push(Client { key: forged, ..backend }.join("room").await);
        clients
    }

    /// Publishes on both nodes, and changes a presence. Returns when all subscribers have that.
    pub(super) async fn publish_everywhere(&self, tenant: &Tenant) {
        let word = tenant.word;
        for node in 0..2 {
            let backend = self.backend(tenant, node);
            for line in [
                format!("PUT /v1/topics/room/presence/{word}/{node}?ttl=5m"),
                format!("POST /v1/topics/{word}/publish?confirm=cluster"),
                "POST /v1/topics/room/publish?confirm=cluster".to_owned(),
            ] {
                let body = json!({ word: Clock::new().unix_ms() });
                let answer = backend.http(backend.ports.http, &line, &body).await;
                assert!(!answer.is_refused, "{line}: {}", answer.first);
            }
            backend.log_in().await.call(&[b"SPUBLISH", b"room", word.as_bytes()]).await;
        }
    }

    /// Stops the node that `client` calls.
    pub(super) async fn stop(&self) {
        self.operate("leave a").await;
    }
}
