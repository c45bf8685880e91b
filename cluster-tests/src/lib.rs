//! The test kit of all packages. It starts nodes, injects faults between them, connects clients and
//! checks what the clients observed.

// Ports, waits and programs.
pub mod binary;
pub mod figures;
pub mod gate;
pub mod ports;
pub mod postgres;
pub mod process;
pub mod rng;
pub mod wait;

// Nodes, as processes or in the process of the test, and faults between them.
pub mod cluster;
pub mod faults;
pub mod in_process;
pub mod proxy_mesh;

// A client for each protocol.
pub mod browser;
pub mod caller;
pub mod cli;
pub mod documents;
pub mod grpc;
pub mod http;
pub mod live;
pub mod redis;
pub mod sse;
pub mod stream;
pub mod websocket;

// Clients that record what they observe, and workloads.
pub mod client;
pub mod connector;
pub mod leases;
pub mod namespaces;
pub mod roaming;
pub mod watching;
pub mod witness;
pub mod workload;

// The records and their checkers. `recovery` has the clients and the checker for topics with history.
pub mod check;
pub mod history;
pub mod recovery;
