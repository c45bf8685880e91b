//! Creates namespaces, and records which of them each node lists at the end.

use std::time::Duration;

use tonic::Code;
use waxwing_proto::v1::control_client::ControlClient;
use waxwing_proto::v1::{CreateNamespaceRequest, ListNamespacesRequest};

use crate::client::ClientError;
use crate::connector::Nodes;
use crate::history::{Actor, Kind, Op, Recorder};
use crate::rng::Rng;

const REPLY_TIMEOUT: Duration = Duration::from_secs(4);

fn actor(nodes: &Nodes, node: usize) -> Actor {
    Actor { proc: "namespaces".to_owned(), attachment: 0, node: nodes.names[node].clone() }
}

/// Creates namespaces on random nodes until `is_over` returns true.
pub async fn make(nodes: &Nodes, recorder: &Recorder, rng: &mut Rng, is_over: impl Fn() -> bool) {
    let mut number = 0;
    while !is_over() {
        let node = rng.below(nodes.names.len());
        let (actor, name) = (actor(nodes, node), format!("space-{number}"));
        number += 1;
        recorder.add(&actor, Kind::Invoke, Op::MakeNamespace { name: name.clone() });
        let request = CreateNamespaceRequest { name: name.clone(), quota: None };
        let making = async {
            let mut client = ControlClient::new(nodes.connector.connect(node).await?);
            client.create_namespace(request).await.map_err(ClientError::Refused)
        };
        // Without a successful reply, the outcome is unknown.
        if let Ok(Ok(_)) = tokio::time::timeout(REPLY_TIMEOUT, making).await {
            recorder.add(&actor, Kind::Ok, Op::MakeNamespace { name });
        }
        tokio::time::sleep(rng.ms(50..600)).await;
    }
}

/// Records the namespaces that this node lists.
pub async fn list(nodes: &Nodes, recorder: &Recorder, node: usize) -> Result<(), ClientError> {
    let mut client = ControlClient::new(nodes.connector.connect(node).await?);
    let listing = tokio::time::timeout(
        REPLY_TIMEOUT,
        client.list_namespaces(ListNamespacesRequest::default()),
    );
    let silent = || tonic::Status::new(Code::DeadlineExceeded, "no list of namespaces");
    let listed = listing.await.unwrap_or_else(|_| Err(silent())).map_err(ClientError::Refused)?;
    let names = listed.into_inner().namespaces.into_iter().map(|one| one.name).collect();
    recorder.add(&actor(nodes, node), Kind::Event, Op::Namespaces { names });
    Ok(())
}
