//! The settings as arguments, generated from the table of settings, and the commands `check-config`
//! and `config`.

use std::path::{Path, PathBuf};

use clap::{Arg, ArgAction, ArgMatches, Args, Command, FromArgMatches, Subcommand};
use serde::Serialize;
use waxwing_base::dotenv;
use waxwing_config::apps::{dotenv_beside, read_apps, read_dotenv};
use waxwing_config::keys::{KEYS, Key, default_file};
use waxwing_config::unknown::START_VARIABLES;
use waxwing_config::{Config, Host, Loaded, Sources};
use waxwing_node::memory;
use waxwing_rights::apps;

use super::output::{escape, json, line, print_notice};
use super::{Globals, Usage};

/// The settings file and the settings that are given as flags.
#[derive(Debug, Clone, Default)]
pub(crate) struct SettingArgs {
    file: Option<PathBuf>,
    insecure: bool,
    dial: Vec<String>,
    development: bool,
    open_development: bool,
    development_handler: Option<String>,
    flags: Vec<(usize, String)>,
}

#[derive(Debug, Args)]
#[command(
    after_help = "Prints one line for each fault, and ends with exit code 64 if there is any.\n\nExample:\n  waxwing check-config /etc/waxwing.toml --insecure"
)]
pub struct CheckArgs {
    /// Settings file or waxwing.app.toml to check. Default: that of --config.
    #[arg(value_name = "FILE")]
    file: Option<PathBuf>,
    #[command(flatten)]
    settings: SettingArgs,
}

#[derive(Debug, Args)]
pub struct ConfigArgs {
    #[command(subcommand)]
    command: ConfigCommand,
}

#[derive(Debug, Subcommand)]
enum ConfigCommand {
    /// Show the settings of this file, environment and flags, with the source of each value.
    Show(Box<SettingArgs>),
    /// Print a settings file with the defaults and comments.
    #[command(after_help = "Example:\n  waxwing config default > waxwing.toml")]
    Default,
}

#[derive(Serialize)]
struct SettingOutput {
    key: String,
    value: toml::Value,
    from: String,
}

impl SettingArgs {
    pub(super) fn sources(self) -> Sources {
        Sources {
            file: self.file,
            flags: self.flags,
            insecure: self.insecure,
            dial: self.dial,
            development: self.development,
            open_development: self.open_development,
            development_handler: self.development_handler,
            ..Sources::from_env()
        }
    }

    /// The flags and variables that configure this node. The container image always sets the data
    /// directory, so that one does not count.
    pub(super) fn given(&self) -> Vec<String> {
        let file = self.file.iter().map(|file| format!("--config {}", file.display()));
        let insecure = self.insecure.then(|| format!("--{INSECURE}"));
        let flags = self.flags.iter().map(|(index, _)| format!("--{}", KEYS[*index].flag()));
        let settings = KEYS.iter().filter(|key| key.path() != "node.data_dir").map(Key::env);
        let variables = settings.chain(START_VARIABLES.map(str::to_owned));
        let variables = variables.filter(|name| std::env::var_os(name).is_some());
        file.chain(insecure).chain(flags).chain(variables).collect()
    }
}

pub(super) fn check(args: CheckArgs, globals: &Globals) -> anyhow::Result<()> {
    if let Some(path) = args.file.as_deref().filter(|path| is_app_file(path)) {
        return check_app_file(path, &args.settings, globals);
    }
    let mut sources = args.settings.sources();
    sources.file = args.file.or(sources.file);
    let loaded = Config::load(sources)?;
    waxwing_node::check_files(&loaded.config).map_err(|error| Usage(format!("{error:#}")))?;
    print_verdict(globals, &loaded);
    let security = &loaded.config.security;
    if security.control_keys && security.access.is_none() {
        let what = "the node requires keys, but has no access file. If the cluster stores no key yet, you can't create the first one there. Create it in a \
                    file: waxwing key create --admin --file access.toml. Then start the node with --access-file access.toml.";
        print_notice(globals, what);
    }
    Ok(())
}

