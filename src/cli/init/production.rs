//! `waxwing init --for`: checks its flags, and writes the folder of a deployment.
//!
//! Invariant: a value from a flag has only characters that are plain text in YAML, TOML, a
//! Caddyfile and a shell.

use std::net::IpAddr;
use std::path::{Path, PathBuf};

use anyhow::Context as _;
use clap::ValueEnum as _;
use waxwing_base::dotenv;
use waxwing_base::types::address::check;
use waxwing_base::types::{ClusterName, NodeName};
use waxwing_config::apps::{read_apps, read_dotenv};
use waxwing_rights::apps;

use super::files::{PRIVATE, PUBLIC, SCRIPT, append, create, ignore, new_secret};
use super::platforms::{Plan, Platform};
use crate::cli::app::deployment::{self, Deployment, RECORD, Record, SECRET, VARIABLES};
use crate::cli::failure::Hinted;
use crate::cli::output::print_notice;
use crate::cli::{Globals, Usage};

/// The start of a line in `variables.env`. This file stays when the others are written again.
const NAME_LINE: &str = "# Keep this line for waxwing init. The cluster's name is ";

#[derive(Debug, clap::Args)]
#[command(next_help_heading = "Production")]
pub(super) struct ProductionArgs {
    /// Write the files for three nodes with Caddy in front, and a new cluster secret.
    #[arg(long = "for", value_name = "PLATFORM", value_enum, requires = "domain")]
    platform: Option<Platform>,
    /// The public name that pages connect to, such as live.example.com.
    #[arg(long, value_name = "NAME", requires = "platform", value_parser = domain)]
    domain: Option<String>,
    /// For systemd, three names or addresses; Caddy runs on the first host. For compose, the IP
    /// address at which backends reach the machine; default: 127.0.0.1.
    #[arg(long, value_name = "HOST", requires = "platform", num_args = 1..)]
    #[arg(value_delimiter = ',', value_parser = host)]
    hosts: Vec<String>,
    /// The image of Waxwing in your registry. Default: the image `waxwing` that you have built.
    #[arg(long, value_name = "NAME", requires = "platform", value_parser = image)]
    image: Option<String>,
    /// The value that a variable of waxwing.app.toml has in production. Can be repeated.
    #[arg(long, value_name = "NAME=VALUE", requires = "platform", value_parser = variable)]
    set: Vec<(String, String)>,
    /// Name of the folder to write, for a second deployment. Default: waxwing-deploy.
    #[arg(long, value_name = "NAME", requires = "platform", value_parser = folder)]
    dir: Option<PathBuf>,
}

impl ProductionArgs {
    /// `None` without `--for`.
    pub(super) fn plan(&self) -> Result<Option<Plan>, Usage> {
        let (Some(platform), Some(domain)) = (self.platform, &self.domain) else { return Ok(None) };
        let is_ip = |host: &str| host.parse::<IpAddr>().is_ok();
        let fault = match (platform, self.hosts.as_slice()) {
            (Platform::Systemd, _) if self.image.is_some() => {
                "systemd uses no image; leave out --image"
            }
            (Platform::Systemd, [a, b, c]) if a != b && a != c && b != c => "",
            (Platform::Systemd, _) => "systemd needs three different hosts, as in --hosts a,b,c",
            (Platform::Compose | Platform::Kubernetes, []) => "",
            (Platform::Compose, [host]) if is_ip(host) => "",
            (Platform::Compose, _) => {
                "Compose runs on one machine; set --hosts to its IP address, or use --for systemd"
            }
            (Platform::Kubernetes, _) => "Kubernetes chooses the hosts; leave out --hosts",
        };
        if !fault.is_empty() {
            return Err(Usage(fault.to_owned()));
        }
        let (domain, hosts, image) = (domain.clone(), self.hosts.clone(), self.image.clone());
        Ok(Some(Plan { platform, domain, hosts, image }))
    }
}

