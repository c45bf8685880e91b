//! Rejoins the group after a start of the node or a failure of its store.

use std::sync::atomic::Ordering;

use waxwing_runtime::files;

use super::super::raft::store::Store;
use super::{ControlInner, open_store, opened, random_u64};

impl ControlInner {
    /// Joins the group of the store, if it has one. Call it after the store was opened.
    pub(super) async fn resume(&self, store: &mut Store) -> anyhow::Result<()> {
        if store.was_reset() {
            self.rejoins.store(true, Ordering::Release);
        }
        // A node that stopped before it confirmed anything is not a member of the group.
        if store.identity().group.is_some() && !store.is_blank() {
            self.start_group(store).await?;
        }
        Ok(())
    }

    pub(super) fn has_stopped_group(&self) -> bool {
        self.group().is_some_and(|group| group.report().stopped.is_some())
    }

    /// Why the group has stopped, if its store has failed. A recovery stops the group too, but it
    /// holds the store until the next group runs.
    pub(super) async fn failure(&self) -> Option<String> {
        self.group()?.report().stopped?;
        let _store = self.store.lock().await;
        self.group()?.report().stopped
    }

    /// Reopens a store that has failed, and continues with its content.
    pub(super) async fn revive(&self) -> anyhow::Result<()> {
        let mut store = self.store.lock().await;
        if let Some(group) = self.group() {
            // The node may have joined another group meanwhile.
            if group.report().stopped.is_none() {
                return Ok(());
            }
            group.stop().await;
        }
        if self.is_durable() {
            // redb never writes again to a database that has failed. The file can be open only
            // once, so the old handle is dropped first.
            *store = None;
            *store = Some(self.write_store(|| {
                // The store has probably failed on a full disk.
                self.config.data_dir.as_deref().map(files::release_reserve);
                open_store(&self.config)
            })?);
            let store = opened(&mut store)?;
            self.current.write().set(store.identity().raft_id, None);
            self.resume(store).await?;
        } else {
            // The content is lost, as after a restart.
            let id = random_u64().map_err(anyhow::Error::msg)?;
            opened(&mut store)?.forget(id)?;
            self.current.write().set(id, None);
        }
        self.changed.send_replace(());
        self.publish();
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;
    use std::future::poll_fn;
    use std::path::Path;
    use std::pin::pin;
    use std::sync::Arc;
    use std::task::Poll;
    use std::time::Duration;

    use async_trait::async_trait;
    use tokio::net::UdpSocket;
    use tokio::time::timeout;
    use waxwing_config::Config;
    use waxwing_membership::{Addresses, MemberState, Membership, MembershipConfig};
    use waxwing_runtime::supervise::{Clock, Shutdown, Supervisor};

    use super::super::{ClusterView, Control, ControlConfig, new_group, open_store};
    use crate::model::command::NewKey;
    use crate::model::records::RightsRecord;
    use crate::model::{Change, Command};
    use crate::raft::calls::{RpcTransport, SendError};
    use crate::raft::types::RaftMember;

    const PAUSE: Duration = Duration::from_millis(10);

    #[derive(Debug)]
    struct NoPeers;

    #[async_trait]
    impl RpcTransport for NoPeers {
        async fn send(&self, to: &RaftMember, _frame: Vec<u8>) -> Result<Vec<u8>, SendError> {
            Err(SendError::NotSent(format!("there is no member {}", to.name)))
        }
    }

    /// Control of a single node, with a group.
    async fn start(dir: &Path, supervisor: &Supervisor) -> Control {
        let (config, clock) = (Config::for_test("a"), Clock::new());
        let socket = UdpSocket::bind("127.0.0.1:0").await.unwrap();
        let peer = socket.local_addr().unwrap().to_string();
        let addresses = Addresses { grpc: peer.clone(), peer, ..Addresses::default() };
        let membership = MembershipConfig::new(&config, addresses, None);
        let membership = Membership::start(membership, socket, supervisor, clock).await.unwrap();
        let control_config = ControlConfig {
            cluster: config.cluster.name.clone(),
            name: config.node.name.clone(),
            data_dir: Some(dir.to_owned()),
            has_seeds: false,
            expect: std::sync::Arc::default(),
        };
        membership.handle().set_state(MemberState::Ready);
        let store = open_store(&control_config).unwrap();
        let view = ClusterView::new(membership.handle(), clock);
        let control =
            Control::start(control_config, store, Arc::new(NoPeers), view, clock).await.unwrap();
        let shared = &control.shared;
        let me = shared.current.read().id;
        let group = shared.join(new_group().unwrap(), me).await.unwrap().unwrap();
        let voters = BTreeMap::from([(me, shared.cluster_view.own_raft_member(true))]);
        group.initialize(voters).await.unwrap();
        control
    }

    /// Creates a key as soon as the group has a leader.
    async fn create_key(control: &Control, id: &str) {
        let group = control.shared.group().unwrap();
        let key = NewKey {
            id: id.into(),
            hash: [1; 32],
            namespace: "acme".into(),
            note: "".into(),
            ends_s: None,
            rights: RightsRecord::default(),
        };
        let changes = [Change::Bootstrap { group: group.id(), at_s: 1 }, Change::CreateKey(key)];
        let commands = changes.map(|change| Command { by: "test".into(), change }).to_vec();
        while group.propose(commands.clone()).await.is_err() {
            tokio::time::sleep(PAUSE).await;
        }
    }

    #[tokio::test]
    async fn reopening_store_never_hides_a_key() {
        let (dir, supervisor) = (tempfile::tempdir().unwrap(), Supervisor::new(Shutdown::new()));
        let control = start(dir.path(), &supervisor).await;
        let has_key = |id: &str| control.handle().read(|state| state.key(id).is_some());
        create_key(&control, "a").await;
        assert!(has_key("a"));
        control.shared.group().unwrap().stop().await;
        let mut revived = pin!(async {
            // Tasks of the stopped group may hold the file for a moment.
            while control.shared.revive().await.is_err() {
                tokio::time::sleep(PAUSE).await;
            }
        });
        poll_fn(|context| {
            let polled = revived.as_mut().poll(context);
            assert!(has_key("a"), "the key seems to be revoked");
            polled
        })
        .await;
        create_key(&control, "b").await;
        assert!(has_key("a") && has_key("b"));
        supervisor.shutdown().cancel();
    }

    #[tokio::test]
    async fn lone_leader_reopens_failed_store() {
        let (dir, supervisor) = (tempfile::tempdir().unwrap(), Supervisor::new(Shutdown::new()));
        let control = start(dir.path(), &supervisor).await;
        create_key(&control, "a").await;
        let shared = control.shared.clone();
        let fail_when_idle = async {
            // The loop is idle when nothing has changed for some of its rounds.
            let mut changed = shared.changed.subscribe();
            while timeout(Duration::from_secs(2), changed.changed()).await.is_ok() {}
            shared.group().unwrap().stop().await;
            assert!(shared.has_stopped_group());
            while shared.group().is_none() || shared.has_stopped_group() {
                tokio::time::sleep(PAUSE).await;
            }
            supervisor.shutdown().cancel();
        };
        let both =
            async { tokio::join!(control.run(supervisor.shutdown().clone()), fail_when_idle) };
        timeout(Duration::from_secs(30), both).await.expect("the store is reopened");
    }

    #[tokio::test]
    async fn recovery_is_not_reported_as_store_failure() {
        let (dir, supervisor) = (tempfile::tempdir().unwrap(), Supervisor::new(Shutdown::new()));
        let control = start(dir.path(), &supervisor).await;
        create_key(&control, "a").await;
        let shared = &control.shared;
        let state = (*shared.group().unwrap().reader().state()).clone();
        let mut recovery = pin!(shared.recover("test", state));
        let recovered = poll_fn(|context| {
            let polled = recovery.as_mut().poll(context);
            let failure = pin!(shared.failure()).poll(context);
            assert!(!matches!(failure, Poll::Ready(Some(_))), "{failure:?}");
            polled
        });
        recovered.await.unwrap();
        shared.group().unwrap().stop().await;
        assert!(shared.failure().await.is_some());
        supervisor.shutdown().cancel();
    }
}
