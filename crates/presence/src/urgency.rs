//! How soon other nodes need an operation of this node.

/// Which peers need an operation at once. The others can receive it later, together with more.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum Urgency {
    /// The peers that watch its topic.
    #[default]
    Watchers,
    /// The watching peers, and at least one peer in any case. That peer passes the operation on if
    /// this node dies. A session that moves would otherwise adopt a presence that it has untracked.
    WatchersAndCopy,
    /// All peers, because it can decide which node has a presence.
    All,
}
