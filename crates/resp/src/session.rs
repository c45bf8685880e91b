//! The protocol state of a Redis client: its RESP version, the commands it may use, and their
//! replies.
//!
//! A session does no I/O. For commands that need the node, it returns an `Action`, which `dispatch`
//! executes.
//!
//! Invariants: each command gets exactly one reply, in order, unless the client has turned replies
//! off with `CLIENT REPLY`. Acknowledgements of subscriptions are always sent, one for each name.

mod client;
mod execute;
mod long_names;
mod pubsub;
mod script;
#[cfg(test)]
mod tests;
mod transaction;

pub(super) use client::{ClientFilter, KillRequest};
pub(super) use transaction::Transaction;

use std::num::NonZeroU32;
use std::sync::Arc;

use waxwing_base::types::Namespace;
use waxwing_broker::AuthContext;
use waxwing_pubsub::Resp;

use super::cluster::ClusterLayout;
use super::command::{self, Spec, Unsupported, Verb};
use super::frame::Command;
use super::print::Printer;
use super::script::{ScriptCache, ScriptCall};
use super::sentinel::SentinelLayout;
use super::server_info;
use long_names::LongNames;

/// Kind of a subscription. Each kind has its own count and acknowledgement.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Kind {
    Channel,
    Pattern,
    Sharded,
}

/// What remains to be done for a command. The command has no reply yet, except where noted.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Action {
    /// Nothing. The reply is written.
    Done,
    /// Open a session at the broker for the authenticated client. The reply is written.
    OpenSession(AuthContext),
    /// Subscribe to the names in the arguments from the second on.
    Subscribe(Kind),
    /// Unsubscribe from the names in the arguments from the second on, or from all if there are
    /// none.
    Unsubscribe(Kind),
    /// Publish. The second argument is the channel, and the third is the payload.
    Publish {
        sharded: bool,
    },
    /// Publish what the script of an `EVAL` or `EVALSHA` publishes.
    Script(ScriptCall),
    /// Call `Session::queue`, or `Session::refuse` if the command would publish something that is
    /// not allowed. The script is that of an `EVAL` or `EVALSHA`.
    Queue(Option<ScriptCall>),
    /// Execute the commands of a transaction. Their replies are the elements of an array.
    Exec(Box<Transaction>),
    /// List channels. The third argument, if any, is a pattern.
    Channels {
        sharded: bool,
    },
    /// Count the subscribers of the channels in the arguments from the third on.
    Subscribers {
        sharded: bool,
    },
    /// Count the patterns.
    Patterns,
    ClientList(ClientFilter),
    ClientInfo,
    ClientKill(KillRequest),
    /// End all subscriptions without acknowledgements, then call `Session::finish_reset`.
    Reset,
    /// Close the connection. The reply is written, if the command gets one.
    Quit,
}

/// Why a client is not authenticated.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum AuthFailure {
    Wrong,
    /// The node may lack the topic rules. The same credentials may work later.
    RulesUnknown,
    /// The node may still read the key that has signed the token.
    KeyPending,
}

/// What a session needs from the node.
pub(super) trait ServerContext {
    /// The id of the session's client.
    fn client_id(&self) -> u64;
    /// Whether clients must authenticate.
    fn requires_auth(&self) -> bool;
    fn authenticate(&self, user: &[u8], secret: &[u8]) -> Result<AuthContext, AuthFailure>;
    /// Returns the time in microseconds since 1970.
    fn unix_us(&self) -> u64;
    /// Writes a client's `DEBUG LOG` message to the node's log.
    fn log(&self, line: &str);
    /// Reports a refused data command or script to the operator.
    fn note_unsupported(&self, name: &'static str, command: Command<'_>);
    fn node(&self) -> server_info::NodeInfo;
    fn server_stats(&self) -> server_info::ServerStats;
    /// Whether the node has not joined its peers yet.
    fn is_loading(&self) -> bool;
    fn cluster(&self) -> ClusterLayout;
    /// Records the master name of a command, unless it is empty. Returns the nodes, and the master
    /// names that the client may see. `None` if the client has to query another Sentinel.
    fn sentinel(&self, name: &[u8]) -> Option<(SentinelLayout, Vec<String>)>;
    /// Returns the client's namespace.
    fn namespace(&self) -> &Namespace;
    fn scripts(&self) -> &ScriptCache;
}

