//! Loads the configuration from the defaults, the file, the environment and the flags. All values
//! are checked before a port opens.

mod access;
mod advertise;
mod expect;
mod files;
mod memory;
mod platform;
mod reload;

use std::ffi::OsString;
use std::io::Read as _;
use std::net::SocketAddr;
use std::path::Path;
use std::sync::Arc;

use waxwing_base::types::NodeName;

use super::fault::{Fault, Faults, Origin};
use super::host::Host;
use super::keys::{self, KEYS};
use super::secrets::reason;
use super::sources::{RUST_LOG, Sources};
use super::unknown::{self, PREFIX};
use super::value::{Value, quoted};
use super::{Config, LogFormat, Secret, document, text, validate};
pub use expect::read_expect_file;
pub use reload::Reloaded;

const FILE_LEN_MAX: u64 = 1 << 20;

/// A valid configuration.
#[derive(Debug, Clone)]
pub struct Loaded {
    pub config: Config,
    /// The source of each value.
    pub origins: Origins,
    /// Variables that look like settings, but have no effect.
    pub warnings: Vec<Fault>,
}

/// Sources in the order of `KEYS`.
#[derive(Debug, Clone)]
pub struct Origins(Vec<Origin>);

impl Origins {
    pub fn get(&self, index: usize) -> &Origin {
        self.0.get(index).unwrap_or(&Origin::Default)
    }

    pub fn of(&self, section: &str, name: &str) -> &Origin {
        keys::find(section, name).map_or(&Origin::Default, |index| self.get(index))
    }
}

impl Config {
    pub fn load(sources: Sources) -> Result<Loaded, Faults> {
        load(sources, &Host::detect())
    }

    /// The format of the log, also if other settings are invalid.
    pub fn log_format(sources: &Sources) -> LogFormat {
        let mut loading = Loading::new(Self::defaults(Self::fallback_name()));
        sources.file.iter().for_each(|path| loading.file(path));
        loading.environment(&sources.env);
        loading.flags(sources);
        loading.config.log.format
    }
}

/// Loads only this text. Returns whether it is valid.
pub(super) fn text_is_valid(text: &str) -> bool {
    let mut loading = Loading::new(Config::defaults(Config::fallback_name()));
    loading.text(Path::new("waxwing.toml"), text);
    loading.faults.iter().next().is_none()
}

pub(super) fn load(sources: Sources, host: &Host) -> Result<Loaded, Faults> {
    let mut loading = read(&sources, host);
    loading.data_dir();
    loading.default_data_dir();
    loading.finish(sources)
}

/// Reads all sources and their files, but not the data directory.
fn read(sources: &Sources, host: &Host) -> Loading {
    let mut loading = Loading::new(Config::defaults(host.name.clone()));
    if let Some(index) = keys::find("node", "name") {
        loading.origins.0[index] = Origin::Host;
    }
    if let Some(path) = &sources.file {
        loading.file(path);
    }
    loading.environment(&sources.env);
    loading.flags(sources);
    loading.level_of_rust(&sources.env);
    loading.expect();
    loading.platform(&sources.env, host);
    loading.memory(host);
    loading.address_header();
    loading.watch();
    loading.secrets(&sources.env);
    loading.redis_password(&sources.env);
    loading.advertise(host);
    loading.tls();
    loading.certified_addresses();
    loading.web();
    loading.access(sources);
    loading
}

struct Loading {
    config: Config,
    origins: Origins,
    faults: Faults,
    warnings: Vec<Fault>,
}

impl Loading {
    fn new(config: Config) -> Self {
        let origins = Origins(vec![Origin::Default; KEYS.len()]);
        Self { config, origins, faults: Faults::default(), warnings: Vec::new() }
    }

    fn finish(self, sources: Sources) -> Result<Loaded, Faults> {
        let Self { mut config, origins, mut faults, warnings } = self;
        validate::validate(&config, &origins, &mut faults);
        config.sources = sources;
        faults.into_result(Loaded { config, origins, warnings })
    }

    fn set(&mut self, index: usize, value: &Value, origin: &Origin) {
        let key = &KEYS[index];
        match (key.set)(&mut self.config, value) {
            // An empty value for such a key means that the node detects it.
            Ok(()) if key.detected && value.text() == Ok("") => {}
            Ok(()) => self.origins.0[index] = origin.clone(),
            Err(error) => self.faults.add(origin, &key.path(), error),
        }
    }

    fn file(&mut self, path: &Path) {
        match read_file(path) {
            Ok(text) => self.text(path, &text),
            Err(what) => {
                self.faults.add(&Origin::File { path: path.into(), line: 0 }, "", what);
            }
        }
    }

