//! Tests of namespaces and keys that are stored in the cluster.

use cluster_tests::caller::{Action, Caller, Service};
use cluster_tests::grpc::{Session, code};
use cluster_tests::in_process::{Cluster, TestNode};
use cluster_tests::wait::{eventually, until, within};
use tonic::{Code, Status};
use waxwing_config::{Config, StaleKeys};
use waxwing_node::NodeHandle;
use waxwing_proto::v1;
use waxwing_proto::v1::control_client::ControlClient;

use super::Keys;

async fn control(client: &Caller, node: &NodeHandle) -> ControlClient<Service> {
    ControlClient::new(client.service(node).await)
}

fn rights() -> Option<v1::Rights> {
    let all = || vec!["*".to_owned()];
    Some(v1::Rights { publish: all(), subscribe: all(), presence: all(), ..v1::Rights::default() })
}

fn namespace(name: &str, sessions: u64) -> v1::CreateNamespaceRequest {
    let quota = Some(v1::Quota { sessions: Some(sessions), ..v1::Quota::default() });
    v1::CreateNamespaceRequest { name: name.to_owned(), quota }
}

fn key(namespace: &str) -> v1::CreateKeyRequest {
    v1::CreateKeyRequest {
        namespace: namespace.to_owned(),
        note: "for a test".to_owned(),
        expires: None,
        rights: rights(),
    }
}

/// Opens a session as soon as the node knows the client's key.
async fn open_session(client: &Caller, node: &NodeHandle) -> Session {
    eventually("the node knows the key", async || {
        match Session::open(client, node, v1::Hello::default()).await {
            Err(status) if status.code() == Code::Unauthenticated => Err(code(&status)),
            opened => Ok(opened.unwrap()),
        }
    })
    .await
}

