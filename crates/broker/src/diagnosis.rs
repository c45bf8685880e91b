//! What operators can find out about clients: their sessions, refused requests and ended
//! connections.

pub(crate) mod clients;
pub(crate) mod incidents;
pub(crate) mod refusals;
pub(crate) mod reports;
pub(crate) mod view;
