//! Client of the presence service, which lists and counts presences without a session.

use waxwing_client::{PresenceCount, PresenceEntry};
use waxwing_proto::v1;
use waxwing_proto::v1::presence_client::PresenceClient;

use crate::cli::Globals;
use crate::cli::connect::connect;
use crate::cli::service::{Service, Transport};

/// Room for 10,000 entries with metadata of the maximum length.
const ANSWER_LEN_MAX: usize = 256 << 20;

/// Entries of one request. Its answer stays small, even with long metadata.
const PAGE: usize = 1_000;

pub(in crate::cli) type PresenceReader = Service<PresenceClient<Transport>>;

/// The presences of a topic, up to the requested limit.
#[derive(Debug, Default)]
pub(in crate::cli) struct Listing {
    pub(in crate::cli) entries: Vec<PresenceEntry>,
    pub(in crate::cli) count: PresenceCount,
    pub(in crate::cli) more: bool,
}

impl PresenceReader {
    pub(in crate::cli) async fn connect(globals: &Globals) -> anyhow::Result<Self> {
        Self::new(connect(globals).await?, globals, |transport| {
            PresenceClient::new(transport).max_decoding_message_size(ANSWER_LEN_MAX)
        })
    }

    /// Requests pages until there are `limit` entries or no more.
    pub(in crate::cli) async fn list(
        &self,
        topic: &str,
        key: &str,
        limit: usize,
    ) -> anyhow::Result<Listing> {
        let mut listing = Listing::default();
        let mut page = String::new();
        loop {
            let request = v1::ListRequest {
                topic: topic.to_owned(),
                key: key.to_owned(),
                limit: PAGE.min(limit - listing.entries.len()) as u32,
                page,
            };
            let answer = self.call("list presence", self.client().list(request)).await?;
            listing.entries.extend(answer.entries.into_iter().map(PresenceEntry::from));
            listing.count = count_of(answer.count.unwrap_or_default());
            page = answer.next_page;
            if page.is_empty() || listing.entries.len() >= limit {
                listing.more = !page.is_empty();
                return Ok(listing);
            }
        }
    }

    pub(in crate::cli) async fn count(&self, topic: &str) -> anyhow::Result<PresenceCount> {
        let request = v1::CountRequest { topic: topic.to_owned() };
        Ok(count_of(self.call("count presence", self.client().count(request)).await?))
    }
}

fn count_of(count: v1::CountResponse) -> PresenceCount {
    PresenceCount { presences: count.presences, keys: count.keys }
}
