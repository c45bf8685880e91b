//! Reads the files that settings name: secrets and certificates. Checks the data directory.

use std::ffi::OsString;
use std::path::Path;
use std::sync::Arc;

use nix::fcntl::{AT_FDCWD, AtFlags};
use nix::unistd::{AccessFlags, faccessat};
use waxwing_base::app::NODE_NAME;
use waxwing_rights::derive::ClusterSecret;
use waxwing_runtime::tls::{Derivation, InvalidValue, Material, Part, Pems, WebMaterial, today};

use super::Loading;
use crate::fault::{Fault, Origin};
use crate::secrets::{self, reason};
use crate::text::MARK_BYTES;
use crate::unknown::{REDIS_PASSWORD_VARIABLE, SECRET_VARIABLE};
use crate::web::host_and_port;
use crate::{Config, OWN_FOLDER, Secret, TlsConfig};

impl Loading {
    pub(super) fn secrets(&mut self, env: &[(String, OsString)]) {
        let variable = env.iter().find(|(name, _)| name == SECRET_VARIABLE);
        let origin_of_file = self.origins.of("cluster", "secret_file").clone();
        let key = "cluster.secret_file";
        match (variable, self.config.cluster.secret_file.clone()) {
            (None, None) => {}
            (Some(_), Some(_)) => self.faults.add(
                &origin_of_file,
                key,
                format!("is set, and so is {SECRET_VARIABLE}; keep one of the two"),
            ),
            (Some((name, value)), None) => {
                let origin = Origin::Env(name.clone());
                match value.to_str().map(secrets::parse) {
                    Some(Ok(secrets)) => self.config.cluster.secrets = secrets,
                    Some(Err(errors)) => {
                        errors.into_iter().for_each(|(_, what)| self.faults.add(&origin, "", what));
                    }
                    None => self.faults.add(&origin, "", "is not valid UTF-8; set it again"),
                }
            }
            (None, Some(path)) => {
                match secrets::read_cluster_secrets(&path).map(|text| secrets::parse(&text)) {
                    Ok(Ok(secrets)) => {
                        let first = secrets.first().map_or(&[][..], Secret::expose);
                        if first.starts_with(MARK_BYTES) {
                            let origin = Origin::File { path: path.as_path().into(), line: 1 };
                            let what = "the first secret starts with a byte-order mark; use the same file on all nodes, or save it without the mark on all of them".to_owned();
                            self.warnings.push(Fault { origin, key: String::new(), what });
                        }
                        self.config.cluster.secrets = secrets;
                    }
                    Ok(Err(errors)) => {
                        for (line, what) in errors {
                            let origin =
                                Origin::File { path: path.as_path().into(), line: line.max(1) };
                            self.faults.add(&origin, "", what);
                        }
                    }
                    Err(what) => self.faults.add(&origin_of_file, key, what),
                }
            }
        }
    }

    pub(super) fn redis_password(&mut self, env: &[(String, OsString)]) {
        let variable = env.iter().find(|(name, _)| name == REDIS_PASSWORD_VARIABLE);
        let key = "redis.password_file";
        let (origin, text) = match (variable, self.config.redis.password_file.clone()) {
            (None, None) => return,
            (Some(_), Some(_)) => {
                let origin = self.origins.of("redis", "password_file").clone();
                let what =
                    format!("is set, and so is {REDIS_PASSWORD_VARIABLE}; keep one of the two");
                return self.faults.add(&origin, key, what);
            }
            (Some((name, value)), None) => {
                let text = value.to_str().map(str::to_owned);
                let text = text.ok_or_else(|| "is not valid UTF-8; set it again".to_owned());
                (Origin::Env(name.clone()), text)
            }
            (None, Some(path)) => {
                let origin = self.origins.of("redis", "password_file").clone();
                (origin, secrets::read_private(&path))
            }
        };
        match text.and_then(|text| secrets::parse_password(&text)) {
            Ok(password) => self.config.redis.password = Some(password),
            Err(what) => self.faults.add(&origin, key, what),
        }
    }

