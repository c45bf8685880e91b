//! Opens and ends a client's session at the broker.

use std::sync::Arc;
use std::time::Duration;

use waxwing_base::types::Namespace;
use waxwing_broker::{Attachment, AuthContext, BrokerError, ConnectRequest, DisconnectReason};

use super::Connection;
use crate::clients::ClientActivity;
use crate::{FRONT, RespEncoder, RespInner};

/// The broker's session of a client.
pub(crate) struct ClientSession {
    pub(crate) attachment: Attachment,
    /// The namespace of the client's sharded channels. `None` if the client uses the default
    /// namespace.
    sharded: Option<Box<Namespace>>,
    id: u64,
    shared: Arc<RespInner>,
}

impl ClientSession {
    pub(crate) fn auth(&self) -> &AuthContext {
        self.attachment.auth()
    }

    pub(crate) fn namespace(&self, sharded: bool) -> &Namespace {
        match &self.sharded {
            None if sharded => &self.shared.sharded,
            None => &self.shared.channels,
            Some(own) if sharded => own,
            Some(_) => self.auth().namespace(),
        }
    }
}

impl Drop for ClientSession {
    fn drop(&mut self) {
        self.shared.clients.remove(self.id);
        self.shared.slot_subscribers.remove(self.id);
        self.shared.sentinel.switches.remove(self.id);
    }
}

impl Connection {
    /// Opens a session at the broker. If that fails, the client gets an error reply.
    pub(crate) async fn open_session(&mut self, auth: AuthContext) -> Result<(), DisconnectReason> {
        if self.client.is_some() {
            // The client authenticates again after a RESET. End the old session first: that frees
            // its permit, and reports then show the new credentials.
            self.flush_protocol();
            self.client = None;
        }
        let connect_request = ConnectRequest {
            auth,
            front: FRONT,
            client: String::new(),
            address: self.entry.address().to_string(),
            token: Vec::new(),
            epoch: 0,
            linger: Some(Duration::ZERO),
            overlap: false,
        };
        let opened =
            self.shared.deps.broker.open_with(connect_request, &RespEncoder, self.shared.copies);
        let attachment = match opened.await {
            Ok(attachment) => attachment,
            Err(error) => {
                let text = match &error {
                    BrokerError::TooManySessions { .. } => {
                        "max number of clients reached".to_owned()
                    }
                    other => format!("{other}; {}", other.hint()),
                };
                self.output.push(format!("-ERR {text}\r\n").into());
                return Err(DisconnectReason::ClosedByNode(error.to_string()));
            }
        };
        *self.entry.activity.lock() = ClientActivity {
            session: attachment.session(),
            attributes: self.session.attributes().clone(),
            at: self.shared.deps.clock.now(),
        };
        let (shared, namespace) = (self.shared.clone(), attachment.auth().namespace());
        shared.clients.add(namespace.clone(), self.entry.clone());
        let sharded = (*namespace != shared.channels).then(|| Box::new(namespace.sharded()));
        self.client =
            Some(Box::new(ClientSession { attachment, sharded, id: self.entry.id, shared }));
        Ok(())
    }
}
