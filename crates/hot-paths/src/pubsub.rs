//! Publishes messages and encodes them for subscribers.

use std::hint::black_box;
use std::pin::pin;
use std::sync::Arc;
use std::task::{Context, Poll, Waker};

use bytes::Bytes;
use smallvec::SmallVec;
use waxwing_base::history_rules::Keep;
use waxwing_pubsub::batch::Head;
use waxwing_pubsub::mailbox::concat_runs;
use waxwing_pubsub::registry::{KeptPublish, Targets};
use waxwing_pubsub::{Batch, Mailbox, Messages, MessagesBuilder, Origin, Registry, Resp, WebForm};

use crate::types::{SessionId, Time, Topic};

const PAYLOAD: &[u8] = &[b'x'; 100];
/// Browsers mostly receive JSON objects.
const OBJECT: &[u8] =
    br#"{"user":"ana","text":"The meeting begins at ten.","likes":3,"read":true}"#;

pub(super) fn head(topic: &Topic, first: u64, count: u32) -> Head {
    let topic = topic.clone();
    Head { topic, first, count, time_ms: 1_700_000_000_123, exclude: None, ticket: 0 }
}

pub(super) fn origin() -> Arc<Origin> {
    let node = crate::replica("a");
    Arc::new(Origin::new(&node.name, node.incarnation))
}

const MAILBOXES: u64 = 100;

/// Mailboxes that subscribe to the topic.
fn mailboxes(registry: &Registry, topic: &Topic) -> Vec<Arc<Mailbox>> {
    let new = |id| Arc::new(Mailbox::new(id, SessionId([1; 16]), 1 << 20));
    let mailboxes: Vec<_> = (0..MAILBOXES).map(new).collect();
    for mailbox in &mailboxes {
        registry.subscribe(mailbox, topic);
    }
    mailboxes
}

/// Publishes one message. Each subscriber takes it and sleeps again.
pub(super) fn publish() -> Box<dyn FnMut()> {
    let (registry, topic, origin) = (Registry::default(), crate::topic(), origin());
    let mailboxes = mailboxes(&registry, &topic);
    Box::new(move || {
        let mut cx = Context::from_waker(Waker::noop());
        let targets = Targets { local: true, send_queues: &[] };
        let messages = Messages::single(Bytes::from_static(PAYLOAD));
        let make = |first| Batch::local(head(&topic, first, 1), messages, origin.clone());
        let publish = pin!(registry.publish(&topic, 1, Time::ZERO, targets, make));
        let Poll::Ready((_, delivery)) = publish.poll(&mut cx) else {
            panic!("the topic has too many subscribers for one slice");
        };
        assert_eq!(delivery.mailboxes, MAILBOXES);
        for mailbox in &mailboxes {
            assert!(black_box(mailbox.poll_take(&mut cx, 64 << 10, concat_runs)).is_ready());
            assert!(mailbox.poll_take(&mut cx, 64 << 10, concat_runs).is_pending());
        }
    })
}

/// Like `publish`, for a topic with history. Its log is full, so each message replaces another one.
pub(super) fn publish_with_history() -> Box<dyn FnMut()> {
    let (registry, topic, origin) = (Registry::default(), crate::topic(), origin());
    let mailboxes = mailboxes(&registry, &topic);
    Box::new(move || {
        let mut cx = Context::from_waker(Waker::noop());
        let kept = KeptPublish {
            keep: Keep { messages: 50, ..Keep::DEFAULT },
            user: None,
            keeps_order: false,
        };
        let messages = Messages::single(Bytes::from_static(PAYLOAD));
        let make = |first| Batch::local(head(&topic, first, 1), messages, origin.clone());
        let publish = registry.publish_kept(&topic, 1, Time::ZERO, kept, SmallVec::new, make);
        let Poll::Ready((_, delivery)) = pin!(publish).poll(&mut cx) else {
            panic!("the topic has too many subscribers for one slice");
        };
        assert_eq!(delivery.mailboxes, MAILBOXES);
        for mailbox in &mailboxes {
            assert!(black_box(mailbox.poll_take(&mut cx, 64 << 10, concat_runs)).is_ready());
            assert!(mailbox.poll_take(&mut cx, 64 << 10, concat_runs).is_pending());
        }
    })
}

/// Encodes messages with this payload.
fn encode(payload: &[u8], encode: fn(&Batch) -> &Bytes) -> Box<dyn FnMut()> {
    let (topic, origin) = (crate::topic(), origin());
    let mut builder = MessagesBuilder::default();
    for _ in 0..10 {
        builder.push(payload, "", []);
    }
    let (messages, len_min) = (builder.finish(), 10 * payload.len());
    Box::new(move || {
        let batch = Batch::local(head(&topic, 1_000, 10), messages.clone(), origin.clone());
        assert!(black_box(encode(&batch)).len() > len_min);
    })
}

pub(super) fn encode_grpc() -> Box<dyn FnMut()> {
    encode(PAYLOAD, Batch::grpc)
}

pub(super) fn encode_resp() -> Box<dyn FnMut()> {
    encode(PAYLOAD, |batch| batch.resp(Resp::Two))
}

pub(super) fn encode_websocket() -> Box<dyn FnMut()> {
    encode(OBJECT, |batch| batch.web(WebForm::Phoenix))
}

pub(super) fn encode_events() -> Box<dyn FnMut()> {
    encode(OBJECT, |batch| batch.web(WebForm::Events))
}
