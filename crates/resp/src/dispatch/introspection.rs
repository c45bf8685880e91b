//! The `PUBSUB` command. A namespace can have many names, so each lookup yields regularly, and
//! listings of one namespace run one at a time.

use bytes::Bytes;
use waxwing_base::types::topic::BadTopic;
use waxwing_broker::{BrokerError, DisconnectReason};
use waxwing_router::{RouterHandle, SilentMember};
use waxwing_runtime::supervise::blocking_if_large;

use super::CommandBatch;
use crate::command;
use crate::frame::Command;

/// A lookup yields after checking this many names. Each check can be slow, because a key may have
/// many patterns.
const NAMES_AT_ONCE: usize = 64;

impl CommandBatch<'_> {
    pub(super) async fn channels(
        &mut self,
        sharded: bool,
        command: Command<'_>,
    ) -> Result<(), DisconnectReason> {
        if command.len() > 3 {
            let error = command::wrong_subcommand("PUBSUB", command);
            self.connection.session.reply_error(&mut self.replies, &error);
            return Ok(());
        }
        let glob = Bytes::copy_from_slice(command.get(2));
        if glob.len() > self.limits.topic {
            let error = BadTopic::TooLong { len: glob.len(), max: self.limits.topic };
            self.reply_error(&error.into());
            return Ok(());
        }
        // The router returns all names for an empty pattern. In Redis it matches only the empty
        // name.
        let wants_empty_name = command.len() > 2 && glob.is_empty();
        let Some(client) = &self.connection.client else {
            self.reply_error(&BrokerError::Invalid("not authenticated".to_owned()));
            return Ok(());
        };
        let (router, auth) = (self.connection.shared.deps.router.clone(), client.auth().clone());
        let namespace = client.namespace(sharded).clone();
        let lookup = async {
            let _listing = auth.lock_listing().await;
            let mut names = Vec::new();
            for (n, name) in router.names(&namespace, glob).await?.into_iter().enumerate() {
                if n % NAMES_AT_ONCE == NAMES_AT_ONCE - 1 {
                    tokio::task::yield_now().await;
                }
                if auth.may_see_topic(&name) && (name.is_empty() || !wants_empty_name) {
                    names.push(name);
                }
            }
            Ok::<_, SilentMember>(names)
        };
        match self.connection.wait(lookup).await? {
            Ok(names) => blocking_if_large(names.len(), || {
                self.reply(|printer| {
                    printer.array(names.len());
                    names.iter().for_each(|name| printer.bulk(name));
                });
                drop(names);
            }),
            Err(silent) => {
                self.connection.session.reply_error(&mut self.replies, &format!("ERR {silent}"));
            }
        }
        Ok(())
    }

    pub(super) async fn patterns(&mut self) -> Result<(), DisconnectReason> {
        let Some(client) = &self.connection.client else {
            self.reply_error(&BrokerError::Invalid("not authenticated".to_owned()));
            return Ok(());
        };
        let (router, auth) = (self.connection.shared.deps.router.clone(), client.auth().clone());
        let namespace = client.namespace(false).clone();
        let lookup = async {
            let _listing = auth.lock_listing().await;
            router.patterns(&namespace).await
        };
        let patterns = self.connection.wait(lookup).await?;
        self.reply(|printer| printer.integer(patterns));
        Ok(())
    }

    pub(super) async fn subscribers(
        &mut self,
        sharded: bool,
        command: Command<'_>,
    ) -> Result<(), DisconnectReason> {
        let Some(client) = &self.connection.client else {
            self.reply_error(&BrokerError::Invalid("not authenticated".to_owned()));
            return Ok(());
        };
        let (router, auth) = (self.connection.shared.deps.router.clone(), client.auth().clone());
        let namespace = client.namespace(sharded).clone();
        let len_max = self.limits.topic;
        let count = if self.connection.shared.client_adds_counts(self.connection.entry.local()) {
            RouterHandle::local_subscriptions
        } else {
            RouterHandle::subscriptions
        };
        let lookup = async {
            let mut counts = Vec::new();
            for (n, name) in command.from(2).enumerate() {
                if n % NAMES_AT_ONCE == NAMES_AT_ONCE - 1 {
                    tokio::task::yield_now().await;
                }
                let topic = router.hasher().binary_topic(&namespace, name, len_max).ok();
                let topic = topic.filter(|_| auth.may_see_topic(name));
                counts.push(topic.map_or(0, |topic| count(&router, &topic)));
            }
            counts
        };
        let counts = self.connection.wait(lookup).await?;
        self.reply(|printer| {
            printer.array(2 * counts.len());
            for (name, count) in command.from(2).zip(&counts) {
                printer.bulk(name);
                printer.integer(*count);
            }
        });
        Ok(())
    }
}
