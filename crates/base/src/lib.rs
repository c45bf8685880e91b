//! Types and tools that the other crates share: names, topics, globs, clocks, retry delays, and
//! readers of gRPC messages, protobuf fields, certificates, origins and `WAXWING_APP`.

pub mod app;
pub mod backoff;
pub mod clock;
pub mod counters;
pub mod date;
pub mod dotenv;
pub mod glob;
pub mod grpc;
pub mod history_rules;
pub mod injected_bugs;
pub mod name_map;
pub mod origin;
pub mod pem;
pub mod protobuf;
pub mod shrink;
pub mod silence;
pub mod slices;
pub mod terminal;
pub mod text;
pub mod traceparent;
pub mod types;
