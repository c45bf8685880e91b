//! Stores the members that this node remembers, so that it finds them after a restart.
//!
//! A line has a name, a peer address, a Raft id, an incarnation, and `disk` or `memory`. Version
//! 0.5.0 writes and reads only the first three. The file only helps the search, so an error is a
//! warning.

use std::io::ErrorKind;
use std::path::{Path, PathBuf};

use waxwing_base::types::{Incarnation, NodeName};
use waxwing_control::raft::store::Store;
use waxwing_control::raft::types::RaftMember;
use waxwing_membership::{RememberedMember, RememberedMembers};
use waxwing_runtime::log;

use super::background_file::BackgroundFile;

const FILE: &str = "members";

#[derive(Debug)]
pub(super) struct MembersFile {
    path: PathBuf,
    file: BackgroundFile,
}

impl MembersFile {
    pub(super) fn new(data_dir: &Path) -> Self {
        let path = data_dir.join(FILE);
        Self { file: BackgroundFile::new(path.clone()), path }
    }

    /// Returns the members of the Raft group if the file is missing, as in a directory of 0.4.0.
    #[expect(clippy::disallowed_methods, reason = "runs at the start")]
    pub(super) fn read(&self, store: &Store) -> RememberedMembers {
        let text = std::fs::read_to_string(&self.path).unwrap_or_else(|error| {
            if error.kind() != ErrorKind::NotFound {
                log::warn!(%error, path = %self.path.display(), "cannot read the former members");
            }
            let others = store.members().filter(|(id, _)| **id != store.identity().raft_id);
            let remembered = |(id, it): (&u64, &RaftMember)| {
                let (address, incarnation) = (it.address.clone(), Incarnation(it.incarnation));
                let member =
                    RememberedMember { address, raft_id: *id, incarnation, is_durable: it.durable };
                line(&it.name, &member)
            };
            others.map(remembered).collect()
        });
        let parsed = text.lines().filter_map(|line| {
            let member = parse(line);
            if member.is_none() {
                log::warn!(line, path = %self.path.display(), "skipped an invalid former member");
            }
            member
        });
        parsed.collect()
    }

    /// Writes the file if the members have changed, or if the last write has failed.
    pub(super) fn write(&self, members: &RememberedMembers) {
        self.file.set(Some(members.iter().map(|(name, it)| line(name.as_str(), it)).collect()));
    }
}

fn line(name: &str, member: &RememberedMember) -> String {
    let RememberedMember { address, raft_id, incarnation, is_durable } = member;
    let storage = if *is_durable { "disk" } else { "memory" };
    format!("{name} {address} {raft_id:016x} {incarnation} {storage}\n")
}

fn parse(line: &str) -> Option<(NodeName, RememberedMember)> {
    let mut words = line.split_whitespace();
    let (name, address) = (NodeName::parse(words.next()?).ok()?, words.next()?.to_owned());
    let raft_id = u64::from_str_radix(words.next()?, 16).ok()?;
    let incarnation = Incarnation(words.next().map_or(Ok(0), str::parse).ok()?);
    let is_durable = words.next() != Some("memory");
    Some((name, RememberedMember { address, raft_id, incarnation, is_durable }))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lines_of_both_versions_are_read() {
        for (read, written) in [
            ("b h:1 00000000000000ff", "b h:1 00000000000000ff 0 disk\n"),
            ("b h:1 00000000000000ff 7 memory", "b h:1 00000000000000ff 7 memory\n"),
        ] {
            let (name, member) = parse(read).unwrap();
            assert_eq!(line(name.as_str(), &member), written);
        }
    }
}
