//! Claims: a claim is the record of one replica that a session has a presence. Claims are
//! immutable, need one allocation and are cheap to clone.

use std::fmt;
use std::time::Duration;

use smallvec::SmallVec;
use triomphe::ThinArc;
use waxwing_base::types::SessionId;

use super::KEY_LEN_MAX;
use super::name::Name;

/// Stamp of a session's request. All requests of one attachment go through one replica, whose next
/// counter gives their order.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Default)]
pub struct RequestStamp {
    pub epoch: u64,
    pub counter: u64,
}

/// All fields of a claim, for creating one.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Fields<'a> {
    pub key: &'a str,
    pub id: &'a str,
    pub meta: &'a [u8],
    /// Session that owns the presence.
    pub session: SessionId,
    /// Epoch of the attachment that made the claim.
    pub epoch: u64,
    /// Last request of the session for this presence. A node that adopts the presence on its own
    /// keeps the stamp.
    pub requested: RequestStamp,
    /// Increases whenever another node or session takes the presence over.
    pub number: u64,
    /// Revision that all nodes show.
    pub revision: u64,
    /// Difference between `revision` and the number that the owner's client counts.
    pub base: i64,
    /// Time when the presence was first tracked, in milliseconds since 1970.
    pub since_ms: u64,
    pub linger: Duration,
}

#[derive(Debug, PartialEq, Eq)]
struct Fixed {
    session: SessionId,
    epoch: u64,
    requested: RequestStamp,
    number: u64,
    revision: u64,
    base: i64,
    since_ms: u64,
    linger_ms: u32,
    key_len: u16,
    id_len: u16,
}

/// The fixed fields, followed by key, id and metadata, in one allocation.
#[derive(Clone, PartialEq, Eq)]
pub struct Claim(ThinArc<Fixed, u8>);

/// Reason why a key or an id is invalid.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum BadName {
    #[error("must not be empty")]
    Empty,
    #[error("is longer than {KEY_LEN_MAX} bytes")]
    TooLong,
    #[error("must not contain control characters")]
    Control,
}

/// Checks a key or an id.
pub(super) fn check_name(text: &str) -> Result<(), BadName> {
    if text.is_empty() {
        return Err(BadName::Empty);
    }
    if text.len() > KEY_LEN_MAX {
        return Err(BadName::TooLong);
    }
    if text.chars().any(char::is_control) {
        return Err(BadName::Control);
    }
    Ok(())
}

impl Claim {
    /// Stores the linger in milliseconds, at most `u32::MAX`.
    pub fn new(fields: &Fields<'_>) -> Result<Self, BadName> {
        check_name(fields.key)?;
        check_name(fields.id)?;
        let len = |text: &str| u16::try_from(text.len()).map_err(|_| BadName::TooLong);
        let fixed = Fixed {
            session: fields.session,
            epoch: fields.epoch,
            requested: fields.requested,
            number: fields.number,
            revision: fields.revision,
            base: fields.base,
            since_ms: fields.since_ms,
            linger_ms: u32::try_from(fields.linger.as_millis()).unwrap_or(u32::MAX),
            key_len: len(fields.key)?,
            id_len: len(fields.id)?,
        };
        let len = fields.key.len() + fields.id.len() + fields.meta.len();
        let mut tail = SmallVec::<u8, 256>::with_capacity(len);
        tail.extend_from_slice_copy(fields.key.as_bytes());
        tail.extend_from_slice_copy(fields.id.as_bytes());
        tail.extend_from_slice_copy(fields.meta);
        Ok(Self(ThinArc::from_header_and_slice(fixed, &tail)))
    }

    /// Copy of this claim with the values of `fields`. Key and id must stay the same.
    pub(super) fn renewed(&self, fields: &Fields<'_>) -> Self {
        Self::new(fields).unwrap_or_else(|_| self.clone())
    }

    /// All fields of the claim.
    pub fn fields(&self) -> Fields<'_> {
        Fields {
            key: self.key(),
            id: self.id(),
            meta: self.meta(),
            session: self.session(),
            epoch: self.epoch(),
            requested: self.requested(),
            number: self.number(),
            revision: self.revision(),
            base: self.base(),
            since_ms: self.since_ms(),
            linger: self.linger(),
        }
    }

    fn fixed(&self) -> &Fixed {
        &self.0.header.header
    }

    fn key_bytes(&self) -> &[u8] {
        &self.0.slice[..self.fixed().key_len.into()]
    }

    fn id_bytes(&self) -> &[u8] {
        let start = usize::from(self.fixed().key_len);
        &self.0.slice[start..start + usize::from(self.fixed().id_len)]
    }

    pub(super) fn name(&self) -> Name<'_> {
        Name { key: self.key_bytes(), id: self.id_bytes() }
    }

    pub fn key(&self) -> &str {
        std::str::from_utf8(self.key_bytes()).unwrap_or_default()
    }

    pub fn id(&self) -> &str {
        std::str::from_utf8(self.id_bytes()).unwrap_or_default()
    }

    pub fn meta(&self) -> &[u8] {
        &self.0.slice[usize::from(self.fixed().key_len) + usize::from(self.fixed().id_len)..]
    }

    pub fn session(&self) -> SessionId {
        self.fixed().session
    }

    pub fn epoch(&self) -> u64 {
        self.fixed().epoch
    }

    pub fn requested(&self) -> RequestStamp {
        self.fixed().requested
    }

    /// Whether a node has made the claim for a later attachment, without a request.
    pub fn is_adopted(&self) -> bool {
        self.requested().epoch < self.epoch()
    }

    pub fn number(&self) -> u64 {
        self.fixed().number
    }

    pub fn revision(&self) -> u64 {
        self.fixed().revision
    }

    /// Revision that the owner's client counts.
    pub fn own_revision(&self) -> i64 {
        self.revision().cast_signed().wrapping_sub(self.base())
    }

    pub fn base(&self) -> i64 {
        self.fixed().base
    }

    pub fn since_ms(&self) -> u64 {
        self.fixed().since_ms
    }

    pub fn linger(&self) -> Duration {
        Duration::from_millis(self.fixed().linger_ms.into())
    }
}

impl fmt::Debug for Claim {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.fields().fmt(f)
    }
}
