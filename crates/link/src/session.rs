//! Protocol state of one link from its hello to its end, for both roles. It decides which frames
//! are valid, and what follows from them.
//!
//! Only handshake frames are valid until both ends have proved that they know a cluster secret.
//! Each input has one output. An invalid frame is a `Violation`, after which the session must be
//! dropped. Two modules keep state beyond a session: `window` the outgoing content, and `fence` the
//! next expected number.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;
use std::sync::Arc;

use bytes::Bytes;
use waxwing_base::types::{ClusterName, Incarnation, LinkEpoch, NodeName};

use super::frame::{
    Accepted, Challenge, Frame, Hello, Nonce, PROOF_LEN, Proof, Refusal, RefusalCode,
};
use super::proof::{Keys, Transcript};
use super::sequence::Received;

/// Higher positions are invalid, because no node sends so much.
const POSITION_MAX: u64 = 1 << 62;

/// What this node presents to every peer, and requires of it.
#[derive(Debug, Clone)]
pub(super) struct Credentials {
    pub cluster: ClusterName,
    pub name: NodeName,
    pub keys: Keys,
    pub versions: RangeInclusive<u32>,
    /// Must be equal at both ends.
    pub settings: BTreeMap<String, String>,
}

/// The peer that a dialer wants to reach, and this node's own identity.
#[derive(Debug, Clone)]
pub(super) struct Dial {
    pub peer: NodeName,
    /// As the membership knows it.
    pub peer_incarnation: Incarnation,
    pub own_incarnation: Incarnation,
    pub attempt: u64,
    pub nonce: Nonce,
}

#[derive(Debug)]
pub(super) struct Session {
    credentials: Arc<Credentials>,
    phase: Phase,
    /// The version of the protocol, from the challenge.
    version: u32,
    received: Received,
}

#[derive(Debug)]
enum Phase {
    /// Dialer: hello sent.
    AwaitChallenge {
        dial: Dial,
        hello: Hello,
    },
    /// Dialer: proof sent.
    AwaitAccepted {
        peer: NodeName,
        epoch: LinkEpoch,
    },
    /// Acceptor: connected.
    AwaitHello {
        own: Incarnation,
        nonce: Nonce,
    },
    /// Acceptor: challenge sent.
    AwaitProof {
        hello: Hello,
        challenge: Challenge,
    },
    /// Acceptor: the peer is authenticated. The acceptor task ends the peer's older epoch.
    AwaitEpoch {
        peer: NodeName,
        epoch: LinkEpoch,
    },
    Up(Role),
    Ended,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Role {
    Dialer,
    Acceptor,
}

#[derive(Debug)]
pub(super) enum Input {
    Frame(Frame),
    /// The answer to `Output::BeginEpoch`: whether these two incarnations had an epoch before. The
    /// older epoch's reader has ended.
    EpochBegun(Result<bool, Refusal>),
}

#[derive(Debug, PartialEq, Eq)]
pub(super) enum Output {
    Send(Frame),
    /// Acceptor: requests that this epoch begin. Send `Input::EpochBegun` before any further frame.
    BeginEpoch {
        peer: NodeName,
        epoch: LinkEpoch,
    },
    Up(Up),
    Control(Bytes),
    State(Bytes),
    Gossip(Bytes),
    Content {
        items: Vec<Bytes>,
        has_sequence_gap: bool,
    },
    Ping {
        sent_us: u64,
        control: Bytes,
        state: Bytes,
    },
    Pong {
        sent_us: u64,
    },
    Acknowledged {
        upto: u64,
    },
    /// Send the refusal as the last frame. `is_proven` tells whether the peer has proven its name.
    /// `incarnation` is set if it has, and is refused because of its incarnation.
    Refuse {
        refusal: Refusal,
        is_proven: bool,
        incarnation: Option<Incarnation>,
    },
    /// The peer refused this node. No frame follows.
    Refused(Refusal),
}

#[derive(Debug, PartialEq, Eq)]
pub(super) struct Up {
    pub peer: NodeName,
    /// The peer's.
    pub incarnation: Incarnation,
    pub epoch: LinkEpoch,
    pub version: u32,
    pub had_epoch: bool,
    /// Dialer: the acceptor's position. The acceptor sends its position later, after
    /// `Session::resume`.
    pub accepted: Option<Accepted>,
}

/// The peer broke the protocol.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub(super) enum Violation {
    #[error("unexpected {got} frame {context}")]
    OutOfPlace { got: &'static str, context: &'static str },
    #[error("content numbers from {first} on exceed 64 bits")]
    NumbersOverflow { first: u64 },
    #[error("position {0} is out of range")]
    Position(u64),
}

