//! Tests of clients with many subscriptions. Other tasks must run while a node works on them.

use cluster_tests::in_process::TestNode;
use cluster_tests::wait::within;
use waxwing_base::types::Namespace;
use waxwing_broker::AuthContext;
use waxwing_config::Config;

use crate::rights::renewal::attach;

const TOPICS: usize = 20_000;
/// Each turn may handle this many subscriptions.
const AT_ONCE_MAX: usize = 500;

/// Awaits `future`, and counts how often other tasks could run meanwhile.
async fn count_turns<T>(future: impl Future<Output = T>) -> (T, usize) {
    let mut turns = 0;
    let others = async {
        loop {
            tokio::task::yield_now().await;
            turns += 1;
        }
    };
    let result = tokio::select! {
        result = within("the node handles all subscriptions", future) => result,
        () = others => unreachable!("the others never end"),
    };
    (result, turns)
}

#[tokio::test]
async fn others_are_served_while_many_subscriptions_change() {
    let node = TestNode::ready(Config::for_test("a")).await;
    let subscriptions = || node.router().report().subscriptions;
    let topics: Vec<String> = (0..TOPICS).map(|i| format!("user:{i}:inbox")).collect();
    let client = attach(&node, AuthContext::anonymous(Namespace::default())).await;
    for unsubscribes in [true, false] {
        let names = client.parse(&topics, &[]).unwrap();
        let (pending, turns) = count_turns(client.subscribe_all(names)).await;
        assert!(pending.unwrap().results.iter().all(|result| *result == Ok(true)));
        assert_eq!(subscriptions(), TOPICS as u64);
        assert!(turns > TOPICS / AT_ONCE_MAX, "subscribe: {turns}");
        if unsubscribes {
            let (ended, turns) = count_turns(client.unsubscribe_all()).await;
            assert!(ended.unwrap().is_some());
            assert_eq!(subscriptions(), 0);
            assert!(turns > TOPICS / AT_ONCE_MAX, "unsubscribe: {turns}");
        }
    }
    drop(client);
    let all_ended = async {
        while subscriptions() > 0 {
            tokio::task::yield_now().await;
        }
    };
    let ((), turns) = count_turns(all_ended).await;
    assert!(turns > TOPICS / AT_ONCE_MAX, "close: {turns}");
}

#[tokio::test]
async fn interrupted_subscribe_leaves_nothing() {
    let node = TestNode::ready(Config::for_test("a")).await;
    let subscriptions = || node.router().report().subscriptions;
    let topics: Vec<String> = (0..TOPICS).map(|i| i.to_string()).collect();
    let client = attach(&node, AuthContext::anonymous(Namespace::default())).await;
    let names = client.parse(&topics, &[]).unwrap();
    tokio::select! {
        biased;
        _ = client.subscribe_all(names) => panic!("no other task ran"),
        () = async {
            while subscriptions() < 1_000 {
                tokio::task::yield_now().await;
            }
        } => {}
    }
    drop(client);
    within("all subscriptions end", async {
        while subscriptions() > 0 {
            tokio::task::yield_now().await;
        }
    })
    .await;
}
