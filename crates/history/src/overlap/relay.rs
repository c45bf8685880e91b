//! Passes publishes to other instances through the database, apart from those that a stored log
//! carries. `rows` numbers them, and finds the losses.

use std::collections::BTreeSet;
use std::sync::Arc;

use waxwing_base::history_rules::Keep;
use waxwing_base::types::{Namespace, SessionId, Topic};
use waxwing_membership::MemberState;
use waxwing_pubsub::Messages;
use waxwing_pubsub::history::Start;
use waxwing_store::{Changes, Section, SharedStore};

use super::codec::{self, Relayed};
use super::rows::ROW_TIME;
use crate::HistoryService;
use crate::storing::codec::{key, keys_from, parse_row_key};

impl HistoryService {
    /// Other instances have left the group's messages to this one, so their members need the gap.
    pub fn relay_group_loss(&self, namespace: &Namespace, group: &Arc<str>) {
        if self.overlap.is_on() {
            self.overlap.queue.lock().lost_groups.insert((namespace.clone(), group.clone()));
        }
    }

    /// Relays a cluster-wide publish to other instances. `served` returns the groups that receive
    /// it here.
    pub fn relay(
        &self,
        topic: &Topic,
        messages: &Messages,
        exclude: Option<SessionId>,
        keep: Option<Keep>,
        served: impl FnOnce() -> Vec<Arc<str>>,
    ) {
        let is_stored = keep.is_some_and(|keep| keep.store);
        if !self.overlap.is_on()
            || topic.namespace().as_str().starts_with('_')
            || is_stored && self.storing.is_shared()
        {
            return;
        }
        let served = served();
        self.overlap.queue.lock().push(|| Relayed {
            topic: topic.clone(),
            messages: messages.copied(),
            exclude,
            is_kept: keep.is_some(),
            served,
        });
    }

    pub(super) async fn write_relay(
        &self,
        database: &SharedStore,
        listed: &BTreeSet<Start>,
        is_last: bool,
    ) -> Result<(), String> {
        let mut writer = self.overlap.writer.lock().await;
        writer.finish_write(database).await?;
        let queue = std::mem::take(&mut *self.overlap.queue.lock());
        writer.begin_write(
            self.registry.history().start(),
            queue,
            listed,
            is_last,
            self.clock.now(),
        );
        writer.finish_write(database).await
    }

    /// Writes the last row, so that the other instances report no gap.
    pub(crate) async fn finish_relay(&self) {
        let overlap = &self.overlap;
        let listed = overlap.state.lock().listed.clone();
        if let Some((database, listed)) = overlap.database.get().zip(listed) {
            let _ = self.write_relay(database, &listed, true).await;
        }
    }

    /// Removes all rows after an overlap, once this node's peers have had the time to read them.
    pub(super) async fn clear_relay(&self, database: &SharedStore) {
        let (overlap, until) = (&self.overlap, self.clock.now() + ROW_TIME);
        while !overlap.is_on() && self.clock.now() < until {
            tokio::time::sleep(super::POLL_INTERVAL).await;
        }
        // A newer instance may have begun to write before this node has noticed it.
        let newest = Start::new(self.now_ms().saturating_sub(ROW_TIME.as_millis() as u64), 0);
        let cleared = vec![Section::Relay.all().start..key(Section::Relay, newest, 0)];
        if !overlap.is_on() {
            // If this fails, the next overlap removes them.
            let _ = database.write(Arc::new(Changes { cleared, rows: Vec::new() })).await;
        }
    }

    pub(super) async fn read_relay(
        &self,
        database: &SharedStore,
        start: Start,
    ) -> Result<(), String> {
        let (state, own) = (&self.overlap.state, self.registry.history().start());
        let Some(mut reader) = state.lock().relays.get(&start).copied() else { return Ok(()) };
        for (key, row) in database.read(keys_from(Section::Relay, start, reader.next)).await? {
            let (Ok((_, number)), Ok(row)) =
                (parse_row_key(&key), codec::parse_row(row, &self.hasher))
            else {
                continue;
            };
            let Some(follows_gap) = reader.advance(start, number, &row, own) else { continue };
            if follows_gap {
                self.report_unrelayed(start);
            }
            self.publish_relayed(start, row.publishes).await;
            for (namespace, group) in row.lost_groups {
                self.links().report_relayed_loss(namespace, group);
            }
            if row.has_loss {
                self.report_unrelayed(start);
            }
        }
        state.lock().relays.insert(start, reader);
        Ok(())
    }

    /// The first ready member publishes for the instance.
    async fn publish_relayed(&self, start: Start, publishes: Vec<Relayed>) {
        let members = self.membership.members();
        let live = members.live_peers().chain(members.me());
        let first = live.min_by_key(|it| (it.state != MemberState::Ready, &it.name));
        let is_linked = members.iter().any(|member| self.links().start_of(member) == Some(start));
        if is_linked || first.is_some_and(|member| !member.me) {
            return;
        }
        for relayed in publishes {
            self.links().publish(relayed).await;
        }
    }
}
