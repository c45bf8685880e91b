//! Tests of the state machine: single cases, fields of namespaces, a naive model, and a simulation
//! with late reports.

mod cases;
mod fields;
mod laws;
mod naive;
mod simulation;

use waxwing_base::types::SessionId;

use super::command::{Acquire, Answer, Batch, Change, Command, NewKey};
use super::records::{GroupId, LeaseKey, MemberAt, Owner, RightsRecord};
use super::state::ControlState;

const GROUP: GroupId = GroupId([7; 16]);
const FIRST_TOKEN: u64 = 100 << 16;

fn bootstrapped() -> ControlState {
    let mut state = ControlState::default();
    apply(&mut state, Change::Bootstrap { group: GROUP, at_s: 100 });
    state
}

/// Applies one command in its own batch. Checks that the index stays correct, and that a refusal
/// changes nothing.
fn apply(state: &mut ControlState, change: Change) -> Answer {
    let command = Command { by: "test".into(), change };
    let before = state.clone();
    let applied = state.apply(&Batch { at_ms: 5, commands: vec![command] });
    let answer = applied.answers.0.into_iter().next().unwrap();
    if matches!(answer, Answer::Refused(_)) {
        assert_eq!(*state, before, "a refused command changed the state");
    }
    assert_eq!(state.index, super::index::Index::of(state));
    answer
}

fn lease(name: &str) -> LeaseKey {
    LeaseKey { namespace: "acme".into(), name: name.into() }
}

fn at(name: &str, incarnation: u64) -> MemberAt {
    MemberAt { name: name.into(), incarnation }
}

fn session(id: u8, epoch: u64, at: MemberAt) -> Owner {
    Owner::Session { id: SessionId([id; 16]), epoch, at }
}

fn acquire(name: &str, owner: Owner) -> Change {
    Change::Acquire(Acquire { lease: lease(name), owner, ttl_ms: 10_000, note: "".into() })
}

fn key(id: &str, namespace: &str) -> NewKey {
    NewKey {
        id: id.into(),
        hash: [1; 32],
        namespace: namespace.into(),
        note: "".into(),
        ends_s: None,
        rights: RightsRecord { publish: vec!["room:*".to_owned()], ..RightsRecord::default() },
    }
}
