//! Announces to the members which copy of this node's log counts.
//!
//! The keeper receives the call first. If this node dies before the others know, the keeper's copy
//! counts. Members that join later receive the call, too.

use std::collections::BTreeSet;

use futures_util::future::join_all;
use parking_lot::Mutex;
use tokio::sync::Notify;
use waxwing_base::types::{NodeName, Replica};
use waxwing_link::CallError;
use waxwing_membership::{Member, Members};
use waxwing_pubsub::history::copies::CountingCopy;

use super::super::catch_up::RETRY;
use super::super::codec::Call;
use crate::HistoryService;

/// The copy that counts, and the members that know it.
#[derive(Debug, Default)]
pub(super) struct Announcement {
    state: Mutex<Option<Announced>>,
    begun: Notify,
}

#[derive(Debug)]
struct Announced {
    counting: CountingCopy,
    heard: BTreeSet<Replica>,
}

impl Announcement {
    fn begin(&self, counting: CountingCopy, keeper: Replica) {
        *self.state.lock() = Some(Announced { counting, heard: BTreeSet::from([keeper]) });
        self.begun.notify_one();
    }

    /// The copy that counts, and the live members that do not know it.
    fn missing(&self, members: &Members) -> Option<(CountingCopy, Vec<Replica>)> {
        let state = self.state.lock();
        let Announced { counting, heard } = state.as_ref()?;
        let live = members.live_peers().map(Member::replica);
        Some((counting.clone(), live.filter(|member| !heard.contains(member)).collect()))
    }

    fn note(&self, generation: u64, member: Replica) {
        let mut state = self.state.lock();
        if let Some(announced) = state.as_mut().filter(|it| it.counting.generation == generation) {
            announced.heard.insert(member);
        }
    }
}

impl HistoryService {
    /// Whether all live members know that the copy of this generation counts. Slow members learn it
    /// later, like those that are down, if they are a minority.
    pub(super) fn is_announced(&self, generation: u64) -> bool {
        let members = self.membership.members();
        let missing = self.copier.announcement.missing(&members);
        let is_slow = |it: &Replica| members.get(&it.name).is_some_and(|it| it.network.is_slow);
        missing.is_some_and(|(counting, missing)| {
            counting.generation == generation
                && missing.iter().all(is_slow)
                && missing.len() * 2 <= members.live_peers().count()
        })
    }

    /// The keeper refuses if it does not have the copy.
    pub(super) async fn announce_to_keeper(
        &self,
        keeper: &Replica,
        generation: u64,
    ) -> Result<(), CallError> {
        let counting = CountingCopy {
            generation,
            keeper: keeper.name.as_str().into(),
            node: self.node.clone(),
        };
        let history = self.registry.history();
        let call = Call::Counts { start: history.start(), counting: counting.clone() };
        self.call_in_time(&keeper.name, &call).await?;
        // This node also answers requests for the generation.
        let _ = history.copies.lock().set_counting(history.start(), &counting, false);
        self.copier.announcement.begin(counting, keeper.clone());
        Ok(())
    }

    /// Repeats the announcement to the keeper, which answers when its store has the copy. Returns
    /// false without that answer.
    pub(crate) async fn until_keeper_has_stored(&self) -> bool {
        let counting = self.copier.announcement.state.lock().as_ref().map(|it| it.counting.clone());
        let Some(counting) = counting else { return false };
        let Ok(keeper) = NodeName::parse(&counting.keeper) else { return false };
        let call = Call::Counts { start: self.registry.history().start(), counting };
        self.call_in_time(&keeper, &call).await.is_ok()
    }

    pub(super) async fn announce_copies(&self) {
        let begun = &self.copier.announcement.begun;
        let mut members = self.membership.watch();
        loop {
            let is_known = tokio::select! {
                is_known = self.announce_copy() => is_known,
                () = begun.notified() => continue,
            };
            tokio::select! {
                () = begun.notified() => {}
                changed = members.changed() => {
                    if changed.is_err() {
                        return;
                    }
                }
                () = tokio::time::sleep(RETRY), if !is_known => {}
            }
        }
    }

    /// Returns whether all live members have answered.
    async fn announce_copy(&self) -> bool {
        let copier = &self.copier;
        let members = self.membership.members();
        let Some((counting, missing)) = copier.announcement.missing(&members) else { return true };
        let generation = counting.generation;
        let call = &Call::Counts { start: self.registry.history().start(), counting };
        let calls = missing.into_iter().map(|member| async move {
            let reply = self.call_in_time(&member.name, call).await;
            let has_heard = reply.is_ok();
            if has_heard {
                copier.announcement.note(generation, member);
                copier.appended.notify_one();
            }
            has_heard
        });
        join_all(calls).await.into_iter().all(|has_heard| has_heard)
    }
}
