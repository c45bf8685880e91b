//! Maps each command to its reply, or to the `Action` that the node has to take.

use super::{Action, Kind, SYNTAX, ServerContext, Session, number};
use crate::command::{self, Verb};
use crate::frame::Command;
use crate::{cluster, sentinel, server_info};

/// Health checks fail at this prefix, and clients try again.
const LOADING: &str =
    "LOADING this node has not joined its cluster yet; try again, or see waxwing status";

impl Session {
    /// Executes a valid command. `subcommand` is empty if there is none.
    pub(super) fn execute(
        &mut self,
        verb: Verb,
        subcommand: &str,
        command: Command<'_>,
        context: &dyn ServerContext,
        out: &mut Vec<u8>,
    ) -> Action {
        match verb {
            Verb::Subscribe => return Action::Subscribe(Kind::Channel),
            Verb::Psubscribe => return Action::Subscribe(Kind::Pattern),
            Verb::Ssubscribe => return Action::Subscribe(Kind::Sharded),
            Verb::Unsubscribe => return Action::Unsubscribe(Kind::Channel),
            Verb::Punsubscribe => return Action::Unsubscribe(Kind::Pattern),
            Verb::Sunsubscribe => return Action::Unsubscribe(Kind::Sharded),
            Verb::Publish => return Action::Publish { sharded: false },
            Verb::Spublish => return Action::Publish { sharded: true },
            Verb::Reset => return Action::Reset,
            Verb::Auth => return self.auth(command, context, out),
            Verb::Hello => return self.hello(command, context, out),
            Verb::Client => return self.client(subcommand, command, context, out),
            Verb::Pubsub => return self.pubsub(subcommand, out),
            Verb::Multi | Verb::Exec | Verb::Discard | Verb::Watch | Verb::Unwatch => {
                return self.transaction(verb, out);
            }
            Verb::Eval | Verb::Evalsha => match self.script_call(verb, command, context) {
                Ok(call) => return Action::Script(call),
                Err(error) => self.reply_error(out, &error),
            },
            Verb::Script => self.script(subcommand, command, context, out),
            Verb::Quit => {
                self.reply_ok(out);
                return Action::Quit;
            }
            Verb::Ping if command.len() > 2 => {
                self.reply_error(out, &command::wrong_number("ping"));
            }
            Verb::Ping if self.is_in_subscribed_mode() => self.reply(out, |printer| {
                printer.array(2);
                printer.bulk(b"pong");
                printer.bulk(command.get(1));
            }),
            Verb::Ping if context.is_loading() => self.reply_error(out, LOADING),
            Verb::Ping if command.len() == 1 => self.reply(out, |printer| printer.simple("PONG")),
            Verb::Ping | Verb::Echo => self.reply(out, |printer| printer.bulk(command.get(1))),
            Verb::Select => match number(command.get(1)) {
                Some(db @ 0..=15) => {
                    self.attributes.db = u8::try_from(db).unwrap_or(0);
                    self.reply_ok(out);
                }
                Some(_) => self.reply_error(out, "ERR DB index is out of range"),
                None => {
                    self.reply_error(out, "ERR value is not an integer or out of range");
                }
            },
            Verb::Readonly | Verb::Readwrite | Verb::Asking | Verb::Function => self.reply_ok(out),
            Verb::Role => self.reply(out, |printer| {
                printer.array(3);
                printer.bulk(b"master");
                // The offset of the replication, and the replicas.
                printer.integer(0);
                printer.array(0);
            }),
            // The node stores no keys, so there is nothing to count or to delete.
            Verb::Dbsize => self.reply(out, |printer| printer.integer(0)),
            Verb::Flushall | Verb::Flushdb => {
                match command.get(1).to_ascii_lowercase().as_slice() {
                    b"" | b"async" | b"sync" if command.len() <= 2 => self.reply_ok(out),
                    _ => self.reply_error(out, SYNTAX),
                }
            }
            Verb::Debug if subcommand == "log" => {
                context.log(&command.text(2));
                self.reply_ok(out);
            }
            Verb::Debug => self.reply(out, |printer| {
                printer.help(&[
                    "DEBUG <subcommand> [<arg>]. Subcommands are:",
                    "LOG <message>",
                    "HELP",
                ]);
            }),
            Verb::Time => self.reply(out, |printer| server_info::time(printer, context.unix_us())),
            Verb::Info => {
                let (node, server_stats) = (context.node(), context.server_stats());
                self.reply(out, |printer| {
                    server_info::info(printer, command, &node, &server_stats)
                });
            }
            Verb::Command => {
                self.reply(out, |printer| command::describe(printer, subcommand, command))
            }
            Verb::Config => {
                self.reply(out, |printer| server_info::config(printer, subcommand, command))
            }
            Verb::Sentinel => {
                let Some((layout, names)) = context.sentinel(command.get(2)) else {
                    return Action::Quit;
                };
                self.reply(out, |printer| {
                    sentinel::reply(printer, subcommand, command, &layout, &names)
                });
            }
            Verb::Cluster => self.reply(out, |printer| {
                let unix_ms = context.unix_us() / 1_000;
                cluster::reply(printer, subcommand, command, &context.cluster(), unix_ms);
            }),
        }
        Action::Done
    }
}
