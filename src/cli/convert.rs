//! Converts answers of the admin service to rows for output.

use waxwing_proto::v1;

use super::codec::{SessionRow, TopicMemberRow, TopicRow};

pub(super) fn topic_row(info: v1::TopicInfo) -> TopicRow {
    TopicRow {
        topic: info.topic,
        subscriptions: info.subscriptions,
        local_subscriptions: info.local_subscriptions,
        members: info
            .members
            .into_iter()
            .map(|v1::TopicMember { node, subscriptions }| TopicMemberRow { node, subscriptions })
            .collect(),
        patterns: info.patterns,
    }
}

pub(super) fn session_row(info: v1::SessionInfo) -> SessionRow {
    SessionRow {
        id: info.id,
        node: info.node,
        namespace: info.namespace,
        front: info.front,
        client: info.client,
        address: info.address,
        state: info.state,
        epoch: info.epoch,
        since: info.since.map(|since| since.to_string()),
        subscriptions: info.subscriptions,
        mailbox_bytes: info.mailbox_bytes,
        mailbox_limit: info.mailbox_limit,
        delivered: info.delivered,
        dropped: info.dropped,
        topics: info.topics,
        patterns: info.patterns,
    }
}
