//! Carries Raft calls over the connections that links keep for calls.

use std::time::Duration;

use async_trait::async_trait;
use bytes::Bytes;
use waxwing_base::types::NodeName;
use waxwing_link::{CallError, LinksHandle};

use super::calls::{RpcTransport, SendError};
use super::types::RaftMember;

/// Finds a member by name, because gossip knows its current address.
#[derive(Debug)]
pub struct LinkTransport(pub LinksHandle);

#[async_trait]
impl RpcTransport for LinkTransport {
    fn margin(&self) -> Duration {
        self.0.margin()
    }

    async fn send(&self, to: &RaftMember, frame: Vec<u8>) -> Result<Vec<u8>, SendError> {
        let name =
            NodeName::parse(&to.name).map_err(|error| SendError::NotSent(error.to_string()))?;
        match self.0.call(&name, Bytes::from(frame)).await {
            Ok(reply) => Ok(reply.to_vec()),
            Err(CallError::NotSent(why)) => Err(SendError::NotSent(why)),
            Err(CallError::NoAnswer(why)) => Err(SendError::NoAnswer(why)),
            Err(error @ CallError::Unsupported) => Err(SendError::NoAnswer(error.to_string())),
        }
    }
}
