//! Subscribers: clients that subscribe to some topics and patterns and change them. When an
//! attachment ends, they attach again, with the same session or with a new one.

use std::collections::BTreeSet;
use std::time::Duration;

use waxwing_proto::v1::Hello;

use super::{Phase, Profile, RETRY_DELAY, Stage, TOPICS, Workload, topic};
use crate::client::{Client, ClientError, Got};
use crate::rng::Rng;

const READ_TIMEOUT: Duration = Duration::from_millis(50);
/// Average number of changes to the topics before a subscriber leaves its node.
const CHANGES_PER_ATTACHMENT: usize = 5;

pub(super) async fn run(workload: Workload, who: String, home: usize, mut rng: Rng) {
    let mut sessions = 0;
    while workload.stage(home) != Stage::Over {
        // In the history, each session is another client. A new session has no right to the
        // messages that the previous one missed.
        run_session(&workload, &who, &format!("{who}-{sessions}"), home, &mut rng).await;
        sessions += 1;
        tokio::time::sleep(RETRY_DELAY).await;
    }
}

async fn run_session(workload: &Workload, who: &str, name: &str, home: usize, rng: &mut Rng) {
    let (mut node, mut attachment, mut hello) = (home, 0, Hello::default());
    loop {
        let attached = workload.attach(node, name, attachment, hello).await.ok();
        let Some(mut client) = attached.filter(|it| attachment == 0 || it.welcome.resumed) else {
            return;
        };
        let ended = receive(workload, who, home, &mut client, rng).await;
        if let Err(error) = &ended {
            client.record_abandoned();
            if workload.phase() >= Phase::Settle {
                workload
                    .report_problem(format!("{who} lost its session after the faults: {error}"));
            }
        }
        if workload.stage(home) == Stage::Over || !rng.one_in(2) {
            return;
        }
        if workload.profile.subscribers_move && ended.is_ok() {
            node = rng.other(node, workload.nodes.names.len());
        }
        (attachment, hello) = (attachment + 1, client.resume_hello(false));
        drop(client);
        tokio::time::sleep(RETRY_DELAY).await;
    }
}

async fn receive(
    workload: &Workload,
    who: &str,
    home: usize,
    client: &mut Client,
    rng: &mut Rng,
) -> Result<(), ClientError> {
    let Profile { reads_per_change, marks_within, .. } = workload.profile;
    let mut wanted: BTreeSet<String> = (0..TOPICS).filter(|_| rng.one_in(2)).map(topic).collect();
    let names: Vec<&str> = wanted.iter().map(String::as_str).collect();
    let patterns: &[&str] = if rng.one_in(3) { &["t[0-2]"] } else { &[] };
    if !names.is_empty() || !patterns.is_empty() {
        client.subscribe(&names, patterns).await?;
    }
    loop {
        match workload.stage(home) {
            Stage::Over => return Ok(()),
            Stage::Marks(phase) if workload.is_pending(who) => {
                let receiving = receive_marks(workload, who, client, phase);
                match tokio::time::timeout(marks_within, receiving).await {
                    Ok(received) => received?,
                    Err(_) => workload.report_problem(format!(
                        "{who} didn't finish phase {phase:?} in {marks_within:?}"
                    )),
                }
                workload.finished(who, phase);
            }
            Stage::Busy if rng.one_in(reads_per_change) => {
                let name = topic(rng.below(TOPICS));
                if wanted.remove(&name) {
                    client.unsubscribe(&[&name], &[]).await?;
                } else {
                    client.subscribe(&[&name], &[]).await?;
                    wanted.insert(name);
                }
            }
            Stage::Busy if rng.one_in(reads_per_change * CHANGES_PER_ATTACHMENT) => {
                client.bye(true).await?;
                return client.read_to_end().await;
            }
            Stage::Busy | Stage::Marks(_) | Stage::Still => {}
        }
        match client.event(READ_TIMEOUT).await {
            Ok(_) => {}
            Err(error) if error.is_timeout() => {}
            Err(error) => return Err(error),
        }
    }
}

/// Subscribes to the marks, and waits for one from every publisher that takes part. Links and
/// mailboxes keep the order, so all earlier messages of their nodes have arrived by then.
async fn receive_marks(
    workload: &Workload,
    who: &str,
    client: &mut Client,
    phase: Phase,
) -> Result<(), ClientError> {
    let topic = phase.mark_topic();
    loop {
        let results = client.subscribe(&[&topic], &[]).await?;
        // In `Phase::Core`, members outside the core may be live and unable to confirm.
        if phase == Phase::Core || results.iter().all(|result| result.confirmed == result.members) {
            break;
        }
    }
    workload.subscribed(who);
    let mut missing: BTreeSet<String> =
        workload.taking_part().into_iter().map(|node| workload.publisher(node)).collect();
    while !missing.is_empty() {
        if let Got::Message(message) = client.event(workload.profile.marks_within).await?
            && message.topic == topic
        {
            missing.remove(message.text().split(['.', ' ']).next().unwrap_or_default());
        }
    }
    Ok(())
}
