//! Reads the access file and the application's file, and makes one policy of them.

use std::path::Path;
use std::sync::Arc;

use waxwing_base::dotenv;
use waxwing_rights::AccessPolicy;

use super::Loading;
use crate::apps::{FileStates, dotenv_beside, read_apps, read_dotenv};
use crate::fault::{Fault, Origin};
use crate::unknown::SECRET_VARIABLE;
use crate::{Config, Sources, secrets};

impl Loading {
    /// Notes the state of the files that the node reads again by itself.
    pub(super) fn watch(&mut self) {
        let Config { security, cluster, tls, web, .. } = &self.config;
        if security.app_file.is_some() || tls.derive {
            let dotenv = security.app_file.as_deref().filter(|_| web.development);
            let files =
                [security.app_file.clone(), cluster.secret_file.clone(), dotenv.map(dotenv_beside)];
            self.config.watched = FileStates::of(files.into_iter().flatten());
        }
    }

    pub(super) fn access(&mut self, sources: &Sources) {
        let security = self.config.security.clone();
        let Some(path) = security.app_file.as_ref().or(security.access_file.as_ref()) else {
            return;
        };
        let mut access = security.access_file.as_ref().and_then(|path| self.access_file(path));
        if security.app_file.is_some() {
            access = self.add_apps(access.unwrap_or_default(), path, sources);
        }
        for what in access.iter().flat_map(AccessPolicy::warnings) {
            let origin = Origin::File { path: path.as_path().into(), line: 0 };
            self.warnings.push(Fault { origin, key: String::new(), what });
        }
        self.config.security.access = access.map(Arc::new);
    }

    fn access_file(&mut self, path: &Path) -> Option<AccessPolicy> {
        match secrets::read_access(path) {
            Ok(Ok(access)) => return Some(access),
            Ok(Err(errors)) => {
                for (line, what) in errors {
                    self.faults.add(&Origin::File { path: path.into(), line }, "", what);
                }
            }
            Err(what) => self.security_fault("access_file", what),
        }
        None
    }

    fn add_apps(
        &mut self,
        access: AccessPolicy,
        path: &Path,
        sources: &Sources,
    ) -> Option<AccessPolicy> {
        let dotenv = sources.development.then(|| read_dotenv(&dotenv_beside(path))).transpose();
        let dotenv = dotenv.map_err(|what| self.security_fault("app_file", what)).ok()?;
        let variable = |name: &str| match sources.env.iter().find(|(known, _)| known == name) {
            Some((_, value)) => value.to_str().map(str::to_owned),
            None => dotenv::get(dotenv.as_deref()?, name).map(str::to_owned),
        };
        let apps = read_apps(path, Some(&variable)).map_err(|faults| self.faults.extend(faults));
        let secrets = self.config.cluster.deriving_secrets();
        let secrets = secrets.map_err(|what| {
            let is_variable = sources.env.iter().any(|(name, _)| name == SECRET_VARIABLE);
            let origin = Origin::Env(SECRET_VARIABLE.to_owned());
            if !is_variable {
                self.security_fault("app_file", what);
            } else if self.faults.iter().all(|fault| fault.origin != origin) {
                self.faults.add(&origin, "", what);
            }
        });
        let access = access.with_apps(&apps.ok()?, &secrets.ok()?);
        access.map_err(|what| self.security_fault("app_file", what)).ok()
    }

    fn security_fault(&mut self, name: &str, what: String) {
        let origin = self.origins.of("security", name).clone();
        self.faults.add(&origin, &format!("security.{name}"), what);
    }
}
