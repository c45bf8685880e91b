//! Waxwing: a clustered pub/sub and presence server. This crate has the command line, which also
//! starts the node. The parts of the node are crates of their own.

pub use waxwing_client as client;

pub use waxwing_base::{history_rules, injected_bugs, types};
pub use waxwing_node::telemetry;
pub use waxwing_runtime::{log, metrics, net, problem_codes, supervise, tls};
pub use {
    waxwing_broker as broker, waxwing_config as config, waxwing_control as control,
    waxwing_handlers as handlers, waxwing_link as link, waxwing_membership as membership,
    waxwing_node as node, waxwing_presence as presence, waxwing_proto as proto,
    waxwing_pubsub as pubsub, waxwing_replicator as replicator, waxwing_rights as rights,
    waxwing_router as router, waxwing_status as status,
};
pub mod front {
    pub use {
        waxwing_grpc as grpc, waxwing_http as http, waxwing_resp as resp, waxwing_web as web,
    };
}

pub mod cli;
#[cfg(any(test, fuzzing))]
pub mod fuzz_targets;
pub mod proxy;
