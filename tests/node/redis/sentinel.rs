//! Tests of Sentinel clients, and of the health checks of load balancers for Redis.

use std::net::{Ipv4Addr, SocketAddr};
use std::time::Duration;

use cluster_tests::in_process::{Cluster, TestNode};
use cluster_tests::ports::Ports;
use cluster_tests::redis::{Redis, Reply, array};
use cluster_tests::wait::{until, within};
use waxwing::proxy::FaultTarget::{Datagrams, Downstream, Upstream};
use waxwing_config::Config;
use waxwing_node::NodeHandle;

fn port(node: &NodeHandle) -> String {
    node.bound().redis.expect("the Redis port is on").port().to_string()
}

/// The values of a field in a list of masters, replicas or Sentinels.
fn values(reply: &Reply, field: &str) -> Vec<String> {
    let Reply::Array(rows) = reply else { panic!("{reply:?}") };
    let value = |row: &Reply| {
        let Reply::Array(row) = row else { panic!("{row:?}") };
        row.chunks(2).find_map(|pair| match pair {
            [Reply::Bulk(key), Reply::Bulk(value)] if key == field.as_bytes() => {
                String::from_utf8(value.clone()).ok()
            }
            _ => None,
        })
    };
    rows.iter().filter_map(value).collect()
}

