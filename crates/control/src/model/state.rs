//! State of the state machine, and `apply`, which applies one batch at a time.
//!
//! Invariants:
//!
//! - A refused command changes nothing, and every command gets one answer.
//! - The state stays within the limits of `bounds`. Only sessions that move may exceed
//!   `STATE_BYTES_MAX`.
//! - Fencing tokens rise.
//! - `index` always matches the data that it is derived from.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::ops::Bound as Edge;

use serde::{Deserialize, Serialize};
use waxwing_base::types::SessionId;

use super::bounds::{AUDIT_LINES_MAX, BY_LEN_MAX, COMMANDS_MAX, ITEMS_MAX, STATE_BYTES_MAX};
use super::command::{Answer, Answers, Batch, Bound, Change, Command, Refusal};
use super::fields::{FieldChange, Fields};
use super::index::Index;
use super::records::{AuditLine, GroupId, KeyEntry, Lease, LeaseKey, LeaseState, NamespaceEntry};
use super::refused_tokens::UserKey;

/// Tokens start at the Unix time in seconds times this. So they rise even after a group without
/// disks has lost everything. They stay below 2^53 for thousands of years.
const TOKENS_PER_SECOND: u64 = 1 << 16;
/// A copy may lack the last tokens of its lost group. Skipping this many avoids giving one twice.
const TOKENS_SKIPPED: u64 = 1 << 32;

/// The serialized fields are format 1 of the state, which never changes. `snapshot` adds what later
/// formats have.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ControlState {
    pub(super) group: Option<GroupId>,
    pub(super) written: bool,
    pub(super) dissolved: Option<GroupId>,
    /// The lost group whose copy this group started from.
    pub(super) continues: Option<GroupId>,
    /// Number of changes to namespaces and keys.
    pub(super) revision: u64,
    pub(super) next_token: u64,
    pub(super) namespaces: BTreeMap<Box<str>, NamespaceEntry>,
    pub(super) keys: BTreeMap<Box<str>, KeyEntry>,
    pub(super) leases: BTreeMap<LeaseKey, Lease>,
    pub(super) audit: VecDeque<AuditLine>,
    pub(super) audit_next: u64,
    /// `None` while the group stores its state in format 1, which has no fields.
    #[serde(skip)]
    pub(super) fields: Option<Fields>,
    #[serde(skip)]
    pub(super) index: Index,
}

/// The result of a batch.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Applied {
    pub answers: Answers,
    pub touched: Touched,
}

/// What a batch may have changed.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Touched {
    pub access: BTreeSet<AccessChange>,
    pub leases: BTreeSet<LeaseKey>,
    /// Users with a new refusal of their tokens.
    pub users: BTreeSet<UserKey>,
}

/// A change that can end sessions. A new key ends none.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum AccessChange {
    /// The key with this id was revoked, or deleted with its namespace.
    KeyRevoked(Box<str>),
    /// This namespace or template was created, changed or deleted, or its topic rules were.
    Namespace(Box<str>),
    /// Any token may have become invalid.
    Tokens,
}

/// What the methods for a command need besides its arguments.
pub(super) struct ApplyContext<'a> {
    pub(super) by: &'a str,
    pub(super) at_ms: u64,
    pub(super) touched: &'a mut Touched,
}

impl ControlState {
    pub const fn group(&self) -> Option<GroupId> {
        self.group
    }

    /// Whether a namespace, key or lease was ever created.
    pub const fn is_written(&self) -> bool {
        self.written
    }

    /// The group that replaced this one, if this one has ended.
    pub const fn dissolved(&self) -> Option<GroupId> {
        self.dissolved
    }

    /// The lost group that this one continues.
    pub const fn continues(&self) -> Option<GroupId> {
        self.continues
    }

    pub const fn revision(&self) -> u64 {
        self.revision
    }

    /// The fencing token of the next holder.
    pub const fn next_token(&self) -> u64 {
        self.next_token
    }

    /// The changes that raise `next_token` above `lowest`. They belong into one log entry. Members
    /// of all versions raise it for `Recover`, and the second one restores the group's id.
    pub fn changes_for_tokens(&self, lowest: u64) -> Option<[Change; 2]> {
        let (own, at_s) = (self.group?, lowest / TOKENS_PER_SECOND + 1);
        let between = self.continues.unwrap_or_else(|| GroupId(own.0.map(|byte| !byte)));
        Some([between, own].map(|group| Change::Recover { group, at_s }))
    }

    pub fn namespaces(&self) -> impl Iterator<Item = (&str, &NamespaceEntry)> {
        self.namespaces.iter().map(|(name, entry)| (&**name, entry))
    }

