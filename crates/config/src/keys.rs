//! Metadata of all settings. The file, the environment, the flags of `start`, the default file and
//! the pages in `docs/reference` use the same entries, so they cannot differ.

use std::fmt::Write as _;

use toml::Value as Toml;

use super::Config;
use super::table::{ADDRESSES, BOOL, NETWORKS, ORIGINS};
use super::value::{InvalidValue, Value};

pub use super::table::KEYS;

/// One setting.
#[derive(Debug, Clone, Copy)]
pub struct Key {
    pub section: &'static str,
    pub name: &'static str,
    /// Placeholder for the value in a help text.
    pub shape: &'static str,
    /// Meaning of the setting, in a sentence.
    pub about: &'static str,
    /// What happens at the limit. Empty if the setting is not a limit.
    pub at_limit: &'static str,
    /// Whether a reload applies a new value. All other settings need a restart.
    pub live: bool,
    /// Whether the node detects a value that is not set. The default file leaves it empty.
    pub(super) detected: bool,
    flag: &'static str,
    pub(super) set: fn(&mut Config, &Value) -> Result<(), InvalidValue>,
    pub(super) get: fn(&Config) -> Toml,
}

impl Key {
    pub(super) const fn new(
        section: &'static str,
        name: &'static str,
        shape: &'static str,
        about: &'static str,
        set: fn(&mut Config, &Value) -> Result<(), InvalidValue>,
        get: fn(&Config) -> Toml,
    ) -> Self {
        Self {
            section,
            name,
            shape,
            about,
            at_limit: "",
            live: false,
            detected: false,
            flag: "",
            set,
            get,
        }
    }

    pub(super) const fn limit(
        name: &'static str,
        shape: &'static str,
        about: &'static str,
        at_limit: &'static str,
        set: fn(&mut Config, &Value) -> Result<(), InvalidValue>,
        get: fn(&Config) -> Toml,
    ) -> Self {
        let key = Self::new("limits", name, shape, about, set, get);
        Self { at_limit, live: true, ..key }
    }

    pub(super) const fn flag_named(self, flag: &'static str) -> Self {
        Self { flag, ..self }
    }

    pub(super) const fn detected(self) -> Self {
        Self { detected: true, ..self }
    }

    pub(super) const fn live(self) -> Self {
        Self { live: true, ..self }
    }

    pub(super) const fn needs_restart(self) -> Self {
        Self { live: false, ..self }
    }

    /// `section.name`
    pub fn path(&self) -> String {
        format!("{}.{}", self.section, self.name)
    }

    /// `WAXWING_SECTION_NAME`
    pub fn env(&self) -> String {
        format!("WAXWING_{}_{}", self.section, self.name).to_ascii_uppercase()
    }

    /// Name of the flag without dashes: a short one if the key has it, or else `section-name`.
    pub fn flag(&self) -> String {
        if self.flag.is_empty() {
            format!("{}-{}", self.section, self.name).replace('_', "-")
        } else {
            self.flag.to_owned()
        }
    }

    /// The meaning, and what happens at the limit.
    pub fn meaning(&self) -> String {
        let at_limit = if self.at_limit.is_empty() { "" } else { " At the limit: " };
        format!("{}{at_limit}{}", self.about, self.at_limit)
    }

    /// The value as in a configuration file.
    pub fn value(&self, config: &Config) -> Toml {
        (self.get)(config)
    }

    /// Whether the node detects a value that is not set.
    pub fn is_found_out(&self) -> bool {
        self.detected
    }

    pub fn is_switch(&self) -> bool {
        self.shape == BOOL
    }

    pub fn is_list(&self) -> bool {
        [ADDRESSES, NETWORKS, ORIGINS].contains(&self.shape)
    }
}

/// Index of `section.name` in `KEYS`.
pub(super) fn find(section: &str, name: &str) -> Option<usize> {
    KEYS.iter().position(|key| key.section == section && key.name == name)
}

/// Settings that a reload has changed, one line each.
pub fn changed(before: &Config, after: &Config) -> Vec<String> {
    let values =
        KEYS.iter().filter(|key| key.live).map(|key| (key, (key.get)(before), (key.get)(after)));
    values
        .filter(|(_, before, after)| before != after)
        .map(|(key, before, after)| format!("{} = {after}, before {before}", key.path()))
        .collect()
}

/// The commented file that `waxwing config default` prints. It sets every value to its default.
pub fn default_file(defaults: &Config) -> String {
    let mut out = String::from(
        "# All settings of Waxwing with their defaults. The environment (WAXWING_SECTION_KEY) overrides\n\
         # this file, and a flag of `waxwing start` overrides both. SIGHUP reloads [limits],\n\
         # presence.linger, log.level, certificates and the secrets.\n",
    );
    let mut section = "";
    for key in KEYS {
        if key.section != section {
            section = key.section;
            let _ = write!(out, "\n[{section}]\n");
        }
        let value = if key.detected { Toml::String(String::new()) } else { (key.get)(defaults) };
        let _ = writeln!(out, "# {}\n{} = {value}", key.meaning(), key.name);
    }
    out
}
