//! Names in certificates: nodes, clusters and hosts.

use std::net::IpAddr;

use rustls::pki_types::DnsName;
use waxwing_base::types::{ClusterName, NodeName};

pub(super) fn node_name(text: &str) -> Result<NodeName, String> {
    match NodeName::parse(text) {
        // Its files would replace those of the authority.
        Ok(name) if name.as_str() == "ca" => {
            Err("this name is reserved for the authority; choose another".to_owned())
        }
        Ok(name) if name.as_str().starts_with('.') => Err("must not start with a dot".to_owned()),
        parsed => parsed.map_err(|bad| bad.to_string()),
    }
}

pub(super) fn cluster_name(text: &str) -> Result<ClusterName, String> {
    ClusterName::parse(text).map_err(|bad| bad.to_string())
}

/// Parses an IP address or a host name. A wildcard can replace the first label.
pub(super) fn host(text: &str) -> Result<String, String> {
    if text.parse::<IpAddr>().is_ok() {
        return Ok(text.to_owned());
    }
    // TLS clients refuse certificates with a dot at the end of a name.
    let name = text.strip_suffix('.').unwrap_or(text).to_ascii_lowercase();
    if DnsName::try_from(name.strip_prefix("*.").unwrap_or(&name)).is_err() {
        let what = "must be an IP address or a host name that TLS clients accept, without a port";
        return Err(what.to_owned());
    }
    Ok(name)
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use rustls::RootCertStore;
    use rustls::client::WebPkiServerVerifier;
    use rustls::client::danger::ServerCertVerifier as _;
    use rustls::pki_types::{ServerName, UnixTime};
    use waxwing_base::pem::ders;
    use waxwing_runtime::tls::issue::{Authority, Validity, authority};

    use super::{cluster_name, host, node_name};

    #[test]
    fn tls_clients_accept_hosts_of_certificate() {
        let unix_s = i64::try_from(UnixTime::now().as_secs()).unwrap();
        let validity = Validity { unix_s, days: 1 };
        let ca = authority("test", validity).unwrap();
        let hosts = ["app_waxwing_1", "_a.Example.com.", "*.example.org", "10.0.0.5", "fd00::5"];
        let hosts: Vec<String> = hosts.iter().map(|name| host(name).unwrap()).collect();
        let (cluster, node) = (cluster_name("c").unwrap(), node_name("n_1").unwrap());
        let signer = Authority::read(&ca.cert, &ca.key).unwrap();
        let made = signer.node(&cluster, &node, &hosts, validity).unwrap();

        let mut roots = RootCertStore::empty();
        roots.add(ders(&ca.cert).unwrap().remove(0)).unwrap();
        let provider = waxwing_runtime::tls::provider();
        let verifier = WebPkiServerVerifier::builder_with_provider(Arc::new(roots), provider);
        let verifier = verifier.build().unwrap();
        let leaf = ders(&made.cert).unwrap().remove(0);
        for (name, is_valid) in [
            ("app_waxwing_1", true),
            ("_a.example.com", true),
            ("b.example.org", true),
            ("10.0.0.5", true),
            ("fd00::5", true),
            ("localhost", true),
            ("app_waxwing_2", false),
        ] {
            let server = ServerName::try_from(name).unwrap();
            let verified = verifier.verify_server_cert(&leaf, &[], &server, &[], UnixTime::now());
            assert_eq!(verified.is_ok(), is_valid, "{name}: {verified:?}");
        }
    }

    #[test]
    fn invalid_hosts_are_refused() {
        for text in ["", "a:7400", "a b", "-a", "a..b", "*", "http://a", "1.2", "a/b", "ü"] {
            assert!(host(text).is_err(), "{text}");
        }
    }
}
