//! Tests of presence between nodes, with failures, drains and restarts.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use cluster_tests::http::get;
use cluster_tests::in_process::{Cluster, topic};
use cluster_tests::wait::{until, within};
use parking_lot::Mutex;
use waxwing_base::types::SessionId;
use waxwing_config::Config;
use waxwing_membership::MemberState;
use waxwing_node::NodeHandle;
use waxwing_presence::{Owner, Track};
use waxwing_proto::v1::presence_client::PresenceClient;
use waxwing_proto::v1::{CountRequest, ListRequest};
use waxwing_replicator::{Listed, Update, UpdateKind, Watcher, Watching};

const LINGER: Duration = Duration::from_secs(5);

fn owner(session: u8) -> Owner {
    Owner { session: SessionId([session; 16]), epoch: 1, linger: LINGER }
}

fn track(node: &NodeHandle, owner: &Owner, room: &str, keys: impl IntoIterator<Item = String>) {
    let topic = topic(node, room);
    let track = |key: String| Track {
        topic: topic.clone(),
        key: key.into(),
        id: None,
        meta: "{}".into(),
        revision: 1,
    };
    let tracks: Vec<Track> = keys.into_iter().map(track).collect();
    for result in node.replicator().track_all(owner, &tracks) {
        result.unwrap();
    }
}

fn count(node: &NodeHandle, room: &str) -> usize {
    node.replicator().count(&topic(node, room)).presences
}

fn keys(node: &NodeHandle, room: &str) -> Vec<String> {
    let page = node.replicator().list(&topic(node, room), &Default::default());
    page.entries.iter().map(|entry| entry.shown.key().to_owned()).collect()
}

/// Watcher that keeps the list and counts the events.
#[derive(Default)]
struct Watch {
    state: Mutex<WatchState>,
}

#[derive(Default)]
struct WatchState {
    snapshots: usize,
    list: BTreeMap<(String, String), String>,
    joins: usize,
    leaves: usize,
}

fn key_and_id(listed: &Listed) -> (String, String) {
    (listed.shown.key().to_owned(), listed.shown.id().to_owned())
}

impl Watcher for Watch {
    fn push(&self, update: &Arc<Update>) -> bool {
        let mut state = self.state.lock();
        match &update.kind {
            UpdateKind::Snapshot { entries, .. } => {
                state.snapshots += 1;
                for entry in entries {
                    state.list.insert(key_and_id(entry), entry.shown.reference().to_string());
                }
            }
            UpdateKind::Diff { joins, updates, leaves } => {
                state.joins += joins.len();
                state.leaves += leaves.len();
                for entry in joins.iter().chain(updates.iter().map(|(entry, _)| entry)) {
                    state.list.insert(key_and_id(entry), entry.shown.reference().to_string());
                }
                for entry in leaves {
                    assert!(
                        state.list.remove(&key_and_id(entry)).is_some(),
                        "{:?} left without a join",
                        key_and_id(entry)
                    );
                }
            }
            UpdateKind::Count => panic!("the watcher requested more than counts"),
        }
        true
    }

    fn has_room(&self) -> bool {
        true
    }
}

