//! Two routers whose links are in memory. A frame arrives only when the test passes it on.
//! Gossip uses UDP on loopback.

mod gaps;
mod large_topics;
mod page_sessions;
mod repeats;
mod rounds;

use bytes::Bytes;
use futures_util::FutureExt as _;
use tokio::net::UdpSocket;
use waxwing_base::history_rules::{HistoryRules, Keep, PatternHistory};
use waxwing_base::types::{LinkEpoch, Namespace, Topic};
use waxwing_config::Config;
use waxwing_link::{Direction, LinkInfo, LinkSource, ResumeState, VERSIONS};
use waxwing_membership::{Addresses, MemberState, Membership, MembershipConfig};
use waxwing_pubsub::mailbox::{Copies, MailboxEntry};
use waxwing_runtime::supervise::Shutdown;

use super::*;

const PATIENCE: Duration = Duration::from_secs(20);
const EXCHANGES_MAX: usize = 100;
const SESSION: SessionId = SessionId([7; 16]);

pub(super) fn name(name: &str) -> NodeName {
    NodeName::parse(name).unwrap()
}

pub(super) fn hasher() -> TopicHasher {
    TopicHasher::new(&Config::for_test("a").cluster.name)
}

pub(super) fn topic() -> Topic {
    hasher().topic(&Namespace::default(), "room", 100).unwrap()
}

/// Empties the mailbox.
pub(super) fn entries(mailbox: &Mailbox) -> Vec<MailboxEntry> {
    let mut entries = Vec::new();
    mailbox.take_entries(usize::MAX, &mut |entry| entries.push(entry));
    entries
}

/// Empties a mailbox that has only messages, and returns their numbers.
pub(super) fn numbers(mailbox: &Mailbox) -> Vec<u64> {
    let numbers = |entry| match entry {
        MailboxEntry::Batch(batch) => batch.head().first..=batch.last(),
        other => panic!("{other:?}"),
    };
    entries(mailbox).into_iter().flat_map(numbers).collect()
}

struct LinkEnd {
    router: Arc<Router>,
    info: LinkInfo,
    source: Arc<dyn LinkSource>,
}

impl LinkEnd {
    fn take_control(&self) -> Vec<Bytes> {
        let mut frames = Vec::new();
        self.source.take_control(&mut frames, usize::MAX);
        frames
    }

    fn receive_control(&self, frames: Vec<Bytes>) {
        frames.into_iter().for_each(|frame| self.router.control(&self.info, frame).unwrap());
    }

    fn send_to(&self, other: &Self) {
        other.receive_control(self.take_control());
        let mut items = Vec::new();
        self.source.take_content(&mut items, usize::MAX);
        for item in items {
            other.router.content(&other.info, vec![item.bytes]).unwrap();
            self.source.released(item.cost);
        }
    }
}

/// Carries the messages of the sender, and the interest of the receiver.
struct Link {
    sender: LinkEnd,
    receiver: LinkEnd,
}

impl Link {
    fn new(from: &RouterHandle, to: &RouterHandle) -> Self {
        let [sender, receiver] = [from, to].map(|it| it.0.membership.me().incarnation);
        let end = |own: &RouterHandle, peer: &RouterHandle, direction| {
            let peer = peer.0.membership.me();
            let info = LinkInfo {
                peer: peer.name,
                incarnation: peer.incarnation,
                direction,
                epoch: LinkEpoch { sender, receiver, attempt: 1 },
                version: *VERSIONS.end(),
                had_epoch: false,
                resume_state: ResumeState::Unknown,
            };
            LinkEnd { source: own.0.up(&info), router: own.0.clone(), info }
        };
        Self { sender: end(from, to, Direction::Out), receiver: end(to, from, Direction::In) }
    }

    fn round_trip(&self) {
        self.receiver.send_to(&self.sender);
        self.sender.send_to(&self.receiver);
    }
}

struct Pair {
    a: RouterHandle,
    b: RouterHandle,
    to_a: Link,
    to_b: Link,
}

async fn start_router(own: &str, seeds: Vec<String>) -> RouterHandle {
    let (supervisor, clock) = (Supervisor::new(Shutdown::new()), Clock::new());
    let mut config = Config::for_test(own);
    config.cluster.seeds = seeds;
    let socket = UdpSocket::bind("127.0.0.1:0").await.unwrap();
    let peer = socket.local_addr().unwrap().to_string();
    let addresses = Addresses { grpc: peer.clone(), peer, ..Addresses::default() };
    let gossip = MembershipConfig::new(&config, addresses, None);
    let membership = Membership::start(gossip, socket, &supervisor, clock).await.unwrap().handle();
    membership.set_state(MemberState::Ready);
    let config = RouterConfig { cluster: config.cluster.name, name: name(own) };
    Router::start(config, membership, LimitsHandle::default(), &supervisor, clock)
}

impl Drop for Pair {
    fn drop(&mut self) {
        tokio::time::resume();
    }
}

impl Pair {
    async fn start() -> Self {
        let a = start_router("a", Vec::new()).await;
        let b = start_router("b", vec![a.0.membership.me().addresses.peer]).await;
        for router in [&a, &b] {
            let mut members = router.0.membership.watch();
            let sees_other = members.wait_for(|members| members.live_peers().count() == 1);
            tokio::time::timeout(PATIENCE, sees_other).await.unwrap().unwrap();
        }
        // Requests must not expire on a busy machine.
        tokio::time::pause();
        let pair = Self { to_a: Link::new(&b, &a), to_b: Link::new(&a, &b), a, b };
        pair.exchange();
        pair
    }

    fn keep(&self, keep: Keep) {
        let rules = HistoryRules::of_default_namespace(&[PatternHistory::keeping("*", keep)]);
        self.a.history().set_rules(rules.clone());
        self.b.history().set_rules(rules);
    }

    fn exchange(&self) {
        self.a.0.wake_links();
        self.b.0.wake_links();
        self.to_a.round_trip();
        self.to_b.round_trip();
    }

    /// Passes frames on until `work` ends.
    async fn run<T>(&self, work: impl Future<Output = T>) -> T {
        let mut work = std::pin::pin!(work);
        for _ in 0..EXCHANGES_MAX {
            if let Some(result) = work.as_mut().now_or_never() {
                return result;
            }
            self.exchange();
            tokio::task::yield_now().await;
        }
        panic!("the work has not ended after {EXCHANGES_MAX} exchanges");
    }
}
