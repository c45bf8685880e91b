//! The options that every command has.

use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use anyhow::Context as _;
use clap::ValueEnum;
use waxwing_base::pem::ders;
use waxwing_base::types::Namespace;
use waxwing_base::types::address::check;
use waxwing_client::ClientTls;
use waxwing_config::secrets::{read_private, read_public};
use waxwing_config::value::parse_duration;
use waxwing_config::{Secret, address};
use waxwing_rights::derive::ClusterSecret;

use super::client_variables;
use super::failure::Usage;
use super::implied::{self, Implied};
use super::last_good::LastGood;
use super::output::print_notice;

const GRPC_PORT: u16 = 7400;

#[derive(Debug, Clone, clap::Args)]
#[command(next_help_heading = super::help::GLOBALS)]
pub struct Globals {
    /// Nodes to use, tried in this order until one answers. WAXWING_APP replaces the default.
    #[arg(
        long,
        global = true,
        value_name = "ADDR[,ADDR]",
        env = "WAXWING_NODE",
        default_value = "127.0.0.1:7400",
        value_delimiter = ',',
        value_parser = node_address
    )]
    pub node: Vec<String>,
    /// Namespace to use, such as that of a tenant.
    #[arg(short, long, global = true, value_name = "NAME", value_parser = namespace)]
    pub namespace: Option<Namespace>,
    /// File with the cluster secret, which gives the admin key and the authority for TLS.
    #[arg(long, global = true, value_name = "FILE")]
    pub cluster_secret_file: Option<PathBuf>,
    /// Send the admin key of --cluster-secret-file without TLS, to a node that has none.
    #[arg(long, global = true)]
    pub no_tls: bool,
    /// File with the access key or token. WAXWING_KEY can hold the key itself instead.
    #[arg(long, global = true, value_name = "FILE")]
    pub key_file: Option<PathBuf>,
    /// Use TLS, and trust nodes whose certificates this authority has signed (PEM file).
    #[arg(long, global = true, value_name = "FILE", env = "WAXWING_TLS_CA")]
    pub tls_ca: Option<PathBuf>,
    /// Certificate of this client (PEM), for nodes that require one.
    #[arg(
        long,
        global = true,
        value_name = "FILE",
        env = "WAXWING_CLIENT_CERT",
        requires = "client_key"
    )]
    pub client_cert: Option<PathBuf>,
    /// Private key of the client's certificate (PEM).
    #[arg(
        long,
        global = true,
        value_name = "FILE",
        env = "WAXWING_CLIENT_KEY",
        requires = "client_cert"
    )]
    pub client_key: Option<PathBuf>,
    /// A table, or JSON for programs. A command that keeps running prints one JSON value per line.
    #[arg(short, long, global = true, value_enum, default_value_t = OutputForm::Table)]
    pub output: OutputForm,
    /// How long to wait for a connection, and for each answer.
    #[arg(long, global = true, value_name = "TIME", default_value = "5s", value_parser = timeout)]
    pub timeout: Duration,
    #[arg(long, global = true, value_name = "WHEN", value_enum, default_value_t = ColorWhen::Auto, help = "When to use colours")]
    pub color: ColorWhen,
    /// Print only data and errors.
    #[arg(short, long, global = true)]
    pub quiet: bool,
    /// An error counts only for commands that connect to a node.
    #[arg(skip = Ok(Implied::default()))]
    pub(super) implied: Result<Implied, String>,
    #[arg(skip)]
    pub(super) last_key: LastGood<Option<Secret>>,
    #[arg(skip)]
    pub(super) last_tls: LastGood<Option<ClientTls>>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum OutputForm {
    Table,
    Json,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum ColorWhen {
    /// Only on a terminal, and unless NO_COLOR is set.
    Auto,
    Always,
    Never,
}

impl ColorWhen {
    pub(super) fn apply(self) {
        match self {
            Self::Auto => anstream::ColorChoice::Auto,
            Self::Always => anstream::ColorChoice::Always,
            Self::Never => anstream::ColorChoice::Never,
        }
        .write_global();
    }
}

impl Globals {
    /// Adds what the options leave open. `has_nodes` is false if `--node` has its default.
    pub(super) fn complete(&mut self, has_nodes: bool, is_for_one_node: bool) {
        self.implied = implied::find(self, has_nodes);
        // Only the user can choose this. After a failed handshake, any program may have the port.
        if let Ok(implied) = &mut self.implied
            && self.no_tls
        {
            implied.authorities.clear();
        }
        if let Some(implied) = self.implied.as_ref().ok().filter(|it| !it.nodes.is_empty()) {
            self.node.clone_from(&implied.nodes);
        }
        let Ok(Implied { nodes, authorities, key }) = &self.implied else { return };
        // `WAXWING_NODES` must not redirect a key that comes from `.env` or a node's variables.
        let has_nodes =
            has_nodes || !nodes.is_empty() || key.is_some() && self.cluster_secret_file.is_none();
        let has_authority = self.tls_ca.is_some() || !authorities.is_empty() || self.no_tls;
        if let Err(why) = client_variables::apply(self, has_nodes || is_for_one_node, has_authority)
        {
            self.implied = Err(why);
        }
    }

    /// The secrets of `--cluster-secret-file`, or of a node's variables. Empty if there are none.
    pub fn cluster_secrets(&self) -> anyhow::Result<Vec<ClusterSecret>> {
        Ok(implied::cluster_secrets(self).map_err(Usage)?)
    }

    /// Reads `--cluster-secret-file` again.
    fn implied(&self) -> Result<Implied, Usage> {
        let mut current = self.clone();
        if self.cluster_secret_file.is_some() && self.implied.is_ok() {
            current.complete(true, false);
        }
        current.implied.map_err(Usage)
    }

    /// Whether the user has named a key, and not only a secret that gives one.
    pub(super) fn has_own_key(&self) -> bool {
        self.key_file.is_some() || std::env::var_os("WAXWING_KEY").is_some()
    }

    /// Whether the command uses the key of an app, or the derived admin key.
    pub(super) fn has_derived_key(&self) -> bool {
        !self.has_own_key() && self.key().is_ok_and(|key| key.is_some())
    }

    /// The TLS settings, or `None` without an authority. Each connection reads their files again.
    pub fn tls(&self) -> anyhow::Result<Option<ClientTls>> {
        let globals = self.clone();
        let current = move || globals.last_tls.read(&globals, |_| globals.read_tls());
        Ok(current()?.map(|tls| tls.reloading(move || current().ok().flatten())))
    }

    fn read_tls(&self) -> anyhow::Result<Option<ClientTls>> {
        let read = |text: Result<String, String>| text.map_err(anyhow::Error::msg);
        let invalid =
            |file: &Path, what: String| anyhow::anyhow!("read {}: {what}", file.display());
        let derived = &self.implied()?.authorities;
        let authority = self.tls_ca.as_ref().map(|ca| read(read_public(ca)));
        let authority = authority.transpose().context("read --tls-ca")?;
        let with = |own| match &authority {
            Some(authority) => ClientTls::new(authority, own),
            None => ClientTls::derived(derived, own),
        };
        let tls = match &self.tls_ca {
            Some(ca) => with(None).map_err(|what| invalid(ca, what))?,
            None if !derived.is_empty() => {
                with(None).map_err(|what| Usage(format!("WAXWING_APP: the part ca {what}")))?
            }
            None if self.client_cert.is_some() => {
                return Err(Usage("--client-cert needs TLS; add --tls-ca FILE".to_owned()).into());
            }
            None => return Ok(None),
        };
        let (Some(cert), Some(key)) = (&self.client_cert, &self.client_key) else {
            return Ok(Some(tls));
        };
        let own_cert = read(read_public(cert)).context("read --client-cert")?;
        ders(&own_cert).map_err(|what| invalid(cert, what))?;
        let own_key = read(read_private(key)).context("read --client-key")?;
        with(Some((&own_cert, &own_key))).map(Some).map_err(|what| invalid(key, what))
    }

    /// Warns, once per process, that the key is about to be sent to another host without TLS.
    pub(super) fn warn_of_plaintext(&self, addresses: &[String]) {
        static WARNED: AtomicBool = AtomicBool::new(false);
        let Ok(implied) = &self.implied else { return };
        let has_key = self.has_own_key() || implied.key.is_some();
        let far = addresses.iter().find(|address| !address::is_near(address));
        if let Some(far) = far
            && has_key
            && self.tls_ca.is_none()
            && implied.authorities.is_empty()
            && !WARNED.swap(true, Ordering::Relaxed)
        {
            let what = format!(
                "warning: the key is sent to {far} without TLS, and others on the network can read it; use --tls-ca FILE"
            );
            print_notice(self, &what);
        }
    }

    /// The key or token to authenticate with. It never comes from the arguments, because other
    /// users of the host can read them.
    pub fn key(&self) -> anyhow::Result<Option<Secret>> {
        self.last_key.read(self, |last| {
            let key = self.read_key()?;
            let is_valid = key.iter().flat_map(Secret::expose).all(u8::is_ascii_graphic);
            // The node judges the first key.
            anyhow::ensure!(
                is_valid || last.is_none_or(|last| *last == key),
                "read key: it has characters that are invalid in a key"
            );
            Ok(key)
        })
    }

    fn read_key(&self) -> anyhow::Result<Option<Secret>> {
        let text = match &self.key_file {
            Some(path) => read_private(path).map_err(anyhow::Error::msg).context("read key")?,
            // An option comes before a variable.
            None if self.cluster_secret_file.is_some() => return Ok(self.implied()?.key),
            None => match std::env::var("WAXWING_KEY") {
                Ok(text) => text,
                Err(std::env::VarError::NotPresent) => return Ok(self.implied()?.key),
                Err(std::env::VarError::NotUnicode(_)) => {
                    anyhow::bail!("read key: WAXWING_KEY is not valid UTF-8");
                }
            },
        };
        let mut lines =
            text.lines().map(str::trim).filter(|l| !l.is_empty() && !l.starts_with('#'));
        match (lines.next(), lines.next()) {
            (Some(key), None) => Ok(Some(Secret::new(key.into()))),
            (None, _) => anyhow::bail!("read key: there is no key in it"),
            (Some(_), Some(_)) => {
                anyhow::bail!("read key: it has more than one line; keep only one key")
            }
        }
    }
}

/// Parses `HOST` or `HOST:PORT`.
pub(super) fn node_address(text: &str) -> Result<String, String> {
    let text = text.trim();
    let text = text
        .strip_prefix("http://")
        .or_else(|| text.strip_prefix("https://"))
        .unwrap_or(text)
        .trim_end_matches('/');
    // With the default port, a port alone would look like a host.
    check(text).map_err(|misread| misread.to_string())?;
    let bare = !text.contains(':') || text.ends_with(']');
    if bare { address::dial(&format!("{text}:{GRPC_PORT}")) } else { address::dial(text) }
}

fn namespace(text: &str) -> Result<Namespace, String> {
    Namespace::parse(text).map_err(|bad| bad.to_string())
}

fn timeout(text: &str) -> Result<Duration, String> {
    match duration(text)? {
        Duration::ZERO => Err("must be more than 0".to_owned()),
        duration => Ok(duration),
    }
}

pub(super) fn duration(text: &str) -> Result<Duration, String> {
    let duration = parse_duration(text)?;
    const DURATION_MAX: Duration = Duration::from_secs(7 * 24 * 60 * 60);
    if DURATION_MAX < duration { Err("must be at most 7 days".to_owned()) } else { Ok(duration) }
}
