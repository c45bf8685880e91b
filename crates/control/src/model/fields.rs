//! Fields of namespaces: what later versions store about a namespace, such as rules for its topics.
//! Format 2 of the state has them.
//!
//! Invariant: a member keeps the fields that it does not know, byte for byte. So members of
//! different versions have equal states.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::bounds::FIELD_LEN_MAX;
use super::command::{Answer, Refusal};
use super::index::size_of_field;
use super::records::{validate_note, validate_template};
use super::refused_tokens::is_list;
use super::state::{AccessChange, ApplyContext, ControlState};

/// The first format of the state that has fields.
pub const FIELDS_FORMAT: u16 = 2;

pub(super) const NO_FIELDS: &str = "the Raft group stores no fields of namespaces yet";

/// The fields of each namespace, by number. No namespace has an empty map.
pub(super) type Fields = BTreeMap<Box<str>, BTreeMap<u16, Field>>;

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Field {
    /// State revision of the last change.
    pub(super) revision: u64,
    pub(super) value: Box<[u8]>,
}

/// A change of one field.
pub(super) struct FieldChange<'a> {
    pub(super) name: &'a str,
    pub(super) field: u16,
    pub(super) value: Option<&'a [u8]>,
    pub(super) expected: Option<u64>,
    pub(super) what: &'a str,
}

impl ControlState {
    /// The format in which the group stores its state.
    pub const fn format(&self) -> u16 {
        if self.fields.is_some() { FIELDS_FORMAT } else { 1 }
    }

    pub fn field(&self, name: &str, field: u16) -> Option<&[u8]> {
        Some(&self.find_field(name, field)?.value)
    }

    fn find_field(&self, name: &str, field: u16) -> Option<&Field> {
        self.fields.as_ref()?.get(name)?.get(&field)
    }

    /// The revision that a change of this field must expect: that of the field, or else of the
    /// namespace. So a field that was read before its namespace was deleted cannot return.
    pub fn field_revision(&self, name: &str, field: u16) -> u64 {
        let of_entry = || self.namespaces.get(name).map_or(0, |entry| entry.revision);
        self.find_field(name, field).map_or_else(of_entry, |field| field.revision)
    }

    pub(super) fn use_format(
        &mut self,
        format: u16,
        context: &ApplyContext<'_>,
    ) -> Result<Answer, Refusal> {
        if format > FIELDS_FORMAT {
            return Err(Refusal::Invalid(format!(
                "this version does not know format {format} of the control state"
            )));
        }
        if format > self.format() {
            self.fields = Some(Fields::new());
            let what = format!("stored the control state in format {format}");
            self.record_audit(context, what);
        }
        Ok(Answer::Done { revision: self.revision })
    }

    /// Checks a change of a field, but not its revision. Nodes call this before they propose the
    /// first change, because that one changes the format of the state.
    pub fn check_field(&self, name: &str, value: Option<&[u8]>, what: &str) -> Result<(), Refusal> {
        validate_template(name).and_then(|()| validate_note(what)).map_err(Refusal::Invalid)?;
        if value.is_some_and(|value| value.len() > FIELD_LEN_MAX) {
            let why = format!("a field of a namespace has at most {FIELD_LEN_MAX} bytes");
            return Err(Refusal::Invalid(why));
        }
        if self.is_namespace(name) { Ok(()) } else { Err(Refusal::NoNamespace) }
    }

    /// Checks only sizes and the revision, because the field may be of a newer version. The node
    /// that proposes the change checks the value.
    pub(super) fn set_field(
        &mut self,
        change: &FieldChange<'_>,
        context: &mut ApplyContext<'_>,
    ) -> Result<Answer, Refusal> {
        let FieldChange { name, field, value, expected, what } = *change;
        if self.fields.is_none() {
            return Err(Refusal::Invalid(NO_FIELDS.to_owned()));
        }
        self.check_field(name, value, what)?;
        let revision = self.field_revision(name, field);
        if expected.is_some_and(|expected| expected != revision) {
            return Err(Refusal::OtherRevision { revision });
        }
        let old = self.find_field(name, field).map_or(0, |old| size_of_field(name, &old.value));
        let new = value.map_or(0, |value| size_of_field(name, value));
        self.check_size(new, old)?;
        self.index.bytes = self.index.bytes - old + new;
        self.revision += 1;
        let fields = self.fields.get_or_insert_default();
        if is_list(name, field) {
            let old = fields.get(name).and_then(|of_name| of_name.get(&field));
            let old = old.map(|old| &*old.value);
            context.touched.users.extend(self.index.refusals.replace(name, field, old, value));
        } else {
            context.touched.access.insert(AccessChange::Namespace(name.into()));
        }
        if let Some(value) = value {
            let value = Field { revision: self.revision, value: value.into() };
            fields.entry(name.into()).or_default().insert(field, value);
        } else if let Some(of_name) = fields.get_mut(name) {
            of_name.remove(&field);
            if of_name.is_empty() {
                fields.remove(name);
            }
        }
        Ok(self.record_change(context, what.to_owned()))
    }
}