impl Session {
    /// Starts the dialer's side. Returns its hello.
    pub(super) fn dial(credentials: Arc<Credentials>, dial: Dial) -> (Self, Frame) {
        let hello = Hello {
            cluster: credentials.cluster.clone(),
            from: credentials.name.clone(),
            to: dial.peer.clone(),
            nonce: dial.nonce,
            version_min: *credentials.versions.start(),
            version_max: *credentials.versions.end(),
        };
        let phase = Phase::AwaitChallenge { dial, hello: hello.clone() };
        (
            Self { credentials, phase, version: 0, received: Received::default() },
            Frame::Hello(hello),
        )
    }

    /// Starts the acceptor's side, which waits for a hello.
    pub(super) fn accept(credentials: Arc<Credentials>, own: Incarnation, nonce: Nonce) -> Self {
        let phase = Phase::AwaitHello { own, nonce };
        Self { credentials, phase, version: 0, received: Received::default() }
    }

    pub(super) fn handle(&mut self, input: Input) -> Result<Output, Violation> {
        let frame = match input {
            Input::Frame(Frame::Refused(refusal)) => {
                self.phase = Phase::Ended;
                return Ok(Output::Refused(refusal));
            }
            Input::Frame(frame) => frame,
            Input::EpochBegun(epoch_begun) => return Ok(self.epoch_begun(epoch_begun)),
        };
        if let Phase::Up(role) = self.phase {
            return self.up_frame(role, frame);
        }
        match (std::mem::replace(&mut self.phase, Phase::Ended), frame) {
            (Phase::AwaitHello { own, nonce }, Frame::Hello(hello)) => {
                Ok(self.hello(own, nonce, hello))
            }
            (Phase::AwaitChallenge { dial, hello }, Frame::Challenge(challenge)) => {
                Ok(self.challenge(&dial, &hello, &challenge))
            }
            (Phase::AwaitProof { hello, challenge }, Frame::Proof(proof)) => {
                Ok(self.proof(&hello, &challenge, &proof))
            }
            (Phase::AwaitAccepted { peer, epoch }, Frame::Accepted(accepted)) => {
                self.accepted(peer, epoch, accepted)
            }
            (phase, frame) => {
                let (got, context) = (frame.kind(), phase.context());
                Err(Violation::OutOfPlace { got, context })
            }
        }
    }

    /// Acceptor: continues where the older epoch ended. Call this before the first content.
    pub(super) const fn resume(&mut self, received: Received) {
        self.received = received;
    }

    /// The next expected content number.
    pub(super) const fn received(&self) -> Received {
        self.received
    }