/// The master's port. `None` if the node closes the connection.
async fn master(node: &NodeHandle) -> Option<String> {
    let mut client = Redis::connect(node).await;
    client.send_command(&[b"SENTINEL", b"MASTERS"]).await;
    values(&within("a reply or the end", client.read()).await.ok()?, "port").pop()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn all_nodes_name_one_plain_port() {
    let cluster = Cluster::start_with(&["b", "a", "c"], |config| {
        config.listen.redis_cluster = Some(SocketAddr::from((Ipv4Addr::LOCALHOST, 0)));
    })
    .await;
    let [oldest, a, c] = ["b", "a", "c"].map(|name| cluster.node(name));
    let master = array(b'*', &[b"127.0.0.1", port(&oldest).as_bytes()]);
    for node in [&oldest, &a, &c] {
        let request: &[&[u8]] = &[b"SENTINEL", b"get-master-addr-by-name", b"orders"];
        Redis::connect(node).await.expect_reply(request, &master).await;
    }
    let mut client = Redis::connect(&a).await;
    let masters = client.call(&[b"SENTINEL", b"MASTERS"]).await;
    assert_eq!(values(&masters, "name"), ["mymaster", "orders"]);
    let sentinels = client.call(&[b"SENTINEL", b"SENTINELS", b"orders"]).await;
    assert_eq!(values(&sentinels, "port"), [&oldest, &c].map(port));
    // Predis expects the role `slave` of a listed replica.
    client.expect_reply(&[b"SENTINEL", b"REPLICAS", b"orders"], b"*0\r\n").await;

    // A Sentinel client queries one node, so it needs the count of all.
    client.expect_reply(&[b"SUBSCRIBE", b"x"], &array(b'*', &[b"subscribe", b"x", b":1"])).await;
    let mut on_master = Redis::connect(&oldest).await;
    on_master.expect_reply(&[b"PUBSUB", b"NUMSUB", b"x"], &array(b'*', &[b"x", b":1"])).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn switch_announces_names_from_other_nodes() {
    let mut cluster = Cluster::start(&["a", "b", "c"]).await;
    let [a, b, c] = ["a", "b", "c"].map(|name| cluster.node(name));
    Redis::connect(&a).await.call(&[b"SENTINEL", b"MASTER", b"orders"]).await;
    let mut listener = Redis::connect(&c).await;
    let has_name =
        async || values(&listener.call(&[b"SENTINEL", b"MASTERS"]).await, "name").len() == 2;
    until("c has the name", has_name).await;
    listener.call(&[b"SUBSCRIBE", b"+switch-master"]).await;
    let mut expect_switch = async |old, new| {
        for name in ["mymaster", "orders"] {
            let text = format!("{name} 127.0.0.1 {} 127.0.0.1 {}", port(old), port(new));
            listener.expect(&array(b'*', &[b"message", b"+switch-master", text.as_bytes()])).await;
        }
    };
    let killed = c.clock().now();
    cluster.kill("a").await;
    expect_switch(&a, &b).await;
    assert!(
        c.clock().now().since(killed) >= Duration::from_secs(3),
        "ioredis needs time to reconnect"
    );
    let drain = b.drain(Duration::from_secs(20));
    within("b drains", async { tokio::join!(expect_switch(&b, &c), drain) }).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn node_announces_switch_right_after_its_start() {
    let cluster = Cluster::start(&["a", "b", "c"]).await;
    let [a, b] = ["a", "b"].map(|name| cluster.node(name));
    let mut config = Config::for_test("d");
    config.cluster.seeds = [&a, &b].map(|it| it.bound().peer.to_string()).into();
    let d = TestNode::ready(config).await;
    until("d names the master", async || master(&d).await == Some(port(&a))).await;
    let mut listener = Redis::connect(&d).await;
    listener.call(&[b"SUBSCRIBE", b"+switch-master"]).await;
    let text = format!("mymaster 127.0.0.1 {} 127.0.0.1 {}", port(&a), port(&b));
    let switch = array(b'*', &[b"message", b"+switch-master", text.as_bytes()]);
    let drain = a.drain(Duration::from_secs(20));
    within("a drains", async { tokio::join!(listener.expect(&switch), drain) }).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn star_receives_switches_only_beside_sentinel_clients() {
    let mut cluster = Cluster::start(&["a", "b", "c", "d"]).await;
    let [b, c, d] = ["b", "c", "d"].map(|name| cluster.node(name));
    let mut listener = Redis::connect(&d).await;
    listener.call(&[b"PSUBSCRIBE", b"*"]).await;
    let mut witness = Redis::connect(&c).await;
    witness.call(&[b"SUBSCRIBE", b"+switch-master"]).await;
    cluster.kill("a").await;
    within("a switch is announced", witness.read()).await.unwrap();
    until("d has lost a", async || d.membership().members().live_peers().count() == 2).await;
    listener.expect_reply(&[b"PING"], &array(b'*', &[b"pong", b""])).await;

    Redis::connect(&b).await.call(&[b"SENTINEL", b"MASTER", b"mymaster"]).await;
    let has_namespace = async || d.membership().me().network.sentinel_names == "default";
    until("d knows of the client", has_namespace).await;
    cluster.kill("b").await;
    let (old, new) = (port(&b), port(&c));
    for (channel, text) in [
        ("+sdown", format!("master mymaster 127.0.0.1 {old}")),
        ("+switch-master", format!("mymaster 127.0.0.1 {old} 127.0.0.1 {new}")),
    ] {
        listener
            .expect(&array(b'*', &[b"pmessage", b"*", channel.as_bytes(), text.as_bytes()]))
            .await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn stopped_nodes_remain_sentinels() {
    let mut cluster = Cluster::start(&["a", "b", "c"]).await;
    let c = cluster.node("c");
    let mut client = Redis::connect(&c).await;
    within("a drains", cluster.take("a").drain(Duration::from_secs(20))).await;
    cluster.kill("b").await;
    until("the last node is the master", async || master(&c).await == Some(port(&c))).await;
    let masters = client.call(&[b"SENTINEL", b"MASTERS"]).await;
    assert_eq!(values(&masters, "num-other-sentinels"), ["2"]);
    let sentinels = client.call(&[b"SENTINEL", b"SENTINELS", b"mymaster"]).await;
    assert_eq!(values(&sentinels, "flags"), ["s_down,sentinel,disconnected"; 2]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn cut_off_node_waits_until_peers_refuse() {
    let mut cluster = Cluster::proxied(["a", "b", "c"].map(Config::for_test)).await;
    let [a, c] = ["a", "c"].map(|name| cluster.node(name));
    let mut listener = Redis::connect(&c).await;
    listener.call(&[b"SUBSCRIBE", b"+switch-master"]).await;
    for (from, to) in [("a", "c"), ("b", "c"), ("c", "a"), ("c", "b")] {
        cluster.connections(from, to).only(&[Upstream, Downstream, Datagrams]).cut();
    }
    until("c is alone", async || {
        assert_ne!(master(&c).await, Some(port(&c)));
        c.membership().members().live_peers().count() == 0
    })
    .await;
    assert_eq!((master(&a).await, master(&c).await), (Some(port(&a)), None));
    listener.expect_reply(&[b"PING"], &array(b'*', &[b"pong", b""])).await;

    cluster.kill("a").await;
    cluster.kill("b").await;
    let text = format!("mymaster 127.0.0.1 {} 127.0.0.1 {}", port(&a), port(&c));
    listener.expect(&array(b'*', &[b"message", b"+switch-master", text.as_bytes()])).await;
    assert_eq!(master(&c).await, Some(port(&c)));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn node_without_link_is_no_master() {
    let cluster = Cluster::proxied(["a", "b"].map(Config::for_test)).await;
    let mut client = Redis::connect(&cluster.node("b")).await;
    let mut master = async || values(&client.call(&[b"SENTINEL", b"MASTERS"]).await, "port");
    assert_eq!(master().await, [port(&cluster.node("a"))]);
    cluster.connections("b", "a").cut();
    let b = cluster.node("b");
    until("b names itself", async || master().await == [port(&b)]).await;
    assert_eq!(b.membership().members().live_peers().count(), 1, "a is not down yet");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn node_that_cannot_join_is_loading() {
    let (seed, mut config) = (TestNode::start().await, Config::for_test("b"));
    config.cluster.seeds = vec![seed.bound().peer.to_string()];
    config.advertise.peer = Some(Ports::reserve().peer.to_string());
    let node = TestNode::launch(config).await;
    let has_failed = async || node.broker().is_ready() && node.membership().isolated().is_some();
    until("it notices its wrong address", has_failed).await;
    for (node, is_loading) in [(&node, true), (&seed, false)] {
        let mut client = Redis::connect(node).await;
        let reply = client.first_line(&["PING"]).await;
        assert_eq!(reply.starts_with("-LOADING "), is_loading, "{reply}");
        assert_eq!(master(node).await.is_none(), is_loading);
        let expected = format!("# Persistence\r\nloading:{}\r\n", u8::from(is_loading));
        assert_eq!(client.call(&[b"INFO", b"persistence"]).await, Reply::Bulk(expected.into()));
    }
}
