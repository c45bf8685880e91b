//! One request for each call of the node. A request has the names that both tenants use, or the
//! ids of the marked tenant's objects.

use prost::Message;
use serde_json::{Value, json};
use waxwing_proto::v1;
use waxwing_proto::v1::request::Kind;

use super::tenants::{MARKED, Objects, SCRIPT};

#[derive(Debug, Clone)]
pub(super) enum Call {
    Grpc(Vec<u8>),
    Http {
        line: String,
        body: Value,
    },
    Redis(Vec<String>),
    /// A page joins this topic.
    Join(&'static str),
}

#[derive(Debug, Clone)]
pub(super) struct Row {
    /// The call as the node lists it.
    pub(super) name: String,
    pub(super) call: Call,
    /// Whether the answer continues until the node stops.
    pub(super) is_stream: bool,
    /// Whether the request itself names the namespace, apart from its header.
    pub(super) has_field: bool,
    /// Whether the call changes nothing, and shows a marker to the marked tenant's operator.
    pub(super) shows_tenant: bool,
}

impl Row {
    fn new(name: String, call: Call) -> Self {
        let request = match &call {
            Call::Grpc(message) => String::from_utf8_lossy(message).into_owned(),
            other => format!("{other:?}"),
        };
        let has_field = request.contains(MARKED.namespace);
        Self { name, call, is_stream: false, has_field, shows_tenant: false }
    }

    fn stream(self) -> Self {
        Self { is_stream: true, ..self }
    }

