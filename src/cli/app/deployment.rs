//! The folder that `waxwing init --for` writes, beside the application's file.
//!
//! Invariant: nodes and Caddy receive only the checked copies in `applied`. So an edit reaches
//! production with `apply.sh`, and not when an editor saves it.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::{Path, PathBuf};

use anyhow::Context as _;
use serde::{Deserialize, Serialize};
use waxwing_base::dotenv;
use waxwing_config::Faults;
use waxwing_config::apps::{read_apps, read_dotenv};
use waxwing_config::secrets::{read_deriving, read_public};
use waxwing_rights::apps::{self, Apps};
use waxwing_rights::derive::ClusterSecret;
use waxwing_runtime::tls::DerivedAuthority;

use crate::cli::Globals;
use crate::cli::edit::replace;
use crate::cli::failure::Hinted;
use crate::cli::output::print_notice;

pub(crate) const FOLDER: &str = "waxwing-deploy";
pub(crate) const RECORD: &str = "addresses.toml";
pub(crate) const SECRET: &str = "cluster.secret";
pub(crate) const VARIABLES: &str = "variables.env";
pub(crate) const APPLIED: &str = "applied";

#[derive(Debug)]
pub(crate) struct Deployment(pub(crate) PathBuf);

/// The content of `addresses.toml`.
#[derive(Debug, Default, Serialize, Deserialize)]
pub(crate) struct Record {
    /// The flags of `waxwing init`.
    pub(crate) options: String,
    /// The name that `waxwing init` gave the cluster. Release 0.2.0 did not record it.
    pub(crate) cluster: Option<String>,
    pub(crate) grpc: Vec<String>,
    pub(crate) http: Vec<String>,
    pub(crate) pages: Vec<String>,
}

impl Record {
    pub(crate) fn text(&self) -> anyhow::Result<String> {
        let head = "# The addresses that `waxwing app env` gives to backends.";
        Ok(format!("{head}\n{}", toml::to_string(self)?))
    }
}

/// The application's file with the variables of a deployment.
#[derive(Debug)]
pub(crate) struct Expanded {
    apps: Result<Apps, Faults>,
    /// The variables that the file uses and that have a value.
    values: BTreeMap<String, String>,
    /// The variables that have neither a value nor a default.
    pub(crate) missing: Vec<String>,
}

impl Deployment {
    pub(crate) fn file(&self, name: &str) -> PathBuf {
        self.0.join(name)
    }

    pub(super) fn app_file(&self) -> PathBuf {
        let above = self.0.file_name().and(self.0.parent());
        above.map_or_else(|| self.file(".."), Path::to_owned).join(apps::FILE)
    }

    /// The copy that the nodes receive.
    fn applied(&self, name: &str) -> PathBuf {
        self.file(APPLIED).join("nodes").join(name)
    }

    /// `None` if the folder is no deployment.
    pub(crate) fn record(&self) -> anyhow::Result<Option<Record>> {
        let path = self.file(RECORD);
        if !path.exists() {
            return Ok(None);
        }
        let text = read_public(&path).map_err(anyhow::Error::msg)?;
        let mut record: Record =
            toml::from_str(&text).with_context(|| format!("read {}", path.display()))?;
        let invalid = |text: &str, what| anyhow::anyhow!("{}: {text:?} {what}", path.display());
        for text in record.grpc.iter().chain(&record.http) {
            super::address(text).map_err(|what| invalid(text, what))?;
        }
        for text in &mut record.pages {
            *text = super::pages_url(text).map_err(|what| invalid(text, what))?;
        }
        Ok(Some(record))
    }

    pub(super) fn required_record(&self) -> anyhow::Result<Record> {
        self.record()?.with_context(|| {
            format!("{} has no {RECORD}; create it with `waxwing init --for`", self.0.display())
        })
    }

    pub(super) fn secrets(&self) -> anyhow::Result<Vec<ClusterSecret>> {
        let path = self.file(SECRET);
        if !path.exists() {
            let what = format!("{} is missing", path.display());
            let hint = "copy the secret of this cluster there, with mode 600; git does not have it";
            return Err(Hinted { what, hint: hint.to_owned() }.into());
        }
        read_deriving(&path).map_err(anyhow::Error::msg)
    }

    pub(crate) fn expand(&self) -> anyhow::Result<Expanded> {
        let text = read_dotenv(&self.file(VARIABLES)).map_err(anyhow::Error::msg)?;
        let requested = RefCell::new(BTreeMap::new());
        let get = |name: &str| {
            let value = dotenv::get(&text, name).unwrap_or_default().trim().to_owned();
            requested.borrow_mut().insert(name.to_owned(), value.clone());
            Some(value)
        };
        let apps = read_apps(&self.app_file(), Some(&get));
        let (empty, values): (BTreeMap<_, _>, _) =
            requested.into_inner().into_iter().partition(|(_, value)| value.is_empty());
        let faults = apps.as_ref().err().map(Faults::to_string).unwrap_or_default();
        let missing = empty.into_keys().filter(|name| faults.contains(&format!(" {name} ")));
        Ok(Expanded { apps, values, missing: missing.collect() })
    }

