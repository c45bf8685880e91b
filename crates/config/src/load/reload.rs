//! Loads the configuration again, for settings that change while the node runs.

use std::path::PathBuf;
use std::sync::Arc;

use waxwing_rights::AccessPolicy;

use super::{Loaded, Loading};
use crate::keys::{self, KEYS};
use crate::{Config, Faults, Host, Limits, OWN_FOLDER, Origin, Secret, TlsConfig, WebConfig};

/// The settings that a reload applies. All others need a restart.
#[derive(Debug, Clone)]
pub struct Reloaded {
    pub limits: Limits,
    pub log_level: String,
    pub secrets: Vec<Secret>,
    pub tls: TlsConfig,
    /// Only its certificate and key can differ.
    pub web: WebConfig,
    pub access: Option<Arc<AccessPolicy>>,
    /// `section.key` of changed settings that need a restart.
    pub waiting: Vec<String>,
}

const EMPTY: &str = "has no key and no issuer, so it may be incomplete and is not applied; create a key: waxwing key create --file FILE; to refuse all clients, restart the node";

impl Config {
    /// Reads the TLS files again, or issues a new certificate. The paths stay the same.
    pub fn reload_tls(&self) -> Result<TlsConfig, Faults> {
        let mut loading = Loading::new(self.clone());
        loading.config.tls.material = None;
        loading.tls();
        let Loading { config, faults, .. } = loading;
        faults.into_result(config.tls)
    }

    /// Reads the certificate for browsers again, and its key. Their paths stay the same.
    pub fn reload_web(&self) -> Result<WebConfig, Faults> {
        let mut loading = Loading::new(self.clone());
        loading.config.web.material = None;
        loading.web();
        let Loading { config, faults, .. } = loading;
        faults.into_result(config.web)
    }

    /// Reads the same sources again, with the current content of the file.
    pub fn reload(&self) -> Result<Reloaded, Faults> {
        // A data directory that hangs must not delay the revocation of a key.
        let loading = super::read(&self.sources, &Host::detect());
        let Loaded { config: mut new, origins, .. } = loading.finish(self.sources.clone())?;
        let has_own_folder =
            |dir: &PathBuf| dir.parent().is_some_and(|it| it.ends_with(OWN_FOLDER));
        if *origins.of("node", "data_dir") == Origin::Default {
            // Only the start chooses the default.
            new.node.data_dir = self.node.data_dir.clone().filter(has_own_folder);
        }
        if new.cluster.expect_file.is_some() {
            // The node follows that file by itself.
            new.cluster.expect = self.cluster.expect;
        }
        // The file may be truncated or half written. Applying it would end all sessions. With
        // cluster keys, a file may hold only quotas.
        let is_incomplete = |access: &Arc<AccessPolicy>| {
            access.is_empty() && (!self.security.control_keys || access.quotas().is_empty())
        };
        if new.security.access.as_ref().is_some_and(is_incomplete) {
            let mut faults = Faults::default();
            faults.add(origins.of("security", "access_file"), "security.access_file", EMPTY);
            return Err(faults);
        }
        let waiting = KEYS
            .iter()
            .filter(|key| !key.live && (key.get)(self) != (key.get)(&new))
            .map(keys::Key::path)
            .collect();
        // The node reads these limits only when it starts.
        let Limits { memory, presence_transfer, streams, gossip_message, members, .. } =
            self.limits;
        // An issued certificate has the new secrets, but the name and addresses that the node uses.
        let mut next = self.clone();
        next.cluster.secrets = new.cluster.secrets;
        if self.tls.derive == new.tls.derive {
            next.tls = new.tls;
        }
        if next.tls.derive {
            next.tls = next.reload_tls()?;
        }
        if self.web.node_cert || new.web.node_cert {
            next.web = next.reload_web()?;
        } else {
            let WebConfig { cert, key, material, .. } = new.web;
            next.web = WebConfig { cert, key, material, ..next.web };
        }
        Ok(Reloaded {
            limits: Limits {
                memory,
                presence_transfer,
                streams,
                gossip_message,
                members,
                ..new.limits
            },
            log_level: new.log.level,
            secrets: next.cluster.secrets,
            tls: next.tls,
            web: next.web,
            access: new.security.access,
            waiting,
        })
    }
}