pub(super) fn write(args: &ProductionArgs, plan: &Plan, globals: &Globals) -> anyhow::Result<()> {
    let deployment = Deployment(args.dir.clone().unwrap_or_else(|| deployment::FOLDER.into()));
    let (folder, options) = (deployment.0.display(), options(plan));
    read_apps(Path::new(apps::FILE), None)?;
    let earlier = deployment.record()?;
    if let Some(earlier) = earlier.as_ref().filter(|earlier| earlier.options != options) {
        let what = format!("{folder} was written with other options: {}", earlier.options);
        let hint = format!(
            "choose another folder with --dir; or, to write its files again, delete all but {SECRET}, {VARIABLES} and data"
        );
        return Err(Hinted { what, hint }.into());
    }
    let cluster = cluster_name(&deployment, earlier.as_ref())?;
    std::fs::create_dir_all(&deployment.0).with_context(|| format!("create {folder}"))?;

    let mut created = Vec::new();
    let mut add = |name: &str, text: &str, mode| {
        create(&deployment.file(name), text, mode).map(|is_new| {
            created.extend(is_new.then(|| name.to_owned()));
        })
    };
    for name in [SECRET, deployment::APPLIED, "data", dotenv::FILE] {
        ignore(&deployment.file(".gitignore"), name)?;
    }
    // `COPY . .` would put the cluster secret into the application's image.
    if ["Dockerfile", ".dockerignore"].iter().any(|name| Path::new(name).exists()) {
        ignore(Path::new(".dockerignore"), &folder.to_string())?;
    }
    // A checkout has all files but the secret. A new one would lock out every backend.
    if earlier.is_none() {
        add(SECRET, &format!("{}\n", new_secret()?), PRIVATE)?;
    }
    let head = "# The values that the variables of waxwing.app.toml have here.";
    add(VARIABLES, &format!("{NAME_LINE}{cluster}\n{head}\n"), PUBLIC)?;
    for (name, text) in plan.files(&cluster) {
        add(&name, &text, if name == "apply.sh" { SCRIPT } else { PUBLIC })?;
    }
    add(RECORD, &plan.record(options, cluster).text()?, PUBLIC)?;

    let notice = |text: &str| print_notice(globals, text);
    if created.is_empty() {
        notice(&format!("kept all files in {folder}"));
    } else {
        notice(&format!("created in {folder}: {}", created.join(", ")));
    }
    let mut steps = complete_variables(&deployment, &args.set, globals)?;
    steps.push(if deployment.file(SECRET).exists() {
        format!("Keep a copy of {folder}/{SECRET} in a safe place. Commit the other files.")
    } else {
        format!("Copy the secret of this cluster to {folder}/{SECRET}. git does not have it.")
    });
    steps.extend(plan.preparations());
    steps.push(format!("Start the nodes: {folder}/apply.sh"));
    let dir = args.dir.as_ref().map(|_| format!(" --dir {folder}")).unwrap_or_default();
    steps.push(format!("Give your backend the output of: waxwing app env{dir}"));
    notice("\nNext:");
    steps.iter().zip(1..).for_each(|(step, number)| notice(&format!("{number}. {step}")));
    Ok(())
}

/// A new name for a new deployment. An existing one keeps the name that its data has.
fn cluster_name(deployment: &Deployment, earlier: Option<&Record>) -> anyhow::Result<String> {
    let path = deployment.file(VARIABLES);
    if earlier.is_none() && !path.exists() {
        return Ok(format!("cluster-{:08x}", getrandom::u32().context("create a random name")?));
    }
    let variables = read_dotenv(&path).map_err(anyhow::Error::msg)?;
    let noted = variables.lines().find_map(|line| line.strip_prefix(NAME_LINE));
    // All deployments of release 0.2.0 have the same name.
    let name = earlier.and_then(|it| it.cluster.as_deref()).or(noted).unwrap_or("prod");
    let name = ClusterName::parse(name.trim());
    Ok(name.with_context(|| format!("read {RECORD} and {}", path.display()))?.to_string())
}

