//! Clients of a simulation of a group: a publisher on each node, and members of different speeds.

use std::cell::RefCell;
use std::collections::BTreeSet;
use std::rc::Rc;
use std::time::Duration;

use cluster_tests::client::{Client, ClientError, Got};
use cluster_tests::connector::Nodes;
use cluster_tests::grpc::to;
use cluster_tests::history::Recorder;
use cluster_tests::rng::{self, Rng};
use tokio::task::JoinSet;
use tokio::time::sleep;
use waxwing_proto::v1;
use waxwing_proto::v1::request::Kind;

use super::NODES;

const TOPIC: &str = "orders:new";
const POLL_EVERY: Duration = Duration::from_millis(20);

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Stage {
    Joins,
    Works,
    /// The member leaves when the member with this index works.
    MovesTo(usize),
    Leaves,
    /// The member has sent its bye, and reads its stream to the end.
    Finishes,
    /// The member disconnects instead of handling its next message.
    Vanishes,
    /// The member stops taking messages when it has one, and disconnects without handling it.
    LeavesAndVanishes,
    Ended,
}

#[derive(Debug)]
pub(super) struct Member {
    node: usize,
    stage: Stage,
}

/// What the simulation shares with its clients. The payload of a message is its number.
#[derive(Debug, Default)]
pub(super) struct Progress {
    pub(super) members: Vec<Member>,
    pub(super) has_load: bool,
    /// Number of publishers that wait for a confirmation.
    pub(super) publishing: usize,
    pub(super) published: u64,
    pub(super) handled: BTreeSet<u64>,
    /// Confirmed messages that no member has handled.
    pub(super) missing: BTreeSet<u64>,
    pub(super) gaps: u64,
    /// Hash of the order of all messages and their members.
    pub(super) trace: u64,
    pub(super) violations: Vec<String>,
}

impl Progress {
    /// Returns the index of the member.
    pub(super) fn add_member(&mut self, node: usize) -> usize {
        self.members.push(Member { node, stage: Stage::Joins });
        self.members.len() - 1
    }

    /// Adds a member to each node that has none.
    pub(super) fn fill_nodes(&mut self) {
        for node in 0..NODES {
            if !self.members.iter().any(|it| it.node == node && it.stage == Stage::Works) {
                self.add_member(node);
            }
        }
    }

    pub(super) fn end_members(&mut self, nodes: &[usize], stage: Stage) {
        let working = self.members.iter_mut().filter(|it| it.stage == Stage::Works);
        working.filter(|it| nodes.contains(&it.node)).for_each(|it| it.stage = stage);
    }

    pub(super) fn is_steady(&self) -> bool {
        self.members.iter().all(|it| matches!(it.stage, Stage::Works | Stage::Ended))
    }

    fn handle(&mut self, member: usize, number: u64) {
        if !self.handled.insert(number) {
            self.violations.push(format!("member {member} handles message {number} again"));
        }
        self.missing.remove(&number);
        self.trace = rng::mix(rng::mix(self.trace ^ number) ^ member as u64);
    }
}

#[derive(Debug)]
pub(super) struct Clients {
    pub(super) nodes: Nodes,
    pub(super) recorder: Recorder,
    pub(super) progress: RefCell<Progress>,
}

impl Clients {
    pub(super) async fn run(self: Rc<Self>, mut rng: Rng) -> turmoil::Result {
        let (mut publishers, mut members) = (JoinSet::new(), JoinSet::new());
        for node in 0..NODES {
            publishers.spawn_local(self.clone().run_publisher(node, rng.fork()));
        }
        loop {
            sleep(POLL_EVERY).await;
            for member in members.len()..self.progress.borrow().members.len() {
                members.spawn_local(self.clone().run_member(member, rng.fork()));
            }
        }
    }

    async fn open(&self, node: usize, name: &str) -> Result<Client, ClientError> {
        let hello = v1::Hello { linger: Duration::ZERO.try_into().ok(), ..v1::Hello::default() };
        self.nodes.attach(node, name, 0, hello, &self.recorder).await
    }

    async fn run_publisher(self: Rc<Self>, node: usize, mut rng: Rng) {
        loop {
            sleep(rng.ms(50..200)).await;
            let Ok(mut client) = self.open(node, "publisher").await else { continue };
            // The only event of a publisher is a GOAWAY.
            while client.event(rng.ms(10..80)).await.is_err_and(|error| error.is_timeout()) {
                if self.progress.borrow().has_load {
                    self.publish(&mut client, rng.within(1..8) as u64).await;
                }
            }
        }
    }

