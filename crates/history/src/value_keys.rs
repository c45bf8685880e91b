//! Looks up the key of a latest value on all nodes, before the value is published. The publishes of
//! one request or read share a lookup.
//!
//! Invariant: a repeat changes no latest value while a reachable node knows its key, and a
//! reachable log has had its first message.

use std::collections::HashMap;
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::BoxFuture;
use parking_lot::Mutex;
use waxwing_base::shrink::shrink_map;
use waxwing_base::types::{Time, Topic};
use waxwing_pubsub::history::{Position, Stamp};
use waxwing_pubsub::once::{OnceKey, SeenKey};

use super::codec::{Call, Reply};
use crate::HistoryService;
use crate::peers::is_healthy;

/// Keys in one call.
const KEYS_MAX: usize = 512;
/// The longest time for which publishes reuse a lookup. It is enough for `KEYS_MAX` publishes that
/// don't wait.
const ANSWER_AGE_MAX: Duration = Duration::from_millis(50);

/// A node's answer to a lookup.
#[derive(Debug, Clone)]
pub(crate) struct KeysAnswer {
    pub(crate) keys: Vec<KeyAnswer>,
    /// The last message number of each log and copy on that node. A copy that began late lacks the
    /// keys of replaced values.
    pub(crate) logged: Position,
}

#[derive(Debug, Clone, Copy)]
pub(crate) struct KeyAnswer {
    pub(crate) seen: Option<SeenKey>,
    /// The highest stamp of the topic on that node, and whether its message has the key.
    pub(crate) value: (Stamp, bool),
}

/// The expected keys, each with its list and its place in it.
pub(crate) type KeyIndex = Arc<Mutex<HashMap<OnceKey, (Arc<KeyList>, usize)>>>;

/// The keys of consecutive publishes.
#[derive(Debug)]
pub(crate) struct KeyList {
    keys: Vec<(Topic, OnceKey)>,
    last: Mutex<Option<Arc<Lookup>>>,
}

/// The answers of the peers for a part of a `KeyList`.
#[derive(Debug)]
struct Lookup {
    places: Range<usize>,
    answers: Vec<KeysAnswer>,
    answered_at: Time,
}

/// A guard that lets its keys share lookups until it is dropped.
#[derive(Debug)]
pub struct ExpectedKeys(Option<(KeyIndex, Arc<KeyList>)>);

impl Drop for ExpectedKeys {
    fn drop(&mut self) {
        let Some((index, list)) = &self.0 else { return };
        let mut expected = index.lock();
        for (_, key) in &list.keys {
            // Another client may expect the same key.
            if expected.get(key).is_some_and(|(other, _)| Arc::ptr_eq(other, list)) {
                expected.remove(key);
            }
        }
        shrink_map(&mut expected);
    }
}

impl KeysAnswer {
    /// The answer for one key, with `logged`.
    fn at(&self, index: usize) -> Option<(KeyAnswer, &Position)> {
        Some((*self.keys.get(index)?, &self.logged))
    }
}

impl Lookup {
    fn answers_at(&self, place: usize) -> impl Iterator<Item = (KeyAnswer, &Position)> {
        self.answers.iter().filter_map(move |it| it.at(place - self.places.start))
    }
}

impl KeyList {
    fn new(keys: Vec<(Topic, OnceKey)>) -> Arc<Self> {
        Arc::new(Self { keys, last: Mutex::default() })
    }
}

/// The earlier use of the key, if a repeat must not be appended. Each answer comes with
/// `KeysAnswer::logged`.
fn first_use(answers: &[(KeyAnswer, &Position)], store: bool) -> Option<SeenKey> {
    let seen = || answers.iter().filter_map(|(it, _)| it.seen);
    let safe = seen().find(|seen| seen.durability.covers(seen.used.first, store));
    // A kill can still lose the first message. If that is the value, the repeat saves it.
    let (_, is_value) = answers.iter().map(|(it, _)| it.value).max()?;
    let is_logged = |SeenKey { used, .. }: &SeenKey| {
        answers.iter().any(|(_, logged)| logged.get(used.start) >= Some(used.first))
    };
    safe.or_else(|| seen().find(is_logged).filter(|_| !is_value))
}

