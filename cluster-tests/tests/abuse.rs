//! Invalid input causes a clear error, affects only its sender and is counted.

mod bad_nodes;
mod junk;
