//! Rights of a key. An action needs a permission, and a denial overrides all permissions.
//!
//! A pattern subscription needs one permission that covers the complete pattern, and no denial may
//! match any part of it. So no pattern reaches a topic that the key may not subscribe to by name.
//! Watching presence reveals activity in a topic, so denied subscriptions also deny watching.

use waxwing_base::glob::matches;

use super::cover::{covers, intersects};

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Right {
    Publish,
    Subscribe,
    /// Track and watch presences.
    Presence,
    /// Hold and list leases. The patterns match names of leases.
    Lease,
    /// Use the other rights in topics with `join = handler` without a call to their handler.
    Serve,
    /// Read the status, members and metrics of the node. Topics don't matter.
    Observe,
    /// Administer and observe the node. Topics don't matter.
    Admin,
}

impl Right {
    /// Phrase for messages, followed by the name of a topic or lease.
    pub const fn verb(self) -> &'static str {
        match self {
            Self::Publish => "publish to",
            Self::Subscribe => "subscribe to",
            Self::Presence => "use presence in",
            Self::Lease => "use the lease",
            Self::Serve => "serve",
            Self::Observe => "observe",
            Self::Admin => "administer",
        }
    }
}

/// Operation that needs a right.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Action<'a> {
    Publish(&'a [u8]),
    Subscribe(&'a [u8]),
    SubscribePattern(&'a [u8]),
    Track(&'a [u8]),
    Watch(&'a [u8]),
    /// Name of a lease.
    Lease(&'a [u8]),
    Serve(&'a [u8]),
    ServePattern(&'a [u8]),
    Observe,
    Admin,
}

/// A right, and the pattern of the topics to which it applies.
pub type Rule = (Right, Box<[u8]>);

/// Permissions and denials.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Rules {
    allow: Vec<Rule>,
    deny: Vec<Rule>,
    /// The topics from which the user was removed. `deny` has them too, and decides.
    removed: Vec<Box<[u8]>>,
}

impl Rules {
    /// All rights to topics and leases, and no rights to the node.
    pub fn all_topics() -> Self {
        let mut rules = Self::default();
        for right in [Right::Publish, Right::Subscribe, Right::Presence, Right::Lease, Right::Serve]
        {
            rules.allow(right, b"*");
        }
        rules
    }

    pub fn allow(&mut self, right: Right, glob: &[u8]) {
        self.allow.push((right, glob.into()));
    }

    pub fn deny(&mut self, right: Right, glob: &[u8]) {
        self.deny.push((right, glob.into()));
    }

    /// Denies all rights to the topic with exactly this name.
    pub(super) fn remove(&mut self, topic: &[u8]) {
        let glob: Vec<u8> = topic.iter().flat_map(|byte| [b'\\', *byte]).collect();
        for right in [Right::Publish, Right::Subscribe, Right::Presence, Right::Serve] {
            self.deny(right, &glob);
        }
        self.removed.push(topic.into());
    }

    pub(super) fn is_removed(&self, topic: &[u8]) -> bool {
        self.removed.iter().any(|removed| **removed == *topic)
    }

    /// Whether the user was removed from any topic.
    pub fn has_removed(&self) -> bool {
        !self.removed.is_empty()
    }

    /// Whether the action uses a topic from which the user was removed.
    pub fn reaches_removed(&self, action: Action<'_>) -> bool {
        match action {
            Action::SubscribePattern(glob) | Action::ServePattern(glob) => {
                self.removed.iter().any(|topic| matches(glob, topic))
            }
            Action::Publish(topic)
            | Action::Subscribe(topic)
            | Action::Track(topic)
            | Action::Watch(topic)
            | Action::Serve(topic) => self.is_removed(topic),
            Action::Lease(_) | Action::Observe | Action::Admin => false,
        }
    }

    /// Whether there is a permission with this right. Denials don't matter.
    pub fn has_any(&self, right: Right) -> bool {
        self.allow.iter().any(|(of, _)| *of == right)
    }

    /// The patterns of the permissions with this right.
    pub fn allowed(&self, right: Right) -> impl Iterator<Item = &[u8]> {
        self.allow.iter().filter(move |(of, _)| *of == right).map(|(_, glob)| &**glob)
    }

    pub fn allows(&self, action: Action<'_>) -> bool {
        let right = action.right();
        let allows = |of: Right| of == right || (of, right) == (Right::Admin, Right::Observe);
        let allowed = self.allow.iter().any(|(of, glob)| allows(*of) && action.is_covered_by(glob));
        let is_denied = |(of, glob): &Rule| action.is_denied_by(*of) && action.intersects(glob);
        allowed && !self.deny.iter().any(is_denied)
    }
}

impl Action<'_> {
    pub const fn right(self) -> Right {
        match self {
            Self::Publish(_) => Right::Publish,
            Self::Subscribe(_) | Self::SubscribePattern(_) => Right::Subscribe,
            Self::Track(_) | Self::Watch(_) => Right::Presence,
            Self::Lease(_) => Right::Lease,
            Self::Serve(_) | Self::ServePattern(_) => Right::Serve,
            Self::Observe => Right::Observe,
            Self::Admin => Right::Admin,
        }
    }

    fn is_denied_by(self, denied: Right) -> bool {
        denied == self.right() || matches!((self, denied), (Self::Watch(_), Right::Subscribe))
    }

    fn is_covered_by(self, glob: &[u8]) -> bool {
        match self {
            Self::SubscribePattern(requested) | Self::ServePattern(requested) => {
                covers(glob, requested)
            }
            Self::Publish(topic)
            | Self::Subscribe(topic)
            | Self::Track(topic)
            | Self::Watch(topic)
            | Self::Lease(topic)
            | Self::Serve(topic) => matches(glob, topic),
            Self::Observe | Self::Admin => true,
        }
    }

    fn intersects(self, glob: &[u8]) -> bool {
        match self {
            Self::SubscribePattern(requested) | Self::ServePattern(requested) => {
                intersects(glob, requested)
            }
            other => other.is_covered_by(glob),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::{Action, Right, Rules};

    #[test]
    fn removed_topic_is_a_name_and_no_pattern() {
        let mut rules = Rules::all_topics();
        rules.remove(br"a*[1]\");
        for (action, expected) in [
            (Action::Publish(br"a*[1]\"), false),
            (Action::Subscribe(br"a*[1]\"), false),
            (Action::Track(br"a*[1]\"), false),
            (Action::Watch(br"a*[1]\"), false),
            (Action::SubscribePattern(b"a*"), false),
            (Action::Subscribe(br"ab1\"), true),
            (Action::SubscribePattern(b"ab*"), true),
            (Action::Lease(br"a*[1]\"), true),
        ] {
            assert_eq!(rules.allows(action), expected, "{action:?}");
            assert_eq!(rules.reaches_removed(action), !expected, "{action:?}");
        }
    }

    #[test]
    fn denials_override_permissions() {
        let mut rules = Rules::default();
        for action in [
            Action::Publish(b"a"),
            Action::Subscribe(b"a"),
            Action::SubscribePattern(b"*"),
            Action::Watch(b"a"),
            Action::Lease(b"a"),
            Action::Admin,
        ] {
            assert!(!rules.allows(action), "{action:?}");
        }
        rules.allow(Right::Subscribe, b"room:*");
        rules.allow(Right::Presence, b"room:*");
        rules.allow(Right::Lease, b"job:*");
        rules.deny(Right::Lease, b"job:x");
        rules.allow(Right::Publish, b"room:1");
        rules.deny(Right::Subscribe, b"room:secret*");
        for (action, expected) in [
            (Action::Publish(b"room:1"), true),
            (Action::Publish(b"room:2"), false),
            (Action::Subscribe(b"room:1"), true),
            (Action::Subscribe(b"lobby"), false),
            (Action::Subscribe(b"room:secret"), false),
            (Action::Subscribe(b"room:secret:1"), false),
            (Action::SubscribePattern(b"room:1*"), true),
            (Action::SubscribePattern(b"room:*"), false),
            (Action::SubscribePattern(b"room:?ecret"), false),
            (Action::SubscribePattern(b"*"), false),
            (Action::SubscribePattern(b"room:secret?"), false),
            (Action::SubscribePattern(b"room:a*t"), true),
            (Action::Track(b"room:1"), true),
            (Action::Track(b"room:secret"), true),
            (Action::Watch(b"room:1"), true),
            // A key that may not subscribe to a topic may not watch its presences either.
            (Action::Watch(b"room:secret"), false),
            (Action::Lease(b"job:1"), true),
            (Action::Lease(b"job:x"), false),
            (Action::Lease(b"room:1"), false),
            (Action::Publish(b"job:1"), false),
            (Action::Observe, false),
            (Action::Admin, false),
        ] {
            assert_eq!(rules.allows(action), expected, "{action:?}");
        }
        assert!(!rules.allows(Action::Serve(b"room:1")), "no other right includes it");
        rules.allow(Right::Serve, b"room:*");
        assert!(rules.allows(Action::Serve(b"room:1")) && !rules.allows(Action::Serve(b"lobby")));
        assert!(rules.allows(Action::ServePattern(b"room:1*")));
        assert!(!rules.allows(Action::ServePattern(b"r*")));
        rules.allow(Right::Observe, b"");
        assert!(rules.allows(Action::Observe) && !rules.allows(Action::Admin));
        rules.allow(Right::Admin, b"");
        assert!(rules.allows(Action::Admin));
        rules.deny(Right::Admin, b"");
        assert!(!rules.allows(Action::Admin));
    }
}