    /// Reads or issues the node's certificate, and checks it with the other files of `tls`.
    pub(super) fn tls(&mut self) {
        let TlsConfig { cert, key, client_ca, peer_ca, derive, .. } = self.config.tls.clone();
        let files = match (cert, key) {
            (None, None) if derive => None,
            _ if derive => {
                let what = "issues the certificate of this node, but tls.cert or tls.key is set too; remove these two, or remove tls.derive to use your own certificate";
                return self.tls_fault("derive", what);
            }
            (Some(cert), Some(key)) => Some((cert, key)),
            (Some(_), None) => {
                return self.tls_fault("cert", "its private key is missing; set tls.key");
            }
            (None, Some(_)) => {
                return self.tls_fault("key", "its certificate is missing; set tls.cert");
            }
            (None, None) => {
                for (name, path) in [("client_ca", client_ca), ("peer_ca", peer_ca)] {
                    if path.is_some() {
                        let what = "has no effect without a certificate of this node; set tls.derive or tls.cert";
                        self.tls_fault(name, what);
                    }
                }
                return;
            }
        };
        let mut read = |name, path: &Path, is_secret| {
            let text =
                if is_secret { secrets::read_private(path) } else { secrets::read_public(path) };
            text.map_err(|what| self.tls_fault(name, what)).ok()
        };
        let own = files.map(|(cert, key)| read("cert", &cert, false).zip(read("key", &key, true)));
        let client_ca = client_ca.map(|path| read("client_ca", &path, false));
        let peer_ca = peer_ca.map(|path| read("peer_ca", &path, false));
        if matches!(client_ca, Some(None)) || matches!(peer_ca, Some(None)) {
            return;
        }
        let client_ca = client_ca.as_ref().and_then(Option::as_deref);
        let peer_ca = peer_ca.as_ref().and_then(Option::as_deref);
        let Config { cluster, node, .. } = &self.config;
        let material = match &own {
            Some(Some((cert, key))) => {
                let pems = Pems { cert, key, client_ca, peer_ca };
                Material::validate(pems, &cluster.name, &node.name)
            }
            Some(None) => return,
            None => issue(&self.config, client_ca, peer_ca),
        };
        match material {
            Ok(material) => self.config.tls.material = Some(Arc::new(material)),
            Err(errors) => {
                for error in errors {
                    let name = match error.part {
                        Part::Cert | Part::Key if derive => "derive",
                        Part::Cert => "cert",
                        Part::Key => "key",
                        Part::ClientCa => "client_ca",
                        Part::PeerCa => "peer_ca",
                    };
                    self.tls_fault(name, error.what);
                }
            }
        }
    }

    fn tls_fault(&mut self, name: &str, what: impl Into<String>) {
        let origin = self.origins.of("tls", name).clone();
        self.faults.add(&origin, &format!("tls.{name}"), what);
    }

    /// Reads the certificate for browsers, and its key.
    pub(super) fn web(&mut self) {
        if self.config.web.node_cert {
            return self.node_cert();
        }
        let (cert, key) = match (self.config.web.cert.clone(), self.config.web.key.clone()) {
            (Some(cert), Some(key)) => (cert, key),
            (Some(_), None) => {
                return self.web_fault("cert", "its private key is missing; set web.key");
            }
            (None, Some(_)) => {
                return self.web_fault("key", "its certificate is missing; set web.cert");
            }
            (None, None) => return,
        };
        let cert = secrets::read_public(&cert).map_err(|what| self.web_fault("cert", what));
        let key = secrets::read_private(&key).map_err(|what| self.web_fault("key", what));
        let (Ok(cert), Ok(key)) = (cert, key) else { return };
        match WebMaterial::validate(&cert, &key) {
            Ok(material) => self.config.web.material = Some(Arc::new(material)),
            Err(errors) => {
                for error in errors {
                    let name = if error.part == Part::Key { "key" } else { "cert" };
                    self.web_fault(name, error.what);
                }
            }
        }
    }

    fn node_cert(&mut self) {
        let Config { tls, web, .. } = &self.config;
        let material = if web.cert.is_some() || web.key.is_some() {
            Err("uses the certificate of this node, but web.cert or web.key is set too; remove these two, or remove web.node_cert".to_owned())
        } else if let Some(of_node) = &tls.material {
            WebMaterial::of_node(of_node)
        } else if tls.derive || tls.cert.is_some() {
            // The section `tls` has reported why there is no certificate.
            return;
        } else {
            Err("has no effect without a certificate of this node; set tls.derive".to_owned())
        };
        match material {
            Ok(material) => self.config.web.material = Some(Arc::new(material)),
            Err(what) => self.web_fault("node_cert", what),
        }
    }

