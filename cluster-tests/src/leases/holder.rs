//! A client that acquires leases and holds them for random times. It calculates for itself how long
//! it holds each lease.

use std::time::Duration;

use bytes::Bytes;
use waxwing_base::types::Time;
use waxwing_proto::v1::Hello;

use super::LeaseRun;
use super::caller::{Answer, Caller, Proof};
use crate::client::Client;
use crate::rng::Rng;

const TTLS_MS: [u64; 4] = [1_000, 1_000, 1_500, 3_000];
/// Lingers below and above the TTLs.
const LINGERS_MS: [u64; 3] = [0, 500, 5_000];
/// Number of attempts, as the same owner, while an acquisition gets no answer.
const ATTEMPTS: usize = 3;
const BYE_TIMEOUT: Duration = Duration::from_millis(200);
const ATTACHED_WITHIN: Duration = Duration::from_secs(2);

pub(super) async fn run(shared: LeaseRun, number: usize, mut rng: Rng) {
    let mut caller = Caller::new(&shared, format!("client{number}"));
    let mut turn = 0;
    while !shared.is_over() {
        turn += 1;
        let client_name = format!("{number}.{turn}");
        if rng.one_in(4) {
            let client_name = format!("session {client_name}");
            let mut session = Session { client_name, node: 0, attachment: 0, client: None };
            session.run_once(&shared, &mut caller, &mut rng).await;
        } else {
            let owner = [rng.draw().to_le_bytes(), rng.draw().to_le_bytes()].concat();
            let proof = Proof { holder: client_name, owner: owner.into(), session: Bytes::new() };
            let mut holding = Holding::new(&shared, proof, &mut rng);
            if holding.acquire(&mut caller, None, &mut rng).await {
                holding.hold(&mut caller, &mut rng).await;
                holding.release_or_expire(&mut caller, &mut rng).await;
            } else {
                tokio::time::sleep(rng.ms(10..150)).await;
            }
        }
    }
}

/// Acquires and releases a lease that no other client holds.
pub(super) async fn acquire_once(
    shared: &LeaseRun,
    node: usize,
    name: usize,
    client_name: &str,
) -> Result<(), String> {
    let mut caller = Caller::new(shared, client_name.to_owned());
    let lease = shared.lease(name);
    let call = shared.call_id();
    // Bytes that no other owner has.
    let owner: Vec<u8> = [call.to_le_bytes(), u64::MAX.to_le_bytes()].concat();
    let proof = Proof {
        holder: format!("{client_name}{call}"),
        owner: owner.into(),
        session: Bytes::new(),
    };
    let ttl = Duration::from_secs(1);
    match caller.acquire(node, &lease, ttl, Duration::ZERO, &proof).await {
        Answer::Yes { token, .. } => {
            caller.release(node, &lease, token, &proof).await;
            Ok(())
        }
        other => Err(format!("{lease} can't be acquired: {other:?}")),
    }
}

struct Holding<'a> {
    shared: &'a LeaseRun,
    proof: Proof,
    lease: String,
    ttl: Duration,
    token: u64,
    /// End of the lease by the holder's own count.
    until: Time,
}

impl<'a> Holding<'a> {
    fn new(shared: &'a LeaseRun, proof: Proof, rng: &mut Rng) -> Self {
        let lease = shared.lease(rng.below(shared.names));
        let ttl = Duration::from_millis(*rng.pick(&TTLS_MS));
        Self { shared, proof, lease, ttl, token: 0, until: Time::ZERO }
    }

    fn random_node(&self, rng: &mut Rng) -> usize {
        rng.below(self.shared.nodes.names.len())
    }

    fn record_grant(&mut self, answer: Answer) -> bool {
        if let Answer::Yes { token, sent } = answer {
            self.token = token;
            self.until = self.until.max(sent + self.ttl);
        }
        matches!(answer, Answer::Yes { .. })
    }

    /// Acquires the lease. `at` is the only node that can do it, if there is one.
    async fn acquire(&mut self, caller: &mut Caller, at: Option<usize>, rng: &mut Rng) -> bool {
        for _ in 0..ATTEMPTS {
            if !self.shared.start_operation() {
                return false;
            }
            let node = at.unwrap_or_else(|| self.random_node(rng));
            let wait = if rng.one_in(3) { rng.ms(100..1_500) } else { Duration::ZERO };
            let answer = caller.acquire(node, &self.lease, self.ttl, wait, &self.proof).await;
            match answer {
                Answer::Unknown => tokio::time::sleep(rng.ms(10..100)).await,
                answer => return self.record_grant(answer),
            }
        }
        false
    }

