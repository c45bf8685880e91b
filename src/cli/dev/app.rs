//! The application's file and its `.env`: what the nodes get of them, and what the developer reads
//! after saving one.
//!
//! Invariants:
//!
//! - The nodes get the secret through their environment, never as a flag.
//! - A saved file is reported as in force only after the ready nodes have logged that.

use std::ffi::OsString;
use std::fs::File;
use std::io::Write as _;
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::{Path, PathBuf};

use anyhow::{Context as _, anyhow, bail};
use waxwing_base::app::{AppVariable, VARIABLE};
use waxwing_base::dotenv::{self, DEV_SECRET};
use waxwing_config::apps::{FileStates, dotenv_beside, read_apps, read_dotenv};
use waxwing_rights::apps::{App, Apps};
use waxwing_rights::derive::ClusterSecret;
use waxwing_rights::development::{self, DEMO_NAMESPACE};
use waxwing_rights::token::{Claims, Signer};

use super::cluster::{Cluster, Reload};
use super::plan::Plan;
use crate::cli::init;

/// The access file of the demo, in the directory of the logs.
const DEMO_FILE: &str = "demo.toml";
/// A change counts after the files have stayed the same for this many checks. Editors save in steps.
const CALM_CHECKS: u32 = 2;

pub(super) struct AppFile {
    path: PathBuf,
    secret_text: String,
    secret: ClusterSecret,
    /// The apps that the nodes have.
    apps: Apps,
    /// Whether `apps` has changed since the last call of `take_changed`.
    is_changed: bool,
    seen: FileStates,
    save: Save,
}

/// How far the latest change of the files has come.
enum Save {
    Reported,
    /// The files have stayed the same for this many checks.
    Noticed(u32),
    /// The nodes are reading these apps.
    Sent(Apps),
}

impl AppFile {
    /// Adds the secret to `.env` if it is missing, as after a clone of the application.
    pub(super) fn open(path: &Path, plan: &Plan) -> anyhow::Result<Self> {
        read_apps(path, None)?;
        let env_path = dotenv_beside(path);
        let find = || variable(path, DEV_SECRET).map_err(anyhow::Error::msg);
        if find()?.is_none() {
            let added = init::complete_env(path, plan)?.join(", ");
            if !added.is_empty() {
                super::print_notice(format_args!("added {added} to {}", env_path.display()));
            }
        }
        let next = format!("delete its line in {}, and start again", env_path.display());
        let Some(secret_text) = find()? else { bail!("{DEV_SECRET} is empty; {next}") };
        let secret = ClusterSecret::new(secret_text.as_bytes())
            .map_err(|_| anyhow!("{DEV_SECRET} is too short or is public; {next}"))?;
        let seen = FileStates::of([path.to_owned(), env_path]);
        let apps = read(path).map_err(anyhow::Error::msg)?;
        Ok(Self {
            path: path.to_owned(),
            secret_text,
            secret,
            apps,
            is_changed: false,
            seen,
            save: Save::Reported,
        })
    }

    pub(super) const fn apps(&self) -> &Apps {
        &self.apps
    }

    pub(super) fn secret_text(&self) -> &str {
        &self.secret_text
    }

    /// Returns the apps once after the nodes have applied a saved file.
    pub(super) fn take_changed(&mut self) -> Option<&Apps> {
        std::mem::take(&mut self.is_changed).then_some(&self.apps)
    }

    /// The environment of the nodes. Creates the files of the demo in `dir`.
    pub(super) fn variables(&self, dir: &Path) -> anyhow::Result<Vec<(&'static str, OsString)>> {
        write_private(&dir.join(development::SECRET_FILE), development::SECRET)?;
        write_demo_file(dir, &self.apps)?;
        Ok(vec![
            ("WAXWING_CLUSTER_SECRET", self.secret_text.clone().into()),
            ("WAXWING_SECURITY_APP_FILE", self.path.clone().into()),
            ("WAXWING_SECURITY_ACCESS_FILE", dir.join(DEMO_FILE).into()),
        ])
    }

    /// Follows a change of the files. Returns messages about it.
    pub(super) fn check(&mut self, cluster: &mut Cluster) -> Vec<String> {
        let current = self.seen.current();
        if current != self.seen {
            (self.seen, self.save) = (current, Save::Noticed(0));
        }
        let mistake = match std::mem::replace(&mut self.save, Save::Reported) {
            Save::Reported => None,
            Save::Noticed(checks) if checks < CALM_CHECKS => {
                self.save = Save::Noticed(checks + 1);
                None
            }
            Save::Noticed(_) => self.send(cluster).err(),
            Save::Sent(apps) => match cluster.check_reload() {
                Reload::Waiting => {
                    self.save = Save::Sent(apps);
                    None
                }
                Reload::Refused(log) => Some(log),
                Reload::Applied => {
                    (self.apps, self.is_changed) = (apps, true);
                    return self.describe(cluster.plan());
                }
            },
        };
        let kept = |it| vec![it, format!("the nodes keep the previous {}", self.path.display())];
        mistake.map(kept).unwrap_or_default()
    }

