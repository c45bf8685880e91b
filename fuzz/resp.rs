//! Fuzzes the parser of the Redis protocol. The target compiles only that file of the node.
#![no_main]

#[allow(dead_code, unreachable_pub, reason = "the node uses these items")]
#[path = "../crates/resp/src/frame.rs"]
mod frame;

libfuzzer_sys::fuzz_target!(|input: &[u8]| frame::check::check(input));
