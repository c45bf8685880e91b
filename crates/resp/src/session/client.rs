//! The commands `HELLO`, `AUTH` and `CLIENT`.

use waxwing_pubsub::Resp;

use super::{Action, AuthFailure, Replies, SYNTAX, ServerContext, Session, number};
use crate::frame::Command;
use crate::server_info;

/// Size limit for the names of clients and of their libraries.
const NAME_LEN_MAX: usize = 256;

/// Selects clients for `CLIENT LIST` and `CLIENT KILL`.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct ClientFilter {
    /// Empty for all ids.
    pub(crate) ids: Vec<u64>,
    pub(crate) address: Option<String>,
    pub(crate) local_address: Option<String>,
    /// Selects clients with subscriptions, or clients without.
    pub(crate) subscribed: Option<bool>,
    /// Set if the filter names a client type or user that this front does not have.
    pub(crate) matches_none: bool,
    /// Id of a client to leave out.
    pub(crate) except: Option<u64>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct KillRequest {
    pub(crate) filter: ClientFilter,
    /// `CLIENT KILL <address>`. Its reply is `OK` instead of a number.
    pub(crate) is_old_form: bool,
}

impl Session {
    pub(super) fn auth(
        &mut self,
        command: Command<'_>,
        context: &dyn ServerContext,
        out: &mut Vec<u8>,
    ) -> Action {
        let (user, password) = match command.len() {
            2 => (&b"default"[..], command.get(1)),
            3 => (command.get(1), command.get(2)),
            _ => {
                self.reply_error(out, SYNTAX);
                return Action::Done;
            }
        };
        if command.len() == 2 && !context.requires_auth() {
            self.reply_error(
                out,
                "ERR AUTH <password> called without any password configured for the default user. Are you sure your configuration is correct?",
            );
            return Action::Done;
        }
        match self.authenticate(user, password, context) {
            Err(error) => {
                self.reply_error(out, error);
                Action::Done
            }
            Ok(action) => {
                self.reply_ok(out);
                action
            }
        }
    }

