//! Generated protobuf code, and the framing of gRPC messages.
//!
//! `proto/generator` generates the files in `generated/` from `proto/`.
//!
//! Other crates use the generated types only in files named `codec.rs` or `convert.rs`, in tests,
//! in the command line, and where tonic's traits require them.

pub mod frames;
mod redacted;

/// The response header of `Session.Open` with the node's `limits.frame`.
pub const FRAME_MAX_HEADER: &str = "waxwing-frame-max";

#[allow(
    clippy::all,
    clippy::pedantic,
    clippy::restriction,
    unreachable_pub,
    missing_debug_implementations,
    reason = "generated code"
)]
pub mod v1 {
    include!("../generated/waxwing.v1.rs");
    /// Descriptors for gRPC reflection.
    pub const DESCRIPTORS: &[u8] = include_bytes!("../generated/waxwing_v1.bin");
}

#[allow(
    clippy::all,
    clippy::pedantic,
    clippy::restriction,
    unreachable_pub,
    missing_debug_implementations,
    reason = "generated code"
)]
pub mod peer {
    include!("../generated/waxwing.peer.v1.rs");
}
