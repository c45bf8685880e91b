//! Groups of three members: proposals, elections, restarts, leases and new members.

use std::time::Duration;

use waxwing_base::types::{SessionId, Time};

use super::super::calls::ProposalError;
use super::super::group_config::MemberHealth;
use super::nodes::{TestNodes, id_of};
use crate::model::{Acquire, Answer, Change, LeaseKey, MemberAt, Owner, Refusal};

fn lease(name: &str) -> LeaseKey {
    LeaseKey { namespace: "acme".into(), name: name.into() }
}

fn acquire(name: &str, id: u8) -> Change {
    let owner = Owner::Alone { id: [id; 16] };
    Change::Acquire(Acquire { lease: lease(name), owner, ttl_ms: 5_000, note: "".into() })
}

fn token(result: Result<super::super::calls::Done, ProposalError>) -> u64 {
    match result.expect("the proposal succeeds").answers.0.first() {
        Some(Answer::Granted { token, .. }) => *token,
        other => panic!("{other:?} grants nothing"),
    }
}

#[tokio::test(start_paused = true)]
async fn proposals_at_any_member_reach_all() {
    let nodes = TestNodes::bootstrapped("abc", None).await;
    nodes.run_leader_tasks("abc").await;
    let mut last = 0;
    for (number, at) in "abcabc".chars().enumerate() {
        let token = token(nodes.propose(at, acquire(&number.to_string(), 1)).await);
        assert!(token > last);
        last = token;
        // The member that proposed has applied the change.
        let is_applied = nodes.groups[&at]
            .reader()
            .read(|state| state.lease(&lease(&number.to_string())).is_some());
        assert!(is_applied, "{at} has not applied what it proposed");
    }
    nodes.wait_until_equal("abc").await;
}

#[tokio::test(start_paused = true)]
async fn isolated_leader_cannot_commit_but_others_can() {
    let nodes = TestNodes::bootstrapped("abc", None).await;
    nodes.run_leader_tasks("abc").await;
    let old = nodes.leader("abc").await;
    let first = token(nodes.propose(old, acquire("x", 1)).await);
    nodes.cut(&old.to_string());
    let rest: String = "abc".chars().filter(|name| *name != old).collect();
    let started = nodes.clock.now();
    let new = nodes.leader(&rest).await;
    let took = nodes.clock.now() - started;
    assert!(took < Duration::from_secs(3), "{took:?}");
    let held = nodes.propose(new, acquire("x", 2)).await.unwrap().answers.0;
    assert_eq!(held, [Answer::Refused(Refusal::Held { token: first })]);
    let result = nodes.propose(old, acquire("y", 3)).await;
    assert!(
        matches!(result, Err(ProposalError::NoQuorum | ProposalError::Unknown(_))),
        "{result:?}"
    );
    assert!(token(nodes.propose(new, acquire("y", 2)).await) > first);
    nodes.cut("");
    nodes.wait_until_equal("abc").await;
    let find_y = |state: &crate::model::ControlState| state.lease(&lease("y")).cloned();
    let lease_y = nodes.groups[&old].reader().read(find_y).expect("y is held");
    assert_eq!(lease_y.owner, Owner::Alone { id: [2; 16] });
}

#[tokio::test(start_paused = true)]
async fn proposals_fail_without_quorum_and_work_again_later() {
    let mut nodes = TestNodes::bootstrapped("abc", None).await;
    nodes.run_leader_tasks("abc").await;
    let leader = nodes.leader("abc").await;
    let others: Vec<char> = "abc".chars().filter(|name| *name != leader).collect();
    nodes.cut(&others.iter().collect::<String>());
    nodes.until("no quorum", |nodes| !nodes.groups[&leader].report().quorum).await;
    assert_eq!(nodes.propose(leader, acquire("x", 1)).await, Err(ProposalError::NoQuorum));
    nodes.cut("");
    let leader = nodes.leader("abc").await;
    token(nodes.propose(leader, acquire("x", 1)).await);
    nodes.wait_until_equal("abc").await;
    for other in others {
        nodes.kill(other).await;
    }
}

#[tokio::test]
async fn group_keeps_its_state_when_all_members_restart() {
    let dir = tempfile::tempdir().unwrap();
    let mut nodes = TestNodes::bootstrapped("abc", Some(dir.path().to_owned())).await;
    nodes.run_leader_tasks("abc").await;
    let leader = nodes.leader("abc").await;
    let mut last = 0;
    for number in 0..20 {
        last = token(nodes.propose(leader, acquire(&number.to_string(), 1)).await);
    }
    for name in "abc".chars() {
        nodes.kill(name).await;
    }
    for name in "abc".chars() {
        nodes.start(name).await;
    }
    let leader = nodes.leader("abc").await;
    assert!(token(nodes.propose(leader, acquire("more", 1)).await) > last);
    nodes.wait_until_equal("abc").await;
    assert_eq!(nodes.groups[&leader].reader().state().leases().count(), 21);
}

