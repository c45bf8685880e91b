//! Reads and copies the history of topics.

use std::hint::black_box;
use std::time::Duration;

use bytes::Bytes;
use waxwing_base::history_rules::{HistoryRules, Keep};
use waxwing_pubsub::history::{Log, Since};
use waxwing_pubsub::{Batch, Messages};

use crate::pubsub::{head, origin};
use crate::types::Time;

const MESSAGES: u32 = 50;

/// A log with messages of one topic.
fn log() -> Log {
    let (topic, origin) = (crate::topic(), origin());
    let mut log = Log::new(origin.start());
    let keep = Keep { messages: MESSAGES, ..Keep::DEFAULT };
    for number in 1..=MESSAGES {
        let messages = Messages::single(Bytes::from_static(&[b'x'; 100]));
        let batch = Batch::local(head(&topic, number.into(), 1), messages, origin.clone());
        let now = Time::ZERO + Duration::from_millis(number.into());
        log.append(&batch, None, keep, now);
    }
    log
}

/// Reads the newest messages of a topic.
pub(super) fn read() -> Box<dyn FnMut()> {
    let (log, topic) = (log(), crate::topic());
    Box::new(move || {
        let missed = black_box(log.read(&topic, &Since::Last(MESSAGES), 1 << 20));
        assert_eq!(missed.batches.len(), MESSAGES as usize);
    })
}

/// Copies the log, as another node does.
pub(super) fn copy() -> Box<dyn FnMut()> {
    let (log, rules) = (log(), HistoryRules::default());
    Box::new(move || {
        let mut copy = Log::new(log.start());
        copy.extend(log.after(0, 1 << 20), &rules);
        assert_eq!(black_box(copy).upto(), log.upto());
    })
}
