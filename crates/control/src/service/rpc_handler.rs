//! Handles Raft calls from other members. The first call lets a node without a group join one.

use std::sync::Weak;

use bytes::Bytes;
use futures_util::future::BoxFuture;
use waxwing_base::types::{Incarnation, NodeName};
use waxwing_link::CallHandler;
use waxwing_runtime::log;

use super::super::raft::handler::{join_target, refusal};
use super::ControlInner;

/// Holds a weak reference. Links keep this handler, and `ControlInner` keeps the links, so a strong
/// one would keep the store open.
pub(super) struct RaftRpcHandler(pub(super) Weak<ControlInner>);

impl CallHandler for RaftRpcHandler {
    fn answer(
        &self,
        from: NodeName,
        _incarnation: Incarnation,
        payload: Bytes,
    ) -> BoxFuture<'_, Bytes> {
        Box::pin(async move {
            let Some(shared) = self.0.upgrade() else {
                return refusal("this node has stopped").into();
            };
            if let Some(group) = shared.group() {
                return group.answer(from.as_str(), &payload).await.into();
            }
            // A node without a group joins the first group that calls it, if the call is for its
            // current id.
            let (id, me) = match join_target(&payload, shared.clock.now()) {
                Ok(target) => target,
                Err(reply) => return reply.into(),
            };
            match shared.join(id, me).await {
                Ok(Some(group)) => {
                    log::info!(group = %id, by = %from, "control: this node has joined a group");
                    group.answer(from.as_str(), &payload).await.into()
                }
                Ok(None) => refusal("the call is for another member").into(),
                Err(error) => {
                    log::error!(%error, "control: this node could not join a group");
                    refusal("this node could not join the group").into()
                }
            }
        })
    }
}
