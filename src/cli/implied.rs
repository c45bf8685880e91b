//! Finds the nodes, the authority and the key for a command that has no options for them. The first
//! of these sources counts: `--cluster-secret-file`, the environment of a node, `WAXWING_APP`, and
//! `.env` in the current folder.
//!
//! Invariants:
//!
//! - An app's key goes to the app's addresses, or to a node whose certificate has its authority.
//! - The admin key of `waxwing dev` goes only to the loopback addresses of an app that is in the
//!   same `.env` or comes from its secret, and to the members that the nodes there report.

use std::net::{Ipv4Addr, Ipv6Addr, SocketAddr};
use std::path::{Path, PathBuf};

use rustls::pki_types::CertificateDer;
use waxwing_base::app::{AppVariable, VARIABLE};
use waxwing_base::dotenv;
use waxwing_client::app::{dotenv_text, variable};
use waxwing_config::Secret;
use waxwing_config::address::is_near;
use waxwing_config::apps::read_apps;
use waxwing_config::secrets::{parse_deriving, read_deriving};
use waxwing_config::unknown::SECRET_VARIABLE;
use waxwing_rights::apps;
use waxwing_rights::derive::ClusterSecret;
use waxwing_runtime::tls::DerivedAuthority;

use super::Globals;

const SECRET_FILE_VARIABLE: &str = "WAXWING_CLUSTER_SECRET_FILE";

/// What a command uses where its options name nothing.
#[derive(Debug, Clone, Default)]
pub(super) struct Implied {
    /// If there are any, they replace `--node`.
    pub(super) nodes: Vec<String>,
    pub(super) authorities: Vec<CertificateDer<'static>>,
    pub(super) key: Option<Secret>,
}

/// `has_nodes` is false if `--node` has its default.
pub(super) fn find(globals: &Globals, has_nodes: bool) -> Result<Implied, String> {
    let (has_key, has_authority) = (globals.has_own_key(), globals.tls_ca.is_some());
    if globals.cluster_secret_file.is_some() {
        let app = if has_nodes { None } else { app_of_environment()? };
        let nodes = match app {
            Some(app) if app.is_public() => return Err(needs_grpc(&app)),
            app => app.map(|app| app.grpc).unwrap_or_default(),
        };
        return Ok(Implied { nodes, ..of_cluster(&cluster_secrets(globals)?)? });
    }
    if has_nodes && has_key && has_authority {
        return Ok(Implied::default());
    }
    let wants_key = !has_key && variable("WAXWING_SECURITY_APP_FILE").is_some();
    let wants_authority =
        !has_authority && variable("WAXWING_TLS_DERIVE").is_some_and(|value| value == "true");
    let secrets = if wants_key || wants_authority { cluster_secrets(globals)? } else { Vec::new() };
    if !secrets.is_empty() {
        let Implied { authorities, key, .. } = of_cluster(&secrets)?;
        return Ok(Implied {
            nodes: own_node().filter(|_| !has_nodes).into_iter().collect(),
            authorities: if wants_authority { authorities } else { Vec::new() },
            key: key.filter(|_| wants_key),
        });
    }
    let named = has_nodes.then_some(globals.node.as_slice());
    let dotenv = if has_key || has_authority { String::new() } else { dotenv_text() };
    match (app_of_environment()?, app_of_dotenv(&dotenv)) {
        (Some(app), _) | (None, Ok(Some(app))) if app.is_public() && !has_nodes => {
            Err(needs_grpc(&app))
        }
        // A shell may have exported the file, or the variable that `waxwing dev` prints.
        (Some(app), stored)
            if stored.as_ref().is_ok_and(|it| it.as_ref() == Some(&app))
                || is_of_dev_secret(&app, &dotenv) =>
        {
            of_development(of_app(&app, named, has_authority), &app, &dotenv)
        }
        (Some(app), _) => Ok(of_app(&app, named, has_authority)),
        (None, Ok(Some(app))) if named.is_none_or(|named| own_addresses(&app, named).is_some()) => {
            of_development(of_app(&app, named, has_authority), &app, &dotenv)
        }
        (None, Err(what)) if !has_nodes => Err(what),
        (None, _) => Ok(Implied::default()),
    }
}

/// The error for a public address. The default of `--node` would be another cluster.
fn needs_grpc(app: &AppVariable) -> String {
    let address = app.http.first().map_or("HOST", |it| it.trim_end_matches(":443"));
    format!(
        "{VARIABLE} has a public address, and this command needs gRPC; use the HTTP API, or name a gRPC port with --node. \
         For the status, run: waxwing status --url https://{address} --cluster-secret-file FILE"
    )
}

