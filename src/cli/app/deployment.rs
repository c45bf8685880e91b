//! The folder that `waxwing init --for` writes, beside the application's file.
//!
//! Invariant: nodes and Caddy receive only the checked copies in `applied`. So an edit reaches
//! production with `apply.sh`, and not when an editor saves it.

mod backend_env;

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::{Path, PathBuf};

use anyhow::Context as _;
use serde::{Deserialize, Serialize};
use waxwing_base::dotenv;
use waxwing_config::Faults;
use waxwing_config::apps::{read_apps, read_dotenv};
use waxwing_config::secrets::{read_deriving, read_private, read_public};
use waxwing_database::Address;
use waxwing_rights::apps::{self, Apps, VariableSource};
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
/// The variables that hold an application's own secrets for Pusher and Turbo.
pub(crate) const SECRETS: &str = "secrets.env";
pub(crate) const DATABASE: &str = "database.url";
/// The variables that only the backend receives. They can be secrets.
pub(crate) const BACKEND: &str = "backend.env";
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
    /// Whether the nodes need `database.url`, which a checkout lacks.
    #[serde(default)]
    pub(crate) database: bool,
    pub(crate) grpc: Vec<String>,
    pub(crate) http: Vec<String>,
    pub(crate) pages: Vec<String>,
}

impl Record {
    /// The value of a flag, such as `--for`.
    pub(crate) fn option(&self, flag: &str) -> Option<&str> {
        self.options.split(' ').skip_while(|word| *word != flag).nth(1)
    }

    pub(crate) fn hosts(&self) -> impl Iterator<Item = &str> {
        self.option("--hosts").into_iter().flat_map(|hosts| hosts.split(','))
    }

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
    /// All variables that the file uses.
    pub(crate) requested: BTreeSet<String>,
    /// One for each line of `variables.env` that has no effect.
    pub(crate) warnings: Vec<String>,
}

/// The files with a deployment's variables. Records how the application's file uses them.
struct VariableFiles<'a> {
    /// Returns the text of the file that must have a variable.
    text_of: &'a dyn Fn(&str) -> &'a str,
    requested: RefCell<BTreeMap<String, String>>,
    missing: RefCell<BTreeSet<String>>,
}

