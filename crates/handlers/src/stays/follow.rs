//! Applies the changed records of other nodes, and takes over those of dead nodes.
//!
//! If a record ends without a confirmed `leave`, its node has died. One of the ready members then
//! takes the record over. Each of them ranks all members by a hash of the record and their names,
//! and waits one second for each better candidate.

use std::collections::HashSet;
use std::time::Duration;

use waxwing_base::types::{SessionId, Time};
use waxwing_membership::{Member, MemberState, Members};
use waxwing_replicator::RecordChange;

use super::Stays;
use super::record::{Record, StayState};
use super::table::{FollowResult, SeenRecord, Table};

/// Number of changes that are applied while the table is locked.
const GROUP: usize = 100;
/// How long a node waits for each better candidate.
const CANDIDATE_TIME: Duration = Duration::from_secs(1);
/// How much longer a node waits if it has lost most of the others. It is probably cut off, and the
/// clients of the others are still connected.
const CUT_OFF_TIME: Duration = Duration::from_secs(60);
/// How long a node that drains waits. It can't repeat a `leave` for long, so it only remembers the
/// stay for `stop`, in case no other node takes the record over.
const DRAINING_TIME: Duration = Duration::from_secs(3_600);

impl Stays {
    pub(super) async fn follow(&self, changes: &[RecordChange]) {
        let members = self.0.deps.membership.members();
        let mut reported = HashSet::new();
        for some in changes.chunks(GROUP) {
            self.change(|table| {
                let now = self.0.deps.clock.now();
                let clients =
                    some.iter().filter_map(|change| self.follow_one(table, change, &members, now));
                reported.extend(clients);
            });
            tokio::task::yield_now().await;
        }
        if !reported.is_empty() {
            self.0.deps.broker.end_reported(&reported);
        }
    }

    /// Returns the client if it is connected to this node, although another one has sent its
    /// `leave`.
    fn follow_one(
        &self,
        table: &mut Table,
        change: &RecordChange,
        members: &Members,
        now: Time,
    ) -> Option<SessionId> {
        let shown = change.after.as_ref().or(change.before.as_ref())?;
        let (channel, Record { user, last_call, epoch, state, .. }) = Record::read(shown)?;
        let is_own = members.me().is_some_and(|me| me.name == *shown.node());
        let is_there = change.after.is_some();
        let followed = table.follow(&channel, &SeenRecord { epoch, state, is_own, is_there }, now);
        if followed != FollowResult::Unchanged && !is_own {
            self.end_record(&channel);
        }
        if !is_there && state != StayState::Done {
            let owner = self.locate(&channel).owner;
            if let Some(wait) = wait(members, |name| self.hash(owner, name)) {
                table.inherit(&channel, epoch, user.as_deref(), now, wait);
                table.set_last_call(&channel, epoch, last_call.as_deref());
            }
        }
        (followed == FollowResult::Reported).then_some(channel.client)
    }

    /// The rank of a member for a record. All nodes compute the same value.
    fn hash(&self, owner: SessionId, name: &str) -> u64 {
        let candidate = [&owner.0[..], name.as_bytes()].concat();
        self.0.deps.router.hasher().hash(&self.0.namespace, &candidate)
    }
}

/// How long this node waits before it takes a record over. `None` if it must not do this: a node
/// that has just started may not know that the `leave` was sent.
fn wait(members: &Members, hash: impl Fn(&str) -> u64) -> Option<Duration> {
    let rank = |member: &Member| (hash(member.name.as_str()), member.name.clone());
    let me = members.me()?;
    let me = match me.state {
        MemberState::Ready => rank(me),
        MemberState::Draining => return Some(DRAINING_TIME),
        MemberState::Joining | MemberState::Leaving | MemberState::Down => return None,
    };
    let ready = members.iter().filter(|member| member.state == MemberState::Ready);
    let better = ready.filter(|member| rank(member) < me).count();
    let time = CANDIDATE_TIME * u32::try_from(better).ok()?;
    Some(if members.is_cut_off() { time + CUT_OFF_TIME } else { time })
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use waxwing_base::types::{Incarnation, NodeName, Time};
    use waxwing_membership::{Addresses, Load, Member, MemberState, Members};

    use super::{CANDIDATE_TIME, CUT_OFF_TIME, DRAINING_TIME, wait};

    /// Members whose names are numbers, in the view of one of them.
    fn members(me: usize, states: &[MemberState]) -> Members {
        let member = |(number, state): (usize, &MemberState)| {
            let name = NodeName::parse(&number.to_string()).unwrap();
            let member = Member {
                name: name.clone(),
                incarnation: Incarnation(1),
                addresses: Addresses::default(),
                version: String::new(),
                state: *state,
                load: Load::default(),
                control: None,
                rules: None,
                apps: None,
                traits: Default::default(),
                me: number == me,
                since: Time::ZERO,
                problem: None,
                network: Default::default(),
            };
            (name, member)
        };
        Members { by_name: states.iter().enumerate().map(member).collect() }
    }

    #[test]
    fn each_ready_member_waits_for_better_ones() {
        use MemberState::{Down, Draining, Joining, Leaving, Ready};
        for (states, expected) in [
            (
                &[Ready, Down, Ready, Ready][..],
                [Some(CANDIDATE_TIME * 2), None, Some(CANDIDATE_TIME), Some(Duration::ZERO)],
            ),
            (
                &[Ready, Joining, Draining, Leaving],
                [Some(Duration::ZERO), None, Some(DRAINING_TIME), None],
            ),
            (&[Ready, Down, Down, Ready], [Some(CANDIDATE_TIME), None, None, Some(Duration::ZERO)]),
            (&[Ready, Down, Down, Leaving], [Some(CUT_OFF_TIME), None, None, None]),
        ] {
            for (me, expected) in expected.into_iter().enumerate() {
                // The last name is the best candidate.
                let hash = |name: &str| 10 - name.parse::<u64>().unwrap();
                assert_eq!(wait(&members(me, states), hash), expected, "{me} of {states:?}");
            }
        }
    }
}
