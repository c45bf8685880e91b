//! Acknowledgements and counts of a client's subscriptions, and the `PUBSUB` command.

use super::{Action, Kind, Session};
use crate::print::Printer;

impl Kind {
    /// Returns the names of the subscribe and unsubscribe acknowledgements.
    fn acknowledgements(self) -> (&'static [u8], &'static [u8]) {
        match self {
            Self::Channel => (b"subscribe", b"unsubscribe"),
            Self::Pattern => (b"psubscribe", b"punsubscribe"),
            Self::Sharded => (b"ssubscribe", b"sunsubscribe"),
        }
    }
}

impl Session {
    /// Acknowledges a subscription. `is_new` is false if it existed before.
    pub(crate) fn subscribed(&mut self, kind: Kind, name: &[u8], is_new: bool, out: &mut Vec<u8>) {
        *self.count(kind) += u32::from(is_new);
        self.acknowledge(kind, kind.acknowledgements().0, Some(name), out);
    }

    /// Acknowledges an unsubscribe. `name` is `None` if the client had no subscription to end.
    pub(crate) fn unsubscribed(
        &mut self,
        kind: Kind,
        name: Option<&[u8]>,
        was_subscribed: bool,
        out: &mut Vec<u8>,
    ) {
        let count = self.count(kind);
        *count = count.saturating_sub(u32::from(was_subscribed));
        self.acknowledge(kind, kind.acknowledgements().1, name, out);
    }

    /// Acknowledges a subscription whose name is too long to have an effect.
    pub(crate) fn subscribed_long(&mut self, kind: Kind, name: &[u8], out: &mut Vec<u8>) {
        let names = self.extras.get_or_insert_default().long_names.get_or_insert_default();
        let is_new = names.insert(kind, name);
        self.subscribed(kind, name, is_new, out);
    }

    /// Ends such a subscription. Returns whether it existed.
    pub(crate) fn remove_long(&mut self, kind: Kind, name: &[u8]) -> bool {
        let names = self.extras.as_mut().and_then(|extras| extras.long_names.as_mut());
        names.is_some_and(|names| names.remove(kind, name))
    }

    pub(crate) fn long_names(&self, kind: Kind) -> Vec<Box<[u8]>> {
        let names = self.extras.as_ref().and_then(|extras| extras.long_names.as_ref());
        names.map(|names| names.of(kind)).unwrap_or_default()
    }

    fn count(&mut self, kind: Kind) -> &mut u32 {
        match kind {
            Kind::Channel => &mut self.attributes.channels,
            Kind::Pattern => &mut self.attributes.patterns,
            Kind::Sharded => &mut self.attributes.sharded,
        }
    }

    fn acknowledge(&self, kind: Kind, verb: &[u8], name: Option<&[u8]>, out: &mut Vec<u8>) {
        let count = match kind {
            Kind::Channel | Kind::Pattern => self.attributes.channels + self.attributes.patterns,
            Kind::Sharded => self.attributes.sharded,
        };
        let mut printer = Printer::new(out, self.attributes.resp);
        printer.push(3);
        printer.bulk(verb);
        match name {
            Some(name) => printer.bulk(name),
            None => printer.null(),
        }
        printer.integer(count.into());
    }

    pub(super) fn pubsub(&mut self, subcommand: &str, out: &mut Vec<u8>) -> Action {
        match subcommand {
            "channels" => Action::Channels { sharded: false },
            "shardchannels" => Action::Channels { sharded: true },
            "numsub" => Action::Subscribers { sharded: false },
            "shardnumsub" => Action::Subscribers { sharded: true },
            "numpat" => Action::Patterns,
            _ => {
                self.reply(out, |printer| printer.help(HELP));
                Action::Done
            }
        }
    }
}

const HELP: &[&str] = &[
    "PUBSUB <subcommand> [<arg> [value] [opt] ...]. Subcommands are:",
    "CHANNELS [<pattern>]",
    "    List the channels that have subscribers on any node.",
    "NUMPAT",
    "    Count the distinct patterns that have subscribers on any node.",
    "NUMSUB [<channel> ...]",
    "    Count each channel's subscribers on all nodes, without pattern subscribers.",
    "SHARDCHANNELS [<pattern>]",
    "    Like CHANNELS, for sharded channels.",
    "SHARDNUMSUB [<shardchannel> ...]",
    "    Like NUMSUB, for sharded channels.",
    "HELP",
    "    Print this help.",
];