    fn send(&mut self, cluster: &mut Cluster) -> Result<(), String> {
        let apps = read(&self.path).map_err(|mistake| format!("error: {mistake}"))?;
        write_demo_file(cluster.logs().path(), &apps).map_err(|error| format!("{error:#}"))?;
        cluster.reload();
        self.save = Save::Sent(apps);
        Ok(())
    }

    /// Messages about the applied file, and about a `WAXWING_APP` that does not fit.
    pub(super) fn describe(&self, plan: &Plan) -> Vec<String> {
        let apps = self.apps.iter().map(|app| match app.rules() {
            1 => format!("{} with 1 rule", app.name),
            rules => format!("{} with {rules} rules", app.name),
        });
        let apps = apps.collect::<Vec<_>>().join(", ");
        let mut messages = vec![format!("{} is in force: {apps}", self.path.display())];
        if let Some(app) = owner_of_demo(&self.apps) {
            let name = &app.name;
            messages.push(format!(
                "the demo is off, because {name} has its namespace {DEMO_NAMESPACE}"
            ));
        }
        if !self.is_stored(plan) {
            let (env_path, assignment) = (dotenv_beside(&self.path), self.assignment(plan));
            messages.push(format!(
                "{} has no {VARIABLE} that fits these nodes; programs that you start yourself need this one:\n{assignment}",
                env_path.display(),
            ));
        }
        messages
    }

    /// The line that sets `WAXWING_APP` for these nodes.
    fn assignment(&self, plan: &Plan) -> String {
        format!("{VARIABLE}={}", self.fitting(plan).expose())
    }

    /// `None` if the nodes are the default ones, and `.env` has them. Scripts read this line.
    pub(super) fn shown_assignment(&self, plan: &Plan) -> Option<String> {
        let is_known = self.is_stored(plan) && Plan::standard().is_ok_and(|it| self.is_stored(&it));
        (!is_known).then(|| self.assignment(plan))
    }

    fn is_stored(&self, plan: &Plan) -> bool {
        self.stored() == Some(self.fitting(plan))
    }

    fn fitting(&self, plan: &Plan) -> AppVariable {
        plan.app_variable(self.app(self.stored().as_ref()), &self.secret)
    }

    /// `WAXWING_APP` for these nodes.
    pub(super) fn backend_variable(&self, plan: &Plan) -> (&'static str, OsString) {
        (VARIABLE, self.fitting(plan).expose().into())
    }

    /// Signs these claims as the backend of the app would.
    pub(super) fn sign(&self, claims: &Claims) -> String {
        let app = self.app(self.stored().as_ref());
        let exp = claims.iat.unwrap_or_default() + app.token_lifetime.as_secs();
        // An app with only templates has no default.
        let namespace = app.namespaces.first().map(|name| name.replace('*', "1"));
        let claims = Claims { iss: app.name.clone(), exp, namespace, ..claims.clone() };
        let secret = self.secret.app_secret(&app.name, app.number()).token_secret();
        let token = Signer::read(&secret).and_then(|signer| signer.mint(&claims, ""));
        token.expect("the secret and the claims are valid")
    }

    /// `WAXWING_APP` of `.env`, if it is valid.
    fn stored(&self) -> Option<AppVariable> {
        let text = read_dotenv(&dotenv_beside(&self.path)).ok()?;
        AppVariable::parse(dotenv::get(&text, VARIABLE)?).ok()
    }

    /// The app that the variable names, or else the first one.
    fn app(&self, stored: Option<&AppVariable>) -> &App {
        let named = self.apps.iter().find(|app| stored.is_some_and(|it| it.name == app.name));
        named.or_else(|| self.apps.iter().next()).expect("a valid file has an app")
    }
}

/// A variable of the `.env` beside the file. `None` if it is missing or empty.
fn variable(app_file: &Path, name: &str) -> Result<Option<String>, String> {
    let text = read_dotenv(&dotenv_beside(app_file))?;
    Ok(dotenv::get(&text, name).filter(|value| !value.is_empty()).map(str::to_owned))
}

/// Reads the file with the variables that the nodes have.
fn read(path: &Path) -> Result<Apps, String> {
    let text = read_dotenv(&dotenv_beside(path))?;
    let find =
        |name: &str| std::env::var(name).ok().or(dotenv::get(&text, name).map(str::to_owned));
    read_apps(path, Some(&find)).map_err(|faults| faults.to_string())
}

fn owner_of_demo(apps: &Apps) -> Option<&App> {
    apps.iter().map(|app| &**app).find(|app| app.has(DEMO_NAMESPACE))
}

/// The demo must not open a namespace of an app, so its file is empty then.
fn write_demo_file(dir: &Path, apps: &Apps) -> anyhow::Result<()> {
    let text = owner_of_demo(apps).is_none().then(development::demo_access_file);
    write_private(&dir.join(DEMO_FILE), &text.unwrap_or_default())
}

/// Replaces the file in one step, because a node may read it at any time.
pub(super) fn write_private(path: &Path, text: &str) -> anyhow::Result<()> {
    let new = path.with_extension("new");
    let write = || {
        let mut file =
            File::options().write(true).create(true).truncate(true).mode(0o600).open(&new)?;
        file.write_all(text.as_bytes())?;
        std::fs::rename(&new, path)
    };
    write().with_context(|| format!("write {}", path.display()))
}