    fn authenticate(
        &mut self,
        user: &[u8],
        password: &[u8],
        context: &dyn ServerContext,
    ) -> Result<Action, &'static str> {
        let auth = context.authenticate(user, password).map_err(|failure| match failure {
            AuthFailure::Wrong => "WRONGPASS invalid username-password pair or user is disabled.",
            // Redis clients try again after this prefix.
            AuthFailure::RulesUnknown => {
                "LOADING this node does not know the topic rules of the cluster yet; try again, or connect to another node"
            }
            AuthFailure::KeyPending => {
                "LOADING this node has not yet read the token's key from the issuer; try again"
            }
        })?;
        if self.extras.as_ref().and_then(|it| it.auth.as_ref()).is_some_and(|own| *own != auth) {
            return Err(
                "ERR this connection uses another key; send RESET first, or open another connection",
            );
        }
        self.extras.get_or_insert_default().auth = Some(auth.clone());
        if self.is_unauthenticated() {
            self.is_unauthenticated = false;
            return Ok(Action::OpenSession(auth));
        }
        Ok(Action::Done)
    }

    pub(super) fn hello(
        &mut self,
        command: Command<'_>,
        context: &dyn ServerContext,
        out: &mut Vec<u8>,
    ) -> Action {
        match self.try_hello(command, context) {
            Err(error) => {
                self.reply_error(out, &error);
                Action::Done
            }
            Ok(action) => {
                self.reply(out, |printer| server_info::hello(printer, context.client_id()));
                action
            }
        }
    }

    /// Executes `HELLO`. A failed `HELLO` changes nothing. It therefore checks the options before
    /// the credentials: an authenticated client must get its session.
    fn try_hello(
        &mut self,
        command: Command<'_>,
        context: &dyn ServerContext,
    ) -> Result<Action, String> {
        let resp = match command.get(1) {
            _ if command.len() == 1 => self.attributes.resp,
            b"2" => Resp::Two,
            b"3" => Resp::Three,
            other if number(other).is_none() => {
                return Err("ERR Protocol version is not an integer or out of range".to_owned());
            }
            _ => return Err("NOPROTO unsupported protocol version".to_owned()),
        };
        let mut credentials = None;
        let mut name = None;
        let mut at = 2;
        while at < command.len() {
            let (option, left) = (command.get(at), command.len() - at - 1);
            if option.eq_ignore_ascii_case(b"auth") && left >= 2 {
                credentials = Some((command.get(at + 1), command.get(at + 2)));
                at += 3;
            } else if option.eq_ignore_ascii_case(b"setname") && left >= 1 {
                name = Some(validate_name(command.get(at + 1), "Client names")?);
                at += 2;
            } else {
                return Err(format!("ERR Syntax error in HELLO option '{}'", command.text(at)));
            }
        }
        let action = match credentials {
            Some((user, password)) => self.authenticate(user, password, context)?,
            None => Action::Done,
        };
        if self.is_unauthenticated() {
            return Err("NOAUTH HELLO must be called with the client already authenticated, otherwise the HELLO <proto> AUTH <user> <pass> option can be used to authenticate the client and select the RESP protocol version at the same time".to_owned());
        }
        if let Some(name) = name {
            self.attributes.names().name = name;
        }
        self.attributes.resp = resp;
        Ok(action)
    }

    pub(super) fn client(
        &mut self,
        subcommand: &str,
        command: Command<'_>,
        context: &dyn ServerContext,
        out: &mut Vec<u8>,
    ) -> Action {
        match self.try_client(subcommand, command, context.client_id(), out) {
            Ok(action) => action,
            Err(error) => {
                self.reply_error(out, &error);
                Action::Done
            }
        }
    }

    /// `id` is this client's own.
    fn try_client(
        &mut self,
        subcommand: &str,
        command: Command<'_>,
        id: u64,
        out: &mut Vec<u8>,
    ) -> Result<Action, String> {
        let argument = command.get(2);
        match subcommand {
            "id" => self.reply(out, |printer| printer.integer(id)),
            "getname" => self.reply(out, |printer| {
                if self.attributes.name().is_empty() {
                    printer.null();
                } else {
                    printer.bulk(self.attributes.name());
                }
            }),
            "setname" => {
                self.attributes.names().name = validate_name(argument, "Client names")?;
                self.reply_ok(out);
            }
            "setinfo" => {
                let value = command.get(3);
                if argument.eq_ignore_ascii_case(b"lib-name") {
                    self.attributes.names().lib_name = validate_name(value, "lib-name")?;
                } else if argument.eq_ignore_ascii_case(b"lib-ver") {
                    self.attributes.names().lib_ver = validate_name(value, "lib-ver")?;
                } else {
                    return Err(format!("ERR Unrecognized option '{}'", command.text(2)));
                }
                self.reply_ok(out);
            }
            "no-evict" | "no-touch" => {
                let on = on_off(argument).ok_or(SYNTAX)?;
                let flag = match subcommand {
                    "no-evict" => &mut self.attributes.no_evict,
                    _ => &mut self.attributes.no_touch,
                };
                *flag = on;
                self.reply_ok(out);
            }
            "reply" => {
                if argument.eq_ignore_ascii_case(b"skip") {
                    if self.replies != Replies::Off {
                        self.replies = Replies::SkipNext;
                    }
                } else if on_off(argument).ok_or(SYNTAX)? {
                    self.replies = Replies::On;
                    self.muted = false;
                    self.reply_ok(out);
                } else {
                    self.replies = Replies::Off;
                }
            }
            "info" => return Ok(Action::ClientInfo),
            "list" => return Ok(Action::ClientList(list_filter(command)?)),
            "kill" => return Ok(Action::ClientKill(KillRequest::parse(command, id)?)),
            _ => self.reply(out, |printer| printer.help(HELP)),
        }
        Ok(Action::Done)
    }
}

