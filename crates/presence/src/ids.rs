//! Ids of the values in a tracker. An id is the value's place in a `Slab`. It means nothing to
//! other trackers, and a new value may get the id of a removed one.

/// An id that takes four bytes.
pub(super) trait Id: Copy {
    /// No value has this id. It ends a linked list.
    const NONE: Self;

    fn new(number: u32) -> Self;

    fn index(self) -> usize;
}

macro_rules! ids {
    ($($(#[$doc:meta])+ $name:ident;)+) => {$(
        $(#[$doc])+
        #[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
        pub(super) struct $name(u32);

        impl Id for $name {
            const NONE: Self = Self(u32::MAX);

            #[inline]
            fn new(number: u32) -> Self {
                Self(number)
            }

            #[inline]
            fn index(self) -> usize {
                self.0 as usize
            }
        }
    )+};
}

ids! {
    /// A replica in `Replicas`.
    ReplicaId;
    /// A claim in `Set::slots`.
    SlotId;
    /// A (topic, key, id) in `Set::presences`.
    PresenceId;
    /// A topic in `Set::topic_entries`.
    TopicId;
}
