//! What a node does with messages, presences and sessions, whichever protocol a client uses.
//!
//! - `router` sends messages between nodes, and `replicator` sends presences.
//! - `broker` authenticates clients and keeps their sessions.
//! - `handlers` calls the applications that decide who joins topics.

pub mod broker;
pub mod handlers;
pub mod replicator;
pub mod router;

use waxwing_base::{injected_bugs, types};
use waxwing_config as config;
use waxwing_control as control;
use waxwing_core::{presence, pubsub, rights};
use waxwing_link as link;
use waxwing_membership as membership;
use waxwing_proto as proto;
use waxwing_runtime::{log, metrics, supervise, tls};
