//! Tests of the quotas of namespaces.

use cluster_tests::caller::{Action, Caller};
use cluster_tests::grpc::{Session, code};
use cluster_tests::in_process::TestNode;
use cluster_tests::wait::{until, within};
use waxwing_broker::Attachment;
use waxwing_proto::v1;
use waxwing_runtime::supervise::Clock;

use super::renewal::{attach, authenticate};
use super::{ALL, Keys};

/// Returns the number of accepted requests, and the result of the first other one.
async fn repeat_while<T>(
    is_accepted: impl Fn(&T) -> bool,
    mut request: impl AsyncFnMut() -> T,
) -> (u64, T) {
    within("a request is refused", async {
        let mut accepted = 0;
        loop {
            match request().await {
                result if is_accepted(&result) => accepted += 1,
                result => return (accepted, result),
            }
        }
    })
    .await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn quota_limits_each_namespace_separately() {
    let mut keys = Keys::default();
    keys.entries.push(
        "[[namespace]]\nname = \"acme-*\"\nsessions = 3\nsubscriptions = 3\ntopics = 2\npresences = 2\npayload = 10\n\
         patterns = false\n[[namespace]]\nname = \"slow\"\npublish_rate = 1\npublish_burst = 5\n\
         [[namespace]]\nname = \"narrow\"\npublish_bytes = 10\npublish_bytes_burst = 100\n"
            .to_owned(),
    );
    let clients = ["acme-1", "acme-2"].map(|name| Caller::with_key(&keys.add(name, ALL)));
    let slow = Caller::with_key(&keys.add("slow", ALL));
    let narrow = Caller::with_key(&keys.add("narrow", ALL));
    let node = TestNode::ready(keys.config("a")).await;
    let rejected = |limit: &str| Err(limit.to_owned());
    // The usage of the first namespace doesn't reduce the quota of the second.
    let mut open = Vec::new();
    for client in &clients {
        let mut session = Session::open(client, &node, v1::Hello::default()).await.unwrap();
        for (action, result) in [
            (Action::Pattern("a*"), rejected("too_many_patterns")),
            (Action::Subscribe("a"), Ok(())),
            (Action::Subscribe("b"), Ok(())),
            (Action::Subscribe("b"), Ok(())),
            (Action::Subscribe("c"), rejected("namespace_topics")),
            (Action::Track("a"), Ok(())),
            (Action::Track("b"), Ok(())),
            (Action::Track("c"), rejected("namespace_full")),
            (Action::Publish("a"), Ok(())),
        ] {
            assert_eq!(session.run(action).await, result, "{action:?}");
        }
        let mut second = Session::open(client, &node, v1::Hello::default()).await.unwrap();
        assert_eq!(second.run(Action::Subscribe("a")).await, Ok(()));
        assert_eq!(second.run(Action::Subscribe("b")).await, rejected("namespace_subscriptions"));
        assert_eq!(second.run(Action::Watch("b")).await, rejected("namespace_subscriptions"));
        let (status, response) =
            client.http(&node, "POST", "/v1/topics/a/publish", "eleven bytes").await;
        assert!(status == 413 && response.contains("payload_too_large"), "{status} {response}");
        let mut third = client.redis(&node).await.unwrap();
        // A rejected publish doesn't close the connection.
        for (command, expected) in [
            (&["PUBLISH", "a", "eleven bytes"][..], "larger than the limit of 10"),
            (&["PING"], "PONG"),
        ] {
            let reply = third.first_line(command).await;
            assert!(reply.contains(expected), "{reply}");
        }
        let fourth = Session::open(client, &node, v1::Hello::default()).await.map(drop);
        assert_eq!(code(&fourth.unwrap_err()), "namespace_sessions");
        open.push((session, second, third));
    }
    // Ended sessions free their part of the quota.
    for (session, second, redis) in open {
        session.bye().await;
        second.bye().await;
        drop(redis);
    }
    let without_linger = v1::Hello { linger: Some(Default::default()), ..Default::default() };
    for i in 0..30 {
        until("the quota has room", async || {
            if let Ok(mut session) = Session::open(&clients[0], &node, without_linger.clone()).await
                && session.run(Action::Subscribe("c")).await.is_ok()
                && session.run(Action::Subscribe("d")).await.is_ok()
                && let Ok(_redis) = clients[0].redis(&node).await
            {
                if i % 2 == 0 {
                    session.bye().await;
                }
                return true;
            }
            false
        })
        .await;
    }

    // All sessions and fronts of a namespace share its rate.
    let mut session = Session::open(&slow, &node, v1::Hello::default()).await.unwrap();
    let clock = Clock::new();
    let publish = Action::Publish("t");
    let (mut accepted, result) =
        repeat_while(Result::is_ok, async || session.run(publish).await).await;
    assert_eq!(result, rejected("namespace_publish_rate"));
    assert!(accepted >= 5, "the session got only {accepted} publishes of the burst");
    let http = async || slow.http(&node, "POST", "/v1/topics/t/publish", "").await;
    let (count, (status, response)) = repeat_while(|it: &(_, _)| it.0 == 200, http).await;
    assert!(status == 429 && response.contains("retry-after"), "{status} {response}");
    accepted += count;
    let redis = async || slow.run_redis(&node, publish).await.unwrap().remove(0);
    let (count, response) = repeat_while(Result::is_ok, redis).await;
    let error = response.unwrap_err();
    assert!(error.starts_with("ERR the namespace publishes faster"), "{error}");
    accepted += count;
    let seconds = clock.now().as_millis() / 1_000;
    assert!(accepted <= 5 + seconds, "{accepted} in {seconds} s");
    let body = "x".repeat(200);
    let (first, _) = narrow.http(&node, "POST", "/v1/topics/t/publish", &body).await;
    let (second, response) = narrow.http(&node, "POST", "/v1/topics/t/publish", &body).await;
    assert_eq!((first, second), (200, 429), "{response}");
    assert!(response.contains("namespace_publish_bytes"), "{response}");
    // A changed quota applies to open sessions.
    keys.entries[0] = keys.entries[0].replace("publish_rate = 1\npublish_burst = 5\n", "");
    assert_eq!(node.broker().set_access(&keys.access()), Some(0));
    assert_eq!(session.run(Action::Publish("t")).await, Ok(()));
    // The quotas are removed and then added again while a session is open.
    let removed = keys.entries.remove(0);
    assert_eq!(node.broker().set_access(&keys.access()), Some(0));
    assert_eq!(session.run(Action::Pattern("t*")).await, Ok(()));
    assert_eq!(session.run(Action::Subscribe("t")).await, Ok(()));
    let lower = removed.replace("\"slow\"", "\"slow\"\nsubscriptions = 2\npublish_rate = 1");
    keys.entries.insert(0, lower);
    assert_eq!(node.broker().set_access(&keys.access()), Some(0));
    assert_eq!(session.run(Action::Subscribe("u")).await, rejected("namespace_subscriptions"));
    let clock = Clock::new();
    let (accepted, result) = repeat_while(Result::is_ok, async || session.run(publish).await).await;
    assert_eq!(result, rejected("namespace_publish_rate"));
    let seconds = clock.now().as_millis() / 1_000;
    assert!(accepted <= 1 + seconds, "{accepted} in {seconds} s");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn lingering_sessions_count_against_quota() {
    let mut keys = Keys::default();
    keys.entries.push("[[namespace]]\nname = \"*\"\nsessions = 2\n".to_owned());
    let (acme, shop) =
        (Caller::with_key(&keys.add("acme", ALL)), Caller::with_key(&keys.add("shop", ALL)));
    let mut config = keys.config("a");
    config.limits.linger = std::time::Duration::from_secs(600);
    let node = TestNode::ready(config).await;
    let open_new = async |client: &Caller| Session::open(client, &node, v1::Hello::default()).await;
    let rejected = Err("namespace_sessions".to_owned());
    let first = open_new(&acme).await.unwrap();
    let v1::Welcome { resume_token, epoch, .. } = first.welcome.clone();
    let resume = v1::Hello { resume_token, epoch, ..Default::default() };
    drop((first, open_new(&acme).await.unwrap()));
    until("both sessions linger", async || node.broker().session_counts().lingering >= 2).await;
    let try_new = async || open_new(&acme).await.map(drop).map_err(|status| code(&status));
    assert_eq!(try_new().await, rejected);
    // A resumed session counts once, even if its previous attachment is still open. Other
    // namespaces have their own quota.
    let resumed = Session::open(&acme, &node, resume.clone()).await.unwrap();
    assert!(resumed.welcome.resumed);
    let v1::Welcome { epoch, .. } = resumed.welcome.clone();
    let again = v1::Hello { epoch, overlap: true, ..resume };
    let again = Session::open(&acme, &node, again).await.unwrap();
    assert!(again.welcome.resumed);
    assert_eq!(try_new().await, rejected);
    assert!(open_new(&shop).await.is_ok());
    // An ended session no longer counts.
    again.bye().await;
    until("the quota has room", async || try_new().await.is_ok()).await;
}

/// Many subscriptions end in steps, but a client that connects again can subscribe at once.
#[tokio::test]
async fn closed_client_frees_its_subscriptions_at_once() {
    const TOPICS: usize = 1_000;
    let mut keys = Keys::default();
    let quota = format!("subscriptions = {TOPICS}\ntopics = {TOPICS}\n");
    keys.entries.push(format!("[[namespace]]\nname = \"acme\"\n{quota}"));
    let key = keys.add("acme", ALL);
    let node = TestNode::ready(keys.config("a")).await;
    let first = attach(&node, authenticate(&node, &key)).await;
    let second = attach(&node, authenticate(&node, &key)).await;
    let topics: Vec<String> = (0..TOPICS).map(|i| format!("t{i}")).collect();
    let accepted = |client: &Attachment| {
        let pending = client.subscribe(client.parse(&topics, &[]).unwrap()).unwrap();
        pending.results.iter().filter(|result| result.is_ok()).count()
    };
    assert_eq!((accepted(&first), accepted(&second)), (TOPICS, 0));
    // No other task runs between these lines.
    drop(first);
    assert_eq!(accepted(&second), TOPICS);
}
