//! Error messages for unknown keys and variables, with the closest known name.

use super::keys::KEYS;
use super::value::{InvalidValue, quoted};

/// Variables of `waxwing start` that are not settings.
pub const START_VARIABLES: [&str; 4] =
    ["WAXWING_CONFIG", "WAXWING_THREADS", SECRET_VARIABLE, REDIS_PASSWORD_VARIABLE];

/// Other variables with the prefix `WAXWING_`, which a node ignores.
const OTHER_VARIABLES: [&str; 20] = [
    "WAXWING_APP",
    "WAXWING_NODE",
    "WAXWING_KEY",
    "WAXWING_TLS_CA",
    "WAXWING_CLIENT_CERT",
    "WAXWING_CLIENT_KEY",
    // Used by the clients for Python and TypeScript.
    "WAXWING_URL",
    "WAXWING_NODES",
    "WAXWING_CA",
    "WAXWING_KEY_FILE",
    // Makes `waxwing start` run a cluster for tests instead of a node.
    "WAXWING_DEV",
    // Used by `waxwing dev`.
    "WAXWING_DEV_SECRET",
    DEV_TOKEN_VARIABLE,
    // Set by `waxwing lease` for its command.
    "WAXWING_LEASE_NAME",
    "WAXWING_LEASE_NAMESPACE",
    "WAXWING_LEASE_OWNER",
    "WAXWING_LEASE_TOKEN",
    // Written by `waxwing new` for the script of a starter.
    "WAXWING_CLIENT",
    // Used by the tests to find the program and to store measurements.
    "WAXWING_BIN",
    "WAXWING_FIGURES",
];

/// A variable that differs from a setting by at most this many characters is a misspelled setting.
const TYPOS_MAX: usize = 2;

/// The token that `waxwing dev` passes to its nodes.
pub const DEV_TOKEN_VARIABLE: &str = "WAXWING_DEV_TOKEN";
pub const SECRET_VARIABLE: &str = "WAXWING_CLUSTER_SECRET";
pub(super) const REDIS_PASSWORD_VARIABLE: &str = "WAXWING_REDIS_PASSWORD";

/// The error for an unknown key in a file.
pub(super) fn key(section: &str, name: &str) -> String {
    let sections = KEYS.iter().map(|key| key.section);
    if name.is_empty() {
        return match closest(section, sections.chain(KEYS.iter().map(|key| key.name))) {
            Some(meant) if KEYS.iter().any(|key| key.section == meant) => {
                format!("is not a section; did you mean [{meant}]?")
            }
            Some(meant) => format!("is outside any section; did you mean {}?", paths_of(meant)),
            None => "is outside any section; remove it".to_owned(),
        };
    }
    if sections.clone().any(|known| known == section) {
        let siblings = KEYS.iter().filter(|key| key.section == section).map(|key| key.name);
        return match closest(name, siblings.clone()) {
            Some(meant) => format!("is unknown; did you mean {section}.{meant}?"),
            None if KEYS.iter().any(|key| key.name == name) => {
                format!("is unknown; did you mean {}?", paths_of(name))
            }
            None => {
                format!("is unknown; [{section}] has {}", siblings.collect::<Vec<_>>().join(", "))
            }
        };
    }
    match closest(section, sections) {
        Some(meant) => format!("is unknown; did you mean [{meant}]?"),
        None if KEYS.iter().any(|key| key.name == name) => {
            format!("is unknown; did you mean {}?", paths_of(name))
        }
        None => format!("is unknown: there is no section {}; remove it", quoted(section)),
    }
}

/// Checks a variable that is not a setting. Returns an error if it is probably a misspelled setting.
/// Returns a warning if it may belong to another program.
pub(super) fn variable(name: &str) -> Result<Option<String>, InvalidValue> {
    if START_VARIABLES.contains(&name) || OTHER_VARIABLES.contains(&name) || is_service_link(name) {
        return Ok(None);
    }
    let settings: Vec<String> = KEYS.iter().map(super::keys::Key::env).collect();
    let known = || settings.iter().map(String::as_str).chain(START_VARIABLES);
    let typos = |known: &&str| strsim::damerau_levenshtein(name, known);
    if let Some(meant) = known().min_by_key(typos).filter(|known| typos(known) <= TYPOS_MAX) {
        return Err(format!("is unknown; did you mean {meant}?"));
    }
    Ok(Some(match closest(short(name), known().chain(OTHER_VARIABLES).map(short)) {
        Some(meant) => format!("is unknown and has no effect; did you mean {PREFIX}{meant}?"),
        None => "is unknown and has no effect".to_owned(),
    }))
}

pub(super) const PREFIX: &str = "WAXWING_";

fn short(variable: &str) -> &str {
    variable.strip_prefix(PREFIX).unwrap_or(variable)
}

/// Kubernetes sets variables such as WAXWING_SERVICE_HOST and WAXWING_PORT_7400_TCP_ADDR for a
/// service called waxwing.
fn is_service_link(name: &str) -> bool {
    name.ends_with("_SERVICE_HOST")
        || name.contains("_SERVICE_PORT")
        || name.ends_with("_PORT")
        || ["_TCP", "_UDP", "_SCTP"].iter().any(|protocol| {
            name.split_once("_PORT_").is_some_and(|(_, rest)| rest.contains(protocol))
        })
}

/// `limits.mailbox`, or several paths if more than one section has a key of this name.
fn paths_of(name: &str) -> String {
    let paths: Vec<String> =
        KEYS.iter().filter(|key| key.name == name).map(super::keys::Key::path).collect();
    paths.join(" or ")
}

pub fn closest<'a>(wanted: &str, known: impl Iterator<Item = &'a str>) -> Option<&'a str> {
    const SIMILARITY_MIN: f64 = 0.6;
    let wanted = wanted.to_ascii_lowercase();
    known
        .map(|name| {
            let similarity =
                strsim::normalized_damerau_levenshtein(&wanted, &name.to_ascii_lowercase());
            (similarity, name)
        })
        .filter(|(similarity, _)| SIMILARITY_MIN <= *similarity)
        .max_by(|a, b| a.0.total_cmp(&b.0))
        .map(|(_, name)| name)
}
