//! Links between nodes on loopback.

use std::sync::atomic::Ordering;
use std::time::Duration;

use bytes::Bytes;
use waxwing_base::types::{ClusterName, Incarnation};
use waxwing_config::Secret;
use waxwing_membership::{LinkEvidence, Member, MemberState};
use waxwing_runtime::supervise::Clock;

use super::nodes::{
    LONG_SILENCE, Node, Plan, SHORT_SILENCE, connected, eventually, mesh, name, start,
};
use super::proxy::Proxy;
use super::recorder::Event;
use crate::{Direction, LinkState, PeerDirectory};

const IN: Direction = Direction::In;
const OUT: Direction = Direction::Out;

fn numbered(range: std::ops::Range<u32>) -> impl Iterator<Item = Bytes> {
    range.map(|n| Bytes::copy_from_slice(&n.to_be_bytes()))
}

fn check_numbered(items: &[Bytes], range: std::ops::Range<u32>) {
    let same = items.iter().eq(numbered(range.clone()).collect::<Vec<_>>().iter());
    assert!(same, "{} items instead of {range:?}", items.len());
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn three_nodes_link_in_both_directions() {
    let nodes = mesh(["a", "b", "c"]).await;
    for node in &nodes {
        let report = node.links.report();
        assert_eq!(report.len(), 4);
        assert!(report.iter().all(|row| row.state == LinkState::Up && row.problem.is_none()));
        for other in nodes.iter().filter(|other| other.name() != node.name()) {
            let other = other.name();
            // The report shows a link before the directory and the handler learn of it.
            eventually("each has learned of the link once", || {
                let ups = [IN, OUT].map(|way| {
                    node.recorder.count(other.as_str(), way, &Event::Up { had_epoch: false })
                });
                (node.directory.saw(other.as_str(), LinkEvidence::Up) && ups == [1, 1])
                    .then_some(())
            })
            .await;
        }
    }
    for node in nodes {
        node.stop().await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn many_items_arrive_in_order_and_are_acknowledged() {
    let [a, b] = mesh(["a", "b"]).await;
    let source = a.recorder.source("b", OUT).unwrap();
    source.content(numbered(0..100_000));
    let big = Bytes::from(vec![9; 1 << 20]);
    source.content([big.clone()]);
    let items = eventually("all items", || {
        let items = b.recorder.items("a");
        (items.len() > 100_000).then_some(items)
    })
    .await;
    check_numbered(&items[..100_000], 0..100_000);
    assert_eq!(items[100_000], big);
    eventually("all acknowledged", || (a.report("b", OUT).unacked_bytes == 0).then_some(())).await;
    assert_eq!(a.report("b", OUT).lag, None);
    assert_eq!(b.recorder.count("a", IN, &Event::SequenceGap), 0);
    assert!(a.recorder.items("b").is_empty());
    for node in [a, b] {
        node.stop().await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn control_frames_precede_content() {
    let control: Vec<_> = (0..100).map(|n| Bytes::from(format!("control {n}"))).collect();
    let plans = ["a", "b"].map(|name| Plan {
        control: control.clone(),
        content: numbered(0..1_000).collect(),
        ..Plan::new(name)
    });
    let nodes = start(plans).await;
    connected(&nodes).await;
    let [a, b] = &nodes;
    for (node, peer) in [(a, "b"), (b, "a")] {
        eventually("all content", || (node.recorder.items(peer).len() == 1_000).then_some(()))
            .await;
        for direction in [IN, OUT] {
            let expected: Vec<_> = control.iter().cloned().map(Event::Control).collect();
            let received = eventually("all control", || {
                let received: Vec<_> = node
                    .recorder
                    .of(peer, direction)
                    .into_iter()
                    .map(|t| t.event)
                    .filter(|event| matches!(event, Event::Control(_) | Event::Content(_)))
                    .collect();
                (received.len() >= expected.len()).then_some(received)
            })
            .await;
            assert_eq!(received[..expected.len()], expected, "{direction:?}");
        }
    }
    for node in nodes {
        node.stop().await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn pings_carry_digests_and_measure_the_round_trip() {
    let clock = Clock::new();
    let began = clock.now();
    let [a, b] = mesh(["a", "b"]).await;
    for (node, peer) in [(&a, "b"), (&b, "a")] {
        let digest = Event::Ping(format!("digest of {peer}").into());
        for direction in [IN, OUT] {
            eventually("repeated pings", || {
                (node.recorder.count(peer, direction, &digest) >= 3).then_some(())
            })
            .await;
            let rtt = eventually("a round trip", || node.report(peer, direction).rtt).await;
            assert!(rtt <= clock.now().since(began), "{rtt:?}");
        }
    }
    for node in [a, b] {
        node.stop().await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn state_follows_control_and_invalid_state_ends_link() {
    let plans = ["a", "b"].map(|name| Plan {
        control: vec!["control".into()],
        content: vec!["content".into()],
        ..Plan::new(name)
    });
    let nodes = start(plans).await;
    connected(&nodes).await;
    let [a, b] = &nodes;
    for (node, peer) in [(a, "b"), (b, "a")] {
        for direction in [IN, OUT] {
            let expected = [
                Event::Control("control".into()),
                Event::State(format!("state of {peer}").into()),
                Event::Content(vec!["content".into()]),
            ];
            let expected = if direction == IN { &expected[..] } else { &expected[..2] };
            let received = eventually("all frames", || {
                let mut received: Vec<_> = node
                    .recorder
                    .of(peer, direction)
                    .into_iter()
                    .map(|recorded| recorded.event)
                    .collect();
                received.retain(|event| {
                    !matches!(event, Event::Up { .. } | Event::Ping(_) | Event::StatePing(_))
                });
                (received.len() >= expected.len()).then_some(received)
            })
            .await;
            assert_eq!(received, expected, "{direction:?}");
            let ping = Event::StatePing(format!("digest of {peer}").into());
            eventually("a ping", || {
                (node.recorder.count(peer, direction, &ping) > 0).then_some(())
            })
            .await;
        }
    }
    a.recorder.source("b", IN).unwrap().state("late");
    let late = Event::State("late".into());
    eventually("state without other frames", || {
        (b.recorder.count("a", OUT, &late) > 0).then_some(())
    })
    .await;
    a.recorder.source("b", OUT).unwrap().state("nonsense");
    eventually("the end of the link", || {
        (b.recorder.count("a", IN, &Event::Down) > 0).then_some(())
    })
    .await;
    for node in nodes {
        node.stop().await;
    }
}

/// Starts a and b, with a proxy on the link from a to b. `silences` are their timeouts.
async fn proxied(silences: [Duration; 2]) -> (Node, Node, Proxy) {
    let (mut a, mut b) = (Plan::new("a"), Plan::new("b"));
    [a.config.limits.silence, b.config.limits.silence] = silences;
    let (a, b) = (a.start().await, b.start().await);
    let proxy = Proxy::before(&b, &a.supervisor).await;
    a.directory.dial_at("b", proxy.address);
    a.meet(&b);
    b.meet(&a);
    let nodes = [a, b];
    connected(&nodes).await;
    let [a, b] = nodes;
    (a, b, proxy)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn cut_link_resumes_without_loss() {
    const ITEMS: u32 = 20_000;
    let (a, b, proxy) = proxied([LONG_SILENCE; 2]).await;
    let again = Event::Up { had_epoch: true };
    for cuts in 1..=5 {
        let first = (u32::try_from(cuts).unwrap() - 1) * ITEMS;
        a.recorder.source("b", OUT).unwrap().content(numbered(first..first + ITEMS / 2));
        eventually("some items arrive", || {
            (b.recorder.items("a").len() > first as usize).then_some(())
        })
        .await;
        // The other items are in flight or queued when the link is cut.
        proxy.hold(true);
        a.recorder.source("b", OUT).unwrap().content(numbered(first + ITEMS / 2..first + ITEMS));
        eventually("items are in flight", || (a.report("b", OUT).unacked_bytes > 0).then_some(()))
            .await;
        proxy.cut();
        proxy.hold(false);
        eventually("the link is back", || {
            (a.recorder.count("b", OUT, &again) >= cuts && a.connected(&b) && b.connected(&a))
                .then_some(())
        })
        .await;
        assert!(b.recorder.count("a", IN, &again) >= cuts);
    }
    assert!(a.directory.saw("b", LinkEvidence::Ended));
    assert!(a.report("b", OUT).reconnects >= 5);
    assert_eq!(a.report("b", IN).reconnects, 0, "the other direction was not touched");
    eventually("all content", || (b.recorder.items("a").len() >= 5 * ITEMS as usize).then_some(()))
        .await;
    check_numbered(&b.recorder.items("a"), 0..5 * ITEMS);
    assert_eq!(b.recorder.count("a", IN, &Event::SequenceGap), 0);
    assert!(a.report("b", OUT).retransmitted > 0, "no cut happened while items were in flight");
    let source = a.recorder.source("b", OUT).unwrap();
    eventually("all content is released", || {
        (source.unsettled.load(Ordering::Relaxed) == 0).then_some(())
    })
    .await;
    for node in [a, b] {
        node.stop().await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn only_content_after_declared_loss_arrives() {
    let (a, b, proxy) = proxied([LONG_SILENCE; 2]).await;
    a.recorder.source("b", OUT).unwrap().content(numbered(0..10));
    eventually("content", || (b.recorder.items("a").len() == 10).then_some(())).await;
    proxy.hold(true);
    a.recorder.source("b", OUT).unwrap().content(numbered(10..20));
    eventually("items are in flight", || (a.report("b", OUT).unacked_bytes > 0).then_some(()))
        .await;
    b.recorder.all_lost.store(true, Ordering::Relaxed);
    proxy.cut();
    eventually("a's link is down", || {
        (a.recorder.count("b", OUT, &Event::Down) == 1).then_some(())
    })
    .await;
    proxy.hold(false);
    let again = Event::Up { had_epoch: true };
    eventually("a new link", || (a.recorder.count("b", OUT, &again) == 1).then_some(())).await;
    for cuts in 2..4 {
        // Later hellos repeat the declaration of loss, but it must apply once.
        let first = 10 * cuts;
        a.recorder.source("b", OUT).unwrap().content(numbered(first..first + 10));
        proxy.cut();
        let ups = usize::try_from(cuts).unwrap();
        eventually("a new link", || (a.recorder.count("b", OUT, &again) == ups).then_some(()))
            .await;
    }
    eventually("the rest", || (b.recorder.items("a").len() >= 30).then_some(())).await;
    let expected: Vec<_> = numbered(0..10).chain(numbered(20..40)).collect();
    assert_eq!(b.recorder.items("a"), expected);
    assert_eq!(b.recorder.count("a", IN, &Event::SequenceGap), 0);
    for node in [a, b] {
        node.stop().await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn new_link_starts_after_the_old_reader_ended() {
    // The connection to b is stalled. Node a gives up and dials b directly, while b keeps the old
    // link.
    let (a, b, proxy) = proxied([SHORT_SILENCE, LONG_SILENCE]).await;
    a.directory.dial_at("b", b.address);
    proxy.hold(true);
    eventually("a is connected directly", || {
        (b.recorder.count("a", IN, &Event::Up { had_epoch: true }) == 1).then_some(())
    })
    .await;
    b.recorder.check_epochs();
    proxy.hold(false);
    a.recorder.source("b", OUT).unwrap().content(numbered(0..10));
    eventually("content on the new link", || (b.recorder.items("a").len() == 10).then_some(()))
        .await;
    for node in [a, b] {
        node.stop().await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn stalled_link_is_bounded_and_delays_no_other() {
    let mut plan = Plan::new("a");
    plan.config.limits.silence = Duration::from_secs(60);
    let a = plan.start().await;
    let mut plan = Plan::new("b");
    plan.config.limits.silence = Duration::from_secs(60);
    let b = plan.start().await;
    let c = Plan::new("c").start().await;
    let proxy = Proxy::before(&b, &a.supervisor).await;
    a.directory.dial_at("b", proxy.address);
    for (one, other) in [(&a, &b), (&b, &a), (&a, &c), (&c, &a)] {
        one.meet(other);
    }
    eventually("a is connected to both", || (a.connected(&b) && a.connected(&c)).then_some(()))
        .await;
    proxy.hold(true);
    let item = Bytes::from(vec![1; 8 << 10]);
    let total = 32 << 20;
    let to_b = a.recorder.source("b", OUT).unwrap();
    to_b.content(vec![item.clone(); total / item.len()]);
    a.recorder.source("c", OUT).unwrap().content(vec![item.clone(); total / item.len()]);
    eventually("c has all", || (c.recorder.items("a").len() == total / item.len()).then_some(()))
        .await;
    // Windows, socket buffers and HTTP/2's buffer hold a part of the content, never all.
    let unacked = a.report("b", OUT).unacked_bytes;
    assert!(unacked > 0 && unacked < 24 << 20, "{unacked}");
    let acknowledged = total - to_b.waiting_bytes() - usize::try_from(unacked).unwrap();
    assert!(acknowledged <= b.recorder.items("a").len() * item.len());
    assert!(a.report("b", OUT).lag.is_some());
    proxy.hold(false);
    eventually("b has all", || (b.recorder.items("a").len() == total / item.len()).then_some(()))
        .await;
    for node in [a, b, c] {
        node.stop().await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn silent_link_ends_and_comes_back() {
    let (a, b, proxy) = proxied([SHORT_SILENCE; 2]).await;
    proxy.hold(true);
    eventually("both ends report a problem", || {
        let silent = |node: &Node, peer, direction| {
            let row = node.report(peer, direction);
            row.state != LinkState::Up && row.problem.is_some()
        };
        (silent(&a, "b", OUT) && silent(&b, "a", IN)).then_some(())
    })
    .await;
    assert_eq!(a.report("b", IN).state, LinkState::Up);
    proxy.hold(false);
    connected(std::slice::from_ref(&a)).await;
    eventually("the link is back", || (a.connected(&b) && b.connected(&a)).then_some(())).await;
    for node in [a, b] {
        node.stop().await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn slow_handler_receives_everything() {
    let [a, b] = mesh(["a", "b"]).await;
    b.recorder.be_slow(true);
    let item = Bytes::from(vec![1; 1 << 10]);
    a.recorder.source("b", OUT).unwrap().content(vec![item; 4 << 10]);
    eventually("all content", || (b.recorder.items("a").len() == 4 << 10).then_some(())).await;
    for node in [a, b] {
        node.stop().await;
    }
}

/// Starts two nodes with different settings. Returns the problems that both ends report for a's
/// link to b, a's first.
async fn refused(change: impl FnOnce(&mut Plan)) -> [String; 2] {
    let mut plan = Plan::new("a");
    change(&mut plan);
    let [a, b] = start([plan, Plan::new("b")]).await;
    let problems = [a.refused("b", OUT).await, b.refused("a", IN).await];
    assert!(!a.connected(&b) && !b.connected(&a));
    assert!(a.recorder.events.lock().is_empty() && b.recorder.events.lock().is_empty());
    for node in [a, b] {
        node.stop().await;
    }
    problems
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn both_ends_report_a_refusal() {
    let unproven = "the caller has not proven that it is a";
    let problems = refused(|a| a.config.secrets = vec![Secret::new(b"another".to_vec())]).await;
    assert!(problems.iter().all(|problem| problem.contains("wrong_secret")), "{problems:?}");
    assert!(problems[1].ends_with(unproven), "{problems:?}");
    let problems = refused(|a| a.config.cluster = ClusterName::parse("another").unwrap()).await;
    assert!(problems.iter().all(|problem| problem.contains("wrong_cluster")), "{problems:?}");
    let problems = refused(|a| {
        a.config.settings.insert("presence.linger".to_owned(), "6s".to_owned());
    })
    .await;
    assert!(problems.iter().all(|problem| problem.contains("presence.linger")), "{problems:?}");
    assert!(!problems[1].contains(unproven), "{problems:?}");
    let problems = refused(|a| a.config.versions = 9..=9).await;
    assert!(problems.iter().all(|problem| problem.contains("version")), "{problems:?}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn changed_secret_applies_to_new_handshakes() {
    let mut plan = Plan::new("a");
    plan.config.secrets = vec![Secret::new(b"new".to_vec())];
    let [a, b] = start([plan, Plan::new("b")]).await;
    a.refused("b", OUT).await;
    b.links.set_secrets(&[Secret::new(b"new".to_vec()), Secret::new(b"the secret".to_vec())]);
    let nodes = [a, b];
    connected(&nodes).await;
    for node in nodes {
        node.stop().await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn new_incarnation_reconnects_all_links() {
    let nodes = mesh(["a", "b"]).await;
    let [a, b] = &nodes;
    let me = Member { incarnation: Incarnation(5), ..a.directory.me() };
    a.directory.set(me);
    eventually("b sees another incarnation", || {
        b.directory.saw("a", LinkEvidence::OtherIncarnation(Incarnation(5))).then_some(())
    })
    .await;
    assert!(!b.connected(a));
    b.meet(a);
    connected(&nodes).await;
    let first = Event::Up { had_epoch: false };
    assert_eq!(b.recorder.count("a", IN, &first), 2, "a new incarnation has no earlier epoch");
    assert!(b.recorder.of("a", IN).last().unwrap().epoch.sender == Incarnation(5));
    for node in nodes {
        node.stop().await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn restarted_node_is_linked_again() {
    let [a, b] = mesh(["a", "b"]).await;
    b.stop().await;
    eventually("the ended link and the refused dial are evidence", || {
        (a.directory.saw("b", LinkEvidence::Ended) && a.directory.saw("b", LinkEvidence::Refused))
            .then_some(())
    })
    .await;
    a.directory.set(Member { state: MemberState::Down, ..a.directory.member("b") });
    assert_eq!(a.report("b", OUT).state, LinkState::Down);
    let b = Plan { incarnation: 2, ..Plan::new("b") }.start().await;
    b.meet(&a);
    a.meet(&b);
    let nodes = [a, b];
    connected(&nodes).await;
    for node in nodes {
        node.stop().await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn removed_member_has_no_link() {
    let [a, b] = mesh(["a", "b"]).await;
    a.directory.forget("b");
    eventually("both directions end", || {
        let down = |direction| a.recorder.count("b", direction, &Event::Down) == 1;
        (down(IN) && down(OUT)).then_some(())
    })
    .await;
    assert!(a.links.report().is_empty());
    let problem = b.refused("a", OUT).await;
    assert!(problem.contains("not_a_member"), "{problem}");
    assert!(!a.supervisor.report().iter().any(|task| task.kind == "link-dialer"));
    for node in [a, b] {
        node.stop().await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn leaving_member_is_not_dialed_again() {
    let (a, b, proxy) = proxied([LONG_SILENCE; 2]).await;
    a.directory.set(Member { state: MemberState::Leaving, ..a.directory.member("b") });
    a.recorder.source("b", OUT).unwrap().content(numbered(0..10));
    eventually("content arrives", || (b.recorder.items("a").len() == 10).then_some(())).await;
    proxy.cut();
    eventually("the link ends", || (a.report("b", OUT).state == LinkState::Down).then_some(()))
        .await;
    a.directory.set(Member { state: MemberState::Ready, ..a.directory.member("b") });
    eventually("it is dialed again", || a.connected(&b).then_some(())).await;
    assert_eq!(a.recorder.count("b", OUT, &Event::Up { had_epoch: true }), 1);
    for node in [a, b] {
        node.stop().await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn invalid_frame_ends_only_its_own_link() {
    let [a, b, c] = mesh(["a", "b", "c"]).await;
    for (direction, other, ups) in [(OUT, IN, 1), (IN, OUT, 1), (OUT, IN, 2), (IN, OUT, 2)] {
        let payload = if ups == 1 { "nonsense" } else { "panic" };
        a.recorder.source("b", direction).unwrap().control(payload);
        let again = Event::Up { had_epoch: true };
        eventually("a new epoch", || {
            let both = a.recorder.count("b", direction, &again) == ups
                && b.recorder.count("a", other, &again) == ups;
            both.then_some(())
        })
        .await;
    }
    assert_eq!(b.recorder.count("a", OUT, &Event::Down), 2);
    assert_eq!(b.recorder.count("a", IN, &Event::Down), 2);
    assert_eq!(
        c.recorder.of("a", IN).iter().filter(|recorded| recorded.event == Event::Down).count(),
        0
    );
    assert_eq!(a.report("c", OUT).reconnects, 0);
    assert_eq!(a.links.report().iter().filter(|row| row.peer == name("b")).count(), 2);
    for node in [a, b, c] {
        node.stop().await;
    }
}

#[tokio::test]
async fn backlog_of_small_frames_keeps_link() {
    const ITEMS: usize = 50_000;
    let [a, b] = ["a", "b"].map(|name| {
        let mut plan = Plan::new(name);
        plan.config.limits.silence = Duration::from_secs(3_600);
        plan.config.limits.window_age = Duration::from_secs(3_600);
        plan
    });
    let (a, b) = (a.start().await, b.start().await);
    let proxy = Proxy::before(&b, &b.supervisor).await;
    a.directory.dial_at("b", proxy.address);
    b.meet(&a);
    a.meet(&b);
    let source = eventually("the link", || a.recorder.source("b", Direction::Out)).await;
    proxy.hold(true);
    for _ in 0..ITEMS {
        source.content([Bytes::from_static(b"x")]);
        tokio::task::yield_now().await;
    }
    proxy.hold(false);
    let downs = || b.recorder.count("a", Direction::In, &Event::Down);
    let is_over = || b.recorder.items("a").len() == ITEMS || downs() > 0;
    eventually("all items", || is_over().then_some(())).await;
    assert_eq!(downs(), 0);
    a.stop().await;
    b.stop().await;
}
