//! The commands `MULTI`, `EXEC`, `DISCARD`, `WATCH` and `UNWATCH`.
//!
//! Commands between `MULTI` and `EXEC` are queued. If one of them is refused, `EXEC` executes none.

use std::fmt;

use waxwing_pubsub::Resp;

use super::{Action, ServerContext, Session};
use crate::command::Verb;
use crate::frame::Command;
use crate::print::Printer;

/// Limits of one transaction.
const COMMANDS_MAX: u32 = 100_000;
const BYTES_MAX: usize = 16 << 20;

/// The queued commands of a client.
#[derive(Clone, Default, PartialEq, Eq)]
pub(crate) struct Transaction {
    /// Encoded as a client sends them.
    commands: Vec<u8>,
    count: u32,
    /// Whether a command was refused.
    is_aborted: bool,
}

/// Leaves out the commands, because they can contain keys.
impl fmt::Debug for Transaction {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Transaction").field("count", &self.count).finish_non_exhaustive()
    }
}

impl Transaction {
    /// The encoded commands.
    pub(crate) fn commands(&self) -> &[u8] {
        &self.commands
    }

    pub(crate) fn len(&self) -> usize {
        self.count as usize
    }

    fn abort(&mut self) {
        *self = Self { is_aborted: true, count: self.count, commands: Vec::new() };
    }

    /// Adds a command. Does nothing if the transaction is aborted.
    fn add(&mut self, command: Command<'_>) -> Result<(), String> {
        if self.is_aborted {
            return Ok(());
        }
        let size: usize = command.from(0).map(<[u8]>::len).sum();
        if self.count >= COMMANDS_MAX || self.commands.len() + size > BYTES_MAX {
            self.abort();
            return Err(format!(
                "ERR a transaction can have at most {COMMANDS_MAX} commands and {} MiB; send EXEC earlier",
                BYTES_MAX >> 20
            ));
        }
        let mut printer = Printer::new(&mut self.commands, Resp::Two);
        printer.array(command.len());
        command.from(0).for_each(|argument| printer.bulk(argument));
        self.count += 1;
        Ok(())
    }
}

impl Session {
    /// Returns `Action::Queue` if the client has a transaction and the command belongs to it.
    pub(super) fn check_queued(
        &self,
        verb: Verb,
        subcommand: &str,
        command: Command<'_>,
        context: &dyn ServerContext,
    ) -> Result<Option<Action>, String> {
        if self.transaction.is_none() {
            return Ok(None);
        }
        match verb {
            Verb::Multi | Verb::Exec | Verb::Discard | Verb::Watch | Verb::Quit | Verb::Reset => {
                Ok(None)
            }
            // These change the encoding of the reply to EXEC, or leave out its elements.
            Verb::Hello => Err(not_allowed(verb.spec().name)),
            Verb::Client if subcommand == "reply" => Err(not_allowed("client|reply")),
            Verb::Eval | Verb::Evalsha => {
                let call = self.script_call(verb, command, context)?;
                Ok(Some(Action::Queue(Some(call))))
            }
            _ => Ok(Some(Action::Queue(None))),
        }
    }

    /// Adds a command to the client's transaction.
    pub(crate) fn queue(&mut self, command: Command<'_>, out: &mut Vec<u8>) {
        let Some(transaction) = &mut self.transaction else { return };
        match transaction.add(command) {
            Ok(()) => {
                self.attributes.set_queued(Some(transaction.count));
                self.reply(out, |printer| printer.simple("QUEUED"));
            }
            Err(error) => self.reply_error(out, &error),
        }
    }

    /// Replies with an error to a command that is not executed. Aborts the client's transaction.
    pub(crate) fn refuse(&mut self, verb: Option<Verb>, error: &str, out: &mut Vec<u8>) {
        if verb == Some(Verb::Exec) {
            self.end_transaction();
            let why = error.strip_prefix("ERR ").unwrap_or(error);
            let error = format!("EXECABORT Transaction discarded because of: {why}");
            return self.reply_error(out, &error);
        }
        if let Some(transaction) = &mut self.transaction {
            transaction.abort();
        }
        self.reply_error(out, error);
    }

    /// Executes one of the commands in this file.
    pub(super) fn transaction(&mut self, verb: Verb, out: &mut Vec<u8>) -> Action {
        let is_in_transaction = self.transaction.is_some();
        let error = match (verb, is_in_transaction) {
            (Verb::Multi, true) => "ERR MULTI calls can not be nested",
            (Verb::Watch, true) => "ERR WATCH inside MULTI is not allowed",
            (Verb::Exec, false) => "ERR EXEC without MULTI",
            (Verb::Discard, false) => "ERR DISCARD without MULTI",
            (Verb::Exec, true) => match self.end_transaction() {
                Some(transaction) if !transaction.is_aborted => return Action::Exec(transaction),
                _ => "EXECABORT Transaction discarded because of previous errors.",
            },
            (Verb::Multi, false) => {
                self.transaction = Some(Box::default());
                self.attributes.set_queued(Some(0));
                self.reply_ok(out);
                return Action::Done;
            }
            // WATCH and UNWATCH have no effect, because the node stores no keys that could change.
            _ => {
                self.end_transaction();
                self.reply_ok(out);
                return Action::Done;
            }
        };
        self.reply_error(out, error);
        Action::Done
    }

    /// The size of the client's transaction, and of its channel names that are too long.
    pub(crate) fn held_bytes(&self) -> usize {
        let names = self.extras.as_ref().and_then(|extras| extras.long_names.as_ref());
        self.transaction.as_ref().map_or(0, |it| it.commands.len()) + names.map_or(0, |it| it.bytes)
    }

    fn end_transaction(&mut self) -> Option<Box<Transaction>> {
        self.attributes.set_queued(None);
        self.transaction.take()
    }
}

fn not_allowed(name: &str) -> String {
    format!("ERR '{name}' is not allowed inside a transaction; send it before MULTI")
}
