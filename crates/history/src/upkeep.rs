//! Regular work on the logs: limits, ages, markers and marks.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use parking_lot::Mutex;
use waxwing_base::history_rules::{HistoryRules, Keep};
use waxwing_membership::MemberState;
use waxwing_pubsub::history::Since;
use waxwing_pubsub::history::budget::Budget;
use waxwing_pubsub::history::copies::OMITTED_AFTER;
use waxwing_pubsub::history::log::LogLimits;
use waxwing_pubsub::registry::{Periods, STRIPES};
use waxwing_runtime::supervise::YieldBudget;

use super::codec::ago;
use crate::HistoryService;

pub(super) const UPKEEP_INTERVAL: Duration = Duration::from_secs(1);
/// How often this node looks for ends of logs, unless all members are ready and no end is unread.
const ENDS_INTERVAL: Duration = Duration::from_millis(100);
/// How often this node applies the budget while the logs use half of it.
const TRIM_INTERVAL: Duration = Duration::from_millis(100);
/// Some publishes follow the former rules for this time after a change, in milliseconds.
const FORMER_RULES_MS: u64 = 2_000;

/// A node remembers one key for so many bytes of `limits.history`.
const HISTORY_BYTES_PER_KEY: usize = 512;

/// Since when this node has the same rules, in milliseconds since 1970.
#[derive(Debug, Default)]
pub(super) struct RulesAge(Mutex<Option<(Arc<HistoryRules>, u64)>>);

impl RulesAge {
    fn note(&self, rules: &Arc<HistoryRules>, now_ms: u64) {
        let mut noted = self.0.lock();
        if !noted.as_ref().is_some_and(|(known, _)| Arc::ptr_eq(known, rules)) {
            *noted = Some((rules.clone(), now_ms + FORMER_RULES_MS));
        }
    }

    /// Whether all messages that a client wants were published under these rules. Only known for a
    /// client that wants messages since a time.
    pub(super) fn covers(&self, rules: &Arc<HistoryRules>, since: &Since) -> bool {
        let Since::Time(ms) = since else { return false };
        let noted = self.0.lock();
        noted.as_ref().is_some_and(|(known, from)| Arc::ptr_eq(known, rules) && ms >= from)
    }
}

impl HistoryService {
    /// Never returns. Each second, while a topic has history:
    ///
    /// - gives the logs their limits, and removes what is too old;
    /// - calls `RuleLog::tick` and `Acks::prune`;
    /// - announces the values of topics with `latest`;
    /// - requests markers from the peers (`sync`), so that positions stay fresh;
    /// - finishes the passes of the logs;
    /// - sends the marks that are due;
    /// - forgets starts that ended long ago.
    ///
    /// Also reads the ends of lost nodes (`read_ends`) and meets the peers (`follow_peers`), at
    /// once when members change.
    pub(super) async fn maintain(self: Arc<Self>) {
        // Each of these futures may wait for other nodes, and must not delay the others.
        tokio::join!(
            self.tend_logs(),
            self.follow_latest(),
            self.request_positions(),
            self.follow_ends(),
            self.follow_peers(),
            self.list_used_topics()
        );
    }

    /// Sets how much memory the logs may take with their indexes.
    pub fn set_memory_limit(&self, bytes: u64) {
        self.memory_limit.store(bytes, Ordering::Relaxed);
    }

    async fn tend_logs(&self) {
        let history = self.registry.history();
        let (mut ticks, mut second) = (self.clock.ticks(UPKEEP_INTERVAL), 0);
        // The rules of the last two ticks, the older ones first.
        let mut former = [(); 2].map(|()| Arc::<HistoryRules>::default());
        loop {
            tokio::select! {
                biased;
                _ = ticks.tick() => {}
                () = tokio::time::sleep(TRIM_INTERVAL), if self.is_half_full() => {
                    self.trim_logs().await;
                    continue;
                }
            }
            self.follow_host_clock();
            if self.registry.has_keys() {
                let limit = self.limits.get().history / HISTORY_BYTES_PER_KEY;
                self.registry.keys().expire(limit, self.now_ms());
                self.learned_keys.expire(self.now_ms());
            }
            if !history.is_on() {
                continue;
            }
            let next = self.registry.next_number();
            let rules = {
                let mut rules = history.rules.write();
                rules.tick(next);
                rules.now().clone()
            };
            self.rules_age.note(&rules, self.now_ms());
            // Messages that were on their way into a log at a change still have the former rule.
            self.apply_rules(&former[0]);
            if !Arc::ptr_eq(&former[1], &rules) {
                self.registry.note_rules(rules.differences(&former[1]).as_deref());
            }
            former = [former[1].clone(), rules.clone()];
            history.progress.lock().set_ages(rules.clone(), self.clock.now());
            history.acks.prune();
            self.finish_passes().await;
            // Without rules of its own, this node can still have copies.
            let longest = rules.longest_age().unwrap_or(Keep::DEFAULT.age);
            let is_sparing = self.storing.spared_topics(self.clock.now()).is_some();
            self.expire_logs(if is_sparing { Keep::MAX.age } else { longest }).await;
            if self.subscribers.needs_marks.swap(false, Ordering::Relaxed) {
                self.push_marks((0..STRIPES).map(|stripe| (stripe, Periods::ALL))).await;
            }
            self.push_marks(self.registry.due_marks(second)).await;
            second += 1;
        }
    }