    /// Namespaces whose names come after `name`, by name.
    pub fn namespaces_after(&self, name: &str) -> impl Iterator<Item = (&str, &NamespaceEntry)> {
        let after = (Edge::Excluded(name), Edge::Unbounded);
        self.namespaces.range::<str, _>(after).map(|(name, entry)| (&**name, entry))
    }

    pub fn namespace(&self, name: &str) -> Option<&NamespaceEntry> {
        self.namespaces.get(name)
    }

    pub fn keys(&self) -> impl Iterator<Item = (&str, &KeyEntry)> {
        self.keys.iter().map(|(id, entry)| (&**id, entry))
    }

    /// Keys whose ids come after `id`, by id.
    pub fn keys_after(&self, id: &str) -> impl Iterator<Item = (&str, &KeyEntry)> {
        let after = (Edge::Excluded(id), Edge::Unbounded);
        self.keys.range::<str, _>(after).map(|(id, entry)| (&**id, entry))
    }

    pub fn namespace_count(&self) -> usize {
        self.namespaces.len()
    }

    pub fn key_count(&self) -> usize {
        self.keys.len()
    }

    /// Number of namespaces, keys and leases.
    pub fn record_count(&self) -> usize {
        self.namespaces.len() + self.keys.len() + self.leases.len()
    }

    pub fn lease_count(&self) -> usize {
        self.leases.len()
    }

    /// Number of keys and of leases in a namespace.
    pub fn contents_of(&self, namespace: &str) -> (u64, u64) {
        let contents = self.index.contents(namespace);
        (contents.keys, contents.leases)
    }

    pub fn key(&self, id: &str) -> Option<&KeyEntry> {
        self.keys.get(id)
    }

    pub fn leases(&self) -> impl Iterator<Item = (&LeaseKey, &Lease)> {
        self.leases.iter()
    }

    pub fn lease(&self, key: &LeaseKey) -> Option<&Lease> {
        self.leases.get(key)
    }

    pub fn leases_of(&self, session: SessionId) -> impl Iterator<Item = (&LeaseKey, &Lease)> {
        let keys = self.index.leases_of.get(&session).into_iter().flatten();
        keys.filter_map(|key| self.leases.get_key_value(key))
    }

    /// Sessions that hold leases.
    pub fn lease_sessions(&self) -> impl ExactSizeIterator<Item = SessionId> {
        self.index.leases_of.keys().copied()
    }

    /// The audit log, oldest line first.
    pub fn audit(&self) -> impl Iterator<Item = &AuditLine> {
        self.audit.iter()
    }

    #[must_use]
    pub fn apply(&mut self, batch: &Batch) -> Applied {
        let mut touched = Touched::default();
        let fits = batch.commands.len() <= COMMANDS_MAX;
        let answer = |command: &Command| {
            if !fits {
                return too_many(Bound::Commands, COMMANDS_MAX as u64);
            }
            let by = &*command.by;
            let mut context = ApplyContext { by, at_ms: batch.at_ms, touched: &mut touched };
            self.apply_command(command, &mut context).unwrap_or_else(Answer::Refused)
        };
        let answers = Answers(batch.commands.iter().map(answer).collect());
        Applied { answers, touched }
    }

    fn apply_command(
        &mut self,
        command: &Command,
        context: &mut ApplyContext<'_>,
    ) -> Result<Answer, Refusal> {
        if command.by.len() > BY_LEN_MAX || command.by.chars().any(char::is_control) {
            return Err(Refusal::Invalid(
                "the author's name is too long, or has control characters".to_owned(),
            ));
        }
        if let Some(into) = self.dissolved {
            return Err(Refusal::Dissolved(into));
        }
        match &command.change {
            Change::Bootstrap { group, at_s } => return self.bootstrap(*group, *at_s, context),
            Change::Recover { group, at_s } => return self.recover(*group, *at_s, context),
            _ if self.group.is_none() => return Err(Refusal::NoGroup),
            _ => {}
        }
        match &command.change {
            Change::Bootstrap { .. } | Change::Recover { .. } => Err(Refusal::NoGroup),
            Change::CreateNamespace { name, quota } => self.create_namespace(name, quota, context),
            Change::UpdateNamespace { name, quota, expected } => {
                self.update_namespace(name, quota, *expected, context)
            }
            Change::DeleteNamespace { name, contents } => {
                self.delete_namespace(name, *contents, context)
            }
            Change::CreateKey(key) => self.create_key(key, context),
            Change::RevokeKey { id } => self.revoke_key(id, context),
            Change::Acquire(acquire) => self.acquire(acquire, context),
            Change::Renew { lease, owner, token, ttl_ms } => {
                self.renew(lease, *owner, *token, *ttl_ms, context)
            }
            Change::Release { lease, owner, token } => self.release(lease, *owner, *token, context),
            Change::Expire(due) => self.expire(items(due)?, context),
            Change::Sessions(reports) => self.sessions(items(reports)?, context),
            Change::MemberLost(lost) => Ok(self.member_lost(lost, context)),
            Change::Dissolve { into } => self.dissolve(*into, context),
            Change::UseFormat(format) => self.use_format(*format, context),
            Change::SetNamespaceField { name, field, value, expected, what } => {
                let (value, expected) = (value.as_deref(), *expected);
                let change = FieldChange { name, field: *field, value, expected, what };
                self.set_field(&change, context)
            }
        }
    }