#[tokio::test(start_paused = true)]
async fn leases_expire_after_ttl_or_member_loss() {
    let nodes = TestNodes::bootstrapped("abc", None).await;
    let mut leader_tasks = nodes.leader_tasks(nodes.leader("abc").await);
    leader_tasks.once().await;
    let leader = nodes.leader("abc").await;
    token(nodes.propose(leader, acquire("alone", 1)).await);
    let at = MemberAt { name: "c".into(), incarnation: 1 };
    let owner = Owner::Session { id: SessionId([1; 16]), epoch: 1, at };
    let of_session = Acquire { lease: lease("session"), owner, ttl_ms: 5_000, note: "".into() };
    token(nodes.propose(leader, Change::Acquire(of_session)).await);
    let held = |name: &str| {
        nodes.groups[&leader].reader().read(|state| state.lease(&lease(name)).is_some())
    };
    leader_tasks.once().await;
    tokio::time::sleep(Duration::from_millis(4_900)).await;
    leader_tasks.once().await;
    assert!(held("alone") && held("session"));
    tokio::time::sleep(Duration::from_millis(200)).await;
    leader_tasks.once().await;
    assert!(!held("alone") && held("session"));
    nodes.see('c', MemberHealth::Down { since: Time::ZERO });
    leader_tasks.once().await;
    leader_tasks.once().await;
    tokio::time::sleep(Duration::from_millis(5_100)).await;
    leader_tasks.once().await;
    assert!(!held("session"));
}

#[tokio::test(start_paused = true)]
async fn new_member_receives_fields_that_no_version_knows() {
    let mut nodes = TestNodes::bootstrapped("abc", None).await;
    nodes.run_leader_tasks("abc").await;
    let leader = nodes.leader("abc").await;
    let set = |value: &[u8]| Change::SetNamespaceField {
        name: "acme".into(),
        field: 900,
        value: Some(value.into()),
        expected: None,
        what: "changed a field".into(),
    };
    for change in [Change::UseFormat(2), set(&[1]), set(&[7, 0, 255])] {
        let answers = nodes.propose(leader, change).await.unwrap().answers.0;
        assert!(matches!(answers[..], [Answer::Done { .. }]), "{answers:?}");
    }
    while !nodes.groups[&leader].compact().await {
        tokio::time::sleep(Duration::from_millis(10)).await;
    }
    nodes.start('d').await;
    nodes.run_leader_tasks("abc").await;
    nodes.wait_until_equal("abcd").await;
    assert!(nodes.groups[&'d'].has_snapshot());
    let state = nodes.groups[&'d'].reader().state();
    assert_eq!((state.format(), state.field("acme", 900)), (2, Some(&[7, 0, 255][..])));
}

#[tokio::test(start_paused = true)]
async fn new_member_learns_and_replaces_a_draining_voter() {
    let mut nodes = TestNodes::bootstrapped("abc", None).await;
    nodes.run_leader_tasks("abc").await;
    let leader = nodes.leader("abc").await;
    for number in 0..50 {
        token(nodes.propose(leader, acquire(&number.to_string(), 1)).await);
    }
    // A new member receives a snapshot for entries that are no longer in the log.
    while !nodes.groups[&leader].compact().await {
        tokio::time::sleep(Duration::from_millis(10)).await;
    }
    nodes.start('d').await;
    nodes.run_leader_tasks("abc").await;
    nodes.wait_until_equal("abcd").await;
    assert!(nodes.groups[&'d'].has_snapshot() && !nodes.groups[&'d'].report().voter);
    let going = "abc".chars().find(|name| *name != leader).unwrap();
    nodes.see(going, MemberHealth::Going);
    let mut rounds = 0;
    while !nodes.groups[&'d'].report().voter
        || nodes.groups[&leader].group_config().members.len() > 3
    {
        nodes.run_leader_tasks("abcd").await;
        tokio::time::sleep(Duration::from_millis(200)).await;
        rounds += 1;
        assert!(rounds < 50, "{:?}", nodes.groups[&leader].group_config());
    }
    assert!(!nodes.groups[&leader].group_config().members.contains_key(&id_of(going)));
}

#[tokio::test(start_paused = true)]
async fn far_group_commits_adds_members_and_elects() {
    let mut nodes = TestNodes::bootstrapped("abc", None).await;
    nodes.set_round_trip(Duration::from_millis(300));
    nodes.run_leader_tasks("abc").await;
    let leader = nodes.leader("abc").await;
    // More entries than one append carries.
    let proposals = (0..150).map(|number| nodes.propose(leader, acquire(&number.to_string(), 1)));
    let last = futures_util::future::join_all(proposals).await.into_iter().map(token).max();
    while !nodes.groups[&leader].compact().await {
        tokio::time::sleep(Duration::from_millis(10)).await;
    }
    nodes.start('d').await;
    nodes.run_leader_tasks("abc").await;
    nodes.wait_until_equal("abcd").await;
    assert!(nodes.groups[&'d'].has_snapshot());

    nodes.kill(leader).await;
    let next = nodes.leader("abc").await;
    assert!(Some(token(nodes.propose(next, acquire("later", 1)).await)) > last);
}

#[tokio::test(start_paused = true)]
async fn voter_that_was_cut_off_deposes_no_leader() {
    let nodes = TestNodes::bootstrapped("abc", None).await;
    nodes.run_leader_tasks("abc").await;
    let leader = nodes.leader("abc").await;
    let away = "abc".chars().find(|name| *name != leader).unwrap();
    let (group, term) = (&nodes.groups[&away], nodes.groups[&leader].report().term);
    group.guard_elections().await;
    nodes.cut(&away.to_string());
    nodes.until("the voter lacks a leader", |_| !group.has_leader()).await;
    let guarded = tokio::time::timeout(Duration::from_secs(20), group.guard_elections()).await;
    assert!(guarded.is_err());
    nodes.cut("");
    group.guard_elections().await;
    token(nodes.propose(away, acquire("back", 1)).await);
    assert_eq!((group.report().term, nodes.leader("abc").await), (term, leader));
}