    fn web_fault(&mut self, name: &str, what: impl Into<String>) {
        let origin = self.origins.of("web", name).clone();
        self.faults.add(&origin, &format!("web.{name}"), what);
    }

    /// Gives a node with users a place for their removals: a folder beside the application's file.
    /// The node gets none if it has a database, or if it can't write there.
    pub(super) fn default_data_dir(&mut self) {
        let Config { node, cluster, database, security, .. } = &mut self.config;
        let has_database = database.url.is_some() || database.url_file.is_some();
        if has_database || *self.origins.of("node", "data_dir") != Origin::Default {
            return;
        }
        let Some(file) = security.app_file.as_ref() else { return };
        let Ok(file) = std::path::absolute(file) else { return };
        let name = match self.origins.of("node", "name") {
            // A new container has another host name.
            Origin::Host => format!("data-{}", cluster.name),
            _ => format!("data-{}-{}", cluster.name, node.name),
        };
        let dir = file.with_file_name(OWN_FOLDER).join(name);
        let existing = dir.ancestors().find(|path| path.exists());
        let can_write = existing.is_some_and(|path| path.is_dir() && check_writable(path).is_ok());
        // A directory that exists has removals, so the node must fail if it can't use them.
        node.data_dir = (can_write || dir.exists()).then_some(dir);
    }

    /// Checks the data directory. The node creates a missing one at its start, if the parent
    /// exists.
    pub(super) fn data_dir(&mut self) {
        let Some(dir) = &self.config.node.data_dir else { return };
        let shown = dir.display();
        let what = match std::fs::metadata(dir) {
            Ok(metadata) if !metadata.is_dir() => {
                Some(format!("{shown} is not a directory; choose another path"))
            }
            Ok(_) => check_writable(dir).err().map(|error| {
                format!(
                    "{shown} can't be written: {}; make it writable for the user that runs waxwing",
                    reason(&error)
                )
            }),
            Err(error) if error.kind() == std::io::ErrorKind::NotFound => {
                let parent = match dir.parent() {
                    Some(parent) if parent.as_os_str().is_empty() => Path::new("."),
                    Some(parent) => parent,
                    None => Path::new("/"),
                };
                (!parent.is_dir() || check_writable(parent).is_err())
                    .then(|| format!("{shown} does not exist; create it: mkdir -p {shown}"))
            }
            Err(error) => {
                Some(format!("{shown} can't be read: {}; check the path", reason(&error)))
            }
        };
        if let Some(what) = what {
            let origin = self.origins.of("node", "data_dir").clone();
            self.faults.add(&origin, "node.data_dir", what);
        }
    }
}

/// Issues the node's certificate with the authority of its first secret.
fn issue(
    config: &Config,
    client_ca: Option<&str>,
    peer_ca: Option<&str>,
) -> Result<Material, Vec<InvalidValue>> {
    let Config { cluster, node, listen, advertise, .. } = config;
    let secrets = cluster.deriving_secrets();
    let secrets = secrets.map_err(|what| vec![InvalidValue { part: Part::Key, what }])?;
    let seeds: Vec<_> = secrets.iter().map(ClusterSecret::authority_seed).collect();
    let advertised = [
        &advertise.grpc,
        &advertise.peer,
        &advertise.http,
        &advertise.redis,
        &advertise.redis_plain,
    ];
    let advertised = advertised.into_iter().flatten().filter_map(|address| host_and_port(address));
    let bound = [Some(listen.grpc), listen.http, listen.redis, listen.redis_cluster, listen.web]
        .into_iter()
        .flatten();
    let hosts: Vec<String> = std::iter::once(NODE_NAME.to_owned())
        .chain(advertised.map(|(host, _)| host.trim_matches(['[', ']']).to_owned()))
        .chain(bound.map(|it| it.ip()).filter(|ip| !ip.is_unspecified()).map(|ip| ip.to_string()))
        .collect();
    Derivation { seeds: &seeds, hosts: &hosts, day: today(), client_ca, peer_ca }
        .issue(&cluster.name, &node.name)
}

fn check_writable(dir: &Path) -> std::io::Result<()> {
    Ok(faccessat(AT_FDCWD, dir, AccessFlags::W_OK | AccessFlags::X_OK, AtFlags::AT_EACCESS)?)
}
