//! Ranges and reload rules of the settings, for the pages in `docs/reference`.

use super::Config;
use super::keys::Key;
use super::value::Value;

impl Key {
    /// The range of a number, size or time, such as `1B to 6MiB`.
    pub fn range(&self) -> Option<String> {
        // The error for a value that is too large contains the range.
        let too_large: &[&str] = match self.shape {
            "N" | "SIZE" => &["9999999999999999999"],
            "TIME" => &["9999years"],
            "SIZE [TIME]" => &["9999999999999999999", "1MiB 9999years"],
            _ => return None,
        };
        let mut config = Config::defaults(Config::fallback_name());
        let mut range = |value: &&str| {
            let value = Value::Loose((*value).to_owned());
            let error = (self.set)(&mut config, &value).expect_err("the value is too large");
            let (_, range) = error.rsplit_once("must be ").expect("the error has the range");
            range.to_owned()
        };
        Some(too_large.iter().map(&mut range).collect::<Vec<_>>().join(", "))
    }

    /// Whether SIGHUP applies a new value, or the part of it that SIGHUP applies.
    pub fn reload(&self) -> &'static str {
        match (self.section, self.name) {
            ("cluster", "expect_file" | "secret_file")
            | ("security", "app_file" | "access_file") => "content",
            ("limits", "mailbox") => "new connections",
            ("limits", "handshake" | "idle" | "link_window") => "partly",
            _ if self.live => "yes",
            _ => "no",
        }
    }
}
