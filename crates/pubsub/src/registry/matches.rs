//! Copies for mailboxes that get one for each matching subscription.
//!
//! If several subscriptions of a mailbox match, their copies share one entry. So no other message
//! comes between the copies of a message, even if a batch has several messages.

use std::collections::HashMap;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use foldhash::fast::RandomState;
use smallvec::SmallVec;
use waxwing_base::types::{Pattern, Time};

use super::push::is_excluded;
use super::{Delivery, Registry};
use crate::subscribers::{PatternSubscribers, Subscribers};
use crate::{Batch, Mailbox, PatternRun};

/// A pattern that matches the topic, and its subscribers.
pub(super) type Matching<'a> = (&'a Pattern, &'a PatternSubscribers);

/// Whether a mailbox subscribes to the topic itself, and the positions of its matching patterns.
type Subscriptions = (bool, SmallVec<usize, 4>);

impl Registry {
    /// Pushes a copy for each matching pattern to the mailboxes that want one. If such a mailbox
    /// also subscribes to the topic itself, it gets that copy here too. Returns the sorted ids of
    /// these mailboxes.
    pub(super) fn push_matches(
        &self,
        batch: &Arc<Batch>,
        matching: &[Matching<'_>],
        direct: &Subscribers,
        now: Time,
        delivery: &mut Delivery,
    ) -> Vec<u64> {
        let before = delivery.mailboxes;
        let served = self.push_copies(batch, matching, direct, now, delivery);
        self.meters.count_delivered(batch, delivery.mailboxes - before);
        let messages = (delivery.mailboxes - before) * u64::from(batch.count());
        let [all, for_each_match, ..] = self.delivered.of_thread();
        all.fetch_add(messages, Ordering::Relaxed);
        for_each_match.fetch_add(messages, Ordering::Relaxed);
        served
    }

    fn push_copies(
        &self,
        batch: &Arc<Batch>,
        matching: &[Matching<'_>],
        direct: &Subscribers,
        now: Time,
        delivery: &mut Delivery,
    ) -> Vec<u64> {
        let new_run = |by_name, patterns: &[usize]| {
            let patterns = patterns.iter().map(|&at| matching[at].0.clone());
            Arc::new(PatternRun::new(batch.clone(), by_name, patterns))
        };
        let is_direct =
            |mailbox: &Mailbox| mailbox.has_topics() && direct.position(mailbox.id()).is_some();
        let runs: SmallVec<Arc<PatternRun>, 4> =
            (0..matching.len()).map(|at| new_run(false, &[at])).collect();
        let mut matches = Vec::new();
        for (at, (_, subscribers)) in matching.iter().enumerate() {
            for mailbox in subscribers.as_slice().iter().filter(|one| one.wants_each_match()) {
                if matching.len() == 1 && !is_direct(mailbox) {
                    self.push_match(&runs[0], mailbox, now, delivery);
                } else if let Some(since) = subscribers.since(mailbox.id()) {
                    matches.push((mailbox.id(), since, at, mailbox));
                }
            }
        }
        let mut served = Vec::new();
        if matches.is_empty() {
            return served;
        }
        matches.sort_unstable_by_key(|&(id, since, ..)| (id, since));
        let mut joined: HashMap<Subscriptions, Arc<PatternRun>, RandomState> = HashMap::default();
        for of_one in matches.chunk_by(|one, next| one.0 == next.0) {
            let (id, _, at, mailbox) = of_one[0];
            let by_name = is_direct(mailbox);
            if by_name {
                served.push(id);
            }
            if of_one.len() == 1 && !by_name {
                self.push_match(&runs[at], mailbox, now, delivery);
                continue;
            }
            let subscriptions = (by_name, of_one.iter().map(|one| one.2).collect());
            let run = joined
                .entry(subscriptions)
                .or_insert_with_key(|(by_name, patterns)| new_run(*by_name, patterns));
            let before = delivery.mailboxes;
            self.push_match(run, mailbox, now, delivery);
            delivery.mailboxes += (delivery.mailboxes - before) * (run.copies() - 1);
        }
        served
    }

    fn push_match(
        &self,
        run: &Arc<PatternRun>,
        mailbox: &Arc<Mailbox>,
        now: Time,
        delivery: &mut Delivery,
    ) {
        if !is_excluded(run.batch(), mailbox) {
            let pushed = mailbox.push_match(run, now);
            self.record(pushed, run.batch(), mailbox, delivery);
        }
    }
}
