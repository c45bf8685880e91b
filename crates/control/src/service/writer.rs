//! Writes submitted changes to the log. openraft 0.9 writes one entry at a time to disk, so each
//! entry takes all changes that wait.

use std::collections::VecDeque;
use std::time::Duration;

use tokio::sync::oneshot;
use waxwing_base::types::Time;
use waxwing_runtime::supervise::Shutdown;

use super::super::model::bounds::COMMANDS_MAX;
use super::super::model::{Answer, Command, Refusal};
use super::super::raft::calls::ProposalError;
use super::ControlInner;

/// Pause before the next check for a leader.
const RETRY_INTERVAL: Duration = Duration::from_millis(25);

/// Commands of one caller, and the channel for the answer.
#[derive(Debug)]
pub(super) struct PendingProposal {
    pub(super) commands: Vec<Command>,
    /// The proposal fails if there is no leader or no quorum by then.
    pub(super) until: Time,
    pub(super) reply: oneshot::Sender<Result<Vec<Answer>, ProposalError>>,
}

pub(super) async fn run(shared: &ControlInner, shutdown: Shutdown) {
    // The lock keeps a second writer out if the supervisor restarts this task.
    let mut proposals = shared.proposals.lock().await;
    let mut new = Vec::new();
    let mut waiting = VecDeque::new();
    loop {
        if waiting.is_empty() {
            tokio::select! {
                _ = proposals.recv_many(&mut new, COMMANDS_MAX) => {}
                () = shutdown.cancelled() => break,
            }
        }
        waiting.extend(new.drain(..));
        // The rest waits in the channel, which is bounded.
        while waiting.len() < COMMANDS_MAX
            && let Ok(proposal) = proposals.try_recv()
        {
            waiting.push_back(proposal);
        }
        tokio::select! {
            () = write_some(shared, &mut waiting) => {}
            () = shutdown.cancelled() => break,
        }
    }
    // Closing the channel fails all waiting and future proposals at once.
    proposals.close();
    while proposals.try_recv().is_ok() {}
}

/// Writes the oldest proposals as one entry.
async fn write_some(shared: &ControlInner, waiting: &mut VecDeque<PendingProposal>) {
    // Drops proposals whose callers are gone. None of them was written.
    waiting.retain(|proposal| !proposal.reply.is_closed());
    let mut many = 0;
    let fits = |proposal: &&PendingProposal| {
        many += proposal.commands.len();
        many <= COMMANDS_MAX
    };
    // A single proposal may exceed the limit. The group then refuses it.
    let mut taken = waiting.iter().take_while(fits).count().max(1).min(waiting.len());
    while taken > 0 {
        let commands =
            waiting.iter().take(taken).flat_map(|proposal| proposal.commands.clone()).collect();
        match write(shared, commands).await {
            Err(ProposalError::TooMuch(_)) if taken > 1 => taken /= 2,
            Err(why @ (ProposalError::NoLeader | ProposalError::NoQuorum)) => {
                // Nothing was written. Proposals past their deadline fail, and the others keep
                // waiting.
                let now = shared.clock.now();
                for proposal in std::mem::take(waiting) {
                    if proposal.until <= now {
                        let _ = proposal.reply.send(Err(why.clone()));
                    } else {
                        waiting.push_back(proposal);
                    }
                }
                if !waiting.is_empty() {
                    tokio::time::sleep(RETRY_INTERVAL).await;
                }
                return;
            }
            Err(why) => {
                for proposal in waiting.drain(..taken) {
                    let _ = proposal.reply.send(Err(why.clone()));
                }
                return;
            }
            Ok(answers) => {
                let mut answers = answers.into_iter();
                for proposal in waiting.drain(..taken) {
                    let own: Vec<Answer> = answers.by_ref().take(proposal.commands.len()).collect();
                    let is_complete = own.len() == proposal.commands.len();
                    let missing = || ProposalError::Unknown("too few answers".to_owned());
                    let _ = proposal.reply.send(is_complete.then_some(own).ok_or_else(missing));
                }
                return;
            }
        }
    }
}

async fn write(
    shared: &ControlInner,
    commands: Vec<Command>,
) -> Result<Vec<Answer>, ProposalError> {
    match shared.group() {
        Some(group) => {
            let answers = group.propose(commands).await?.answers.0;
            // The group has just started, and its first command is not applied yet.
            let has_started =
                answers.iter().any(|answer| *answer != Answer::Refused(Refusal::NoGroup));
            if has_started || answers.is_empty() {
                Ok(answers)
            } else {
                Err(ProposalError::NoLeader)
            }
        }
        None => Err(ProposalError::NoLeader),
    }
}
