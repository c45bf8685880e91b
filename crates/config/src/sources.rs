//! What a configuration is loaded from: a file, the environment and flags.

use std::ffi::OsString;
use std::path::PathBuf;

pub(super) const RUST_LOG: &str = "RUST_LOG";

/// The sources of the settings, kept so that a reload can read them again.
#[derive(Clone, Default)]
pub struct Sources {
    pub file: Option<PathBuf>,
    /// The settings `WAXWING_*` and `RUST_LOG`, and the variables for the application's file.
    pub env: Vec<(String, OsString)>,
    /// Index into `KEYS` and the value.
    pub flags: Vec<(usize, String)>,
    /// `--insecure` allows both plaintext and anonymous clients.
    pub insecure: bool,
    /// `NAME=ADDR`
    pub dial: Vec<String>,
    /// Whether the port for browsers accepts tokens that are signed with the development secret.
    pub development: bool,
    /// Whether other hosts may use such tokens.
    pub open_development: bool,
    /// With `development`, the address of the handler of all topics.
    pub development_handler: Option<String>,
}

impl std::fmt::Debug for Sources {
    // The environment may hold a secret.
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Sources").field("file", &self.file).finish_non_exhaustive()
    }
}

impl Sources {
    /// The variables of this process.
    pub fn from_env() -> Self {
        let env = std::env::vars_os()
            .filter_map(|(name, value)| Some((name.into_string().ok()?, value)))
            .collect();
        Self { env, ..Self::default() }
    }
}
