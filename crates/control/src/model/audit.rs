//! Finds the namespace that a line of the audit log is about. The stored line has only its text.
//!
//! Invariant: no user's name, topic or pattern in a line gives that line to another namespace.

use super::bounds::NOTE_LEN_MAX;
use super::records::AuditLine;

/// The beginnings of the lines whose last word is their namespace.
const ENDING_WITH_NAMESPACE: [&str; 7] = [
    "created the key ",
    "revoked the key ",
    "created the namespace ",
    "changed the namespace ",
    "set the rule for ",
    "removed the rule for ",
    "disconnected the user ",
];

impl AuditLine {
    /// The namespace or template of the change. Empty for a change of the group, and if the text
    /// is truncated or ambiguous.
    pub fn namespace(&self) -> &str {
        namespace_in(&self.what).unwrap_or_default()
    }
}

fn namespace_in(what: &str) -> Option<&str> {
    if what.chars().count() >= NOTE_LEN_MAX {
        return None;
    }
    if ENDING_WITH_NAMESPACE.iter().any(|start| what.starts_with(start)) {
        return what.rsplit(' ').next();
    }
    if let Some(rest) = what.strip_prefix("deleted the namespace ") {
        return rest.split(',').next();
    }
    let words: Vec<&str> = what.strip_prefix("removed the user ")?.split(' ').collect();
    let mut found = words.windows(3).filter(|words| words[0] == "of" && words[2] == "from");
    found.next().filter(|_| found.next().is_none()).map(|words| words[1])
}

#[cfg(test)]
mod tests {
    use super::{NOTE_LEN_MAX, namespace_in};

    #[test]
    fn line_has_only_its_own_namespace() {
        let truncated =
            format!("{:>1$}", " of shop", NOTE_LEN_MAX - "disconnected the user ".len());
        for (what, expected) in [
            ("created the key k1 of acme", Some("acme")),
            ("deleted the namespace acme, its 2 keys and 0 leases", Some("acme")),
            ("set the rule for a in shop in acme", Some("acme")),
            ("disconnected the user ann of shop of acme", Some("acme")),
            ("removed the user ann of acme from board of shop", Some("acme")),
            ("removed the user ann of shop from x of acme from board", None),
            (&format!("disconnected the user {truncated}"), None),
            ("founded the group 12", None),
        ] {
            assert_eq!(namespace_in(what), expected, "{what}");
        }
    }
}
