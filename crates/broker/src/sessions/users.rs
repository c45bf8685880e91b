//! The sessions of each user. This counts the connected users, and finds their sessions without
//! visiting all clients.

use foldhash::HashMap;
use waxwing_base::types::small_set::SmallSet;
use waxwing_base::types::{Namespace, SessionId};
use waxwing_pubsub::split_map::SplitMap;

use crate::{AuthContext, View};

/// Sessions by the user in their token, including lingering sessions. Clients with keys have no
/// user.
#[derive(Debug, Default)]
pub(crate) struct Users {
    by_namespace: HashMap<Namespace, SplitMap<Box<str>, SmallSet<SessionId>>>,
    /// The number of users in all namespaces.
    count: u64,
}

impl Users {
    pub(crate) fn insert(&mut self, auth: &AuthContext, session: SessionId) {
        let Some(user) = auth.subject() else { return };
        let users = self.by_namespace.entry(auth.namespace().clone()).or_default();
        if let Some(sessions) = users.get_mut(user) {
            sessions.insert(session);
            return;
        }
        users.get_or_insert_with(user.into(), SmallSet::default).insert(session);
        self.count += 1;
    }

    /// `auth` is that of the insert.
    pub(crate) fn remove(&mut self, auth: &AuthContext, session: SessionId) {
        if let Some(user) = auth.subject()
            && let Some(users) = self.by_namespace.get_mut(auth.namespace())
            && let Some(sessions) = users.get_mut(user)
        {
            sessions.remove(&session);
            if sessions.is_empty() {
                users.remove(user);
                self.count -= 1;
            }
            if users.is_empty() {
                self.by_namespace.remove(auth.namespace());
            }
        }
    }

    /// The number of different users in the view.
    pub(crate) fn count(&self, view: &View) -> u64 {
        view.namespace().map_or(self.count, |namespace| {
            self.by_namespace.get(namespace).map_or(0, |users| users.len() as u64)
        })
    }

    pub(crate) fn of(&self, namespace: &Namespace, user: &str) -> impl Iterator<Item = SessionId> {
        let sessions = self.by_namespace.get(namespace).and_then(|users| users.get(user));
        sessions.into_iter().flat_map(SmallSet::iter).copied()
    }

    pub(crate) fn sessions(&self, view: &View, user: &str) -> Vec<SessionId> {
        let in_view = self.by_namespace.iter().filter(|(namespace, _)| view.includes(namespace));
        let sessions = in_view.filter_map(|(_, users)| users.get(user));
        sessions.flat_map(SmallSet::iter).copied().collect()
    }
}

#[cfg(test)]
mod tests {
    use waxwing_base::types::{Namespace, SessionId};
    use waxwing_rights::key::{KeyHash, RANDOM_LEN, generate};
    use waxwing_rights::token::{Audience, Claims, Signer};
    use waxwing_rights::{AccessPolicy, development};
    use waxwing_runtime::supervise::Clock;

    use super::Users;
    use crate::{AuthContext, Authenticator, View};

    /// Clients of the namespaces `acme` and `shop`: users with tokens, and one with a key.
    struct Clients {
        authenticator: Authenticator,
        key: String,
    }

    impl Clients {
        fn new() -> Self {
            let (id, key) = generate(&[1; RANDOM_LEN]);
            let hash = KeyHash::of(key.as_bytes());
            let file = format!(
                "[[issuer]]\nname = \"app\"\nalgorithm = \"HS256\"\nsecret_file = \"s\"\naudience = \"app\"\nnamespaces = [\"*\"]\n\n[[key]]\nid = \"{id}\"\nhash = \"{hash}\"\n"
            );
            let policy = AccessPolicy::parse(&file, &|_, _| Ok(development::SECRET.to_owned()));
            let authenticator = Authenticator::new(Some(policy.unwrap().into()), Clock::new());
            Self { authenticator, key }
        }

        fn user(&self, namespace: &str, subject: &str) -> AuthContext {
            let claims = Claims {
                iss: "app".to_owned(),
                aud: Audience::One("app".to_owned()),
                sub: subject.to_owned(),
                exp: u64::from(u32::MAX),
                namespace: Some(namespace.to_owned()),
                ..Claims::default()
            };
            let signer = Signer::read(development::SECRET).unwrap();
            self.authenticate(&signer.mint(&claims, "").unwrap())
        }

        fn authenticate(&self, credential: &str) -> AuthContext {
            self.authenticator.authenticate("web", Some(credential.as_bytes()), None).unwrap()
        }
    }

    fn session(n: u8) -> SessionId {
        SessionId([n; 16])
    }

    fn of(namespace: &str) -> View {
        View::Namespace(Namespace::parse(namespace).unwrap())
    }

    #[test]
    fn users_count_once_in_each_namespace() {
        let (clients, mut users) = (Clients::new(), Users::default());
        let (ann, bob) = (clients.user("acme", "ann"), clients.user("acme", "bob"));
        let elsewhere = clients.user("shop", "ann");
        let others = [clients.authenticate(&clients.key), clients.user("acme", "")];
        for (auth, n) in [(&ann, 1), (&ann, 2), (&bob, 3), (&elsewhere, 4)] {
            users.insert(auth, session(n));
        }
        others.iter().for_each(|auth| users.insert(auth, session(5)));
        let counts = |users: &Users| [View::All, of("acme"), of("shop")].map(|it| users.count(&it));
        assert_eq!(counts(&users), [3, 2, 1]);
        let mut found = users.sessions(&of("acme"), "ann");
        found.sort_unstable();
        assert_eq!(found, [session(1), session(2)]);
        assert_eq!(users.sessions(&View::All, "ann").len(), 3);
        assert!(users.sessions(&View::All, "").is_empty());

        users.remove(&ann, session(1));
        assert_eq!(counts(&users), [3, 2, 1]);
        for (auth, n) in [(&ann, 2), (&bob, 3), (&elsewhere, 4)] {
            users.remove(auth, session(n));
        }
        others.iter().for_each(|auth| users.remove(auth, session(5)));
        assert_eq!(counts(&users), [0, 0, 0]);
        assert!(users.by_namespace.is_empty());
    }
}
