//! Tests of shards, peers, watches and the codec, without a network.

mod adoptions;
mod ends;
mod frames;
mod nodes;
mod records;
mod sending;
mod watching;
