//! `waxwing certs`: creates a certificate authority and certificates, and shows certificates.
//!
//! Only the owner can read the key files. Existing files are kept unless `--replace` is given. Each
//! file is replaced atomically, so that a node reads either the old or the new one.

mod names;

use std::fs;
use std::path::{Path, PathBuf};

use anyhow::Context as _;
use clap::{Args, Subcommand};
use serde::Serialize;
use waxwing_base::types::{ClusterName, NodeName};
use waxwing_config::secrets::{read_private, read_public};
use waxwing_runtime::supervise::Clock;
use waxwing_runtime::tls::certificate::{Certificate, date};
use waxwing_runtime::tls::issue::{Authority, Issued, LOCAL, Validity, authority};

use super::Globals;
use super::edit::replace;
use super::failure::Usage;
use super::output::{escape, escape_line, json, line, print_notice};
use names::{cluster_name, host, node_name};

#[derive(Debug, Args)]
#[command(
    after_help = "Examples:\n  waxwing certs ca\n  waxwing certs node a --host a.example.com 10.0.0.5\n  waxwing certs client backend\n  waxwing certs show a.pem"
)]
pub struct CertsArgs {
    #[command(subcommand)]
    command: CertsCommand,
}

#[derive(Debug, Subcommand)]
enum CertsCommand {
    /// Create a certificate authority: ca.pem for nodes and clients, ca.key to sign certificates.
    Ca(CaArgs),
    /// Create a node's certificate, for its clients and for the other nodes.
    Node(NodeArgs),
    /// Create a client's certificate, for nodes that require one (tls.client_ca).
    Client(ClientArgs),
    /// Show the names, purposes and validity of certificates.
    Show(ShowArgs),
}

#[derive(Debug, Args)]
struct OutputDir {
    /// Directory of the files. It is created if it does not exist.
    #[arg(long, value_name = "DIR", default_value = ".")]
    dir: PathBuf,
    /// Replace existing files.
    #[arg(long)]
    replace: bool,
}

#[derive(Debug, Args)]
struct CaArgs {
    /// Name of the authority in certificates.
    #[arg(long, value_name = "NAME", default_value = "Waxwing authority")]
    name: String,
    /// Days until the certificate expires.
    #[arg(long, value_name = "N", default_value_t = 3650, value_parser = clap::value_parser!(u32).range(1..=36_500))]
    days: u32,
    #[command(flatten)]
    output: OutputDir,
}

#[derive(Debug, Args)]
struct NodeArgs {
    /// Name of the node, as in node.name.
    #[arg(value_name = "NAME", value_parser = node_name)]
    name: NodeName,
    /// Name of the cluster, as in cluster.name. [default: that of the replaced certificate, or
    /// waxwing]
    #[arg(long = "cluster", value_name = "NAME", value_parser = cluster_name)]
    cluster: Option<ClusterName>,
    /// Host names and IP addresses that clients use for this node. localhost, 127.0.0.1 and ::1 are
    /// always included. [default: those of the replaced certificate]
    #[arg(long, value_name = "HOST", num_args = 1.., value_parser = host)]
    host: Option<Vec<String>>,
    /// Days until the certificate expires. [default: as for the replaced certificate, or 365]
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u32).range(1..=36_500))]
    days: Option<u32>,
    #[command(flatten)]
    output: OutputDir,
}

#[derive(Debug, Args)]
struct ClientArgs {
    /// Name of the client.
    #[arg(value_name = "NAME", value_parser = node_name)]
    name: NodeName,
    /// Days until the certificate expires. [default: as for the replaced certificate, or 365]
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u32).range(1..=36_500))]
    days: Option<u32>,
    #[command(flatten)]
    output: OutputDir,
}

#[derive(Debug, Args)]
struct ShowArgs {
    /// Files with certificates (PEM).
    #[arg(value_name = "FILE", required = true)]
    files: Vec<PathBuf>,
}

#[derive(Serialize)]
struct CertificateOutput {
    file: String,
    subject: String,
    issuer: String,
    /// Name of the node in the certificate, as `cluster/node`.
    node: Option<String>,
    hosts: Vec<String>,
    purposes: Vec<&'static str>,
    not_before: String,
    not_after: String,
    days_left: i64,
}

