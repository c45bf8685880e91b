//! Access control: keys, tokens, rights and quotas. The `Authenticator` of the broker uses this
//! module.

pub mod access;
pub mod apps;
mod auth_error;
pub mod bucket;
mod claims;
pub mod cluster;
pub mod cover;
pub mod derive;
pub mod development;
mod fault;
pub mod handler;
mod issuers;
pub mod jwks;
mod jwt;
pub mod key;
pub mod quota;
pub mod rates;
pub mod raw;
pub mod refused;
pub mod rules;
pub mod signatures;
mod signing;
mod template;
pub mod token;
pub mod topic_rules;
pub mod typos;

pub use access::{AccessPolicy, AuthError, Claimed, Grant, Principal};
pub use handler::Handler;
pub use quota::{Quota, Quotas};
pub use rules::{Action, Right, Rules};
pub use topic_rules::{EventRoute, JoinRule, TopicRules};
