//! Collects the facts about a question from all nodes.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use futures_util::future::join_all;
use waxwing_base::types::{Namespace, SessionId, Topic};
use waxwing_broker::View;
use waxwing_membership::MemberState;
use waxwing_pubsub::history::Since;

use super::facts::{
    ClientQuery, ClientRow, Facts, MessageRow, NodeClients, NodeFacts, RefusedRow, TopicFacts,
    TopicName,
};
use super::question::{self, About, Kind, Reading};
use super::{messages, similar};
use crate::StatusHandle;
use crate::database::TopicDelay;
use crate::overview::summary::INTERNAL;
use crate::peers::{Call, Reply};

/// How long a node may take for each of the two calls.
const ANSWER_MAX: Duration = Duration::from_secs(2);
/// How long reading kept messages may take.
const HISTORY_MAX: Duration = Duration::from_secs(1);
/// How long reading a topic with state may take.
const DATABASE_MAX: Duration = Duration::from_secs(2);
/// Kept messages of a topic in an answer.
pub(super) const KEPT_MAX: u32 = 20;
/// Topics whose kept messages are read.
const KEPT_TOPICS_MAX: usize = 4;
/// Topics with similar names in an answer.
const SIMILAR_MAX: usize = 3;
/// How long the search for them may take.
const SIMILAR_TIME_MAX: Duration = Duration::from_secs(1);

/// What the nodes know about one reading of a question.
struct Found {
    nodes: Vec<NodeFacts>,
    /// All refusals about the topic.
    of_topic: Vec<RefusedRow>,
}

impl StatusHandle {
    pub(super) async fn facts(&self, readings: Vec<Reading>, view: &View) -> Facts {
        let reading = readings[0].clone();
        let facts = self.facts_of_readings(readings, view).await;
        let is_found = match facts.about.kind {
            Kind::Topic => facts.topics.iter().any(|it| it.subscriptions > 0 || it.followed_s > 0),
            _ => facts.nodes.iter().any(|node| node.clients.who().next().is_some()),
        };
        if is_found || reading.client.is_empty() {
            return facts;
        }
        let Some((topic, session)) = self.presence_of(&reading, |it| view.includes(it)) else {
            return facts;
        };
        let is_other = |it: &Namespace| it != topic.namespace();
        let other = (*view == View::All).then(|| self.presence_of(&reading, is_other)).flatten();
        if let Some((other, _)) = other {
            let tenants = [&topic, &other].map(|it| it.namespace().to_string()).into();
            return Facts { about: About::new(reading, &[], view), tenants, ..Facts::default() };
        }
        let (text, namespace) = (session.to_string(), topic.namespace().tenant().to_string());
        let query = ClientQuery { text, topic: reading.topic.clone(), namespace };
        let nodes = self.clients_everywhere(query).await;
        let about = About::new(reading, &nodes, view);
        Facts { about, nodes, present_in: topic.to_string(), ..Facts::default() }
    }

    async fn facts_of_readings(&self, mut readings: Vec<Reading>, view: &View) -> Facts {
        let searches = readings.iter().map(|reading| self.search(reading, view));
        let (mut found, of_topics): (Vec<_>, Vec<_>) =
            join_all(searches).await.into_iter().map(|it| (it.nodes, it.of_topic)).unzip();
        let at = question::choose(&readings, &found);
        let word = readings.first().map(|first| first.client.clone()).unwrap_or_default();
        let (mut nodes, reading) = (found.swap_remove(at), readings.swap_remove(at));
        let mut publishes = of_topics.into_iter().nth(at).unwrap_or_default();
        publishes.retain(|row| row.request == "publish" && row.topic == reading.topic);
        let mut about = About::new(reading, &nodes, view);
        let moved = match question::left_session(&about, &nodes) {
            Some(session) => self.connected_client(session, &about.topic, view).await,
            None => None,
        };
        let is_known = !about.client.is_empty()
            && nodes.iter().any(|node| node.clients.who().next().is_some());
        let lower = word.to_lowercase();
        let other_name = if is_known || lower == word {
            String::new()
        } else {
            let client = self.connected_client(lower.clone(), "", view).await;
            client.map(|_| lower).unwrap_or_default()
        };
        let deps = &self.shared.deps;
        let is_of_app = |name: &TopicName| deps.broker.authenticator().is_of_app(&name.namespace);
        let is_about_app = about.topics.is_empty() || about.topics.iter().any(is_of_app);
        let app_file = deps.node.app_file.clone().filter(|_| is_about_app);
        if about.topics.is_empty() {
            return Facts {
                about,
                nodes,
                publishes,
                moved,
                other_name,
                app_file,
                ..Facts::default()
            };
        }

        let topics = self.topics_everywhere(&about.topics, &mut nodes, view).await;
        if about.kind == Kind::Topic {
            // Without a client, the topic is wherever it has subscribers.
            let used = topics.iter().filter(|facts| facts.subscriptions > 0);
            let used: BTreeSet<_> = used.map(|facts| facts.name.clone()).collect();
            if !used.is_empty() {
                about.topics = used.into_iter().collect();
            }
        }
        let is_unused = topics.iter().all(|it| it.subscriptions == 0 && it.followed_s == 0);
        let similar = async {
            match about.topics.first().filter(|_| is_unused && about.kind == Kind::Topic) {
                Some(name) => self.similar_topics(name).await,
                None => Vec::new(),
            }
        };
        let delays = join_all(about.topics.iter().map(|name| self.delay(name)));
        let (kept, similar, delays) = tokio::join!(self.kept_messages(&topics), similar, delays);
        let delay = delays.into_iter().flatten().next().unwrap_or_default();
        Facts {
            about,
            nodes,
            publishes,
            topics,
            kept,
            similar,
            moved,
            other_name,
            app_file,
            delay,
            ..Facts::default()
        }
    }

