//! Tests of mailboxes that allow bursts.

use std::pin::pin;
use std::task::{Context, Waker};

use futures_util::FutureExt as _;
use waxwing_base::types::{SessionId, Time};

use super::batch;
use crate::mailbox::PushOutcome;
use crate::{Copies, Mailbox};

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
    let mut has_run = pin!(mailbox.writer_has_run());
    assert_eq!(has_run.as_mut().now_or_never(), None);
    assert!(mailbox.poll_closed(&Context::from_waker(Waker::noop())).is_pending());
    assert_eq!(has_run.now_or_never(), Some(()));
    assert_eq!(fill(&mailbox), 9);
}

#[test]
fn large_message_may_follow_a_small_one() {
    let mailbox = mailbox();
    assert_eq!(push(&mailbox, 10), PushOutcome::Queued);
    assert_eq!(push(&mailbox, 20 * LIMIT), PushOutcome::Slow);
    assert_eq!(push(&mailbox, 20 * LIMIT), PushOutcome::Dropped);
}
