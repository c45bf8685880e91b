//! What all parts of a node need: the log, metrics, sockets, TLS, an HTTP client and supervised
//! tasks.

pub mod files;
pub mod http_client;
pub mod log;
pub mod memory;
pub mod metrics;
pub mod net;
pub mod problem_codes;
pub mod supervise;
pub mod tls;
