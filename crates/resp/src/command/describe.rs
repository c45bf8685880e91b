//! Replies to the command `COMMAND`, from the table.

use super::table::COMMANDS;
use super::{Spec, Verb};
use crate::frame::Command;
use crate::print::Printer;

/// Replies to `COMMAND` and its subcommands.
pub(crate) fn describe(printer: &mut Printer<'_>, subcommand: &str, command: Command<'_>) {
    match subcommand {
        "" => {
            printer.array(COMMANDS.len());
            COMMANDS.iter().for_each(|spec| command_info(printer, spec));
        }
        "count" => printer.integer(COMMANDS.len() as u64),
        "info" if command.len() == 2 => describe(printer, "", command),
        "info" => {
            printer.array(command.len() - 2);
            for name in command.from(2) {
                match Verb::of(name) {
                    Some(verb) => command_info(printer, verb.spec()),
                    None => printer.null(),
                }
            }
        }
        "list" if command.len() == 2 => {
            printer.array(COMMANDS.len());
            COMMANDS.iter().for_each(|spec| printer.bulk(spec.name.as_bytes()));
        }
        "list" => printer.error("ERR syntax error"),
        "docs" => {
            let specs: Vec<&Spec> = if command.len() == 2 {
                COMMANDS.iter().collect()
            } else {
                command.from(2).filter_map(Verb::of).map(Verb::spec).collect()
            };
            printer.map(specs.len());
            for spec in specs {
                printer.bulk(spec.name.as_bytes());
                printer.map(3);
                for (key, value) in
                    [("summary", spec.summary), ("since", spec.since), ("group", spec.group)]
                {
                    printer.bulk(key.as_bytes());
                    printer.bulk(value.as_bytes());
                }
            }
        }
        _ => printer.help(&[
            "COMMAND [<subcommand> [<arg> [value] [opt] ...]]. Subcommands are:",
            "COUNT",
            "DOCS [<command-name> ...]",
            "INFO [<command-name> ...]",
            "LIST",
            "HELP",
        ]),
    }
}

fn command_info(printer: &mut Printer<'_>, spec: &Spec) {
    printer.array(10);
    printer.bulk(spec.name.as_bytes());
    arity(printer, spec.arity);
    flags(printer, spec);
    // Positions of the first and last key, and the step. No command has keys.
    (0..3).for_each(|_| printer.integer(0));
    printer.set(1);
    printer.bulk(format!("@{}", spec.group).as_bytes());
    printer.array(0);
    printer.array(0);
    printer.array(spec.subcommands.len());
    for subcommand in spec.subcommands {
        printer.array(10);
        printer.bulk(format!("{}|{}", spec.name, subcommand.name).as_bytes());
        arity(printer, subcommand.arity);
        flags(printer, spec);
        (0..3).for_each(|_| printer.integer(0));
        printer.set(1);
        printer.bulk(format!("@{}", spec.group).as_bytes());
        (0..3).for_each(|_| printer.array(0));
    }
}

fn flags(printer: &mut Printer<'_>, spec: &Spec) {
    printer.set(spec.flags.len());
    for flag in spec.flags {
        printer.simple(flag);
    }
}

fn arity(printer: &mut Printer<'_>, arity: i8) {
    if arity < 0 {
        printer.out.push(b':');
        printer.out.extend_from_slice(arity.to_string().as_bytes());
        printer.out.extend_from_slice(b"\r\n");
    } else {
        printer.integer(arity.unsigned_abs().into());
    }
}
