//! Entries of a client's mailbox as bytes for its connection.

use bytes::{Bytes, BytesMut};
use smallvec::SmallVec;
use waxwing_pubsub::mailbox::MailboxEntry;
use waxwing_pubsub::{Gap, WebForm};

use super::channel::wire_name;
use super::phoenix;

/// How a client receives messages.
#[derive(Debug, Clone, Copy)]
pub(super) struct MessageForm {
    pub(super) form: WebForm,
    pub(super) has_details: bool,
}

impl From<WebForm> for MessageForm {
    fn from(form: WebForm) -> Self {
        Self { form, has_details: false }
    }
}

/// Calls `use_runs` with the bytes of the entries. `joined` returns the names of all the client's
/// topics.
pub(super) fn with_runs<'a, T: Iterator<Item = &'a str>, R>(
    entries: &mut [MailboxEntry],
    MessageForm { form, has_details }: MessageForm,
    joined: impl Fn() -> T,
    use_runs: impl FnOnce(&[&Bytes]) -> R,
) -> R {
    let mut runs: SmallVec<&Bytes, 64> = SmallVec::with_capacity(entries.len());
    for entry in entries {
        if let MailboxEntry::Gap(gap) = entry {
            *entry = MailboxEntry::event(encode_gap(gap, form, joined()).into());
        }
        match &*entry {
            MailboxEntry::Batch(batch) if has_details => runs.push(batch.web_with_details(form)),
            MailboxEntry::Batch(batch) => runs.push(batch.web(form)),
            MailboxEntry::Event(run) => runs.push(run),
            // Clients of this port have no patterns, and only send queues have the last two.
            MailboxEntry::Gap(_)
            | MailboxEntry::Match(_)
            | MailboxEntry::InterestBarrier(_)
            | MailboxEntry::Marker(_) => {}
        }
    }
    use_runs(&runs)
}

/// Joins the bytes of several entries to a part of an HTTP response.
pub(super) fn encode_all<'a, T: Iterator<Item = &'a str>>(
    mut entries: Vec<MailboxEntry>,
    form: impl Into<MessageForm>,
    joined: impl Fn() -> T,
) -> Bytes {
    with_runs(&mut entries, form.into(), joined, |runs| {
        if let [run] = runs {
            // All clients share these bytes.
            return Bytes::clone(run);
        }
        let mut joined = BytesMut::with_capacity(runs.iter().map(|run| run.len()).sum());
        runs.iter().for_each(|run| joined.extend_from_slice(run));
        joined.freeze()
    })
}

/// Reports a gap to each topic that it concerns. `joined` has the names of all the client's topics,
/// without a prefix.
fn encode_gap<'a>(gap: &Gap, form: WebForm, joined: impl Iterator<Item = &'a str>) -> Vec<u8> {
    let topics: Vec<&str> = if gap.topics.is_empty() {
        joined.collect()
    } else {
        gap.topics.iter().filter_map(|topic| topic.as_str()).collect()
    };
    let encode = |topic: &str| phoenix::gap(form, &wire_name(form, topic), gap);
    topics.into_iter().flat_map(encode).collect()
}

#[cfg(test)]
mod tests {
    use waxwing_pubsub::mailbox::MailboxEntry;
    use waxwing_pubsub::{Gap, GapReason, WebForm};

    use super::{encode_all, encode_gap};

    #[test]
    fn gap_without_topics_concerns_all_channels() {
        let gap = Gap::possible(None, GapReason::Link);
        let frames = encode_gap(&gap, WebForm::Realtime, ["a", "b"].into_iter());
        let text = String::from_utf8_lossy(&frames);
        assert!(text.contains("\"realtime:a\",\"gap\"") && text.contains("\"realtime:b\",\"gap\""));
    }

    #[test]
    fn entries_keep_their_order() {
        let gap = MailboxEntry::gap(Gap::possible(None, GapReason::Link));
        let event = |text: &'static str| MailboxEntry::event(text.into());
        let joined = || ["a"].into_iter();
        let run = encode_all(vec![event("1"), gap, event("2")], WebForm::Events, joined);
        assert!(run.starts_with(b"1event: gap\n") && run.ends_with(b"\n\n2"), "{run:?}");
        assert_eq!(encode_all(vec![event("1")], WebForm::Events, joined), "1");
        assert!(encode_all(Vec::new(), WebForm::Events, joined).is_empty());
    }
}
