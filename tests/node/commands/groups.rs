//! Tests of groups and requests, with the Rust client and the commands.

use std::future::ready;
use std::process::Stdio;
use std::sync::Arc;
use std::time::Duration;

use cluster_tests::cli;
use cluster_tests::in_process::{Cluster, options, publish};
use cluster_tests::wait::within;
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use tokio::io::{AsyncBufReadExt as _, BufReader};
use tokio::process::{Child, Command};
use tokio::sync::Barrier;
use waxwing_client::{Call, Client, Event, Group, Member, Request, RequestError, Serve};

const PATIENCE: Duration = Duration::from_secs(30);

/// Leaves, and returns the numbers that the member has received, and its moves.
async fn rest(mut member: Member) -> (Vec<u32>, u32) {
    let (mut numbers, mut moves) = (Vec::new(), 0);
    member.leave();
    while let Some(event) = within("an event", member.next()).await {
        match event {
            Event::Messages(batch) => numbers.extend(
                batch
                    .messages()
                    .map(|it| String::from_utf8_lossy(it.payload()).parse::<u32>().unwrap()),
            ),
            Event::Moved { .. } => moves += 1,
            other => panic!("{other:?}"),
        }
    }
    (numbers, moves)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn members_lose_nothing_in_drain_and_leave() {
    let mut cluster = Cluster::start(&["a", "b"]).await;
    let (a, b) = (cluster.client("a").await.0, cluster.client("b").await.0);
    let group = Group::new("g", ["t"]).prefetch(4);
    let (first, second) = (a.join(group.clone()).await.unwrap(), b.join(group).await.unwrap());
    for number in 0..100 {
        publish(&b, "t", &number.to_string()).await;
    }
    let _ = cluster.cli("a", &["drain"]).await.expect_code(0);
    within("the node stops", cluster.take("a").run()).await;
    let ((mut numbers, moves), (others, _)) = (rest(first).await, rest(second).await);
    numbers.extend(others);
    numbers.sort_unstable();
    assert_eq!((numbers, moves), ((0..100).collect(), 1));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn leave_interrupts_the_search_for_a_node() {
    let mut cluster = Cluster::start(&["a"]).await;
    let silent = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let mut options = options(&cluster.node("a"));
    options.addresses.push(silent.local_addr().unwrap().to_string());
    let (client, _events) = Client::connect(options).await.unwrap();
    let mut member = client.join(Group::new("g", ["t"])).await.unwrap();
    cluster.kill("a").await;
    // The session and the member each try the silent address, and would wait for 20 seconds.
    let _tries =
        within("two tries", async { tokio::join!(silent.accept(), silent.accept()) }).await;
    member.leave();
    let rest = async { while member.next().await.is_some() {} };
    tokio::time::timeout(Duration::from_secs(10), rest).await.expect("the member ends");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn dropped_member_and_killed_node_give_gaps() {
    let mut cluster = Cluster::start(&["a", "b"]).await;
    let (a, b) = (cluster.client("a").await.0, cluster.client("b").await.0);
    let dropped = a.join(Group::new("g", ["t"])).await.unwrap();
    publish(&a, "t", "unread").await;
    let mut member = a.join(Group::new("g", ["t"]).prefetch(1)).await.unwrap();
    let mut skip_to = async |what, wanted: fn(&Event) -> bool| {
        while !wanted(&within(what, member.next()).await.unwrap()) {}
    };
    drop(dropped);
    skip_to("a gap", |it| matches!(it, Event::Gap(_))).await;
    cluster.kill("a").await;
    skip_to("another gap", |it| matches!(it, Event::Gap(_))).await;
    skip_to("a join", |it| matches!(it, Event::Reconnected { .. })).await;
    for _ in 0..3 {
        publish(&b, "t", "more than the credit").await;
        skip_to("a message", |it| matches!(it, Event::Messages(_))).await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn failed_requests_name_cause_and_spare_others() {
    let cluster = Cluster::start(&["a", "b"]).await;
    let (a, b) = (cluster.client("a").await.0, cluster.client("b").await.0);
    let request =
        async |text: &str| b.request(Call::new("t", text.as_bytes()).timeout(PATIENCE)).await;
    let handler = |request: Request| {
        ready(match &*request.payload {
            b"error" => Err("sold out"),
            b"empty" => Err(""),
            b"large" => Ok(vec![0; 5 << 20]),
            other => Ok(other.to_ascii_uppercase()),
        })
    };
    let service = a.serve(Serve::new("t").concurrency(1), handler).await.unwrap();
    let large = "x".repeat(5 << 20);
    for (text, cause) in [
        ("error", "sold out"),
        ("empty", "handler failed"),
        ("large", "reply is too large"),
        (&large, "frame_too_large"),
    ] {
        let error = request(text).await.unwrap_err().to_string();
        assert!(error.contains(cause), "{error}");
        assert_eq!(request("hi").await.unwrap(), "HI");
    }
    within("the stop", service.stop()).await;
    assert_eq!(
        a.request(Call::new("t", b"").timeout(PATIENCE)).await,
        Err(RequestError::NoResponders)
    );
    let _silent = a.join(Group::new("g", ["t"])).await.unwrap();
    let time = Duration::from_millis(20);
    assert_eq!(
        b.request(Call::new("t", b"").timeout(time)).await,
        Err(RequestError::Timeout(time))
    );
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn closing_client_answers_its_running_requests() {
    let cluster = Cluster::start(&["a"]).await;
    let (server, caller) = (cluster.client("a").await.0, cluster.client("a").await.0);
    let barrier = Arc::new(Barrier::new(3));
    let shared = Arc::clone(&barrier);
    let handler = move |request: Request| {
        let barrier = Arc::clone(&shared);
        async move {
            barrier.wait().await;
            barrier.wait().await;
            Ok::<_, String>(request.payload)
        }
    };
    let _service = server.serve(Serve::new("t"), handler).await.unwrap();
    let closing = async {
        barrier.wait().await;
        tokio::join!(server.close(), barrier.wait())
    };
    let request = |payload| caller.request(Call::new("t", payload).timeout(PATIENCE));
    let (one, two, _) = tokio::join!(request(b"1"), request(b"2"), within("the close", closing));
    assert_eq!([one.unwrap(), two.unwrap()], ["1", "2"]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn slow_handlers_leave_other_slots_usable() {
    let cluster = Cluster::start(&["a"]).await;
    let client = cluster.client("a").await.0;
    let handler = async |request: Request| {
        if request.payload == "slow" {
            std::future::pending::<()>().await;
        }
        Ok::<_, String>("done")
    };
    let _service = client.serve(Serve::new("t").concurrency(4), handler).await.unwrap();
    for _ in 0..3 {
        publish(&client, "t", "slow").await;
    }
    for _ in 0..3 {
        assert_eq!(client.request(Call::new("t", b"").timeout(PATIENCE)).await.unwrap(), "done");
    }
}

/// Starts a command, and waits for its first notice.
async fn start(cluster: &Cluster, line: &str) -> Child {
    let line = format!("--node {} {line}", cluster.node("a").bound().grpc);
    let mut command = Command::from(cli::waxwing(&line.split(' ').collect::<Vec<_>>()));
    let mut child =
        command.stdout(Stdio::piped()).stderr(Stdio::piped()).kill_on_drop(true).spawn().unwrap();
    let mut lines = BufReader::new(child.stderr.as_mut().unwrap()).lines();
    within("a notice", lines.next_line()).await.unwrap();
    child
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn commands_serve_request_and_share_messages() {
    let cluster = Cluster::start(&["a"]).await;
    let run = async |line: &str| cluster.cli("a", &line.split(' ').collect::<Vec<_>>()).await;
    run("request find yes").await.expect_error(1, "no_responders");
    let service = start(&cluster, "serve find -- grep y").await;
    assert_eq!(run("request find yes").await.expect_code(0).stdout, "yes\n");
    assert_eq!(run("request find yes -o json").await.json()["payload"], "yes\n");
    run("request find no").await.expect_error(1, "grep ended with exit status: 1");

    run("subscribe t --group g --since 5m").await.expect_error(64, "--since");
    let member = || start(&cluster, "subscribe t --group g --raw");
    let children = [service, member().await, member().await];
    let _ = run("publish t m --count 600").await.expect_code(0);
    let mut printed = String::new();
    for child in children {
        kill(Pid::from_raw(child.id().unwrap().cast_signed()), Signal::SIGINT).unwrap();
        let output = within("the end", child.wait_with_output()).await.unwrap();
        printed += &cli::Output::from(output).expect_code(0).stdout;
    }
    assert_eq!(printed, "m\n".repeat(600));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn leaving_after_last_message_gives_no_gap() {
    let cluster = Cluster::start(&["a"]).await;
    for (topic, keeps_member) in [("break", false), ("close", true)] {
        let (client, other) = (cluster.client("a").await.0, cluster.client("a").await.0);
        let mut member = client.join(Group::new(topic, [topic])).await.unwrap();
        publish(&other, topic, "1").await;
        within("a message", member.next()).await.unwrap();
        let successor = other.join(Group::new(topic, [topic])).await.unwrap();
        member.leave();
        let _member = keeps_member.then_some(member);
        assert!(client.close().await);
        publish(&other, topic, "2").await;
        assert_eq!(rest(successor).await, (vec![2], 0));
    }
}
