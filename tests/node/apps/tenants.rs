//! Tests of what keeps two customers of one app apart: their quotas, and the operator's commands.

use cluster_tests::cli;
use cluster_tests::grpc::to;
use cluster_tests::http::exchange;
use cluster_tests::wait::{eventually, until, within};
use cluster_tests::websocket::{UPGRADE, WebSocket};
use futures_util::StreamExt as _;
use serde_json::{Value, json};
use tokio::net::TcpStream;
use waxwing_proto::v1;
use waxwing_proto::v1::session_client::SessionClient;

use super::{AppNode, key, secret};

const FILE: &[u8] = b"\
[[app]]
name = \"shop\"
namespaces = [\"default\", \"team-*\"]
publish_rate = 1
payload = 20

[[app.tenant]]
name = \"team-big\"
publish_rate = \"unlimited\"
";

impl AppNode {
    /// A page of the user that has joined `board`.
    async fn page(&self, user: &str, namespace: &str) -> WebSocket {
        let create = ["token", "create", "--subject", user, "--subscribe", "*", "-n", namespace];
        let mut command = cli::waxwing(&create);
        let token = cli::output(command.env("WAXWING_APP", self.variable("shop"))).expect_code(0);
        let io = TcpStream::connect(self.web).await.unwrap();
        let path = "/socket/websocket?vsn=2.0.0";
        let (_, mut socket) = WebSocket::request(io, path, UPGRADE).await.unwrap();
        let payload = json!({ "access_token": token.stdout.trim(), "watch": "none" });
        socket.send([json!(["1", "1", "board", "phx_join", payload]).to_string()]).await.unwrap();
        let reply = within("the node replies", socket.text()).await.unwrap();
        assert!(reply.contains(r#""ok""#), "{reply}");
        socket
    }

    fn operate(&self, args: &[&str]) -> cli::Output {
        self.run(&secret().admin_key(), args)
    }

    /// Publishes one message for each key. Returns `new`, `repeated` or the error's code for each.
    async fn publish_keys(&self, namespace: &str, keys: &[&str]) -> Vec<String> {
        let items = keys.iter().map(|key| json!({"topic": "board", "payload": key, "once": key}));
        let headers = format!(
            "authorization: Bearer {}\r\nwaxwing-namespace: {namespace}\r\n\
             content-type: application/json\r\n",
            key("shop", 1)
        );
        let body = Value::from_iter(items).to_string();
        let (_, response) = exchange(self.http, "POST /v1/publish", &headers, &body).await;
        let answer: Value =
            serde_json::from_str(response.split_once("\r\n\r\n").unwrap().1).unwrap();
        let word = |result: &Value| match result["repeated"].as_bool() {
            Some(is_repeated) => if is_repeated { "repeated" } else { "new" }.to_owned(),
            None => result["error"]["code"].as_str().unwrap().to_owned(),
        };
        answer["results"].as_array().unwrap().iter().map(word).collect()
    }
}

#[tokio::test]
async fn rate_accepts_complete_request_and_skips_repeats() {
    let node = AppNode::start(FILE).await;
    // These messages use the rate of several minutes.
    let keys: Vec<_> = (0..300).map(|number| number.to_string()).collect();
    let keys: Vec<_> = keys.iter().map(String::as_str).collect();
    assert_eq!(node.publish_keys("team-1", &keys).await, ["new"; 300]);
    assert_eq!(node.publish_keys("team-1", &keys).await, ["repeated"; 300]);
    let refused = "namespace_publish_rate";
    assert_eq!(node.publish_keys("team-1", &["a", "7", "b"]).await, [refused, "repeated", refused]);
}

#[tokio::test]
async fn rate_accepts_keyed_publishes_of_one_read() {
    let node = AppNode::start(FILE).await;
    let hello = v1::request::Kind::Hello(v1::Hello::default());
    let publishes = (1..=20).map(|number| {
        let (once, confirm) = (number.to_string(), v1::Confirm::Node.into());
        let publish = v1::PublishRequest { once, confirm, ..to("board", "x") };
        v1::Request { id: number, kind: Some(v1::request::Kind::Publish(publish)), prefetch: 0 }
    });
    let requests =
        [v1::Request { id: 0, kind: Some(hello), prefetch: 0 }].into_iter().chain(publishes);
    let frame = v1::ClientFrame { requests: requests.collect() };
    let mut request = tonic::Request::new(futures_util::stream::iter([frame]));
    let authorization = format!("Bearer {}", key("shop", 1)).parse().unwrap();
    request.metadata_mut().insert("authorization", authorization);
    let mut client = SessionClient::connect(format!("http://{}", node.grpc)).await.unwrap();
    let frames = client.open(request).await.unwrap().into_inner().collect::<Vec<_>>();
    let events = format!("{:?}", within("the stream ends", frames).await);
    assert_eq!(events.matches("repeated: false").count(), 20, "{events}");
}

#[tokio::test]
async fn tenant_replaces_only_the_limits_that_it_names() {
    let node = AppNode::start(FILE).await;
    for (tenant, expected) in [("team-1", "namespace_publish_rate"), ("team-big", "new")] {
        let keys: Vec<_> = (0..100).map(|number| number.to_string()).collect();
        node.publish_keys(tenant, &keys.iter().map(String::as_str).collect::<Vec<_>>()).await;
        assert_eq!(node.publish_keys(tenant, &["next"]).await, [expected]);
    }
    assert_eq!(node.publish_keys("team-big", &[&"x".repeat(21)]).await, ["payload_too_large"]);
}

#[tokio::test]
async fn disconnect_reports_what_it_has_done() {
    let node = AppNode::start(FILE).await;
    let _pages = [node.page("ann", "team-7").await, node.page("ann", "team-7").await];
    let notice = eventually("the Raft group stores it", async || {
        let output = node.operate(&["disconnect", "ann"]);
        if output.code == 0 { Ok(output.stderr) } else { Err(output.stderr) }
    });
    let notice = notice.await;
    for part in ["ann had no session in the namespace default", "waxwing -n team-7 disconnect ann"]
    {
        assert!(notice.contains(part), "{notice}");
    }
    node.operate(&["disconnect", "ann", "-n", "taem-7"]).expect_error(1, "check the spelling");
    let done = node.operate(&["disconnect", "ann", "-n", "team-7", "-o", "json"]).expect_code(0);
    let done: Value = serde_json::from_str(&done.stdout).unwrap();
    let expected =
        json!({"namespace": "team-7", "sessions": 2, "elsewhere": [], "unconfirmed": []});
    assert_eq!(done, expected);
    node.operate(&["namespace", "delete", "team-7"]).expect_error(1, "belongs to an app");
}

#[tokio::test]
async fn why_mixes_no_tenants() {
    let node = AppNode::start(FILE).await;
    let _pages = [node.page("ann", "team-acme").await, node.page("bob", "team-globex").await];
    let why = |args: &[&str]| node.operate(&[&["why"], args].concat()).expect_code(0).stdout;
    for args in [&["ann", "board"][..], &["ann", "board", "-o", "json"], &["ann"]] {
        assert!(why(args).contains("team-acme") && !why(args).contains("globex"), "{}", why(args));
    }
    let named = why(&["ann", "-n", "team-acme"]);
    assert!(named.contains("waxwing -n team-acme why ann TOPIC"), "{named}");

    let _namesake = node.page("ann", "team-globex").await;
    for (args, step) in [(&["ann", "board"][..], "why ann board"), (&["board"], "why board")] {
        let step = format!("Ask about one of them: waxwing -n team-acme {step}");
        until("it asks for one tenant", async || why(args).lines().nth(1) == Some(&step)).await;
    }
}