    async fn hold(&mut self, caller: &mut Caller, rng: &mut Rng) {
        for _ in 0..rng.within(1..8) {
            caller.write(&self.lease, self.token, self.until, &self.proof);
            if rng.one_in(10) {
                // Be late, as a stopped process would be. The next call must then be rejected, or
                // the lease must still be held.
                let late = self.ttl.mul_f64(0.5 + rng.below(100) as f64 / 80.0);
                tokio::time::sleep(late).await;
            } else {
                tokio::time::sleep(rng.ms(10..200)).await;
            }
            if !self.shared.start_operation() {
                return;
            }
            let node = self.random_node(rng);
            let answer = caller.renew(node, &self.lease, self.ttl, self.token, &self.proof).await;
            match answer {
                Answer::No if self.until <= self.shared.recorder.clock().now() => return,
                answer => {
                    self.record_grant(answer);
                }
            }
        }
    }

    async fn release_or_expire(&mut self, caller: &mut Caller, rng: &mut Rng) {
        if rng.one_in(4) || !self.shared.start_operation() {
            return;
        }
        let node = self.random_node(rng);
        caller.release(node, &self.lease, self.token, &self.proof).await;
    }
}

/// A session that holds leases, disconnects, resumes on other nodes, and ends.
struct Session {
    client_name: String,
    node: usize,
    attachment: u32,
    client: Option<Client>,
}

impl Session {
    async fn run_once(&mut self, shared: &LeaseRun, caller: &mut Caller, rng: &mut Rng) {
        let linger = Duration::from_millis(*rng.pick(&LINGERS_MS));
        let linger = prost_types::Duration::try_from(linger).ok();
        self.node = rng.below(shared.nodes.names.len());
        self.attach(shared, Hello { linger, ..Hello::default() }).await;
        let Some(client) = &self.client else {
            tokio::time::sleep(rng.ms(50..300)).await;
            return;
        };
        let proof = Proof {
            holder: self.client_name.clone(),
            owner: Bytes::new(),
            session: client.welcome.resume_token.clone(),
        };
        let mut holding = Holding::new(shared, proof.clone(), rng);
        if holding.acquire(caller, Some(self.node), rng).await {
            for _ in 0..rng.within(1..4) {
                holding.hold(caller, rng).await;
                if rng.one_in(2) {
                    self.resume_elsewhere(shared, linger, rng).await;
                }
            }
        }
        match self.client.take() {
            Some(mut client) if rng.one_in(2) => {
                if holding.token != 0 {
                    caller.record_session_end(&holding.lease, holding.token, &proof);
                }
                let bye = async {
                    client.bye(false).await?;
                    client.read_to_end().await
                };
                // If the node does not answer in time, the session ends by itself later.
                let _ = tokio::time::timeout(BYE_TIMEOUT, bye).await;
            }
            _ => {}
        }
    }

    /// Disconnects and resumes the session on another node.
    async fn resume_elsewhere(
        &mut self,
        shared: &LeaseRun,
        linger: Option<prost_types::Duration>,
        rng: &mut Rng,
    ) {
        let Some(old) = self.client.take() else { return };
        let hello = Hello { linger, ..old.resume_hello(false) };
        drop(old);
        tokio::time::sleep(rng.ms(1..200)).await;
        self.node = rng.below(shared.nodes.names.len());
        self.attachment += 1;
        self.attach(shared, hello).await;
    }

    async fn attach(&mut self, shared: &LeaseRun, hello: Hello) {
        // Other checkers don't need the events of this session.
        let discarding = shared.recorder.discarding();
        let attaching = async {
            let connection = shared.nodes.connector.connect(self.node).await?;
            Client::over(connection, &self.client_name, self.attachment, hello, &discarding).await
        };
        let attached = tokio::time::timeout(ATTACHED_WITHIN, attaching).await;
        self.client = attached.ok().and_then(Result::ok);
    }
}
