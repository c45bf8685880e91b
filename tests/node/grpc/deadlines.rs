//! An idle node checks its deadlines only once a second. New short ones must end on time anyway.

use std::time::Duration;

use cluster_tests::in_process::TestNode;
use cluster_tests::wait::until;
use waxwing_proto::v1;
use waxwing_proto::v1::request::Kind;

const LINGER: prost_types::Duration = prost_types::Duration { seconds: 0, nanos: 50_000_000 };

/// Repeats `linger` until it takes much less than a second, because a busy machine delays some
/// tries. If the node only ended it in its next round, each try but the first would take a second.
async fn expect_prompt_end(node: &TestNode, mut linger: impl AsyncFnMut()) {
    let clock = node.clock();
    linger().await;
    let mut times = Vec::new();
    while times.iter().filter(|time| **time < Duration::from_millis(400)).count() < 5 {
        assert!(times.len() < 20, "{times:?}");
        let start = clock.now();
        linger().await;
        times.push(clock.now() - start);
    }
}

#[tokio::test]
async fn lingering_session_ends_promptly() {
    let node = TestNode::start().await;
    let handle = node.handle();
    expect_prompt_end(&node, async || {
        let mut stream = node.stream().await;
        stream.hello(v1::Hello { linger: Some(LINGER), ..v1::Hello::default() }).await;
        drop(stream);
        until("the session has ended", async || {
            let counts = handle.broker().session_counts();
            counts.attached + counts.lingering == 0
        })
        .await;
    })
    .await;
}

#[tokio::test]
async fn lingering_presence_ends_promptly() {
    let node = TestNode::start().await;
    let (handle, mut session) = (node.handle(), node.session().await);
    expect_prompt_end(&node, async || {
        let (topic, key) = ("room:1".to_owned(), "ann".to_owned());
        let track =
            v1::TrackRequest { topic: topic.clone(), key: key.clone(), ..Default::default() };
        let untrack = v1::UntrackRequest { topic, key, id: String::new(), linger: Some(LINGER) };
        session.send(vec![(1, Kind::Track(track)), (2, Kind::Untrack(untrack))]).await;
        for id in [1, 2] {
            assert_eq!(session.error_code().await, (id, String::new()));
        }
        let has_ended = async || handle.replicator().report().presences == 0;
        until("the presence has ended", has_ended).await;
    })
    .await;
}