pub(super) fn run(args: CertsArgs, globals: &Globals) -> anyhow::Result<()> {
    match args.command {
        CertsCommand::Ca(args) => {
            let issued = authority(&args.name, validity(args.days)).map_err(anyhow::Error::msg)?;
            args.output.write("ca", &issued, globals)
        }
        CertsCommand::Node(args) => {
            let signer = args.output.authority()?;
            let replaced = args.output.replaced(args.name.as_str())?;
            let Renewed { cluster, hosts, days, notices } = Renewed::of(replaced.as_ref(), &args);
            let cluster = match cluster {
                Some(cluster) => cluster,
                None => cluster_name(CLUSTER).map_err(anyhow::Error::msg)?,
            };
            let made = signer.node(&cluster, &args.name, &hosts, validity(days));
            args.output.write(args.name.as_str(), &made.map_err(anyhow::Error::msg)?, globals)?;
            for line in notices {
                print_notice(globals, &escape_line(&line));
            }
            args.output.warn_of_authority(days, globals);
            Ok(())
        }
        CertsCommand::Client(args) => {
            let signer = args.output.authority()?;
            let replaced = args.output.replaced(args.name.as_str())?;
            let days = args.days.or_else(|| replaced.as_ref().map(days_of)).unwrap_or(DAYS);
            let made = signer.client(args.name.as_str(), validity(days));
            args.output.write(args.name.as_str(), &made.map_err(anyhow::Error::msg)?, globals)?;
            args.output.warn_of_authority(days, globals);
            Ok(())
        }
        CertsCommand::Show(args) => show(&args.files, globals),
    }
}

/// Defaults for new certificates.
const CLUSTER: &str = "waxwing";
const DAYS: u32 = 365;

fn now() -> i64 {
    i64::try_from(Clock::new().unix_ms() / 1_000).unwrap_or(i64::MAX)
}

fn validity(days: u32) -> Validity {
    Validity { unix_s: now(), days }
}

/// What a node's new certificate contains. Values that the command does not set come from the
/// replaced certificate.
struct Renewed {
    cluster: Option<ClusterName>,
    hosts: Vec<String>,
    days: u32,
    /// Reports which values were kept from the replaced certificate, and which changed.
    notices: Vec<String>,
}

impl Renewed {
    fn of(replaced: Option<&Certificate>, args: &NodeArgs) -> Self {
        let old_hosts = replaced.iter().flat_map(|one| &one.hosts);
        let old_hosts: Vec<String> =
            old_hosts.filter(|host| !LOCAL.contains(&host.as_str())).cloned().collect();
        let mut notices = Vec::new();
        let hosts = match &args.host {
            Some(hosts) => {
                let removed: Vec<&str> = old_hosts
                    .iter()
                    .map(String::as_str)
                    .filter(|host| !contains(hosts, host))
                    .collect();
                if !removed.is_empty() {
                    notices.push(format!("removed the hosts {}", removed.join(", ")));
                }
                hosts.clone()
            }
            None => {
                if !old_hosts.is_empty() {
                    notices.push(format!("kept the hosts {}", old_hosts.join(", ")));
                }
                old_hosts
            }
        };
        let old_cluster = replaced.and_then(Certificate::node).map(|(cluster, _)| cluster);
        match (&args.cluster, &old_cluster) {
            (Some(cluster), Some(old_cluster)) if cluster != old_cluster => {
                notices.push(format!("changed the cluster from {old_cluster} to {cluster}"));
            }
            (None, Some(old_cluster)) if old_cluster.as_str() != CLUSTER => {
                notices.push(format!("kept the cluster {old_cluster}"));
            }
            _ => {}
        }
        let old_days = replaced.map_or(DAYS, days_of);
        if args.days.is_none() && old_days != DAYS {
            notices.push(format!("kept the validity of {old_days} days"));
        }
        let cluster = args.cluster.clone().or(old_cluster);
        Self { cluster, hosts, days: args.days.unwrap_or(old_days), notices }
    }
}

fn contains(hosts: &[String], host: &str) -> bool {
    hosts.iter().any(|one| one == host)
}

/// Validity in days. A certificate also starts less than a day before it is created, which is not
/// counted.
fn days_of(one: &Certificate) -> u32 {
    let days = one.not_after.saturating_sub(one.not_before) / 86_400;
    u32::try_from(days).unwrap_or(DAYS).clamp(1, 36_500)
}

impl OutputDir {
    /// The existing certificate, if `--replace` is given.
    fn replaced(&self, name: &str) -> anyhow::Result<Option<Certificate>> {
        let path = self.dir.join(format!("{name}.pem"));
        if !self.replace || !path.exists() {
            return Ok(None);
        }
        match read_certificates(&path) {
            Ok(found) => Ok(found.into_iter().next()),
            // A new certificate would silently lose the hosts of this one.
            Err(what) => anyhow::bail!(
                "{what}: can't keep its hosts and cluster; move the file away, then create a new one"
            ),
        }
    }