/// Adds the values of `--set`, and a line for each variable without one. Returns what is left to do.
fn complete_variables(
    deployment: &Deployment,
    given: &[(String, String)],
    globals: &Globals,
) -> anyhow::Result<Vec<String>> {
    let path = deployment.file(VARIABLES);
    let read = || read_dotenv(&path).map_err(anyhow::Error::msg);
    for (name, value) in given {
        match dotenv::get(&read()?, name) {
            None | Some("") => append(&path, &format!("{name}={value}\n"), PUBLIC)?,
            Some(old) if old == value => {}
            Some(_) => {
                let text = format!("warning: {} keeps another {name}; edit it", path.display());
                print_notice(globals, &text);
            }
        }
    }
    let mut steps = Vec::new();
    for name in deployment.expand()?.missing {
        if dotenv::get(&read()?, &name).is_none() {
            append(&path, &format!("{name}=\n"), PUBLIC)?;
        }
        steps.push(format!("Set {name} in {}. The nodes need its value.", path.display()));
    }
    Ok(steps)
}

/// The flags from which the same files result.
fn options(plan: &Plan) -> String {
    let platform = plan.platform.to_possible_value().map(|value| value.get_name().to_owned());
    let hosts = Some(plan.hosts.join(",")).filter(|hosts| !hosts.is_empty());
    let domain = Some(plan.domain.clone());
    let all =
        [("for", platform), ("domain", domain), ("hosts", hosts), ("image", plan.image.clone())];
    let given = all.into_iter().filter_map(|(flag, value)| Some(format!("--{flag} {}", value?)));
    given.collect::<Vec<_>>().join(" ")
}

/// Whether the text begins with a letter or digit, and otherwise has only these further characters.
fn is_word(text: &str, others: &str) -> bool {
    text.starts_with(|c: char| c.is_ascii_alphanumeric())
        && text.chars().all(|c| c.is_ascii_alphanumeric() || others.contains(c))
}

fn is_dns_name(text: &str) -> bool {
    let is_label = |label: &str| is_word(label, "-") && !label.ends_with('-') && label.len() < 64;
    let is_number = text.parse::<IpAddr>().is_ok() || check(&format!("{text}:1")).is_err();
    text.len() <= 253 && text.split('.').all(is_label) && !is_number
}

fn domain(text: &str) -> Result<String, String> {
    let text = text.trim().to_ascii_lowercase();
    let name = text.strip_prefix("https://").unwrap_or(&text).trim_end_matches(['/', '.']);
    if !name.is_ascii() {
        return Err("write the name in Punycode, which begins with xn--".to_owned());
    }
    if !is_dns_name(name) || !name.contains('.') {
        return Err("must be a name such as live.example.com, without port or path".to_owned());
    }
    Ok(name.to_owned())
}

fn host(text: &str) -> Result<String, String> {
    let text = text.trim().trim_matches(['[', ']']).to_ascii_lowercase();
    match text.parse::<IpAddr>() {
        Ok(ip) if ip.is_unspecified() => Err("must be an address that others can reach".to_owned()),
        Ok(ip) => Ok(ip.to_string()),
        Err(_) if !is_dns_name(&text) => {
            Err("must be a name or an IP address, without user or port".to_owned())
        }
        // A node has the name of its host.
        Err(_) => NodeName::parse(&text).map(|_| text).map_err(|bad| bad.to_string()),
    }
}

fn image(text: &str) -> Result<String, String> {
    let example = "must look like registry.example.com/waxwing:0.2.0";
    is_word(text, "._-/:@").then(|| text.to_owned()).ok_or_else(|| example.to_owned())
}

fn folder(text: &str) -> Result<PathBuf, String> {
    // Its scripts look for the application's file in the folder above.
    let name = text.trim_start_matches("./").trim_end_matches('/');
    let example = "must be a name such as waxwing-staging, for a folder beside waxwing.app.toml";
    is_word(name, "._-").then(|| name.into()).ok_or_else(|| example.to_owned())
}

fn variable(text: &str) -> Result<(String, String), String> {
    let (name, value) = text.split_once('=').unwrap_or((text, ""));
    if !is_word(name, "_") || value.is_empty() {
        return Err("must look like APP_URL=https://example.com".to_owned());
    }
    deployment::check_value(value)?;
    Ok((name.to_owned(), value.to_owned()))
}
