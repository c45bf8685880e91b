//! Tests with nodes in the process of the test. They use real sockets on free ports.

#![allow(clippy::unwrap_used, reason = "a failure ends the test")]

mod apps;
mod backend;
mod balancer;
mod client_handles;
mod client_leases;
mod client_limits;
mod commands;
mod copies;
mod derived;
mod dev;
mod drain;
mod floods;
mod grpc;
mod handlers;
mod history;
mod http;
mod idle;
mod incidents;
mod late_requests;
mod leases;
mod leaves;
mod lists;
mod live;
mod many_subscriptions;
mod messages;
mod operators;
mod overview;
mod presence;
mod presence_stream;
mod presence_writers;
mod redis;
mod released;
mod rights;
mod secrets;
mod servers;
mod signals;
mod start;
mod time;
mod tls;
mod web;
mod why;
