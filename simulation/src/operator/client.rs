//! The client of a simulated operator's cluster. It creates one namespace after the other.

use std::cell::RefCell;
use std::rc::Rc;
use std::time::Duration;

use cluster_tests::connector::Nodes;
use cluster_tests::rng::Rng;
use tokio::time::{sleep, timeout};
use waxwing_proto::v1;
use waxwing_proto::v1::control_client::ControlClient;

const ANSWER_WITHIN: Duration = Duration::from_secs(3);

/// What the simulation shares with the client.
#[derive(Debug, Default)]
pub(super) struct Progress {
    /// The hosts that the client may use. A new node is among them when the cluster has converged.
    pub(super) hosts: RefCell<Vec<usize>>,
    /// The namespaces that a node has confirmed.
    pub(super) created: RefCell<Vec<String>>,
}

pub(super) async fn run(nodes: Nodes, progress: Rc<Progress>, mut rng: Rng) -> turmoil::Result {
    for number in 0_u64.. {
        sleep(rng.ms(50..600)).await;
        let hosts = progress.hosts.borrow().clone();
        if hosts.is_empty() {
            continue;
        }
        let (host, name) = (*rng.pick(&hosts), format!("shop-{number}"));
        let create = async {
            let mut control = ControlClient::new(nodes.connector.connect(host).await.ok()?);
            let request = v1::CreateNamespaceRequest { name: name.clone(), quota: None };
            control.create_namespace(request).await.ok()
        };
        if let Ok(Some(_)) = timeout(ANSWER_WITHIN, create).await {
            progress.created.borrow_mut().push(name);
        }
    }
    Ok(())
}
