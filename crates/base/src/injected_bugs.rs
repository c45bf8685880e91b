//! Bugs that tests inject, one per process. The simulation must detect each of them.
//!
//! Without the feature `injected-bugs`, no bug is injected and `is` is a constant. Bugs that a
//! simulated cluster is unlikely to trigger are injected into the models of single components.
//! Examples are a hello that is answered too early and a snapshot that is applied in parts.

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum InjectedBug {
    /// Messages that a gap has counted are delivered after the gap.
    DeliveryAfterGap,
    /// A gap counts one message too many.
    GapCountOffByOne,
    /// Removing the last subscription to a topic removes the interest in all topics with the same
    /// hash. Hashes are shortened, so that some topics share one.
    InterestByTopic,
    /// No bug. Hashes are shortened as for `InterestByTopic`.
    EqualHashes,
    /// No bug. The node stores a wrong digest of a peer's first interest snapshot. When the peer
    /// next sends its digest, the node requests another snapshot.
    InterestDiffers,
    /// Unacknowledged messages are dropped when the link goes down.
    WindowDroppedAtDown,
    /// Presence does not learn that a session has ended, so the session's presences stay.
    EndUnreported,
    /// Presence treats a session that has moved to another node as ended.
    MoveEnds,
    /// A restarted node lists the presences of its previous incarnation, although their clients
    /// have left.
    GhostAfterRestart,
    /// The receiver count of a publish includes a subscription that does not receive the message
    /// yet.
    CountedTooEarly,
    /// A node that has just started confirms subscriptions before the other nodes know them.
    ConfirmedTooEarly,
    /// The receivers of a message on a topic with history are chosen before it has its number.
    ReceiversBeforeNumber,
    /// A client that returns gets its missed messages before all nodes know of its subscription.
    AnswerBeforeInterest,
    /// Nodes ignore the stamps of other nodes, so their wall clocks order messages.
    WallClocksDecide,
    /// A node that receives the copy of an ended start counts the start's age from that moment.
    EndOfStartForgotten,
    /// Each log keeps its latest value of a topic, although another log has a later one.
    SupersededValueStays,
    /// A new subscriber receives an earlier value if the latest one is deleted.
    DeletionUncoversValue,
    /// A copy of a log that misses messages counts as complete.
    CopyWithHole,
    /// A node without a copy of the Raft state serves clients when it has tried to connect.
    OpenWithoutRules,
    /// A draining voter loses its vote, although no other member can take it.
    VoteLostAtRestart,
    /// Peers without a watcher never receive the changes of presences that were postponed.
    PostponedForever,
    /// Gossip stays quiet although a member is no longer heard.
    GossipStaysQuiet,
    /// Two nodes that can't reach each other use no relay.
    NoRelay,
    /// Links carry no gossip while UDP fails.
    GossipNeedsUdp,
    /// A member that no peer can reach stays live while its datagrams arrive.
    UnreachableStaysLive,
    /// An append of Raft is given up after openraft's own time limit.
    AppendsTimeOut,
    /// No member counts as slow.
    WaitsForSlowPeer,
    /// A page's join is answered before the other nodes know its session.
    JoinBeforeSession,
    /// Two nodes that open a session at the same time both keep it.
    SessionStaysShared,
    /// A summary replaces a read although the log has grown since.
    StaleSummary,
    /// Peers never learn that the subscriptions of a page have ended.
    ClosedPageKeepsInterest,
    /// The last node of a session receives the adoption of its presences late.
    AdoptionPostponed,
    /// A publish is answered as stored before the store has synced it.
    StoredBeforeSync,
    /// A node delivers the repeat of a message that another node has published.
    KeyStaysAtOrigin,
    /// A node forgets the keys of stored messages when it restarts.
    KeysNotStored,
    /// A read of history returns a message and its repeat.
    ReadsKeepRepeats,
    /// Positions lack the keys of messages that a kill can still lose.
    NoReceipts,
    /// A node that was stopped during a deletion restores the deleted messages.
    MissedDeletionIgnored,
    /// A restored log also answers for topics that were not stored.
    UnstoredTopicRecovered,
    /// A member that leaves its group in order loses the messages that wait for it.
    LeavingMemberDropsBacklog,
    /// A group receives no gap when one of its members disconnects.
    LostMemberWithoutGap,
    /// A group receives no gap when one of its members disconnects during its drain.
    DrainWithoutGap,
}

