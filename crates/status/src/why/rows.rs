//! Converts clients that the broker has found to rows, which nodes send to each other.

use waxwing_base::types::{NodeName, Time};
use waxwing_broker::{
    ClientName, EndedConnection, FoundClient, RefusalReason, RefusedRequest, TopicAccess,
};
use waxwing_live::PartReport;

use super::facts::{AccessRow, ClientRow, EndedRow, PartRow, RefusedRow, WhoRow};

/// The node and the moment of the rows.
#[derive(Debug, Clone, Copy)]
pub(super) struct Rows<'a> {
    pub node: &'a NodeName,
    pub now: Time,
    pub unix_ms: u64,
}

impl Rows<'_> {
    pub(super) fn client(&self, found: FoundClient) -> ClientRow {
        let mailbox = found.mailbox;
        ClientRow {
            who: WhoRow { name: found.server, ..self.who(found.name, found.program) },
            group: found.group,
            users: found.users,
            is_connected: found.is_connected,
            since_s: self.unix_ms.saturating_sub(found.since_ms) as f64 / 1_000.0,
            expires_in_s: found.expires_in_s,
            waiting_bytes: mailbox.bytes as u64,
            waiting_max: mailbox.limit as u64,
            delivered: mailbox.delivered,
            dropped: mailbox.dropped,
            topics: found.topics,
            patterns: found.patterns,
            subscriptions: found.subscriptions,
            access: found.access.map(access),
            parts: Vec::new(),
        }
    }

    pub(super) fn refused(&self, refused: RefusedRequest) -> RefusedRow {
        let is_unverified = refused.credential.as_ref().is_some_and(|it| !it.is_genuine);
        let claimed = refused.credential.unwrap_or_default();
        let ago = self.now.since(refused.last);
        let refused_at = signed(self.unix_ms / 1_000) - signed(ago.as_secs());
        let passed = |at: Option<u64>| at.map(|at| refused_at.saturating_sub(signed(at)));
        RefusedRow {
            who: self.who(refused.client, String::new()),
            request: refused.request.as_str().to_owned(),
            topic: refused.topic.into(),
            code: refused.code.to_owned(),
            reason: RefusalReason::of(refused.code).as_str().to_owned(),
            message: refused.message.into(),
            count: refused.count,
            first_s: self.now.since(refused.first).as_secs_f64(),
            last_s: ago.as_secs_f64(),
            allowed: refused.allowed.into_iter().map(Into::into).collect(),
            is_unverified,
            issued_s: passed(claimed.issued_s),
            expired_s: passed(claimed.expires_s),
            valid_in_s: passed(claimed.valid_from_s).map(i64::saturating_neg),
            has_new_tokens: refused.has_new_tokens,
            is_live: false,
        }
    }

    pub(super) fn ended(&self, ended: EndedConnection) -> EndedRow {
        EndedRow {
            who: WhoRow {
                name: ended.server.into(),
                ..self.who(ended.client, ended.program.into())
            },
            code: ended.reason.label().to_owned(),
            message: ended.reason.to_string(),
            ended_s: self.now.since(ended.ended).as_secs_f64(),
            lasted_s: ended.lasted.as_secs_f64(),
            delivered: ended.delivered,
            dropped: ended.dropped,
            topics: ended.topics.into_iter().map(Into::into).collect(),
        }
    }

    fn who(&self, name: ClientName, program: String) -> WhoRow {
        let ClientName { namespace, user, key, session, front, address } = name;
        WhoRow {
            node: self.node.to_string(),
            namespace: namespace.map(|it| it.to_string()).unwrap_or_default(),
            user: user.into(),
            key: key.into(),
            session: session.map(|it| it.to_string()).unwrap_or_default(),
            front: front.to_owned(),
            program,
            name: String::new(),
            address: address.into(),
        }
    }
}

impl ClientRow {
    /// Adds the parts of a live page. The node subscribes for them, so the session has neither
    /// their topics nor rights for them. `topic` is that of the question.
    pub(super) fn add_parts(&mut self, parts: Vec<PartReport>, topic: &str) {
        for PartReport { channel, name, topics, failure } in parts {
            for name in topics.iter().chain([&channel]) {
                if !self.topics.contains(name) {
                    self.subscriptions += 1;
                    self.topics.push(name.clone());
                }
            }
            let failure = failure.unwrap_or_default().to_owned();
            self.parts.push(PartRow { channel, name, topics, failure });
        }
        if let Some(access) = self.access.as_mut().filter(|_| !self.parts.is_empty()) {
            let is_subscribed = self.parts.iter().any(|part| part.has(topic));
            *access = AccessRow { is_subscribed, ..AccessRow::default() };
        }
    }
}