fn is_app_file(path: &Path) -> bool {
    let has_app = |text: String| text.lines().any(|line| line.trim_start().starts_with("[[app]]"));
    // A pipe can be read only once.
    path.ends_with(apps::FILE) || path.is_file() && std::fs::read_to_string(path).is_ok_and(has_app)
}

/// The variables come from the environment, or else from the `.env` beside the file.
fn check_app_file(path: &Path, settings: &SettingArgs, globals: &Globals) -> anyhow::Result<()> {
    let name = path.display();
    if settings.file.is_some() || settings.insecure || !settings.flags.is_empty() {
        let step = format!("to check it with a node's settings, pass it as --app-file {name}");
        return Err(Usage(format!("{name} is an application's file; {step}")).into());
    }
    let text = read_dotenv(&dotenv_beside(path)).map_err(anyhow::Error::msg)?;
    let get = |name: &str| {
        std::env::var(name).ok().or_else(|| dotenv::get(&text, name).map(str::to_owned))
    };
    for typo in read_apps(path, Some(&get))?.iter().flat_map(|app| app.typos()) {
        print_notice(globals, &format!("warning: {name}: {}", typo.message));
    }
    print_notice(globals, &format!("{name}: no faults"));
    Ok(())
}

pub(super) fn run(args: ConfigArgs, globals: &Globals) -> anyhow::Result<()> {
    match args.command {
        ConfigCommand::Default => {
            Ok(line(default_file(&Config::defaults(Host::detect().name)).trim_end())?)
        }
        ConfigCommand::Show(settings) => show(&Config::load(settings.sources())?, globals),
    }
}

/// Prints the warnings, and the name of the settings that have no faults.
pub(super) fn print_verdict(globals: &Globals, loaded: &Loaded) {
    print_warnings(globals, loaded);
    let file = loaded.config.sources.file.as_ref().map(|path| path.display().to_string());
    let name = file.as_deref().unwrap_or("environment and flags");
    print_notice(globals, &format!("{name}: no faults"));
}

fn print_warnings(globals: &Globals, loaded: &Loaded) {
    let warnings = loaded.warnings.iter().map(ToString::to_string);
    for warning in warnings.chain(memory::warning(&loaded.config)) {
        print_notice(globals, &format!("warning: {warning}"));
    }
}

fn show(loaded: &Loaded, globals: &Globals) -> anyhow::Result<()> {
    print_warnings(globals, loaded);
    let shown = KEYS.iter().enumerate().map(|(index, key)| SettingOutput {
        key: key.path(),
        value: key.value(&loaded.config),
        from: loaded.origins.get(index).to_string(),
    });
    if globals.wants_json() {
        return json(&shown.collect::<Vec<_>>());
    }
    let settings: Vec<(&Key, String, String)> = KEYS
        .iter()
        .zip(shown)
        .map(|(key, shown)| (key, format!("{} = {}", key.name, shown.value), shown.from))
        .collect();
    let width = settings.iter().map(|(_, setting, _)| setting.chars().count()).max().unwrap_or(0);
    let mut lines = Vec::new();
    let mut section = "";
    for (key, setting, from) in settings {
        if key.section != section {
            section = key.section;
            lines.push(format!("[{section}]"));
        }
        lines.push(format!("{setting:<width$}  # {from}"));
    }
    let secrets = loaded.config.cluster.secrets.len();
    lines.push(format!("# cluster secrets: {secrets}, not shown"));
    Ok(line(&escape(&lines.join("\n")))?)
}

const CONFIG: &str = "config";
const INSECURE: &str = "insecure";
const DIAL: &str = "dial";
const DEVELOPMENT: &str = "development";
const OPEN_DEVELOPMENT: &str = "open-development";
const DEVELOPMENT_HANDLER: &str = "development-handler";

