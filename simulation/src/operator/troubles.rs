//! The operator's steps in which a node has an outdated or a copied Raft state.

use std::fs;
use std::time::Duration;

use super::{NODES, Node, Simulation};

/// A confirmation expires after 5 s, and gossip then reports that.
const STALE_WITHIN: Duration = Duration::from_secs(7);

impl Simulation {
    /// Lets a disk hang. The cluster may converge only until the node's copy expires, and the node
    /// must report a problem. Then the disk continues, or the operator restarts the node.
    pub(super) fn hang_disk(&mut self, at: usize) -> turmoil::Result {
        let node = self.nodes[at];
        let file = self.cluster.disks.create(&node.disk.to_string())?.join("control.hangs");
        fs::write(&file, "")?;
        let until = self.cluster.sim.elapsed() + self.rng.ms(2_000..20_000);
        while self.cluster.sim.elapsed() < until {
            self.cluster.run_for(self.rng.ms(100..900))?;
            let asked = self.rng.below(NODES);
            if self.ask(asked, async |node| node.status().report().cluster.converged)? {
                self.expect_keys_refused(STALE_WITHIN)?;
            }
        }
        if self.rng.one_in(2) {
            self.until(at, "a node reports its disk", |node| {
                let problems = node.status().report().problems;
                let is_reported = problems.iter().any(|it| it.code == "control_lagging");
                is_reported.then_some(()).ok_or_else(|| format!("{problems:?}"))
            })?;
        }
        let is_killed = self.rng.one_in(3);
        if is_killed {
            self.cluster.kill(node.host);
        }
        fs::remove_file(file)?;
        self.cluster.run_for(STALE_WITHIN)?;
        if is_killed { self.start(at) } else { Ok(()) }
    }

    /// Stops one of four nodes, replaces two of the others, and starts it again with its disk.
    pub(super) fn return_late(&mut self, at: usize) -> turmoil::Result {
        self.away = Some(self.replace(at)?);
        let stays = self.rng.below(NODES);
        for other in (0..NODES).filter(|other| *other != stays) {
            self.until_converged()?;
            self.replace(other)?;
        }
        self.until_converged()?;
        self.nodes.extend(self.away.take());
        self.start(NODES)?;
        let leaves = self.rng.below(NODES);
        self.shrink(leaves).map(drop)
    }

    /// Starts a node without seeds on a copy of a running node's disk. It must stay alone, also
    /// while its original is down, until the operator joins it.
    pub(super) fn copy_disk(&mut self, original: Node, copy: Node) -> turmoil::Result {
        let [from, to] = [original, copy].map(|it| self.cluster.disks.create(&it.disk.to_string()));
        let to = to?;
        // The node stores its members once a second.
        self.cluster.run_for(self.rng.ms(0..2_000))?;
        for file in fs::read_dir(from?)? {
            let file = file?;
            fs::copy(file.path(), to.join(file.file_name()))?;
        }
        self.nodes.push(copy);
        self.start_with(NODES, false)?;
        self.cluster.run_for(self.rng.ms(14_000..20_000))?;
        if self.rng.one_in(2) {
            self.cluster.kill(original.host);
            self.cluster.run_for(self.rng.ms(100..8_000))?;
            let at = self.nodes.iter().position(|it| it.host == original.host).unwrap_or_default();
            let copy = self.nodes.split_off(NODES);
            self.start(at)?;
            self.until_converged()?;
            self.nodes.extend(copy);
        }
        let members = self.ask(NODES, async |node| node.membership().members().iter().count())?;
        if members > 1 {
            return Err("a copy has joined the cluster by itself".into());
        }
        if self.rng.one_in(2) {
            self.nodes.pop();
            self.cluster.kill(copy.host);
            return Ok(());
        }
        let member = self.nodes[self.rng.below(NODES)];
        let seeds = vec![self.address(member)];
        self.ask(NODES, async move |node| node.commands().join(seeds).await)??;
        let leaves = self.rng.below(NODES);
        self.shrink(leaves).map(drop)
    }
}
