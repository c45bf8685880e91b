//! Tests of keys, tokens, rights and quotas.

mod cluster_keys;
mod groups;
mod handlers;
mod history_events;
mod load;
mod login_services;
mod namespaces;
mod quotas;
mod redis;
mod removal;
pub(crate) mod renewal;
mod revocation;
pub(crate) mod tokens;
mod topic_rules;
mod unauthenticated;
mod unknown_rules;

use std::collections::BTreeMap;
use std::sync::Arc;

use cluster_tests::caller::{Action, Caller};
use cluster_tests::grpc::Session;
use cluster_tests::in_process::TestNode;
use tonic::Code;
use waxwing_config::Config;
use waxwing_node::NodeHandle;
use waxwing_proto::v1;
use waxwing_rights::AccessPolicy;
use waxwing_rights::key::{KeyHash, RANDOM_LEN, generate};

/// Builder for an access file.
#[derive(Default)]
pub(crate) struct Keys {
    /// Number of keys in the file.
    count: u8,
    entries: Vec<String>,
    /// Files that the issuers name.
    files: BTreeMap<String, String>,
}

impl Keys {
    /// Adds a key and returns its text.
    pub(crate) fn add(&mut self, namespace: &str, rights: &str) -> String {
        self.count += 1;
        let (id, text) = generate(&[self.count; RANDOM_LEN]);
        let hash = KeyHash::of(text.as_bytes());
        self.entries.push(format!(
            "[[key]]\nid = \"{id}\"\nnamespace = \"{namespace}\"\nhash = \"{hash}\"\n{rights}\n"
        ));
        text
    }

    pub(crate) fn access(&self) -> Arc<AccessPolicy> {
        let files = |name: &str, _| self.files.get(name).cloned().ok_or_else(|| name.to_owned());
        Arc::new(AccessPolicy::parse(&self.entries.concat(), &files).unwrap())
    }

    pub(crate) fn config(&self, name: &str) -> Config {
        let mut config = Config::for_test(name);
        config.security.access = Some(self.access());
        config
    }
}

const ALL: &str = "publish = [\"*\"]\nsubscribe = [\"*\"]\npresence = [\"*\"]";

/// Actions, and whether a key with the rights `RIGHTS` may perform them.
const ACTIONS: &[(Action, bool)] = &[
    (Action::Publish("room:1"), true),
    (Action::Publish("room:secret"), true),
    (Action::Publish("room:mute"), false),
    (Action::Publish("lobby"), false),
    (Action::Subscribe("room:1"), true),
    (Action::Subscribe("room:secret"), false),
    (Action::Subscribe("room:secret:1"), false),
    (Action::Subscribe("lobby"), false),
    (Action::Pattern("room:1*"), true),
    (Action::Pattern("room:a*t"), true),
    (Action::Pattern("room:*"), false),
    (Action::Pattern("room:?ecret"), false),
    (Action::Pattern("*"), false),
    (Action::Pattern("lobby*"), false),
    (Action::Track("room:1"), true),
    (Action::Track("room:secret"), true),
    (Action::Track("room:ghost"), false),
    (Action::Track("lobby"), false),
    (Action::Watch("room:1"), true),
    (Action::Watch("room:secret"), false),
    (Action::Watch("room:ghost"), false),
    (Action::Watch("lobby"), false),
];

const RIGHTS: &str = "publish = [\"room:*\"]\nsubscribe = [\"room:*\"]\npresence = [\"room:*\"]\n\
    deny_publish = [\"room:mute\"]\ndeny_subscribe = [\"room:secret*\"]\ndeny_presence = [\"room:ghost\"]";

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn rights_are_equal_on_all_fronts() {
    let mut keys = tokens::keys();
    let key = keys.add("acme-1", RIGHTS);
    let token = tokens::with_rights("acme-2", RIGHTS);
    let mut config = keys.config("a");
    config.limits.linger = std::time::Duration::from_secs(600);
    let node = TestNode::ready(config).await;
    for credential in [key, token] {
        check_rights(&Caller::with_key(&credential), &node).await;
    }
}

