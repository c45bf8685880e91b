//! Tests of links with TLS, where the certificate must name the node.

use std::sync::Arc;

use waxwing_base::types::NodeName;
use waxwing_runtime::supervise::Clock;
use waxwing_runtime::tls::issue::{Authority, Issued, Validity, authority};
use waxwing_runtime::tls::{Material, Pems, Tls};

use super::nodes::{Plan, connected, start};
use crate::Direction;

fn valid() -> Validity {
    let unix_s = Clock::new().unix_ms() / 1_000;
    Validity { unix_s: i64::try_from(unix_s).unwrap(), days: 30 }
}

/// A node with this name, and a certificate for `certified`.
fn plan(ca: &Issued, name: &str, certified: &str) -> Plan {
    let mut plan = Plan::new(name);
    let certified = NodeName::parse(certified).unwrap();
    let signer = Authority::read(&ca.cert, &ca.key).unwrap();
    let own = signer.node(&plan.config.cluster, &certified, &[], valid()).unwrap();
    let peer_ca = Some(ca.cert.as_str());
    let pems = Pems { cert: &own.cert, key: &own.key, client_ca: None, peer_ca };
    let material = Material::validate(pems, &plan.config.cluster, &certified).unwrap();
    plan.config.tls = Some(Tls::new(Arc::new(material)));
    plan
}

#[tokio::test]
async fn links_come_up_over_tls() {
    let ca = authority("test", valid()).unwrap();
    let nodes = start([plan(&ca, "a", "a"), plan(&ca, "b", "b")]).await;
    connected(&nodes).await;
    for node in nodes {
        node.stop().await;
    }
}

#[tokio::test]
async fn certificate_of_another_node_is_refused() {
    let ca = authority("test", valid()).unwrap();
    let [a, b] = start([plan(&ca, "a", "x"), plan(&ca, "b", "b")]).await;
    let problem = a.refused("b", Direction::Out).await;
    assert!(problem.contains("the certificate names another node"), "{problem}");
    assert!(!a.connected(&b) && !b.connected(&a));
    for node in [a, b] {
        node.stop().await;
    }
}
