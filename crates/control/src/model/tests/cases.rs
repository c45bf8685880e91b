//! Single commands and their answers.

use super::super::bounds::{
    AUDIT_LINES_MAX, COMMANDS_MAX, ITEMS_MAX, LEASES_PER_NAMESPACE_MAX, STATE_BYTES_MAX, TTL_MS_MAX,
};
use super::super::command::{Due, Refusal, SessionReport, SessionStatus};
use super::super::records::{LeaseState, OwnerId, QuotaRecord};
use super::super::state::AccessChange;
use super::*;
use crate::codec::CodecError;

fn is_applied(answer: &Answer) -> bool {
    !matches!(answer, Answer::Refused(_))
}

fn report(id: u8, epoch: u64, at: MemberAt, what: SessionStatus) -> Change {
    let session = SessionId([id; 16]);
    Change::Sessions(vec![SessionReport { session, epoch, at, what }])
}

fn token(answer: &Answer) -> u64 {
    match answer {
        Answer::Granted { token, .. } => *token,
        other => panic!("{other:?} grants nothing"),
    }
}

#[test]
fn commands_need_one_bootstrap() {
    let mut state = ControlState::default();
    let create = || Change::CreateNamespace { name: "acme".into(), quota: QuotaRecord::default() };
    assert_eq!(apply(&mut state, create()), Answer::Refused(Refusal::NoGroup));
    for _ in 0..2 {
        let bootstrap = Change::Bootstrap { group: GROUP, at_s: 100 };
        assert_eq!(apply(&mut state, bootstrap), Answer::Done { revision: 0 });
    }
    let other = Change::Bootstrap { group: GroupId([8; 16]), at_s: 200 };
    assert_eq!(apply(&mut state, other), Answer::Refused(Refusal::OtherGroup(GROUP)));
    assert!(!state.is_written());
    assert_eq!(apply(&mut state, create()), Answer::Done { revision: 1 });
    assert!(state.is_written());
}

#[test]
fn only_an_empty_group_can_dissolve() {
    let other = GroupId([1; 16]);
    let dissolve = || Change::Dissolve { into: other };
    let mut written = bootstrapped();
    apply(&mut written, acquire("x", session(1, 1, at("a", 1))));
    assert_eq!(apply(&mut written, dissolve()), Answer::Refused(Refusal::Written));
    let mut state = bootstrapped();
    let itself = apply(&mut state, Change::Dissolve { into: GROUP });
    assert!(matches!(itself, Answer::Refused(Refusal::Invalid(_))));
    assert!(is_applied(&apply(&mut state, dissolve())));
    assert_eq!(state.dissolved(), Some(other));
    let ended = Answer::Refused(Refusal::Dissolved(other));
    for change in [dissolve(), acquire("x", session(1, 1, at("a", 1)))] {
        assert_eq!(apply(&mut state, change), ended);
    }
}

#[test]
fn recovered_group_skips_tokens_and_expires_leases() {
    let mut state = bootstrapped();
    let first = token(&apply(&mut state, acquire("x", session(1, 1, at("a", 1)))));
    let recover = Change::Recover { group: GroupId([9; 16]), at_s: 0 };
    assert!(is_applied(&apply(&mut state, recover.clone())));
    assert!(is_applied(&apply(&mut state, recover)));
    assert_eq!(state.lease(&lease("x")).unwrap().state, LeaseState::Expiring);
    let next = token(&apply(&mut state, acquire("y", session(1, 1, at("a", 1)))));
    assert_eq!(next, first + 1 + (1 << 32));
    let recover = Change::Recover { group: GROUP, at_s: 0 };
    assert_eq!(apply(&mut ControlState::default(), recover), Answer::Refused(Refusal::NoGroup));
}

