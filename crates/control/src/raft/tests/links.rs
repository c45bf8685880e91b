//! A Raft group over real connections on loopback, through the links of three nodes.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures_util::future::BoxFuture;
use tokio::net::TcpListener;
use tokio::sync::watch;
use waxwing_base::types::{ClusterName, Incarnation, NodeName, Time};
use waxwing_config::Secret;
use waxwing_link::{
    CallHandler, LinkConfig, LinkHandler, LinkInfo, LinkLimits, LinkSource, Links, Pace,
    PeerDirectory, StateHandler, StateSource, VERSIONS,
};
use waxwing_membership::{
    Addresses, LinkEvidence, Load, Member, MemberState, Members, SharedMembers,
};
use waxwing_runtime::net::Host;
use waxwing_runtime::supervise::{Clock, Shutdown, Supervisor, Task};

use super::super::group::Group;
use super::super::store::{Changed, Store};
use super::super::transport::LinkTransport;
use super::super::types::RaftMember;
use super::nodes::{GROUP, id_of};
use crate::model::{Change, Command};

/// Link handlers that ignore everything but calls.
struct CallsOnly;

impl LinkSource for CallsOnly {
    fn take_control(&self, _out: &mut Vec<Bytes>, _bytes_max: usize) {}
    fn take_content(&self, _out: &mut Vec<waxwing_link::ContentItem>, _bytes_max: usize) {}
    fn ping(&self) -> Bytes {
        Bytes::new()
    }
    fn register(&self, _cx: &mut std::task::Context<'_>) {}
}

impl StateSource for CallsOnly {
    fn take_state(&self, _out: &mut Vec<Bytes>, _bytes_max: usize) {}
    fn ping(&self) -> Bytes {
        Bytes::new()
    }
    fn register(&self, _cx: &mut std::task::Context<'_>) {}
}

impl LinkHandler for CallsOnly {
    fn up(&self, _link: &LinkInfo) -> Arc<dyn LinkSource> {
        Arc::new(Self)
    }
    fn down(&self, _link: &LinkInfo) {}
    fn control(&self, _link: &LinkInfo, _payload: Bytes) -> Result<(), String> {
        Ok(())
    }
    fn content(&self, _link: &LinkInfo, _items: Vec<Bytes>) -> Result<Pace, String> {
        Ok(Pace::ReadOn)
    }
    fn on_sequence_gap(&self, _link: &LinkInfo) {}
    fn ping(&self, _link: &LinkInfo, _payload: Bytes) -> Result<(), String> {
        Ok(())
    }
}

impl StateHandler for CallsOnly {
    fn up(&self, _link: &LinkInfo) -> Arc<dyn StateSource> {
        Arc::new(Self)
    }
    fn down(&self, _link: &LinkInfo) {}
    fn state(&self, _link: &LinkInfo, _payload: Bytes) -> Result<Pace, String> {
        Ok(Pace::ReadOn)
    }
    fn ping(&self, _link: &LinkInfo, _payload: Bytes) -> Result<(), String> {
        Ok(())
    }
}

struct RaftRpcHandler(Group);

impl CallHandler for RaftRpcHandler {
    fn answer(
        &self,
        from: NodeName,
        _incarnation: Incarnation,
        payload: Bytes,
    ) -> BoxFuture<'_, Bytes> {
        Box::pin(async move { self.0.answer(from.as_str(), &payload).await.into() })
    }
}

struct FixedDirectory {
    view: watch::Sender<SharedMembers>,
}

impl PeerDirectory for FixedDirectory {
    fn me(&self) -> Member {
        self.view.borrow().me().unwrap().clone()
    }
    fn watch(&self) -> watch::Receiver<SharedMembers> {
        self.view.subscribe()
    }
    fn dial_address(&self, peer: &NodeName) -> Option<String> {
        Some(self.view.borrow().get(peer)?.addresses.peer.clone())
    }
    fn evidence(&self, _peer: &NodeName, _incarnation: Incarnation, _evidence: LinkEvidence) {}
}

fn name(letter: char) -> NodeName {
    NodeName::parse(&letter.to_string()).unwrap()
}

fn member(letter: char, address: &str, me: bool) -> Member {
    Member {
        name: name(letter),
        incarnation: Incarnation(1),
        addresses: Addresses { peer: address.to_owned(), ..Addresses::default() },
        version: "0.1.0".to_owned(),
        state: MemberState::Ready,
        load: Load::default(),
        control: None,
        rules: None,
        apps: None,
        traits: Default::default(),
        me,
        since: Time::ZERO,
        problem: None,
        network: Default::default(),
    }
}

#[tokio::test]
async fn group_works_over_links() {
    let shutdown = Shutdown::new();
    let supervisor = Supervisor::new(shutdown.clone());
    let mut listeners = BTreeMap::new();
    for letter in "abc".chars() {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap().to_string();
        listeners.insert(letter, (listener, address));
    }
    let addresses: BTreeMap<char, String> =
        listeners.iter().map(|(letter, (_, address))| (*letter, address.clone())).collect();
    let mut groups = BTreeMap::new();
    for (letter, (listener, _)) in listeners {
        let all = addresses
            .iter()
            .map(|(other, address)| (name(*other), member(*other, address, *other == letter)));
        let members = Members { by_name: all.collect() };
        let config = LinkConfig {
            cluster: ClusterName::parse("test").unwrap(),
            name: name(letter),
            secrets: vec![Secret::new(b"the secret".to_vec())],
            versions: VERSIONS,
            settings: BTreeMap::new(),
            limits: LinkLimits::default(),
            tls: None,
        };
        let directory = Arc::new(FixedDirectory { view: watch::Sender::new(Arc::new(members)) });
        let members = directory.watch();
        let links = Links::new(
            config,
            directory,
            Arc::new(Host),
            supervisor.clone(),
            Clock::new(),
            Arc::new(CallsOnly),
            Arc::new(CallsOnly),
        );
        let handle = links.handle();
        supervisor.spawn(Task::LinkAcceptor, links.run(listener.into(), shutdown.clone()));
        let links = handle.clone();
        let cluster = ClusterName::parse("test").unwrap();
        let mut store = Store::in_memory(&cluster, id_of(letter)).unwrap();
        store.join(GROUP).unwrap();
        let transport = Arc::new(LinkTransport { links: handle, members });
        let started = Group::start(&mut store, transport, Clock::new(), Changed::default());
        let group = started.await.unwrap();
        links.answer_calls(Arc::new(RaftRpcHandler(group.clone())));
        groups.insert(letter, group);
    }
    let voters = addresses.iter().map(|(letter, address)| {
        let member = RaftMember {
            name: letter.to_string(),
            incarnation: 1,
            address: address.clone(),
            durable: false,
        };
        (id_of(*letter), member)
    });
    groups[&'a'].initialize(voters.collect()).await.unwrap();
    let agree = async {
        while !groups.values().all(|group| group.report().quorum) {
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
        for (number, group) in groups.values().enumerate() {
            let change = match number {
                0 => Change::Bootstrap { group: GROUP, at_s: 1 },
                _ => Change::CreateNamespace {
                    name: format!("n{number}").into(),
                    quota: crate::model::records::QuotaRecord::default(),
                },
            };
            let command = Command { by: "test".into(), change };
            let done = group.propose(vec![command]).await.unwrap();
            assert!(group.reader().applied() >= done.index);
        }
        while !groups.values().all(|group| group.reader().read(|state| state.revision() == 2)) {
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
    };
    tokio::time::timeout(Duration::from_secs(20), agree)
        .await
        .expect("all nodes have the same state");
    for group in groups.values() {
        group.stop().await;
    }
    shutdown.cancel();
    let ended = tokio::time::timeout(Duration::from_secs(10), supervisor.all_ended()).await;
    assert!(ended.is_ok(), "{:?}", supervisor.report());
}
