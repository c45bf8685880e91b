//! The protocols that clients use. Each front has its own folder and imports no other front.

mod codec;
pub mod grpc;
mod history;
pub mod http;
mod json;
mod request;
pub mod resp;
pub mod web;

use waxwing_base::types;
use waxwing_broker::{broker, handlers, replicator, router};
use waxwing_config as config;
use waxwing_control as control;
use waxwing_core::{presence, pubsub, rights};
use waxwing_membership as membership;
use waxwing_proto as proto;
use waxwing_runtime::{log, metrics, net, supervise, tls};
use waxwing_status as status;
