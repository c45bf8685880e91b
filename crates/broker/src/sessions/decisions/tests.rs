//! Runs several tables against each other, and checks single cases. `model` compares the table with
//! a simple model.

mod model;

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use proptest::prelude::*;
use waxwing_base::types::{Namespace, SessionId, Time};
use waxwing_router::{SessionKnown, SessionMoved};

use super::{AttachmentId, CloseReason, Hello, Input, Output, Sessions};

fn session(n: u8) -> SessionId {
    SessionId([n; 16])
}

fn ended_at(n: u8, epoch: u64) -> Output {
    Output::Ended { session: session(n), epoch, requested: true }
}

/// Several nodes that send messages to each other. Messages between two nodes keep their order.
struct Cluster {
    nodes: Vec<Sessions>,
    /// From, to.
    links: BTreeMap<(usize, usize), VecDeque<Message>>,
    /// For each request: its node, what is known so far, and how many replies are missing. All are
    /// about session 1.
    requests: BTreeMap<AttachmentId, (usize, SessionKnown, usize)>,
    closed: Vec<AttachmentId>,
    welcomed: Vec<(AttachmentId, u64)>,
}

enum Message {
    Moved(SessionMoved, Option<AttachmentId>),
    Known(AttachmentId, SessionKnown),
}

impl Cluster {
    fn new(nodes: usize) -> Self {
        Self {
            nodes: (0..nodes).map(|_| Sessions::default()).collect(),
            links: BTreeMap::new(),
            requests: BTreeMap::new(),
            closed: Vec::new(),
            welcomed: Vec::new(),
        }
    }

    fn handle(&mut self, node: usize, input: Input) -> Option<SessionKnown> {
        let mut known = None;
        for output in self.nodes[node].handle(input, Time::from_millis(1)) {
            match output {
                Output::QueryPeers { attachment, moved } => {
                    let peers = self.nodes.len() - 1;
                    self.requests.insert(attachment, (node, SessionKnown::default(), peers));
                    self.send(node, moved, Some(attachment));
                }
                Output::Announce(moved) => self.send(node, moved, None),
                Output::Welcome { attachment, epoch, .. } => {
                    self.welcomed.push((attachment, epoch));
                }
                Output::Close { attachment, .. } => self.closed.push(attachment),
                Output::Known(reply) => known = Some(reply),
                Output::ReceiveOnly(_)
                | Output::Gone(_)
                | Output::Ended { .. }
                | Output::Elsewhere { .. } => {}
            }
        }
        known
    }

    fn send(&mut self, from: usize, moved: SessionMoved, request: Option<AttachmentId>) {
        for to in (0..self.nodes.len()).filter(|to| *to != from) {
            self.links.entry((from, to)).or_default().push_back(Message::Moved(moved, request));
        }
    }

    /// Delivers one message. Returns `false` if there is none.
    fn deliver(&mut self, pick: u16) -> bool {
        let ready: Vec<_> =
            self.links.iter().filter(|(_, queue)| !queue.is_empty()).map(|(key, _)| *key).collect();
        if ready.is_empty() {
            return false;
        }
        let (from, to) = ready[usize::from(pick) % ready.len()];
        match self.links.get_mut(&(from, to)).and_then(VecDeque::pop_front) {
            Some(Message::Moved(moved, request)) => {
                let known = self.handle(to, Input::Moved(moved)).expect("a reply to each report");
                if let Some(attachment) = request {
                    let message = Message::Known(attachment, known);
                    self.links.entry((to, from)).or_default().push_back(message);
                }
            }
            Some(Message::Known(attachment, reply)) => {
                let (node, known, left) = self.requests.get_mut(&attachment).expect("a request");
                known.known |= reply.known;
                known.epoch = known.epoch.max(reply.epoch);
                *left -= 1;
                if *left == 0 {
                    let (node, known) = (*node, *known);
                    // A different random number for each attachment.
                    let random = attachment.0.wrapping_mul(0x9E37_79B9_7F4A_7C15) >> 13;
                    let session = session(1);
                    self.handle(node, Input::Answered { session, attachment, known, random });
                }
            }
            None => {}
        }
        true
    }
}

proptest! {
    #[test]
    fn concurrent_hellos_leave_one_current_attachment(
        hellos in prop::collection::vec((0..3_usize, 0..4_u64, any::<bool>(), 0..6_u16), 1..5),
        picks in prop::collection::vec(any::<u16>(), 0..200),
    ) {
        let mut cluster = Cluster::new(3);
        let mut picks = picks.into_iter().chain(std::iter::repeat(0));
        for (n, (node, epoch, overlap, deliveries)) in hellos.into_iter().enumerate() {
            cluster.handle(node, Input::Hello(Hello {
                session: session(1),
                namespace: Namespace::default(),
                attachment: AttachmentId(n as u64 + 1),
                epoch,
                linger: Duration::from_secs(5),
                overlap,
                fresh: false,
            }));
            for _ in 0..deliveries {
                cluster.deliver(picks.next().unwrap_or(0));
            }
        }
        while cluster.deliver(picks.next().unwrap_or(0)) {}
        let current: Vec<_> = cluster
            .nodes
            .iter()
            .filter_map(|node| node.view(session(1)).and_then(|view| view.attachment))
            .collect();
        prop_assert_eq!(current.len(), 1, "closed {:?}", cluster.closed);
        prop_assert!(cluster.welcomed.iter().any(|(attachment, _)| *attachment == current[0]));
    }
}

