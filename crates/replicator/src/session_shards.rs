//! The shards that know each session. The end of a session locks only these.
//!
//! Invariant: a bit changes only under the lock of its shard.

use foldhash::HashMap;
use parking_lot::Mutex;
use waxwing_base::shrink::shrink_map;
use waxwing_base::types::SessionId;

use super::peer::ShardSet;

/// Each stripe has a lock of its own.
const STRIPES: usize = 64;

#[derive(Debug)]
pub(super) struct SessionShards(Box<[Mutex<HashMap<SessionId, ShardSet>>]>);

impl Default for SessionShards {
    fn default() -> Self {
        Self((0..STRIPES).map(|_| Mutex::default()).collect())
    }
}

impl SessionShards {
    /// The id of a session is a hash.
    fn stripe(&self, session: SessionId) -> &Mutex<HashMap<SessionId, ShardSet>> {
        &self.0[usize::from(session.0[0]) % STRIPES]
    }

    pub(super) fn of(&self, session: SessionId) -> ShardSet {
        self.stripe(session).lock().get(&session).copied().unwrap_or(0)
    }

    pub(super) fn set(&self, session: SessionId, shard: usize, is_known: bool) {
        let mut stripe = self.stripe(session).lock();
        let shards = stripe.entry(session).or_default();
        *shards = *shards & !(1 << shard) | ShardSet::from(is_known) << shard;
        if *shards == 0 {
            stripe.remove(&session);
            shrink_map(&mut stripe);
        }
    }
}
