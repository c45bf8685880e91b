//! Executes scripts that only publish.

use bytes::Bytes;
use waxwing_broker::DisconnectReason;
use waxwing_pubsub::Messages;

use super::{CommandBatch, REPLIES_BYTES_MAX};
use crate::frame::Command;
use crate::script::{PUBLISHES_MAX, ScriptCall};

/// Size that a publish counts as, in addition to its channel and payload.
const PUBLISH_OVERHEAD: usize = 64;

impl CommandBatch<'_> {
    /// Checks all publishes of a script. Returns the error reply if one of them would be refused.
    pub(super) fn check_script(
        &self,
        call: ScriptCall,
        command: Command<'_>,
    ) -> Result<(), String> {
        for (n, publish) in call.publishes(command).enumerate() {
            if n >= PUBLISHES_MAX {
                return Err(format!("ERR a script can publish at most {PUBLISHES_MAX} messages"));
            }
            let (channel, payload) =
                publish.ok_or("ERR Lua redis lib command arguments must be strings or integers")?;
            self.check_publish(call.script.sharded, channel, payload)?;
        }
        Ok(())
    }

    /// Publishes what the script publishes, or nothing if one of the publishes would be refused.
    pub(super) async fn run_script(
        &mut self,
        call: ScriptCall,
        command: Command<'_>,
    ) -> Result<(), DisconnectReason> {
        if let Err(error) = self.check_script(call, command) {
            self.connection.session.reply_error(&mut self.replies, &error);
            return Ok(());
        }
        let (mut subscriptions, mut published) = (0, 0);
        for (channel, payload) in call.publishes(command).flatten() {
            let messages = Messages::single(Bytes::copy_from_slice(payload));
            let sharded = call.script.sharded;
            match self.publish_messages(sharded, channel, messages).await? {
                Ok(count) => subscriptions = count,
                Err(error) => {
                    error.count();
                    self.reply_error(&error);
                    return self.send_own_messages().await;
                }
            }
            published += channel.len() + payload.len() + PUBLISH_OVERHEAD;
            if published >= REPLIES_BYTES_MAX {
                published = 0;
                self.pause().await?;
            }
        }
        self.reply(|printer| {
            if call.script.returns_count {
                printer.integer(subscriptions);
            } else {
                printer.null();
            }
        });
        self.send_own_messages().await
    }
}
