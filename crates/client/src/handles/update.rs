//! The items of a `Subscription` and of a `Room`.

use std::borrow::Cow;
use std::fmt;
use std::ops::Range;
use std::sync::Arc;
use std::time::SystemTime;

use crate::{Batch, Gap, Headers, Message, PresenceEntry};

/// An event of a subscription. Only a room receives the changes of people.
#[derive(Debug, Clone)]
#[non_exhaustive]
pub enum Update {
    Message(OwnedMessage),
    /// Events may be missing at this place.
    Gap(Gap),
    /// A person has a first presence.
    Joined(Arc<Person>),
    /// A person has other presences or metadata.
    Changed(Arc<Person>),
    /// A person's last presence has ended.
    Left(Arc<Person>),
}

/// All presences with one key.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct Person {
    pub key: String,
    /// One for each device or connection, ordered by id.
    pub presences: Vec<PresenceEntry>,
}

impl Person {
    /// `entries` must be ordered by key.
    pub(super) fn all_of(entries: impl IntoIterator<Item = PresenceEntry>) -> Vec<Self> {
        let mut people: Vec<Self> = Vec::new();
        for entry in entries {
            match people.last_mut().filter(|last| last.key == entry.key) {
                Some(last) => last.presences.push(entry),
                None => people.push(Self { key: entry.key.clone(), presences: vec![entry] }),
            }
        }
        people
    }
}

/// A received message. Clones are cheap, and keep the receive buffer in memory.
#[derive(Clone)]
pub struct OwnedMessage {
    pub(super) batch: Batch,
    pub(super) place: Range<usize>,
}

impl OwnedMessage {
    fn fields(&self) -> Message<'_> {
        self.batch.message_at(self.place.clone())
    }

    pub fn topic(&self) -> &str {
        self.batch.topic()
    }

    pub fn payload(&self) -> &[u8] {
        self.fields().payload()
    }

    /// The payload as text. Invalid UTF-8 becomes the replacement character.
    pub fn text(&self) -> Cow<'_, str> {
        String::from_utf8_lossy(self.payload())
    }

    pub fn event(&self) -> &str {
        self.fields().event()
    }

    pub fn headers(&self) -> Headers<'_> {
        self.fields().headers()
    }

    /// A unique id of 26 characters.
    pub fn id(&self) -> &str {
        self.fields().id()
    }

    /// The time of the publish, by the clock of its node.
    pub fn time(&self) -> Option<SystemTime> {
        self.fields().time()
    }
}

impl fmt::Debug for OwnedMessage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("OwnedMessage")
            .field("topic", &self.topic())
            .field("event", &self.event())
            .field("text", &self.text())
            .finish_non_exhaustive()
    }
}
