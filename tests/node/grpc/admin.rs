//! Tests of the `Admin` service.

use cluster_tests::caller::Caller;
use cluster_tests::grpc::{Session, confirmed};
use cluster_tests::in_process::TestNode;
use cluster_tests::wait::{eventually, until, within};
use tonic::{Code, Request, Status};
use waxwing_proto::v1;
use waxwing_proto::v1::admin_client::AdminClient;
use waxwing_rights::AccessPolicy;
use waxwing_rights::key::{KeyHash, RANDOM_LEN, generate};
use waxwing_status::{Answer, Overview};

#[tokio::test]
async fn admin_lists_describes_and_kills_sessions() {
    let node = TestNode::start().await;
    let mut admin = AdminClient::new(node.channel().await);
    let mut client = node.stream().await;
    let hello = v1::Hello { client: "test/1\u{1b}[2J".to_owned(), ..v1::Hello::default() };
    let id = client.hello(hello).await.session_id;
    client.subscribe(&["b", "a"], &["p*"]).await;

    let listed =
        admin.list_sessions(v1::ListSessionsRequest::default()).await.unwrap().into_inner();
    assert_eq!((listed.total, &*listed.sessions[0].id), (1, &*id));
    let none = v1::ListSessionsRequest { slow: true, ..v1::ListSessionsRequest::default() };
    assert_eq!(admin.list_sessions(none).await.unwrap().into_inner().total, 0);

    let described = v1::DescribeSessionRequest { id: id.clone() };
    let session = admin.describe_session(described).await.unwrap().into_inner();
    // The node removes control characters, which could change an operator's terminal.
    assert_eq!((&*session.client, &*session.state), ("test/1[2J", "attached"));
    assert_eq!(
        (session.topics, session.patterns),
        (vec!["a".into(), "b".into()], vec!["p*".into()])
    );
    assert_eq!((&*session.namespace, &*session.front, session.epoch), ("default", "grpc", 1));

    admin.kill_session(v1::KillSessionRequest { id: id.clone() }).await.unwrap();
    assert_eq!(client.end_codes().await, (Code::Aborted, "killed".to_owned()));
    until("the session is gone", async || node.broker().attached() == 0).await;
    let again = admin.kill_session(v1::KillSessionRequest { id }).await.unwrap_err();
    assert_eq!(again.code(), Code::NotFound);
    let invalid = v1::DescribeSessionRequest { id: "x".repeat(1_000) };
    assert_eq!(admin.describe_session(invalid).await.unwrap_err().code(), Code::NotFound);
}

#[tokio::test]
async fn admin_lists_and_describes_topics() {
    let node = TestNode::start().await;
    let mut admin = AdminClient::new(node.channel().await);
    let mut client = node.session().await;
    client.subscribe(&["room:1", "room:2", "other"], &["room:*"]).await;
    let request =
        v1::ListTopicsRequest { prefix: "room:".to_owned(), limit: 1, ..Default::default() };
    let listed = admin.list_topics(request).await.unwrap().into_inner();
    assert_eq!((&*listed.topics[0].topic, listed.topics.len(), listed.more), ("room:1", 1, true));
    let request = v1::DescribeTopicRequest { topic: "room:2".to_owned() };
    let topic = admin.describe_topic(request).await.unwrap().into_inner();
    assert_eq!(topic.patterns, ["room:*"]);
    let bad = admin.describe_topic(v1::DescribeTopicRequest::default()).await.unwrap_err();
    assert_eq!(bad.code(), Code::InvalidArgument);
}

#[tokio::test]
async fn node_reports_status_and_rejects_invalid_commands() {
    let node = TestNode::start().await;
    let mut admin = AdminClient::new(node.channel().await);
    let status = admin.status(v1::StatusRequest {}).await.unwrap().into_inner();
    assert!(status.json.contains("\"node\""), "{}", status.json);
    let members = admin.members(v1::MembersRequest {}).await.unwrap().into_inner().members;
    assert_eq!((members.len(), &*members[0].name, members[0].me), (1, "a", true));

    let other = v1::DrainRequest { node: "b".to_owned(), grace: None };
    assert_eq!(admin.drain(other).await.unwrap_err().code(), Code::InvalidArgument);
    let other = v1::LeaveRequest { node: "b".to_owned() };
    assert_eq!(admin.leave(other).await.unwrap_err().code(), Code::InvalidArgument);
    let no_seeds = admin.join(v1::JoinRequest { seeds: vec![] }).await.unwrap_err();
    assert_eq!(no_seeds.code(), Code::InvalidArgument);
    // The C library reads this as the node's own address.
    let misread = format!("0x7f.1:{}", node.bound().peer.port());
    let misread = admin.join(v1::JoinRequest { seeds: vec![misread] }).await.unwrap_err();
    assert_eq!(misread.code(), Code::InvalidArgument, "{misread}");
    let level = v1::SetLogLevelRequest { level: "no=such=level".to_owned(), for_time: None };
    assert_eq!(admin.set_log_level(level).await.unwrap_err().code(), Code::InvalidArgument);
}

