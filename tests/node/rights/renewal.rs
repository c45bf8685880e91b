//! Tests of connected clients that renew their key or token.

use std::collections::BTreeSet;
use std::future::poll_fn;

use bytes::Bytes;
use cluster_tests::in_process::TestNode;
use cluster_tests::wait::{TIMEOUT, within};
use waxwing_broker::{
    Attachment, AuthContext, Authenticator, BrokerError, ConnectRequest, DisconnectReason,
    EventEncoder, GoAway, Welcome,
};
use waxwing_config::Config;
use waxwing_control::model::AccessChange;
use waxwing_node::NodeHandle;
use waxwing_rights::token::Claims;
use waxwing_rights::{Right, development};

use super::ALL;
use super::tokens::{self, now_s, with_claims};
use crate::time::skip;

/// A protocol without events.
struct NoEvents;

impl EventEncoder for NoEvents {
    fn welcome(&self, _: &Welcome) -> Option<Bytes> {
        None
    }

    fn go_away(&self, _: &GoAway) -> Option<Bytes> {
        None
    }
}

pub(super) fn authenticate(node: &NodeHandle, credential: &str) -> AuthContext {
    let authenticator = node.broker().authenticator();
    authenticator.authenticate("web", Some(credential.as_bytes()), None).unwrap()
}

pub(crate) async fn attach(node: &NodeHandle, auth: AuthContext) -> Attachment {
    let request = ConnectRequest {
        auth,
        front: "web",
        client: String::new(),
        address: String::new(),
        token: Vec::new(),
        epoch: 0,
        linger: None,
        overlap: false,
    };
    node.broker().open(request, &NoEvents).await.unwrap()
}

pub(super) fn subscribe(attachment: &Attachment, topic: &str) -> Result<bool, BrokerError> {
    let names = attachment.parse(&[topic.to_owned()], &[])?;
    attachment.subscribe(names)?.results.remove(0)
}

async fn end_of(attachment: &Attachment) -> DisconnectReason {
    let receiver = attachment.receiver();
    within("the attachment ends", poll_fn(|cx| receiver.poll_ended(cx))).await
}

#[tokio::test]
async fn client_with_renewed_token_stays_connected() {
    let node = TestNode::ready(tokens::keys().config("a")).await;
    let short = authenticate(&node, &with_claims(|it| it.exp = now_s() + TIMEOUT.as_secs()));
    let mut renewed = attach(&node, short.clone()).await;
    let expired = attach(&node, short).await;
    assert_eq!(subscribe(&renewed, "room:1"), Ok(true));
    let next = authenticate(&node, &with_claims(|it| it.rights.subscribe.push("lobby".to_owned())));
    assert_eq!(subscribe(&renewed, "lobby"), Err(BrokerError::Forbidden(Right::Subscribe)));
    assert_eq!(renewed.renew_auth(next), Ok(()));
    assert_eq!(subscribe(&renewed, "lobby"), Ok(true));
    skip(TIMEOUT).await;
    assert_eq!(end_of(&expired).await, DisconnectReason::Expired);
    assert!(!renewed.closed().is_cancelled());
}

type Change = fn(&mut Claims);

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn renewal_keeps_client_and_needs_rights_in_use() {
    let node = TestNode::ready(tokens::keys().config("a")).await;
    let auth = |change: fn(&mut Claims)| authenticate(&node, &with_claims(change));
    let mut client = attach(&node, auth(|it| it.sub = String::new())).await;
    assert_eq!(client.renew_auth(auth(|_| ())), Ok(()));
    assert_eq!(client.auth().subject(), Some("alice"));
    assert_eq!(subscribe(&client, "room:1"), Ok(true));
    let cases: [(Change, BrokerError); 4] = [
        (|it| it.sub = "bob".to_owned(), BrokerError::OtherUser),
        (|it| it.sub = String::new(), BrokerError::OtherUser),
        (|it| it.namespace = Some("acme-2".to_owned()), BrokerError::OtherNamespace),
        (|it| it.rights.subscribe.clear(), BrokerError::Forbidden(Right::Subscribe)),
    ];
    for (change, error) in cases {
        assert_eq!(client.renew_auth(auth(change)), Err(error));
        assert_eq!(subscribe(&client, "room:1"), Ok(false));
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn only_revocation_of_renewed_credential_ends_client() {
    let mut keys = tokens::keys();
    let key = keys.add("acme-1", ALL);
    let node = TestNode::ready(keys.config("a")).await;
    let mut client = attach(&node, authenticate(&node, &key)).await;
    let token = with_claims(|_| ());
    assert_eq!(client.renew_auth(authenticate(&node, &token)), Ok(()));
    keys.entries.pop();
    assert_eq!(node.broker().set_access(&keys.access()), Some(0));
    assert!(!client.closed().is_cancelled());
    keys.files.insert("a.secret".to_owned(), "x".repeat(40));
    // This change concerns only clients with tokens.
    let changes = BTreeSet::from([AccessChange::Tokens]);
    assert_eq!(node.broker().update_access(&keys.access(), Some(&changes)), Some(1));
    assert_eq!(end_of(&client).await, DisconnectReason::Revoked);
}

#[tokio::test]
async fn development_token_expires_on_node_without_keys() {
    let node = TestNode::ready(Config::for_test("a")).await;
    let authenticator = Authenticator::new(Some(development::policy().into()), node.clock());
    let token = development::token("ann", now_s() + TIMEOUT.as_secs());
    let auth = authenticator.authenticate("web", Some(token.as_bytes()), None).unwrap();
    let client = attach(&node, auth).await;
    skip(TIMEOUT).await;
    assert_eq!(end_of(&client).await, DisconnectReason::Expired);
}
