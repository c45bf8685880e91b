//! Reads the expected number of nodes from `cluster.expect_file`.

use std::path::Path;

use super::{Loading, read_file};
use crate::table::{self, MEMBERS_MAX};

/// Reads the number of nodes from the file.
pub fn read_expect_file(path: &Path) -> Result<usize, String> {
    let nodes = read_file(path)?.trim().parse().ok().filter(|nodes| *nodes <= MEMBERS_MAX);
    nodes.map(table::to_usize).ok_or_else(|| {
        format!("must contain only a number from 0 to {MEMBERS_MAX}; correct the file")
    })
}

impl Loading {
    pub(super) fn expect(&mut self) {
        let cluster = &mut self.config.cluster;
        let Some(path) = &cluster.expect_file else { return };
        let (origin, key) = (self.origins.of("cluster", "expect_file"), "cluster.expect_file");
        match read_expect_file(path) {
            Ok(nodes) => cluster.expect = nodes,
            Err(what) => self.faults.add(origin, key, format!("{} {what}", path.display())),
        }
    }
}
