//! Carries Raft calls over the connections that links keep for calls.

use std::time::Duration;

use async_trait::async_trait;
use bytes::Bytes;
use tokio::sync::watch;
use waxwing_base::types::NodeName;
use waxwing_link::{CallError, LinksHandle};
use waxwing_membership::SharedMembers;

use super::calls::{RpcTransport, SendError};
use super::types::{RaftId, RaftMember};

/// Finds a member by name, because gossip knows its current address.
#[derive(Debug)]
pub struct LinkTransport {
    pub links: LinksHandle,
    pub members: watch::Receiver<SharedMembers>,
}

#[async_trait]
impl RpcTransport for LinkTransport {
    fn margin(&self) -> Duration {
        self.links.margin()
    }

    fn names_of(&self, id: RaftId) -> Vec<String> {
        let members = self.members.borrow().clone();
        let with_id = members.live_peers().filter(|it| it.control.is_some_and(|it| it.id == id));
        let linked = with_id.filter(|it| self.links.connected(&it.name, it.incarnation));
        linked.map(|member| member.name.to_string()).collect()
    }

    async fn send(&self, to: &RaftMember, frame: Vec<u8>) -> Result<Vec<u8>, SendError> {
        let name =
            NodeName::parse(&to.name).map_err(|error| SendError::NotSent(error.to_string()))?;
        match self.links.call(&name, Bytes::from(frame)).await {
            Ok(reply) => Ok(reply.to_vec()),
            Err(CallError::NotSent(why)) => Err(SendError::NotSent(why)),
            Err(CallError::NoAnswer(why)) => Err(SendError::NoAnswer(why)),
            Err(error @ CallError::Unsupported) => Err(SendError::NoAnswer(error.to_string())),
        }
    }
}
