//! The broker's part of the memory budget.
//!
//! Invariant: a mailbox loses its entries only after its attachment has ended. So the client
//! resumes from the last message that it has received.

use std::time::Duration;

use waxwing_runtime::memory;

use crate::{Attachment, Broker, BrokerError, DisconnectReason};

impl Broker {
    /// For each mailbox with entries: their bytes, how long its client has read nothing, and a
    /// function that ends the attachment and frees them.
    pub fn backlogs(&self) -> impl Iterator<Item = (usize, Duration, impl FnOnce() + use<>)> {
        let now = self.shared.clock.now();
        self.shared.attachment_slices().flatten().filter_map(move |state| {
            let (bytes, waited) = state.mailbox.backlog(now)?;
            let evict = move || {
                state.end(DisconnectReason::MemoryShort);
                state.mailbox.free_entries();
            };
            Some((bytes, waited, evict))
        })
    }
}

impl Attachment {
    /// Call this before the client makes the node hold more.
    pub(crate) fn check_memory(&self) -> Result<(), BrokerError> {
        let is_page = self.state.mailbox.is_of_page();
        if memory::admits(is_page) {
            return Ok(());
        }
        if !is_page {
            // Clients give up a refused subscription, but restore all after a disconnect.
            self.end(DisconnectReason::MemoryShort);
        }
        Err(BrokerError::MemoryShort)
    }
}