impl InjectedBug {
    pub const ALL: [Self; 42] = [
        Self::DeliveryAfterGap,
        Self::GapCountOffByOne,
        Self::InterestByTopic,
        Self::EqualHashes,
        Self::InterestDiffers,
        Self::WindowDroppedAtDown,
        Self::EndUnreported,
        Self::MoveEnds,
        Self::GhostAfterRestart,
        Self::CountedTooEarly,
        Self::ConfirmedTooEarly,
        Self::ReceiversBeforeNumber,
        Self::AnswerBeforeInterest,
        Self::WallClocksDecide,
        Self::EndOfStartForgotten,
        Self::SupersededValueStays,
        Self::DeletionUncoversValue,
        Self::CopyWithHole,
        Self::OpenWithoutRules,
        Self::VoteLostAtRestart,
        Self::PostponedForever,
        Self::GossipStaysQuiet,
        Self::NoRelay,
        Self::GossipNeedsUdp,
        Self::UnreachableStaysLive,
        Self::AppendsTimeOut,
        Self::WaitsForSlowPeer,
        Self::JoinBeforeSession,
        Self::SessionStaysShared,
        Self::StaleSummary,
        Self::ClosedPageKeepsInterest,
        Self::AdoptionPostponed,
        Self::StoredBeforeSync,
        Self::KeyStaysAtOrigin,
        Self::KeysNotStored,
        Self::ReadsKeepRepeats,
        Self::NoReceipts,
        Self::MissedDeletionIgnored,
        Self::UnstoredTopicRecovered,
        Self::LeavingMemberDropsBacklog,
        Self::LostMemberWithoutGap,
        Self::DrainWithoutGap,
    ];

    /// Name of the bug on a command line.
    pub const fn name(self) -> &'static str {
        match self {
            Self::DeliveryAfterGap => "delivery-after-gap",
            Self::GapCountOffByOne => "gap-count-off-by-one",
            Self::InterestByTopic => "interest-by-topic",
            Self::EqualHashes => "equal-hashes",
            Self::InterestDiffers => "interest-differs",
            Self::WindowDroppedAtDown => "window-dropped-at-down",
            Self::EndUnreported => "end-unreported",
            Self::MoveEnds => "move-ends",
            Self::GhostAfterRestart => "ghost-after-restart",
            Self::CountedTooEarly => "counted-too-early",
            Self::ConfirmedTooEarly => "confirmed-too-early",
            Self::ReceiversBeforeNumber => "receivers-before-number",
            Self::AnswerBeforeInterest => "answer-before-interest",
            Self::WallClocksDecide => "wall-clocks-decide",
            Self::EndOfStartForgotten => "end-of-start-forgotten",
            Self::SupersededValueStays => "superseded-value-stays",
            Self::DeletionUncoversValue => "deletion-uncovers-value",
            Self::CopyWithHole => "copy-with-hole",
            Self::OpenWithoutRules => "open-without-rules",
            Self::VoteLostAtRestart => "vote-lost-at-restart",
            Self::PostponedForever => "postponed-forever",
            Self::GossipStaysQuiet => "gossip-stays-quiet",
            Self::NoRelay => "no-relay",
            Self::GossipNeedsUdp => "gossip-needs-udp",
            Self::UnreachableStaysLive => "unreachable-stays-live",
            Self::AppendsTimeOut => "appends-time-out",
            Self::WaitsForSlowPeer => "waits-for-slow-peer",
            Self::JoinBeforeSession => "join-before-session",
            Self::SessionStaysShared => "session-stays-shared",
            Self::StaleSummary => "stale-summary",
            Self::ClosedPageKeepsInterest => "closed-page-keeps-interest",
            Self::AdoptionPostponed => "adoption-postponed",
            Self::StoredBeforeSync => "stored-before-sync",
            Self::KeyStaysAtOrigin => "key-stays-at-origin",
            Self::KeysNotStored => "keys-not-stored",
            Self::ReadsKeepRepeats => "reads-keep-repeats",
            Self::NoReceipts => "no-receipts",
            Self::MissedDeletionIgnored => "missed-deletion-ignored",
            Self::UnstoredTopicRecovered => "unstored-topic-recovered",
            Self::LeavingMemberDropsBacklog => "leaving-member-drops-backlog",
            Self::LostMemberWithoutGap => "lost-member-without-gap",
            Self::DrainWithoutGap => "drain-without-gap",
        }
    }
}

#[cfg(feature = "injected-bugs")]
static INJECTED: std::sync::atomic::AtomicU8 = std::sync::atomic::AtomicU8::new(0);

/// Selects the bug to inject. Call it before the first node of the process starts.
#[cfg(feature = "injected-bugs")]
pub fn inject(bug: InjectedBug) {
    INJECTED.store(bug as u8 + 1, std::sync::atomic::Ordering::Relaxed);
}

#[cfg(feature = "injected-bugs")]
pub fn is(bug: InjectedBug) -> bool {
    INJECTED.load(std::sync::atomic::Ordering::Relaxed) == bug as u8 + 1
}

#[cfg(not(feature = "injected-bugs"))]
pub const fn is(_: InjectedBug) -> bool {
    false
}

#[cfg(feature = "injected-bugs")]
static SIMULATED: std::sync::atomic::AtomicBool = std::sync::atomic::AtomicBool::new(false);

/// Makes all nodes of this process write files on the thread that runs them, so that a seed repeats
/// exactly. Call it before the first node starts.
#[cfg(feature = "injected-bugs")]
pub fn simulate() {
    SIMULATED.store(true, std::sync::atomic::Ordering::Relaxed);
}

#[cfg(feature = "injected-bugs")]
pub fn is_simulated() -> bool {
    SIMULATED.load(std::sync::atomic::Ordering::Relaxed)
}

#[cfg(not(feature = "injected-bugs"))]
pub const fn is_simulated() -> bool {
    false
}