async fn watch(node: &NodeHandle, room: &str) -> Arc<Watch> {
    let watch = Arc::new(Watch::default());
    let _id = node.replicator().watch(&topic(node, room), Watching::default(), watch.clone());
    until("the snapshot arrives", async || watch.state.lock().snapshots > 0).await;
    watch
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn ready_node_has_all_presences() {
    let mut cluster = Cluster::start(&["a", "b"]).await;
    for name in ["a", "b"] {
        let node = cluster.node(name);
        for room in 0..50 {
            let keys = (0..200).map(|n| format!("{name}{n}"));
            track(&node, &owner(name.as_bytes()[0]), &format!("room{room}"), keys);
        }
    }
    cluster
        .eventually("both nodes have 20,000 presences", |node| {
            node.replicator().report().presences == 20_000
        })
        .await;
    cluster.add("c").await;
    let c = cluster.node("c");
    // The watch starts before the node is ready and still gets the complete list.
    let early = watch(&c, "room0").await;
    assert_eq!(early.state.lock().list.len(), 400);
    until("c is ready", async || c.membership().me().state == MemberState::Ready).await;
    assert_eq!(c.replicator().report().presences, 20_000);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn joining_node_lists_and_counts_all_presences() {
    let mut cluster = Cluster::start(&["a"]).await;
    track(&cluster.node("a"), &owner(1), "room", ["ann".to_owned()]);
    cluster.add("b").await;
    let (b, topic) = (cluster.take("b"), || "room".to_owned());
    let (mut counts, mut lists) =
        (PresenceClient::new(b.channel().await), PresenceClient::new(b.channel().await));
    let http = async |path| get(b.bound().http.unwrap(), path).await.unwrap().body;
    let (count, list, http_count, http_list) = tokio::join!(
        counts.count(CountRequest { topic: topic() }),
        lists.list(ListRequest { topic: topic(), ..ListRequest::default() }),
        http("/v1/topics/room/presence/count"),
        http("/v1/topics/room/presence"),
    );
    assert_eq!((count.unwrap().get_ref().keys, list.unwrap().get_ref().entries.len()), (1, 1));
    assert!(http_count.contains(r#""keys":1"#), "{http_count}");
    assert!(http_list.contains("ann"), "{http_list}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn restarted_node_hides_presences_after_their_linger() {
    let mut cluster = Cluster::start(&["a", "b", "c"]).await;
    let brief = Owner { linger: Duration::from_secs(1), ..owner(1) };
    track(&cluster.node("b"), &brief, "room", ["gone".to_owned()]);
    track(&cluster.node("a"), &owner(2), "room", ["present".to_owned()]);
    cluster.eventually("all list two", |node| count(node, "room") == 2).await;
    cluster.kill("b").await;
    cluster.eventually("one presence has left", |node| keys(node, "room") == ["present"]).await;
    // One node has the name of the killed node, the other a new name.
    for name in ["b", "d"] {
        cluster.add(name).await;
        let watch = watch(&cluster.node(name), "room").await;
        let listed: Vec<String> =
            watch.state.lock().list.keys().map(|key_and_id| key_and_id.0.clone()).collect();
        assert_eq!(listed, ["present"], "{name}");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn presence_needs_only_one_of_two_links() {
    let cluster = Cluster::proxied(["a", "b"].map(Config::for_test)).await;
    // Node a can't open a link. The link from b to a carries data in both directions.
    cluster.connections("a", "b").cut();
    let (a, b) = (cluster.node("a"), cluster.node("b"));
    track(&a, &owner(1), "room", ["from a".to_owned()]);
    track(&b, &owner(2), "room", ["from b".to_owned()]);
    cluster.eventually("both nodes list two", |node| count(node, "room") == 2).await;
    a.replicator().ended(owner(1).session);
    cluster.eventually("both nodes list one", |node| keys(node, "room") == ["from b"]).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn third_node_forwards_presences_between_separated_nodes() {
    let cluster = Cluster::proxied(["a", "b", "c"].map(Config::for_test)).await;
    for (one, other) in [("a", "c"), ("c", "a")] {
        cluster.connections(one, other).cut();
    }
    track(&cluster.node("a"), &owner(1), "room", (0..100).map(|n| format!("key{n}")));
    cluster.eventually("c lists the presences of a", |node| count(node, "room") == 100).await;
    cluster.node("a").replicator().ended(owner(1).session);
    cluster.eventually("no node lists them", |node| count(node, "room") == 0).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn drain_hands_over_presences_without_events() {
    let mut cluster = Cluster::start(&["a", "b", "c"]).await;
    // The session must outlast the drain on a busy machine.
    let patient = Owner { linger: Duration::from_secs(600), ..owner(1) };
    track(&cluster.node("b"), &patient, "room", (0..2_000).map(|n| format!("key{n}")));
    cluster.eventually("all list 2,000", |node| count(node, "room") == 2_000).await;
    let watches =
        [watch(&cluster.node("a"), "room").await, watch(&cluster.node("c"), "room").await];
    let is_complete = |_: &NodeHandle| watches[0].state.lock().list.len() == 2_000;
    cluster.eventually("the watcher has both parts of the list", is_complete).await;
    let before = watches[0].state.lock().list.clone();

    let draining = cluster.take("b");
    let handle = draining.handle();
    within("the node drains", handle.drain(Duration::from_secs(20))).await;
    within("the node stops", handle.ended()).await;
    drop(draining);
    cluster.converged(&["a", "c"]).await;
    // Other nodes own the presences. Later, their session attaches to c.
    for name in ["a", "c"] {
        let node = cluster.node(name);
        let all = node.replicator().list(&topic(&node, "room"), &Default::default());
        assert!(all.entries.iter().all(|entry| entry.shown.node().as_str() != "b"));
    }
    cluster.node("c").replicator().attached(&Owner { epoch: 2, ..patient });
    cluster
        .eventually("c owns all presences", |node| {
            let page = node.replicator().list(&topic(node, "room"), &Default::default());
            page.entries.iter().all(|entry| entry.shown.node().as_str() == "c")
                && count(node, "room") == 2_000
        })
        .await;
    for watch in watches {
        let state = watch.state.lock();
        assert_eq!((state.joins, state.leaves), (0, 0));
        assert_eq!(state.list, before);
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn status_counts_presences() {
    let cluster = Cluster::start(&["a", "b"]).await;
    track(&cluster.node("a"), &owner(1), "room", (0..10).map(|n| format!("key{n}")));
    cluster
        .eventually("both report ten", |node| {
            let presence = node.status().report().presence;
            (presence.presences, presence.keys, presence.orphaned) == (10, 10, 0)
        })
        .await;
    cluster
        .eventually("all members know the count of a", |node| {
            let members = node.membership().members();
            let of_a = members.iter().find(|member| member.name.as_str() == "a");
            of_a.is_some_and(|a| a.load.presences == 10 && a.state == MemberState::Ready)
        })
        .await;
}
