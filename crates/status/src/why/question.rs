//! Decides which word of a question is the client, and which one is the topic.
//!
//! The first word is a client if any node knows a client of this name. Otherwise, the words can be
//! in the other order. A single word is then a topic.

use std::collections::BTreeSet;
use std::net::{IpAddr, SocketAddr};

use waxwing_base::types::SessionId;
use waxwing_broker::{BrokerError, View, without_secret};

use super::facts::{NodeFacts, TopicName, WhoRow};

/// The maximum length of a word.
pub(super) const WORD_MAX: usize = 1_024;
/// Namespaces of one client. Different clients can have the same name.
const NAMESPACES_MAX: usize = 8;

/// A question of an operator: why does this client get no messages?
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Question {
    /// A user, a server, a session, the address of a client, or a topic.
    pub about: String,
    /// The topic that the client should receive. May be empty.
    pub topic: String,
}

/// One way to understand the question. At most one of the two names is empty.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) struct Reading {
    pub client: String,
    pub topic: String,
}

/// What the question is about.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) struct About {
    pub kind: Kind,
    /// The client's name as the operator wrote it. Empty if the question is about a topic only.
    pub client: String,
    /// Empty if the question is about a client only.
    pub topic: String,
    /// The topics that it can mean: one for each namespace that the client was seen in.
    pub topics: Vec<TopicName>,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(super) enum Kind {
    /// Also a client that no node knows.
    #[default]
    User,
    Key,
    Server,
    Session,
    Address,
    Topic,
}

impl Kind {
    pub(super) const fn as_str(self) -> &'static str {
        match self {
            Self::User => "user",
            Self::Key => "key",
            Self::Server => "server",
            Self::Session => "session",
            Self::Address => "address",
            Self::Topic => "topic",
        }
    }
}

impl Question {
    /// All ways to understand the question, the likeliest first.
    pub(super) fn readings(&self) -> Result<Vec<Reading>, BrokerError> {
        let (about, topic) = (clean(&self.about)?, clean(&self.topic)?);
        let reading =
            |client: &str, topic: &str| Reading { client: client.into(), topic: topic.into() };
        match (&about[..], &topic[..]) {
            ("", "") => Err(invalid("name a client or a topic")),
            ("", topic) => Ok(vec![reading("", topic)]),
            (about, "") => Ok(vec![reading(about, ""), reading("", about)]),
            (about, topic) => Ok(vec![reading(about, topic), reading(topic, about)]),
        }
    }
}

/// The index of the right reading. `found` has the nodes' answers to each reading.
pub(super) fn choose(readings: &[Reading], found: &[Vec<NodeFacts>]) -> usize {
    let is_known = |nodes: &[NodeFacts]| nodes.iter().any(|it| it.clients.who().next().is_some());
    let mut both = readings.iter().zip(found);
    let known = both.position(|(reading, nodes)| !reading.client.is_empty() && is_known(nodes));
    known.or_else(|| readings.iter().position(|it| it.client.is_empty())).unwrap_or(0)
}

/// The session of a client whose connections in these answers have all ended. It can have a new
/// one, with another address.
pub(super) fn left_session(about: &About, nodes: &[NodeFacts]) -> Option<String> {
    let mut clients = nodes.iter().flat_map(|node| &node.clients.clients);
    if about.client.is_empty() || clients.any(|client| client.is_connected) {
        return None;
    }
    let ended = nodes.iter().flat_map(|node| &node.clients.ended);
    let last = ended.min_by(|one, other| one.ended_s.total_cmp(&other.ended_s))?;
    Some(last.who.session.clone()).filter(|session| !session.is_empty())
}

impl About {
    pub(super) fn new(reading: Reading, nodes: &[NodeFacts], view: &View) -> Self {
        let Reading { client, topic } = reading;
        let mut namespaces =
            if client.is_empty() { BTreeSet::new() } else { namespaces_of_clients(nodes) };
        if namespaces.is_empty() {
            namespaces.insert(view.namespace().cloned().unwrap_or_default().to_string());
        }
        let mut topics = Vec::new();
        if !topic.is_empty() {
            let name = |namespace| TopicName { namespace, topic: topic.clone() };
            topics.extend(namespaces.into_iter().take(NAMESPACES_MAX).map(name));
        }
        let kind = if client.is_empty() { Kind::Topic } else { kind_of(&client, nodes) };
        Self { kind, client, topic, topics }
    }
}

/// A connected client has one namespace, even if others have refused it before.
pub(super) fn namespaces_of_clients(nodes: &[NodeFacts]) -> BTreeSet<String> {
    let connected = nodes.iter().flat_map(|node| &node.clients.clients);
    let mut namespaces: BTreeSet<_> = connected.map(|row| row.who.namespace.clone()).collect();
    if namespaces.is_empty() {
        let all = nodes.iter().flat_map(|node| node.clients.who());
        namespaces.extend(all.map(|who| who.namespace.clone()));
    }
    namespaces.remove("");
    namespaces
}

