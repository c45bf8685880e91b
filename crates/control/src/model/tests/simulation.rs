//! Simulates sessions that start, end and move, members that fail, and changing leaders. Reports
//! get lost, arrive late, twice or out of order.
//!
//! - No lease is taken from a session that is still attached at the lease's epoch.
//! - At the end, each lease has an attached holder. All others expired after their TTL.

use std::collections::BTreeMap;
use std::time::Duration;

use proptest::prelude::{ProptestConfig, any, prop, prop_assert, proptest};
use waxwing_base::types::Time;

use super::super::command::{SessionReport, SessionStatus};
use super::super::deadlines::Deadlines;
use super::super::records::{Lease, LeaseState};
use super::super::reports::{SessionState, of_members, of_sessions};
use super::*;

const TTL: Duration = Duration::from_secs(10);

#[derive(Debug)]
struct Simulation {
    state: ControlState,
    deadlines: Deadlines,
    now: Time,
    members: BTreeMap<&'static str, Member>,
    /// The highest epoch of each session.
    epochs: BTreeMap<SessionId, u64>,
    /// Commands on their way to the leader.
    in_flight: Vec<Change>,
}

#[derive(Debug)]
struct Member {
    at: MemberAt,
    is_up: bool,
    table: BTreeMap<SessionId, SessionState>,
}

impl Simulation {
    fn new() -> Self {
        let state = bootstrapped();
        let deadlines = Deadlines::of(&state, Time::ZERO);
        let member = |name| (name, Member { at: at(name, 1), is_up: true, table: BTreeMap::new() });
        let members = ["a", "b"].into_iter().map(member).collect();
        Self {
            state,
            deadlines,
            now: Time::ZERO,
            members,
            epochs: BTreeMap::new(),
            in_flight: Vec::new(),
        }
    }

    fn apply(&mut self, change: &Change) {
        let before = self.state.clone();
        let command = Command { by: "test".into(), change: change.clone() };
        let applied = self.state.apply(&Batch { at_ms: 0, commands: vec![command] });
        for key in applied.touched.leases {
            let (was, is) = (before.lease(&key), self.state.lease(&key));
            let is_released = matches!(change, Change::Release { .. });
            assert!(is.is_some() || is_released || !was.is_some_and(|was| self.is_attached(was)));
            self.deadlines.note(&key, is, self.now);
        }
    }

    fn is_attached(&self, lease: &Lease) -> bool {
        let Owner::Session { id, epoch, at } = &lease.owner else { return false };
        self.members.get(&*at.name).is_some_and(|member| {
            let known = member.table.get(id);
            member.is_up
                && member.at == *at
                && known == Some(&SessionState::Attached { epoch: *epoch })
        })
    }

    /// Attaches the session to this member, and detaches it everywhere else.
    fn attach(&mut self, session: SessionId, name: &str) {
        let highest = self.epochs.entry(session).or_default();
        *highest += 1;
        let known = SessionState::Attached { epoch: *highest };
        for (other, member) in &mut self.members {
            if *other == name {
                member.table.insert(session, known);
            } else {
                member.table.remove(&session);
            }
        }
    }

