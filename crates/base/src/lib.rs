//! Types and tools that the client and the server share: names, topics, clocks, retry delays, and
//! readers of gRPC messages and protobuf fields.

pub mod backoff;
pub mod clock;
pub mod date;
pub mod grpc;
pub mod injected_bugs;
pub mod protobuf;
pub mod shrink;
pub mod sort;
pub mod types;