/// The attributes that `CLIENT LIST` shows.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) struct ClientAttributes {
    /// Many clients set no names, so these take no space until then.
    names: Option<Arc<Names>>,
    pub(super) resp: Resp,
    pub(super) db: u8,
    pub(super) no_evict: bool,
    pub(super) no_touch: bool,
    pub(super) channels: u32,
    pub(super) patterns: u32,
    pub(super) sharded: u32,
    /// One more than the number of queued commands. `None` outside a transaction.
    queued: Option<NonZeroU32>,
    /// The last command.
    pub(super) last: Option<Verb>,
}

#[derive(Debug, Clone, Default, PartialEq, Eq)]
struct Names {
    name: Box<[u8]>,
    lib_name: Box<[u8]>,
    lib_ver: Box<[u8]>,
}

impl ClientAttributes {
    pub(super) fn name(&self) -> &[u8] {
        self.names.as_ref().map_or(&[], |names| &names.name)
    }

    pub(super) fn lib_name(&self) -> &[u8] {
        self.names.as_ref().map_or(&[], |names| &names.lib_name)
    }

    pub(super) fn lib_ver(&self) -> &[u8] {
        self.names.as_ref().map_or(&[], |names| &names.lib_ver)
    }

    /// Number of queued commands. `None` outside a transaction.
    pub(super) fn queued(&self) -> Option<u32> {
        self.queued.map(|queued| queued.get() - 1)
    }

    fn set_queued(&mut self, queued: Option<u32>) {
        self.queued = queued.and_then(|queued| NonZeroU32::new(queued + 1));
    }

    fn names(&mut self) -> &mut Names {
        Arc::make_mut(self.names.get_or_insert_default())
    }

