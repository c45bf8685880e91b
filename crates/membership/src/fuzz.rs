//! Checks of datagram parsing, shared by unit tests and fuzz targets.

use waxwing_base::types::{ClusterName, Time};
use waxwing_config::Secret;

use super::check::{self, Bounds};
use super::envelope::{Control, Envelope, PIECE_MAX, Piece};
use super::fragment::Reassembly;
use super::seal::Keyring;

fn cluster() -> ClusterName {
    ClusterName::parse("fuzzed").expect("a valid name")
}

/// A sealed datagram. Only a datagram with a known key gets past `inspect`.
pub fn datagram(bytes: &[u8]) -> Option<String> {
    let keyring = Keyring::new(&cluster(), &[Secret::new(b"secret".to_vec())]);
    let sealed = keyring.inspect(bytes).ok()?;
    let plain = keyring.open(&sealed).ok()?;
    Some(format!("{} bytes", plain.len()))
}

pub fn envelope(bytes: &[u8]) -> Option<String> {
    let (envelope, body) = Envelope::decode(bytes).ok()?;
    let encoded = envelope.encode(body);
    if let Some(encoded) = &encoded {
        let (read, rest) = Envelope::decode(encoded).expect("an encoded envelope decodes");
        assert_eq!((&read, rest), (&envelope, body));
    }
    Some(format!("{envelope:?} {body:?}"))
}

pub fn control(bytes: &[u8]) -> Option<String> {
    Some(format!("{:?}", Control::decode(bytes).ok()?))
}

/// A message of chitchat. If it passes the check, it is small enough to decompress.
pub fn message(bytes: &[u8]) -> Option<String> {
    let bounds = Bounds { inflated: 1 << 20, nodes: 100 };
    let mentioned = check::check(bytes, bounds).ok()?;
    assert!(mentioned.len() <= bounds.nodes);
    let _ = <chitchat::ChitchatMessage as chitchat::Deserializable>::deserialize(&mut &bytes[..]);
    Some(format!("{mentioned:?}"))
}

/// Four bytes describe each piece: its message, index, count and length. The longest message has
/// 5,000 bytes.
pub fn pieces(bytes: &[u8]) -> Option<String> {
    const SIZE_MAX: usize = 5_000;
    let mut reassembly = Reassembly::default();
    let mut complete = 0;
    let mut rest = bytes;
    while let [message, index, count, length, after @ ..] = rest {
        let piece = Piece { message: u32::from(*message % 4), index: *index, count: *count };
        // Most pieces must be full.
        let size = if *length > 250 { PIECE_MAX } else { usize::from(*length) };
        let body = vec![*length; size];
        if let Ok(added) =
            reassembly.add(Time::ZERO, u64::from(*message / 4), piece, &body, SIZE_MAX)
            && let Some(message) = added.message
        {
            assert!(message.len() <= SIZE_MAX);
            complete += 1;
        }
        rest = after;
    }
    Some(format!("{complete} messages"))
}

pub fn sample_envelopes() -> Vec<(&'static str, Vec<u8>)> {
    use waxwing_base::types::{Incarnation, NodeName};

    use super::envelope::{Kind, Sender};
    let envelope = |heard_ms, kind| Envelope {
        sender: Sender {
            name: NodeName::parse("node-1").expect("the sample is valid"),
            incarnation: Incarnation(1_700_000_000_000),
            boot: 77,
            address: address(),
        },
        unix_ms: 1_700_000_000_123,
        sequence: 9,
        heard_ms,
        piece: Piece { message: 3, index: 0, count: 1 },
        kind,
    };
    vec![
        ("gossip", envelope(Some(12), Kind::Gossip).encode(b"body").expect("the sample is valid")),
        ("control", envelope(None, Kind::Control).encode(b"").expect("the sample is valid")),
    ]
}

pub fn sample_controls() -> Vec<(&'static str, Vec<u8>)> {
    use super::envelope::{Answer, Holder, Refusal};
    let holder = Holder { address: address(), silent_ms: 40 };
    let answer = Answer { highest: 5, holder: Some(holder), members: vec!["a".to_owned()] };
    let all = [
        ("liveness", Control::Liveness),
        ("query", Control::Query { nonce: 1 }),
        ("answer", Control::Answer { nonce: 1, answer }),
        ("refusal-name", Control::Refusal { incarnation: 5, why: Refusal::NameInUse(holder) }),
        ("outnumbered", Control::Outnumbered { incarnation: 5 }),
        ("refusal-floor", Control::Refusal { incarnation: 5, why: Refusal::Floor(9) }),
        ("refusal-full", Control::Refusal { incarnation: 5, why: Refusal::Full { max: 256 } }),
        ("farewell", Control::Farewell { incarnation: 5 }),
        ("probe", Control::Probe),
        ("probe-reply", Control::ProbeReply { boot: 1, source: address() }),
    ];
    all.into_iter()
        .map(|(name, control)| (name, control.encode().expect("the sample is valid")))
        .collect()
}

fn address() -> std::net::SocketAddr {
    "10.0.0.1:7401".parse().expect("the sample is valid")
}
