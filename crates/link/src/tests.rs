//! Tests of links: protocol state by tables and properties, complete links by nodes on loopback.

mod calls;
mod handshake;
mod live;
mod nodes;
mod numbers;
mod proxy;
mod recorder;
mod retransmit;
mod tls;
mod unauthenticated;
