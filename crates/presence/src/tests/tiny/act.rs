//! Effects of the steps.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use super::super::{topic, track};
use super::*;

impl Tiny {
    pub(super) fn on<R>(
        &mut self,
        at: usize,
        act: impl FnOnce(&mut Tracker, Time, &mut Diff) -> R,
    ) -> Result<R, String> {
        let mut diff = Diff::new();
        let node = Arc::make_mut(&mut self.nodes[at]);
        let result = act(node, self.now, &mut diff);
        while node.next_deadline().is_some_and(|due| due <= self.now) {
            node.tick(self.now, &mut diff);
        }
        node.check()?;
        self.prints[at] = node.fingerprint();
        let left = diff.0.iter().any(|change| change.after.is_none());
        if left && !self.excused {
            if std::env::var("SEED").is_ok() {
                println!("{}", self.brief());
            }
            return Err(format!("the presence leaves at {}", name(at)));
        }
        for (at, replica) in &self.forgotten {
            if self.nodes[*at].version_vector().iter().any(|version| version.replica == *replica) {
                return Err(format!("{} accepted {replica} again", name(*at)));
            }
        }
        Ok(result)
    }

    fn request(&mut self, session: usize, node: usize, epoch: u64) -> Result<(), String> {
        let owner = owner(session, epoch);
        self.on(node, |node, now, diff| node.attached(&owner, now, diff))?;
        let request = track("ann", "1", "", 1);
        let tracked =
            self.on(node, |node, now, diff| node.track(&owner, &request, now, 7, diff))?;
        if tracked.is_ok() {
            self.claimed(session, node);
        }
        Ok(())
    }

    fn claimed(&mut self, session: usize, node: usize) {
        let (replica, counter) = (self.nodes[node].me().clone(), self.nodes[node].own_counter());
        self.sessions[session].latest = Some(Dot { actor: replica, counter });
    }

    pub(in super::super) fn step(&mut self, step: TinyStep) -> Result<(), String> {
        let result = self.do_step(step);
        if std::env::var("SEED").is_ok() {
            println!("{step:?} {result:?}\n{}", self.brief());
        }
        result
    }

