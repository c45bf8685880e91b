//! Tests of the processor time that the status attributes to namespaces.

use cluster_tests::browser::Browser;
use cluster_tests::caller::{Action, Caller};
use cluster_tests::grpc::Session;
use cluster_tests::in_process::TestNode;
use cluster_tests::wait::{eventually, until};
use waxwing_proto::v1;

use super::{ALL, Keys};

const NAMESPACES: [&str; 5] = ["calls", "http", "redis", "session", "web"];

/// A namespace is in the status only if the tasks of its clients are in its run queue.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn each_front_runs_in_its_namespace() {
    let mut keys = Keys::default();
    let [calls, http, redis, session, web] = NAMESPACES.map(|name| keys.add(name, ALL));
    let mut config = keys.config("a");
    config.listen.web = Some("127.0.0.1:0".parse().unwrap());
    let node = TestNode::ready(config).await;
    let [calls, http, redis, session] =
        [calls, http, redis, session].map(|it| Caller::with_key(&it));
    let mut session = Session::open(&session, &node, v1::Hello::default()).await.unwrap();
    let mut browser = Browser::connect(&node, &format!("token={web}")).await;
    // Authentication counts for a namespace too, so wait for a period after that of the set-up.
    let has_load = || node.supervisor().load().iter().any(|load| load.namespace.is_some());
    until("the first period ends", async || has_load()).await;
    until("the namespaces are idle", async || !has_load()).await;
    eventually("all namespaces have load", async || {
        calls.run_calls(&node, Action::Publish("room")).await;
        http.run_http(&node, Action::Watch("room")).await;
        redis.run_redis(&node, Action::Subscribe("room")).await;
        session.run(Action::Publish("room")).await.unwrap();
        browser.send_heartbeat("1", 0).await;
        browser.expect_heartbeat("1").await;
        let load = node.supervisor().load().into_iter();
        let mut names = Vec::from_iter(load.filter_map(|load| Some(load.namespace?.to_string())));
        names.sort();
        if names == NAMESPACES { Ok(()) } else { Err(format!("{names:?}")) }
    })
    .await;
}
