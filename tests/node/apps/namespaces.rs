//! Each port uses the namespace and the `waxwing-*` headers of a request, or refuses the request.

use cluster_tests::browser::sign_token;
use cluster_tests::grpc::{code, to};
use cluster_tests::http::exchange;
use cluster_tests::redis::Redis;
use cluster_tests::sse::EventSource;
use cluster_tests::wait::{until, within};
use cluster_tests::websocket::{UPGRADE, WebSocket};
use futures_util::future::join_all;
use serde_json::{Value, json};
use tokio::net::TcpStream;
use tonic::transport::Channel;
use waxwing_proto::v1;
use waxwing_proto::v1::control_client::ControlClient;
use waxwing_proto::v1::pub_sub_client::PubSubClient;
use waxwing_runtime::supervise::Clock;

use super::{AppNode, key, secret};

const FILE: &[u8] = b"[[app]]\nname = \"shop\"\nnamespaces = [\"default\", \"t-*\"]\n";
const TENANT: &str = "waxwing-namespace: t-1\r\n";
const PUBLISH: &str = "POST /v1/topics/room/publish";
const BROADCAST: &str = r#"{"messages":[{"topic":"room","event":"e","payload":1}]}"#;

#[derive(Debug, Clone, Copy)]
enum Port {
    Grpc,
    Http,
    Web,
    /// A join with a credential of its own, on a WebSocket.
    Join,
}
use Port::{Grpc, Http, Join, Web};

fn call<T>(message: T, key: &str, headers: &'static str) -> tonic::Request<T> {
    let mut request = tonic::Request::new(message);
    request.metadata_mut().insert("authorization", format!("Bearer {key}").parse().unwrap());
    for (name, value) in headers.lines().filter_map(|line| line.split_once(": ")) {
        request.metadata_mut().append(name, value.parse().unwrap());
    }
    request
}

fn body_of(response: &str) -> Value {
    serde_json::from_str(response.split_once("\r\n\r\n").unwrap().1).unwrap()
}

impl AppNode {
    async fn channel(&self) -> Channel {
        Channel::from_shared(format!("http://{}", self.grpc)).unwrap().connect().await.unwrap()
    }

    /// Sends a request with the app's key. Returns the response, or the code of a gRPC error.
    async fn send(&self, port: Port, line: &str, headers: &'static str, body: &str) -> String {
        let key = key("shop", 1);
        let all =
            format!("authorization: Bearer {key}\r\ncontent-type: application/json\r\n{headers}");
        match port {
            Http => exchange(self.http, line, &all, body).await.1,
            Web => exchange(self.web, line, &all, body).await.1,
            Grpc => {
                let mut client = PubSubClient::new(self.channel().await);
                let published = client.publish(call(to("room", body), &key, headers)).await;
                published.err().map(|status| code(&status)).unwrap_or_default()
            }
            Join => {
                let (io, headers) =
                    (TcpStream::connect(self.web).await.unwrap(), format!("{UPGRADE}{headers}"));
                let (head, mut socket) = WebSocket::request(io, line, &headers).await.unwrap();
                if !head.contains(" 101 ") {
                    // Without an upgrade, the helper for HTTP reads the refusal.
                    return exchange(self.web, &format!("GET {line}"), &headers, "").await.1;
                }
                let join = json!(["1", "1", "room", "phx_join", { "access_token": key }]);
                socket.send([join.to_string()]).await.unwrap();
                within("the node replies", socket.text()).await.unwrap()
            }
        }
    }

    async fn follow(&self, query: &str, headers: &str) -> EventSource {
        let path = format!("/v1/events?topic=room&apikey={}{query}", key("shop", 1));
        EventSource::open(self.web, &path, headers).await
    }
}