    /// Reads from the database what keeps the events of a topic with state waiting.
    async fn delay(&self, name: &TopicName) -> Option<TopicDelay> {
        let deps = &self.shared.deps;
        let database = deps.dispatcher.as_ref()?.database().ok()?;
        let namespace = Namespace::parse(&name.namespace).ok()?;
        deps.broker.authenticator().state_handler(&namespace, &name.topic)?;
        let arguments = [Some(name.namespace.as_str()), Some(name.topic.as_str())];
        let read = tokio::time::timeout(DATABASE_MAX, database.json("state_show", &arguments));
        let delay: TopicDelay = serde_json::from_str(&read.await.ok()?.ok()?).ok()?;
        (delay.blocked.is_some() || delay.outage.is_some()).then_some(delay)
    }

    /// A presence whose key is the client, and its session. It is in the topic of the reading, if
    /// that names one.
    fn presence_of(
        &self,
        reading: &Reading,
        is_searched: impl Fn(&Namespace) -> bool,
    ) -> Option<(Topic, SessionId)> {
        self.shared.deps.replicator.find_key(&reading.client, |topic| {
            let namespace = topic.namespace();
            (reading.topic.is_empty() || topic.name() == reading.topic.as_bytes())
                && !namespace.as_str().starts_with(INTERNAL)
                && is_searched(namespace)
        })
    }

    /// A connected client with this name or session on any node.
    async fn connected_client(
        &self,
        client: String,
        topic: &str,
        view: &View,
    ) -> Option<ClientRow> {
        let namespace = view.namespace().map(ToString::to_string).unwrap_or_default();
        let query = ClientQuery { text: client, topic: topic.to_owned(), namespace };
        let nodes = Box::pin(self.clients_everywhere(query)).await;
        let mut clients = nodes.into_iter().flat_map(|node| node.clients.clients);
        clients.find(|client| client.is_connected)
    }

    async fn search(&self, reading: &Reading, view: &View) -> Found {
        let query = |text: &str| ClientQuery {
            text: text.to_owned(),
            topic: reading.topic.clone(),
            namespace: view.namespace().map(ToString::to_string).unwrap_or_default(),
        };
        let refused = |nodes: &[NodeFacts]| -> Vec<RefusedRow> {
            nodes.iter().flat_map(|node| node.clients.refused.clone()).collect()
        };
        if reading.topic.is_empty() {
            let nodes = self.clients_everywhere(query(&reading.client)).await;
            return Found { nodes, of_topic: Vec::new() };
        }
        // Without a client, this finds all refusals about the topic.
        let of_topic = self.clients_everywhere(query(""));
        if reading.client.is_empty() {
            let nodes = of_topic.await;
            return Found { of_topic: refused(&nodes), nodes };
        }
        let of_client = self.clients_everywhere(query(&reading.client));
        let (nodes, of_topic) = tokio::join!(of_client, of_topic);
        Found { nodes, of_topic: refused(&of_topic) }
    }

    /// Lets all nodes search for clients. This node comes first, and members that are down last.
    async fn clients_everywhere(&self, query: ClientQuery) -> Vec<NodeFacts> {
        let deps = &self.shared.deps;
        let own = self.clients_here(&query).await;
        let asked_ms = deps.clock.unix_ms();
        let replies = self.call_peers(&Call::Clients(query), ANSWER_MAX).await;
        let answered_ms = deps.clock.unix_ms();
        let members = deps.membership.members();
        let name = deps.node.name.to_string();
        let mut nodes = vec![node(name, own, 0)];
        for (peer, reply) in replies {
            let name = peer.to_string();
            let silence = match reply {
                Ok(Reply::Clients(clients)) => {
                    let ahead_ms = clock_ahead(clients.time_ms, asked_ms, answered_ms);
                    nodes.push(node(name, *clients, ahead_ms));
                    continue;
                }
                Ok(_) => "its answer belongs to another call".to_owned(),
                Err(why) => why,
            };
            let state = members.get(&peer).map_or(MemberState::Down, |member| member.state);
            let state = state.as_str().to_owned();
            nodes.push(NodeFacts { name, state, silence, ..NodeFacts::default() });
        }
        for member in members.iter().filter(|member| member.state == MemberState::Down) {
            let name = member.name.to_string();
            if nodes.iter().any(|node| node.name == name) {
                continue;
            }
            let silence = member.problem.clone().unwrap_or_else(|| "it is down".to_owned());
            let state = member.state.as_str().to_owned();
            nodes.push(NodeFacts { name, state, silence, ..NodeFacts::default() });
        }
        nodes
    }

