//! The client of a simulated operator's cluster. It creates one namespace after the other, with a
//! key in each, and revokes the oldest keys.

use std::cell::RefCell;
use std::collections::VecDeque;
use std::rc::Rc;
use std::time::Duration;

use cluster_tests::connector::Nodes;
use cluster_tests::rng::Rng;
use tokio::time::{sleep, timeout};
use waxwing_proto::v1;
use waxwing_proto::v1::control_client::ControlClient;

use crate::rules::clients::{OF_CLUSTER, with_key};

const ANSWER_WITHIN: Duration = Duration::from_secs(3);
/// The client revokes a key when it has more than these.
const KEYS_KEPT: usize = 3;

/// What the simulation shares with the client.
#[derive(Debug, Default)]
pub(super) struct Progress {
    /// The hosts that the client may use. A new node is among them when the cluster has converged.
    pub(super) hosts: RefCell<Vec<usize>>,
    /// The namespaces that a node has confirmed.
    pub(super) created: RefCell<Vec<String>>,
    /// The keys whose revocation a node has confirmed, with the simulated time of that.
    pub(super) revoked: RefCell<Vec<(Duration, String)>>,
}

pub(super) async fn run(nodes: Nodes, progress: Rc<Progress>, mut rng: Rng) -> turmoil::Result {
    let mut keys = VecDeque::new();
    for number in 0..u64::MAX {
        sleep(rng.ms(50..600)).await;
        let hosts = progress.hosts.borrow().clone();
        if hosts.is_empty() {
            continue;
        }
        let (host, name) = (*rng.pick(&hosts), format!("shop-{number}"));
        let create = async {
            let mut control = ControlClient::new(nodes.connector.connect(host).await.ok()?);
            let request = v1::CreateNamespaceRequest { name: name.clone(), quota: None };
            control.create_namespace(with_key(OF_CLUSTER, request)).await.ok()?;
            progress.created.borrow_mut().push(name.clone());
            if keys.len() > KEYS_KEPT {
                let (id, text) = keys.pop_front()?;
                control.revoke_key(with_key(OF_CLUSTER, v1::RevokeKeyRequest { id })).await.ok()?;
                progress.revoked.borrow_mut().push((turmoil::sim_elapsed()?, text));
            }
            let rights = Some(v1::Rights { publish: vec!["*".into()], ..Default::default() });
            let request = v1::CreateKeyRequest { namespace: name, rights, ..Default::default() };
            let created =
                control.create_key(with_key(OF_CLUSTER, request)).await.ok()?.into_inner();
            keys.push_back((created.key?.id, created.text));
            Some(())
        };
        let _ = timeout(ANSWER_WITHIN, create).await;
    }
    Ok(())
}
