//! Questions about the facts that several rules have.

use crate::why::facts::{
    AccessRow, ClientRow, EndedRow, Facts, MessageRow, NodeFacts, RefusedRow, TopicFacts, WhoRow,
};
use crate::words::{quoted, short};

impl ClientRow {
    /// Whether the client receives the topic of the question.
    fn receives(&self) -> bool {
        let access = self.access.as_ref();
        access.is_some_and(|access| access.is_subscribed || !access.pattern.is_empty())
    }
}

impl WhoRow {
    /// Whether the client has sent a token or a key.
    pub(super) fn credential(&self) -> &'static str {
        if self.key.is_empty() { "token" } else { "key" }
    }

    /// The best name that the nodes have for the client.
    pub(super) fn name(&self) -> String {
        let names = [&self.user, &self.name, &self.key, &self.address];
        let name = names.into_iter().find(|name| !name.is_empty());
        name.map_or_else(|| "a client".to_owned(), |name| short(name))
    }
}

impl Facts {
    pub(super) fn has_client(&self) -> bool {
        !self.about.client.is_empty()
    }

    pub(super) fn has_topic(&self) -> bool {
        !self.about.topic.is_empty()
    }

    /// The client as the operator has named it.
    pub(super) fn client(&self) -> String {
        short(&self.about.client)
    }

    pub(super) fn topic(&self) -> String {
        quoted(&self.about.topic)
    }

    /// The client of a refusal. A question about a topic has no client, so the refusal names it.
    pub(super) fn name(&self, who: &WhoRow) -> String {
        if self.has_client() { self.client() } else { who.name() }
    }

    pub(super) fn connected(&self) -> impl Iterator<Item = &ClientRow> {
        let clients = self.nodes.iter().flat_map(|node| &node.clients.clients);
        clients.filter(|client| client.is_connected)
    }

    pub(super) fn is_connected(&self) -> bool {
        self.connected().next().is_some()
    }

    /// The beginning of a sentence about a refused connection.
    pub(super) fn describe_refusal(&self) -> String {
        let client = self.client();
        if self.is_connected() {
            return format!("{client} is connected, but was also refused");
        }
        format!("{client} can't connect")
    }

    /// The connections that receive the topic. If the question names no topic, all connections.
    pub(super) fn receivers(&self) -> impl Iterator<Item = &ClientRow> {
        self.connected().filter(|client| !self.has_topic() || client.receives())
    }

    pub(super) fn is_receiving(&self) -> bool {
        self.receivers().next().is_some()
    }

    /// Whether a connected client may join the topic. `None` if one of its connections receives it.
    pub(super) fn access(&self) -> Option<&AccessRow> {
        if !self.has_topic() || self.is_receiving() {
            return None;
        }
        self.connected().find_map(|client| client.access.as_ref())
    }

    /// Whether any node has a connection, a refusal or an ended connection of the client.
    pub(super) fn is_known(&self) -> bool {
        self.has_client() && self.nodes.iter().any(|node| node.clients.who().next().is_some())
    }

    /// Nodes that have not answered, those that are down first.
    pub(super) fn silent(&self) -> impl Iterator<Item = &NodeFacts> {
        let is_silent = |node: &&NodeFacts| !node.silence.is_empty();
        let down = self.nodes.iter().filter(is_silent).filter(|node| node.state == "down");
        down.chain(self.nodes.iter().filter(is_silent).filter(|node| node.state != "down"))
    }

    pub(super) fn node(&self, name: &str) -> Option<&NodeFacts> {
        self.nodes.iter().find(|node| node.name == name)
    }

    /// Refused connects, and refused joins of the topic, the latest first.
    pub(super) fn refusals(&self) -> Vec<&RefusedRow> {
        let refused = self.nodes.iter().flat_map(|node| &node.clients.refused);
        let mut refused: Vec<_> = refused.filter(|row| self.is_about(row)).collect();
        refused.sort_by(|one, other| one.last_s.total_cmp(&other.last_s));
        refused
    }

