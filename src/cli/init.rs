//! `waxwing init`: writes the application's file and `.env`, or the files for production.
//!
//! Invariant: without `--update`, no file is overwritten and no line is changed, so a second run
//! adds only what is missing.

pub(super) mod files;
mod flags;
mod platforms;
mod production;

use std::cell::Cell;
use std::os::unix::fs::MetadataExt as _;
use std::path::Path;
use std::process::{Command, Stdio};

use anyhow::Context as _;
use waxwing_base::app::{VARIABLE, is_app_name};
use waxwing_base::dotenv;
use waxwing_config::apps::{dotenv_beside, read_apps, read_dotenv};
use waxwing_rights::apps;
use waxwing_rights::derive::ClusterSecret;

use super::Globals;
use super::dev::plan::Plan;
use super::failure::Hinted;
use super::output::print_notice;
use files::{PRIVATE, PUBLIC, append, create, fill, ignore, new_secret};

/// The variable that a new application's file uses, and its value for development.
const APP_URL: (&str, &str) = ("APP_URL", "http://localhost:8000");

#[derive(Debug, clap::Args)]
#[command(after_help = "A second run adds only what is missing, unless it has --update.\n\n\
    Examples:\n  waxwing init\n  \
    waxwing init --for host --domain example.com --database \"$DATABASE_URL\"\n  \
    waxwing init --for platform --domain live.example.com --set APP_URL=https://example.com\n  \
    waxwing init --for compose --domain live.example.com --set APP_URL=https://example.com\n  \
    waxwing init --for systemd --hosts a,b,c --domain live.example.com\n  \
    waxwing init --for kubernetes --domain live.example.com --image registry.example.com/waxwing")]
pub struct InitArgs {
    /// Name of the app in a new waxwing.app.toml. Default: from the name of this folder.
    #[arg(long, value_parser = app_name)]
    name: Option<String>,
    #[command(flatten)]
    production: flags::ProductionArgs,
}

pub(super) fn run(args: &InitArgs, globals: &Globals) -> anyhow::Result<()> {
    let app_file = Path::new(apps::FILE);
    let plan = args.production.plan()?;
    // On a server, `.env` can hold the values of production.
    if plan.is_none() || !app_file.exists() {
        write_development(args, app_file, globals)?;
    }
    if let Some(plan) = plan {
        return production::write(&args.production, &plan, globals);
    }
    let next = "\nNext: `waxwing dev` starts three nodes with these rules. Your backend finds them with\n\
                WAXWING_APP of .env. For production, see `waxwing init --help`.";
    print_notice(globals, next);
    Ok(())
}

fn write_development(args: &InitArgs, app_file: &Path, globals: &Globals) -> anyhow::Result<()> {
    let notice = |text: &str| print_notice(globals, text);
    let folder = std::env::current_dir().context("find the current folder")?;
    let of_folder = || name_from(&folder.file_name().unwrap_or_default().to_string_lossy());
    let name = args.name.clone().unwrap_or_else(of_folder);
    let text = fill(include_str!("init/templates/waxwing.app.toml"), &[("name", &name)]);
    if create(app_file, &text, PUBLIC)? {
        notice(&format!("created {} with the app {name}", apps::FILE));
    } else {
        notice(&format!("kept {}", apps::FILE));
    }
    let added = complete_env(app_file, &Plan::standard()?)?;
    if added.is_empty() {
        notice("kept .env");
        return Ok(());
    }
    notice(&format!("added to .env, which .gitignore lists: {}", added.join(", ")));
    if std::fs::metadata(dotenv::FILE).is_ok_and(|file| file.mode() & 0o077 != 0) {
        notice("warning: other users of this machine can read .env; run: chmod 600 .env");
    }
    let mut git = Command::new("git");
    git.args(["ls-files", "--error-unmatch", dotenv::FILE]).stdin(Stdio::null());
    if git.output().is_ok_and(|output| output.status.success()) {
        notice(
            "warning: git tracks .env, so a commit would contain its secrets; run: git rm --cached .env",
        );
    }
    Ok(())
}

/// Adds the missing lines to the `.env` beside an application's file, and keeps `.env` out of git.
/// Returns the names of the added variables.
pub(super) fn complete_env(app_file: &Path, plan: &Plan) -> anyhow::Result<Vec<&'static str>> {
    let apps = read_apps(app_file, None)?;
    let path = dotenv_beside(app_file);
    if path.is_dir() {
        let what = format!("{} is a folder, so it can't hold variables", path.display());
        let hint = "rename it; the usual name of a virtual environment is .venv".to_owned();
        return Err(Hinted { what, hint }.into());
    }
    let text = read_dotenv(&path).map_err(anyhow::Error::msg)?;
    let get = |name| dotenv::get(&text, name).filter(|value| !value.is_empty());

    // Only the requested names count here, not the result.
    let uses_url = Cell::new(false);
    let note = |name: &str| {
        uses_url.set(uses_url.get() || name == APP_URL.0);
        Some(APP_URL.1.to_owned())
    };
    let _ = read_apps(app_file, Some(&note));

    let secret = get(dotenv::DEV_SECRET).map_or_else(new_secret, |it| Ok(it.to_owned()))?;
    let cluster = ClusterSecret::new(secret.as_bytes()).map_err(|what| Hinted {
        what: format!("{}: {}: {what}", path.display(), dotenv::DEV_SECRET),
        hint: format!("or delete its line and that of {VARIABLE}, and run: waxwing init"),
    })?;
    let app = apps.iter().next().context("the application's file has no app")?;
    let variable = plan.app_variable(app, &cluster);

    let url = uses_url.get().then(|| (APP_URL.0, APP_URL.1.to_owned()));
    let all = url.into_iter().chain([(dotenv::DEV_SECRET, secret), (VARIABLE, variable.expose())]);
    let missing: Vec<_> = all.filter(|(name, _)| get(name).is_none()).collect();
    if !missing.is_empty() {
        ignore(&app_file.with_file_name(".gitignore"), dotenv::FILE)?;
        let lines: Vec<_> = missing.iter().map(|(name, value)| format!("{name}={value}")).collect();
        append(&path, &format!("# For `waxwing dev`.\n{}\n", lines.join("\n")), PRIVATE)?;
    }
    Ok(missing.into_iter().map(|(name, _)| name).collect())
}

/// Makes a valid name of an app from the name of a folder.
pub(super) fn name_from(folder: &str) -> String {
    let words = folder.split(|c: char| !c.is_ascii_alphanumeric()).filter(|word| !word.is_empty());
    let mut name = words.collect::<Vec<_>>().join("-").to_ascii_lowercase();
    while !is_app_name(&name) || name.ends_with('-') {
        if name.pop().is_none() {
            return "app".to_owned();
        }
    }
    name
}

fn app_name(text: &str) -> Result<String, String> {
    if is_app_name(text) {
        return Ok(text.to_owned());
    }
    Err(format!("must have 1 to 28 small letters, digits or dashes, such as {}", name_from(text)))
}
