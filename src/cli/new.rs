//! `waxwing new`: copies a starter into a new folder, with its `.env` and the client.
//!
//! Invariant: the command writes only into a folder that it has created, and removes that folder
//! after an error.

mod starters;

use std::io::ErrorKind;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::{env, fs};

use anyhow::Context as _;
use waxwing_base::app::is_app_name;
use waxwing_base::dotenv;
use waxwing_rights::apps;

use super::dev::plan::Plan;
use super::failure::Hinted;
use super::init::files::{PRIVATE, PUBLIC, SCRIPT, create, new_secret};
use super::init::{complete_env, name_from};
use super::output::print_notice;
use super::{Globals, Usage};
use starters::{Framework, Starter};

/// The script of a starter that installs and starts it.
const DEV: &str = "dev";

#[derive(Debug, clap::Args)]
#[command(after_help = "The application has sign-up and login, teams, a shared live board, and a \
    list of who is online.\n\nExamples:\n  waxwing new django shop\n  \
    waxwing new express shop --client waxwing-client-0.8.0.tgz")]
pub struct NewArgs {
    /// Web framework of the application.
    #[arg(value_enum, ignore_case = true)]
    framework: Framework,
    /// Name of the application and of its new folder.
    #[arg(value_parser = name)]
    name: String,
    /// The package waxwing-client: its folder in a checkout of Waxwing, a wheel or a tarball.
    /// Default: from the checkout that this program was built from.
    #[arg(long, value_name = "PATH")]
    client: Option<PathBuf>,
}

pub(super) fn run(args: &NewArgs, globals: &Globals) -> anyhow::Result<()> {
    let (starter, name) = (args.framework.starter(), &args.name);
    let checkout = Path::new(env!("CARGO_MANIFEST_DIR"));
    let client = find_client(starter, args.client.as_deref(), checkout)?;
    let mut variables = format!("SECRET_KEY={}\n", new_secret()?);
    variables += &path_line("WAXWING_CLIENT", &client)?;
    if let Some(program) = program_outside_path() {
        variables += &path_line("WAXWING_BIN", &program)?;
    }
    write(starter, Path::new(name), name, &variables)?;
    let created = match add_client(Path::new(name), &client) {
        Ok(()) => format!("created {name}, with the client from {}", client.display()),
        Err(error) => format!(
            "created {name}\nwarning: the project has no client yet, so run ./{DEV} before you \
             commit or deploy: {error:#}"
        ),
    };
    print_notice(globals, &format!("{created}\n\nNext:\n  cd {name}\n  ./{DEV}"));
    Ok(())
}

/// Packs the client into the project, so that a clone installs. This needs Python or Node.js.
fn add_client(folder: &Path, client: &Path) -> anyhow::Result<()> {
    let mut dev = Command::new(folder.join(DEV));
    let output = dev.arg("client").env("WAXWING_CLIENT", client).stdin(Stdio::null()).output()?;
    anyhow::ensure!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr).trim());
    Ok(())
}

fn write(starter: &Starter, folder: &Path, name: &str, variables: &str) -> anyhow::Result<()> {
    match fs::create_dir(folder) {
        Err(error) if error.kind() == ErrorKind::AlreadyExists => {
            let hint = "choose another name; for an existing application, run `waxwing init` in it";
            return Err(Hinted { what: format!("{name} exists"), hint: hint.to_owned() }.into());
        }
        created => created.with_context(|| format!("create the folder {name}"))?,
    }
    let fill = || {
        for (file, text) in starter.files {
            let path = folder.join(file);
            let parent = path.parent().unwrap_or(folder);
            fs::create_dir_all(parent).with_context(|| format!("create {}", parent.display()))?;
            let text = text.replace("waxwing_starter", &name.replace('-', "_"));
            let text = text.replace("waxwing-starter", &name.replace('_', "-"));
            create(&path, &text, if text.starts_with("#!") { SCRIPT } else { PUBLIC })?;
        }
        create(&folder.join(dotenv::FILE), variables, PRIVATE)?;
        complete_env(&folder.join(apps::FILE), &Plan::standard()?).map(drop)
    };
    fill().inspect_err(|_| {
        let _ = fs::remove_dir_all(folder);
    })
}