fn error_of<T: std::fmt::Debug>(answer: Result<T, Status>) -> (Code, String) {
    let status = answer.expect_err("the node rejects the call");
    (status.code(), code(&status))
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn cluster_keys_apply_to_all_nodes_without_quorum() {
    let mut keys = Keys::default();
    let admin = Caller::with_key(&keys.add("default", "admin = true"));
    let file_client = Caller::with_key(&keys.add("default", super::ALL));
    let mut cluster = Cluster::start_with(&["a", "b", "c"], |config| {
        config.cluster.expect = 3;
        config.security.access = Some(keys.access());
        config.security.stale_keys = StaleKeys::Refuse;
    })
    .await;
    cluster.eventually("all nodes know the leader", |node| node.control().is_led()).await;
    let [a, b, c] = ["a", "b", "c"].map(|name| cluster.node(name));

    let mut at_a = control(&admin, &a).await;
    let mut at_b = control(&admin, &b).await;
    let created = at_a.create_namespace(namespace("acme", 2)).await.unwrap().into_inner();
    assert_eq!((&*created.name, created.quota.unwrap().sessions), ("acme", Some(2)));
    let twice = at_a.create_namespace(namespace("acme", 2)).await;
    assert_eq!(error_of(twice), (Code::AlreadyExists, "namespace_exists".to_owned()));
    until("b has the namespace", async || {
        let listed = at_b.list_namespaces(v1::ListNamespacesRequest::default()).await;
        !listed.unwrap().into_inner().namespaces.is_empty()
    })
    .await;
    let unlisted = at_b.create_key(key("shop")).await;
    assert_eq!(error_of(unlisted), (Code::NotFound, "no_namespace".to_owned()));
    let mut client_control = control(&file_client, &a).await;
    let not_allowed = client_control.create_key(key("acme")).await;
    assert_eq!(error_of(not_allowed).0, Code::PermissionDenied);

    let created = at_b.create_key(key("acme")).await.unwrap().into_inner();
    let (id, client) = (created.key.unwrap().id, Caller::with_key(&created.text));
    let mut sessions = vec![open_session(&client, &a).await, open_session(&client, &c).await];
    for session in &mut sessions {
        assert_eq!(session.run(Action::Track("room")).await, Ok(()));
        assert_eq!(session.run(Action::Publish("room")).await, Ok(()));
    }
    let _second = open_session(&client, &c).await;
    let refused = Session::open(&client, &c, v1::Hello::default()).await.map(drop);
    assert_eq!(error_of(refused), (Code::ResourceExhausted, "namespace_sessions".to_owned()));
    // The key in the access file is valid, although its namespace isn't stored in the cluster.
    let mut file_session = open_session(&file_client, &a).await;

    at_b.revoke_key(v1::RevokeKeyRequest { id: id.clone() }).await.unwrap();
    for session in &mut sessions {
        let status = session.end().await;
        assert_eq!((status.code(), code(&status)), (Code::Unauthenticated, "revoked".to_owned()));
    }
    assert_eq!(file_session.run(Action::Publish("room")).await, Ok(()));
    let second_revocation = at_a.revoke_key(v1::RevokeKeyRequest { id }).await;
    assert_eq!(error_of(second_revocation), (Code::NotFound, "no_key".to_owned()));

    let status = at_a.control_status(v1::ControlStatusRequest {}).await.unwrap().into_inner();
    assert!(status.written && status.quorum && !status.leader.is_empty(), "{status:?}");
    let roles: Vec<_> = status.members.iter().map(|one| (&*one.role, &*one.state)).collect();
    assert_eq!(roles, [("leader", "ready"), ("voter", "ready"), ("voter", "ready")]);
    let audit = at_a.list_audit(v1::ListAuditRequest { limit: 2 }).await.unwrap().into_inner();
    let lines: Vec<_> = audit.lines.iter().map(|line| &*line.what).collect();
    assert!(lines[0].starts_with("created the key ") && lines[1].starts_with("revoked the key "));
    assert!(audit.lines[1].by.starts_with("key "), "{audit:?}");

    let remaining_key = at_a.create_key(key("acme")).await.unwrap().into_inner().text;
    for name in ["b", "c"] {
        cluster.kill(name).await;
    }
    // A change sent before the loss of the leader is detected could still succeed later.
    cluster.eventually("a detects the lost leader", |node| !node.control().is_led()).await;
    let mut remaining = open_session(&Caller::with_key(&remaining_key), &a).await;
    let answer = within("a gives up", at_a.create_namespace(namespace("shop", 1))).await;
    assert_eq!(error_of(answer), (Code::Unavailable, "no_quorum".to_owned()));
    assert_eq!(file_client.http(&a, "POST", "/v1/topics/room/publish", "").await.0, 200);
    assert_eq!(remaining.run(Action::Publish("room")).await, Ok(()));
    // The other nodes could revoke the key now, and this node wouldn't learn of it. It therefore
    // rejects all keys of the cluster after some time.
    cluster
        .eventually("a rejects keys of the cluster", |node| {
            node.broker().authenticator().report().rejects_cluster_keys
        })
        .await;
    let late = Session::open(&Caller::with_key(&remaining_key), &a, v1::Hello::default()).await;
    assert_eq!(error_of(late.map(drop)).0, Code::Unauthenticated);
    assert_eq!(remaining.run(Action::Publish("room")).await, Ok(()), "an open session continues");
    drop(open_session(&file_client, &a).await);
    let problems = a.status().report().problems;
    assert!(problems.iter().any(|problem| problem.code == "stale_keys"), "{problems:?}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn restored_backup_contains_keys_and_namespaces() {
    let with_authentication = |name: &str| {
        let mut config = Config::for_test(name);
        config.security.control_keys = true;
        config
    };
    let node = TestNode::ready(with_authentication("a")).await;
    let a = node.handle();
    let without_key = Caller::default();
    let problems = || a.status().report().problems;
    assert!(problems().iter().any(|problem| problem.code == "no_keys"), "{:?}", problems());
    let session = Session::open(&without_key, &a, v1::Hello::default()).await;
    assert_eq!(error_of(session.map(drop)).0, Code::Unauthenticated);
    let mut rejected = control(&without_key, &a).await;
    let created = rejected.create_key(key("")).await;
    assert_eq!(error_of(created).0, Code::Unauthenticated);

    // A node without authentication creates the key and the backup.
    let open = TestNode::ready(Config::for_test("z")).await;
    let mut at_z = control(&without_key, &open).await;
    let admin_key = v1::CreateKeyRequest {
        rights: Some(v1::Rights { admin: true, ..v1::Rights::default() }),
        ..key("")
    };
    let admin = at_z.create_key(admin_key).await.unwrap().into_inner();
    assert!(admin.text.starts_with("wx_"));
    let mut parts = at_z.backup_control(v1::BackupControlRequest {}).await.unwrap().into_inner();
    let mut backup = Vec::new();
    while let Some(part) = parts.message().await.unwrap() {
        backup.push(part);
    }
    for invalid in ["empty", "truncated"] {
        let parts = match invalid {
            "empty" => Vec::new(),
            _ => vec![v1::BackupPart {
                data: backup[0].data.slice(..backup[0].data.len() / 2),
                fresh: None,
            }],
        };
        let answer = at_z.restore_control(tokio_stream::iter(parts)).await;
        assert_eq!(error_of(answer), (Code::InvalidArgument, "bad_backup".to_owned()));
    }
    let written = at_z.restore_control(tokio_stream::iter(backup.clone())).await;
    assert_eq!(error_of(written), (Code::FailedPrecondition, "written".to_owned()));
    let audit = at_z.list_audit(v1::ListAuditRequest::default()).await.unwrap().into_inner();
    assert!(audit.lines.last().unwrap().by.starts_with("anonymous at 127.0.0.1:"), "{audit:?}");

    // No client can authenticate on node a yet, so the test restores the backup in the process.
    let bytes: Vec<u8> = backup.iter().flat_map(|part| part.data.to_vec()).collect();
    within("the backup is restored", a.control().restore("a test", &bytes)).await.unwrap();
    let admin = Caller::with_key(&admin.text);
    let mut at_a = control(&admin, &a).await;
    let list = async || at_a.list_keys(v1::ListKeysRequest::default()).await.map_err(|e| code(&e));
    assert_eq!(eventually("the node accepts the key", list).await.into_inner().keys.len(), 1);
    assert!(!problems().iter().any(|problem| problem.code == "no_keys"), "{:?}", problems());

    let with_rate = |name: &str, rate: &str| {
        let quota = Some(v1::Quota { publish_rate: Some(rate.to_owned()), ..Default::default() });
        v1::CreateNamespaceRequest { name: name.to_owned(), quota }
    };
    for (name, rate) in
        [("_waxwing", "1/s"), ("", "1/s"), ("a b", "1/s"), ("fine", "0/s"), ("fine", "x")]
    {
        let answer = at_a.create_namespace(with_rate(name, rate)).await;
        assert_eq!(error_of(answer).0, Code::InvalidArgument, "{name:?} {rate}");
    }
    let created =
        at_a.create_namespace(with_rate("acme-*", "5/s burst 7")).await.unwrap().into_inner();
    assert_eq!(created.quota.unwrap().publish_rate.as_deref(), Some("5/s burst 7"));
    let update = v1::UpdateNamespaceRequest {
        name: "acme-*".to_owned(),
        quota: None,
        revision: created.revision + 1,
    };
    let answer = at_a.update_namespace(update.clone()).await;
    assert_eq!(error_of(answer), (Code::FailedPrecondition, "other_revision".to_owned()));
    let update = v1::UpdateNamespaceRequest { revision: created.revision, ..update };
    let updated = at_a.update_namespace(update).await.unwrap().into_inner();
    assert_eq!(updated.quota.unwrap().publish_rate.as_deref(), Some("100000/s"));
    let in_use = v1::CreateNamespaceRequest { name: "acme-1".to_owned(), quota: None };
    at_a.create_namespace(in_use).await.unwrap();
    let acme_key = at_a.create_key(key("acme-1")).await.unwrap().into_inner().text;
    let mut session = open_session(&Caller::with_key(&acme_key), &a).await;
    let delete = |contents| v1::DeleteNamespaceRequest { name: "acme-1".to_owned(), contents };
    let answer = at_a.delete_namespace(delete(false)).await;
    assert_eq!(error_of(answer), (Code::FailedPrecondition, "namespace_in_use".to_owned()));
    at_a.delete_namespace(delete(true)).await.unwrap();
    assert_eq!(code(&session.end().await), "revoked");
    let expired = v1::CreateKeyRequest {
        expires: Some(prost_types::Timestamp { seconds: 1, nanos: 0 }),
        ..key("acme-2")
    };
    assert_eq!(error_of(at_a.create_key(expired).await).0, Code::InvalidArgument);
    let without_rights = v1::CreateKeyRequest { rights: None, ..key("acme-2") };
    assert_eq!(error_of(at_a.create_key(without_rights).await).0, Code::InvalidArgument);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn deleted_namespace_revokes_its_tokens() {
    let mut keys = super::tokens::keys();
    let admin = Caller::with_key(&keys.add("default", "admin = true"));
    let node = TestNode::ready(keys.config("a")).await;
    let mut control = control(&admin, &node).await;
    let mut sessions = Vec::new();
    for name in ["acme-1", "acme-2"] {
        control.create_namespace(namespace(name, 9)).await.unwrap();
        let client = Caller::with_key(&super::tokens::with_rights(name, super::ALL));
        sessions.push(open_session(&client, &node).await);
    }
    let delete = v1::DeleteNamespaceRequest { name: "acme-1".to_owned(), contents: true };
    control.delete_namespace(delete).await.unwrap();
    assert_eq!(code(&sessions[0].end().await), "revoked");
    assert_eq!(sessions[1].run(Action::Publish("room")).await, Ok(()));
}
