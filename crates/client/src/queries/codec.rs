//! The requests and responses of `Queries`.

use waxwing_proto::v1;
use waxwing_proto::v1::presence_client::PresenceClient;
use waxwing_proto::v1::pub_sub_client::PubSubClient;

use super::{HistoryPage, Queries};
use crate::codec::scanned;
use crate::reader::FRAME_BYTES_MAX;
use crate::{Error, PresenceEntry};

const PAGE_MESSAGES: u32 = 1_000;

impl Queries {
    pub(crate) async fn history(self, topic: String, since: String) -> Result<HistoryPage, Error> {
        let query = v1::HistoryRequest { topic: topic.clone(), since, limit: PAGE_MESSAGES };
        let answer = self.call(query, |channel, request| async {
            let mut calls = PubSubClient::new(channel).max_decoding_message_size(FRAME_BYTES_MAX);
            calls.history(request).await
        });
        let page = match answer.await {
            Err(error) if error.code() == "no_history" => v1::HistoryResponse::default(),
            answer => answer?,
        };
        let batches = page.batches.iter().map(scanned).collect::<Result<_, _>>();
        Ok(HistoryPage {
            topic,
            batches: batches.map_err(|error| Error::new("invalid", error.to_string()))?,
            position: page.position,
            is_recovered: page.recovered,
            has_more: page.more,
        })
    }

    /// All presences of a topic, ordered by key and id.
    pub(crate) async fn presences(&self, topic: &str) -> Result<Vec<PresenceEntry>, Error> {
        let (mut entries, mut page) = (Vec::new(), String::new());
        loop {
            let query = v1::ListRequest { topic: topic.to_owned(), page, ..Default::default() };
            let answer = self.call(query, |channel, request| async {
                PresenceClient::new(channel)
                    .max_decoding_message_size(FRAME_BYTES_MAX)
                    .list(request)
                    .await
            });
            let answer = answer.await?;
            entries.extend(answer.entries.into_iter().map(PresenceEntry::from));
            page = answer.next_page;
            if page.is_empty() {
                return Ok(entries);
            }
        }
    }
}