/// Returns the absolute path of the client package. No registry has it, so a package of its name
/// there would be a stranger's.
fn find_client(
    starter: &Starter,
    given: Option<&Path>,
    checkout: &Path,
) -> anyhow::Result<PathBuf> {
    let Starter { client_folder, archive, .. } = starter;
    let choices = format!(
        "the folder {client_folder} of a checkout of Waxwing, or the package's .{archive} file"
    );
    let Some(given) = given else {
        let own = checkout.join(client_folder);
        if starter.is_client(&own) && is_trusted(&own) {
            return Ok(own);
        }
        let what = "the package waxwing-client is not published, and the checkout of this program is not here";
        return Err(Usage(format!("{what}; add --client PATH, with {choices}")).into());
    };
    let usage = |what: &str| Usage(format!("--client {}: {what}; name {choices}", given.display()));
    let path = fs::canonicalize(given).map_err(|error| usage(&error.kind().to_string()))?;
    if !starter.is_client(&path) {
        return Err(usage("this is not the client for this framework").into());
    }
    Ok(path)
}

/// Whether a folder belongs to this user or to the owner of the program. On another machine, any
/// user may have created the path at which the program was built.
fn is_trusted(folder: &Path) -> bool {
    let owner = |path: &Path| fs::metadata(path).ok().map(|it| it.uid());
    let of_program = env::current_exe().ok().and_then(|program| owner(&program));
    owner(folder).is_some_and(|it| it == nix::unistd::geteuid().as_raw() || Some(it) == of_program)
}

/// This program, unless the command `waxwing` runs it.
fn program_outside_path() -> Option<PathBuf> {
    let program = env::current_exe().and_then(fs::canonicalize).ok()?;
    let folders = env::var_os("PATH").unwrap_or_default();
    let found = env::split_paths(&folders).find_map(|it| fs::canonicalize(it.join("waxwing")).ok());
    (found.as_ref() != Some(&program)).then_some(program)
}

/// A line of `.env` that shells and the readers of such files understand alike.
fn path_line(variable: &str, path: &Path) -> Result<String, Usage> {
    let is_special = |c: char| c.is_control() || "'\\$".contains(c);
    let text = path.to_str().filter(|text| !text.contains(is_special)).ok_or_else(|| {
        Usage(format!(
            ".env can't hold the path {}; move it to one without ', $, \\ and control characters",
            path.display()
        ))
    })?;
    let is_plain = text.chars().all(|c| c.is_ascii_alphanumeric() || "/._-".contains(c));
    Ok(if is_plain { format!("{variable}={text}\n") } else { format!("{variable}='{text}'\n") })
}

/// The name must suit an app, a package of npm and an identifier of Python.
fn name(text: &str) -> Result<String, String> {
    let is_valid = |text: &str| {
        is_app_name(&text.replace('_', "-"))
            && text.starts_with(|c: char| c.is_ascii_lowercase())
            && !text.ends_with(['-', '_'])
    };
    if is_valid(text) {
        return Ok(text.to_owned());
    }
    let example = name_from(text.trim_end_matches('/').rsplit('/').next().unwrap_or_default());
    Err(format!(
        "must have 1 to 28 small letters, digits, - or _, begin with a letter, and end with a letter or digit, such as {}",
        if is_valid(&example) { &example } else { "shop" }
    ))
}

#[cfg(test)]
mod tests {
    use super::{Framework, Starter, find_client, write};

    #[test]
    fn missing_checkout_asks_for_the_client() {
        let empty = tempfile::tempdir().unwrap();
        let error = find_client(Framework::Express.starter(), None, empty.path()).unwrap_err();
        let expected = "add --client PATH, with the folder clients/typescript";
        assert!(error.to_string().contains(expected), "{error}");
    }

    #[test]
    fn error_leaves_no_folder() {
        let parent = tempfile::tempdir().unwrap();
        let files = &[("a/b", ""), ("waxwing.app.toml", "invalid")];
        let starter = Starter { files, ..*Framework::Django.starter() };
        write(&starter, &parent.path().join("shop"), "shop", "").unwrap_err();
        assert_eq!(parent.path().read_dir().unwrap().count(), 0);
    }
}