    fn hello(&mut self, own: Incarnation, nonce: Nonce, hello: Hello) -> Output {
        let me = &*self.credentials;
        if hello.cluster != me.cluster {
            // A node of another cluster learns only that the clusters differ.
            let reason = format!("this node does not belong to cluster {}", hello.cluster);
            return refuse(RefusalCode::WrongCluster, reason, false);
        }
        if hello.to != me.name || hello.from == me.name {
            let reason =
                format!("{} dialed {}, but this node is {}", hello.from, hello.to, me.name);
            return refuse(RefusalCode::WrongNode, reason, false);
        }
        let version = hello.version_max.min(*me.versions.end());
        if version < hello.version_min || version < *me.versions.start() {
            let reason = format!(
                "{} supports link versions {} to {}, but {} supports {} to {}; only nodes of two \
                 successive releases work together, so upgrade one release at a time",
                hello.from,
                hello.version_min,
                hello.version_max,
                me.name,
                me.versions.start(),
                me.versions.end()
            );
            return refuse(RefusalCode::Version, reason, false);
        }
        let mut challenge = Challenge {
            from: me.name.clone(),
            nonce,
            proof: [0; PROOF_LEN],
            incarnation: own,
            version,
        };
        challenge.proof = me.keys.prove(&Transcript::of_acceptor(&hello, &challenge));
        self.version = version;
        self.phase = Phase::AwaitProof { hello, challenge: challenge.clone() };
        Output::Send(Frame::Challenge(challenge))
    }

    fn challenge(&mut self, dial: &Dial, hello: &Hello, challenge: &Challenge) -> Output {
        let me = &*self.credentials;
        if challenge.from != dial.peer {
            let reason = format!("dialed {}, but {} answered", dial.peer, challenge.from);
            return refuse(RefusalCode::WrongNode, reason, false);
        }
        let transcript = Transcript::of_acceptor(hello, challenge);
        if !me.keys.verify(&transcript, &challenge.proof) {
            let reason =
                format!("{} uses a cluster secret that {} does not have", dial.peer, me.name);
            return refuse(RefusalCode::WrongSecret, reason, false);
        }
        if !me.versions.contains(&challenge.version) {
            let reason = format!("{} does not support version {}", me.name, challenge.version);
            return refuse(RefusalCode::Version, reason, true);
        }
        if challenge.incarnation != dial.peer_incarnation {
            let older = challenge.incarnation < dial.peer_incarnation;
            let code = if older { RefusalCode::StaleIncarnation } else { RefusalCode::NotAMember };
            let reason = format!(
                "{} answered as incarnation {}, but {} knows incarnation {}",
                dial.peer, challenge.incarnation, me.name, dial.peer_incarnation
            );
            return Output::Refuse {
                refusal: Refusal::new(code, reason),
                is_proven: true,
                incarnation: Some(challenge.incarnation),
            };
        }
        let mut proof = Proof {
            proof: [0; PROOF_LEN],
            incarnation: dial.own_incarnation,
            attempt: dial.attempt,
            settings: me.settings.clone(),
            acceptor_incarnation: challenge.incarnation,
        };
        proof.proof = me.keys.prove(&Transcript::of_dialer(hello, challenge, &proof));
        let epoch = LinkEpoch {
            sender: dial.own_incarnation,
            receiver: challenge.incarnation,
            attempt: dial.attempt,
        };
        self.version = challenge.version;
        self.phase = Phase::AwaitAccepted { peer: dial.peer.clone(), epoch };
        Output::Send(Frame::Proof(proof))
    }

    fn proof(&mut self, hello: &Hello, challenge: &Challenge, proof: &Proof) -> Output {
        let me = &*self.credentials;
        let peer = hello.from.clone();
        if !me.keys.verify(&Transcript::of_dialer(hello, challenge, proof), &proof.proof) {
            let reason = format!("{peer} uses a cluster secret that {} does not have", me.name);
            return refuse(RefusalCode::WrongSecret, reason, false);
        }
        if proof.acceptor_incarnation != challenge.incarnation {
            let reason =
                format!("the proof is for incarnation {} of this node", proof.acceptor_incarnation);
            return refuse(RefusalCode::StaleIncarnation, reason, true);
        }
        if let Some(reason) = disagreement(&peer, &proof.settings, &me.name, &me.settings) {
            return refuse(RefusalCode::Settings, reason, true);
        }
        let epoch = LinkEpoch {
            sender: proof.incarnation,
            receiver: challenge.incarnation,
            attempt: proof.attempt,
        };
        self.phase = Phase::AwaitEpoch { peer: peer.clone(), epoch };
        Output::BeginEpoch { peer, epoch }
    }