    fn step(&mut self, random: [u8; 4]) {
        let [kind, who, what, extra] = random;
        let session = SessionId([who % 3; 16]);
        let name = ["a", "b"][usize::from(what) % 2];
        let member = self.members.get_mut(name).unwrap();
        let known = member.table.get(&session).copied();
        match kind % 12 {
            0 | 1 if member.is_up => self.attach(session, name),
            2 | 3 => {
                if let Some(SessionState::Attached { epoch }) = known.filter(|_| member.is_up) {
                    let owner = Owner::Session { id: session, epoch, at: member.at.clone() };
                    self.in_flight.push(acquire(["x", "y"][usize::from(extra) % 2], owner));
                }
            }
            4 => {
                if let Some(SessionState::Attached { epoch }) = known {
                    member.table.insert(session, SessionState::Lingering { epoch });
                }
            }
            5 => {
                let was = member.table.remove(&session);
                if let Some(SessionState::Attached { epoch } | SessionState::Lingering { epoch }) =
                    was
                {
                    let (at, what) = (member.at.clone(), SessionStatus::Ended);
                    let report = SessionReport { session, epoch, at, what };
                    self.in_flight.push(Change::Sessions(vec![report]));
                }
            }
            // The member takes a higher incarnation and continues to run.
            6 if member.is_up && extra.is_multiple_of(4) => member.at.incarnation += 1,
            6 => {
                member.is_up = !member.is_up;
                member.at.incarnation += u64::from(member.is_up);
                member.table.clear();
            }
            7 => self.report_differences(),
            8 => self.deadlines = Deadlines::of(&self.state, self.now),
            9 => {
                self.now = self.now + Duration::from_millis(u64::from(extra) * 50);
                let due = self.deadlines.due(self.now);
                self.in_flight.push(Change::Expire(due));
            }
            _ if !self.in_flight.is_empty() => {
                let change = self.in_flight.swap_remove(usize::from(extra) % self.in_flight.len());
                if who.is_multiple_of(7) {
                    self.in_flight.push(change.clone());
                }
                if !what.is_multiple_of(9) {
                    self.apply(&change);
                }
            }
            _ => {}
        }
    }

    /// Members report their sessions, and the leader reports members that are down.
    fn report_differences(&mut self) {
        let mut reports = Vec::new();
        for member in self.members.values().filter(|member| member.is_up) {
            let known =
                |session| member.table.get(&session).copied().unwrap_or(SessionState::Unknown);
            reports.push(Change::Sessions(of_sessions(&self.state, &member.at, known)));
        }
        let is_live = |at: &MemberAt| {
            let member = self.members.get(&*at.name);
            member.is_some_and(|member| member.is_up && member.at == *at)
        };
        reports.extend(of_members(&self.state, is_live).into_iter().map(Change::MemberLost));
        self.in_flight.extend(reports);
    }

    fn settle(&mut self) {
        let in_flight = std::mem::take(&mut self.in_flight);
        in_flight.into_iter().for_each(|change| self.apply(&change));
        for _ in 0..3 {
            self.report_differences();
            let in_flight = std::mem::take(&mut self.in_flight);
            in_flight.into_iter().for_each(|change| self.apply(&change));
        }
        self.now = self.now + TTL;
        let due = self.deadlines.due(self.now);
        self.apply(&Change::Expire(due));
    }
}

fn cases() -> ProptestConfig {
    let few = std::env::var_os("PROPTEST_CASES").is_none();
    let all = ProptestConfig::default();
    ProptestConfig { cases: if few { 192 } else { all.cases }, ..all }
}

proptest! {
    #![proptest_config(cases())]

    #[test]
    fn leases_follow_their_sessions(steps in prop::collection::vec(any::<[u8; 4]>(), 0..150)) {
        let mut simulation = Simulation::new();
        for step in steps {
            simulation.step(step);
        }
        simulation.settle();
        for (key, lease) in simulation.state.leases() {
            prop_assert!(lease.state == LeaseState::Attached && simulation.is_attached(lease), "{:?} {:?}", key, lease);
        }
    }
}

#[test]
fn each_new_leader_restarts_lease_ttls() {
    let mut state = bootstrapped();
    apply(&mut state, acquire("x", Owner::Alone { id: [1; 16] }));
    let second = |s: u64| Time::from_millis(s * 1_000);
    let mut old = Deadlines::of(&state, second(5));
    assert_eq!((old.next(), old.due(second(14)).len()), (Some(second(15)), 0));
    // Another member leads, and sees the lease later.
    let mut new = Deadlines::of(&state, second(9));
    assert_eq!((old.due(second(15)).len(), new.due(second(15)).len()), (1, 0));
    // The first proposal may have been lost.
    assert_eq!((old.due(second(15)).len(), old.due(second(16)).len()), (0, 1));
    let expire = Change::Expire(new.due(second(19)));
    assert_eq!(apply(&mut state, expire), Answer::Changed { leases: 1 });
    new.note(&lease("x"), None, second(19));
    assert_eq!(new.next(), None);
}
