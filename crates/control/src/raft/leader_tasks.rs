//! Periodic tasks of the leader: the first command of the group, expired leases, members that are
//! down, and the configuration. Other members only watch the voters.

use std::sync::Arc;
use std::time::Duration;

use waxwing_base::types::Time;
use waxwing_runtime::log;
use waxwing_runtime::supervise::Clock;

use super::group::Group;
use super::group_config::{MemberHealth, Missing, ObservedMember, next, problem};
use super::store::ChangeSet;
use crate::model::command::Due;
use crate::model::deadlines::Deadlines;
use crate::model::reports::of_members;
use crate::model::{Change, Command, ControlState, MemberAt};

/// How often a member that does not lead checks the voters.
const CHECK_EVERY: Duration = Duration::from_secs(1);

/// The members that gossip reports.
pub trait Members: Send + Sync + 'static {
    fn observed_members(&self) -> Vec<ObservedMember>;
}

/// Call `once` repeatedly, from one task.
pub struct LeaderTasks {
    group: Group,
    members: Arc<dyn Members>,
    clock: Clock,
    /// The term and the lease deadlines of this leader.
    leading: Option<(u64, Deadlines)>,
    /// The applied index and the members at which all lease holders were found live.
    all_live_at: Option<(u64, Vec<ObservedMember>)>,
    missing: Missing,
    /// Time of the last check of the voters.
    voters_at: Option<Time>,
}

impl std::fmt::Debug for LeaderTasks {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("LeaderTasks").field("group", &self.group).finish_non_exhaustive()
    }
}

impl LeaderTasks {
    pub fn new(group: Group, members: Arc<dyn Members>, clock: Clock) -> Self {
        let missing = Missing::default();
        Self { group, members, clock, leading: None, all_live_at: None, missing, voters_at: None }
    }

    /// Does what is due, if this member leads. A failed task is due again next time.
    pub async fn once(&mut self) {
        let report = self.group.report();
        if !report.leads || !report.quorum {
            self.leading = None;
            let now = self.clock.now();
            if self.voters_at.is_none_or(|at| now.since(at) >= CHECK_EVERY) {
                self.check_voters();
            }
            return;
        }
        let change_set = self.group.reader().take_changes();
        let state = self.group.reader().state();
        let due = self.due(report.term, &change_set, &state);
        let seen = self.check_voters();
        let mut changes = Vec::new();
        if state.group().is_none() {
            let at_s = self.clock.unix_ms() / 1_000;
            changes.push(Change::Bootstrap { group: report.group, at_s });
        }
        // This check reads all leases, so it runs only if the state or the members have changed.
        if self.all_live_at.as_ref().is_none_or(|(at, of)| *at != report.applied || *of != seen) {
            let is_live = |at: &MemberAt| seen.iter().any(|seen| is_at(seen, at));
            let lost = of_members(&state, is_live);
            self.all_live_at = lost.is_empty().then(|| (report.applied, seen.clone()));
            changes.extend(lost.into_iter().map(Change::MemberLost));
        }
        if !due.is_empty() {
            changes.push(Change::Expire(due));
        }
        // While this reference exists, applying an entry would copy the state.
        drop(state);
        if !changes.is_empty() {
            let by = |change| Command { by: "control".into(), change };
            let proposed = self.group.propose(changes.into_iter().map(by).collect()).await;
            if let Err(error) = proposed {
                log::debug!(%error, "control could not propose its changes");
            }
        }
        let group_config = self.group.group_config();
        // A leader that has removed itself still leads for a moment, but openraft allows no change.
        if group_config.members.contains_key(&report.id)
            && let Some(step) = next(&group_config, &seen, self.clock.now())
        {
            log::info!(%step, "control changes the Raft configuration");
            if let Err(error) = self.group.change_config(step).await {
                log::debug!(%error, "control could not change the Raft configuration");
            }
        }
    }

    /// Returns the members, and records problems with the voters. Members that do not lead check
    /// too. They report problems in their status, and if they lead later, they know since when
    /// others are down.
    fn check_voters(&mut self) -> Vec<ObservedMember> {
        let (group_config, mut seen, now) =
            (self.group.group_config(), self.members.observed_members(), self.clock.now());
        self.missing.add(&group_config, &mut seen, now);
        self.group.note_voters(problem(&group_config, &seen, now));
        let is_down = |it: &ObservedMember| matches!(it.health, MemberHealth::Down { .. });
        self.group.note_lag(|id| seen.iter().any(|it| it.id == Some(id) && !is_down(it)));
        self.voters_at = Some(now);
        seen
    }

    /// Leases that have expired. Each new leader starts with new deadlines.
    fn due(&mut self, term: u64, change_set: &ChangeSet, state: &ControlState) -> Vec<Due> {
        let now = self.clock.now();
        match &mut self.leading {
            Some((since, deadlines)) if *since == term && !change_set.all => {
                for key in &change_set.leases {
                    deadlines.note(key, state.lease(key), now);
                }
            }
            leading => *leading = Some((term, Deadlines::of(state, now))),
        }
        self.leading.as_mut().map(|(_, deadlines)| deadlines.due(now)).unwrap_or_default()
    }
}

fn is_at(seen: &ObservedMember, at: &MemberAt) -> bool {
    let is_down = matches!(seen.health, MemberHealth::Down { .. });
    seen.member.name == *at.name && seen.member.incarnation == at.incarnation && !is_down
}