impl HistoryService {
    /// Registers the keys of a client's next publishes to topics with `latest`.
    pub fn expect_keys(&self, keys: Vec<(Topic, OnceKey)>) -> ExpectedKeys {
        ExpectedKeys((keys.len() > 1).then(|| {
            let (list, mut expected) = (KeyList::new(keys), self.expected_keys.lock());
            for (place, (_, key)) in list.keys.iter().enumerate() {
                expected.entry(*key).or_insert_with(|| (list.clone(), place));
            }
            (self.expected_keys.clone(), list)
        }))
    }

    /// The earlier use of the key, if the publish must not be appended. `store` is the setting of
    /// the topic.
    pub fn find_value_key<'a>(
        &'a self,
        topic: &'a Topic,
        key: OnceKey,
        store: bool,
    ) -> BoxFuture<'a, Option<SeenKey>> {
        Box::pin(async move {
            let wanted = [(topic.clone(), key)];
            let expected = self.expected_keys.lock().get(&key).cloned();
            let (list, place) = expected.unwrap_or_else(|| (KeyList::new(wanted.to_vec()), 0));
            let lookup = self.look_up(&list, place).await;
            // This node's answer includes the client's earlier publishes.
            let own = self.keys_here(&wanted);
            let answers = lookup.answers_at(place).chain(own.at(0));
            first_use(&Vec::from_iter(answers), store)
        })
    }

    /// A recent lookup that includes the key at this place.
    async fn look_up(&self, list: &KeyList, place: usize) -> Arc<Lookup> {
        let (topic, key) = &list.keys[place];
        let is_known = self.seen_here(topic, *key).is_some();
        let is_usable = |it: &Arc<Lookup>| {
            it.places.contains(&place)
                && self.clock.now().since(it.answered_at) < ANSWER_AGE_MAX
                // Otherwise the first publish came after the lookup.
                && (!is_known || it.answers_at(place).any(|(answer, _)| answer.seen.is_some()))
        };
        if let Some(last) = list.last.lock().clone().filter(is_usable) {
            return last;
        }
        let places = place..list.keys.len().min(place + KEYS_MAX);
        let call = Call::Keys(list.keys[places.clone()].to_vec());
        let replies = self.call_awaited(&call, self.confirm_limit(), is_healthy).await;
        let answers = replies.into_iter().filter_map(|(_, reply)| match reply {
            Ok(Reply::Keys(answer)) => Some(answer),
            _ => None,
        });
        let lookup = Lookup { places, answers: answers.collect(), answered_at: self.clock.now() };
        list.last.lock().insert(Arc::new(lookup)).clone()
    }

    fn seen_here(&self, topic: &Topic, key: OnceKey) -> Option<SeenKey> {
        let seen = self.registry.keys().get(topic.namespace(), key, self.now_ms());
        seen.filter(|it| !it.is_lost)
    }

    pub(super) fn keys_here(&self, keys: &[(Topic, OnceKey)]) -> KeysAnswer {
        let history = self.registry.history();
        // First, so that a message that arrives meanwhile does not look replaced.
        let mut logged = Position::default();
        logged.set(history.start(), self.registry.next_number() - 1);
        let copies = history.copies.lock();
        for (start, _, _) in copies.heard() {
            if let Some(upto) = copies.upto(start) {
                logged.advance(start, upto);
            }
        }
        drop(copies);
        let answer = |(topic, key): &(Topic, OnceKey)| KeyAnswer {
            seen: self.seen_here(topic, *key),
            value: history.value_has_key(topic, *key),
        };
        KeysAnswer { keys: keys.iter().map(answer).collect(), logged }
    }
}

#[cfg(test)]
mod tests {
    use waxwing_pubsub::once::{Durability, KeyUse};

    use super::super::tests::{position, start};
    use super::*;

    /// One node knows the key of message 1 with the stamp 5. Another one has the copy of its log,
    /// and the value.
    #[test]
    fn repeat_is_appended_only_to_save_its_message() {
        let key = OnceKey::parse(b"key").unwrap();
        let used = KeyUse { key, start: start(), first: 1, time_ms: 0 };
        for (copied, logged, stamp, is_appended) in
            [(1, 0, 4, false), (0, 1, 5, true), (0, 1, 6, false), (0, 0, 6, true)]
        {
            let durability = Durability { copied, stored: None };
            let seen = Some(SeenKey { used, durability, is_lost: false });
            let answers = [
                (KeyAnswer { seen, value: (Stamp(0), false) }, &Position::default()),
                (KeyAnswer { seen: None, value: (Stamp(stamp), stamp == 5) }, &position(logged)),
            ];
            assert_eq!(first_use(&answers, false).is_none(), is_appended, "{answers:?}");
        }
    }
}