fn kind_of(client: &str, nodes: &[NodeFacts]) -> Kind {
    let is_any = |name: fn(&WhoRow) -> &str| {
        nodes.iter().flat_map(|node| node.clients.who()).any(|who| name(who) == client)
    };
    if is_any(|who| &who.user) {
        Kind::User
    } else if is_any(|who| &who.key) {
        Kind::Key
    } else if SessionId::parse(client).is_some() {
        Kind::Session
    } else if client.parse::<SocketAddr>().is_ok() || client.parse::<IpAddr>().is_ok() {
        Kind::Address
    } else if is_any(|who| &who.name) {
        Kind::Server
    } else {
        Kind::User
    }
}

fn invalid(what: &str) -> BrokerError {
    BrokerError::Invalid(what.to_owned())
}

/// Replaces a key or token, which an operator may have pasted, by the name of its client.
fn clean(word: &str) -> Result<String, BrokerError> {
    let name = without_secret(word);
    if name.is_empty() && !word.trim().is_empty() {
        return Err(invalid(
            "this token names no user; enter the user or the address of the client",
        ));
    }
    if name.len() > WORD_MAX {
        return Err(invalid(&format!(
            "a name of {} bytes is longer than {WORD_MAX} bytes",
            name.len()
        )));
    }
    Ok(name.into_owned())
}

#[cfg(test)]
mod tests {
    use waxwing_base::types::Namespace;
    use waxwing_broker::{BrokerError, View};
    use waxwing_rights::development;
    use waxwing_rights::key::{RANDOM_LEN, generate};

    use super::{About, Kind, Question, Reading, WORD_MAX, choose};
    use crate::why::facts::{ClientRow, NodeClients, NodeFacts, RefusedRow, TopicName, WhoRow};

    fn question(about: &str, topic: &str) -> Question {
        Question { about: about.to_owned(), topic: topic.to_owned() }
    }

    fn reading(client: &str, topic: &str) -> Reading {
        Reading { client: client.to_owned(), topic: topic.to_owned() }
    }

    /// A node that has refused a client of this namespace.
    fn refused(user: &str, namespace: &str) -> Vec<NodeFacts> {
        let who =
            WhoRow { user: user.to_owned(), namespace: namespace.to_owned(), ..WhoRow::default() };
        let refused = vec![RefusedRow { who, ..RefusedRow::default() }];
        let clients = NodeClients { refused, ..NodeClients::default() };
        vec![NodeFacts { clients, ..NodeFacts::default() }]
    }

    #[test]
    fn word_is_client_if_any_node_knows_it() {
        let one = question("42", "").readings().unwrap();
        assert_eq!(one, [reading("42", ""), reading("", "42")]);
        let both = question(" room:7", "42 ").readings().unwrap();
        assert_eq!(both, [reading("room:7", "42"), reading("42", "room:7")]);
        let unknown = || vec![NodeFacts::default()];
        for (readings, found, expected) in [
            (&one, [refused("42", ""), refused("ann", "")], 0),
            (&one, [unknown(), refused("ann", "")], 1),
            (&one, [unknown(), unknown()], 1),
            (&both, [unknown(), refused("42", "")], 1),
            (&both, [unknown(), unknown()], 0),
        ] {
            assert_eq!(choose(readings, &found), expected, "{readings:?} {found:?}");
        }
        assert_eq!(question("", "room:7").readings().unwrap(), [reading("", "room:7")]);
    }

    #[test]
    fn topic_is_in_the_namespaces_of_the_client() {
        let shop = View::Namespace(Namespace::parse("shop").unwrap());
        let mut connected = refused("42", "acme");
        let row = connected[0].clients.refused[0].clone();
        let who = WhoRow { namespace: "shop".to_owned(), ..row.who };
        connected[0].clients.clients.push(ClientRow { who, ..ClientRow::default() });
        for (reading, nodes, view, kind, namespace) in [
            (reading("42", "a"), refused("42", "acme"), &View::All, Kind::User, "acme"),
            (reading("42", "a"), connected, &View::All, Kind::User, "shop"),
            (reading("42", "a"), refused("42", ""), &View::All, Kind::User, "default"),
            (reading("10.0.0.9:5", "a"), vec![], &View::All, Kind::Address, "default"),
            (reading(&"0".repeat(32), "a"), vec![], &View::All, Kind::Session, "default"),
            (reading("", "a"), refused("42", "acme"), &shop, Kind::Topic, "shop"),
        ] {
            let about = About::new(reading, &nodes, view);
            let topic = TopicName { namespace: namespace.to_owned(), topic: "a".to_owned() };
            assert_eq!((about.kind, about.topics), (kind, vec![topic]), "{}", about.client);
        }
        assert!(About::new(reading("42", ""), &[], &View::All).topics.is_empty());
    }

    #[test]
    fn secrets_are_replaced_by_names() {
        let (id, key) = generate(&[7; RANDOM_LEN]);
        let named = question(&key, &development::token("ann", 1)).readings().unwrap();
        assert_eq!(named[0], reading(&id, "ann"));
        let invalid = [development::token("", 1), String::new(), "x".repeat(WORD_MAX + 1)];
        for invalid in invalid {
            assert!(matches!(question(&invalid, "").readings(), Err(BrokerError::Invalid(_))));
        }
    }
}
