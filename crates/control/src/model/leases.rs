//! Leases: who may acquire one, and how reports from sessions and members change it.
//!
//! Invariants:
//!
//! - A lease has one holder, and each new holder gets a higher token.
//! - A report with an older epoch, token or version changes nothing.
//! - A lease of an attached session ends only by release, with its session, or with its namespace.

use super::bounds::{LEASES_MAX, LEASES_PER_NAMESPACE_MAX, TTL_MS_MAX, TTL_MS_MIN};
use super::command::{Acquire, Answer, Bound, Due, Refusal, SessionReport, SessionStatus};
use super::index::size_of_lease;
use super::records::{
    Lease, LeaseKey, LeaseState, MemberAt, Owner, OwnerId, validate_lease, validate_note,
};
use super::state::{ApplyContext, ControlState};

impl ControlState {
    /// Idempotent: the holder gets the same token again.
    pub(super) fn acquire(
        &mut self,
        request: &Acquire,
        context: &mut ApplyContext<'_>,
    ) -> Result<Answer, Refusal> {
        validate_acquire(request).map_err(Refusal::Invalid)?;
        let state = match &request.owner {
            Owner::Session { .. } => LeaseState::Attached,
            Owner::Alone { .. } => LeaseState::Expiring,
        };
        let existing = self.leases.get(&request.lease);
        let lease = match existing {
            Some(existing) if existing.owner.id() != request.owner.id() => {
                return Err(Refusal::Held { token: existing.token });
            }
            Some(existing) => {
                if let (Owner::Session { epoch: known, .. }, Owner::Session { epoch, .. }) =
                    (&existing.owner, &request.owner)
                    && epoch < known
                {
                    return Err(Refusal::OldEpoch { epoch: *known });
                }
                Lease {
                    owner: request.owner.clone(),
                    token: existing.token,
                    version: existing.version + 1,
                    state,
                    ttl_ms: request.ttl_ms,
                    note: request.note.clone(),
                    since_ms: existing.since_ms,
                }
            }
            None => {
                self.check_lease_limits(&request.lease)?;
                Lease {
                    owner: request.owner.clone(),
                    token: self.next_token,
                    version: 0,
                    state,
                    ttl_ms: request.ttl_ms,
                    note: request.note.clone(),
                    since_ms: context.at_ms,
                }
            }
        };
        let old = existing.map_or(0, |existing| size_of_lease(&request.lease, existing));
        self.check_size(size_of_lease(&request.lease, &lease), old)?;
        if old == 0 {
            self.next_token += 1;
        }
        self.written = true;
        let granted = Answer::Granted { token: lease.token, version: lease.version };
        self.put_lease(&request.lease, lease, context);
        Ok(granted)
    }

    fn check_lease_limits(&self, key: &LeaseKey) -> Result<(), Refusal> {
        let of_namespace = self.index.contents(&key.namespace).leases;
        for (bound, count, max) in [
            (Bound::Leases, self.leases.len() as u64, LEASES_MAX as u64),
            (Bound::LeasesOfNamespace, of_namespace, LEASES_PER_NAMESPACE_MAX as u64),
            (Bound::Tokens, self.next_token, u64::MAX),
        ] {
            if count >= max {
                return Err(Refusal::TooMany { bound, max });
            }
        }
        Ok(())
    }

    pub(super) fn renew(
        &mut self,
        key: &LeaseKey,
        owner: OwnerId,
        token: u64,
        ttl_ms: Option<u64>,
        context: &mut ApplyContext<'_>,
    ) -> Result<Answer, Refusal> {
        if let Some(ttl_ms) = ttl_ms {
            validate_ttl(ttl_ms).map_err(Refusal::Invalid)?;
        }
        let lease = self.leases.get_mut(key);
        let lease = lease.filter(|lease| lease.token == token && lease.owner.id() == owner);
        let lease = lease.ok_or(Refusal::NotHeld)?;
        lease.ttl_ms = ttl_ms.unwrap_or(lease.ttl_ms);
        lease.version += 1;
        context.touched.leases.insert(key.clone());
        Ok(Answer::Granted { token, version: lease.version })
    }

    pub(super) fn release(
        &mut self,
        key: &LeaseKey,
        owner: OwnerId,
        token: u64,
        context: &mut ApplyContext<'_>,
    ) -> Result<Answer, Refusal> {
        let lease = self.leases.get(key);
        if lease.is_none_or(|lease| lease.token != token || lease.owner.id() != owner) {
            return Err(Refusal::NotHeld);
        }
        self.take_lease(key, context);
        Ok(Answer::Changed { leases: 1 })
    }

