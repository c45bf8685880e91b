//! Passes over the mailboxes of this node's attachments. None locks the list for more than a slice.

use std::cmp::Reverse;
use std::sync::Arc;
use std::time::Duration;

use waxwing_base::slices::SLICE;
use waxwing_base::types::SessionId;
use waxwing_pubsub::Mailbox;
use waxwing_pubsub::mailbox::{MailboxReport, Selection};
use waxwing_runtime::supervise::blocking_if_large;

use super::{Router, RouterHandle};

/// The maximum length of `RouterHandle::slow_mailboxes`. It is larger than what operators see, so
/// that a namespace with many slow clients seldom hides those of others.
const SLOW_MAX: usize = 100;

/// A mailbox that was over half full.
#[derive(Debug, Clone)]
pub struct SlowMailbox {
    pub session: SessionId,
    pub mailbox: MailboxReport,
}

/// The result of a visit to the active mailboxes.
#[derive(Debug, Default)]
pub(super) struct MailboxSurvey {
    pub(super) bytes: u64,
    /// Number of mailboxes that are over half full.
    pub(super) slow: u64,
    fullest: Vec<SlowMailbox>,
    /// The sessions of closed mailboxes.
    closed: Vec<SessionId>,
}

impl MailboxSurvey {
    fn add_slow(&mut self, slow: SlowMailbox) {
        self.fullest.push(slow);
        if self.fullest.len() >= 2 * SLOW_MAX {
            self.keep_fullest();
        }
    }

    fn keep_fullest(&mut self) {
        self.fullest.sort_by_key(|slow| Reverse(slow.mailbox.bytes));
        self.fullest.truncate(SLOW_MAX);
    }
}

impl Router {
    fn slices(&self, selection: Selection) -> impl Iterator<Item = Vec<Arc<Mailbox>>> {
        let mut next = 0;
        std::iter::from_fn(move || self.mailboxes.read().slice(&mut next, selection))
    }

    /// Visits all mailboxes before it returns, so later messages follow what `visit` pushes. Other
    /// tasks continue on another thread meanwhile. `visit` may read all subscriptions.
    pub(super) fn each_mailbox(&self, visit: impl FnMut(Arc<Mailbox>)) {
        let mailboxes = self.mailboxes.read().len();
        let len = mailboxes + self.registry.counts().subscriptions as usize;
        blocking_if_large(len, || self.slices(Selection::All).flatten().for_each(visit));
    }

    /// Closes the mailboxes whose clients have taken no messages for this time, and surveys the
    /// active ones. Call this once a second.
    pub(super) async fn check_mailboxes(&self, stall: Duration) {
        let mut survey = MailboxSurvey::default();
        for (index, slice) in self.slices(Selection::Active).enumerate() {
            if index > 0 {
                tokio::task::yield_now().await;
            }
            let now = self.clock.now();
            for mailbox in slice {
                mailbox.close_if_stalled(now, stall);
                self.survey(&mailbox, &mut survey);
                mailbox.deactivate_if_idle();
            }
        }
        self.finish_survey(survey);
    }

    /// Replaces the last survey, unless that takes more than one slice.
    pub(super) fn survey_few_mailboxes(&self) {
        if self.mailboxes.read().len() <= SLICE {
            let mut survey = MailboxSurvey::default();
            self.slices(Selection::Active).flatten().for_each(|it| self.survey(&it, &mut survey));
            self.finish_survey(survey);
        }
    }

    fn survey(&self, mailbox: &Mailbox, survey: &mut MailboxSurvey) {
        let (session, report) = (mailbox.session(), mailbox.report());
        if report.gaps.iter().any(|count| *count > 0) {
            self.count_gaps(mailbox);
        }
        survey.bytes += report.bytes as u64;
        survey.closed.extend(report.is_closed.then_some(session));
        if report.bytes > report.limit / 2 {
            survey.slow += 1;
            survey.add_slow(SlowMailbox { session, mailbox: report });
        }
    }

    fn finish_survey(&self, mut survey: MailboxSurvey) {
        survey.keep_fullest();
        *self.survey.lock() = survey;
    }

    /// Adds the mailbox's new gaps to those of the node.
    pub(super) fn count_gaps(&self, mailbox: &Mailbox) {
        let gaps = mailbox.take_gaps();
        self.gaps.lock().iter_mut().zip(gaps).for_each(|(sum, gaps)| *sum += gaps);
    }
}

impl RouterHandle {
    /// The fullest mailboxes of the last survey, the fullest first.
    pub fn slow_mailboxes(&self) -> Vec<SlowMailbox> {
        self.0.survey.lock().fullest.clone()
    }

    /// Takes the sessions whose mailboxes were closed at the last survey.
    pub fn take_closed(&self) -> Vec<SessionId> {
        std::mem::take(&mut self.0.survey.lock().closed)
    }
}

#[cfg(test)]
mod tests {
    use waxwing_base::types::SessionId;
    use waxwing_pubsub::mailbox::MailboxReport;

    use super::{MailboxSurvey, SLOW_MAX, SlowMailbox};

    #[test]
    fn fullest_mailboxes_stay() {
        let count = 5 * SLOW_MAX + 7;
        let mut survey = MailboxSurvey::default();
        for at in 0..count {
            // Each size once, in no order.
            let mailbox = MailboxReport { bytes: at * 211 % count, ..MailboxReport::default() };
            survey.add_slow(SlowMailbox { session: SessionId([0; 16]), mailbox });
            assert!(survey.fullest.len() < 2 * SLOW_MAX);
        }
        survey.keep_fullest();
        let bytes: Vec<_> = survey.fullest.iter().map(|slow| slow.mailbox.bytes).collect();
        assert_eq!(bytes, (count - SLOW_MAX..count).rev().collect::<Vec<_>>());
    }
}
