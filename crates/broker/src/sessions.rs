//! Sessions and their attachments. `decisions` decides which attachment of a session is current,
//! and `table` carries that out.

pub(crate) mod attachment;
mod backlog;
pub(crate) mod close;
pub(crate) mod decisions;
pub(crate) mod departures;
pub(crate) mod disconnect_reason;
pub(crate) mod endpoints;
pub(crate) mod late_ends;
pub(crate) mod open;
pub(crate) mod reaper;
pub(crate) mod servers;
pub(crate) mod state;
pub(crate) mod table;
pub(crate) mod users;