#[test]
fn invalid_commands_are_refused_when_applied() {
    let namespace =
        |name: &str, quota: QuotaRecord| Change::CreateNamespace { name: name.into(), quota };
    let none = QuotaRecord::default;
    let rate = QuotaRecord { publish: Some((0, 5)), ..none() };
    let with = |change: fn(&mut NewKey)| {
        let mut key = key("k", "acme");
        change(&mut key);
        Change::CreateKey(key)
    };
    let named = |name: &str| acquire(name, session(1, 1, at("a", 1)));
    let timed = |ttl_ms| {
        let owner = Owner::Alone { id: [1; 16] };
        Change::Acquire(Acquire { lease: lease("x"), owner, ttl_ms, note: "".into() })
    };
    let report = SessionReport {
        session: SessionId([1; 16]),
        epoch: 1,
        at: at("a b", 1),
        what: SessionStatus::Lost,
    };
    for change in [
        namespace("a b", none()),
        namespace("", none()),
        namespace("_own", none()),
        namespace("a/shard", none()),
        namespace("acme", rate),
        namespace(&"a".repeat(65), none()),
        with(|key| key.id = "a b".into()),
        with(|key| key.namespace = "*".into()),
        with(|key| key.note = "a\nb".into()),
        with(|key| key.rights.publish = vec![String::new()]),
        with(|key| key.rights.deny_presence = vec!["x".to_owned(); 257]),
        named(""),
        named("a\nb"),
        named(&"a".repeat(257)),
        timed(0),
        timed(TTL_MS_MAX + 1),
        acquire("x", session(1, 1, at("", 1))),
        Change::Sessions(vec![report]),
    ] {
        let answer = apply(&mut bootstrapped(), change.clone());
        assert!(matches!(answer, Answer::Refused(Refusal::Invalid(_))), "{change:?}: {answer:?}");
    }
}

#[test]
fn namespaces_and_keys_are_created_changed_and_deleted() {
    let mut state = bootstrapped();
    let quota = |sessions| QuotaRecord { sessions: Some(sessions), ..QuotaRecord::default() };
    let create = |name: &str, sessions| Change::CreateNamespace {
        name: name.into(),
        quota: quota(sessions),
    };
    // Without any namespace, every name exists.
    assert!(is_applied(&apply(&mut state, Change::CreateKey(key("early", "any")))));
    for (name, sessions) in [("acme", 1), ("a*", 2), ("ac*", 3)] {
        assert!(is_applied(&apply(&mut state, create(name, sessions))));
    }
    for (name, expected) in [("acme", Some(1)), ("acne", Some(3)), ("art", Some(2)), ("b", None)] {
        assert_eq!(state.quota_of(name).and_then(|quota| quota.sessions), expected, "{name}");
    }
    let exists = Answer::Refused(Refusal::NamespaceExists);
    assert_eq!(apply(&mut state, create("acme", 1)), exists);
    let no_namespace = Answer::Refused(Refusal::NoNamespace);
    assert_eq!(apply(&mut state, Change::CreateKey(key("k", "shop"))), no_namespace);
    let made = apply(&mut state, Change::CreateKey(key("k", "acme")));
    assert_eq!(made, Answer::Done { revision: 5 });
    assert_eq!(apply(&mut state, Change::CreateKey(key("k", "acme"))), made);
    let other = NewKey { hash: [2; 32], ..key("k", "acme") };
    let answer = apply(&mut state, Change::CreateKey(other));
    assert_eq!(answer, Answer::Refused(Refusal::KeyExists));

    let update =
        |expected| Change::UpdateNamespace { name: "acme".into(), quota: quota(9), expected };
    let moved = Answer::Refused(Refusal::OtherRevision { revision: 2 });
    assert_eq!(apply(&mut state, update(Some(1))), moved);
    assert_eq!(apply(&mut state, update(Some(2))), Answer::Done { revision: 6 });
    assert!(is_applied(&apply(&mut state, update(None))));

    apply(&mut state, acquire("x", session(1, 1, at("a", 1))));
    let delete = |contents| Change::DeleteNamespace { name: "acme".into(), contents };
    let in_use = Answer::Refused(Refusal::NamespaceInUse { keys: 1, leases: 1 });
    assert_eq!(apply(&mut state, delete(false)), in_use);
    assert!(is_applied(&apply(&mut state, delete(true))));
    assert!(state.key("k").is_none() && state.key("early").is_some());
    assert!(state.leases().next().is_none());
    assert_eq!(apply(&mut state, delete(true)), no_namespace);
    assert!(is_applied(&apply(&mut state, Change::RevokeKey { id: "early".into() })));
    let no_key = Answer::Refused(Refusal::NoKey);
    assert_eq!(apply(&mut state, Change::RevokeKey { id: "early".into() }), no_key);
    let lines: Vec<_> = state.audit().map(|line| (line.number, line.what.to_string())).collect();
    assert_eq!(lines.len(), 10, "{lines:?}");
    assert_eq!(lines[8].1, "deleted the namespace acme, its 1 keys and 1 leases");
    assert_eq!(lines[9], (10, "revoked the key early of any".to_owned()));
}