    pub(super) fn expire(
        &mut self,
        due: &[Due],
        context: &mut ApplyContext<'_>,
    ) -> Result<Answer, Refusal> {
        let mut leases = 0;
        for Due { lease: key, token, version } in due {
            let is_over = self.leases.get(key).is_some_and(|lease| {
                lease.token == *token
                    && lease.version == *version
                    && lease.state == LeaseState::Expiring
            });
            if is_over {
                self.take_lease(key, context);
                leases += 1;
            }
        }
        Ok(Answer::Changed { leases })
    }

    pub(super) fn sessions(
        &mut self,
        reports: &[SessionReport],
        context: &mut ApplyContext<'_>,
    ) -> Result<Answer, Refusal> {
        let mut leases = 0;
        for report in reports {
            super::records::validate_member(&report.at).map_err(Refusal::Invalid)?;
        }
        for report in reports {
            let keys = self.index.leases_of.get(&report.session);
            for key in keys.into_iter().flatten().cloned().collect::<Vec<_>>() {
                leases += u64::from(self.apply_report(&key, report, context));
            }
        }
        Ok(Answer::Changed { leases })
    }

    /// Applies a report to one lease of its session. Returns whether the lease changed.
    fn apply_report(
        &mut self,
        key: &LeaseKey,
        report: &SessionReport,
        context: &mut ApplyContext<'_>,
    ) -> bool {
        let Some(lease) = self.leases.get(key) else { return false };
        let Owner::Session { epoch, at, .. } = &lease.owner else { return false };
        // At an equal epoch, only the member where the session is attached may report. It may have
        // a newer incarnation.
        let is_same = report.at.name == at.name && report.at.incarnation >= at.incarnation;
        if report.epoch < *epoch || (report.epoch == *epoch && !is_same) {
            return false;
        }
        let state = match report.what {
            SessionStatus::Attached => LeaseState::Attached,
            SessionStatus::Lost => LeaseState::Expiring,
            SessionStatus::Ended => {
                self.take_lease(key, context);
                return true;
            }
        };
        if report.epoch == *epoch && report.at == *at && lease.state == state {
            return false;
        }
        let mut lease = lease.clone();
        lease.owner =
            Owner::Session { id: report.session, epoch: report.epoch, at: report.at.clone() };
        lease.state = state;
        lease.version += 1;
        self.put_lease(key, lease, context);
        true
    }

    pub(super) fn member_lost(
        &mut self,
        lost: &MemberAt,
        context: &mut ApplyContext<'_>,
    ) -> Answer {
        let mut leases = 0;
        for (key, lease) in &mut self.leases {
            let Owner::Session { at, .. } = &lease.owner else { continue };
            let was_there = at.name == lost.name && at.incarnation <= lost.incarnation;
            if was_there && lease.state == LeaseState::Attached {
                lease.state = LeaseState::Expiring;
                lease.version += 1;
                leases += 1;
                context.touched.leases.insert(key.clone());
            }
        }
        Answer::Changed { leases }
    }
}

impl ControlState {
    /// Leases of one namespace whose names start with `prefix`, by name.
    pub fn leases_in<'a>(
        &'a self,
        namespace: &'a str,
        prefix: &'a str,
    ) -> impl Iterator<Item = (&'a LeaseKey, &'a Lease)> {
        let first = LeaseKey { namespace: namespace.into(), name: prefix.into() };
        self.leases.range(first..).take_while(move |(key, _)| {
            *key.namespace == *namespace && key.name.starts_with(prefix)
        })
    }
}

impl Acquire {
    /// Checks the request without the state. The node calls it before it proposes, so an invalid
    /// request fails even without a quorum.
    pub fn validate(&self) -> Result<(), Refusal> {
        validate_acquire(self).map_err(Refusal::Invalid)
    }
}

/// Like `Acquire::validate`, for the TTL only.
pub fn check_ttl(ttl_ms: u64) -> Result<(), Refusal> {
    validate_ttl(ttl_ms).map_err(Refusal::Invalid)
}

/// Like `Acquire::validate`, for the name only.
pub fn check_lease_key(key: &LeaseKey) -> Result<(), Refusal> {
    validate_lease(key).map_err(Refusal::Invalid)
}

fn validate_ttl(ttl_ms: u64) -> Result<(), String> {
    if !(TTL_MS_MIN..=TTL_MS_MAX).contains(&ttl_ms) {
        return Err(format!("a lease's TTL must be {TTL_MS_MIN} to {TTL_MS_MAX} ms"));
    }
    Ok(())
}

fn validate_acquire(request: &Acquire) -> Result<(), String> {
    validate_lease(&request.lease)?;
    validate_note(&request.note)?;
    validate_ttl(request.ttl_ms)?;
    match &request.owner {
        Owner::Session { at, .. } => super::records::validate_member(at),
        Owner::Alone { .. } => Ok(()),
    }
}