    pub(super) fn log_limits(&self) -> LogLimits {
        let (limits, memory) = (self.limits.get(), self.memory_limit.load(Ordering::Relaxed));
        LogLimits {
            bytes: limits.history as u64,
            namespace_bytes: limits.namespace_history as u64,
            memory,
            age: self.registry.history().rules.read().now().longest_age().unwrap_or(Keep::MAX.age),
        }
    }

    fn is_half_full(&self) -> bool {
        let (history, limits) = (self.registry.history(), self.log_limits());
        history.is_on() && {
            let own = history.own.lock().report();
            let (_, copies) = history.copies.lock().report();
            own.bytes + copies.bytes > limits.bytes / 2
                || own.memory + copies.memory > limits.memory / 2
        }
    }

    /// Locks all logs, with the current limits and members.
    pub(super) fn with_budget<T>(&self, act: impl FnOnce(Budget<'_>) -> T) -> T {
        let (history, limits) = (self.registry.history(), self.log_limits());
        self.promote_spare_copies();
        let (mut own, mut copies) = (history.own.lock(), history.copies.lock());
        own.set_limits(limits);
        copies.set_limits(limits);
        act(Budget { node: &self.node, own: &mut own, copies: &mut copies })
    }

    async fn trim_logs(&self) {
        // Publishes need the locks in between.
        while self.with_budget(|mut budget| budget.trim()) {
            tokio::task::yield_now().await;
        }
    }

    pub(super) async fn expire_logs(&self, longest: Duration) {
        let (history, now) = (self.registry.history(), self.clock.now());
        self.follow_clock();
        self.trim_logs().await;
        while history.own.lock().expire(now) {
            tokio::task::yield_now().await;
        }
        let awaited = self.disk_nodes_without(|state| state == MemberState::Ready);
        let may_return = |node: &str| awaited.iter().any(|it| it.as_str() == node);
        while history.copies.lock().expire(longest, now, &may_return) {
            tokio::task::yield_now().await;
        }
        history.progress.lock().forget_ended(ago(now, longest + OMITTED_AFTER));
    }

    async fn push_marks(&self, stripes: impl IntoIterator<Item = (usize, Periods)>) {
        // With very many topics, other tasks need the thread in between.
        let mut budget = YieldBudget::new(self.clock);
        for (stripe, due) in stripes {
            let now = self.clock.now();
            budget.next(async { self.registry.push_marks(stripe, due, &self.origin, now) }).await;
        }
    }

    /// Returns when all logs have followed their deletions and rules. Several tasks can call it.
    pub(super) async fn finish_passes(&self) {
        while self.registry.history().continue_passes() {
            tokio::task::yield_now().await;
        }
        self.note_new_latest();
    }

    async fn follow_latest(&self) {
        let mut ticks = self.clock.ticks(UPKEEP_INTERVAL);
        loop {
            ticks.tick().await;
            self.announce_latest().await;
        }
    }

    async fn request_positions(&self) {
        let mut ticks = self.clock.ticks(UPKEEP_INTERVAL);
        loop {
            ticks.tick().await;
            if self.registry.history().is_on() {
                self.links().sync().await;
            }
        }
    }

    async fn follow_ends(&self) {
        let mut members = self.membership.watch();
        loop {
            let mut pause = UPKEEP_INTERVAL;
            if self.registry.history().is_on() {
                drop(self.absences());
                self.note_returns();
                self.learn_ended_starts().await;
                self.read_ends().await;
                if self.may_have_ends() {
                    pause = ENDS_INTERVAL;
                }
            }
            tokio::select! {
                changed = members.changed() => {
                    if changed.is_err() {
                        return;
                    }
                }
                // The pause collects the doubts of one break.
                () = async {
                    self.subscribers.has_doubt.notified().await;
                    self.clock.next_tick(ENDS_INTERVAL).await;
                } => {}
                () = self.clock.next_tick(pause) => {}
            }
        }
    }

    /// Whether an end is unread, or may become so without a change of the members or `note_doubt`.
    fn may_have_ends(&self) -> bool {
        let (members, live) = (self.membership.members(), self.live_origins());
        members.iter().any(|member| member.state != MemberState::Ready)
            || members.live_peers().any(|member| self.links().start_of(member).is_none())
            || !self.registry.history().progress.lock().unread_ends(&live).is_empty()
    }

    /// Call this when `Progress` may have another unread end.
    pub fn note_doubt(&self) {
        self.subscribers.has_doubt.notify_one();
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use waxwing_base::history_rules::HistoryRules;
    use waxwing_pubsub::history::Since;

    use super::{FORMER_RULES_MS, RulesAge};

    #[test]
    fn rules_cover_times_after_their_change() {
        let [first, second] = [(); 2].map(|()| Arc::new(HistoryRules::default()));
        let age = RulesAge::default();
        assert!(!age.covers(&first, &Since::Time(u64::MAX)), "not noted yet");
        age.note(&first, 1_000);
        age.note(&first, 9_000);
        let from = 1_000 + FORMER_RULES_MS;
        assert!(age.covers(&first, &Since::Time(from)));
        assert!(!age.covers(&first, &Since::Time(from - 1)));
        assert!(!age.covers(&first, &Since::Last(1)));
        age.note(&second, 9_000);
        assert!(!age.covers(&first, &Since::Time(9_500)));
        assert!(!age.covers(&second, &Since::Time(9_500)));
    }
}