    pub(super) fn is_subscribed(&self) -> bool {
        self.channels + self.patterns + self.sharded > 0
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Replies {
    On,
    Off,
    SkipNext,
}

#[derive(Debug, Default)]
struct Extras {
    /// `None` if the client has not authenticated.
    auth: Option<AuthContext>,
    long_names: Option<Box<LongNames>>,
}

#[derive(Debug)]
pub(super) struct Session {
    /// Whether the node refuses commands until the client has authenticated.
    is_unauthenticated: bool,
    /// Where the node queues commands until `EXEC`.
    transaction: Option<Box<Transaction>>,
    /// Whether the commands come from an `EXEC`.
    pub(super) is_in_exec: bool,
    /// Boxed, because many clients need none of it.
    extras: Option<Box<Extras>>,
    replies: Replies,
    /// Whether the current command gets no reply.
    muted: bool,
    attributes: ClientAttributes,
}

impl Session {
    pub(super) fn new(is_unauthenticated: bool) -> Self {
        Self {
            is_unauthenticated,
            transaction: None,
            is_in_exec: false,
            extras: None,
            replies: Replies::On,
            muted: false,
            attributes: ClientAttributes::default(),
        }
    }

    pub(super) fn resp(&self) -> Resp {
        self.attributes.resp
    }

    pub(super) fn is_unauthenticated(&self) -> bool {
        self.is_unauthenticated
    }

    pub(super) fn attributes(&self) -> &ClientAttributes {
        &self.attributes
    }

    /// Whether a publish is allowed. The caller may then call `begin` and skip `handle`.
    pub(super) fn may_publish(&self) -> bool {
        !self.is_unauthenticated && self.transaction.is_none() && !self.is_in_subscribed_mode()
    }

    /// Starts a command. Returns whether it needs a reply.
    pub(super) fn begin(&mut self) -> bool {
        self.muted = match self.replies {
            Replies::On => false,
            Replies::Off => true,
            Replies::SkipNext => {
                self.replies = Replies::On;
                true
            }
        };
        self.wants_reply()
    }

    /// Whether the current command gets a reply.
    pub(super) fn wants_reply(&self) -> bool {
        !self.muted
    }

    /// Writes a reply to the current command, unless replies are off.
    pub(super) fn reply(&self, out: &mut Vec<u8>, print: impl FnOnce(&mut Printer<'_>)) {
        if self.wants_reply() {
            print(&mut Printer::new(out, self.attributes.resp));
        }
    }

    fn reply_ok(&self, out: &mut Vec<u8>) {
        self.reply(out, |printer| printer.ok());
    }

    pub(super) fn reply_error(&self, out: &mut Vec<u8>, text: &str) {
        self.reply(out, |printer| printer.error(text));
    }

    fn is_in_subscribed_mode(&self) -> bool {
        self.attributes.resp == Resp::Two && self.attributes.is_subscribed() && !self.is_in_exec
    }

    /// Executes a command. `verb` is the result of `Verb::of` for its name.
    pub(super) fn handle(
        &mut self,
        verb: Option<Verb>,
        command: Command<'_>,
        context: &dyn ServerContext,
        out: &mut Vec<u8>,
    ) -> Action {
        self.begin();
        let valid = self.validate(verb, command, context).and_then(|(spec, subcommand)| {
            let queue = self.check_queued(spec.verb, subcommand, command, context)?;
            Ok((spec, subcommand, queue))
        });
        match valid {
            Err(error) => {
                self.refuse(verb, &error, out);
                Action::Done
            }
            Ok((_, _, Some(queue))) => queue,
            Ok((spec, subcommand, None)) => {
                self.attributes.last = Some(spec.verb);
                self.execute(spec.verb, subcommand, command, context, out)
            }
        }
    }

    /// Checks a command in the order of Redis: its name, the number of arguments, and whether it is
    /// allowed in the client's state. Returns its row in the table and the name of its subcommand,
    /// which is empty if there is none.
    fn validate(
        &self,
        verb: Option<Verb>,
        command: Command<'_>,
        context: &dyn ServerContext,
    ) -> Result<(&'static Spec, &'static str), String> {
        let Some(spec) = verb.map(Verb::spec) else {
            let Some(unsupported) = Unsupported::of(command.get(0)) else {
                return Err(command::unknown(command));
            };
            self.check_allowed(None, || unsupported.name.to_owned())?;
            context.note_unsupported(unsupported.name, command);
            return Err(unsupported.error(command));
        };
        let mut subcommand = None;
        if !spec.subcommands.is_empty() && command.len() > 1 {
            let found = spec
                .subcommand(command)
                .ok_or_else(|| command::unknown_subcommand(spec, command))?;
            subcommand = Some(found);
        }
        let full_name = || command::full_name(spec, subcommand);
        let fits = subcommand.map_or_else(|| spec.takes(command), |one| one.takes(command));
        if !fits {
            return Err(command::wrong_number(&full_name()));
        }
        self.check_allowed(Some(spec), full_name)?;
        Ok((spec, subcommand.map_or("", |one| one.name)))
    }

    /// Checks whether a command is allowed in the client's state. `spec` is `None` for an
    /// unsupported command.
    fn check_allowed(
        &self,
        spec: Option<&Spec>,
        full_name: impl FnOnce() -> String,
    ) -> Result<(), String> {
        if self.is_unauthenticated() && !spec.is_some_and(|spec| spec.before_auth) {
            return Err("NOAUTH Authentication required.".to_owned());
        }
        if self.is_in_subscribed_mode() && !spec.is_some_and(|spec| spec.while_subscribed) {
            let full_name = full_name();
            return Err(format!(
                "ERR Can't execute '{full_name}': only (P|S)SUBSCRIBE / (P|S)UNSUBSCRIBE / PING / QUIT / RESET are allowed in this context"
            ));
        }
        Ok(())
    }

    /// Resets the client's state after its subscriptions have ended, and replies.
    pub(super) fn finish_reset(&mut self, context: &dyn ServerContext, out: &mut Vec<u8>) {
        self.attributes =
            ClientAttributes { last: Some(Verb::Reset), ..ClientAttributes::default() };
        // RESET turns replies back on and is answered after `CLIENT REPLY OFF`. After `SKIP` it
        // gets no reply.
        self.muted &= self.replies != Replies::Off;
        self.replies = Replies::On;
        self.is_unauthenticated = context.requires_auth();
        self.transaction = None;
        self.extras = None;
        self.reply(out, |printer| printer.simple("RESET"));
    }
}

const SYNTAX: &str = "ERR syntax error";

/// Parses a number as Redis does: without spaces, plus sign or leading zeros.
fn number(text: &[u8]) -> Option<i64> {
    let text = std::str::from_utf8(text).ok()?;
    let number: i64 = text.parse().ok()?;
    (number.to_string() == text).then_some(number)
}