    fn authority(&self) -> anyhow::Result<Authority> {
        let (cert, key) = (self.dir.join("ca.pem"), self.dir.join("ca.key"));
        if !cert.exists() {
            let dir = self.dir.display();
            return Err(Usage(format!(
                "{dir} has no ca.pem; create an authority first: waxwing certs ca --dir {dir}"
            ))
            .into());
        }
        let cert = read_public(&cert).map_err(anyhow::Error::msg)?;
        let key = read_private(&key).map_err(anyhow::Error::msg)?;
        Authority::read(&cert, &key).map_err(anyhow::Error::msg)
    }

    /// Warns if the authority expires a day or more before a new certificate.
    fn warn_of_authority(&self, days: u32, globals: &Globals) {
        let authority = read_certificates(&self.dir.join("ca.pem")).unwrap_or_default();
        let needed = now() + (i64::from(days) - 1) * 86_400;
        if let Some(authority) = authority.first().filter(|it| it.not_after < needed) {
            let warning = format!(
                "warning: the authority expires {}, and clients then refuse this certificate; \
                 replace the authority before that, as in docs/tls.md",
                date(authority.not_after)
            );
            print_notice(globals, &warning);
        }
    }

    /// Writes the key first, so that a node that reads the new certificate finds its key.
    fn write(&self, name: &str, issued: &Issued, globals: &Globals) -> anyhow::Result<()> {
        let (cert, key) =
            (self.dir.join(format!("{name}.pem")), self.dir.join(format!("{name}.key")));
        for file in [&cert, &key] {
            if !self.replace && file.exists() {
                let what =
                    format!("{} already exists; add --replace to replace it", file.display());
                return Err(Usage(what).into());
            }
        }
        fs::create_dir_all(&self.dir).with_context(|| format!("create {}", self.dir.display()))?;
        replace(&key, &issued.key, 0o600, |_| Ok(()))?;
        replace(&cert, &issued.cert, 0o644, |_| Ok(()))?;
        print_notice(globals, &format!("created {} and {}", cert.display(), key.display()));
        Ok(())
    }
}

/// The error names the file.
fn read_certificates(file: &Path) -> Result<Vec<Certificate>, String> {
    let text = read_public(file)?;
    Certificate::read_pem(&text).map_err(|what| format!("{} {what}", file.display()))
}

fn show(files: &[PathBuf], globals: &Globals) -> anyhow::Result<()> {
    let now = now();
    let mut all = Vec::new();
    for file in files {
        let read = read_certificates(file).map_err(anyhow::Error::msg)?;
        all.extend(read.iter().map(|one| shown(file, one, now)));
    }
    if globals.wants_json() {
        return json(&all);
    }
    let texts: Vec<String> = all.iter().map(paragraph).collect();
    Ok(line(&escape(&texts.join("\n\n")))?)
}

fn shown(file: &Path, one: &Certificate, now: i64) -> CertificateOutput {
    let purposes = [
        (one.is_ca, "authority"),
        (!one.is_ca && one.for_servers, "answering"),
        (!one.is_ca && one.for_clients, "calling"),
    ];
    CertificateOutput {
        file: file.display().to_string(),
        subject: one.subject.clone(),
        issuer: one.issuer.clone(),
        node: one.node().map(|(cluster, node)| format!("{cluster}/{node}")),
        hosts: one.hosts.clone(),
        purposes: purposes.into_iter().filter(|(is, _)| *is).map(|(_, name)| name).collect(),
        not_before: date(one.not_before),
        not_after: date(one.not_after),
        days_left: (one.not_after - now).div_euclid(86_400),
    }
}

fn paragraph(one: &CertificateOutput) -> String {
    let left = match one.days_left {
        days if days < 0 => "expired".to_owned(),
        days => format!("{days} days left"),
    };
    let mut text = format!("{}\n  subject  {}\n  issuer   {}", one.file, one.subject, one.issuer);
    if let Some(node) = &one.node {
        text += &format!("\n  node     {node}");
    }
    if !one.hosts.is_empty() {
        text += &format!("\n  hosts    {}", one.hosts.join(", "));
    }
    text + &format!(
        "\n  for      {}\n  valid    {} to {} ({left})",
        one.purposes.join(", "),
        one.not_before,
        one.not_after
    )
}

#[cfg(test)]
mod tests {
    use super::OutputDir;

    #[test]
    fn error_names_unreadable_certificate_once() {
        let dir = tempfile::tempdir().unwrap();
        std::fs::create_dir(dir.path().join("a.pem")).unwrap();
        let output = OutputDir { dir: dir.path().to_owned(), replace: true };
        let error = output.replaced("a").unwrap_err().to_string();
        assert_eq!(error.matches("a.pem").count(), 1, "{error}");
    }
}
