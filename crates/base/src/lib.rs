//! Types and tools that the other crates share: names, topics, globs, clocks, retry delays, and
//! readers of gRPC messages, protobuf fields and certificates.

pub mod backoff;
pub mod clock;
pub mod date;
pub mod glob;
pub mod grpc;
pub mod history_rules;
pub mod injected_bugs;
pub mod pem;
pub mod protobuf;
pub mod shrink;
pub mod types;