/// The secrets of `--cluster-secret-file`, or of a node's variables. Empty if there are none.
pub(super) fn cluster_secrets(globals: &Globals) -> Result<Vec<ClusterSecret>, String> {
    if let Some(file) = &globals.cluster_secret_file {
        return read_deriving(file);
    }
    match (variable(SECRET_VARIABLE), variable(SECRET_FILE_VARIABLE)) {
        (None, None) => Ok(Vec::new()),
        (Some(text), None) => {
            parse_deriving(&text).map_err(|what| format!("{SECRET_VARIABLE}: {what}"))
        }
        (None, Some(file)) => read_deriving(&PathBuf::from(file)),
        (Some(_), Some(_)) => Err(format!(
            "{SECRET_VARIABLE} and {SECRET_FILE_VARIABLE} are both set; keep one of the two"
        )),
    }
}

/// The app of `WAXWING_APP`, or of `.env` without that variable.
pub(super) fn app() -> Result<Option<AppVariable>, String> {
    app_of_environment()?.map_or_else(|| app_of_dotenv(&dotenv_text()), |app| Ok(Some(app)))
}

fn app_of_environment() -> Result<Option<AppVariable>, String> {
    let app = variable(VARIABLE).map(|value| AppVariable::parse(&value));
    app.transpose().map_err(|bad| bad.to_string())
}

fn app_of_dotenv(text: &str) -> Result<Option<AppVariable>, String> {
    let app = dotenv::get(text, VARIABLE).filter(|value| !value.is_empty()).map(AppVariable::parse);
    app.transpose().map_err(|bad| format!("{}: {bad}", dotenv::FILE))
}

/// All nodes know the first secret, at each step of a replacement.
fn of_cluster(secrets: &[ClusterSecret]) -> Result<Implied, String> {
    let authority = |secret: &ClusterSecret| {
        Ok(DerivedAuthority::new(&secret.authority_seed())?.der().to_vec().into())
    };
    Ok(Implied {
        nodes: Vec::new(),
        authorities: secrets.iter().map(authority).collect::<Result<_, String>>()?,
        key: secrets.first().map(|secret| key(&secret.admin_key())),
    })
}

/// The address of the node whose environment this is.
fn own_node() -> Option<String> {
    let mut address: SocketAddr = variable("WAXWING_LISTEN_GRPC")?.parse().ok()?;
    match address {
        _ if !address.ip().is_unspecified() => {}
        SocketAddr::V4(_) => address.set_ip(Ipv4Addr::LOCALHOST.into()),
        SocketAddr::V6(_) => address.set_ip(Ipv6Addr::LOCALHOST.into()),
    }
    Some(address.to_string())
}

fn of_app(app: &AppVariable, named: Option<&[String]>, has_authority: bool) -> Implied {
    let nodes = named.map_or_else(|| Some(app.grpc.clone()), |named| own_addresses(app, named));
    let checks_authority = !has_authority && !app.authorities.is_empty();
    Implied {
        key: (nodes.is_some() || checks_authority).then(|| key(&app.key())),
        nodes: nodes.unwrap_or_default(),
        authorities: app.authorities.clone(),
    }
}

/// These addresses as the app writes them, or `None` if one of them is not the app's.
fn own_addresses(app: &AppVariable, named: &[String]) -> Option<Vec<String>> {
    let own = |address: &String| {
        let numeric = address.strip_prefix("localhost:").map(|port| format!("127.0.0.1:{port}"));
        app.grpc.iter().find(|own| *own == address || Some(*own) == numeric.as_ref()).cloned()
    };
    named.iter().map(own).collect()
}

/// Whether the app's secret comes from the secret of `waxwing dev` in this folder.
fn is_of_dev_secret(app: &AppVariable, dotenv: &str) -> bool {
    let secret = dotenv::get(dotenv, dotenv::DEV_SECRET).unwrap_or_default();
    let Ok(secret) = ClusterSecret::new(secret.as_bytes()) else { return false };
    let apps = read_apps(Path::new(apps::FILE), None).ok();
    let entry = apps.as_ref().and_then(|apps| apps.iter().find(|it| it.name == app.name));
    secret.app_secret(&app.name, entry.map_or(1, |it| it.number())) == app.secret
}

/// Replaces the app's key by the admin key, if the app is that of `waxwing dev`.
fn of_development(of_app: Implied, app: &AppVariable, dotenv: &str) -> Result<Implied, String> {
    let is_development = app.authorities.is_empty() && app.grpc.iter().all(|it| is_near(it));
    match dotenv::get(dotenv, dotenv::DEV_SECRET) {
        Some(secret) if is_development && of_app.key.is_some() && !secret.is_empty() => {
            let secret = ClusterSecret::new(secret.as_bytes())
                .map_err(|what| format!("{}: {}: {what}", dotenv::FILE, dotenv::DEV_SECRET))?;
            Ok(Implied { key: Some(key(&secret.admin_key())), ..of_app })
        }
        _ => Ok(of_app),
    }
}

fn key(text: &str) -> Secret {
    Secret::new(text.into())
}
