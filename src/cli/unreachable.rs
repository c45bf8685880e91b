//! Explains why no node accepted this client, and what to do.

use std::net::{Ipv4Addr, SocketAddr, TcpStream};
use std::time::Duration;

use waxwing_client::tls::OTHER_AUTHORITY;

use super::failure::Hinted;
use super::service::{GIVE_KEY, OTHER_PORT};

const UNAUTHENTICATED: &str = "no node authenticates this client";
const REFUSED: &str = "no node accepts this client";
const BAD_CERTIFICATE: &str = "no node has a valid certificate for this client";
const WRONG_PROTOCOL: &str = "the answer does not come from a node's gRPC port";
const SILENT: &str = "no node answers";

const USE_OWN_ADDRESS: &str = "if it has just stopped, try again in five seconds. Otherwise, give \
                               an address of this member with --node, such as a port that is \
                               forwarded to its pod; or correct its advertise.grpc";

const DEFAULT_TRIED: &str = "\n  127.0.0.1:7400:";
/// The gRPC ports of the nodes `b` and `c` of `waxwing dev`.
const DEMO_PORTS: [u16; 2] = [7410, 7420];
const CONNECT_WITHIN: Duration = Duration::from_millis(100);

/// Error codes of nodes, the problem that they indicate, and a hint.
const REFUSALS: &[(&str, &str, &str)] = &[
    ("unauthenticated", UNAUTHENTICATED, GIVE_KEY),
    ("key_expired", UNAUTHENTICATED, GIVE_KEY),
    (
        "other_namespace",
        UNAUTHENTICATED,
        "remove -n, or name a namespace of this key or app; or use a key of that namespace",
    ),
    (
        "namespace_sessions",
        REFUSED,
        "see: waxwing sessions list; or raise the quota of the namespace",
    ),
    ("too_many_sessions", REFUSED, "add another node to --node, or raise the limit of this one"),
    ("token_key_pending", REFUSED, "try again in 30 seconds; see: waxwing token inspect"),
    ("draining", REFUSED, "add another node to --node"),
];

/// The same for parts of errors of TLS and HTTP/2, which have no codes. The first match applies.
const KNOWN_ANSWERS: &[(&[&str], &str, &str)] = &[
    (
        &[OTHER_AUTHORITY],
        BAD_CERTIFICATE,
        "check the address, and that WAXWING_APP or --cluster-secret-file belongs to this cluster; if the nodes have tls.cert, add --tls-ca FILE",
    ),
    (
        &["valid for name"],
        BAD_CERTIFICATE,
        "use a name in its certificate (waxwing certs show), or create one for this name too: waxwing certs node NAME --host HOST.. --replace",
    ),
    (
        &["NotValidForName"],
        BAD_CERTIFICATE,
        "use a name in its certificate; see: waxwing certs show",
    ),
    (
        &["certificate expired"],
        BAD_CERTIFICATE,
        "renew the certificate: waxwing certs node NAME --replace",
    ),
    (
        &["invalid peer certificate"],
        BAD_CERTIFICATE,
        "--tls-ca FILE must be the authority that signed the node's certificate; see: waxwing certs show",
    ),
    (
        &["requires a client certificate", "received fatal alert"],
        UNAUTHENTICATED,
        "add a client certificate that the node accepts: --client-cert FILE --client-key FILE",
    ),
    (
        &["InvalidContentType"],
        WRONG_PROTOCOL,
        "if the node does not use TLS, add --no-tls to --cluster-secret-file, or remove --tls-ca and WAXWING_APP; also check the port: 7400 is for gRPC by default",
    ),
    // Errors of tonic and hyper after a connection to the HTTP port, the peer port, the Redis port,
    // or a port with TLS.
    (
        &[
            "is this a gRPC port?",
            "stream closed",
            "not implemented",
            "frame with invalid size",
            "http2 error",
            "connection reset",
            "connection closed",
        ],
        WRONG_PROTOCOL,
        OTHER_PORT,
    ),
];

