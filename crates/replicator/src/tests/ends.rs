//! The shards that the end of a session locks.

use std::sync::mpsc;
use std::time::Duration;

use waxwing_presence::{Owner, SHARDS, Track, shard_of};

use super::nodes::{TestCluster, owner, topic};

#[tokio::test(start_paused = true)]
async fn session_end_locks_only_its_shards() {
    let (cluster, room, owner) = (TestCluster::new(&["a"]), topic("room"), owner(1));
    let (handle, shards) = (cluster.handle("a"), &cluster.nodes["a"].replicator.shards);
    let (key, meta) = ("ann".into(), Default::default());
    handle.track_all(&owner, &[Track { topic: room.clone(), key, id: None, meta, revision: 0 }]);
    let (done, ended) = mpsc::channel();
    std::thread::scope(|threads| {
        let others = (0..SHARDS).filter(|shard| *shard != shard_of(&room));
        let _locked = Vec::from_iter(others.map(|shard| shards.lock(shard)));
        threads.spawn(|| {
            handle.ended(owner.session);
            done.send(())
        });
        ended.recv_timeout(Duration::from_secs(20)).expect("the end needs no other shard");
    });
    assert_eq!((handle.count(&room).presences, shards.of_sessions.of(owner.session)), (0, 0));
}

#[tokio::test(start_paused = true)]
async fn resumed_session_ends_in_all_shards() {
    let (cluster, owner) = (TestCluster::new(&["a"]), Owner { epoch: 2, ..owner(1) });
    let (handle, shards) = (cluster.handle("a"), &cluster.nodes["a"].replicator.shards);
    handle.attached(&owner);
    assert_eq!(handle.last_epoch(owner.session), 2);
    handle.ended(owner.session);
    assert_eq!((handle.last_epoch(owner.session), shards.of_sessions.of(owner.session)), (0, 0));
}
