//! The rights of a key or a token, as options of the commands that create them.

use clap::Args;
use waxwing_rights::raw::RawRights;
use waxwing_rights::typos;

use super::Globals;
use super::output::print_notice;

#[derive(Debug, Args)]
pub(super) struct RightsArgs {
    /// Allow publishing to these topics, such as '*' or 'room:*'.
    #[arg(long, value_name = "PATTERN", num_args = 1..)]
    publish: Vec<String>,
    /// Allow subscribing to these topics, and to patterns within them.
    #[arg(long, value_name = "PATTERN", num_args = 1..)]
    subscribe: Vec<String>,
    /// Allow seeing who is present in these topics, and being present.
    #[arg(long, value_name = "PATTERN", num_args = 1..)]
    presence: Vec<String>,
    /// Allow holding and listing leases with these names.
    #[arg(long, value_name = "PATTERN", num_args = 1..)]
    lease: Vec<String>,
    /// Allow the other rights in these topics without a call to their handler. A key can then also
    /// use their state and jobs, and remove users; a token can't.
    #[arg(long, value_name = "PATTERN", num_args = 1..)]
    pub(super) serve: Vec<String>,
    /// Deny publishing to these topics, even if --publish allows it.
    #[arg(long, value_name = "PATTERN", num_args = 1..)]
    deny_publish: Vec<String>,
    /// Deny subscribing to these topics by name or pattern, and watching their presences.
    #[arg(long, value_name = "PATTERN", num_args = 1..)]
    deny_subscribe: Vec<String>,
    /// Deny seeing who is present in these topics, and being present.
    #[arg(long, value_name = "PATTERN", num_args = 1..)]
    deny_presence: Vec<String>,
    /// Deny holding and listing leases with these names.
    #[arg(long, value_name = "PATTERN", num_args = 1..)]
    deny_lease: Vec<String>,
}

impl RightsArgs {
    /// Whether no right for topics or leases is given, apart from `serve`.
    pub(super) const fn is_empty(&self) -> bool {
        self.publish.is_empty()
            && self.subscribe.is_empty()
            && self.presence.is_empty()
            && self.lease.is_empty()
    }

    /// Warns about patterns such as `a:*,b:*`.
    pub(super) fn to_raw(&self, globals: &Globals) -> RawRights {
        let rights = RawRights {
            publish: self.publish.clone(),
            subscribe: self.subscribe.clone(),
            presence: self.presence.clone(),
            lease: self.lease.clone(),
            serve: self.serve.clone(),
            deny_publish: self.deny_publish.clone(),
            deny_subscribe: self.deny_subscribe.clone(),
            deny_presence: self.deny_presence.clone(),
            deny_lease: self.deny_lease.clone(),
            ..RawRights::default()
        };
        for typo in rights.patterns().filter_map(typos::in_pattern) {
            print_notice(globals, &format!("warning: {}", typo.message));
        }
        rights
    }
}
