//! The events of pages in a room, from their frames to the bytes for each socket. The checks of the
//! broker and the system calls are left out.

use std::hint::black_box;
use std::pin::pin;
use std::sync::Arc;
use std::task::{Context, Waker};

use waxwing_pubsub::batch::Head;
use waxwing_pubsub::mailbox::MailboxEntry;
use waxwing_pubsub::registry::Targets;
use waxwing_pubsub::{Batch, Mailbox, Messages, Registry, WebForm};

use crate::pubsub::{head, origin};
use crate::types::{SessionId, Time};

#[allow(dead_code, unreachable_pub, unused_imports, reason = "the node uses these items")]
#[rustfmt::skip]
#[path = "../../web/src"]
mod web {
    mod frames;
    mod phoenix;

    use phoenix::{ChannelName, ClientPayload};

    /// Returns the name and the payload of the event in a frame, and the reply to it.
    pub(super) fn receive(frame: &[u8]) -> (Box<str>, bytes::Bytes, Vec<u8>) {
        let received = frames::Frames::default().next(frame, 1 << 20);
        let Ok(Some((_, Some(frames::Received::Text(text))))) = received else {
            panic!("the frame has a text");
        };
        let message = phoenix::decode_text(&text).expect("the text is a message");
        let ClientPayload::Json(payload) = message.payload else { panic!("the payload is JSON") };
        let channel = ChannelName { topic: &message.topic, join_ref: message.join_ref.as_deref() };
        let mut reply = Vec::new();
        phoenix::put_ok(super::WebForm::Phoenix, channel, message.reference.as_deref(), &mut reply);
        (message.event, payload, reply)
    }
}

const PAGES: u8 = 20;
const EVENT: &[u8] = br#"["1","2","room:1","moved",{"user":"ana","x":512,"y":384}]"#;

/// Each page sends one event. Then each page takes its reply and the events of the others.
pub(super) fn cursors() -> Box<dyn FnMut()> {
    let (registry, topic, origin) = (Registry::default(), crate::topic(), origin());
    let new = |id: u8| Arc::new(Mailbox::new(id.into(), SessionId([id; 16]), 1 << 20));
    let pages: Vec<_> = (0..PAGES).map(new).collect();
    for page in &pages {
        registry.subscribe(page, &topic);
    }
    // The mask of the frame is zero.
    let frame = [&[0x81, 0x80 | EVENT.len() as u8, 0, 0, 0, 0], EVENT].concat();
    Box::new(move || {
        let mut cx = Context::from_waker(Waker::noop());
        for page in &pages {
            let (event, payload, reply) = web::receive(black_box(&frame));
            let (messages, exclude) =
                (Messages::of_event(&event, [&*payload]), Some(page.session()));
            let head = |first| Head { exclude, ..head(&topic, first, 1) };
            let make = |first| Batch::local(head(first), messages, origin.clone());
            let targets = Targets { local: true, send_queues: &[] };
            let publish = pin!(registry.publish(&topic, 1, Time::ZERO, targets, make));
            assert!(publish.poll(&mut cx).is_ready());
            page.push_event(reply.into());
        }
        for page in &pages {
            let mut events = 0;
            let mut take = |entry| {
                if let MailboxEntry::Batch(batch) = entry {
                    events += u8::from(!black_box(batch.web(WebForm::Phoenix)).is_empty());
                }
            };
            while page.poll_entries(&cx, 64 << 10, &mut take).is_ready() {}
            assert_eq!(events, PAGES - 1);
        }
    })
}
