//! The errors of Redis for invalid commands.

use super::{Spec, Subcommand, Unsupported, Verb};
use crate::frame::Command;

/// Errors quote at most this much of a client's arguments, as in Redis.
const QUOTED_LEN_MAX: usize = 128;

/// Returns a command's name as errors quote it, for example `client|id`.
pub(crate) fn full_name(spec: &Spec, subcommand: Option<&Subcommand>) -> String {
    match subcommand {
        Some(subcommand) => format!("{}|{}", spec.name, subcommand.name),
        None => spec.name.to_owned(),
    }
}

pub(crate) fn unknown(command: Command<'_>) -> String {
    let mut quoted = String::new();
    for argument in command.from(1) {
        if quoted.len() >= QUOTED_LEN_MAX {
            break;
        }
        quoted.push_str(&format!("'{}' ", cut(argument, QUOTED_LEN_MAX - quoted.len())));
    }
    let name = cut(command.get(0), QUOTED_LEN_MAX);
    format!("ERR unknown command '{name}', with args beginning with: {quoted}")
}

pub(crate) fn unknown_subcommand(spec: &Spec, command: Command<'_>) -> String {
    if spec.verb == Verb::Function {
        return Unsupported::scripting(spec.name).error(command);
    }
    let container = spec.name.to_ascii_uppercase();
    format!(
        "ERR unknown subcommand '{}'. Try {container} HELP.",
        cut(command.get(1), QUOTED_LEN_MAX)
    )
}

/// The error of Redis for a wrong number of optional arguments, which `arity` does not cover.
pub(crate) fn wrong_subcommand(container: &str, command: Command<'_>) -> String {
    let name = cut(command.get(1), QUOTED_LEN_MAX);
    format!(
        "ERR unknown subcommand or wrong number of arguments for '{name}'. Try {container} HELP."
    )
}

pub(crate) fn wrong_number(full_name: &str) -> String {
    format!("ERR wrong number of arguments for '{full_name}' command")
}

fn cut(bytes: &[u8], len_max: usize) -> String {
    String::from_utf8_lossy(&bytes[..bytes.len().min(len_max)]).into_owned()
}