#[test]
fn revoked_keys_are_reported() {
    let mut state = bootstrapped();
    let mut access = |change| {
        let command = Command { by: "test".into(), change };
        let applied = state.apply(&Batch { at_ms: 5, commands: vec![command] });
        assert!(is_applied(&applied.answers.0[0]));
        applied.touched.access.into_iter().collect::<Vec<_>>()
    };
    let revoked = |id: &str| AccessChange::KeyRevoked(id.into());
    let (name, quota) = (|| "acme".into(), QuotaRecord::default);
    let create = Change::CreateNamespace { name: name(), quota: quota() };
    assert_eq!(access(create), [AccessChange::Namespace(name())]);
    for id in ["k", "l", "m"] {
        assert_eq!(access(Change::CreateKey(key(id, "acme"))), []);
    }
    assert_eq!(access(Change::RevokeKey { id: "l".into() }), [revoked("l")]);
    let update = Change::UpdateNamespace { name: name(), quota: quota(), expected: None };
    assert_eq!(access(update), [AccessChange::Namespace(name())]);
    let delete = Change::DeleteNamespace { name: name(), contents: true };
    assert_eq!(access(delete), [revoked("k"), revoked("m"), AccessChange::Namespace(name())]);
}

#[test]
fn each_new_lease_holder_gets_a_higher_token() {
    let mut state = bootstrapped();
    let (one, other) = (session(1, 1, at("a", 1)), Owner::Alone { id: [2; 16] });
    let first = token(&apply(&mut state, acquire("x", one.clone())));
    assert_eq!(first, FIRST_TOKEN);
    let held = Answer::Refused(Refusal::Held { token: first });
    assert_eq!(apply(&mut state, acquire("x", other.clone())), held);
    // The client repeats the command after a lost answer.
    assert_eq!(token(&apply(&mut state, acquire("x", one.clone()))), first);
    let release = |owner, token| Change::Release { lease: lease("x"), owner, token };
    for (owner, token) in [(other.id(), first), (one.id(), first + 1)] {
        let not_held = Answer::Refused(Refusal::NotHeld);
        assert_eq!(apply(&mut state, release(owner, token)), not_held);
    }
    assert!(is_applied(&apply(&mut state, release(one.id(), first))));
    assert_eq!(token(&apply(&mut state, acquire("x", other))), first + 1);
}

#[test]
fn late_or_foreign_reports_change_nothing() {
    let mut state = bootstrapped();
    let (a, b) = (at("a", 1), at("b", 1));
    let token = token(&apply(&mut state, acquire("x", session(1, 3, a.clone()))));
    let lease_state = |state: &ControlState| {
        let lease = state.lease(&lease("x"));
        lease.map(|lease| (lease.state, lease.version))
    };
    let none = Answer::Changed { leases: 0 };
    for late in [
        report(1, 2, a.clone(), SessionStatus::Lost),
        report(1, 2, a.clone(), SessionStatus::Ended),
        report(1, 3, b.clone(), SessionStatus::Lost),
        report(1, 3, a.clone(), SessionStatus::Attached),
        report(2, 9, a.clone(), SessionStatus::Ended),
        Change::MemberLost(b.clone()),
        Change::MemberLost(at("a", 0)),
        Change::Expire(vec![Due { lease: lease("x"), token, version: 0 }]),
    ] {
        assert_eq!(apply(&mut state, late.clone()), none, "{late:?}");
        assert_eq!(lease_state(&state), Some((LeaseState::Attached, 0)));
    }
    let changes_one =
        |state: &mut ControlState, change| apply(state, change) == Answer::Changed { leases: 1 };
    assert!(changes_one(&mut state, report(1, 3, a.clone(), SessionStatus::Lost)));
    assert_eq!(lease_state(&state), Some((LeaseState::Expiring, 1)));
    // A repeated report doesn't extend the lease.
    assert!(!changes_one(&mut state, report(1, 3, a.clone(), SessionStatus::Lost)));
    // The session resumes elsewhere before the expiry is in the log.
    assert!(changes_one(&mut state, report(1, 4, b.clone(), SessionStatus::Attached)));
    let expire = |version| Change::Expire(vec![Due { lease: lease("x"), token, version }]);
    assert!(!changes_one(&mut state, expire(1)));
    let old = apply(&mut state, acquire("x", session(1, 3, a)));
    assert_eq!(old, Answer::Refused(Refusal::OldEpoch { epoch: 4 }));
    assert!(changes_one(&mut state, Change::MemberLost(at("b", 2))));
    let owner = OwnerId::Session(SessionId([1; 16]));
    let renew = Change::Renew { lease: lease("x"), owner, token, ttl_ms: Some(20_000) };
    assert_eq!(apply(&mut state, renew), Answer::Granted { token, version: 4 });
    assert!(!changes_one(&mut state, expire(3)));
    assert!(changes_one(&mut state, expire(4)));
    assert_eq!(lease_state(&state), None);
    assert!(!changes_one(&mut state, report(1, 9, b, SessionStatus::Ended)));
}

