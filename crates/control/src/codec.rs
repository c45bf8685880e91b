//! Encodes log entries, snapshots and calls, for the disk and for other members.
//!
//! A frame is a head and a bincode payload. The head has a magic number, the kind, its format, the
//! length, and a checksum over all of it. `open` verifies the head before it decodes anything.
//!
//! Equal values give equal bytes on every member. bincode stores no field names, so the types must
//! not use serde's `skip_serializing_if` or `default`. Any change to such a type is a new format of
//! its kind. A program reads all formats up to its newest one, and writes the first one that can
//! hold the value. So earlier versions read what they can understand, and name the format if they
//! cannot.

use std::hash::Hasher as _;

use serde::Serialize;
use serde::de::DeserializeOwned;
use siphasher::sip::SipHasher24;

const MAGIC: [u8; 4] = *b"wxct";
const HEAD_LEN: usize = 4 + 1 + 2 + 4 + 8;
/// Limits a frame, and every length inside it.
pub const FRAME_LEN_MAX: usize = 96 << 20;

/// What a frame holds. The number is part of the format and is never reused.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Kind {
    /// Cluster, Raft id and group of the store.
    Identity = 1,
    Vote = 2,
    /// Log position that is known to be committed.
    Committed = 3,
    /// Log position up to which the log was purged.
    Purged = 4,
    Entry = 5,
    /// Position and membership of a snapshot.
    SnapshotMeta = 6,
    /// The complete `ControlState`.
    State = 7,
    /// A request to another member.
    Call = 8,
    Reply = 9,
}