#[test]
fn forgotten_epoch_is_learned_from_peer() {
    let mut table = Sessions::default();
    let attachment = AttachmentId(1);
    let hello = Hello {
        session: session(1),
        namespace: Namespace::default(),
        attachment,
        epoch: 0,
        linger: Duration::ZERO,
        overlap: false,
        fresh: false,
    };
    let moved = |epoch| SessionMoved { session: session(1), epoch, overlap: false, ended: false };
    let at = Time::from_millis(1);
    assert_eq!(
        table.handle(Input::Hello(hello), at),
        [Output::QueryPeers { attachment, moved: moved(1) }]
    );
    let answered = |known| Input::Answered { session: session(1), attachment, known, random: 5 };
    assert_eq!(
        table.handle(answered(SessionKnown { known: true, epoch: 7 }), at),
        [Output::QueryPeers { attachment, moved: moved(8) }]
    );
    assert_eq!(
        table.handle(answered(SessionKnown { known: false, epoch: 0 }), at),
        [Output::Welcome { attachment, epoch: 8, resumed: true, overlapping: false }]
    );
}

#[test]
fn lingering_sessions_are_bounded() {
    let mut table = Sessions::default();
    let other = Namespace::parse("other").unwrap();
    for n in 1..=10_u8 {
        let attachment = AttachmentId(u64::from(n));
        let hello = Hello {
            session: session(n),
            namespace: if n == 1 { other.clone() } else { Namespace::default() },
            attachment,
            epoch: 0,
            linger: Duration::from_secs(u64::from(n)),
            overlap: false,
            fresh: true,
        };
        let _ = table.handle(Input::Hello(hello), Time::ZERO);
        let _ = table.handle(Input::Lost { session: session(n), attachment }, Time::ZERO);
    }
    let gone = table.handle(Input::Tick { lingering_max: 4 }, Time::ZERO);
    let ended = |n| Output::Ended { session: session(n), epoch: 1, requested: false };
    let gone_and_ended = |n| [Output::Gone(session(n)), ended(n)];
    // Session 1 would end first, but it is the only one of its namespace.
    let first: Vec<_> = (2..=7).flat_map(gone_and_ended).collect();
    assert_eq!(gone, first);
    assert_eq!(table.lingering(), 4);
    let gone = table.handle(Input::Tick { lingering_max: 4 }, Time::from_millis(1_000));
    assert_eq!(gone, gone_and_ended(1));
}

#[test]
fn kill_closes_both_attachments_and_informs_peers() {
    let mut table = Sessions::default();
    for n in 1..=2 {
        let _ = table.handle(
            Input::Hello(Hello {
                session: session(1),
                namespace: Namespace::default(),
                attachment: AttachmentId(n),
                epoch: 0,
                linger: Duration::ZERO,
                overlap: true,
                fresh: n == 1,
            }),
            Time::ZERO,
        );
    }
    let why = CloseReason::Killed;
    assert_eq!(
        table.handle(Input::Kill { session: session(1) }, Time::ZERO),
        [
            Output::Close { attachment: AttachmentId(2), why },
            Output::Close { attachment: AttachmentId(1), why },
            Output::Gone(session(1)),
            ended_at(1, 2),
            Output::Announce(SessionMoved {
                session: session(1),
                epoch: 2,
                overlap: false,
                ended: true
            }),
        ]
    );
    assert_eq!(table.handle(Input::Kill { session: session(1) }, Time::ZERO), []);
}

#[test]
fn moved_session_has_not_ended() {
    let mut table = Sessions::default();
    let hello = Hello {
        session: session(1),
        namespace: Namespace::default(),
        attachment: AttachmentId(1),
        epoch: 0,
        linger: Duration::from_secs(5),
        overlap: false,
        fresh: true,
    };
    let _ = table.handle(Input::Hello(hello), Time::ZERO);
    let report = |table: &mut Sessions, epoch, ended| {
        let moved = SessionMoved { session: session(1), epoch, overlap: false, ended };
        let mut outputs = table.handle(Input::Moved(moved), Time::ZERO);
        outputs.retain(|output| {
            matches!(output, Output::Ended { .. } | Output::Elsewhere { .. } | Output::Gone(_))
        });
        outputs
    };
    let elsewhere = |epoch| Output::Elsewhere { session: session(1), epoch };
    assert_eq!(report(&mut table, 1, false), [], "not newer than the attachment here");
    assert_eq!(report(&mut table, 2, false), [elsewhere(2), Output::Gone(session(1))]);
    // The table has dropped the session, but its presences may still be here.
    assert_eq!(report(&mut table, 3, false), [elsewhere(3)]);
    assert_eq!(report(&mut table, 3, true), [ended_at(1, 3)]);
}