    fn is_about(&self, row: &RefusedRow) -> bool {
        match &row.request[..] {
            "connect" => true,
            // The module `live` explains the refusals of parts.
            "join" => !row.is_live && (!self.has_topic() || row.topic == self.about.topic),
            _ => false,
        }
    }

    /// The latest refusal for one of these reasons that still holds.
    pub(super) fn refusal(&self, request: &str, reasons: &[&str]) -> Option<&RefusedRow> {
        let mut refusals = self.refusals().into_iter();
        refusals.find(|row| {
            row.request == request && reasons.contains(&&row.reason[..]) && !self.is_over(row)
        })
    }

    /// Whether the refusal is out of date: the client has connected since, or has joined the topic.
    pub(super) fn is_over(&self, row: &RefusedRow) -> bool {
        if row.request == "connect" {
            // A refused client with a false name says nothing about the genuine one.
            if row.is_unverified {
                return self.is_genuine();
            }
            return self.connected().any(|client| client.since_s < row.last_s)
                || self.last_end().is_some_and(|end| end.ended_s < row.last_s);
        }
        if !self.has_client() {
            return self.subscriptions() > 0;
        }
        let is_in = |client: &ClientRow| {
            if self.has_topic() { client.receives() } else { client.topics.contains(&row.topic) }
        };
        // Another page of the same user may be in the topic, while this one is still refused.
        let mut own = self.connected().filter(|it| it.who.session == row.who.session).peekable();
        if own.peek().is_some() { own.any(is_in) } else { self.connected().any(is_in) }
    }

    /// Whether the nodes know a client with a valid credential.
    fn is_genuine(&self) -> bool {
        self.nodes.iter().map(|node| &node.clients).any(|known| {
            let is_refused = known.refused.iter().any(|row| !row.is_unverified);
            is_refused || !known.clients.is_empty() || !known.ended.is_empty()
        })
    }

    /// The connection of the client that ended last. The client can have a new one in `clients`.
    pub(super) fn last_end(&self) -> Option<&EndedRow> {
        self.latest_ended().filter(|_| self.has_client() && self.moved.is_none())
    }

    /// The client that left the topic last. Only for a question about a topic alone.
    pub(super) fn last_receiver(&self) -> Option<&EndedRow> {
        self.latest_ended().filter(|_| !self.has_client())
    }

    fn latest_ended(&self) -> Option<&EndedRow> {
        let ended = self.nodes.iter().flat_map(|node| &node.clients.ended);
        ended.min_by(|one, other| one.ended_s.total_cmp(&other.ended_s))
    }

    /// What the operator has to look at: a page in a browser, or another program.
    pub(super) fn program(&self) -> &'static str {
        let ended = self.last_end().map(|end| &end.who);
        let who = self.connected().next().map(|client| &client.who).or(ended);
        if who.is_some_and(|who| who.front != "web") { "program" } else { "page" }
    }

    /// What the nodes know about the topic, in the namespaces of the question.
    pub(super) fn own_topics(&self) -> impl Iterator<Item = &TopicFacts> {
        self.topics.iter().filter(|facts| self.about.topics.contains(&facts.name))
    }

    /// What the nodes know about topics with the same name in other namespaces.
    pub(super) fn other_topics(&self) -> impl Iterator<Item = &TopicFacts> {
        self.topics.iter().filter(|facts| !self.about.topics.contains(&facts.name))
    }

    /// Subscriptions to the topic on all nodes.
    pub(super) fn subscriptions(&self) -> u64 {
        self.own_topics().map(|facts| facts.subscriptions).sum()
    }

    /// Messages of the topic that nodes have kept or recorded.
    pub(in crate::why) fn messages(&self) -> impl Iterator<Item = &MessageRow> {
        let kept = self.kept.iter().filter(|(name, _)| self.about.topics.contains(name));
        let kept = kept.flat_map(|(_, messages)| messages);
        kept.chain(self.own_topics().flat_map(|facts| &facts.messages))
    }

    /// The age of the latest message in `messages`.
    pub(super) fn last_message_s(&self) -> Option<f64> {
        self.messages().map(|message| message.ago_s).min_by(f64::total_cmp)
    }
}
