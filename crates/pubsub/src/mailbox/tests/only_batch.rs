//! Tests of the fast path for a client that keeps up.

use super::*;

#[derive(Debug)]
struct WritesAll;

impl DirectWriter for WritesAll {
    fn write(&self, mailbox: &Mailbox) -> bool {
        mailbox.take_only_batch().is_some()
    }
}

fn take_one(mailbox: &Mailbox) -> Vec<Out> {
    let mut taken = Vec::new();
    mailbox.take_entries(1, &mut |entry| taken.extend(outs(events(&run_of(&entry)))));
    taken
}

/// Credit and gaps end the fast path, so they are rare here.
fn mostly_plain_op() -> impl Strategy<Value = Op> {
    prop_oneof![
        3 => (0u8..3, 0usize..400).prop_map(|(topic, payload)| Op::Push { topic, payload }),
        4 => Just(Op::Take { most: 1 }),
        2 => op(),
    ]
}

proptest! {
    #[test]
    fn taking_only_batch_equals_taking_entries(
        ops in prop::collection::vec(mostly_plain_op(), 0..60),
        limit in 2_000usize..60_000,
    ) {
        let both @ [short, long] = &[(); 2].map(|()| Mailbox::new(1, SessionId([1; 16]), limit));
        for (number, op) in (0..).zip(ops) {
            if matches!(op, Op::Take { .. }) {
                let taken = match short.take_only_batch() {
                    Some(batch) => outs(events(batch.grpc())),
                    None => take_one(short),
                };
                prop_assert_eq!(taken, take_one(long));
            }
            for mailbox in both {
                match op {
                    Op::Push { topic, payload } => {
                        mailbox.push(&batch(topic, number, payload), secs(1));
                    }
                    Op::Answer => {
                        mailbox.push_event(answer());
                    }
                    Op::Credit(more) => mailbox.add_credit(more),
                    Op::Gap => mailbox.push_gap(Gap::possible(None, GapReason::Link)),
                    Op::Take { .. } | Op::Await => {}
                }
            }
            let [short, long] = both.each_ref().map(|mailbox| {
                let MailboxReport { bytes, delivered, dropped, .. } = mailbox.report();
                let credit = mailbox.state.lock().credit;
                (bytes, delivered, dropped, credit, mailbox.takes_if_idle())
            });
            prop_assert_eq!(short, long);
        }
    }
}

#[test]
fn waiting_publisher_needs_general_path() {
    let mailbox = Mailbox::new(1, SessionId([1; 16]), 10_000);
    assert_eq!(mailbox.push(&batch(0, 0, 6_000), secs(1)), PushOutcome::Slow);
    let wakes = Arc::new(Wakes::default());
    let waker = Waker::from(wakes.clone());
    let half_empty = std::pin::pin!(mailbox.half_empty());
    assert!(half_empty.poll(&mut Context::from_waker(&waker)).is_pending());
    assert!(mailbox.take_only_batch().is_none());
    assert_eq!(take_one(&mailbox).len(), 1);
    assert_eq!(wakes.0.load(Ordering::Relaxed), 1);
}

#[test]
fn queue_stays_between_messages_until_next_check() {
    let mailbox = Mailbox::new(1, SessionId([1; 16]), 10_000);
    let writer: Arc<dyn DirectWriter> = Arc::new(WritesAll);
    mailbox.set_direct(Arc::downgrade(&writer));
    mailbox.register(&Context::from_waker(Waker::noop()));
    let (_, waker) = mailbox.push_asleep(&batch(0, 0, 10), secs(1));
    mailbox.write_or_wake(waker.expect("the writer sleeps"));
    assert_eq!(mailbox.report().delivered, 1);
    assert!(mailbox.state.lock().queue.capacity() > 0);
    mailbox.close_if_stalled(secs(2), Duration::from_secs(30));
    assert_eq!(mailbox.state.lock().queue.capacity(), 0);
}
