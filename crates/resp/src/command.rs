//! The commands of this front. `Verb::of` looks up a command's name once. Everything else uses the
//! verb and its row in `table`.

mod describe;
mod errors;
mod table;
mod unsupported;

pub(super) use describe::describe;
pub(super) use errors::{full_name, unknown, unknown_subcommand, wrong_number, wrong_subcommand};
pub(super) use unsupported::{Unsupported, advice, unsupported_script};

use super::frame::Command;
use table::COMMANDS;

/// A supported command. The variants have the order of `COMMANDS`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Verb {
    Asking,
    Auth,
    Client,
    Cluster,
    Command,
    Config,
    Dbsize,
    Debug,
    Discard,
    Echo,
    Eval,
    Evalsha,
    Exec,
    Flushall,
    Flushdb,
    Function,
    Hello,
    Info,
    Multi,
    Ping,
    Psubscribe,
    Publish,
    Pubsub,
    Punsubscribe,
    Quit,
    Readonly,
    Readwrite,
    Reset,
    Role,
    Script,
    Select,
    Sentinel,
    Spublish,
    Ssubscribe,
    Subscribe,
    Sunsubscribe,
    Time,
    Unsubscribe,
    Unwatch,
    Watch,
}

/// A command's row in the table.
#[derive(Debug)]
pub(super) struct Spec {
    pub(super) name: &'static str,
    pub(super) verb: Verb,
    /// Number of arguments including the name. A negative value is a minimum, as in Redis.
    arity: i8,
    /// Whether unauthenticated clients can use the command.
    pub(super) before_auth: bool,
    /// Whether RESP2 clients with subscriptions can use the command.
    pub(super) while_subscribed: bool,
    /// Empty if the command has no subcommands.
    pub(super) subcommands: &'static [Subcommand],
    // `COMMAND` reports these.
    flags: &'static [&'static str],
    group: &'static str,
    since: &'static str,
    summary: &'static str,
}

#[derive(Debug)]
pub(super) struct Subcommand {
    pub(super) name: &'static str,
    /// As `Spec::arity`, including both names.
    arity: i8,
}

/// All command names are at most this long.
const NAME_LEN_MAX: usize = 24;

impl Verb {
    /// Looks up a name, in upper or lower case. Returns `None` for an unsupported command.
    #[inline]
    pub(super) fn of(name: &[u8]) -> Option<Self> {
        // Busy clients send mostly publishes, so these need no search.
        if name.eq_ignore_ascii_case(b"publish") {
            return Some(Self::Publish);
        }
        if name.eq_ignore_ascii_case(b"spublish") {
            return Some(Self::Spublish);
        }
        Self::search(name)
    }

    fn search(name: &[u8]) -> Option<Self> {
        let mut buffer = [0; NAME_LEN_MAX];
        let name = lowered(name, &mut buffer)?;
        let at = COMMANDS.binary_search_by(|spec| spec.name.cmp(name)).ok()?;
        Some(COMMANDS[at].verb)
    }

    pub(super) fn spec(self) -> &'static Spec {
        &COMMANDS[self as usize]
    }
}

impl Spec {
    pub(super) fn takes(&self, command: Command<'_>) -> bool {
        takes(self.arity, command)
    }

    /// Returns the subcommand that the second argument names.
    pub(super) fn subcommand(&self, command: Command<'_>) -> Option<&'static Subcommand> {
        let mut buffer = [0; NAME_LEN_MAX];
        let name = lowered(command.get(1), &mut buffer)?;
        self.subcommands.iter().find(|one| one.name == name)
    }
}

impl Subcommand {
    pub(super) fn takes(&self, command: Command<'_>) -> bool {
        takes(self.arity, command)
    }
}

fn takes(arity: i8, command: Command<'_>) -> bool {
    let len = command.len();
    let wanted = usize::from(arity.unsigned_abs());
    if arity < 0 { len >= wanted } else { len == wanted }
}

/// Returns the name in lower case, or `None` if it is too long for a known command.
fn lowered<'b>(name: &[u8], buffer: &'b mut [u8; NAME_LEN_MAX]) -> Option<&'b str> {
    let lowered = buffer.get_mut(..name.len())?;
    lowered.copy_from_slice(name);
    lowered.make_ascii_lowercase();
    std::str::from_utf8(lowered).ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn command_names_lead_to_their_rows() {
        for (row, spec) in COMMANDS.iter().enumerate() {
            assert_eq!(spec.verb as usize, row, "the row of {}", spec.name);
            assert_eq!(spec.verb.spec().name, spec.name);
            let upper_case = spec.name.to_ascii_uppercase();
            for name in [spec.name, &upper_case] {
                assert_eq!(Verb::of(name.as_bytes()), Some(spec.verb), "{name}");
            }
        }
        for name in ["", "publis", "publishe", "sentinels", "get", &"a".repeat(100)] {
            assert_eq!(Verb::of(name.as_bytes()), None, "{name:?}");
        }
    }
}