impl Args for SettingArgs {
    fn augment_args(command: Command) -> Command {
        let command = command
            .arg(
                Arg::new(CONFIG)
                    .long("config")
                    .value_name("FILE")
                    .env("WAXWING_CONFIG")
                    .value_parser(clap::value_parser!(PathBuf))
                    .help("Read settings from this file"),
            )
            .arg(
                Arg::new(INSECURE)
                    .long("insecure")
                    .action(ArgAction::SetTrue)
                    .help("Accept clients without TLS and without keys: --allow-plaintext and --allow-anonymous"),
            )
            .arg(
                Arg::new(DIAL)
                    .long("dial")
                    .value_name("NAME=ADDR")
                    .action(ArgAction::Append)
                    .hide(true)
                    .help("Use this address of a member for links and gossip, not the advertised one"),
            )
            .arg(
                Arg::new(DEVELOPMENT)
                    .long("development")
                    .action(ArgAction::SetTrue)
                    .hide(true)
                    .help("Accept development tokens from browsers"),
            )
            .arg(
                Arg::new(OPEN_DEVELOPMENT)
                    .long("open-development")
                    .action(ArgAction::SetTrue)
                    .hide(true)
                    .help("Accept development tokens also from other hosts"),
            )
            .arg(
                Arg::new(DEVELOPMENT_HANDLER)
                    .long(DEVELOPMENT_HANDLER)
                    .value_name("URL")
                    .hide(true)
                    .help("With --development, use this handler for all topics"),
            );
        let defaults = Config::defaults(Host::detect().name);
        KEYS.iter().fold(command, |command, key| command.arg(flag(key, &defaults)))
    }

    fn augment_args_for_update(command: Command) -> Command {
        Self::augment_args(command)
    }
}

fn flag(key: &'static Key, defaults: &Config) -> Arg {
    let default = match key.value(defaults) {
        toml::Value::String(text) => text,
        toml::Value::Array(_) => String::new(),
        other => other.to_string(),
    };
    let default = match default.as_str() {
        // The node detects this value, so there is no fixed default.
        _ if key.is_found_out() => String::new(),
        "" => default,
        _ => format!(" [default: {default}]"),
    };
    let arg = Arg::new(key.path())
        .long(key.flag())
        .value_name(key.shape)
        .allow_negative_numbers(true)
        .help_heading(format!("[{}]", key.section))
        .help(format!("{}{default} [env: {}]", key.meaning(), key.env()))
        // The long form of the help has room for the limits.
        .hide_short_help(!key.at_limit.is_empty());
    if key.is_switch() {
        arg.num_args(0..=1).require_equals(true).default_missing_value("true")
    } else if key.is_list() {
        arg.num_args(1..).action(ArgAction::Append)
    } else {
        arg
    }
}

impl FromArgMatches for SettingArgs {
    fn from_arg_matches(matches: &ArgMatches) -> Result<Self, clap::Error> {
        let mut settings = Self::default();
        settings.update_from_arg_matches(matches)?;
        Ok(settings)
    }

    fn update_from_arg_matches(&mut self, matches: &ArgMatches) -> Result<(), clap::Error> {
        self.file = matches.get_one::<PathBuf>(CONFIG).cloned();
        self.insecure = matches.get_flag(INSECURE);
        self.dial = matches.get_many::<String>(DIAL).unwrap_or_default().cloned().collect();
        self.development = matches.get_flag(DEVELOPMENT);
        self.open_development = matches.get_flag(OPEN_DEVELOPMENT);
        self.development_handler = matches.get_one::<String>(DEVELOPMENT_HANDLER).cloned();
        for (index, key) in KEYS.iter().enumerate() {
            if let Some(values) = matches.get_many::<String>(&key.path()) {
                self.flags.push((index, values.cloned().collect::<Vec<_>>().join(",")));
            }
        }
        Ok(())
    }
}
