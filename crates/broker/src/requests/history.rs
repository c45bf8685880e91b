//! Reads and deletes messages of topics with history, for clients of all fronts.

use waxwing_base::types::Topic;
use waxwing_pubsub::history::{Deletion, Since, position};
use waxwing_router::{DeletionResult, HistoryPage};
use waxwing_runtime::memory;

use crate::auth::admissions;
use crate::{AuthContext, Broker, BrokerError};

/// Number of messages in a page, unless the client requests another one.
const PAGE: u32 = 100;
const PAGE_MAX: u32 = 1_000;

/// The messages that a client deletes. An empty text selects all.
#[derive(Debug, Clone, Copy, Default)]
pub struct HistoryDeletion<'a> {
    /// Empty for all topics of the namespace.
    pub topic: &'a str,
    /// The id of one message.
    pub id: &'a str,
    /// Only messages of this user.
    pub user: &'a str,
}

impl Broker {
    /// Reads messages of a topic, the oldest first. `since` is a position, a time, an age, a number
    /// of messages or `latest`; empty for everything. A `limit` of 0 stands for 100 messages.
    pub async fn read_history(
        &self,
        auth: &AuthContext,
        topic: &str,
        since: &str,
        limit: u32,
    ) -> Result<HistoryPage, BrokerError> {
        let router = &self.shared.router;
        let limits = auth.limits(&self.shared.limits);
        let topic = router.hasher().topic(auth.namespace(), topic, limits.topic)?;
        auth.may_subscribe(&topic, &admissions::NONE)?;
        let page = self.history_page(&topic, since, limit).await?;
        let bytes: usize = page.batches.iter().map(|batch| batch.cost()).sum();
        if bytes > memory::SMALL_BYTES && page.batches.len() > 1 && !memory::admits(true) {
            return Err(BrokerError::MemoryShort);
        }
        // The page may have messages from after a removal.
        self.authenticator().remaining(auth)?.may_subscribe(&topic, &admissions::NONE)?;
        Ok(page)
    }

    /// Like `read_history`, for the part of a live page. The client's rights do not matter, so the
    /// caller checks that the backend has named the topic for this part.
    pub async fn read_history_for_part(
        &self,
        auth: &AuthContext,
        topic: &str,
        since: &str,
        limit: u32,
    ) -> Result<HistoryPage, BrokerError> {
        let topic =
            self.shared.topic(auth.namespace(), topic, &auth.limits(&self.shared.limits))?;
        let page = self.history_page(&topic, since, limit).await?;
        self.recheck_auth(auth)?;
        Ok(page)
    }

    async fn history_page(
        &self,
        topic: &Topic,
        since: &str,
        limit: u32,
    ) -> Result<HistoryPage, BrokerError> {
        let router = &self.shared.router;
        if router.kept(topic, None).is_none() {
            return Err(BrokerError::NoHistory);
        }
        let since = match since {
            "" => Since::Last(u32::MAX),
            "latest" => Since::Latest,
            since => {
                Since::parse(since, self.shared.router.history().now_ms()).ok_or_else(|| {
                    let what = "since must be a position, a time, an age or a number of messages";
                    BrokerError::Invalid(what.to_owned())
                })?
            }
        };
        let most = if limit == 0 { PAGE } else { limit.min(PAGE_MAX) };
        // A node that has just started does not know all logs.
        self.shared.until_members_known().await;
        Ok(router.history().read_page(topic.clone(), since, most).await)
    }

    /// Deletes messages on all nodes. Backends may delete what they may publish. Messages of a user
    /// need the right to administer, because they can be on any topic.
    pub async fn delete_history(
        &self,
        auth: &AuthContext,
        HistoryDeletion { topic, id, user }: HistoryDeletion<'_>,
    ) -> Result<DeletionResult, BrokerError> {
        let invalid = |what: &str| BrokerError::Invalid(what.to_owned());
        if topic.is_empty() && user.is_empty() {
            return Err(invalid("name a topic or a user in the request"));
        }
        let limits = auth.limits(&self.shared.limits);
        let hasher = self.shared.router.hasher();
        let topic = match topic {
            "" => None,
            topic => Some(hasher.topic(auth.namespace(), topic, limits.topic)?),
        };
        match &topic {
            Some(topic) if user.is_empty() => {
                auth.may_publish_to(topic)?;
                if auth.subject().is_some() {
                    auth.may_admin()?;
                }
            }
            _ => auth.may_admin()?,
        }
        let message = match id {
            "" => None,
            id => Some(position::parse_id(id).ok_or_else(|| {
                invalid("the message id is invalid: send all of its 26 characters")
            })?),
        };
        let user = Some(user).filter(|user| !user.is_empty()).map(Into::into);
        let deletion =
            Deletion { namespace: auth.namespace().clone(), topic, message, user, key: None };
        // A node that knows no members yet would confirm a deletion that no other node has
        // received.
        self.shared.until_members_known().await;
        Ok(self.shared.router.history().delete(deletion).await)
    }
}