    fn do_step(&mut self, step: TinyStep) -> Result<(), String> {
        match step {
            TinyStep::Attach { session, node } => {
                let client = &mut self.sessions[session];
                client.epoch += 1;
                client.node = Some(node);
                client.known.retain(|(at, _)| *at != node);
                client.known.push((node, client.epoch));
                let epoch = client.epoch;
                self.request(session, node, epoch)
            }
            TinyStep::Stale { session, node } => {
                let known = self.sessions[session].known.iter().find(|(at, _)| *at == node);
                let Some((_, epoch)) = known.copied() else { return Ok(()) };
                let latest = self.sessions[session].latest.clone();
                self.request(session, node, epoch)?;
                // The claim of the latest attachment must win.
                self.sessions[session].latest = latest;
                Ok(())
            }
            TinyStep::Moved { session, node } => {
                let epoch = self.sessions[session].epoch;
                self.on(node, |node, now, _| node.moved(id(session), epoch, now))
            }
            TinyStep::Lingers { session, node } => {
                self.sessions[session].known.retain(|(at, _)| *at != node);
                // If the node knows the latest claim, no leave may be visible. Otherwise the linger
                // has passed, and a leave is excused.
                let knows = self.sessions[session].latest.as_ref().is_some_and(|dot| {
                    self.nodes[node].counter_of(&dot.actor).unwrap_or(u64::MAX) >= dot.counter
                });
                // A leave is also excused if the ending claim is the visible one.
                let me = self.nodes[node].me().name.clone();
                let shown = self.nodes[node].snapshot(&topic("room"));
                let shows =
                    |one: &VisiblePresence| *one.node() == me && one.session() == id(session);
                self.excused |= !knows || shown.iter().any(shows);
                self.on(node, |node, now, diff| node.ended(id(session), now, diff))?;
                // An older connection didn't know of its successor, made a higher claim, and has
                // ended. The presence may leave unless another claim follows.
                let me = self.nodes[node].me().clone();
                let holds = |version: &VersionEntry| version.replica == me && version.digest != 0;
                self.excused |= self.nodes[node].version_vector().iter().any(holds);
                Ok(())
            }
            TinyStep::Send { from, to } => {
                let me = self.nodes[from].me().clone();
                let answer = self.nodes[from].interval(&me, self.sent[from][to], 100, self.now);
                if let Answer::Interval(delta) | Answer::FullState(delta) = answer {
                    self.sent[from][to] = delta.to;
                    self.in_transit[from][to] = Some(Arc::new(delta));
                }
                Ok(())
            }
            TinyStep::Deliver { from, to } => {
                let Some(delta) = self.in_transit[from][to].clone() else { return Ok(()) };
                self.merge(from, to, Delta::clone(&delta))
            }
            TinyStep::Pull { to, from, of } => {
                let replica = self.nodes[of].me().clone();
                self.pull(to, from, &replica)
            }
            TinyStep::PullDead { to, from } => {
                for replica in self.dead.clone() {
                    self.pull(to, from, &replica)?;
                }
                Ok(())
            }
            TinyStep::PullWhole { to, from, of } => {
                let replica = self.nodes[of].me().clone();
                match self.nodes[from].full_state(&replica, self.now) {
                    Answer::FullState(delta) => self.merge(from, to, delta),
                    _ => Ok(()),
                }
            }
            TinyStep::Crash { node } => {
                self.crashes += 1;
                self.incarnations += 1;
                self.dead.push(self.nodes[node].me().clone());
                let me = replica(&name(node), self.incarnations);
                self.nodes[node] = Arc::new(Tracker::with_injected_bug(me, self.injected_bug));
                self.forgotten.retain(|(at, _)| *at != node);
                for other in (0..NODES).filter(|other| *other != node) {
                    let (old, new) =
                        (self.dead[self.dead.len() - 1].clone(), self.nodes[node].me().clone());
                    let them = self.nodes[other].me().clone();
                    self.on(other, |node, now, diff| node.replica_down(&old, now, now, diff))?;
                    self.on(other, |node, now, diff| node.replica_up(&new, now, diff))?;
                    self.on(node, |node, now, diff| node.replica_up(&them, now, diff))?;
                    self.sent[node][other] = 0;
                    self.sent[other][node] = 0;
                    self.in_transit[node][other] = None;
                    self.in_transit[other][node] = None;
                }
                // The node accepts clients when it has caught up.
                for from in (0..NODES).filter(|from| *from != node) {
                    for version in self.nodes[from].version_vector() {
                        self.pull(node, from, &version.replica)?;
                    }
                }
                for client in &mut self.sessions {
                    client.known.retain(|(at, _)| *at != node);
                    if client.node == Some(node) {
                        client.node = None;
                    }
                }
                Ok(())
            }
            TinyStep::Down { at, node } => {
                let replica = self.nodes[node].me().clone();
                self.on(at, |node, now, diff| node.replica_down(&replica, now, now, diff))
            }
            TinyStep::Up { at, node } => {
                let replica = self.nodes[node].me().clone();
                self.on(at, |node, now, diff| node.replica_up(&replica, now, diff))?;
                Ok(())
            }
            TinyStep::Forget { at } => {
                self.excused = true;
                for replica in self.dead.clone() {
                    if replica.name != self.nodes[at].me().name {
                        self.forgotten.push((at, replica.clone()));
                        self.on(at, |node, now, diff| node.forget(&replica, now, diff))?;
                    }
                }
                Ok(())
            }
            TinyStep::Reincarnate { node, forgotten_at } => self.reincarnate(node, forgotten_at),
            TinyStep::Drain { from, to } => {
                let entries = self.on(from, |node, now, _| node.hand_over(&HashMap::new(), now))?;
                let sessions: Vec<_> = entries.iter().map(|one| one.claim.session()).collect();
                self.on(to, |node, now, diff| node.adopt(entries, now, diff))?;
                for session in 0..SESSIONS {
                    // Only if the presence was handed over from the session's latest attachment.
                    if sessions.contains(&id(session)) && self.sessions[session].node == Some(from)
                    {
                        self.sessions[session].node = None;
                        self.claimed(session, to);
                        self.count(ADOPTED);
                        let epoch = self.sessions[session].epoch;
                        // The attachments to the stopping node have ended.
                        self.sessions[session]
                            .known
                            .retain(|(at, known)| *at != from && *known < epoch);
                    }
                }
                Ok(())
            }
            TinyStep::Pass => {
                let before = self.excused;
                let connected: Vec<bool> = (0..NODES).map(|at| self.sees_holder(at)).collect();
                let settled = connected.iter().all(|connected| *connected) && self.is_synced();
                self.passes += 1;
                self.now = self.now + Duration::from_millis(LINGER + 1_000);
                for (at, connected) in connected.into_iter().enumerate() {
                    // If the visible claim belongs to an attached session on a node that is up,
                    // time alone removes nothing.
                    self.excused = before || !connected;
                    self.on(at, |_, _, _| ())?;
                }
                self.excused = before || !settled;
                Ok(())
            }
        }
    }

