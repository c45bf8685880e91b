//! Creates and revokes keys. The state holds only their hashes. A key never changes: create a new
//! one and revoke the old one.

use waxwing_rights::key::is_id;

use super::bounds::KEYS_MAX;
use super::command::{Answer, Bound, NewKey, Refusal};
use super::index::size_of_key;
use super::records::{KeyEntry, validate_namespace, validate_note};
use super::state::{AccessChange, ApplyContext, ControlState};

impl ControlState {
    /// Idempotent, because a client repeats the command after a lost answer.
    pub(super) fn create_key(
        &mut self,
        new: &NewKey,
        context: &ApplyContext<'_>,
    ) -> Result<Answer, Refusal> {
        let NewKey { id, hash, namespace, note, ends_s, rights } = new;
        validate(new).map_err(Refusal::Invalid)?;
        let entry = |revision| KeyEntry {
            hash: *hash,
            namespace: namespace.clone(),
            note: note.clone(),
            ends_s: *ends_s,
            rights: rights.clone(),
            revision,
        };
        if let Some(existing) = self.keys.get(id) {
            return match existing.revision {
                revision if *existing == entry(revision) => Ok(Answer::Done { revision }),
                _ => Err(Refusal::KeyExists),
            };
        }
        if !self.is_namespace(namespace) {
            return Err(Refusal::NoNamespace);
        }
        if self.keys.len() >= KEYS_MAX {
            return Err(Refusal::TooMany { bound: Bound::Keys, max: KEYS_MAX as u64 });
        }
        let entry = entry(self.revision + 1);
        self.check_size(size_of_key(id, &entry), 0)?;
        self.revision += 1;
        self.index.add_key(id, &entry);
        self.keys.insert(id.clone(), entry);
        Ok(self.record_change(context, format!("created the key {id} of {namespace}")))
    }

    pub(super) fn revoke_key(
        &mut self,
        id: &str,
        context: &mut ApplyContext<'_>,
    ) -> Result<Answer, Refusal> {
        let key = self.keys.remove(id).ok_or(Refusal::NoKey)?;
        self.index.remove_key(id, &key);
        self.revision += 1;
        context.touched.access.insert(AccessChange::KeyRevoked(id.into()));
        Ok(self.record_change(context, format!("revoked the key {id} of {}", key.namespace)))
    }
}

fn validate(new: &NewKey) -> Result<(), String> {
    if !is_id(&new.id) {
        return Err("a key's id must be 1 to 32 letters, digits or dashes".to_owned());
    }
    validate_namespace(&new.namespace)?;
    validate_note(&new.note)?;
    new.rights.validate()
}
