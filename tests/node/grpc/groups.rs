//! Tests of groups and requests across nodes.

use std::collections::BTreeMap;

use cluster_tests::client::{Client, ClientError, Got, TIMEOUT};
use cluster_tests::grpc::{channel, to};
use cluster_tests::in_process::Cluster;
use waxwing_proto::v1;
use waxwing_proto::v1::admin_client::AdminClient;
use waxwing_proto::v1::pub_sub_client::PubSubClient;
use waxwing_proto::v1::request::Kind;

/// The topic has history in `Cluster::with_history`.
const TOPIC: &str = "history:orders";
const COUNT: usize = 90;

async fn member(cluster: &Cluster, node: &str, credit: u32) -> Client {
    let mut member = cluster.recorded(node, "member").await;
    member.request(Kind::JoinGroup("workers".to_owned())).await.unwrap();
    member.send(Kind::Credit(credit)).await.unwrap();
    member.subscribe_everywhere(&[TOPIC], &[]).await.unwrap();
    member
}

async fn subscriber(cluster: &Cluster, node: &str) -> Client {
    let mut subscriber = cluster.recorded(node, "subscriber").await;
    subscriber.subscribe_everywhere(&[TOPIC], &[]).await.unwrap();
    subscriber
}

async fn publish_numbers(cluster: &Cluster, node: &str) {
    let mut publisher = cluster.recorded(node, "publisher").await;
    for number in 0..COUNT {
        publisher.publish_text(TOPIC, &number.to_string()).await.unwrap();
    }
}

async fn read_numbers(client: &mut Client) -> Vec<usize> {
    let mut numbers = Vec::new();
    while numbers.len() < COUNT {
        numbers.push(client.message().await.unwrap().text().parse().unwrap());
    }
    numbers
}

/// Returns the numbers that the member receives until its stream ends.
async fn leave(mut member: Client) -> Vec<usize> {
    member.bye(false).await.unwrap();
    let mut numbers = Vec::new();
    loop {
        match member.event(TIMEOUT).await {
            Ok(Got::Message(message)) => numbers.push(message.text().parse().unwrap()),
            Err(ClientError::Ended(_)) => return numbers,
            other => panic!("{other:?} after {numbers:?}"),
        }
    }
}

