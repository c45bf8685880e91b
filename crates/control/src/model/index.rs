//! Data that is derived from the state: what belongs to a session or a namespace, and the size.

use std::collections::{BTreeMap, BTreeSet};

use waxwing_base::types::SessionId;

use super::fields::Field;
use super::records::{KeyEntry, Lease, LeaseKey, Owner};
use super::refused_tokens::Refusals;
use super::state::ControlState;

/// Data derived from the other fields.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) struct Index {
    pub(super) leases_of: BTreeMap<SessionId, BTreeSet<LeaseKey>>,
    /// Keys and leases per namespace. A namespace without either has no entry.
    pub(super) contents: BTreeMap<Box<str>, Contents>,
    /// The namespaces with a `*` in their names.
    pub(super) templates: BTreeSet<Box<str>>,
    pub(super) bytes: u64,
    pub(super) refusals: Refusals,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(super) struct Contents {
    pub(super) keys: u64,
    pub(super) leases: u64,
}

/// Approximate size in `Index::bytes`: the texts, plus a constant for the rest.
pub(super) fn size_of_namespace(name: &str) -> u64 {
    96 + name.len() as u64
}

/// Size of all fields of a namespace.
pub(super) fn size_of_fields(name: &str, fields: &BTreeMap<u16, Field>) -> u64 {
    fields.values().map(|field| size_of_field(name, &field.value)).sum()
}

pub(super) fn size_of_field(name: &str, value: &[u8]) -> u64 {
    (96 + name.len() + value.len()) as u64
}

pub(super) fn size_of_key(id: &str, key: &KeyEntry) -> u64 {
    let texts: usize = key.rights.texts().map(|text| text.len() + 8).sum();
    (96 + id.len() + key.namespace.len() + key.note.len() + texts) as u64
}

pub(super) fn size_of_lease(key: &LeaseKey, lease: &Lease) -> u64 {
    let at = match &lease.owner {
        Owner::Session { at, .. } => at.name.len(),
        Owner::Alone { .. } => 0,
    };
    (128 + key.namespace.len() + key.name.len() + lease.note.len() + at) as u64
}

impl Index {
    /// Builds the index of a complete state.
    pub(super) fn of(state: &ControlState) -> Self {
        let mut index = Self::default();
        state.namespaces.keys().for_each(|name| index.add_namespace(name));
        let fields = state.fields.iter().flatten();
        index.bytes += fields.map(|(name, fields)| size_of_fields(name, fields)).sum::<u64>();
        for (name, fields) in state.fields.iter().flatten() {
            for (number, field) in fields {
                index.refusals.replace(name, *number, None, Some(&field.value));
            }
        }
        for (id, key) in &state.keys {
            index.add_key(id, key);
        }
        for (key, lease) in &state.leases {
            index.add_lease(key, lease);
        }
        index
    }

    pub(super) fn contents(&self, namespace: &str) -> Contents {
        self.contents.get(namespace).copied().unwrap_or_default()
    }

    pub(super) fn add_namespace(&mut self, name: &str) {
        self.bytes += size_of_namespace(name);
        self.templates.extend(name.contains('*').then(|| name.into()));
    }

    pub(super) fn remove_namespace(&mut self, name: &str) {
        self.bytes -= size_of_namespace(name);
        self.templates.remove(name);
    }

    pub(super) fn add_key(&mut self, id: &str, key: &KeyEntry) {
        self.bytes += size_of_key(id, key);
        self.contents.entry(key.namespace.clone()).or_default().keys += 1;
    }

    pub(super) fn remove_key(&mut self, id: &str, key: &KeyEntry) {
        self.bytes -= size_of_key(id, key);
        self.decrease(&key.namespace, |contents| contents.keys -= 1);
    }

    pub(super) fn add_lease(&mut self, key: &LeaseKey, lease: &Lease) {
        self.bytes += size_of_lease(key, lease);
        self.contents.entry(key.namespace.clone()).or_default().leases += 1;
        if let Owner::Session { id, .. } = &lease.owner {
            self.leases_of.entry(*id).or_default().insert(key.clone());
        }
    }

    pub(super) fn remove_lease(&mut self, key: &LeaseKey, lease: &Lease) {
        self.bytes -= size_of_lease(key, lease);
        self.decrease(&key.namespace, |contents| contents.leases -= 1);
        if let Owner::Session { id, .. } = &lease.owner
            && let Some(keys) = self.leases_of.get_mut(id)
        {
            keys.remove(key);
            if keys.is_empty() {
                self.leases_of.remove(id);
            }
        }
    }

    fn decrease(&mut self, namespace: &str, decrease: impl FnOnce(&mut Contents)) {
        if let Some(contents) = self.contents.get_mut(namespace) {
            decrease(contents);
            if *contents == Contents::default() {
                self.contents.remove(namespace);
            }
        }
    }
}