    /// Whether the application's file or the secret differs from the copy of the nodes.
    pub(super) fn has_changes(&self) -> bool {
        let differs = |path: PathBuf, name| {
            fs::read(self.applied(name)).is_ok_and(|copy| fs::read(path).ok() != Some(copy))
        };
        differs(self.app_file(), apps::FILE) || differs(self.file(SECRET), SECRET)
    }

    /// Checks all files, and then writes the folder `applied`.
    pub(super) fn prepare(&self, globals: &Globals) -> anyhow::Result<()> {
        self.required_record()?;
        let Expanded { apps, values, missing } = self.expand()?;
        let variables_file = self.file(VARIABLES);
        let variables_file = variables_file.display();
        if let Some(first) = missing.first() {
            let what = format!("{variables_file} has no value for {}", missing.join(", "));
            let hint =
                format!("{} needs it; add a line such as {first}=https://example.com", apps::FILE);
            return Err(Hinted { what, hint }.into());
        }
        let mut variables = String::new();
        for (name, value) in values {
            check_value(&value)
                .map_err(|what| anyhow::anyhow!("{variables_file}: {name} {what}"))?;
            variables += &format!("{name}={value}\n");
        }
        let apps = apps?;
        for typo in apps.iter().flat_map(|app| app.typos()) {
            print_notice(globals, &format!("warning: {}: {}", apps::FILE, typo.message));
        }
        self.check_numbers(&apps)?;
        let secrets = self.secrets()?;
        self.check_step(&secrets)?;

        let read =
            |path: PathBuf| fs::read(&path).with_context(|| format!("read {}", path.display()));
        // Sorted, so that swapped secrets cause no reload of Caddy.
        let ca: BTreeSet<_> =
            super::authorities(&secrets)?.iter().map(DerivedAuthority::pem).collect();
        let ca = String::from_iter(ca);
        let applied = self.file(APPLIED);
        for (path, bytes, mode) in [
            (self.applied(apps::FILE), read(self.app_file())?, 0o644),
            (self.applied(SECRET), read(self.file(SECRET))?, 0o600),
            (applied.join(VARIABLES), variables.into_bytes(), 0o644),
            (applied.join("proxy/Caddyfile"), read(self.file("Caddyfile"))?, 0o644),
            (applied.join("proxy/waxwing-ca.pem"), ca.into_bytes(), 0o644),
        ] {
            let folder = path.parent().unwrap_or(&applied);
            fs::create_dir_all(folder).with_context(|| format!("create {}", folder.display()))?;
            if fs::read(&path).ok().as_ref() != Some(&bytes) {
                replace(&path, "", mode, |temporary| fs::write(temporary, &bytes))?;
            }
        }
        Ok(())
    }

    /// Refuses an older version of the application's file if it would revive a replaced secret.
    fn check_numbers(&self, apps: &Apps) -> Result<(), Hinted> {
        let Ok(running) = read_apps(&self.applied(apps::FILE), None) else { return Ok(()) };
        for (app, old) in apps.iter().flat_map(|app| running.iter().map(move |old| (app, old))) {
            let is_replaced =
                |number: &&u64| **number < old.number() && !old.numbers.contains(number);
            if let Some(number) =
                app.numbers.iter().find(is_replaced).filter(|_| app.name == old.name)
            {
                return Err(Hinted {
                    what: format!(
                        "the replaced secret {number} of the app {} would be valid again",
                        app.name
                    ),
                    hint: format!("set secrets = [{}] in {}", old.number(), apps::FILE),
                });
            }
        }
        Ok(())
    }

    /// Refuses cluster secrets with which updated nodes could not talk to the others.
    fn check_step(&self, secrets: &[ClusterSecret]) -> Result<(), Hinted> {
        let copy = self.applied(SECRET);
        let Ok(running) = read_deriving(&copy) else { return Ok(()) };
        let accepts = |these: &[ClusterSecret], other: &[ClusterSecret]| {
            these.iter().any(|secret| secret.authority_seed() == other[0].authority_seed())
        };
        if accepts(secrets, &running) && accepts(&running, secrets) {
            return Ok(());
        }
        Err(Hinted {
            what: format!("this change of {SECRET} would split the running cluster"),
            hint: format!(
                "add the new secret as the second line, then swap the lines, then delete the old one, and apply each step; \
                 {} has the secrets of the nodes. If no node runs, delete that file",
                copy.display()
            ),
        })
    }
}

/// Compose, systemd and kubectl read other characters of a variable in different ways.
pub(crate) fn check_value(value: &str) -> Result<(), String> {
    match value.chars().find(|c| !c.is_ascii_graphic() || "$\"'`\\#".contains(*c)) {
        None => Ok(()),
        Some(c) => Err(format!("has the character {c:?}; write an address with % escapes")),
    }
}
