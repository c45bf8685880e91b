//! Tests of messages that wait for a Redis client's commands, or for a handler.

use super::*;

/// Takes all available entries: replies as text, and messages with their numbers.
fn texts(mailbox: &Mailbox) -> Vec<String> {
    let mut texts = Vec::new();
    mailbox.take_entries(usize::MAX, &mut |entry| {
        texts.push(match entry {
            MailboxEntry::Event(run) => String::from_utf8(run.to_vec()).unwrap(),
            MailboxEntry::Batch(batch) => format!("message {}", batch.head().first),
            MailboxEntry::Gap(gap) => {
                let topics: Vec<_> = gap.topics.iter().filter_map(Topic::as_str).collect();
                format!("gap [{}]", topics.join(" "))
            }
            other => panic!("{other:?}"),
        });
    });
    texts
}

/// A batch from another node.
fn from_peer(number: u64) -> Arc<Batch> {
    let local = batch(0, number, 1);
    let messages = Messages::single("x".into());
    Arc::new(Batch::payloads(local.head().clone(), "b".into(), messages))
}

#[test]
fn own_message_follows_answer_to_publish() {
    let mailbox = soft_limit();
    let push = |batch: Arc<Batch>| mailbox.push(&batch, secs(1));
    push(batch(0, 0, 1));
    mailbox.hold();
    push(batch(0, 1, 1));
    assert_eq!(mailbox.held_up_to(&[7]), 0, "the client is not subscribed to what it published");
    push(from_peer(3));
    push(batch(0, 2, 1));
    push(batch(0, 3, 1));
    push(from_peer(4));
    mailbox.push_event("published".into());
    let own = mailbox.held_up_to(&[3, 4]);
    assert_eq!(own, 4, "numbers of other nodes don't count");
    mailbox.release_first(own);
    mailbox.push_event("pong".into());
    let expected =
        ["message 0", "published", "message 1", "message 3", "message 2", "message 3", "pong"];
    assert_eq!(texts(&mailbox), expected);
    push(batch(0, 5, 1));
    assert_eq!(mailbox.held_up_to(&[5]), 2);
    assert_eq!(texts(&mailbox), [""; 0]);
    mailbox.release(&Unanswered::default());
    assert_eq!(texts(&mailbox), ["message 4", "message 5"]);
    assert!(mailbox.state.lock().held.is_none());
}

#[test]
fn messages_wait_after_their_own_answer() {
    let mailbox = soft_limit();
    let request = Unanswered::new(vec![topic(1)], Vec::new());
    mailbox.await_answer(&request);
    mailbox.push_event("subscribed".into());
    mailbox.push(&batch(0, 0, 1), secs(1));
    mailbox.push(&batch(1, 1, 1), secs(1));
    mailbox.push_event("pong".into());
    assert_eq!(texts(&mailbox), ["subscribed", "message 0", "pong"]);
    // Another publish begins and ends meanwhile.
    mailbox.hold();
    mailbox.release(&Unanswered::default());
    assert_eq!(texts(&mailbox), [""; 0]);
    mailbox.release(&request);
    assert_eq!(texts(&mailbox), ["message 1"]);
}

#[test]
fn sleeping_writer_wakes_for_released_messages() {
    let mailbox = soft_limit();
    let wakes = Arc::new(Wakes::default());
    let waker = Waker::from(wakes.clone());
    mailbox.hold();
    mailbox.register(&Context::from_waker(&waker));
    mailbox.push(&batch(0, 0, 1), secs(1));
    assert_eq!(wakes.0.load(Ordering::Relaxed), 0);
    mailbox.release(&Unanswered::default());
    assert_eq!(wakes.0.load(Ordering::Relaxed), 1);
    assert_eq!(texts(&mailbox), ["message 0"]);
}

#[test]
fn entries_set_aside_follow_only_an_answer() {
    for end in ["answer", "refusal", "close"] {
        let mailbox = Mailbox::new(1, SessionId([1; 16]), 3 * batch(0, 0, 10_000).cost());
        let push = |topic, number, bytes| mailbox.push(&batch(topic, number, bytes), secs(1));
        let gap = |topics| mailbox.push_gap(Gap { topics, ..Gap::possible(None, GapReason::Link) });
        let request = Unanswered::new(vec![topic(0)], Vec::new());
        mailbox.set_aside(&topic(0));
        mailbox.await_answer(&request);
        gap(vec![]);
        push(0, 1, 1);
        gap(vec![topic(0), topic(1)]);
        // Only the first one fits into half of the mailbox.
        for number in 2..9 {
            push(0, number, 10_000);
        }
        push(1, 9, 10_000);
        assert_eq!(texts(&mailbox), ["gap []", "gap [t1]", "message 9"]);
        match end {
            "answer" => mailbox.answer("joined".into(), &request),
            "refusal" => mailbox.drop_aside(&topic(0)),
            _ => mailbox.close(Closed::Stalled),
        }
        let all = ["joined", "gap [t0]", "message 1", "gap [t0]", "message 2", "gap [t0]"];
        assert_eq!(texts(&mailbox), if end == "answer" { &all[..] } else { &[] }, "{end}");
        assert!(mailbox.report().bytes == 0 && mailbox.state.lock().held.is_none(), "{end}");
    }
}

#[test]
fn later_subscribe_holds_only_later_entries() {
    let mailbox = soft_limit();
    let [first, later] = [0, 1].map(|number| Unanswered::new(vec![topic(number)], Vec::new()));
    let push_gap_and_message = |number| {
        mailbox.push_gap(Gap::possible(None, GapReason::Link));
        mailbox.push(&batch(1, number, 1), secs(1));
    };
    mailbox.await_answer(&first);
    push_gap_and_message(1);
    mailbox.push_gap(Gap::possible(None, GapReason::Link));
    mailbox.await_answer(&later);
    push_gap_and_message(2);
    mailbox.answer("first".into(), &first);
    assert_eq!(texts(&mailbox), ["first", "gap []", "message 1", "gap []"]);
    mailbox.answer("later".into(), &later);
    assert_eq!(texts(&mailbox), ["later", "gap []", "message 2"]);
}