async fn check_rights(client: &Caller, node: &NodeHandle) {
    let mut session = Session::open(client, node, v1::Hello::default()).await.unwrap();
    let mut checked = 0;
    for (action, allowed) in ACTIONS {
        let expected = if *allowed { Ok(()) } else { Err("forbidden".to_owned()) };
        assert_eq!(session.run(*action).await, expected, "{action:?} in a session");
        for (front, results) in [
            ("calls", client.run_calls(node, *action).await),
            ("HTTP", client.run_http(node, *action).await),
            ("Redis", client.run_redis(node, *action).await),
        ] {
            for result in results.into_iter().flatten() {
                checked += 1;
                assert_eq!(result, expected, "{action:?} over {front}");
            }
        }
    }
    assert!(checked > 60, "only {checked} actions were checked");
    // A resumed session has the rights of its key.
    let v1::Welcome { resume_token, epoch, .. } = session.welcome.clone();
    drop(session);
    let hello = v1::Hello { resume_token, epoch, ..Default::default() };
    let mut session = Session::open(client, node, hello).await.unwrap();
    assert!(session.welcome.resumed);
    for (action, allowed) in ACTIONS {
        let expected = if *allowed { Ok(()) } else { Err("forbidden".to_owned()) };
        assert_eq!(session.run(*action).await, expected, "{action:?} in a resumed session");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn admin_calls_need_observe_or_admin_right() {
    let mut keys = Keys::default();
    let (client_key, observer_key, admin_key) = (
        keys.add("default", ALL),
        keys.add("default", "observe = true"),
        keys.add("default", "admin = true"),
    );
    let node = TestNode::ready(keys.config("a")).await;
    for (key, may_observe, may_admin) in [
        (None, false, false),
        (Some(&client_key), false, false),
        (Some(&observer_key), true, false),
        (Some(&admin_key), true, true),
    ] {
        let client = Caller { key: key.cloned(), namespace: None };
        let mut admin = v1::admin_client::AdminClient::new(client.service(&node).await);
        let results = [
            (admin.status(v1::StatusRequest {}).await.map(drop), may_observe),
            (admin.members(v1::MembersRequest {}).await.map(drop), may_observe),
            (admin.list_sessions(v1::ListSessionsRequest::default()).await.map(drop), may_observe),
            (admin.list_topics(v1::ListTopicsRequest::default()).await.map(drop), may_observe),
            (
                admin
                    .describe_topic(v1::DescribeTopicRequest { topic: "t".into() })
                    .await
                    .map(drop),
                may_observe,
            ),
            (
                admin
                    .set_log_level(v1::SetLogLevelRequest { level: "?!".into(), for_time: None })
                    .await
                    .map(drop),
                may_admin,
            ),
            (
                admin.kill_session(v1::KillSessionRequest { id: "0".repeat(32) }).await.map(drop),
                may_admin,
            ),
            (
                admin
                    .describe_session(v1::DescribeSessionRequest { id: "x".into() })
                    .await
                    .map(drop),
                may_observe,
            ),
            (admin.join(v1::JoinRequest { seeds: vec![] }).await.map(drop), may_admin),
            (
                admin.drain(v1::DrainRequest { node: "z".into(), grace: None }).await.map(drop),
                may_admin,
            ),
            (admin.leave(v1::LeaveRequest { node: "z".into() }).await.map(drop), may_admin),
        ];
        for (i, (result, allowed)) in results.into_iter().enumerate() {
            let rejected = matches!(
                &result,
                Err(status) if matches!(status.code(), Code::PermissionDenied | Code::Unauthenticated)
            );
            assert_eq!(!rejected, allowed, "call {i} of {key:?}: {result:?}");
        }
        for (path, public) in
            [("/status", false), ("/metrics", false), ("/healthz", true), ("/readyz", true)]
        {
            let (status, _) = client.http(&node, "GET", path, "").await;
            assert_eq!(status == 200, public || may_observe, "{path} of {key:?}: {status}");
        }
        if key.is_some() {
            for (command, allowed) in [("LIST", may_observe), ("KILL", may_admin)] {
                let mut redis = client.redis(&node).await.unwrap();
                let mut arguments = vec!["CLIENT", command];
                if command == "KILL" {
                    arguments.extend(["ID", "999"]);
                }
                let reply = redis.first_line(&arguments).await;
                assert_eq!(
                    !reply.starts_with("-NOPERM"),
                    allowed,
                    "CLIENT {command} of {key:?}: {reply}"
                );
            }
        }
    }
}