#[tokio::test]
async fn no_route_ignores_a_namespace_or_header() {
    let node = &AppNode::start(FILE).await;
    let of_both_ports = [
        PUBLISH,
        "GET /v1/topics/a/presence",
        "GET /v1/topics/a/presence/count",
        "PUT /v1/topics/a/presence/k/i",
        "DELETE /v1/topics/a/presence/k/i",
        "GET /v1/topics/a/history",
        "DELETE /v1/topics/a/history",
        "DELETE /v1/history?user=ann",
    ];
    let others = [
        (Grpc, ""),
        (Http, "POST /v1/publish"),
        (Http, "POST /v1/remove"),
        (Http, "POST /v1/topics/a/events"),
        (Http, "DELETE /v1/topics/a/state"),
        (Http, "POST /v1/queues/q/jobs"),
        (Http, "POST /v1/queues/q/take"),
        (Http, "DELETE /v1/jobs/1"),
        (Http, "POST /status/test"),
        (Web, "GET /v1/events?topic=a"),
        (Web, "POST /api/broadcast"),
        (Web, "POST /api/broadcast/a/events/e"),
        (Join, "/socket/websocket?vsn=2.0.0"),
    ];
    let routes = of_both_ports.into_iter().flat_map(|line| [(Http, line), (Web, line)]);
    let mut checks = Vec::new();
    for (port, route) in routes.chain(others) {
        for (headers, query, expected) in [
            ("waxwing-namespace: blog\r\n", "", "other_namespace"),
            ("", "namespace=blog", "other_namespace"),
            (TENANT, "namespace=t-2", "bad_namespace"),
            ("waxwing-namespace: t-1, t-2\r\n", "", "bad_namespace"),
            ("waxwing-namespace: t-1\r\nwaxwing-namespace: t-2\r\n", "", "bad_header"),
            ("waxwing-tenant: t-1\r\n", "", "bad_header"),
            ("waxwing-event: e\r\n", "", if route == PUBLISH { "200 OK" } else { "bad_header" }),
        ] {
            if matches!(port, Grpc) && !query.is_empty() {
                continue;
            }
            let line = format!("{route}{}{query}", if route.contains('?') { '&' } else { '?' });
            checks.push(async move {
                let response = node.send(port, &line, headers, "").await;
                assert!(response.contains(expected), "{port:?} {line} {headers}{response}");
            });
        }
    }
    // The port for browsers delays each refusal.
    join_all(checks).await;
}

