//! What other clients and operators see of a client, and the subcommands of `CLIENT` about it.

use std::sync::Arc;

use waxwing_base::types::Time;
use waxwing_broker::{BrokerError, DisconnectReason};

use super::CommandBatch;
use crate::clients::ClientEntry;
use crate::connection::Connection;
use crate::session::{Action, ClientFilter, KillRequest};

impl Connection {
    /// Updates what other clients and operators see of this client.
    pub(super) fn update_activity(&self, now: Time) {
        let Some(client) = &self.client else { return };
        let mut activity = self.entry.activity.lock();
        activity.at = now;
        let attributes = self.session.attributes();
        if activity.attributes != *attributes {
            if (activity.attributes.name(), activity.attributes.lib_name())
                != (attributes.name(), attributes.lib_name())
            {
                let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
                let display_name = match (text(attributes.name()), text(attributes.lib_name())) {
                    (name, library) if library.is_empty() => name,
                    (name, library) if name.is_empty() => library,
                    (name, library) => format!("{name} ({library})"),
                };
                client.attachment.set_client(&display_name);
            }
            activity.attributes = attributes.clone();
        }
    }
}

impl CommandBatch<'_> {
    /// Checks the rights for commands about other clients.
    pub(super) fn missing_right(&self, action: &Action) -> Option<BrokerError> {
        let auth = self.connection.client.as_ref()?.auth();
        let may = match action {
            Action::ClientKill(_) => auth.may_admin(),
            Action::ClientList(_) => auth.may_observe(),
            _ => return None,
        };
        may.err()
    }

    /// The matching clients that this client may see.
    fn find_clients(&self, filter: &ClientFilter) -> Vec<Arc<ClientEntry>> {
        let view = self.connection.client.as_ref().and_then(|client| client.auth().view().ok());
        view.map(|view| self.connection.shared.clients.find(filter, &view)).unwrap_or_default()
    }

    pub(super) fn client_info(&mut self) {
        let entry = self.connection.entry.clone();
        entry.activity.lock().attributes = self.connection.session.attributes().clone();
        let line = entry.line(self.now);
        self.reply(|printer| printer.text(&line));
    }

    pub(super) fn client_list(&mut self, filter: &ClientFilter) {
        self.connection.update_activity(self.now);
        let entries = self.find_clients(filter);
        let lines: String = entries.iter().map(|entry| entry.line(self.now)).collect();
        self.reply(|printer| printer.text(&lines));
    }

    pub(super) async fn client_kill(
        &mut self,
        request: KillRequest,
    ) -> Result<(), DisconnectReason> {
        let KillRequest { filter, is_old_form } = request;
        let entries = self.find_clients(&filter);
        let own = self.connection.entry.id;
        let mut killed: u64 = 0;
        let mut includes_own = false;
        for entry in &entries {
            if entry.id == own {
                killed += 1;
                includes_own = true;
                continue;
            }
            let broker = self.connection.shared.deps.broker.clone();
            let id = entry.activity.lock().session.to_string();
            let kill = async move { broker.kill(&id).await };
            killed += u64::from(self.connection.wait(kill).await?.is_ok());
        }
        self.reply(|printer| match (is_old_form, killed) {
            (true, 0) => printer.error("ERR No such client"),
            (true, _) => printer.ok(),
            (false, killed) => printer.integer(killed),
        });
        if includes_own { Err(DisconnectReason::Killed) } else { Ok(()) }
    }
}