#[tokio::test]
async fn drain_sends_goaway_and_reports_steps() {
    let node = TestNode::start().await;
    let mut admin = AdminClient::new(node.channel().await);
    let mut client = node.session().await;
    let (mut late, mut moving) = (node.stream().await, node.stream().await);
    let grace = Some(prost_types::Duration { seconds: 2, nanos: 0 });
    let request = v1::DrainRequest { node: "a".to_owned(), grace };
    let mut steps = admin.drain(request).await.unwrap().into_inner();
    until("the drain begins", async || node.broker().is_draining()).await;
    // A load balancer may still lead clients here. Those that leave another node try again.
    late.hello(v1::Hello::default()).await;
    let hello = v1::Hello { overlap: true, ..v1::Hello::default() };
    moving.send_one(0, v1::request::Kind::Hello(hello)).await;
    assert_eq!(moving.end_codes().await, (Code::Unavailable, "draining".to_owned()));
    drop(late);
    match client.event().await {
        v1::event::Kind::GoAway(away) => assert!(!away.reason.is_empty()),
        other => panic!("{other:?}"),
    }
    client.send_one(0, v1::request::Kind::Bye(v1::Bye { keep_session: true })).await;
    assert_eq!(client.end_codes().await.0, Code::Ok);
    let mut last = None;
    while let Ok(Some(step)) = steps.message().await {
        last = Some(step);
    }
    assert!(last.is_some(), "the drain reported no step");
    node.ended().await;
}

#[tokio::test]
async fn operators_see_what_their_key_allows() {
    let rights = ["publish = [\"*\"]", "observe = true", "admin = true"];
    let keys = [1, 2, 3].map(|random| generate(&[random; RANDOM_LEN]));
    let entries = keys.iter().zip(rights).map(|((id, key), right)| {
        let hash = KeyHash::of(key.as_bytes());
        format!("[[key]]\nid = \"{id}\"\nhash = \"{hash}\"\nnamespace = \"acme\"\n{right}\n")
    });
    let access = AccessPolicy::parse(&entries.collect::<String>(), &|_, _| Err(String::new()));
    let access = access.unwrap().into();
    let node = TestNode::with_config(|config| config.security.access = Some(access)).await;
    let [publisher, observer, admin] = keys.map(|(_, key)| key);
    let mut client = AdminClient::new(node.channel().await);
    for (key, namespace, expected) in [
        (&publisher, "", Err(Code::PermissionDenied)),
        (&observer, "", Ok("acme")),
        (&observer, "acme", Ok("acme")),
        (&observer, "shop", Err(Code::PermissionDenied)),
        (&admin, "", Ok("")),
        (&admin, "shop", Ok("shop")),
        (&admin, "a/b", Err(Code::InvalidArgument)),
    ] {
        let namespace = namespace.to_owned();
        let about = "42".to_owned();
        let why = v1::WhyRequest { about, namespace: namespace.clone(), ..Default::default() };
        let why = client.why(with_key(key, why)).await;
        assert_eq!(why.map(drop).map_err(|status| status.code()), expected.map(drop));
        let watch = with_key(key, v1::WatchClusterRequest { namespace });
        let seen = match client.watch_cluster(watch).await {
            Err(status) => Err(status.code()),
            Ok(documents) => {
                let mut documents = documents.into_inner();
                let first = within("a document arrives", documents.message()).await;
                let first = first.unwrap().expect("the stream continues");
                Ok(serde_json::from_str::<Overview>(&first.json).unwrap().namespace)
            }
        };
        assert_eq!(seen.as_deref().map_err(|code| *code), expected);
    }

    let watch = with_key(&admin, v1::WatchClusterRequest::default());
    let mut documents = client.watch_cluster(watch).await.unwrap().into_inner();
    let nobody = AccessPolicy::parse("", &|_, _| Err(String::new())).unwrap();
    node.broker().set_access(&nobody.into());
    let end = async {
        while documents.message().await?.is_some() {}
        Ok::<_, Status>(())
    };
    let end = within("the stream ends with its key", end).await;
    assert_eq!(end.unwrap_err().code(), Code::Unauthenticated);
}

fn with_key<T>(key: &str, message: T) -> Request<T> {
    let mut request = Request::new(message);
    request.metadata_mut().insert("authorization", format!("Bearer {key}").parse().unwrap());
    request
}

#[tokio::test]
async fn followed_topic_is_in_namespace_of_client() {
    let node = TestNode::start().await;
    let mut admin = AdminClient::new(node.channel().await);
    let mut client = Session::without_hello(&Caller::in_namespace("team"), &node).await.unwrap();
    let about = client.hello(v1::Hello::default()).await.session_id;
    client.subscribe(&["t"], &[]).await;
    let question = v1::WhyRequest { about, topic: "t".to_owned(), ..Default::default() };
    admin.why(v1::WhyRequest { follow: true, ..question.clone() }).await.unwrap();
    client.send(vec![(1, confirmed("t", "x"))]).await;
    let recorded = async || {
        let json = admin.why(question.clone()).await.unwrap().into_inner().json;
        let answer: Answer = serde_json::from_str(&json).unwrap();
        answer.messages.into_iter().next().map(|message| message.node).ok_or(json)
    };
    assert_eq!(eventually("the message is recorded", recorded).await, "a");
}