#[tokio::test]
async fn message_reaches_only_the_named_namespace() {
    let node = AppNode::start(FILE).await;
    let mut default = node.follow("", "").await;
    let mut tenants = [node.follow("", TENANT).await, node.follow("&namespace=t-1", "").await];
    let in_message = BROADCAST.replace(r#""topic""#, r#""namespace":"t-1","topic""#);
    let in_batch = BROADCAST.replacen('{', r#"{"namespace":"t-1","#, 1);
    for (port, line, headers, body, refusal) in [
        (Grpc, "", TENANT, "1", None),
        (Http, PUBLISH, TENANT, "1", None),
        (Http, "POST /v1/publish", TENANT, r#"[{"topic":"room","payload":"1"}]"#, None),
        (Http, "POST /v1/publish", "", r#"[{"topic":"room","namespace":"t-1"}]"#, Some("bad_json")),
        (Web, PUBLISH, TENANT, "1", None),
        (Web, "POST /api/broadcast/room/events/e", TENANT, "1", None),
        (Web, "POST /api/broadcast?namespace=t-1", "", BROADCAST, None),
        (Web, "POST /api/broadcast", TENANT, &in_message, None),
        (Web, "POST /api/broadcast", "", &in_message, Some("bad_namespace")),
        (Web, "POST /api/broadcast", "", &in_batch, Some("bad_namespace")),
    ] {
        let response = node.send(port, line, headers, body).await;
        if let Some(code) = refusal {
            assert!(response.contains(code), "{line} {body}: {response}");
            continue;
        }
        for tenant in &mut tenants {
            let (_, data) = within("the tenant receives the message", tenant.next()).await.unwrap();
            assert_eq!(data, "1", "{line}: {response}");
        }
    }
    let mut redis = Redis::open(node.redis).await.unwrap();
    assert_eq!(redis.first_line(&["AUTH", "t-1", &key("shop", 1)]).await, "+OK");
    assert!(redis.first_line(&["AUTH", "t-2", &key("shop", 1)]).await.starts_with("-ERR"));
    assert_eq!(redis.first_line(&["PUBLISH", "room", "1"]).await, ":2");
    node.send(Http, PUBLISH, "", "first").await;
    assert_eq!(within("a message arrives", default.next()).await.unwrap().1, "first");
}

#[tokio::test]
async fn long_polling_keeps_its_first_namespace() {
    let node = AppNode::start(FILE).await;
    let opened = body_of(&node.send(Web, "GET /longpoll?vsn=2.0.0", TENANT, "").await);
    let line = format!("POST /longpoll?token={}", opened["token"].as_str().unwrap());
    let join = r#"["1","1","room","phx_join",{}]"#;
    for (headers, status) in [("waxwing-namespace: t-2\r\n", 403), (TENANT, 200)] {
        assert_eq!(body_of(&node.send(Web, &line, headers, join).await)["status"], status);
    }
    let line = format!("{PUBLISH}?confirm=cluster");
    until("the client has joined the tenant's topic", async || {
        body_of(&node.send(Http, &line, TENANT, "").await)["subscriptions"] == 1
    })
    .await;
}

#[tokio::test]
async fn operator_deletes_messages_of_a_tenants_user() {
    let file = [FILE, b"[[app.rule]]\npattern = \"room\"\nhistory = \"10 5m\"\n"].concat();
    let node = AppNode::start(&file).await;
    let now = Clock::new().unix_ms() / 1_000;
    for namespace in ["t-1", "t-2"] {
        let claims = json!({"iss": "shop", "aud": "waxwing", "sub": "ann", "iat": now,
            "exp": now + 600, "namespace": namespace, "publish": ["room"]});
        let token = sign_token(&secret().app_secret("shop", 1).token_secret(), &claims);
        let headers =
            format!("authorization: Bearer {token}\r\ncontent-type: application/json\r\n");
        let line = "POST /api/broadcast/room/events/e";
        assert_eq!(exchange(node.web, line, &headers, "1").await.0, 202);
    }
    let delete = ["history", "delete", "--user", "ann", "-n", "t-1"];
    assert_eq!(
        node.run(&secret().admin_key(), &delete).stderr,
        "deleted 1 message
"
    );
    for (namespace, kept) in [("t-1", 0), ("t-2", 1)] {
        let (_, page) =
            node.call(&key("shop", 1), namespace, "GET /v1/topics/room/history", "").await;
        assert_eq!(body_of(&page)["messages"].as_array().unwrap().len(), kept, "{page}");
    }
}

#[tokio::test]
async fn operator_stays_in_the_named_namespace() {
    let (node, admin) = (AppNode::start(FILE).await, secret().admin_key());
    let _streams = [node.follow("", "").await, node.follow("", TENANT).await];
    let run = |line: &str| node.run(&admin, &line.split(' ').collect::<Vec<_>>());
    let listed = run("sessions list -n t-1 -o json").json();
    assert_eq!(listed["total"], 1);
    let session = listed["sessions"][0]["id"].as_str().unwrap();

    until("the Raft group stores it", async || run("namespace create t-1").code == 0).await;
    assert!(!run("namespace list -n t-2").expect_code(0).stdout.contains("t-1"));
    let mut control = ControlClient::new(node.channel().await);
    let rights = Some(v1::Rights { observe: true, ..Default::default() });
    let create = call(v1::CreateKeyRequest { rights, ..Default::default() }, &admin, TENANT);
    let created = control.create_key(create).await.unwrap().into_inner().key.unwrap();
    assert_eq!(created.namespace, "t-1");
    for line in [
        &format!("sessions kill {session}"),
        &format!("key revoke {}", created.id),
        "namespace update t-1 --sessions 1",
        "namespace rule t-1 room --join off",
        "namespace delete t-1 --yes",
    ] {
        run(&format!("{line} -n t-2")).expect_error(1, "also names t-1");
    }
    run(&format!("sessions info {session} -n t-2")).expect_error(1, "no session has");

    let (why, end) =
        (format!("GET /status/why?about={session}"), json!({ "session": session }).to_string());
    for (namespace, line, body, expected) in [
        ("t-2", "GET /status/cluster?namespace=t-1", "", "bad_namespace"),
        ("t-2", "GET /status/jobs?namespace=t-1", "", "bad_namespace"),
        ("t-2", "POST /status/follow", r#"{"namespace":"t-1","topic":"a"}"#, "bad_namespace"),
        ("t-2", "POST /status/retry", r#"{"namespace":"t-1","id":1}"#, "bad_namespace"),
        ("t-2", &why, "", r#""clients":[]"#),
        ("t-1", &why, "", r#""clients":[{"#),
        ("t-2", "POST /status/disconnect", &end, "404 Not Found"),
        ("t-1", "POST /status/disconnect", &end, "200 OK"),
    ] {
        let headers = format!(
            "authorization: Bearer {admin}\r\ncontent-type: application/json\r\nwaxwing-namespace: {namespace}\r\n"
        );
        let (_, response) = exchange(node.http, line, &headers, body).await;
        assert!(response.contains(expected), "{namespace} {line}: {response}");
    }
}
