//! Keeps stored messages through a start with a wrong clock, or without rules. A row on the disk
//! says when the node last ran, and whether it had a file with rules. A database has its own clock
//! instead, and the downtime is the time by which the node's clock is ahead of that.
//!
//! Invariant: a wrong clock evicts no message for an hour, and missing rules evict none that is
//! younger than a day. Limits of size still apply.

use std::sync::Arc;
use std::time::Duration;

use waxwing_base::history_rules::{Keep, StoredTopics};
use waxwing_base::types::Time;
use waxwing_pubsub::history::log::{CLOCK_JUMP, Downtime};
use waxwing_pubsub::history::{Log, Stamp};
use waxwing_runtime::log;
use waxwing_store::{Key, Section, SharedStore};

use super::Storing;
use super::codec::Moment;
use crate::HistoryService;
use crate::codec::millis;
use crate::wall_clock::DOUBT_TIME;

/// How often a node writes the row. A restart must not look like a jump of the clock.
pub(super) const ROW_INTERVAL: Duration = Duration::from_secs(CLOCK_JUMP.as_secs() / 2);

/// How this start differs from the last one.
#[derive(Debug, Default)]
pub(super) struct LastRun {
    doubt: Option<ClockDoubt>,
    downtime: Downtime,
    /// The wall clock's time at `Time::ZERO`, from the last call of `follow_clock`.
    epoch_ms: Option<u64>,
    /// Whether the stored logs were written without a file of rules.
    may_lack_file: bool,
    has_file: bool,
    /// The stored topics of restored logs, if this start lacks its rules, and for how long.
    spared: Option<(Arc<StoredTopics>, Time)>,
}

/// A start whose clock is far ahead of the row, after a long stop or by mistake.
#[derive(Debug, Clone, Copy)]
struct ClockDoubt {
    /// When the node last ran, in milliseconds since 1970.
    last_ms: u64,
    began: Moment,
}

impl ClockDoubt {
    fn of(last_ms: u64, at: Moment) -> Option<Self> {
        (at.unix_ms > last_ms + millis(CLOCK_JUMP)).then_some(Self { last_ms, began: at })
    }

    /// The downtime that the clock shows. A jump ahead adds nothing. `None` once it is trusted.
    fn downtime(self, at: Moment) -> Option<Duration> {
        let began_ms = at.unix_ms_of(self.began.now).min(self.began.unix_ms);
        let length = Duration::from_millis(began_ms.saturating_sub(self.last_ms));
        (at.now < self.began.now + DOUBT_TIME).then_some(length)
    }
}

impl LastRun {
    fn downtime(&mut self, at: Moment) -> Downtime {
        let length = self.doubt.and_then(|doubt| doubt.downtime(at));
        let is_in_doubt = length.is_some_and(|length| length > CLOCK_JUMP);
        let length = length.unwrap_or(self.downtime.length);
        self.downtime = Downtime { length, is_in_doubt, at: at.now };
        self.downtime
    }
}

impl Storing {
    /// The topics that restored logs keep in the store, if those are not the ones of the rules.
    pub(crate) fn spared_topics(&self, now: Time) -> Option<Arc<StoredTopics>> {
        let spared = self.last_run.lock().spared.clone();
        spared.filter(|(_, until)| now < *until).map(|(topics, _)| topics)
    }
}

impl HistoryService {
    pub(super) async fn read_last_run(&self, store: &SharedStore) -> Result<(), String> {
        if let Some(store_ms) = store.clock_ms().await? {
            self.storing.last_run.lock().doubt = ClockDoubt::of(store_ms, self.moment());
            return Ok(());
        }
        let rows = store.read(Section::LastRun.all()).await?;
        if let Some((last_ms, flags)) = rows.first().and_then(|(_, it)| it.split_first_chunk()) {
            let (last_ms, at) = (u64::from_be_bytes(*last_ms), self.moment());
            if last_ms > at.unix_ms + millis(CLOCK_JUMP) {
                // With a clock that is behind, new values would not replace those of other nodes.
                self.registry.history().stamps.observe(Stamp::at(last_ms + millis(ROW_INTERVAL)));
            }
            let mut last_run = self.storing.last_run.lock();
            last_run.doubt = ClockDoubt::of(last_ms, at);
            last_run.may_lack_file = flags.first() == Some(&1);
        }
        Ok(())
    }

    /// The next start inherits a doubt, and the time without rules.
    pub(super) fn last_run_row(&self) -> (Key, Option<Vec<u8>>) {
        let is_sparing = self.storing.spared_topics(self.clock.now()).is_some();
        let flag = u8::from(!self.storing.last_run.lock().has_file && !is_sparing);
        let row = [&self.trusted_ms().to_be_bytes()[..], &[flag]].concat();
        (Section::LastRun.key(&[]), Some(row))
    }

    /// The time in milliseconds since 1970, without a downtime that is in doubt.
    pub(super) fn trusted_ms(&self) -> u64 {
        let Downtime { length, is_in_doubt, .. } = self.downtime();
        self.now_ms().saturating_sub(if is_in_doubt { millis(length) } else { 0 })
    }

    pub(super) fn downtime(&self) -> Downtime {
        self.storing.last_run.lock().downtime(self.moment())
    }

    /// Lets the logs follow the wall clock, which may have jumped.
    pub(crate) fn follow_clock(&self) {
        self.follow_host_clock();
        let (history, epoch_ms) = (self.registry.history(), self.moment().unix_ms_of(Time::ZERO));
        let downtime = self.downtime();
        let former = self.storing.last_run.lock().epoch_ms.replace(epoch_ms);
        history.each_log(|log| log.follow_clock(epoch_ms, downtime));
        history.copies.lock().set_downtime(downtime);
        // If the new time is wrong, the new rows only delay evictions.
        if former.is_some_and(|former| epoch_ms > former + millis(CLOCK_JUMP)) {
            history.each_log(Log::rewrite_rows);
        }
    }

    /// Call this before `begin_storing` if the node has an application's file or an access file.
    pub fn note_rules_file(&self) {
        self.storing.last_run.lock().has_file = true;
    }

    /// Spares the restored logs if this start has no rules, and lacks the file of the last one.
    pub(super) fn spare_without_rules(&self) {
        let has_rules = !self.storing.rules.lock().0.is_empty();
        let has_logs = self.registry.history().copies.lock().has_restored();
        let mut last_run = self.storing.last_run.lock();
        if has_logs && !has_rules && !last_run.has_file && !last_run.may_lack_file {
            log::warn!(
                "this node has stored history, but no rules; it serves none of it, and deletes it \
                 within a day; to keep it, start the node with --app-file or --access-file"
            );
            let until = self.clock.now() + Keep::MAX.age;
            last_run.spared = Some((Arc::new(StoredTopics::all()), until));
        }
    }
}
