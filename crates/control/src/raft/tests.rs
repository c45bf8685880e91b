//! Raft groups whose members run in one process.

mod groups;
mod links;
mod nodes;
mod older_disks;
mod voters;
