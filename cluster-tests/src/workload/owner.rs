//! Owners: clients that track presences and move between nodes.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::time::Duration;

use waxwing_proto::v1::Hello;

use super::{ATTACHED_WITHIN, LINGERS_MS, Phase, RETRY_DELAY, ROOMS, Stage, Workload, room};
use crate::client::{Client, ClientError};
use crate::history::Presence;
use crate::rng::Rng;

const NAMES: usize = 3;
/// Pause between two operations.
const PAUSE_MS: Range<usize> = 40..500;
const READ_TIMEOUT: Duration = Duration::from_millis(30);

#[derive(Debug)]
pub(super) struct Owner {
    name: String,
    home: usize,
    rng: Rng,
    session: Session,
    /// Part of the presence ids. It increases when the outcome of an operation is unknown, so that
    /// later presences don't depend on it.
    generation: u32,
    sessions: u32,
    last_mark: Option<Phase>,
}

/// State that outlives an attachment.
#[derive(Debug)]
struct Session {
    name: String,
    attachment: u32,
    linger: Duration,
    /// Hello that resumes the session.
    hello: Option<Hello>,
    /// Tracked presences, with metadata and revision.
    tracked: BTreeMap<Presence, (String, u64)>,
    /// Untracked presences. A new node may not know yet that they ended, so the owner untracks them
    /// again after each attach.
    untracked: BTreeSet<Presence>,
    revision: u64,
    /// Whether a request has no reply yet.
    has_open_request: bool,
}

/// Why an attachment ended.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum LeaveReason {
    /// A failure, or a deliberate disconnect. The owner returns as soon as it can.
    Broken,
    /// The owner stays away for longer than its linger.
    Away,
    /// The owner ended the session.
    Gone,
    /// The owner moves to this node. It attaches there before it drops the old attachment.
    Moved(usize),
    /// The test is over.
    AtTheEnd,
}

impl Owner {
    pub(super) fn new(name: String, home: usize, mut rng: Rng) -> Self {
        let session = Session::new(&name, 0, &mut rng);
        let (generation, sessions, last_mark) = (0, 0, None);
        Self { name, home, rng, session, generation, sessions, last_mark }
    }

    /// Runs until the stage is `Over`.
    pub(super) async fn run(mut self, workload: Workload) {
        let mut node = self.home;
        let mut old: Option<Client> = None;
        while workload.stage(self.home) != Stage::Over {
            let mut hello = self.session.hello.clone().unwrap_or_default();
            hello.linger = prost_types::Duration::try_from(self.session.linger).ok();
            let (name, attachment) = (self.session.name.clone(), self.session.attachment);
            let attaching = workload.attach(node, &name, attachment, hello);
            let attached = tokio::time::timeout(ATTACHED_WITHIN, attaching).await;
            if let Some(old) = old.take() {
                old.record_abandoned();
            }
            let Ok(Ok(mut client)) = attached else {
                node = self.rng.below(workload.nodes.names.len());
                tokio::time::sleep(RETRY_DELAY).await;
                continue;
            };
            self.session.attachment += 1;
            self.session.hello = Some(client.resume_hello(false));
            let (left, why) = match self.run_attachment(&workload, &mut client, node).await {
                Ok(left) => (left, "it has left by itself".to_owned()),
                Err(error) => (LeaveReason::Broken, error.to_string()),
            };
            if left != LeaveReason::Gone && !matches!(left, LeaveReason::Moved(_)) {
                client.record_abandoned();
            }
            if left == LeaveReason::Broken && workload.stage(self.home) == Stage::Still {
                workload.report_problem(format!(
                    "{} lost its attachment after the faults: {why}",
                    self.name
                ));
            }
            node = self.home;
            match left {
                LeaveReason::Moved(to) => {
                    (node, old) = (to, Some(client));
                    continue;
                }
                LeaveReason::AtTheEnd => return,
                LeaveReason::Gone => self.start_session(),
                LeaveReason::Broken | LeaveReason::Away => {
                    drop(client);
                    if left == LeaveReason::Away {
                        tokio::time::sleep(self.session.linger + self.rng.ms(300..1_500)).await;
                    }
                    if self.rng.one_in(2) {
                        node = self.rng.below(workload.nodes.names.len());
                    }
                    // A new session takes over the presences of this one, or tracks others.
                    if self.rng.one_in(5) {
                        self.start_session();
                    }
                }
            }
            let pause = if self.rng.one_in(2) { self.rng.ms(5..50) } else { RETRY_DELAY };
            tokio::time::sleep(pause).await;
        }
    }

    fn start_session(&mut self) {
        self.generation += u32::from(self.session.has_open_request || self.rng.one_in(3));
        self.sessions += 1;
        self.last_mark = None;
        self.session = Session::new(&self.name, self.sessions, &mut self.rng);
    }

