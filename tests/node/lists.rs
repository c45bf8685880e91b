//! Tests of lists that need several responses.

use std::collections::BTreeSet;

use cluster_tests::caller::{Action, Caller};
use cluster_tests::grpc::{Session, code};
use cluster_tests::in_process::{TestNode, wait_for_quorum};
use cluster_tests::wait::within;
use tonic::{Code, Status};
use waxwing_config::Config;
use waxwing_proto::v1;
use waxwing_proto::v1::admin_client::AdminClient;
use waxwing_proto::v1::control_client::ControlClient;

/// Requests all pages and returns their items.
async fn pages<T>(mut page: impl AsyncFnMut(String) -> (Vec<T>, String)) -> Vec<Vec<T>> {
    let (mut all, mut token) = (Vec::new(), String::new());
    loop {
        let (items, next) = page(token).await;
        all.push(items);
        if next.is_empty() {
            return all;
        }
        token = next;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn keys_over_4_mib_are_split_into_pages() {
    let node = TestNode::ready(Config::for_test("a")).await;
    wait_for_quorum(&node).await;
    // The client accepts responses of up to 4 MiB, which is the default.
    let mut control = ControlClient::new(Caller::default().service(&node).await);
    let mut created = Vec::new();
    for i in 0..60 {
        let publish = (0..250).map(|at| format!("{i}:{at}:{}", "x".repeat(390))).collect();
        let rights = Some(v1::Rights { publish, ..v1::Rights::default() });
        let request = v1::CreateKeyRequest { rights, ..v1::CreateKeyRequest::default() };
        let answer = within("the key is created", control.create_key(request)).await.unwrap();
        created.push(answer.into_inner().key.unwrap().id);
    }
    created.sort_unstable();

    let all = v1::ListKeysRequest { page_size: 1_000, ..v1::ListKeysRequest::default() };
    let first = control.list_keys(all).await.unwrap().into_inner();
    let listed: Vec<_> = first.keys.iter().map(|key| key.id.clone()).collect();
    assert!(listed.len() > 30 && listed == created[..listed.len()], "{} of 60", listed.len());

    // The token names the last listed key. This key and a later one are revoked.
    let (last, later) = (listed.len() - 1, listed.len() + 2);
    for id in [&created[last], &created[later]] {
        control.revoke_key(v1::RevokeKeyRequest { id: id.clone() }).await.unwrap();
    }
    let page_token = first.next_page_token;
    let request = v1::ListKeysRequest { page_token, ..v1::ListKeysRequest::default() };
    let second = control.list_keys(request).await.unwrap().into_inner();
    let rest: Vec<_> = second.keys.into_iter().map(|key| key.id).collect();
    let expected = [&created[last + 1..later], &created[later + 1..]].concat();
    assert_eq!((rest, second.next_page_token), (expected, String::new()));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn every_list_continues_after_its_token() {
    let node = TestNode::ready(Config::for_test("a")).await;
    let handle = node.handle();
    wait_for_quorum(&handle).await;
    let service = Caller::default().service(&handle).await;
    let (control, admin) = (ControlClient::new(service.clone()), AdminClient::new(service));
    let names = ["n0", "n1", "n2", "n3", "n4"];
    let mut sessions = Vec::new();
    for name in names {
        let request = v1::CreateNamespaceRequest { name: name.to_owned(), quota: None };
        control.clone().create_namespace(request).await.unwrap();
        let ttl = Some(prost_types::Duration { seconds: 60, nanos: 0 });
        let request = v1::AcquireLeaseRequest { name: name.to_owned(), ttl, ..Default::default() };
        assert!(control.clone().acquire_lease(request).await.unwrap().into_inner().granted);
        let hello = v1::Hello::default();
        let mut session = Session::open(&Caller::default(), &handle, hello).await.unwrap();
        session.run(Action::Subscribe(name)).await.unwrap();
        sessions.push(session);
    }

    let of_namespaces = pages(async |page_token| {
        let request = v1::ListNamespacesRequest { page_size: 2, page_token };
        let answer = control.clone().list_namespaces(request).await.unwrap().into_inner();
        let names = answer.namespaces.into_iter().map(|namespace| namespace.name);
        (names.collect(), answer.next_page_token)
    });
    let of_leases = pages(async |page_token| {
        let request = v1::ListLeasesRequest { limit: 2, page_token, ..Default::default() };
        let answer = control.clone().list_leases(request).await.unwrap().into_inner();
        assert_eq!(answer.total, 5);
        let names = answer.leases.into_iter().map(|lease| lease.name);
        (names.collect(), answer.next_page_token)
    });
    let of_topics = pages(async |page_token| {
        let request = v1::ListTopicsRequest { limit: 2, page_token, ..Default::default() };
        let answer = admin.clone().list_topics(request).await.unwrap().into_inner();
        assert_eq!(answer.more, !answer.next_page_token.is_empty());
        (answer.topics.into_iter().map(|topic| topic.topic).collect(), answer.next_page_token)
    });
    let expected: Vec<Vec<String>> =
        names.chunks(2).map(|names| names.iter().map(ToString::to_string).collect()).collect();
    assert_eq!(of_namespaces.await, expected);
    assert_eq!(of_leases.await, expected);
    assert_eq!(of_topics.await, expected);

    let listed = pages(async |page_token| {
        let request = v1::ListSessionsRequest { limit: 2, page_token, ..Default::default() };
        let answer = admin.clone().list_sessions(request).await.unwrap().into_inner();
        assert_eq!(answer.total, 5);
        (answer.sessions.into_iter().map(|row| row.id).collect(), answer.next_page_token)
    })
    .await;
    let ids: BTreeSet<String> = sessions.iter().map(|one| one.welcome.session_id.clone()).collect();
    assert_eq!(listed.iter().map(Vec::len).collect::<Vec<_>>(), [2, 2, 1]);
    assert!(listed.concat().iter().eq(&ids));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn every_list_rejects_malformed_page_token() {
    let node = TestNode::ready(Config::for_test("a")).await;
    let service = Caller::default().service(&node).await;
    let mut control = ControlClient::new(service.clone());
    let mut admin = AdminClient::new(service);
    let page_token = || "no token".to_owned();
    let keys = v1::ListKeysRequest { page_token: page_token(), ..Default::default() };
    let namespaces = v1::ListNamespacesRequest { page_token: page_token(), ..Default::default() };
    let leases = v1::ListLeasesRequest { page_token: page_token(), ..Default::default() };
    let sessions = v1::ListSessionsRequest { page_token: page_token(), ..Default::default() };
    let topics = v1::ListTopicsRequest { page_token: page_token(), ..Default::default() };
    let answers: [Result<(), Status>; 5] = [
        control.list_keys(keys).await.map(drop),
        control.list_namespaces(namespaces).await.map(drop),
        control.list_leases(leases).await.map(drop),
        admin.list_sessions(sessions).await.map(drop),
        admin.list_topics(topics).await.map(drop),
    ];
    for answer in answers {
        let status = answer.unwrap_err();
        assert_eq!((status.code(), &*code(&status)), (Code::InvalidArgument, "bad_page"));
    }
}
