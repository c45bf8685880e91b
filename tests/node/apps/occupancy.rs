//! Tests of the calls that report occupied topics and their members.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::{AtomicU16, Ordering};

use cluster_tests::ports::reserve_tcp;
use cluster_tests::wait::until;

use super::pusher::Page;
use super::{AppNode, secret};
use crate::backend::Backend;

/// So many that each of three nodes reports some.
const TOPICS: usize = 20;

/// A backend that answers with this status, and an application's file without `occupancy`.
async fn backend(status: Arc<AtomicU16>) -> (Backend, String) {
    let (address, secrets) = (reserve_tcp(), [secret().app_secret("shop", 1).handler_secret()]);
    let answer = move |_| std::future::ready((status.load(Ordering::Relaxed), Vec::new()));
    let file =
        format!("[[app]]\nname = 'shop'\nhandler = 'http://{address}/waxwing'\npusher = {{}}\n");
    (Backend::start_raw(address, &secrets, answer).await, file)
}

/// The number of different values of a member in the calls of one type.
fn distinct(backend: &Backend, kind: &str, member: &str) -> usize {
    BTreeSet::from_iter(backend.calls(kind).iter().map(|call| call[member].to_string())).len()
}

#[tokio::test]
async fn saved_file_reports_existing_subscribers() {
    let (backend, file) = backend(Arc::new(200.into())).await;
    let node = AppNode::start(file.as_bytes()).await;
    let mut page = Page::connect(&node).await;
    page.subscribe("private-unlisted", None).await;
    page.subscribe("private-a", None).await;
    std::fs::write(node.file(), file + "occupancy = ['private-a']").unwrap();
    let occupied = backend.until("occupied", 1).await;
    drop(page);
    let vacated = &backend.until("vacated", 1).await[0];
    assert_eq!(
        (&vacated["topic"], &vacated["epoch"]),
        (&"private-a".into(), &occupied[0]["epoch"])
    );
    assert_eq!(backend.calls("occupied").len(), 1);
}

#[tokio::test]
async fn killed_node_changes_no_id_of_calls() {
    let status = Arc::new(AtomicU16::new(500));
    let (backend, file) = backend(status.clone()).await;
    let (file, linger) = (file + "occupancy = ['presence-*']", "--presence-linger=1s");
    let a = AppNode::start_with(file.as_bytes(), &["--name=a", linger]).await;
    let seed = format!("--join={}", a.peer);
    let b = AppNode::start_with(file.as_bytes(), &["--name=b", linger, &seed]).await;
    let mut c = AppNode::start_with(file.as_bytes(), &["--name=c", linger, &seed]).await;
    let mut tabs = [Page::connect(&b).await, Page::connect(&c).await];
    for number in 0..TOPICS {
        for tab in &mut tabs {
            tab.subscribe(&format!("presence-{number}"), Some(7)).await;
        }
    }
    let all = async |kind| until(kind, async || distinct(&backend, kind, "topic") == TOPICS).await;
    all("occupied").await;
    c.process.kill9();
    status.store(200, Ordering::Relaxed);
    tabs[0].expect("waxwing:gap").await;
    all("member_added").await;
    assert!(backend.calls("member_removed").is_empty());
    drop(tabs);
    all("vacated").await;
    for kind in ["occupied", "member_added", "member_removed", "vacated"] {
        assert_eq!(distinct(&backend, kind, "id"), TOPICS, "{kind}");
    }
    assert_eq!(backend.calls("member_removed").len(), TOPICS, "one node reports each member");
}
