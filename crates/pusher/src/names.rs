//! The names of channels, events and sockets.
//!
//! Invariant: a signed channel name has no colon, so a signed text has only one meaning.

use waxwing_base::types::SessionId;
use waxwing_rights::apps::is_cache_channel;

/// Pusher's libraries allow this length for channels and events.
const NAME_LEN_MAX: usize = 200;
pub(crate) const BAD_CHANNEL: &str =
    "a channel's name must have 1 to 200 letters, digits or characters of _-=@,.;";

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ChannelKind<'a> {
    Public,
    Private,
    Encrypted,
    Presence,
    /// The messages to the user with this id.
    User(&'a str),
}

impl<'a> ChannelKind<'a> {
    /// `None` if no channel can have this name.
    pub fn of(name: &'a str) -> Option<Self> {
        if let Some(user) = name.strip_prefix("#server-to-user-") {
            return is_user(user).then_some(Self::User(user));
        }
        let is_valid = |byte: u8| byte.is_ascii_alphanumeric() || b"_-=@,.;".contains(&byte);
        if !(1..=NAME_LEN_MAX).contains(&name.len()) || !name.bytes().all(is_valid) {
            return None;
        }
        let kinds = [
            ("private-encrypted-", Self::Encrypted),
            ("private-", Self::Private),
            ("presence-", Self::Presence),
        ];
        let found = kinds.into_iter().find(|(prefix, _)| name.starts_with(prefix));
        Some(found.map_or(Self::Public, |(_, kind)| kind))
    }

    /// Whether lists of channels and webhooks include this topic.
    pub fn is_listed(name: &'a str) -> bool {
        !matches!(Self::of(name), None | Some(Self::User(_)))
    }
}

pub(crate) fn has_cache(channel: &str) -> bool {
    is_cache_channel(channel.as_bytes())
}

pub(crate) fn is_user(id: &str) -> bool {
    (1..=NAME_LEN_MAX).contains(&id.len()) && !id.contains(char::is_control)
}

/// Whether clients take the event for the server's own.
pub(crate) fn is_internal(event: &str) -> bool {
    event.starts_with("pusher:") || event.starts_with("pusher_internal:")
}

pub(crate) fn is_event(name: &str) -> bool {
    (1..=NAME_LEN_MAX).contains(&name.len()) && !is_internal(name)
}

/// The two halves of the session's id, in the form that Pusher's libraries require.
pub(crate) fn socket_id(session: SessionId) -> String {
    let id = u128::from_be_bytes(session.0);
    format!("{}.{}", id >> 64, id as u64)
}

pub(crate) fn session_of(socket_id: &str) -> Option<SessionId> {
    let (high, low) = socket_id.split_once('.')?;
    let [high, low] = [high, low].map(|half| half.parse::<u64>().ok().map(u128::from));
    Some(SessionId((high? << 64 | low?).to_be_bytes()))
}