    async fn publish(&self, client: &mut Client, count: u64) {
        let numbers = {
            let mut progress = self.progress.borrow_mut();
            progress.publishing += 1;
            progress.published += count;
            progress.published - count..progress.published
        };
        let confirm = v1::Confirm::Node.into();
        let request =
            |number: u64| v1::PublishRequest { confirm, ..to(TOPIC, &number.to_string()) };
        let is_confirmed = client.publish_all(numbers.clone().map(request).collect()).await.is_ok();
        let Progress { publishing, missing, handled, .. } = &mut *self.progress.borrow_mut();
        *publishing -= 1;
        missing.extend(numbers.filter(|number| is_confirmed && !handled.contains(number)));
    }

    fn stage(&self, member: usize) -> Stage {
        self.progress.borrow().members[member].stage
    }

    fn set_stage(&self, member: usize, stage: Stage) {
        self.progress.borrow_mut().members[member].stage = stage;
    }

    async fn run_member(self: Rc<Self>, member: usize, rng: Rng) {
        match (self.work(member, rng).await, self.stage(member)) {
            (Ok(()), _) | (_, Stage::Ended) | (Err(ClientError::Ended(_)), Stage::Finishes) => {}
            (Err(error), stage) => {
                let violation = format!("member {member} fails in stage {stage:?}: {error}");
                self.progress.borrow_mut().violations.push(violation);
            }
        }
        self.set_stage(member, Stage::Ended);
    }

    async fn work(&self, member: usize, mut rng: Rng) -> Result<(), ClientError> {
        let node = self.progress.borrow().members[member].node;
        let mut client = self.open(node, "member").await?;
        client.request(Kind::JoinGroup("workers".to_owned())).await?;
        client.send(Kind::Credit(rng.within(2..12) as u32)).await?;
        if rng.one_in(2) {
            client.subscribe(&[TOPIC], &[]).await?;
        } else {
            client.subscribe(&[], &["orders:*"]).await?;
        }
        self.set_stage(member, Stage::Works);
        let (mut has_stopped, mut is_idle) = (false, false);
        loop {
            match self.stage(member) {
                Stage::MovesTo(next) if self.stage(next) == Stage::Joins => {}
                // A client of 0.4.0 sends the bye at once.
                Stage::Leaves if !has_stopped && rng.one_in(2) => {
                    client.request(Kind::StopTaking(v1::StopTaking {})).await?;
                    has_stopped = true;
                }
                Stage::Leaves if has_stopped && !is_idle => {}
                Stage::MovesTo(_) | Stage::Leaves => {
                    self.set_stage(member, Stage::Finishes);
                    client.bye(false).await?;
                }
                Stage::Ended => return Ok(()),
                Stage::Joins
                | Stage::Works
                | Stage::Finishes
                | Stage::Vanishes
                | Stage::LeavesAndVanishes => {}
            }
            let event = client.event(POLL_EVERY).await;
            is_idle = event.is_err();
            match event {
                Ok(Got::Message(_)) if self.stage(member) == Stage::LeavesAndVanishes => {
                    return client.request(Kind::StopTaking(v1::StopTaking {})).await.map(drop);
                }
                Ok(Got::Message(_)) if self.stage(member) == Stage::Vanishes => return Ok(()),
                Ok(Got::Message(message)) => {
                    let number = message.text().parse().expect("a payload is a number");
                    self.progress.borrow_mut().handle(member, number);
                    if rng.one_in(60) {
                        // The node then moves the backlog to other members.
                        sleep(rng.ms(100..500)).await;
                    }
                    if self.stage(member) != Stage::Finishes {
                        client.send(Kind::Credit(1)).await?;
                    }
                }
                Ok(Got::Gap(_)) => self.progress.borrow_mut().gaps += 1,
                Ok(Got::GoAway(_)) => {
                    let next = self.progress.borrow_mut().add_member(rng.other(node, NODES));
                    self.set_stage(member, Stage::MovesTo(next));
                }
                Ok(other) => return Err(ClientError::Unexpected(format!("{other:?}"))),
                Err(error) if error.is_timeout() => {}
                Err(error) => return Err(error),
            }
        }
    }
}
