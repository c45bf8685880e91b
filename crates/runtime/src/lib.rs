//! What all parts of a node need: the log, metrics, sockets, TLS and supervised tasks.

pub mod log;
pub mod metrics;
pub mod net;
pub mod problem_codes;
pub mod supervise;
pub mod tls;