    /// What all nodes know about these topics. If the operator may see all namespaces, the result
    /// includes other namespaces in which a topic of this name has subscribers. Notes in `nodes`
    /// which ones have not answered.
    async fn topics_everywhere(
        &self,
        topics: &[TopicName],
        nodes: &mut [NodeFacts],
        view: &View,
    ) -> Vec<TopicFacts> {
        let mut topics = topics.to_vec();
        if *view == View::All
            && let Some(topic) = topics.first().map(|first| first.topic.clone())
        {
            topics.push(TopicName { namespace: String::new(), topic });
        }
        let mut all = self.topics_here(&topics);
        for (peer, reply) in self.call_peers(&Call::Topics(topics), ANSWER_MAX).await {
            match (reply, nodes.iter_mut().find(|node| node.name == peer.as_str())) {
                (Ok(Reply::Topics(facts)), _) => all.extend(facts),
                (Err(why), Some(node)) => node.silence = why,
                _ => {}
            }
        }
        all
    }

    /// Reads the last messages of topics with history, without their content.
    async fn kept_messages(&self, topics: &[TopicFacts]) -> BTreeMap<TopicName, Vec<MessageRow>> {
        let deps = &self.shared.deps;
        let names = topics.iter().filter(|facts| facts.has_history).map(|facts| &facts.name);
        let names: BTreeSet<&TopicName> = names.collect();
        let reads = names.into_iter().take(KEPT_TOPICS_MAX).map(|name| async move {
            let topic = self.topic(&Namespace::parse(&name.namespace).ok()?, &name.topic)?;
            let read = deps.router.history().read_page(topic, Since::Last(KEPT_MAX), KEPT_MAX);
            let page = tokio::time::timeout(HISTORY_MAX + self.shared.deps.links.margin(), read)
                .await
                .ok()?;
            let now_ms = deps.clock.unix_ms();
            let mut rows = Vec::new();
            for batch in page.batches.iter().rev() {
                // A copy, so that the encoded form does not stay in the log.
                let of_batch = messages::rows(&batch.without_forms(), KEPT_MAX as usize);
                let ago_s = now_ms.saturating_sub(batch.head().time_ms) as f64 / 1_000.0;
                rows.extend(of_batch.into_iter().map(|row| MessageRow { ago_s, ..row }));
            }
            Some((name.clone(), rows))
        });
        join_all(reads).await.into_iter().flatten().collect()
    }

    /// Topics with subscribers and a similar name.
    async fn similar_topics(&self, name: &TopicName) -> Vec<String> {
        let Ok(namespace) = Namespace::parse(&name.namespace) else { return Vec::new() };
        // A typo is seldom in the last part of the name, as in `rooms:7`. So the nodes return only
        // the names with the same last part.
        let end = name.topic.rsplit(|c: char| !c.is_alphanumeric()).next().unwrap_or_default();
        let glob = if end == name.topic { String::new() } else { format!("*{end}") };
        let found = self.shared.deps.router.names(&namespace, glob.into());
        let Ok(Ok(found)) = tokio::time::timeout(SIMILAR_TIME_MAX, found).await else {
            return Vec::new();
        };
        let found = found.iter().filter_map(|found| std::str::from_utf8(found).ok());
        let found = found.filter(|found| similar::is_typo(found, &name.topic));
        found.take(SIMILAR_MAX).map(str::to_owned).collect()
    }
}

fn node(name: String, clients: NodeClients, clock_ahead_ms: i64) -> NodeFacts {
    let state = clients.state.clone();
    NodeFacts { name, state, silence: String::new(), clock_ahead_ms, clients }
}

/// How much the clock of another node is ahead at least. The node has read `time_ms` between the
/// other two times.
fn clock_ahead(time_ms: u64, asked_ms: u64, answered_ms: u64) -> i64 {
    let own_ms = time_ms.clamp(asked_ms, answered_ms.max(asked_ms));
    i64::try_from(i128::from(time_ms) - i128::from(own_ms)).unwrap_or(i64::MAX)
}

#[cfg(test)]
mod tests {
    use super::clock_ahead;

    #[test]
    fn slow_answer_shows_no_clock_difference() {
        for (time_ms, expected) in [(900, -100), (1_000, 0), (1_500, 0), (3_500, 500)] {
            assert_eq!(clock_ahead(time_ms, 1_000, 3_000), expected);
        }
        // This node's clock was set back meanwhile.
        assert_eq!(clock_ahead(2_000, 3_000, 1_000), -1_000);
    }
}