    fn reincarnate(&mut self, node: usize, forgotten_at: Option<usize>) -> Result<(), String> {
        let old = self.nodes[node].me().clone();
        if let Some(at) = forgotten_at {
            self.excused = true;
            self.forgotten.push((at, old.clone()));
            self.on(at, |node, now, diff| node.forget(&old, now, diff))?;
        }
        self.incarnations += 1;
        let new = replica(&name(node), self.incarnations);
        let references = |tracker: &Tracker| -> Vec<Reference> {
            tracker.snapshot(&topic("room")).iter().map(VisiblePresence::reference).collect()
        };
        let before = references(&self.nodes[node]);
        self.on(node, |node, now, diff| node.reincarnate(&new, now, diff))?;
        if references(&self.nodes[node]) != before {
            return Err(format!("the new incarnation changed the list of {}", name(node)));
        }
        if self.nodes[node].own_counter() > 0 {
            self.count(if forgotten_at.is_some() { RETURNED } else { REINCARNATED });
        }
        for session in 0..SESSIONS {
            if self.sessions[session].latest.as_ref().is_some_and(|dot| dot.actor == old) {
                self.claimed(session, node);
            }
        }
        self.dead.push(old);
        for other in (0..NODES).filter(|other| *other != node) {
            self.sent[node][other] = 0;
            self.on(other, |node, now, diff| node.replica_up(&new, now, diff))?;
        }
        Ok(())
    }

    fn count(&mut self, situation: &'static str) {
        *self.met.entry(situation).or_default() += 1;
    }

    /// Whether this node shows the latest claim of a session that is attached to a node which is
    /// up. The other node must show the same claim. Otherwise another session may have taken over
    /// without this node knowing.
    fn sees_holder(&self, at: usize) -> bool {
        let shows = |at: usize| self.nodes[at].snapshot(&topic("room")).into_iter().next();
        let Some(shown) = shows(at).filter(|shown| !shown.orphaned()) else { return false };
        let holder = self.nodes.iter().position(|node| node.me().name == *shown.node());
        let same = |other: &VisiblePresence| {
            (other.node(), other.session()) == (shown.node(), shown.session())
        };
        if !holder.and_then(shows).as_ref().is_some_and(same) {
            return false;
        }
        let holds = |session: usize, client: &Client| {
            client.node.is_some_and(|node| name(node) == shown.node().as_str())
                && shown.session() == id(session)
                && client.latest.as_ref().is_some_and(|dot| {
                    self.nodes[at].counter_of(&dot.actor).is_some_and(|have| have >= dot.counter)
                })
        };
        self.sessions.iter().enumerate().any(|(session, client)| holds(session, client))
    }

    fn is_synced(&self) -> bool {
        let versions = self.nodes[0].version_vector();
        self.nodes.iter().all(|node| node.version_vector() == versions)
    }

    fn merge(&mut self, from: usize, to: usize, delta: Delta) -> Result<(), String> {
        let source = self.nodes[from].me().name.clone();
        // Gaps and forgotten replicas are rejected. The later checks find any other error.
        let is_full = matches!(delta.kind, Kind::FullState { .. });
        let merged = self.on(to, |node, now, diff| node.merge(&source, delta, now, diff))?;
        if is_full && merged.is_ok() {
            self.count(FULL_STATE);
        }
        if self.nodes[to].report().waiting > 0 {
            self.count(WAITING);
        }
        Ok(())
    }

    pub(super) fn pull(&mut self, to: usize, from: usize, of: &Replica) -> Result<(), String> {
        if of == self.nodes[to].me() {
            return Ok(());
        }
        let have = self.nodes[to].counter_of(of).unwrap_or(0);
        match self.nodes[from].interval(of, have, 100, self.now) {
            Answer::Interval(delta) | Answer::FullState(delta) => self.merge(from, to, delta),
            Answer::UpToDate | Answer::Unknown => Ok(()),
        }
    }
}
