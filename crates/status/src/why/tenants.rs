//! Keeps tenants apart. Two customers can use the same names for their users and topics, so what
//! one of them does explains nothing about the other.

use std::collections::BTreeSet;

use super::facts::{Facts, WhoRow};
use super::question::Kind;

impl Facts {
    /// Notes the namespaces of the question if a tenant is one of several, and removes the facts of
    /// all other tenants.
    pub(super) fn keep_tenants_apart(&mut self, is_tenant: impl Fn(&str) -> bool) {
        let own: BTreeSet<String> = if self.about.kind == Kind::Topic {
            self.about.topics.iter().map(|name| name.namespace.clone()).collect()
        } else {
            super::question::namespaces_of_clients(&self.nodes)
        };
        let stays = |namespace: &str| own.contains(namespace) || !is_tenant(namespace);
        let is_own = |who: &WhoRow| who.namespace.is_empty() || stays(&who.namespace);
        // The topic is in the namespace of the view if no node knows the client.
        let is_asked = |name| self.about.topics.contains(name);
        let topics =
            self.topics.iter().filter(|it| stays(&it.name.namespace) || is_asked(&it.name));
        self.topics = topics.cloned().collect();
        self.kept.retain(|name, _| self.topics.iter().any(|it| it.name == *name));
        self.publishes.retain(|row| is_own(&row.who));
        for node in &mut self.nodes {
            node.clients.refused.retain(|row| is_own(&row.who));
            node.clients.ended.retain(|row| is_own(&row.who));
            node.clients.slow.retain(|row| is_own(&row.who));
        }
        if own.len() > 1 && own.iter().any(|namespace| is_tenant(namespace)) {
            self.tenants = own.into_iter().collect();
        }
    }
}
