//! Checks of the final state, and hashes that distinguish states.

use std::fmt::Write as _;
use std::hash::{Hash, Hasher};

use super::super::topic;
use super::*;

impl Tiny {
    pub(in super::super) fn is_up(&self, at: usize, node: usize) -> bool {
        self.nodes[at].is_up(self.nodes[node].me())
    }

    pub(super) fn sync(&mut self) -> Result<(), String> {
        for _ in 0..3 {
            for to in 0..NODES {
                for from in (0..NODES).filter(|from| *from != to) {
                    for version in self.nodes[from].version_vector() {
                        self.pull(to, from, &version.replica)?;
                    }
                }
            }
        }
        Ok(())
    }

    /// Ends all faults, delivers all data, lets the sessions track again, and lets time pass. Then
    /// all nodes must agree.
    pub(in super::super) fn agree(mut self) -> Result<(), String> {
        for at in 0..NODES {
            for node in (0..NODES).filter(|node| *node != at) {
                self.step(TinyStep::Up { at, node })?;
            }
        }
        self.sync()?;
        for session in 0..SESSIONS {
            let node = self.sessions[session].node.unwrap_or(session);
            self.step(TinyStep::Attach { session, node })?;
            self.sync()?;
            // Old attachments that are still known end now.
            for old in 0..NODES {
                if self.sessions[session].known.iter().any(|(at, _)| *at == old && *at != node) {
                    self.sync()?;
                    self.step(TinyStep::Lingers { session, node: old })?;
                }
            }
        }
        self.sync()?;
        for _ in 0..3 {
            self.step(TinyStep::Pass)?;
            self.sync()?;
        }
        let list = |at: usize| {
            let shown = self.nodes[at].snapshot(&topic("room")).into_iter();
            let what = |one: VisiblePresence| (one.reference(), one.node().clone(), one.session());
            shown.map(what).collect::<Vec<_>>()
        };
        let first = list(0);
        if first.len() != 1 {
            return Err(format!("in the end a lists {first:?}"));
        }
        for at in 1..NODES {
            if list(at) != first {
                return Err(format!(
                    "in the end {} lists {:?}, and a lists {first:?}",
                    name(at),
                    list(at)
                ));
            }
        }
        for at in 0..NODES {
            for peer in (0..NODES).filter(|peer| *peer != at) {
                let (versions, peer) =
                    (self.nodes[peer].version_vector(), self.nodes[peer].me().clone());
                let requests =
                    self.on(at, |node, now, _| node.delta_requests(&versions, &peer.name, now))?;
                if requests.iter().any(|request| request.is_full) {
                    return Err(format!("in the end {} has another digest of {peer}", name(at)));
                }
            }
            let report = self.nodes[at].report();
            if report.waiting > 0 || report.claims != 1 {
                return Err(format!("in the end {}: {report:?}\n{}", name(at), self.brief()));
            }
        }
        Ok(())
    }

    /// One line for each node, with all claims and the counters of all replicas.
    pub(in super::super) fn brief(&self) -> String {
        let mut text = String::new();
        for node in &self.nodes {
            let _ = write!(text, "   {}:", node.me());
            for version in node.version_vector() {
                let Answer::FullState(full_state) = node.full_state(&version.replica, self.now)
                else {
                    continue;
                };
                for DeltaEntry { counter, claim, .. } in &full_state.adds {
                    let because = full_state.removes.iter().find(|one| one.counter == *counter);
                    let (session, epoch, number) =
                        (claim.session().0[0], claim.epoch(), claim.number());
                    let of = &version.replica;
                    let _ = write!(text, " <{of}:{counter} s{session} e{epoch} n{number}");
                    if let Some(Dot { actor: replica, counter }) =
                        because.and_then(|one| one.because.as_ref())
                    {
                        let _ = write!(text, " waits for {replica}:{counter}");
                    }
                    text.push('>');
                }
                let _ = write!(text, " {}={}", version.replica, version.counter);
            }
            text.push('\n');
        }
        text
    }
}

/// Hashes everything that affects later steps.
impl Hash for Tiny {
    fn hash<H: Hasher>(&self, hash: &mut H) {
        (&self.prints, self.now, &self.sessions, &self.sent).hash(hash);
        for delta in self.in_transit.iter().flatten().flatten() {
            (&delta.replica, delta.from, delta.to).hash(hash);
            delta.adds.iter().for_each(|add| add.counter.hash(hash));
            for removal in &delta.removes {
                (removal.counter, &removal.because).hash(hash);
            }
        }
        let flies = |delta: &Option<Arc<Delta>>| delta.is_some();
        self.in_transit.iter().flatten().map(flies).collect::<Vec<_>>().hash(hash);
        (&self.dead, &self.forgotten, self.excused).hash(hash);
    }
}