impl VariableSource for VariableFiles<'_> {
    fn get(&self, name: &str) -> Option<String> {
        let value = dotenv::get((self.text_of)(name), name).unwrap_or_default().trim().to_owned();
        self.requested.borrow_mut().insert(name.to_owned(), value.clone());
        Some(value)
    }

    fn report_missing(&self, name: &str) {
        self.missing.borrow_mut().insert(name.to_owned());
    }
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
        for text in &mut record.http {
            *text = super::http_address(text).map_err(|what| invalid(text, what))?;
        }
        for text in &record.grpc {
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

    /// `None` if the folder has no such file.
    pub(crate) fn database_url(&self) -> anyhow::Result<Option<String>> {
        let path = self.file(DATABASE);
        if !path.exists() {
            return Ok(None);
        }
        let url = read_private(&path).map_err(anyhow::Error::msg)?.trim().to_owned();
        check_database(&url).map_err(|what| anyhow::anyhow!("{}: {what}", path.display()))?;
        Ok(Some(url))
    }

    /// The file that must have this variable of the application's file, and the file's mode.
    pub(crate) fn file_of_variable(&self, name: &str) -> (PathBuf, u32) {
        if self.secret_variables().contains(name) {
            (self.file(SECRETS), 0o600)
        } else {
            (self.file(VARIABLES), 0o644)
        }
    }

    fn secret_variables(&self) -> BTreeSet<String> {
        let apps = read_apps(&self.app_file(), None);
        let apps = apps.iter().flat_map(Apps::iter);
        apps.flat_map(|app| app.secret_variables()).map(str::to_owned).collect()
    }

    pub(crate) fn expand(&self) -> anyhow::Result<Expanded> {
        let text = read_dotenv(&self.file(VARIABLES)).map_err(anyhow::Error::msg)?;
        let secrets = read_dotenv(&self.file(SECRETS)).map_err(anyhow::Error::msg)?;
        let secret_names = self.secret_variables();
        if let Some(name) = secret_names.iter().find(|name| dotenv::get(&text, name).is_some()) {
            let what = format!("{} has the secret {name}", self.file(VARIABLES).display());
            let hint = format!("move its line to {SECRETS} beside it, and list that in .gitignore");
            return Err(Hinted { what, hint }.into());
        }
        let files = VariableFiles {
            text_of: &|name| if secret_names.contains(name) { &secrets } else { &text },
            requested: RefCell::default(),
            missing: RefCell::default(),
        };
        let apps = read_apps(&self.app_file(), Some(&files));
        let mut values = files.requested.into_inner();
        let requested: BTreeSet<_> = values.keys().cloned().collect();
        values.retain(|_, value| !value.is_empty());
        let warnings = text.lines().zip(1..).filter_map(|(line, number)| {
            let why = why_unused(line, &requested)?;
            Some(format!("{}:{number}: {why}", self.file(VARIABLES).display()))
        });
        let warnings = warnings.collect();
        let missing = Vec::from_iter(files.missing.into_inner());
        Ok(Expanded { apps, values, missing, requested, warnings })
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
        let record = self.required_record()?;
        let Expanded { apps, values, missing, warnings, .. } = self.expand()?;
        // A file with another fault may not have requested all its variables.
        for warning in warnings.iter().filter(|_| apps.is_ok() || !missing.is_empty()) {
            print_notice(globals, &format!("warning: {warning}"));
        }
        let file_of = |name: &str| self.file_of_variable(name).0.display().to_string();
        if let Some(first) = missing.first() {
            let names = missing.iter().filter(|name| file_of(name) == file_of(first));
            let names = Vec::from_iter(names.map(String::as_str)).join(", ");
            let what = format!("{} has no value for {names}", file_of(first));
            let hint = format!("{} needs it; add a line such as {first}=VALUE", apps::FILE);
            return Err(Hinted { what, hint }.into());
        }
        let mut variables = String::new();
        for (name, value) in values {
            check_value(&value)
                .map_err(|what| anyhow::anyhow!("{}: {name} {what}", file_of(&name)))?;
            variables += &format!("{name}={value}\n");
        }
        let apps = apps?;
        for typo in apps.iter().flat_map(|app| app.typos()) {
            print_notice(globals, &format!("warning: {}: {}", apps::FILE, typo.message));
        }
        self.check_numbers(&apps)?;
        let secrets = self.secrets()?;
        self.check_step(&secrets)?;

        let applied = self.file(APPLIED);
        for (name, bytes, mode) in self.copies(&record, variables, &secrets, globals)? {
            let path = applied.join(name);
            let folder = path.parent().unwrap_or(&applied);
            fs::create_dir_all(folder).with_context(|| format!("create {}", folder.display()))?;
            if fs::read(&path).ok().as_ref() != Some(&bytes) {
                replace(&path, "", mode, |temporary| fs::write(temporary, &bytes))?;
            }
        }
        Ok(())
    }

    /// The name, the content and the mode of each file in `applied`.
    fn copies(
        &self,
        record: &Record,
        mut variables: String,
        secrets: &[ClusterSecret],
        globals: &Globals,
    ) -> anyhow::Result<Vec<(&'static str, Vec<u8>, u32)>> {
        let read =
            |path: PathBuf| fs::read(&path).with_context(|| format!("read {}", path.display()));
        let missing = |name| Hinted {
            what: format!("{} is missing", self.file(name).display()),
            hint: "copy it there, with mode 600; git does not have it".to_owned(),
        };
        let secret = read(self.file(SECRET))?;
        let mut files = vec![
            ("nodes/waxwing.app.toml", read(self.app_file())?, 0o644),
            ("nodes/cluster.secret", secret.clone(), 0o600),
        ];
        let mut private = variables.clone();
        match (self.database_url()?, record.database) {
            (Some(url), true) => {
                variables += "WAXWING_DATABASE_URL_FILE=/etc/waxwing/database.url\n";
                private += &format!("DATABASE_URL={url}\n");
                files.push(("nodes/database.url", url.into_bytes(), 0o600));
            }
            (Some(_), false) => {
                let what = format!("the files of this deployment don't use {DATABASE}");
                let path = std::path::absolute(&self.0).context("find the deployment's folder")?;
                let name = path.file_name().unwrap_or_default().display();
                let hint = format!("run: waxwing init {} --dir {name} --update", record.options);
                return Err(Hinted { what, hint }.into());
            }
            (None, true) => return Err(missing(DATABASE).into()),
            (None, false) => {}
        }
        if matches!(record.option("--for"), Some("host" | "platform")) {
            anyhow::ensure!(self.file(BACKEND).exists(), missing(BACKEND));
            let own = self.backend_variables(record, globals)?;
            files.push((BACKEND, format!("{private}{}\n", own.trim_end()).into_bytes(), 0o600));
        }
        if let (Some("platform"), Some(cluster)) = (record.option("--for"), &record.cluster) {
            let secret = String::from_utf8(secret).with_context(|| format!("read {SECRET}"))?;
            let secret = secret.trim();
            let quote = if check_value(secret).is_ok() { "" } else { "\"" };
            private += &format!("WAXWING_CLUSTER_NAME={cluster}\n");
            private += &format!("WAXWING_CLUSTER_SECRET={quote}{secret}{quote}\n");
            files.push(("node.env", private.into_bytes(), 0o600));
            return Ok(files);
        }
        // Sorted, so that swapped secrets cause no reload of Caddy.
        let ca: BTreeSet<_> =
            super::authorities(secrets)?.iter().map(DerivedAuthority::pem).collect();
        files.extend([
            (VARIABLES, variables.into_bytes(), 0o600),
            ("proxy/Caddyfile", read(self.file("Caddyfile"))?, 0o644),
            ("proxy/waxwing-ca.pem", String::from_iter(ca).into_bytes(), 0o644),
        ]);
        Ok(files)
    }

    /// The text of `backend.env`, in the syntax of the program that reads the copy.
    fn backend_variables(&self, record: &Record, globals: &Globals) -> anyhow::Result<String> {
        let path = self.file(BACKEND);
        let text = read_private(&path).map_err(anyhow::Error::msg)?;
        let (text, warnings) = match record.option("--for") {
            Some("host") => backend_env::for_systemd(&text)
                .map_err(|what| anyhow::anyhow!("{}:{what}", path.display()))?,
            _ => backend_env::for_platform(&text),
        };
        for warning in warnings {
            print_notice(globals, &format!("warning: {}:{warning}", path.display()));
        }
        Ok(text)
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

/// Why a line of `variables.env` has no effect. The text never has the line's value.
fn why_unused(line: &str, used: &BTreeSet<String>) -> Option<String> {
    let line = line.trim();
    if line.is_empty() || line.starts_with('#') {
        return None;
    }
    let name = line.trim_start_matches("export ").split('=').next().unwrap_or_default().trim();
    let is_name = name.chars().all(|c| c.is_ascii_alphanumeric() || c == '_');
    let step = match dotenv::get(line, name).filter(|_| is_name) {
        None => return Some("this line has no effect; write NAME=value".to_owned()),
        Some(_) if used.contains(name) => return None,
        Some(value) if is_database_url(value) => {
            "delete it before you commit, and run `waxwing init` with --database URL --update"
        }
        Some(_) if name.starts_with("WAXWING_") => "move it to the settings of the nodes",
        Some(_) => "delete it, or move it to the variables of your backend",
    };
    Some(format!("nothing receives {name}, because {} does not use it; {step}", apps::FILE))
}

pub(crate) fn is_database_url(value: &str) -> bool {
    value.split_once("://").is_some_and(|(scheme, _)| scheme.starts_with("postgres"))
}

pub(crate) fn check_database(url: &str) -> Result<(), String> {
    if !is_database_url(url) {
        return Err("must look like postgres://shop:PASSWORD@db.example.com/shop".to_owned());
    }
    check_value(url)?;
    // The files of `sslrootcert` and `sslcert` are on the hosts of the nodes.
    if url.contains("cert=") { Ok(()) } else { Address::parse_without_variables(url).map(drop) }
}

/// Compose, systemd and kubectl read other characters of a variable in different ways.
pub(crate) fn check_value(value: &str) -> Result<(), String> {
    match value.chars().find(|c| !c.is_ascii_graphic() || "$\"'`\\#".contains(*c)) {
        None => Ok(()),
        Some(c) => Err(format!("has the character {c:?}; write an address with % escapes")),
    }
}