#[test]
fn limits_refuse_commands_and_trim_the_audit_log() {
    let mut state = bootstrapped();
    let command = Command { by: "test".into(), change: Change::RevokeKey { id: "x".into() } };
    let batch = Batch { at_ms: 0, commands: vec![command.clone(); COMMANDS_MAX + 1] };
    let answers = state.apply(&batch).answers.0;
    assert_eq!(answers.len(), COMMANDS_MAX + 1);
    let is_refused = |answer: &Answer| matches!(answer, Answer::Refused(Refusal::TooMany { .. }));
    assert!(answers.iter().all(is_refused));
    let due = Due { lease: lease("x"), token: 1, version: 1 };
    assert!(is_refused(&apply(&mut state, Change::Expire(vec![due; ITEMS_MAX + 1]))));
    let by = Command { by: "x".repeat(129).into(), ..command };
    let answer = state.apply(&Batch { at_ms: 0, commands: vec![by] }).answers.0.pop();
    assert!(matches!(answer, Some(Answer::Refused(Refusal::Invalid(_)))));

    let commands: Vec<_> = (0..=LEASES_PER_NAMESPACE_MAX)
        .map(|n| acquire(&n.to_string(), session(1, 1, at("a", 1))))
        .map(|change| Command { by: "test".into(), change })
        .collect();
    let mut refused = 0;
    for commands in commands.chunks(COMMANDS_MAX) {
        let batch = Batch { at_ms: 0, commands: commands.to_vec() };
        refused += state.apply(&batch).answers.0.iter().filter(|answer| is_refused(answer)).count();
    }
    assert_eq!(refused, 1);

    for n in 0..AUDIT_LINES_MAX {
        let commands = ["a", "b"].map(|name| {
            let change = Change::CreateKey(key(&format!("{name}{n}"), "acme"));
            Command { by: "test".into(), change }
        });
        assert!(
            state.apply(&Batch { at_ms: 0, commands: commands.into() }).touched.access.is_empty()
        );
    }
    assert_eq!(state.audit().count(), AUDIT_LINES_MAX);
    assert_eq!(state.audit().last().unwrap().number, 1 + 2 * AUDIT_LINES_MAX as u64);
}

#[test]
fn full_state_stays_valid_when_sessions_move() {
    let mut state = bootstrapped();
    apply(&mut state, acquire("x", session(1, 0, at("a", 1))));
    // As if keys took the rest.
    state.index.bytes = STATE_BYTES_MAX;
    let mut submit = |change| {
        let command = Command { by: "test".into(), change };
        let answer = state.apply(&Batch { at_ms: 5, commands: vec![command] }).answers.0.remove(0);
        assert_eq!(state.validate(), Ok(()));
        answer
    };
    let long = "n".repeat(64);
    for moves in 1..20 {
        let moved = report(1, moves, at(&long, 1), SessionStatus::Attached);
        assert_eq!(submit(moved), Answer::Changed { leases: 1 });
        let owner = session(1, moves, at("a", 1));
        let note = "\u{1F426}".repeat(200.min(15 * moves as usize)).into();
        submit(Change::Acquire(Acquire { lease: lease("x"), owner, ttl_ms: 10_000, note }));
    }
    assert_eq!(state.lease(&lease("x")).unwrap().note.len(), 800);
    state.index.bytes += 1_000;
    assert_eq!(state.validate(), Err("too many bytes"));
}

#[test]
fn impossible_snapshots_are_refused() {
    let mut state = bootstrapped();
    apply(&mut state, acquire("x", session(1, 1, at("a", 1))));
    let snapshot = state.to_snapshot().unwrap();
    assert_eq!(ControlState::from_snapshot(&snapshot).unwrap(), state);
    let changes: [fn(&mut ControlState); 3] = [
        |state| state.next_token = 1,
        |state| state.group = None,
        |state| {
            let line = state.audit[0].clone();
            state.audit.extend(std::iter::repeat_n(line, AUDIT_LINES_MAX));
        },
    ];
    for change in changes {
        let mut wrong = state.clone();
        change(&mut wrong);
        let decoded = ControlState::from_snapshot(&wrong.to_snapshot().unwrap());
        assert!(matches!(decoded, Err(CodecError::Malformed { .. })), "{decoded:?}");
    }
}