impl KillRequest {
    /// `own` is the id of the client that sends the command.
    fn parse(command: Command<'_>, own: u64) -> Result<Self, String> {
        let mut filter = ClientFilter::default();
        if command.len() == 3 {
            filter.address = Some(command.text(2).into_owned());
            return Ok(Self { filter, is_old_form: true });
        }
        filter.except = Some(own);
        let mut at = 2;
        while at < command.len() {
            let (option, value) = (command.get(at), command.get(at + 1));
            if at + 1 >= command.len() {
                return Err(SYNTAX.to_owned());
            }
            let is = |name: &[u8]| option.eq_ignore_ascii_case(name);
            if is(b"id") {
                filter.ids = vec![client_id(value)?];
            } else if is(b"addr") {
                filter.address = Some(command.text(at + 1).into_owned());
            } else if is(b"laddr") {
                filter.local_address = Some(command.text(at + 1).into_owned());
            } else if is(b"type") {
                filter.of_type(command, at + 1)?;
            } else if is(b"user") {
                filter.matches_none |= value != b"default";
            } else if is(b"skipme") {
                let skip = value.eq_ignore_ascii_case(b"yes");
                if !skip && !value.eq_ignore_ascii_case(b"no") {
                    return Err(SYNTAX.to_owned());
                }
                filter.except = skip.then_some(own);
            } else {
                return Err(SYNTAX.to_owned());
            }
            at += 2;
        }
        Ok(Self { filter, is_old_form: false })
    }
}

impl ClientFilter {
    fn of_type(&mut self, command: Command<'_>, at: usize) -> Result<(), String> {
        match command.get(at).to_ascii_lowercase().as_slice() {
            b"normal" => self.subscribed = Some(false),
            b"pubsub" => self.subscribed = Some(true),
            b"master" | b"replica" | b"slave" => self.matches_none = true,
            _ => return Err(format!("ERR Unknown client type '{}'", command.text(at))),
        }
        Ok(())
    }
}

fn list_filter(command: Command<'_>) -> Result<ClientFilter, String> {
    let mut filter = ClientFilter::default();
    let option = command.get(2);
    match command.len() {
        2 => {}
        4 if option.eq_ignore_ascii_case(b"type") => filter.of_type(command, 3)?,
        4.. if option.eq_ignore_ascii_case(b"id") => {
            let ids = command.from(3).map(client_id).collect::<Result<_, _>>();
            filter.ids = ids.map_err(|_| "ERR Invalid client ID")?;
        }
        _ => return Err(SYNTAX.to_owned()),
    }
    Ok(filter)
}

fn client_id(text: &[u8]) -> Result<u64, String> {
    number(text)
        .and_then(|id| u64::try_from(id).ok())
        .filter(|id| *id > 0)
        .ok_or_else(|| "ERR client-id should be greater than 0".to_owned())
}

fn on_off(text: &[u8]) -> Option<bool> {
    match text {
        _ if text.eq_ignore_ascii_case(b"on") => Some(true),
        _ if text.eq_ignore_ascii_case(b"off") => Some(false),
        _ => None,
    }
}

/// Checks a name. `CLIENT LIST` shows it in a line that programs split at spaces.
fn validate_name(name: &[u8], what: &str) -> Result<Box<[u8]>, String> {
    if !name.iter().all(u8::is_ascii_graphic) {
        return Err(format!("ERR {what} cannot contain spaces, newlines or special characters."));
    }
    if name.len() > NAME_LEN_MAX {
        return Err(format!("ERR {what} cannot be longer than {NAME_LEN_MAX} bytes."));
    }
    Ok(name.into())
}

const HELP: &[&str] = &[
    "CLIENT <subcommand> [<arg> [value] [opt] ...]. Subcommands are:",
    "GETNAME",
    "ID",
    "INFO",
    "KILL <ip:port> | KILL <option> <value> [<option> <value> [...]]",
    "LIST [ID <id> ...|TYPE (NORMAL|PUBSUB)]",
    "NO-EVICT (ON|OFF)",
    "NO-TOUCH (ON|OFF)",
    "REPLY (ON|OFF|SKIP)",
    "SETINFO (LIB-NAME|LIB-VER) <value>",
    "SETNAME <name>",
    "HELP",
];