    fn random_presence(&mut self) -> Presence {
        let (topic, number) = (room(self.rng.below(ROOMS)), self.rng.below(NAMES));
        // Two owners share a key. Each has its own ids.
        let key = format!("user{}", self.home / 2);
        Presence { topic, key, id: format!("{}.{}.{number}", self.name, self.generation) }
    }

    async fn run_attachment(
        &mut self,
        workload: &Workload,
        client: &mut Client,
        node: usize,
    ) -> Result<LeaveReason, ClientError> {
        self.session.restore_presences(client).await?;
        let mut idle = Duration::ZERO;
        let mut until = self.rng.ms(PAUSE_MS);
        loop {
            match workload.stage(self.home) {
                Stage::Over => return Ok(LeaveReason::AtTheEnd),
                Stage::Marks(_) if node != self.home => {
                    return Ok(LeaveReason::Moved(self.home));
                }
                Stage::Marks(phase) => {
                    if self.last_mark != Some(phase) {
                        self.session.track(client, phase.mark_of(&self.name), phase.mark()).await?;
                        workload.finished(&self.name, phase);
                        self.last_mark = Some(phase);
                    }
                }
                Stage::Still => {}
                Stage::Busy if idle >= until => {
                    (idle, until) = (Duration::ZERO, self.rng.ms(PAUSE_MS));
                    if let Some(left) = self.operate(workload, client).await? {
                        return Ok(left);
                    }
                }
                Stage::Busy => idle += READ_TIMEOUT,
            }
            match client.event(READ_TIMEOUT).await {
                Ok(_) => {}
                Err(error) if error.is_timeout() => {}
                Err(error) => return Err(error),
            }
        }
    }

    async fn operate(
        &mut self,
        workload: &Workload,
        client: &mut Client,
    ) -> Result<Option<LeaveReason>, ClientError> {
        match self.rng.below(100) {
            0..=54 => {
                let presence = self.random_presence();
                let meta = format!("\"{}\"", self.rng.below(4));
                self.session.track(client, presence, meta).await?;
                Ok(None)
            }
            55..=69 => {
                let names: Vec<Presence> = self.session.tracked.keys().cloned().collect();
                if !names.is_empty() {
                    let stays = self.rng.one_in(3);
                    let linger = if stays { self.rng.ms(200..1_500) } else { Duration::ZERO };
                    let presence = self.rng.pick(&names).clone();
                    self.session.untrack(client, presence, linger).await?;
                }
                Ok(None)
            }
            70..=79 => Ok(Some(LeaveReason::Moved(self.rng.below(workload.nodes.names.len())))),
            80..=91 => {
                if self.rng.one_in(2) {
                    client.bye(true).await?;
                }
                Ok(Some(LeaveReason::Broken))
            }
            92..=96 => Ok(Some(LeaveReason::Away)),
            _ => {
                client.bye(false).await?;
                client.read_to_end().await?;
                Ok(Some(LeaveReason::Gone))
            }
        }
    }
}

impl Session {
    fn new(name: &str, number: u32, rng: &mut Rng) -> Self {
        Self {
            name: format!("{name}-{number}"),
            attachment: 0,
            linger: Duration::from_millis(*rng.pick(&LINGERS_MS)),
            hello: None,
            tracked: BTreeMap::new(),
            untracked: BTreeSet::new(),
            revision: 0,
            has_open_request: false,
        }
    }

    async fn restore_presences(&mut self, client: &mut Client) -> Result<(), ClientError> {
        self.has_open_request = true;
        for presence in self.untracked.clone() {
            client.untrack(&presence, Duration::ZERO).await?;
        }
        for (presence, (meta, revision)) in &self.tracked {
            client.track(presence, meta, *revision).await?;
        }
        self.has_open_request = false;
        Ok(())
    }

    async fn track(
        &mut self,
        client: &mut Client,
        presence: Presence,
        meta: String,
    ) -> Result<(), ClientError> {
        self.revision += 1;
        self.untracked.remove(&presence);
        self.tracked.insert(presence.clone(), (meta.clone(), self.revision));
        self.has_open_request = true;
        client.track(&presence, &meta, self.revision).await?;
        self.has_open_request = false;
        Ok(())
    }

    async fn untrack(
        &mut self,
        client: &mut Client,
        presence: Presence,
        linger: Duration,
    ) -> Result<(), ClientError> {
        self.tracked.remove(&presence);
        self.untracked.insert(presence.clone());
        self.has_open_request = true;
        client.untrack(&presence, linger).await?;
        self.has_open_request = false;
        Ok(())
    }
}