impl Kind {
    /// The newest format. This program reads it and all earlier ones.
    pub const fn newest(self) -> u16 {
        match self {
            Self::Entry | Self::State | Self::Call => 2,
            Self::Identity
            | Self::Vote
            | Self::Committed
            | Self::Purged
            | Self::SnapshotMeta
            | Self::Reply => 1,
        }
    }

    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Identity => "identity",
            Self::Vote => "vote",
            Self::Committed => "committed position",
            Self::Purged => "purged position",
            Self::Entry => "log entry",
            Self::SnapshotMeta => "snapshot description",
            Self::State => "state",
            Self::Call => "call",
            Self::Reply => "reply",
        }
    }
}

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum CodecError {
    #[error("the data is not a {0} of Waxwing's control")]
    Foreign(&'static str),
    #[error("a {what} has format {found}, but this version of Waxwing reads only up to {known}")]
    Newer { what: &'static str, found: u16, known: u16 },
    #[error("a {0} has a wrong checksum")]
    Corrupt(&'static str),
    #[error("a {what} is invalid: {why}")]
    Malformed { what: &'static str, why: String },
    #[error("a {what} has {len} bytes; the limit is {FRAME_LEN_MAX}")]
    TooLong { what: &'static str, len: usize },
}

fn config() -> impl bincode::config::Config {
    bincode::config::standard().with_limit::<FRAME_LEN_MAX>()
}

/// Covers the payload and the rest of the head. It detects damage, not forgery: the caller
/// authenticates the sender.
fn checksum(head: &[u8], payload: &[u8]) -> [u8; 8] {
    let mut hash = SipHasher24::new();
    hash.write(head);
    hash.write(payload);
    hash.finish().to_le_bytes()
}

/// Encodes a value in the first format of its kind, which all versions read.
pub fn seal(kind: Kind, value: &impl Serialize) -> Result<Vec<u8>, CodecError> {
    seal_as(kind, 1, value)
}

/// Encodes a value in this format.
pub fn seal_as(kind: Kind, format: u16, value: &impl Serialize) -> Result<Vec<u8>, CodecError> {
    let (what, known) = (kind.as_str(), kind.newest());
    if format > known {
        return Err(CodecError::Newer { what, found: format, known });
    }
    let mut out = vec![0; HEAD_LEN];
    bincode::serde::encode_into_std_write(value, &mut out, config())
        .map_err(|error| CodecError::Malformed { what, why: error.to_string() })?;
    let len = out.len() - HEAD_LEN;
    let payload_len = u32::try_from(len).ok().filter(|_| out.len() <= FRAME_LEN_MAX);
    let payload_len = payload_len.ok_or(CodecError::TooLong { what, len })?;
    let (head, payload) = out.split_at_mut(HEAD_LEN);
    head[..4].copy_from_slice(&MAGIC);
    head[4] = kind as u8;
    head[5..7].copy_from_slice(&format.to_le_bytes());
    head[7..11].copy_from_slice(&payload_len.to_le_bytes());
    let sum = checksum(&head[..11], payload);
    head[11..].copy_from_slice(&sum);
    Ok(out)
}

/// Verifies a frame and decodes its value. The type must be the same in all formats of the kind.
pub fn open<T: DeserializeOwned>(kind: Kind, bytes: &[u8]) -> Result<T, CodecError> {
    let (_, payload) = verify(kind, bytes)?;
    decode(kind, payload)
}

/// Verifies the head of a frame. Returns the format and the payload.
pub fn verify(kind: Kind, bytes: &[u8]) -> Result<(u16, &[u8]), CodecError> {
    let what = kind.as_str();
    if bytes.len() > FRAME_LEN_MAX {
        return Err(CodecError::TooLong { what, len: bytes.len() });
    }
    let Some((head, payload)) = bytes.split_at_checked(HEAD_LEN) else {
        return Err(CodecError::Foreign(what));
    };
    if head[..4] != MAGIC {
        return Err(CodecError::Foreign(what));
    }
    // The checksum comes first. Otherwise a flipped bit could look like another kind or a newer
    // format.
    if head[11..] != checksum(&head[..11], payload) {
        return Err(CodecError::Corrupt(what));
    }
    if head[4] != kind as u8 {
        return Err(CodecError::Foreign(what));
    }
    let (found, known) = (u16::from_le_bytes([head[5], head[6]]), kind.newest());
    if found > known {
        return Err(CodecError::Newer { what, found, known });
    }
    let malformed = |why: String| CodecError::Malformed { what, why };
    if found == 0 {
        return Err(malformed("format 0 does not exist".to_owned()));
    }
    let payload_len = u32::from_le_bytes([head[7], head[8], head[9], head[10]]);
    if usize::try_from(payload_len) != Ok(payload.len()) {
        return Err(malformed(format!("{} bytes instead of {payload_len}", payload.len())));
    }
    Ok((found, payload))
}

/// Decodes a payload that `verify` has returned.
pub fn decode<T: DeserializeOwned>(kind: Kind, payload: &[u8]) -> Result<T, CodecError> {
    let malformed = |why: String| CodecError::Malformed { what: kind.as_str(), why };
    let (value, used) = bincode::serde::decode_from_slice(payload, config())
        .map_err(|error| malformed(error.to_string()))?;
    if used != payload.len() {
        return Err(malformed(format!("{} extra bytes", payload.len() - used)));
    }
    Ok(value)
}

#[cfg(test)]
mod tests {
    use super::{CodecError, HEAD_LEN, Kind, checksum, open, seal, seal_as, verify};

    fn resealed(mut frame: Vec<u8>, change: impl FnOnce(&mut Vec<u8>)) -> Vec<u8> {
        change(&mut frame);
        let sum = checksum(&frame[..11], &frame[HEAD_LEN..]);
        frame[11..HEAD_LEN].copy_from_slice(&sum);
        frame
    }

    #[test]
    fn damaged_frames_do_not_open() {
        let value = (7_u64, "text".to_owned(), vec![1_u8, 2, 3]);
        type Value = (u64, String, Vec<u8>);
        let frame = seal(Kind::Entry, &value).unwrap();
        assert_eq!(open::<Value>(Kind::Entry, &frame), Ok(value.clone()));
        assert_eq!(seal(Kind::Entry, &value), Ok(frame.clone()));
        for at in 0..frame.len() * 8 {
            let mut flipped = frame.clone();
            flipped[at / 8] ^= 1 << (at % 8);
            let error = open::<Value>(Kind::Entry, &flipped).unwrap_err();
            let expected = matches!(error, CodecError::Corrupt(_) | CodecError::Foreign(_));
            assert!(expected, "bit {at}: {error}");
        }
        for len in 0..frame.len() {
            assert!(open::<Value>(Kind::Entry, &frame[..len]).is_err(), "{len}");
        }
    }

    #[test]
    fn each_codec_error_names_its_cause() {
        let frame = seal(Kind::Entry, &"text").unwrap();
        let error = |bytes: &[u8]| open::<String>(Kind::Entry, bytes).unwrap_err();
        assert_eq!(open::<String>(Kind::Vote, &frame), Err(CodecError::Foreign("vote")));
        assert_eq!(error(b"SQLite format 3\0 and so on"), CodecError::Foreign("log entry"));
        let newer = resealed(frame.clone(), |frame| frame[5] = 9);
        let known = Kind::Entry.newest();
        assert_eq!(error(&newer), CodecError::Newer { what: "log entry", found: 9, known });
        let older = resealed(frame.clone(), |frame| frame[5] = 0);
        assert!(matches!(error(&older), CodecError::Malformed { .. }));
        let longer = resealed(frame.clone(), |frame| frame.push(0));
        assert!(matches!(error(&longer), CodecError::Malformed { .. }));
        let more = resealed(frame, |frame| {
            frame.push(0);
            frame[7] += 1;
        });
        assert!(matches!(error(&more), CodecError::Malformed { .. }));
    }

    #[test]
    fn earlier_formats_are_read_and_later_ones_refused() {
        let newest = Kind::State.newest();
        assert!(newest > 1, "this test needs a kind with several formats");
        for format in 1..=newest {
            let frame = seal_as(Kind::State, format, &"text").unwrap();
            assert_eq!(verify(Kind::State, &frame).map(|(format, _)| format), Ok(format));
            assert_eq!(open::<String>(Kind::State, &frame), Ok("text".to_owned()));
        }
        assert_eq!(seal(Kind::State, &"text"), seal_as(Kind::State, 1, &"text"));
        let newer = CodecError::Newer { what: "state", found: newest + 1, known: newest };
        assert_eq!(seal_as(Kind::State, newest + 1, &"text"), Err(newer));
    }
}
