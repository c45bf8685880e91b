//! Looks up the key of a latest value on all nodes, before the value is published.
//!
//! Invariant: a repeat changes no latest value while a reachable node knows its key, and a
//! reachable log has had its first message.

use futures_util::future::BoxFuture;
use waxwing_base::types::Topic;
use waxwing_pubsub::history::Stamp;
use waxwing_pubsub::once::{OnceKey, SeenKey};

use super::codec::{Call, Reply};
use crate::HistoryService;
use crate::peers::is_healthy;

/// A node's answer to the lookup of a key.
#[derive(Debug, Clone, Copy)]
pub(crate) struct KeyAnswer {
    pub(crate) seen: Option<SeenKey>,
    /// A log on that node has, or had, the message.
    pub(crate) is_logged: bool,
    /// The highest stamp of the topic on that node, and whether its message has the key.
    pub(crate) value: (Stamp, bool),
}

/// The earlier use of the key, if a repeat must not be appended.
fn first_use(answers: &[KeyAnswer], store: bool) -> Option<SeenKey> {
    let is_safe = |seen: &SeenKey| seen.durability.covers(seen.used.first, store);
    let safe = answers.iter().filter_map(|it| it.seen).find(is_safe);
    // A kill can still lose the first message. If that is the value, the repeat saves it.
    let (_, is_value) = answers.iter().map(|it| it.value).max()?;
    safe.or_else(|| answers.iter().find(|it| it.is_logged && !is_value)?.seen)
}

impl HistoryService {
    /// The earlier use of the key, if the publish must not be appended. `store` is the setting of
    /// the topic.
    pub fn find_value_key<'a>(
        &'a self,
        topic: &'a Topic,
        key: OnceKey,
        store: bool,
    ) -> BoxFuture<'a, Option<SeenKey>> {
        Box::pin(async move {
            let call = Call::Key(topic.clone(), key);
            let replies = self.call_awaited(&call, self.confirm_limit(), is_healthy).await;
            let answers = replies.into_iter().filter_map(|(_, reply)| match reply {
                Ok(Reply::Key(answer)) => Some(answer),
                _ => None,
            });
            first_use(&Vec::from_iter(answers.chain([self.key_here(topic, key)])), store)
        })
    }

    pub(super) fn key_here(&self, topic: &Topic, key: OnceKey) -> KeyAnswer {
        let seen = self.registry.keys().get(topic.namespace(), key, self.clock.unix_ms());
        let (seen, history) = (seen.filter(|it| !it.is_lost), self.registry.history());
        let is_logged = seen.is_some_and(|SeenKey { used, .. }| {
            used.start == history.start()
                || history.copies.lock().upto(used.start) >= Some(used.first)
        });
        KeyAnswer { seen, is_logged, value: history.value_has_key(topic, key) }
    }
}

#[cfg(test)]
mod tests {
    use waxwing_pubsub::once::{Durability, KeyUse};

    use super::super::tests::start;
    use super::*;

    /// One node knows the key of a message with the stamp 5, and another one has a value.
    #[test]
    fn repeat_is_appended_only_to_save_its_message() {
        let key = OnceKey::parse(b"key").unwrap();
        let used = KeyUse { key, start: start(), first: 1, time_ms: 0 };
        for (copied, is_logged, other_stamp, is_appended) in
            [(1, false, 4, false), (0, true, 4, true), (0, true, 6, false), (0, false, 6, true)]
        {
            let durability = Durability { copied, stored: None };
            let seen = Some(SeenKey { used, durability, is_lost: false });
            let answers = [
                KeyAnswer { seen, is_logged, value: (Stamp(5), is_logged) },
                KeyAnswer { seen: None, is_logged: false, value: (Stamp(other_stamp), false) },
            ];
            assert_eq!(first_use(&answers, false).is_none(), is_appended, "{answers:?}");
        }
    }
}
