//! Interrupts changes of the voters at each stage, and replaces nodes one after another.

use std::cell::Cell;
use std::collections::BTreeSet;
use std::time::Duration;

use super::super::group_config::{ConfigStep, GroupConfig, MemberHealth};
use super::nodes::{TestNodes, id_of};

fn ids(names: &str) -> BTreeSet<u64> {
    names.chars().map(id_of).collect()
}

/// Runs the leader's tasks until the configuration is as expected.
async fn run_until(
    nodes: &TestNodes,
    of: &str,
    what: &str,
    is_expected: impl Fn(&GroupConfig) -> bool,
) {
    for _ in 0..150 {
        nodes.run_leader_tasks(of).await;
        let group_config = nodes.groups[&nodes.leader(of).await].group_config();
        if !group_config.changing && is_expected(&group_config) {
            return;
        }
        tokio::time::sleep(Duration::from_millis(100)).await;
    }
    panic!("never: {what}: {:?}", nodes.groups[&nodes.leader(of).await].group_config());
}

/// How far a change of the voters has come when the leader is cut off.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Stage {
    /// The joint configuration is in the leader's log.
    JointWritten,
    JointCommitted,
    /// The new voters alone are in the leader's log.
    NewWritten,
}

impl Stage {
    fn is_reached(self, group_config: &GroupConfig, voters: &BTreeSet<u64>) -> bool {
        match self {
            Self::JointWritten => group_config.unfinished.is_some(),
            Self::JointCommitted => group_config.unfinished.is_some() && !group_config.changing,
            Self::NewWritten => group_config.unfinished.is_none() && group_config.voters == *voters,
        }
    }
}

/// Interrupts a change that gives the vote of a draining member to the learner `d`. The leader can
/// send `frames` more frames after the change has reached `stage`. Then it either dies, or comes
/// back after the change has timed out.
async fn cut_off(stage: Stage, frames: usize, dies: bool) {
    let mut nodes = TestNodes::bootstrapped("abc", None).await;
    nodes.start('d').await;
    run_until(&nodes, "abc", "a learner", |group_config| {
        group_config.members.len() == 4 && group_config.behind.is_empty()
    })
    .await;
    let leader = nodes.leader("abc").await;
    let others: Vec<char> = "abc".chars().filter(|name| *name != leader).collect();
    let (draining, other) = (others[0], others[1]);
    nodes.see(draining, MemberHealth::Going);
    let voters = ids(&format!("{leader}{other}d"));

    let group = nodes.groups[&leader].clone();
    let is_reached = Cell::new(false);
    let cut = async {
        let mut metrics = group.metrics();
        while !stage.is_reached(&group.group_config(), &voters) {
            metrics.changed().await.unwrap();
        }
        is_reached.set(true);
        nodes.cut_after(leader, frames);
        nodes.until("the leader is cut off", |nodes| nodes.is_cut_off(leader)).await;
        if !dies {
            std::future::pending::<()>().await;
        }
    };
    let change = async {
        let done = group.change_config(ConfigStep::SetVoters(voters.clone())).await;
        assert!(is_reached.get(), "{stage:?} was not seen: {done:?}");
        if dies {
            // The change finished before the last frame.
            std::future::pending::<()>().await;
        }
        // The last entry may have been sent before the leader was cut off.
        let may_be_done = stage == Stage::NewWritten;
        assert!(may_be_done || done.is_err(), "{stage:?}: the isolated leader changed the voters");
    };
    // `cut` is polled first, so the leader is cut off before the change continues.
    tokio::select! {
        biased;
        () = cut => {}
        () = change => {}
    }
    if stage != Stage::NewWritten && frames == 0 {
        let votes = |name: char| nodes.groups[&name].report().voter;
        assert!(votes(draining) && !votes('d'), "{stage:?}: the old voters are still needed");
    }
    drop(group);
    let (rest, expected) = if dies {
        nodes.kill(leader).await;
        nodes.see(leader, MemberHealth::Down { since: nodes.clock.now() });
        (format!("{draining}{other}de"), ids(&format!("{other}de")))
    } else {
        nodes.reconnect(leader);
        ("abcde".to_owned(), voters)
    };
    nodes.start('e').await;
    run_until(
        &nodes,
        &rest,
        "the change is finished and the new node is in the group",
        |group_config| {
            group_config.unfinished.is_none()
                && group_config.voters == expected
                && group_config.members.contains_key(&id_of('e'))
        },
    )
    .await;
}

#[tokio::test(start_paused = true)]
async fn next_leader_finishes_a_voter_change() {
    for stage in [Stage::JointWritten, Stage::JointCommitted, Stage::NewWritten] {
        for frames in 0..6 {
            cut_off(stage, frames, true).await;
        }
    }
}

#[tokio::test(start_paused = true)]
async fn timed_out_voter_change_is_finished() {
    for stage in [Stage::JointWritten, Stage::JointCommitted, Stage::NewWritten] {
        cut_off(stage, 0, false).await;
    }
}

#[tokio::test(start_paused = true)]
async fn replaced_members_lose_their_votes_within_seconds() {
    let mut nodes = TestNodes::bootstrapped("abc", None).await;
    nodes.run_leader_tasks("abc").await;
    let mut live = "abc".to_owned();
    for new in "defgh".chars() {
        // Alternates between the leader and a follower.
        let leader = nodes.leader(&live).await;
        let dies =
            live.chars().find(|name| (*name == leader) == id_of(new).is_multiple_of(2)).unwrap();
        live.retain(|name| name != dies);
        nodes.kill(dies).await;
        let died = nodes.clock.now();
        nodes.see(dies, MemberHealth::Down { since: died });
        live.push(new);
        nodes.start(new).await;
        run_until(&nodes, &live, "the new member votes", |group_config| {
            group_config.voters == ids(&live)
        })
        .await;
        let took = nodes.clock.now() - died;
        assert!(took < Duration::from_secs(20), "{took:?}");
    }
}
