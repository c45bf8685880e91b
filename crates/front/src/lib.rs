//! Code that several fronts share. A front is the crate for one protocol of clients: `grpc`, `resp`,
//! `http` or `web`.

pub mod codec;
pub mod headers;
pub mod history;
pub mod json;
pub mod request;
pub mod signed;
