//! What a developer sees in `waxwing dev`: the topics and people of all namespaces, and the content
//! of messages.
//!
//! Invariant: only the token of `waxwing dev` gives a `Developer`. Other nodes have no token.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use serde::{Deserialize, Serialize};
use waxwing_base::types::{Namespace, Topic};
use waxwing_broker::{BrokerError, SessionFilter, View};

use super::overview::summary::INTERNAL;
use super::peers::{Call, Reply};
use super::{FollowedContent, StatusHandle, TopicName};

/// The maximum number of sessions that a node visits, and of the rows in each list.
const ROWS_MAX: usize = 1_000;
/// The directory lacks the clients of a node that answers later.
const ANSWER_MAX: Duration = Duration::from_millis(700);

/// Proof that a request has the token of `waxwing dev`.
#[derive(Debug, Clone)]
pub struct Developer(StatusHandle);

/// The JSON document of `GET /status/dev`. Rows are sorted by namespace and name.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Directory {
    /// Topics with subscribers, presences or kept messages.
    pub topics: Vec<TopicRow>,
    pub people: Vec<PersonRow>,
    /// Whether rows are missing, because of a limit or a node that has not answered.
    pub is_partial: bool,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct TopicRow {
    #[serde(flatten)]
    pub name: TopicName,
    /// Without subscriptions to patterns.
    pub subscriptions: u64,
    /// The number of presence keys.
    pub present: u64,
}

/// A connected user.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct PersonRow {
    pub namespace: String,
    /// The user that the token names.
    pub user: String,
    pub connections: u64,
    /// With the topics of live parts, and the channel of each part that has none.
    pub topics: BTreeSet<String>,
}

impl StatusHandle {
    /// `None` unless this is the token of the `waxwing dev` that has started the node. Compares in
    /// constant time.
    pub fn developer(&self, token: &[u8]) -> Option<Developer> {
        let expected = self.shared.deps.node.development_token.as_ref()?;
        (!token.is_empty() && expected.matches(token)).then(|| Developer(self.clone()))
    }

    /// The clients and the kept messages of this node, and the presences of all nodes.
    pub(super) async fn directory_here(&self) -> Directory {
        let deps = &self.shared.deps;
        let filter = SessionFilter { limit: ROWS_MAX, ..SessionFilter::default() };
        let (sessions, total) = deps.broker.list(&filter, &View::All);
        let mut here = Directory { is_partial: total > ROWS_MAX as u64, ..Directory::default() };
        let ids: Vec<_> = sessions.iter().filter(|it| it.attached).map(|it| it.id).collect();
        for client in deps.broker.clients(&ids, &View::All) {
            let id = client.name.session.map(|id| id.to_string()).unwrap_or_default();
            let Ok(session) = deps.broker.describe(&id, &View::All) else { continue };
            let namespace = session.namespace.to_string();
            let parts = match (&client.name.namespace, client.name.session) {
                (Some(namespace), Some(session)) => deps.live.parts_of(namespace, session).await,
                _ => Vec::new(),
            };
            // The node subscribes for parts, so the session lacks their topics.
            let mut topics = BTreeSet::from_iter(session.topics);
            topics.extend(parts.iter().flat_map(|part| &part.topics).cloned());
            here.topics.extend(topics.iter().map(|topic| {
                let name = TopicName { namespace: namespace.clone(), topic: topic.clone() };
                TopicRow { name, subscriptions: 1, present: 0 }
            }));
            if !client.name.user.is_empty() {
                let user = client.name.user.to_string();
                let without_topics = parts.into_iter().filter(|part| part.topics.is_empty());
                topics.extend(without_topics.map(|part| part.channel));
                here.people.push(PersonRow { namespace, user, connections: 1, topics });
            }
        }
        let present = deps.replicator.topics().into_iter();
        let present = present.map(|(topic, count)| (topic, count.keys as u64));
        let kept = deps.router.history().kept_topics(ROWS_MAX + 1);
        here.is_partial |= kept.len() > ROWS_MAX;
        let kept = kept.into_iter().map(|topic| (topic, 0));
        let is_shown = |topic: &Topic| !topic.namespace().as_str().starts_with(INTERNAL);
        for (topic, present) in present.chain(kept).filter(|(topic, _)| is_shown(topic)) {
            let namespace = topic.namespace().tenant().to_string();
            let name = TopicName { namespace, topic: topic.to_string() };
            here.topics.push(TopicRow { name, subscriptions: 0, present });
        }
        merge([here])
    }
}

impl Developer {
    /// The topics and people of all nodes.
    pub async fn directory(&self) -> Directory {
        let replies = self.0.call_peers(&Call::Directory, ANSWER_MAX).await;
        let of_peers = replies.into_iter().map(|(_, reply)| match reply {
            Ok(Reply::Directory(directory)) => directory,
            _ => Directory { is_partial: true, ..Directory::default() },
        });
        merge(of_peers.chain([self.0.directory_here().await]))
    }

    /// Follows the topic, and returns the latest batches since then.
    pub fn follow(
        &self,
        namespace: &Namespace,
        topic: &str,
    ) -> Result<FollowedContent, BrokerError> {
        let deps = &self.0.shared.deps;
        let topic = deps.router.hasher().topic(namespace, topic, deps.limits.get().topic)?;
        self.0.follow_topic(topic.clone())?;
        let content = self.0.shared.followed.content(&topic);
        let me = deps.membership.me();
        let follower = format!("{}/{}/{}", me.name, me.incarnation.0, content.follower);
        Ok(FollowedContent { follower, ..content })
    }
}

/// Joins the rows with the same name.
fn merge(parts: impl IntoIterator<Item = Directory>) -> Directory {
    let mut topics = BTreeMap::<TopicName, (u64, u64)>::new();
    let mut people = BTreeMap::<(String, String), (u64, BTreeSet<String>)>::new();
    let mut is_partial = false;
    for part in parts {
        is_partial |= part.is_partial;
        for row in part.topics {
            let (subscriptions, present) = topics.entry(row.name).or_default();
            *subscriptions += row.subscriptions;
            // Each node knows all presences.
            *present = row.present.max(*present);
        }
        for row in part.people {
            let (connections, topics) = people.entry((row.namespace, row.user)).or_default();
            *connections += row.connections;
            topics.extend(row.topics);
        }
    }
    is_partial |= topics.len().max(people.len()) > ROWS_MAX;
    let topics = topics.into_iter().map(|(name, (subscriptions, present))| TopicRow {
        name,
        subscriptions,
        present,
    });
    let people = people.into_iter().map(|((namespace, user), (connections, topics))| PersonRow {
        namespace,
        user,
        connections,
        topics,
    });
    let (topics, people) = (topics.take(ROWS_MAX).collect(), people.take(ROWS_MAX).collect());
    Directory { topics, people, is_partial }
}
