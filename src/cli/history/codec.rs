//! Client of the calls about history. It converts the generated types.

use std::collections::BTreeMap;
use std::time::Duration;

use anyhow::Context as _;
use bytes::Bytes;
use tonic::service::interceptor::InterceptedService;
use tonic::transport::Channel;
use waxwing_proto::v1;
use waxwing_proto::v1::pub_sub_client::PubSubClient;

use super::super::Globals;
use super::super::codec::status_error;
use super::super::connect::{Credentials, connect, timed_out};
use super::READ_TIME_MAX;

/// Room for a page with one message of the maximum size.
const ANSWER_LEN_MAX: usize = 16 << 20;

/// Maximum number of messages in a page.
const PAGE: usize = 1_000;

/// Client of one node.
#[derive(Debug, Clone)]
pub(super) struct HistoryClient {
    client: PubSubClient<InterceptedService<Channel, Credentials>>,
    timeout: Duration,
    address: String,
}

/// Messages of a topic, the oldest first.
#[derive(Debug, Default)]
pub(super) struct Listing {
    pub(super) messages: Vec<KeptMessage>,
    /// The position after the last message.
    pub(super) position: String,
    pub(super) more: bool,
    /// Why messages may be missing. Empty if none are.
    pub(super) reason: String,
}

#[derive(Debug, Clone, Default)]
pub(super) struct KeptMessage {
    pub(super) id: String,
    /// RFC 3339
    pub(super) time: String,
    pub(super) event: String,
    pub(super) headers: BTreeMap<String, String>,
    pub(super) payload: Bytes,
}

impl HistoryClient {
    pub(super) async fn connect(globals: &Globals) -> anyhow::Result<Self> {
        let connection = connect(globals).await?;
        let credentials = Credentials::of(globals)?;
        let client = PubSubClient::with_interceptor(connection.channel, credentials)
            .max_decoding_message_size(ANSWER_LEN_MAX);
        let timeout = globals.timeout + READ_TIME_MAX;
        Ok(Self { client, timeout, address: connection.address })
    }

    /// Requests pages until there are `limit` messages or no more.
    pub(super) async fn list(
        &self,
        topic: &str,
        since: String,
        limit: usize,
    ) -> anyhow::Result<Listing> {
        let mut listing = Listing { position: since, ..Listing::default() };
        loop {
            let left = limit - listing.messages.len();
            let request = v1::HistoryRequest {
                topic: topic.to_owned(),
                since: listing.position,
                limit: PAGE.min(left) as u32,
            };
            let mut client = self.client.clone();
            let page = self.within(client.history(request)).await.context("read history")?;
            let messages = page.batches.into_iter().flat_map(|batch| batch.messages);
            listing.messages.extend(messages.take(left).map(KeptMessage::from));
            (listing.position, listing.more) = (page.position, page.more);
            if listing.reason.is_empty() {
                listing.reason = page.reason;
            }
            if !listing.more || listing.messages.len() >= limit {
                return Ok(listing);
            }
        }
    }

    /// Returns the number of deleted messages, and the nodes that have not confirmed the deletion.
    pub(super) async fn delete(
        &self,
        topic: String,
        id: String,
        user: String,
    ) -> anyhow::Result<(u64, Vec<String>)> {
        let mut client = self.client.clone();
        let request = v1::DeleteHistoryRequest { topic, id, user };
        let deleted = self.within(client.delete_history(request)).await;
        let deleted = deleted.context("delete history")?;
        Ok((deleted.messages, deleted.missing))
    }

    async fn within<T>(
        &self,
        call: impl Future<Output = Result<tonic::Response<T>, tonic::Status>>,
    ) -> anyhow::Result<T> {
        match tokio::time::timeout(self.timeout, call).await {
            Ok(answer) => Ok(answer.map_err(status_error)?.into_inner()),
            Err(_) => anyhow::bail!("{}: {}", self.address, timed_out(self.timeout)),
        }
    }
}

impl From<v1::Message> for KeptMessage {
    fn from(message: v1::Message) -> Self {
        let v1::Message { id, time, event, headers, payload, .. } = message;
        let time = time.map(|time| time.to_string()).unwrap_or_default();
        Self { id, time, event, headers: headers.into_iter().collect(), payload }
    }
}
