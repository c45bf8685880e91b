//! Namespaces and their quotas.

use waxwing_base::glob::matches;

use super::bounds::NAMESPACES_MAX;
use super::command::{Answer, Bound, Refusal};
use super::index::{size_of_fields, size_of_namespace};
use super::records::{LeaseKey, NamespaceEntry, QuotaRecord, validate_template};
use super::refused_tokens::LISTS_TEMPLATE;
use super::state::{AccessChange, ApplyContext, ControlState};

impl ControlState {
    /// Whether a namespace of this name exists, by its own entry or by a template. Without any
    /// entry, every name exists.
    pub fn is_namespace(&self, name: &str) -> bool {
        self.namespaces.is_empty() || self.quota_of(name).is_some()
    }

    /// The quota of the namespace's own entry, or else of the longest template that matches. If two
    /// are equally long, the first by name wins.
    pub fn quota_of(&self, name: &str) -> Option<&QuotaRecord> {
        if let Some(own) = self.namespaces.get(name) {
            return Some(&own.quota);
        }
        let templates = self.index.templates.iter();
        let matching = templates.filter(|template| matches(template.as_bytes(), name.as_bytes()));
        let best = matching.min_by_key(|template| usize::MAX - template.len())?;
        self.namespaces.get(best).map(|entry| &entry.quota)
    }

    pub(super) fn create_namespace(
        &mut self,
        name: &str,
        quota: &QuotaRecord,
        context: &mut ApplyContext<'_>,
    ) -> Result<Answer, Refusal> {
        validate_template(name).and_then(|()| quota.validate()).map_err(Refusal::Invalid)?;
        if self.namespaces.contains_key(name) {
            return Err(Refusal::NamespaceExists);
        }
        if self.namespaces.len() >= NAMESPACES_MAX {
            let max = NAMESPACES_MAX as u64;
            return Err(Refusal::TooMany { bound: Bound::Namespaces, max });
        }
        self.check_size(size_of_namespace(name), 0)?;
        self.index.add_namespace(name);
        self.revision += 1;
        let entry = NamespaceEntry { quota: quota.clone(), revision: self.revision };
        self.namespaces.insert(name.into(), entry);
        note_entry(name, context);
        Ok(self.record_change(context, format!("created the namespace {name}")))
    }

    pub(super) fn update_namespace(
        &mut self,
        name: &str,
        quota: &QuotaRecord,
        expected: Option<u64>,
        context: &mut ApplyContext<'_>,
    ) -> Result<Answer, Refusal> {
        quota.validate().map_err(Refusal::Invalid)?;
        let entry = self.namespaces.get_mut(name).ok_or(Refusal::NoNamespace)?;
        if expected.is_some_and(|expected| expected != entry.revision) {
            return Err(Refusal::OtherRevision { revision: entry.revision });
        }
        self.revision += 1;
        *entry = NamespaceEntry { quota: quota.clone(), revision: self.revision };
        context.touched.access.insert(AccessChange::Namespace(name.into()));
        Ok(self.record_change(context, format!("changed the namespace {name}")))
    }

    /// Deletes a namespace or a template. Namespaces that match a template keep their contents.
    pub(super) fn delete_namespace(
        &mut self,
        name: &str,
        contents: bool,
        context: &mut ApplyContext<'_>,
    ) -> Result<Answer, Refusal> {
        if !self.namespaces.contains_key(name) {
            return Err(Refusal::NoNamespace);
        }
        let existing = self.index.contents(name);
        if !contents && (existing.keys > 0 || existing.leases > 0) {
            return Err(Refusal::NamespaceInUse { keys: existing.keys, leases: existing.leases });
        }
        self.revision += 1;
        self.namespaces.remove(name);
        self.index.remove_namespace(name);
        if let Some(fields) = self.fields.as_mut().and_then(|fields| fields.remove(name)) {
            self.index.bytes -= size_of_fields(name, &fields);
            for (number, field) in fields {
                self.index.refusals.replace(name, number, Some(&field.value), None);
            }
        }
        note_entry(name, context);
        if existing.keys > 0 {
            let index = &mut self.index;
            self.keys.retain(|id, key| {
                let stays = *key.namespace != *name;
                if !stays {
                    index.remove_key(id, key);
                    context.touched.access.insert(AccessChange::KeyRevoked(id.clone()));
                }
                stays
            });
        }
        if existing.leases > 0 {
            let first = LeaseKey { namespace: name.into(), name: "".into() };
            let leases = self.leases.range(first..).map(|(key, _)| key);
            let leases = leases.take_while(|key| *key.namespace == *name).cloned();
            for key in leases.collect::<Vec<_>>() {
                self.take_lease(&key, context);
            }
        }
        let with = match (existing.keys, existing.leases) {
            (0, 0) => String::new(),
            (keys, leases) => format!(", its {keys} keys and {leases} leases"),
        };
        Ok(self.record_change(context, format!("deleted the namespace {name}{with}")))
    }
}

/// Notes that an entry was created or deleted. No client ever sees `LISTS_TEMPLATE`.
fn note_entry(name: &str, context: &mut ApplyContext<'_>) {
    if name != LISTS_TEMPLATE {
        context.touched.access.insert(AccessChange::Namespace(name.into()));
    }
}
