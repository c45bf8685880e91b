//! The help of the program, with its commands in groups, and the help of one command.
//!
//! Invariant: each command is in one group. Scripts that read the help find the groups by the first
//! word of their headings.

use std::ffi::OsString;

use clap::{Arg, Command, CommandFactory as _};

use super::Cli;

const GROUPS: [(&str, &str); 7] = [
    ("Commands for your first day", "new init dev publish subscribe"),
    ("Commands for topics", "request serve presence history topics handler lease"),
    ("Commands for jobs and state", "database job queue cron state"),
    ("Commands for access", "app token disconnect key namespace certs"),
    ("Commands to find faults", "status why top usage members sessions log-level bench"),
    ("Commands to run nodes", "start drain rebalance leave join health wait control"),
    ("Commands for settings", "config check-config reload completions"),
];

pub(super) const GLOBALS: &str = "Options of every command";

/// The settings that `start --help` shows, besides those of the section `listen`.
const COMMON_SETTINGS: [&str; 7] =
    ["name", "data-dir", "platform", "join", "expect", "secret-file", "app-file"];

/// The command line with this help. clap has headings only for options.
pub(super) fn command() -> Command {
    let command = Cli::command();
    let header = command.get_styles().get_header();
    let mut template = "{about-with-newline}\n{usage-heading} {usage}\n\n".to_owned();
    for (heading, names) in GROUPS {
        // Only the names and the summaries are copied, because each run of the program does this.
        let found = names.split(' ').filter_map(|name| command.find_subcommand(name));
        let summaries = found.map(|it| {
            let name = format!("{:12}", it.get_name());
            Command::new(name)
                .visible_aliases(it.get_visible_aliases().map(str::to_owned))
                .about(it.get_about().cloned().unwrap_or_default())
        });
        let group = Command::new("group").subcommands(summaries).disable_help_subcommand(true);
        let list = group.max_term_width(100).help_template("{subcommands}").render_help();
        template += &format!("{header}{heading}:{header:#}\n{}\n", list.ansi());
    }
    template += &format!("{header}{GLOBALS}:{header:#}\n{{options}}{{after-help}}");
    command.help_template(template)
}

/// The answer to `-h` and `--help`, with only the command's own options. `waxwing help COMMAND`
/// shows all of them. `None` if the arguments have neither flag.
pub(super) fn own_options(args: &[OsString]) -> Option<clap::Error> {
    args.iter().find(|arg| *arg == "-h" || *arg == "--help")?;
    let mut command = command();
    // This copies the options of every command into the subcommands.
    command.build();
    command.mut_subcommands(|it| shorten(it, "waxwing help")).try_get_matches_from(args).err()
}

fn shorten(command: Command, parent: &str) -> Command {
    let complete = format!("{parent} {}", command.get_name());
    let is_setting = |arg: &Arg| arg.get_help_heading().is_some_and(|it| it.starts_with('['));
    let is_start = command.get_name() == "start";
    let is_common = |flag: &str| flag.starts_with("listen-") || COMMON_SETTINGS.contains(&flag);
    let others = if command.get_arguments().any(is_setting) {
        "all settings"
    } else {
        "the options of every command, such as --node and -o json"
    };
    let before = command.get_after_help().map(|it| format!("{it}\n\n")).unwrap_or_default();
    // An option stays if the command's own texts name it.
    let own_texts = format!("{} {before}", command.get_long_about().cloned().unwrap_or_default());
    command
        .mut_args(|arg| {
            let flag = arg.get_long().unwrap_or_default();
            let is_named = own_texts.contains(&format!("--{flag} "));
            let is_other = arg.get_help_heading() == Some(GLOBALS) && !is_named;
            let is_hidden = is_other || is_setting(&arg) && !(is_start && is_common(flag));
            if is_hidden { arg.hide(true) } else { arg }
        })
        .after_help(format!("{before}`{complete}` also shows {others}."))
        .mut_subcommands(|it| shorten(it, &complete))
}

#[cfg(test)]
mod tests {
    use super::command;

    #[test]
    fn help_lists_each_command_once() {
        let help = command().render_help().to_string();
        for name in command().get_subcommands().map(clap::Command::get_name) {
            assert_eq!(help.matches(&format!("\n  {name} ")).count(), 1, "{name}");
        }
    }
}
