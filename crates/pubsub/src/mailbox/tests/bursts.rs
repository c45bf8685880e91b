//! Tests of mailboxes that allow bursts.

use std::task::{Context, Waker};
use std::time::Duration;

use waxwing_base::types::{SessionId, Time};

use super::batch;
use crate::mailbox::PushOutcome;
use crate::{Copies, Gap, GapReason, Mailbox};

const LIMIT: usize = 100_000;
/// Ten batches with this payload fit into the limit.
const PAYLOAD: usize = 9_500;

/// A mailbox whose writer sleeps.
fn mailbox() -> Mailbox {
    let mailbox = Mailbox::with_copies(1, SessionId([0; 16]), 0, Copies::OneWithin(LIMIT));
    mailbox.allow_bursts();
    assert_eq!(take(&mailbox), 0);
    mailbox
}

/// Takes entries once, and returns their number.
fn take(mailbox: &Mailbox) -> usize {
    let mut entries = 0;
    let _ = mailbox.poll_entries(&Context::from_waker(Waker::noop()), LIMIT, &mut |_| entries += 1);
    entries
}

fn push(mailbox: &Mailbox, payload: usize) -> PushOutcome {
    mailbox.push(&batch(0, 1, payload), Time::from_millis(1))
}

/// Pushes until a batch is dropped. Returns the number of queued ones.
fn fill(mailbox: &Mailbox) -> usize {
    (0..1_000).take_while(|_| push(mailbox, PAYLOAD) != PushOutcome::Dropped).count()
}

#[test]
fn burst_waits_for_a_woken_writer() {
    let mailbox = mailbox();
    assert_eq!(fill(&mailbox), 161);
    assert_eq!(take(&mailbox), 161, "the writer takes the complete burst");
}

#[test]
fn full_socket_restores_the_limit() {
    let mailbox = mailbox();
    push(&mailbox, PAYLOAD);
    assert!(mailbox.poll_closed(&Context::from_waker(Waker::noop())).is_pending());
    assert_eq!(fill(&mailbox), 9);
}

#[test]
fn gap_in_a_burst_drops_nothing() {
    let mailbox = mailbox();
    (0..20).for_each(|_| assert_eq!(push(&mailbox, PAYLOAD), PushOutcome::Queued));
    mailbox.push_gap(Gap::possible(None, GapReason::Link));
    assert_eq!(push(&mailbox, PAYLOAD), PushOutcome::Queued);
    assert_eq!(take(&mailbox), 22);
}

#[test]
fn client_that_reads_a_burst_is_not_stalled() {
    for (is_reading, is_closed) in [(true, false), (false, true)] {
        let mailbox = mailbox();
        push(&mailbox, PAYLOAD);
        for seconds in [1, 20, 40] {
            if is_reading {
                mailbox.note_progress();
            }
            mailbox.close_if_stalled(Time::from_millis(1_000 * seconds), Duration::from_secs(30));
        }
        assert_eq!(mailbox.is_closed(), is_closed);
    }
}

#[test]
fn large_message_may_follow_a_small_one() {
    let mailbox = mailbox();
    assert_eq!(push(&mailbox, 10), PushOutcome::Queued);
    assert_eq!(push(&mailbox, 20 * LIMIT), PushOutcome::Slow);
    assert_eq!(push(&mailbox, 20 * LIMIT), PushOutcome::Dropped);
}