    fn epoch_begun(&mut self, epoch_begun: Result<bool, Refusal>) -> Output {
        let Phase::AwaitEpoch { peer, epoch } = std::mem::replace(&mut self.phase, Phase::Ended)
        else {
            panic!("`Input::Claimed` follows one `Output::Claim`");
        };
        match epoch_begun {
            Ok(had_epoch) => {
                self.phase = Phase::Up(Role::Acceptor);
                let (incarnation, version) = (epoch.sender, self.version);
                Output::Up(Up { peer, incarnation, epoch, version, had_epoch, accepted: None })
            }
            Err(refusal) => {
                Output::Refuse { refusal, is_proven: true, incarnation: Some(epoch.sender) }
            }
        }
    }

    fn accepted(
        &mut self,
        peer: NodeName,
        epoch: LinkEpoch,
        accepted: Accepted,
    ) -> Result<Output, Violation> {
        if accepted.position > POSITION_MAX {
            return Err(Violation::Position(accepted.position));
        }
        self.phase = Phase::Up(Role::Dialer);
        let incarnation = epoch.receiver;
        let (version, had_epoch) = (self.version, accepted.had_epoch);
        Ok(Output::Up(Up {
            peer,
            incarnation,
            epoch,
            version,
            had_epoch,
            accepted: Some(accepted),
        }))
    }

    fn up_frame(&mut self, role: Role, frame: Frame) -> Result<Output, Violation> {
        match (frame, role) {
            (Frame::Control(payload), _) => Ok(Output::Control(payload)),
            (Frame::Gossip(datagram), Role::Dialer) => Ok(Output::Gossip(datagram)),
            (Frame::State(payload), _) => Ok(Output::State(payload)),
            (Frame::Ping { sent_us, control, state }, _) => {
                Ok(Output::Ping { sent_us, control, state })
            }
            (Frame::Pong { sent_us }, _) => Ok(Output::Pong { sent_us }),
            (Frame::Ack { upto }, Role::Dialer) => Ok(Output::Acknowledged { upto }),
            (Frame::Content { first, items }, Role::Acceptor) => {
                let taken = self.received.take(first, items);
                let taken = taken.ok_or(Violation::NumbersOverflow { first })?;
                Ok(Output::Content { items: taken.items, has_sequence_gap: taken.has_sequence_gap })
            }
            (frame, _) => {
                let context = Phase::Up(role).context();
                self.phase = Phase::Ended;
                Err(Violation::OutOfPlace { got: frame.kind(), context })
            }
        }
    }
}

impl Phase {
    const fn context(&self) -> &'static str {
        match self {
            Self::AwaitHello { .. } => "while waiting for a hello",
            Self::AwaitChallenge { .. } => "while waiting for a challenge",
            Self::AwaitProof { .. } => "while waiting for a proof",
            Self::AwaitEpoch { .. } => "before the link was accepted",
            Self::AwaitAccepted { .. } => "while waiting to be accepted",
            Self::Up(Role::Dialer) => "from the acceptor of a link that is up",
            Self::Up(Role::Acceptor) => "from the dialer of a link that is up",
            Self::Ended => "after the link ended",
        }
    }
}

fn refuse(code: RefusalCode, reason: String, is_proven: bool) -> Output {
    Output::Refuse { refusal: Refusal::new(code, reason), is_proven, incarnation: None }
}

/// Describes the first setting that differs.
fn disagreement(
    peer: &NodeName,
    theirs: &BTreeMap<String, String>,
    me: &NodeName,
    ours: &BTreeMap<String, String>,
) -> Option<String> {
    let absent = "(not set)";
    let value = |settings: &BTreeMap<String, String>, key| -> String {
        settings.get(key).map_or(absent, String::as_str).chars().take(64).collect()
    };
    ours.keys().chain(theirs.keys()).find(|key| ours.get(*key) != theirs.get(*key)).map(|key| {
        format!(
            "{key} must be equal on both nodes: {me} has {:?}, {peer} has {:?}",
            value(ours, key),
            value(theirs, key)
        )
    })
}