    fn shows(self) -> Self {
        Self { shows_tenant: true, ..self }
    }
}

/// `namespace` fills the fields that name one. It may be empty.
pub(super) fn all(objects: &Objects, namespace: &str) -> Vec<Row> {
    let pages = vec![Row::new("phx_join".to_owned(), Call::Join("room")).stream()];
    [grpc(objects, namespace), http(objects, namespace), redis(objects), pages].concat()
}

/// The first frame of a session that makes these requests.
pub(super) fn session(client: &str, requests: Vec<Kind>) -> v1::ClientFrame {
    let hello = Kind::Hello(v1::Hello { client: client.to_owned(), ..Default::default() });
    let request = |(id, kind)| v1::Request { id, kind: Some(kind), prefetch: 0 };
    v1::ClientFrame {
        requests: (0..).zip([hello].into_iter().chain(requests)).map(request).collect(),
    }
}

/// A request with these fields, and default values in the others.
macro_rules! request {
    ($type:ident { $($field:ident: $value:expr),* }) => {{
        #[allow(clippy::needless_update, clippy::useless_conversion, reason = "depends on the row")]
        let request = v1::$type { $($field: $value.into(),)* ..Default::default() };
        request
    }};
}
pub(super) use request;

fn grpc(objects: &Objects, namespace: &str) -> Vec<Row> {
    #[expect(clippy::needless_pass_by_value, reason = "keeps the rows short")]
    fn row(method: &str, request: impl Message) -> Row {
        let package = if method.starts_with("grpc.") { "" } else { "waxwing.v1." };
        Row::new(format!("{package}{method}"), Call::Grpc(request.encode_to_vec()))
    }
    let Objects { session: id, key_id, .. } = objects;
    let name = if namespace.is_empty() { "team-*" } else { namespace };
    let ttl = Some(prost_types::Duration { seconds: 60, nanos: 0 });
    let everything = request!(SubscribeRequest { patterns: ["*".to_owned()] });
    let room = request!(SubscribeRequest {
        topics: ["room".to_owned()],
        since: [("room".to_owned(), "5m".to_owned())]
    });
    let requests = vec![
        Kind::Subscribe(room.clone()),
        Kind::Subscribe(everything.clone()),
        Kind::Watch(request!(WatchRequest { topic: "room" })),
        Kind::JoinGroup("workers".to_owned()),
    ];
    vec![
        row("Session/Open", session("a stranger", requests)).stream(),
        row(
            "PubSub/Publish",
            request!(PublishRequest { topic: "room", text: "hello", once: "first" }),
        ),
        row("PubSub/Subscribe", room).stream(),
        row("PubSub/Subscribe", everything).stream(),
        row("PubSub/History", request!(HistoryRequest { topic: "room" })).shows(),
        row("PubSub/DeleteHistory", request!(DeleteHistoryRequest { topic: "room" })),
        row("PubSub/DeleteHistory", request!(DeleteHistoryRequest { user: "ann" })),
        row("Presence/List", request!(ListRequest { topic: "room" })).shows(),
        row("Presence/Count", request!(CountRequest { topic: "room" })),
        row("Presence/Watch", request!(WatchRequest { topic: "room" })).stream().shows(),
        row("Admin/Status", ()).shows(),
        row("Admin/Members", ()),
        row("Admin/Join", request!(JoinRequest { seeds: ["127.0.0.1:1".to_owned()] })),
        row("Admin/Drain", ()),
        row("Admin/Rebalance", ()),
        row("Admin/Leave", ()),
        row("Admin/ListSessions", ()).shows(),
        row("Admin/DescribeSession", request!(DescribeSessionRequest { id: id })).shows(),
        row("Admin/KillSession", request!(KillSessionRequest { id: id })),
        row("Admin/ListTopics", ()).shows(),
        row("Admin/DescribeTopic", request!(DescribeTopicRequest { topic: "room" })).shows(),
        row("Admin/SetLogLevel", request!(SetLogLevelRequest { level: "info" })),
        row("Admin/WatchCluster", request!(WatchClusterRequest { namespace: namespace }))
            .stream()
            .shows(),
        row(
            "Admin/Why",
            request!(WhyRequest {
                about: "ann",
                topic: "room",
                namespace: namespace,
                follow: true
            }),
        )
        .shows(),
        row("Admin/Why", request!(WhyRequest { about: id, namespace: namespace })).shows(),
        row("Admin/Why", request!(WhyRequest { about: "room", namespace: namespace })).shows(),
        row("Admin/Usage", request!(UsageRequest { namespace: namespace })).shows(),
        row("Control/AcquireLease", request!(AcquireLeaseRequest { name: "lock", ttl: ttl })),
        row("Control/RenewLease", request!(RenewLeaseRequest { name: "lock", owner: vec![1; 16] })),
        row(
            "Control/ReleaseLease",
            request!(ReleaseLeaseRequest { name: "lock", owner: vec![1; 16] }),
        ),
        row("Control/ListLeases", ()).shows(),
        row("Control/WatchLeases", ()).stream().shows(),
        row("Control/RemoveUser", request!(RemoveUserRequest { user: "ann" })),
        row(
            "Control/DisconnectUser",
            request!(DisconnectUserRequest { user: "ann", namespace: namespace }),
        ),
        row("Control/CreateNamespace", request!(CreateNamespaceRequest { name: name })),
        row("Control/UpdateNamespace", request!(UpdateNamespaceRequest { name: name })),
        row(
            "Control/DeleteNamespace",
            request!(DeleteNamespaceRequest { name: name, contents: true }),
        ),
        row("Control/GetNamespace", request!(GetNamespaceRequest { name: name })),
        row("Control/ListNamespaces", ()).shows(),
        row(
            "Control/SetTopicRule",
            request!(SetTopicRuleRequest { namespace: name, remove: true }),
        ),
        row(
            "Control/CreateKey",
            request!(CreateKeyRequest {
                namespace: namespace,
                rights: request!(Rights { admin: true })
            }),
        ),
        row("Control/RevokeKey", request!(RevokeKeyRequest { id: key_id })),
        row("Control/ListKeys", request!(ListKeysRequest { namespace: namespace })).shows(),
        row("Control/InitControl", ()),
        row("Control/ControlStatus", ()),
        row("Control/BackupControl", ()),
        row("Control/RestoreControl", ()),
        row("Control/ListAudit", ()).shows(),
        row("grpc.health.v1.Health/Check", ()),
        row("grpc.health.v1.Health/Watch", ()).stream(),
        row("grpc.reflection.v1.ServerReflection/ServerReflectionInfo", ()),
    ]
}

fn http(objects: &Objects, namespace: &str) -> Vec<Row> {
    let Objects { session, message, job, ticket, batch, .. } = objects;
    // A route may be followed by the topic for `{topic}`, and by a query.
    let row = |route: &str, body: Value| {
        let (name, query) = route.split_at(route.find('?').unwrap_or(route.len()));
        let topic =
            if name.ends_with("events") || name.ends_with("state") { "game" } else { "room" };
        let id = match name {
            _ if name.contains("/jobs/") => job.to_string(),
            _ if name.contains("/batches/") => batch.to_string(),
            _ => message.clone(),
        };
        let line = [("{topic}", topic), ("{queue}", "mail"), ("{key}", "ann"), ("{id}", &id)]
            .into_iter()
            .fold(name.to_owned(), |line, (from, to)| line.replace(from, to));
        let query = query.replace("namespace=", &format!("namespace={namespace}"));
        Row::new(name.to_owned(), Call::Http { line: line + &query, body })
    };
    let get = |path: &str| row(&format!("GET {path}"), Value::Null);
    let delete = |path: &str| row(&format!("DELETE {path}"), Value::Null);
    let post = |path: &str, body| row(&format!("POST {path}"), body);
    let jobs = json!({ "jobs": [{ "queue": "mail", "kind": "k" }] });
    vec![
        get("/"),
        get("/healthz"),
        get("/readyz"),
        get("/v1/openapi.yaml"),
        get("/metrics").shows(),
        get("/status").shows(),
        get("/status/cluster?namespace=").shows(),
        get("/status/cluster?namespace=").stream(),
        get("/status/usage?namespace=").shows(),
        get("/status/why?about=ann&topic=room&namespace=").shows(),
        get(&format!("/status/why?about={session}&namespace=")).shows(),
        get("/status/jobs?namespace=").shows(),
        get("/status/jobs/search?queue=mail&namespace=").shows(),
        post("/status/test", json!({ "topic": "room" })),
        post("/status/follow", json!({ "topic": "room", "namespace": namespace })),
        post("/status/disconnect", json!({ "session": session })),
        post("/status/retry", json!({ "namespace": namespace, "id": job })),
        post(
            "/status/jobs/change",
            json!({ "namespace": namespace, "action": "delete", "filter": {} }),
        ),
        get("/v1/events?topic=room&since=5m").stream(),
        post("/v1/topics/{topic}/publish", json!("hello")),
        post("/v1/publish", json!([{ "topic": "room", "payload": "hello", "once": "first" }])),
        get("/v1/topics/{topic}/history").shows(),
        delete("/v1/topics/{topic}/history/{id}"),
        delete("/v1/topics/{topic}/history"),
        delete("/v1/history?user=ann"),
        get("/v1/topics/{topic}/presence").shows(),
        get("/v1/topics/{topic}/presence").stream(),
        get("/v1/topics/{topic}/presence/count"),
        row("PUT /v1/topics/{topic}/presence/{key}/{id}", json!({})),
        delete("/v1/topics/{topic}/presence/{key}/{id}"),
        post("/v1/remove", json!({ "user": "ann" })),
        post("/v1/topics/{topic}/events", json!({ "event": "move", "once": "first" })),
        get("/v1/topics/{topic}/state").shows(),
        delete("/v1/topics/{topic}/state"),
        post("/v1/queues/{queue}/jobs", json!({ "kind": "k", "once": "first" })),
        post("/v1/queues/{queue}/take", json!({ "count": 10 })),
        post("/v1/work", json!({ "count": 10, "running": [{ "id": job, "ticket": ticket }] })),
        get("/v1/jobs/{id}").shows(),
        post("/v1/jobs/{id}/retry", Value::Null),
        post("/v1/jobs/{id}/extend", json!({ "ticket": ticket })),
        post("/v1/jobs/{id}/progress", json!({ "progress": 50 })),
        post("/v1/jobs/{id}/finish", json!({ "ticket": ticket, "status": "done" })),
        delete("/v1/jobs/{id}"),
        post("/v1/batches", jobs.clone()),
        get("/v1/batches/{id}"),
        post("/v1/batches/{id}/jobs", jobs),
    ]
}

fn redis(objects: &Objects) -> Vec<Row> {
    // `|` joins a command and its subcommand, and `~` stands for a space inside an argument.
    let row = |line: &str| {
        let name = line.split(' ').next().unwrap().to_owned();
        let words = line.split([' ', '|']).map(|word| word.replace('~', " "));
        Row::new(name, Call::Redis(words.collect()))
    };
    let Objects { redis_id, .. } = objects;
    let script = SCRIPT.replace(' ', "~");
    let sha = "0".repeat(40);
    let plain = format!(
        "asking, auth wrong, client|getname, client|help, client|id, client|info, \
         client|kill id {redis_id}, client|no-evict on, client|no-touch on, client|reply on, \
         client|setinfo lib-name x, client|setname x, cluster|help, cluster|info, \
         cluster|keyslot room, cluster|myid, cluster|nodes, cluster|shards, cluster|slots, \
         command|count, command|docs, command|help, command|info, command|list, config|get *, \
         config|help, dbsize, debug|help, debug|log x, discard, echo x, eval {script} 0, \
         evalsha {sha} 0, exec, flushall, flushdb, function|flush, hello 2, info everything, multi, \
         ping, publish room hello, pubsub|help, pubsub|numpat, pubsub|numsub room, \
         pubsub|shardnumsub room, punsubscribe, quit, readonly, readwrite, reset, role, \
         script|exists {sha}, script|flush, script|help, script|load {script}, select 0, \
         sentinel|get-master-addr-by-name mymaster, sentinel|help, sentinel|master mymaster, \
         sentinel|replicas mymaster, sentinel|sentinels mymaster, sentinel|slaves mymaster, \
         spublish room hello, sunsubscribe, time, unsubscribe, unwatch, watch room"
    );
    let by_id = format!("client|list id {redis_id}");
    let showing =
        ["client|list", &by_id, "pubsub|channels", "pubsub|shardchannels", "sentinel|masters"];
    let streams = ["subscribe room", "psubscribe *", "ssubscribe room"];
    (plain.split(", ").map(row))
        .chain(showing.map(|line| row(line).shows()))
        .chain(streams.map(|line| row(line).stream()))
        .collect()
}