/// The error for the user. `tried` has one line for each address, with the reason.
pub(super) fn unreachable(tried: &str) -> anyhow::Error {
    let (problem, hint) = diagnose(tried);
    let is_default = problem == SILENT && tried.starts_with(DEFAULT_TRIED);
    let hint = is_default.then(|| hint_of_neighbours(&DEMO_PORTS)).flatten().unwrap_or(hint.into());
    Hinted { what: format!("{problem}{tried}"), hint }.into()
}

/// Names the first of these loopback ports that accepts a connection.
fn hint_of_neighbours(ports: &[u16]) -> Option<String> {
    let mut addresses = ports.iter().map(|port| SocketAddr::from((Ipv4Addr::LOCALHOST, *port)));
    let open = addresses.find(|it| TcpStream::connect_timeout(it, CONNECT_WITHIN).is_ok())?;
    Some(format!("another node seems to run on this machine; add --node {open}"))
}

pub(super) fn hint_of_code(code: &str) -> Option<&'static str> {
    REFUSALS.iter().find(|(of, ..)| *of == code).map(|(.., hint)| *hint)
}

/// Returns the problem and a hint.
pub(super) fn diagnose(tried: &str) -> (&'static str, &'static str) {
    // `ClientError::Unreachable` has no field for a node's code, and adds it in parentheses.
    let refusal = REFUSALS.iter().find(|(code, ..)| tried.contains(&format!("({code})")));
    if let Some((_, problem, hint)) = refusal {
        return (problem, hint);
    }
    let has = |text: &&str| tried.contains(*text);
    let found = KNOWN_ANSWERS.iter().find(|(texts, ..)| texts.iter().any(has));
    found.map_or(
        (SILENT, "check that the node is running; `waxwing dev` starts three on this machine"),
        |(_, problem, hint)| (problem, hint),
    )
}

/// Corrects the hint for a running member that is silent at its advertised address.
pub(super) fn of_member(mut error: anyhow::Error) -> anyhow::Error {
    if let Some(hinted) = error.downcast_mut::<Hinted>().filter(|it| it.what.starts_with(SILENT)) {
        USE_OWN_ADDRESS.clone_into(&mut hinted.hint);
    }
    error
}

#[cfg(test)]
mod tests {
    use waxwing_broker::BrokerError;
    use waxwing_rights::AuthError;

    use super::*;

    #[test]
    fn refusal_is_recognised_by_its_code() {
        for error in [
            BrokerError::Auth(AuthError::Missing),
            BrokerError::Auth(AuthError::Unknown),
            BrokerError::Auth(AuthError::Expired),
            BrokerError::Auth(AuthError::KeyPending { key: "".into() }),
            BrokerError::OtherNamespace,
            BrokerError::Quota { limit: "namespace_sessions", max: 1 },
            BrokerError::TooManySessions { max: 1 },
            BrokerError::Draining,
        ] {
            assert_ne!(diagnose(&format!("any text ({})", error.code())).0, SILENT, "{error}");
        }
    }

    #[test]
    fn hint_names_the_node_that_still_runs() {
        let listeners = [(); 2].map(|()| std::net::TcpListener::bind("127.0.0.1:0").unwrap());
        let ports = listeners.each_ref().map(|it| it.local_addr().unwrap().port());
        let [stopped, _running] = listeners;
        drop(stopped);
        let hint = hint_of_neighbours(&ports).unwrap();
        assert!(hint.ends_with(&format!("--node 127.0.0.1:{}", ports[1])), "{hint}");
        assert_eq!(hint_of_neighbours(&ports[..1]), None);
    }

    #[test]
    fn known_answers_are_explained() {
        for (answer, problem) in [
            ("invalid peer certificate: BadSignature", BAD_CERTIFICATE),
            (
                "invalid peer certificate: certificate not valid for name \"127.0.0.2\"; certificate is only valid for DnsName(\"a\")",
                BAD_CERTIFICATE,
            ),
            ("the node requires a client certificate", UNAUTHENTICATED),
            ("connection error detected: frame with invalid size", WRONG_PROTOCOL),
            ("Operation is not implemented or not supported", WRONG_PROTOCOL),
            ("connection refused", SILENT),
            ("no answer within 5s", SILENT),
        ] {
            assert_eq!(diagnose(&format!("\n  127.0.0.1:7400: {answer}")).0, problem, "{answer}");
        }
    }
}
