//! Encodes and decodes the complete state. Decoding rejects a state that `apply` cannot produce.

use std::collections::BTreeMap;

use waxwing_base::types::node::NAME_LEN_MAX;

use super::bounds::{
    AUDIT_LINES_MAX, FIELD_LEN_MAX, KEYS_MAX, LEASES_MAX, LEASES_PER_NAMESPACE_MAX, NAMESPACES_MAX,
    NOTE_LEN_MAX, STATE_BYTES_MAX,
};
use super::fields::{FIELDS_FORMAT, Fields};
use super::index::Index;
use super::state::ControlState;
use crate::codec::{CodecError, Kind, decode, seal, seal_as, verify};

/// How much a lease can grow although the state is full. Its session can move to a node with a
/// longer name, which `apply` does not refuse. On a node with a shorter name, the session can then
/// use the difference for a longer note.
const LEASE_GROWTH_MAX: u64 = (NAME_LEN_MAX + 4 * NOTE_LEN_MAX) as u64;

impl ControlState {
    /// Equal states give equal bytes on every member. Format 2 is format 1, followed by the fields.
    pub fn to_snapshot(&self) -> Result<Vec<u8>, CodecError> {
        match &self.fields {
            None => seal(Kind::State, self),
            Some(fields) => seal_as(Kind::State, FIELDS_FORMAT, &(self, fields)),
        }
    }

    pub fn from_snapshot(bytes: &[u8]) -> Result<Self, CodecError> {
        let (format, payload) = verify(Kind::State, bytes)?;
        let mut state: Self = if format < FIELDS_FORMAT {
            decode(Kind::State, payload)?
        } else {
            let (state, fields): (Self, Fields) = decode(Kind::State, payload)?;
            Self { fields: Some(fields), ..state }
        };
        state.index = Index::of(&state);
        state.validate().map_err(|why| CodecError::Malformed {
            what: Kind::State.as_str(),
            why: why.to_owned(),
        })?;
        Ok(state)
    }

    pub(super) fn validate(&self) -> Result<(), &'static str> {
        let check = |is_valid: bool, why| if is_valid { Ok(()) } else { Err(why) };
        let of_namespace = self.index.contents.values().map(|contents| contents.leases).max();
        check(self.namespaces.len() <= NAMESPACES_MAX, "too many namespaces")?;
        check(self.keys.len() <= KEYS_MAX, "too many keys")?;
        check(self.leases.len() <= LEASES_MAX, "too many leases")?;
        check(
            of_namespace.unwrap_or_default() <= LEASES_PER_NAMESPACE_MAX as u64,
            "too many leases in one namespace",
        )?;
        let growth_max = self.leases.len() as u64 * LEASE_GROWTH_MAX;
        check(self.index.bytes <= STATE_BYTES_MAX + growth_max, "too many bytes")?;
        check(self.audit.len() <= AUDIT_LINES_MAX, "too many audit lines")?;
        let mut fields = self.fields.iter().flat_map(BTreeMap::values);
        check(
            fields.all(|fields| {
                !fields.is_empty()
                    && fields.values().all(|field| field.value.len() <= FIELD_LEN_MAX)
            }),
            "a namespace has invalid fields",
        )?;
        let highest = self.leases.values().map(|lease| lease.token).max();
        check(
            highest.is_none_or(|token| token < self.next_token),
            "a lease has a token that was not given yet",
        )?;
        check(
            self.group.is_some() || (self.leases.is_empty() && self.revision == 0),
            "content without a group",
        )
    }
}