    fn text(&mut self, path: &Path, text: &str) {
        let shared: Arc<Path> = path.into();
        let at = |line| Origin::File { path: shared.clone(), line };
        let (entries, syntax) = document::parse(text);
        for fault in syntax {
            self.faults.add(&at(fault.line), "", fault.what);
        }
        for entry in entries {
            let origin = at(entry.line);
            match keys::find(&entry.section, &entry.name) {
                Some(index) => self.set(index, &entry.value, &origin),
                None => {
                    let (section, name) = (shown_key(&entry.section), shown_key(&entry.name));
                    let path = if name.is_empty() { section } else { format!("{section}.{name}") };
                    let what = unknown::key(&entry.section, &entry.name);
                    self.faults.add(&origin, &path, what);
                }
            }
        }
    }

    fn environment(&mut self, env: &[(String, OsString)]) {
        for (name, value) in env.iter().filter(|(name, _)| name.starts_with(PREFIX)) {
            let origin = Origin::Env(name.clone());
            let index = KEYS.iter().position(|key| key.env() == *name);
            match (index, value.to_str()) {
                (Some(index), Some(text)) => {
                    self.set(index, &Value::Loose(text.to_owned()), &origin);
                }
                (Some(index), None) => {
                    self.faults.add(
                        &origin,
                        &KEYS[index].path(),
                        "is not valid UTF-8; set it again",
                    );
                }
                (None, _) => match unknown::variable(name) {
                    Ok(None) => {}
                    Ok(Some(what)) => {
                        self.warnings.push(Fault { origin, key: String::new(), what });
                    }
                    Err(what) => self.faults.add(&origin, "", what),
                },
            }
        }
    }

    fn flags(&mut self, sources: &Sources) {
        if sources.insecure {
            self.config.security.allow_plaintext = true;
            self.config.security.allow_anonymous = true;
            for name in ["allow_plaintext", "allow_anonymous"] {
                if let Some(index) = keys::find("security", name) {
                    self.origins.0[index] = Origin::Flag("--insecure".to_owned());
                }
            }
        }
        self.config.web.development = sources.development;
        self.config.web.open_development = sources.open_development;
        self.config.web.development_handler = sources.development_handler.clone();
        let token = sources.env.iter().find(|(name, _)| name == unknown::DEV_TOKEN_VARIABLE);
        self.config.web.development_token = token
            .filter(|(_, token)| sources.development && !token.is_empty())
            .map(|(_, token)| Secret::new(token.as_encoded_bytes().into()));
        for (index, text) in &sources.flags {
            let origin = Origin::Flag(format!("--{}", KEYS[*index].flag()));
            self.set(*index, &Value::Loose(text.clone()), &origin);
        }
        for text in &sources.dial {
            match dial_override(text) {
                Ok(pair) => self.config.cluster.dial.push(pair),
                Err(what) => self.faults.add(&Origin::Flag("--dial".to_owned()), "", what),
            }
        }
    }

    /// RUST_LOG applies if no other source sets the level.
    fn level_of_rust(&mut self, env: &[(String, OsString)]) {
        let Some(index) = keys::find("log", "level") else { return };
        let value =
            env.iter().find(|(name, _)| name == RUST_LOG).and_then(|(_, value)| value.to_str());
        match value {
            Some(level) if !level.is_empty() && *self.origins.get(index) == Origin::Default => {
                self.set(index, &Value::Loose(level.to_owned()), &Origin::Env(RUST_LOG.to_owned()));
            }
            _ => {}
        }
    }
}

pub(super) fn read_file(path: &Path) -> Result<String, String> {
    let failed =
        |error: std::io::Error| format!("can't be read: {}; check the path", reason(&error));
    let metadata = std::fs::metadata(path).map_err(failed)?;
    if !metadata.is_file() {
        return Err("is not a file; name a file".to_owned());
    }
    if FILE_LEN_MAX < metadata.len() {
        return Err(format!(
            "has {} bytes, which is too long for a configuration; check the path",
            metadata.len()
        ));
    }
    let mut bytes = Vec::new();
    let file = std::fs::File::open(path).map_err(failed)?;
    file.take(FILE_LEN_MAX).read_to_end(&mut bytes).map_err(failed)?;
    text::decode(&bytes)
}

fn dial_override(text: &str) -> Result<(NodeName, SocketAddr), String> {
    let wrong = || format!("{} must be NAME=IP:PORT, such as \"b=127.0.0.1:9001\"", quoted(text));
    let (name, address) = text.split_once('=').ok_or_else(wrong)?;
    let name = NodeName::parse(name).map_err(|_| wrong())?;
    Ok((name, address.parse().map_err(|_| wrong())?))
}

/// Makes an unknown key safe to show, because it is any text from the file.
fn shown_key(text: &str) -> String {
    let plain = |c: char| c.is_ascii_alphanumeric() || matches!(c, '_' | '-');
    if text.chars().all(plain) && text.len() <= 60 { text.to_owned() } else { quoted(text) }
}
