//! Rights as keys and signed tokens list them.

use serde::{Deserialize, Serialize};
use waxwing_base::types::topic::TOPIC_LEN_CEILING;

use super::rules::{Right, Rules};

/// Largest number of patterns of one key. Each request is compared with all of them.
pub(super) const GLOBS_MAX: usize = 256;

/// Rights in the order in which they are written. If a file is cut off at the end of a line, it
/// loses permissions before it loses denials.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct RawRights {
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub deny_publish: Vec<String>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub deny_subscribe: Vec<String>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub deny_presence: Vec<String>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub deny_lease: Vec<String>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub publish: Vec<String>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub subscribe: Vec<String>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub presence: Vec<String>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub lease: Vec<String>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub serve: Vec<String>,
    #[serde(default, skip_serializing_if = "is_false")]
    pub observe: bool,
    #[serde(default, skip_serializing_if = "is_false")]
    pub admin: bool,
}

/// Moves the rights of a value to another type that has the same fields, for example
/// `convert_rights!(raw => Rights {})`. The braces hold the type's other fields.
#[macro_export]
macro_rules! convert_rights {
    ($from:ident => $($to:ident)::+ { $($other:tt)* }) => {
        $($to)::+ {
            publish: $from.publish,
            subscribe: $from.subscribe,
            presence: $from.presence,
            lease: $from.lease,
            serve: $from.serve,
            deny_publish: $from.deny_publish,
            deny_subscribe: $from.deny_subscribe,
            deny_presence: $from.deny_presence,
            deny_lease: $from.deny_lease,
            observe: $from.observe,
            admin: $from.admin,
            $($other)*
        }
    };
}

#[allow(clippy::trivially_copy_pass_by_ref, reason = "serde passes a reference")]
const fn is_false(value: &bool) -> bool {
    !*value
}

impl RawRights {
    /// Names of the denials in files and tokens.
    pub const DENIALS: [&str; 4] =
        ["deny_publish", "deny_subscribe", "deny_presence", "deny_lease"];

    /// These rights without their permissions.
    pub(crate) fn denials(&self) -> Self {
        Self {
            deny_publish: self.deny_publish.clone(),
            deny_subscribe: self.deny_subscribe.clone(),
            deny_presence: self.deny_presence.clone(),
            deny_lease: self.deny_lease.clone(),
            ..Self::default()
        }
    }

    /// All patterns.
    pub fn patterns(&self) -> impl Iterator<Item = &str> {
        let all = [
            &self.deny_publish,
            &self.deny_subscribe,
            &self.deny_presence,
            &self.deny_lease,
            &self.publish,
            &self.subscribe,
            &self.presence,
            &self.lease,
            &self.serve,
        ];
        all.into_iter().flatten().map(String::as_str)
    }

    pub fn rules(&self) -> Result<Rules, String> {
        let mut rules = Rules::default();
        let globs = [
            (&self.publish, Right::Publish, true),
            (&self.subscribe, Right::Subscribe, true),
            (&self.presence, Right::Presence, true),
            (&self.lease, Right::Lease, true),
            (&self.serve, Right::Serve, true),
            (&self.deny_publish, Right::Publish, false),
            (&self.deny_subscribe, Right::Subscribe, false),
            (&self.deny_presence, Right::Presence, false),
            (&self.deny_lease, Right::Lease, false),
        ];
        if globs.iter().map(|(globs, ..)| globs.len()).sum::<usize>() > GLOBS_MAX {
            return Err(format!("has more than {GLOBS_MAX} patterns; use broader ones"));
        }
        for (globs, right, allows) in globs {
            for glob in globs {
                if glob.is_empty() || glob.len() > TOPIC_LEN_CEILING {
                    return Err(
                        "a pattern is empty or too long; \"*\" matches everything".to_owned()
                    );
                }
                if allows {
                    rules.allow(right, glob.as_bytes());
                } else {
                    rules.deny(right, glob.as_bytes());
                }
            }
        }
        for (granted, right) in [(self.observe, Right::Observe), (self.admin, Right::Admin)] {
            if granted {
                rules.allow(right, b"*");
            }
        }
        Ok(rules)
    }
}

#[cfg(test)]
mod tests {
    use super::RawRights;

    #[test]
    fn denials_are_written_before_permissions() {
        let all = || vec!["*".to_owned()];
        let rights = RawRights {
            publish: all(),
            subscribe: all(),
            presence: all(),
            lease: all(),
            serve: all(),
            deny_publish: all(),
            deny_subscribe: all(),
            deny_presence: all(),
            deny_lease: all(),
            ..RawRights::default()
        };
        let text = toml::to_string(&rights).unwrap();
        let denies: Vec<bool> = text.lines().map(|line| line.starts_with("deny_")).collect();
        assert_eq!(denies, [true, true, true, true, false, false, false, false, false], "{text}");
    }
}
