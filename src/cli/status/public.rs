//! `waxwing status --url`: reads the status through a public address, which has no gRPC.
//!
//! Invariant: the key goes only to the address of `--url`, after the check of its certificate.

use std::sync::Arc;

use anyhow::Context as _;
use bytes::Bytes;
use http::{Method, StatusCode, Uri, header};
use rustls::RootCertStore;
use tokio::net::TcpStream;
use waxwing_base::pem::ders;
use waxwing_config::Secret;
use waxwing_config::secrets::read_public;
use waxwing_runtime::http_client::{self, Connection, Origin};
use waxwing_runtime::tls::outgoing::system_roots;
use waxwing_status::StatusReport;

use super::draw;
use crate::cli::connect::timed_out;
use crate::cli::failure::Hinted;
use crate::cli::output::{json, line};
use crate::cli::watch::repeat;
use crate::cli::{Globals, Usage};

const ANSWER_LEN_MAX: usize = 64 << 20;
const GIVE_SECRET: &str =
    "pass the secret of this cluster: --cluster-secret-file FILE, or WAXWING_CLUSTER_SECRET";
const CHECK_ADDRESS: &str = "check that `waxwing start --platform` runs at this address";
const CHECK_CERTIFICATE: &str =
    "check the address; if its certificate is not from a public authority, add --tls-ca FILE";

pub(super) async fn run(url: &str, watches: bool, globals: &Globals) -> anyhow::Result<()> {
    if globals.client_cert.is_some() {
        return Err(Usage("--url sends no certificate; remove --client-cert".to_owned()).into());
    }
    let (uri, key, roots) =
        (format!("{url}/status").parse()?, key(globals)?, roots(globals).await?);
    let next = async || {
        let report = tokio::time::timeout(globals.timeout, Box::pin(get(&uri, &key, &roots))).await;
        let report =
            report.unwrap_or_else(|_| Err(hinted(timed_out(globals.timeout), CHECK_ADDRESS)));
        report.with_context(|| format!("get the status of {url}"))
    };
    let report = next().await?;
    if watches {
        return repeat(globals, next, draw, |report| report).await;
    }
    if globals.wants_json() { json(&report) } else { Ok(line(&draw(&report))?) }
}

/// The user's own key, or else the admin key. An option comes before a variable.
fn key(globals: &Globals) -> anyhow::Result<Secret> {
    let prefers_secret = globals.cluster_secret_file.is_some() && globals.key_file.is_none();
    let key = if globals.has_own_key() && !prefers_secret {
        globals.key()?
    } else {
        globals.cluster_secrets()?.first().map(|it| Secret::new(it.admin_key().as_str().into()))
    };
    Ok(key.ok_or_else(|| Usage(format!("--url needs the admin key; {GIVE_SECRET}")))?)
}

async fn roots(globals: &Globals) -> anyhow::Result<Arc<RootCertStore>> {
    let Some(file) = &globals.tls_ca else { return Ok(system_roots().await) };
    let authorities = read_public(file).and_then(|pem| ders(&pem)).map_err(anyhow::Error::msg);
    let mut roots = RootCertStore::empty();
    for authority in authorities.context("read --tls-ca")? {
        roots.add(authority).context("read --tls-ca")?;
    }
    Ok(Arc::new(roots))
}

async fn get(uri: &Uri, key: &Secret, roots: &Arc<RootCertStore>) -> anyhow::Result<StatusReport> {
    let request = http_client::request(Method::GET, uri)
        .header(header::USER_AGENT, "waxwing")
        .header(header::AUTHORIZATION, [b"Bearer ".as_slice(), key.expose()].concat())
        .body(Bytes::new())
        .context("the key has invalid characters")?;
    let origin = Origin::of(uri);
    let tcp = origin.connect(TcpStream::connect).await;
    let tcp = tcp.map_err(|error| hinted(error.to_string(), CHECK_ADDRESS))?;
    let connection = Connection::tls(tcp, &origin.host, roots).await;
    let mut connection =
        connection.map_err(|error| hinted(error.to_string(), CHECK_CERTIFICATE))?;
    let response = connection.send(request).await?;
    let status = response.status();
    if status != StatusCode::OK {
        let is_refused = matches!(status, StatusCode::UNAUTHORIZED | StatusCode::FORBIDDEN);
        let hint = if is_refused { GIVE_SECRET } else { CHECK_ADDRESS };
        return Err(hinted(format!("the answer is {status}"), hint));
    }
    let body = connection.body(response, ANSWER_LEN_MAX).await?;
    // Fields have defaults, so the JSON of another server could look like a node without problems.
    let report = serde_json::from_slice(&body).ok();
    let report = report.filter(|report: &StatusReport| !report.node.name.is_empty());
    report.ok_or_else(|| hinted("the answer is not a node's status".to_owned(), CHECK_ADDRESS))
}

fn hinted(what: String, hint: &str) -> anyhow::Error {
    Hinted { what, hint: hint.to_owned() }.into()
}