#[track_caller]
fn expect_each_once(mut numbers: Vec<usize>) {
    numbers.sort_unstable();
    assert_eq!(numbers, Vec::from_iter(0..COUNT));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn members_share_while_subscribers_receive_all() {
    let cluster = Cluster::start(&["a", "b"]).await;
    let mut members = Vec::new();
    for node in ["a", "b", "b"] {
        members.push(member(&cluster, node, u32::MAX).await);
    }
    let mut subscribers = [subscriber(&cluster, "a").await, subscriber(&cluster, "b").await];
    publish_numbers(&cluster, "a").await;
    for subscriber in &mut subscribers {
        expect_each_once(read_numbers(subscriber).await);
    }
    let mut shares = Vec::new();
    for member in members {
        shares.push(leave(member).await);
    }
    assert!(shares.iter().all(|share| share.len() >= COUNT / 6), "{shares:?}");
    expect_each_once(shares.concat());
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn member_without_credit_is_avoided_across_nodes() {
    let cluster = Cluster::start(&["a", "b", "c"]).await;
    let stuck = member(&cluster, "b", 0).await;
    let mut ready = member(&cluster, "c", u32::MAX).await;
    publish_numbers(&cluster, "a").await;
    expect_each_once(read_numbers(&mut ready).await);
    assert_eq!(leave(stuck).await, [0_usize; 0]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn repeat_through_another_node_arrives_once() {
    let cluster = Cluster::start(&["a", "b", "c"]).await;
    let (on_b, on_c) =
        (member(&cluster, "b", u32::MAX).await, member(&cluster, "c", u32::MAX).await);
    let request = |number: usize| v1::PublishRequest {
        once: format!("key-{number}"),
        confirm: v1::Confirm::Node.into(),
        ..to(TOPIC, &number.to_string())
    };
    for node in ["a", "b", "c"] {
        let mut publisher = cluster.recorded(node, "publisher").await;
        publisher.publish_all((0..COUNT).map(request).collect()).await.unwrap();
    }
    expect_each_once([leave(on_b).await, leave(on_c).await].concat());
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn request_skips_subscribers_and_history() {
    let cluster = Cluster::with_history(&["a", "b"]).await;
    let mut subscribers = [subscriber(&cluster, "a").await, subscriber(&cluster, "b").await];
    let mut caller = cluster.recorded("a", "caller").await;
    let call = Kind::Call(v1::CallRequest {
        topic: TOPIC.to_owned(),
        payload: "ping".into(),
        ..Default::default()
    });
    assert_eq!(caller.request(call.clone()).await.unwrap_err().code(), Some("no_responders"));

    let mut service = member(&cluster, "b", u32::MAX).await;
    let id = caller.send(call).await.unwrap();
    let request = service.message().await.unwrap();
    assert_eq!(request.text(), "ping");
    let reply_to = request.headers["waxwing-reply-to"].clone();
    let response = v1::CallResponse { reply_to, payload: "pong".into(), ..Default::default() };
    service.request(Kind::Respond(response)).await.unwrap();
    assert_eq!(caller.reply(id).await.unwrap().payload, "pong");

    let confirm = v1::Confirm::Cluster.into();
    caller.publish_request(v1::PublishRequest { confirm, ..to(TOPIC, "later") }).await.unwrap();
    for subscriber in &mut subscribers {
        assert_eq!(subscriber.message().await.unwrap().text(), "later");
    }
    let mut calls = PubSubClient::new(channel(&cluster.node("a")).await);
    let everything = v1::HistoryRequest { topic: TOPIC.to_owned(), ..Default::default() };
    let batches = calls.history(everything).await.unwrap().into_inner().batches;
    let kept = batches.into_iter().flat_map(|batch| batch.messages).map(|it| it.payload);
    assert_eq!(Vec::from_iter(kept), ["later"]);
}

fn call(text: &str, timeout_ms: u32) -> Kind {
    let (topic, payload) = (TOPIC.to_owned(), text.to_owned().into());
    Kind::Call(v1::CallRequest { topic, payload, timeout_ms, ..Default::default() })
}

fn response(reply_to: &str, payload: impl Into<bytes::Bytes>) -> Kind {
    let (reply_to, payload) = (reply_to.to_owned(), payload.into());
    Kind::Respond(v1::CallResponse { reply_to, payload, ..Default::default() })
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn address_of_one_request_answers_no_other() {
    let cluster = Cluster::start(&["a", "b"]).await;
    let mut service = member(&cluster, "b", u32::MAX).await;
    let mut caller = cluster.recorded("a", "caller").await;
    let mut addresses = BTreeMap::new();
    for text in ["thumb", "auth"] {
        let id = caller.send(call(text, 0)).await.unwrap();
        addresses.insert(id, service.message().await.unwrap().headers["waxwing-reply-to"].clone());
    }
    let [(_, known), (id, right)] = Vec::from_iter(addresses).try_into().unwrap();
    let guessed = format!("{}/{id}", known.rsplit_once('/').unwrap().0);
    service.request(response(&guessed, "forged")).await.unwrap();
    service.request(response(&right, "true")).await.unwrap();
    assert_eq!(caller.reply(id).await.unwrap().payload, "true");
}

/// The caller reads only after the last response.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn reply_without_room_becomes_an_error() {
    for (node, limit) in [("a", "limits.mailbox"), ("b", "limits.link_window")] {
        let cluster = Cluster::start_with(&["a", "b"], |config| {
            (config.limits.mailbox, config.limits.link_window) = (2 << 20, 256 << 10);
        })
        .await;
        let mut service = member(&cluster, node, u32::MAX).await;
        let (mut caller, mut ids) = (cluster.recorded("a", "caller").await, Vec::new());
        for _ in 0..40 {
            ids.push(caller.send(call("picture", 0)).await.unwrap());
        }
        for _ in &ids {
            let reply_to = service.message().await.unwrap().headers["waxwing-reply-to"].clone();
            service.request(response(&reply_to, vec![0; 500_000])).await.unwrap();
        }
        let mut errors = Vec::new();
        for id in ids {
            errors.extend(caller.reply(id).await.unwrap().error);
        }
        let names_limit = |it: &v1::Error| it.code == "reply_lost" && it.message.contains(limit);
        assert!(!errors.is_empty() && errors.iter().all(names_limit), "{errors:?}");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn waiting_request_expires_or_has_less_time() {
    let cluster = Cluster::start(&["a", "b"]).await;
    let mut service = member(&cluster, "b", 0).await;
    let mut caller = cluster.recorded("a", "caller").await;
    caller.send(call("expires", 300)).await.unwrap();
    caller.send(call("waits", 60_000)).await.unwrap();
    let mut admin = AdminClient::new(channel(&cluster.node("b")).await);
    let only_one_waits = async {
        loop {
            let request = v1::DescribeTopicRequest { topic: TOPIC.to_owned() };
            let group = admin.describe_topic(request).await.unwrap().into_inner().groups.remove(0);
            if group.waiting == 1 && group.oldest.is_some_and(|age| age.seconds > 0) {
                return (group.name, group.members);
            }
            tokio::time::sleep(std::time::Duration::from_millis(20)).await;
        }
    };
    let group = tokio::time::timeout(TIMEOUT, only_one_waits).await.unwrap();
    assert_eq!(group, ("workers".to_owned(), 1));
    service.send(Kind::Credit(2)).await.unwrap();
    let request = service.message().await.unwrap();
    assert_eq!(request.text(), "waits");
    let left: u32 = request.headers["waxwing-timeout-ms"].parse().unwrap();
    assert!((30_000..=59_000).contains(&left), "{left}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn publish_loses_the_timeout_of_a_request() {
    let cluster = Cluster::start(&["a"]).await;
    let mut service = member(&cluster, "a", 1).await;
    let headers = ["waxwing-timeout-ms", "kept"].map(|name| (name.to_owned(), "1".to_owned()));
    let request = v1::PublishRequest {
        headers: headers.into(),
        confirm: v1::Confirm::Node.into(),
        ..to(TOPIC, "text")
    };
    cluster.recorded("a", "publisher").await.publish_request(request).await.unwrap();
    assert_eq!(Vec::from_iter(service.message().await.unwrap().headers.keys()), ["kept"]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn keys_do_not_decide_the_member() {
    let cluster = Cluster::start(&["a", "b"]).await;
    let mut members = Vec::new();
    for node in ["a", "b", "b", "b", "b"] {
        members.push(member(&cluster, node, u32::MAX).await);
    }
    let request = |number: usize| v1::PublishRequest {
        once: format!("key-{number}"),
        confirm: v1::Confirm::Node.into(),
        ..to(TOPIC, &number.to_string())
    };
    let mut publisher = cluster.recorded("a", "publisher").await;
    publisher.publish_all((0..COUNT).map(request).collect()).await.unwrap();
    // An answer of `b` follows the shares that it has passed back.
    members[1].subscribe_everywhere(&["fence"], &[]).await.unwrap();
    let share = leave(members.remove(0)).await.len();
    assert!((COUNT / 10..COUNT * 3 / 10).contains(&share), "{share}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn stopped_member_without_bye_causes_gap_for_its_topic() {
    let cluster = Cluster::start(&["a", "b"]).await;
    let (mut stopped, mut replica) =
        (member(&cluster, "a", 1).await, member(&cluster, "b", 1).await);
    let mut other = cluster.recorded("b", "other").await;
    other.request(Kind::JoinGroup("workers".to_owned())).await.unwrap();
    other.subscribe_everywhere(&["refunds"], &[]).await.unwrap();
    stopped.request(Kind::StopTaking(v1::StopTaking {})).await.unwrap();
    drop(stopped);
    assert!(matches!(replica.event(TIMEOUT).await, Ok(Got::Gap(_))));
    cluster.recorded("a", "publisher").await.publish_text("refunds", "next").await.unwrap();
    assert!(matches!(other.event(TIMEOUT).await, Ok(Got::Message(_))));
}
