//! Tests of Redis clients. They compare the exact bytes of each reply.

mod cluster;
mod connections;
mod counts;
mod messages;
mod order;
mod pipelines;
mod sentinel;
mod subscribes;
mod transactions;