fn access(access: TopicAccess) -> AccessRow {
    let TopicAccess { is_subscribed, pattern, refusal, allowed } = access;
    AccessRow {
        is_subscribed,
        pattern,
        code: refusal.as_ref().map(|it| it.code().to_owned()).unwrap_or_default(),
        message: refusal.map(|it| it.to_string()).unwrap_or_default(),
        allowed,
    }
}

/// Tokens can contain any number as a time.
fn signed(seconds: u64) -> i64 {
    i64::try_from(seconds).unwrap_or(i64::MAX)
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use waxwing_base::types::{Namespace, NodeName, Time};
    use waxwing_broker::{
        BrokerError, ClientName, DisconnectReason, EndedConnection, FoundClient, RefusedRequest,
        RequestKind, TopicAccess,
    };
    use waxwing_pubsub::mailbox::MailboxReport;
    use waxwing_rights::{Claimed, Right};

    use super::Rows;

    const NOW: Time = Time::from_millis(100_000);

    fn refused(credential: Option<Claimed>) -> RefusedRequest {
        let is_genuine = credential.as_ref().is_none_or(|it| it.is_genuine);
        RefusedRequest {
            client: ClientName {
                namespace: is_genuine.then(Namespace::default),
                user: "42".into(),
                ..ClientName::default()
            },
            request: RequestKind::Connect,
            topic: "".into(),
            code: "key_expired",
            message: "expired".into(),
            count: 3,
            first: Time::ZERO,
            last: Time::from_millis(90_000),
            allowed: vec!["room:8".into()],
            credential,
            has_new_tokens: false,
            earlier_token: None,
        }
    }

    /// The last refusal was 10 s ago, at second 990.
    #[test]
    fn times_of_tokens_are_relative_to_the_refusal() {
        let node = NodeName::parse("a").unwrap();
        let rows = Rows { node: &node, now: NOW, unix_ms: 1_000_000 };
        let claimed = Claimed {
            is_genuine: true,
            issued_s: Some(960),
            valid_from_s: Some(u64::MAX),
            expires_s: Some(1_050),
            ..Claimed::default()
        };
        let row = rows.refused(refused(Some(claimed)));
        assert_eq!((row.issued_s, row.expired_s), (Some(30), Some(-60)));
        assert!(row.valid_in_s.is_some_and(|ahead| ahead > 1_000_000));
        assert_eq!((&*row.reason, row.first_s, row.last_s), ("expired", 100.0, 10.0));
        assert_eq!((&*row.who.namespace, row.is_unverified), ("default", false));
        let row = rows.refused(refused(Some(Claimed::default())));
        assert_eq!((&*row.who.namespace, row.is_unverified, row.issued_s), ("", true, None));
    }

    #[test]
    fn rows_name_the_client_and_its_access() {
        let node = NodeName::parse("a").unwrap();
        let rows = Rows { node: &node, now: NOW, unix_ms: 1_000_000 };
        let access = TopicAccess {
            refusal: Some(BrokerError::Forbidden(Right::Subscribe)),
            allowed: vec!["room:8".to_owned()],
            ..TopicAccess::default()
        };
        let row = rows.client(FoundClient {
            server: String::new(),
            group: String::new(),
            users: 0,
            name: refused(None).client,
            program: "app/1".to_owned(),
            is_connected: true,
            // The wall clock was set back.
            since_ms: 2_000_000,
            expires_in_s: Some(60),
            mailbox: MailboxReport::default(),
            topics: Vec::new(),
            patterns: Vec::new(),
            subscriptions: 0,
            access: Some(access),
        });
        assert_eq!((&*row.who.user, &*row.who.program, row.since_s), ("42", "app/1", 0.0));
        assert_eq!(row.access.unwrap().code, "forbidden");
        let row = rows.ended(EndedConnection {
            server: Box::default(),
            client: refused(None).client,
            program: "app/1".into(),
            reason: DisconnectReason::Killed,
            lasted: Duration::from_secs(7),
            ended: Time::from_millis(99_000),
            delivered: 1,
            dropped: 2,
            topics: vec!["room".into()],
        });
        assert_eq!((&*row.code, row.ended_s, row.lasted_s), ("killed", 1.0, 7.0));
        assert_eq!(row.topics, ["room"]);
    }
}