    fn bootstrap(
        &mut self,
        group: GroupId,
        at_s: u64,
        context: &mut ApplyContext<'_>,
    ) -> Result<Answer, Refusal> {
        match self.group {
            Some(other) if other != group => return Err(Refusal::OtherGroup(other)),
            Some(_) => {}
            None => {
                self.group = Some(group);
                self.next_token = first_token(at_s);
                self.record_audit(context, format!("founded the group {group}"));
            }
        }
        Ok(Answer::Done { revision: self.revision })
    }

    fn recover(
        &mut self,
        group: GroupId,
        at_s: u64,
        context: &mut ApplyContext<'_>,
    ) -> Result<Answer, Refusal> {
        let Some(lost) = self.group else { return Err(Refusal::NoGroup) };
        if lost != group {
            let next = self.next_token.saturating_add(TOKENS_SKIPPED).max(first_token(at_s));
            self.next_token = next;
            self.group = Some(group);
            self.continues = Some(lost);
            self.dissolved = None;
            for (key, lease) in &mut self.leases {
                lease.state = LeaseState::Expiring;
                lease.version += 1;
                context.touched.leases.insert(key.clone());
            }
            self.record_audit(context, format!("founded the group {group} from a copy of {lost}"));
        }
        Ok(Answer::Done { revision: self.revision })
    }

    /// Ends an empty group. The log decides this, so no acknowledged change can be lost.
    fn dissolve(&mut self, into: GroupId, context: &ApplyContext<'_>) -> Result<Answer, Refusal> {
        if self.written {
            return Err(Refusal::Written);
        }
        if self.group == Some(into) {
            return Err(Refusal::Invalid("a group cannot replace itself".to_owned()));
        }
        self.dissolved = Some(into);
        self.record_audit(context, format!("ended the group for {into}"));
        Ok(Answer::Done { revision: self.revision })
    }

    /// Records a change of namespaces or keys, with its author.
    pub(super) fn record_change(&mut self, context: &ApplyContext<'_>, what: String) -> Answer {
        self.written = true;
        self.record_audit(context, what);
        Answer::Done { revision: self.revision }
    }

    pub(super) fn record_audit(&mut self, context: &ApplyContext<'_>, what: String) {
        self.audit_next += 1;
        let line = AuditLine {
            number: self.audit_next,
            at_ms: context.at_ms,
            by: context.by.into(),
            what: what.into(),
        };
        self.audit.push_back(line);
        if self.audit.len() > AUDIT_LINES_MAX {
            self.audit.pop_front();
        }
    }

    /// Refuses a record of `new` bytes in place of one with `old` bytes if the state would get too
    /// large.
    pub(super) fn check_size(&self, new: u64, old: u64) -> Result<(), Refusal> {
        if new > old && self.index.bytes - old + new > STATE_BYTES_MAX {
            return Err(Refusal::TooMany { bound: Bound::Bytes, max: STATE_BYTES_MAX });
        }
        Ok(())
    }

    pub(super) fn put_lease(
        &mut self,
        key: &LeaseKey,
        lease: Lease,
        context: &mut ApplyContext<'_>,
    ) {
        self.take_lease(key, context);
        self.index.add_lease(key, &lease);
        self.leases.insert(key.clone(), lease);
    }

    pub(super) fn take_lease(
        &mut self,
        key: &LeaseKey,
        context: &mut ApplyContext<'_>,
    ) -> Option<Lease> {
        context.touched.leases.insert(key.clone());
        let lease = self.leases.remove(key)?;
        self.index.remove_lease(key, &lease);
        Some(lease)
    }
}

const fn first_token(at_s: u64) -> u64 {
    let first = at_s.saturating_mul(TOKENS_PER_SECOND);
    if first == 0 { 1 } else { first }
}

const fn too_many(bound: Bound, max: u64) -> Answer {
    Answer::Refused(Refusal::TooMany { bound, max })
}

fn items<T>(items: &[T]) -> Result<&[T], Refusal> {
    if items.len() > ITEMS_MAX {
        return Err(Refusal::TooMany { bound: Bound::Items, max: ITEMS_MAX as u64 });
    }
    Ok(items)
}
