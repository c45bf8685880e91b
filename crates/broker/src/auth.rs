//! Authentication of clients.
//!
//! A front passes its client's credential to the `Authenticator` and receives an `AuthContext`. The
//! broker accepts no request without one. The calling task continues in the run queue of the
//! client's namespace.
//!
//! Invariant: if the node requires keys, the key decides the namespace. The client chooses only
//! among the namespaces of its app, or among all with an admin key.

pub(crate) mod admissions;
pub(crate) mod context;
pub(crate) mod http_writers;
pub(crate) mod removed;
pub(crate) mod renewal;
pub(crate) mod revocation;
mod signed;
pub(crate) mod topic_rules;

use std::fmt;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock};

use parking_lot::RwLock;
use waxwing_base::types::Namespace;
use waxwing_control::service::ControlHandle;
use waxwing_rights::cluster::MissingRules;
use waxwing_rights::{AccessPolicy, Action, AuthError, Claimed, Grant, Handler};
use waxwing_runtime::metrics::names;
use waxwing_runtime::supervise::Clock;

use crate::usage::{NamespaceUsages, NamespaceWatch};
use crate::{AuthContext, Broker, BrokerError, BrokerInner, Incidents};

/// Authenticates clients by the node's access policy. Cheap to clone.
#[derive(Clone)]
pub struct Authenticator(Arc<Inner>, Credentials);

/// Whether an authenticator with a policy requires a key or token.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Credentials {
    Required,
    /// Every client has all rights, within the rules and quotas of its namespace.
    Ignored,
}

struct Inner {
    /// `None` if the node has no policy. The policy can change while the node runs, but not to or
    /// from `None`.
    access: Option<RwLock<Arc<AccessPolicy>>>,
    missing_rules: RwLock<Option<MissingRules>>,
    /// The local Raft state, which lists the removed users.
    control: OnceLock<ControlHandle>,
    stored_removals: RwLock<crate::instances::StoredRemovals>,
    awaits_removals: AtomicBool,
    usages: NamespaceUsages,
    clock: Clock,
    /// Whether a client has sent a token that an unknown key of a known issuer signed.
    has_unknown_signer: AtomicBool,
    incidents: Arc<Incidents>,
}

impl Inner {
    fn check(
        &self,
        access: &AccessPolicy,
        credential: &[u8],
        requested: Option<&Namespace>,
    ) -> Result<Arc<Grant>, AuthError> {
        let now_s = self.clock.unix_ms() / 1_000;
        let grant = access.authenticate_in(credential, requested, now_s).inspect_err(|why| {
            if matches!(why, AuthError::UnknownSigner { .. } | AuthError::KeyPending { .. }) {
                self.has_unknown_signer.store(true, Ordering::Relaxed);
            }
        })?;
        Ok(self.remaining(&grant)?.map_or(grant, Arc::new))
    }
}

impl fmt::Debug for Authenticator {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Authenticator")
            .field("requires_auth", &self.requires_auth())
            .finish_non_exhaustive()
    }
}

impl Authenticator {
    pub fn new(access: Option<Arc<AccessPolicy>>, clock: Clock) -> Self {
        let inner = Inner {
            access: access.map(RwLock::new),
            missing_rules: RwLock::default(),
            control: OnceLock::new(),
            stored_removals: RwLock::default(),
            awaits_removals: AtomicBool::new(false),
            usages: NamespaceUsages::default(),
            clock,
            has_unknown_signer: AtomicBool::new(false),
            incidents: Arc::new(Incidents::new(clock)),
        };
        Self(Arc::new(inner), Credentials::Required)
    }

    /// For a development node without keys. It applies rules and quotas, and only pages need a
    /// token.
    pub fn open(access: Arc<AccessPolicy>, clock: Clock) -> Self {
        Self(Self::new(Some(access), clock).0, Credentials::Ignored)
    }

    /// The authenticator of the port for browsers. It shares the policy and the usage of quotas.
    #[must_use]
    pub fn for_pages(&self) -> Self {
        Self(self.0.clone(), Credentials::Required)
    }

    /// The policy that checks credentials. `None` if clients need no key.
    fn keys(&self) -> Option<&RwLock<Arc<AccessPolicy>>> {
        self.0.access.as_ref().filter(|_| self.1 == Credentials::Required)
    }

    pub(crate) fn clock(&self) -> Clock {
        self.0.clock
    }

    pub fn incidents(&self) -> &Arc<Incidents> {
        &self.0.incidents
    }

    /// Whether clients need a key.
    pub fn requires_auth(&self) -> bool {
        self.keys().is_some()
    }

    /// Whether the node has an app or another issuer of tokens, so that its clients can be users.
    pub fn accepts_tokens(&self) -> bool {
        self.keys().is_some_and(|access| access.read().issuers() > 0)
    }

    /// Why the node refuses the namespaces that may have rules in the cluster, if it does.
    pub fn missing_rules(&self) -> Option<MissingRules> {
        *self.0.missing_rules.read()
    }

    pub(crate) fn set_missing_rules(&self, missing: Option<MissingRules>) {
        *self.0.missing_rules.write() = missing;
    }

    /// The access policy. `None` if the node applies neither keys nor rules.
    pub fn policy(&self) -> Option<Arc<AccessPolicy>> {
        self.0.access.as_ref().map(|access| access.read().clone())
    }

    /// Replaces the access policy. Returns the namespaces in which it may have closed topics, or
    /// `None` if clients need no key. `changed` lists the namespaces whose quotas may differ.
    /// Without it, any quota may differ.
    pub(crate) fn replace_policy(
        &self,
        access: &Arc<AccessPolicy>,
        changed: Option<&[Namespace]>,
    ) -> Option<Vec<Namespace>> {
        let current = self.0.access.as_ref()?;
        // The lock is held only for the exchange. The old policy is dropped without it.
        let before = std::mem::replace(&mut *current.write(), access.clone());
        drop(before);
        Some(self.0.usages.update_quotas(access, changed))
    }

    /// `requested` is the namespace that the client named. If the node requires keys, the key
    /// must open it.
    pub fn authenticate(
        &self,
        front: &'static str,
        credential: Option<&[u8]>,
        requested: Option<Namespace>,
    ) -> Result<AuthContext, BrokerError> {
        let authenticated = self.identify(front, credential, requested);
        authenticated.inspect_err(|error| self.note_refusal(front, credential, error))
    }

    /// Like `authenticate`, for requests about the node. A key that may observe works while the
    /// node lacks the topic rules, so that an operator can repair the cluster.
    pub fn authenticate_operator(
        &self,
        front: &'static str,
        credential: Option<&[u8]>,
        requested: Option<Namespace>,
    ) -> Result<AuthContext, BrokerError> {
        let authenticated = self.check_credential(front, credential, requested);
        let auth =
            authenticated.inspect_err(|error| self.note_refusal(front, credential, error))?;
        auth.may_observe().or_else(|_| self.check_rules_known(&auth))?;
        Ok(auth)
    }

    /// Like `authenticate`, but records no refusal for operators. For clients that may stay
    /// connected without a valid credential.
    pub fn identify(
        &self,
        front: &'static str,
        credential: Option<&[u8]>,
        requested: Option<Namespace>,
    ) -> Result<AuthContext, BrokerError> {
        // Read first. The rules that open the node may also refuse this credential.
        let missing = self.missing_rules();
        let auth = self.check_credential(front, credential, requested)?;
        self.check_open(missing, &auth)?;
        Ok(auth)
    }

    /// The rights of a client on a node that requires no key. A development node has quotas.
    pub fn without_key(&self, front: &'static str, namespace: Namespace) -> AuthContext {
        let Inner { access, usages, clock, .. } = &*self.0;
        let usage = access.as_ref().map(|it| usages.of(&namespace, &it.read(), clock.now()));
        AuthContext { front, usage, ..AuthContext::anonymous(namespace) }
    }

    fn check_credential(
        &self,
        front: &'static str,
        credential: Option<&[u8]>,
        requested: Option<Namespace>,
    ) -> Result<AuthContext, BrokerError> {
        let Some(access) = self.keys() else {
            let namespace = requested.unwrap_or_default();
            waxwing_scheduler::move_to(&namespace);
            return Ok(self.without_key(front, namespace));
        };
        // The lock is held until the quota is looked up. Otherwise a new entry could keep a quota
        // of the old policy.
        let access = access.read();
        let check = |credential| self.0.check(&access, credential, requested.as_ref());
        // Read first, because the removals may arrive during the check.
        let awaits_removals = self.awaits_removals();
        let checked = credential.map_or(Err(AuthError::Missing), check);
        if awaits_removals && checked.as_ref().is_ok_and(|grant| grant.subject().is_some()) {
            return Err(BrokerError::RulesUnknown);
        }
        if let (Some(credential), Err(why)) = (credential, &checked)
            && self.missing_rules().is_some()
            && access.may_be_in_cluster(credential, why)
        {
            return Err(BrokerError::RulesUnknown);
        }
        let refusal = |why: AuthError| match why {
            AuthError::OtherApp => ("namespace", BrokerError::OtherNamespace),
            why => (why.reason(), BrokerError::Auth(why)),
        };
        let authenticated = checked.map_err(refusal).and_then(|grant| match requested {
            Some(requested) if requested != grant.namespace => {
                Err(("namespace", BrokerError::OtherNamespace))
            }
            _ => {
                waxwing_scheduler::move_to(&grant.namespace);
                let now = self.0.clock.now();
                let usage = Some(self.0.usages.of(&grant.namespace, &access, now));
                Ok(AuthContext {
                    namespace: grant.namespace.clone(),
                    grant: Some(grant),
                    usage,
                    front,
                })
            }
        });
        authenticated.map_err(|(reason, error)| {
            count_failure(front, reason);
            error
        })
    }

    fn note_refusal(&self, front: &'static str, credential: Option<&[u8]>, error: &BrokerError) {
        // The status reports this as a problem of the node.
        if *error == BrokerError::RulesUnknown {
            return;
        }
        let Some(access) = self.policy() else { return };
        let read = |credential: &[u8]| match error {
            BrokerError::Auth(why) => access.claimed(credential, why),
            // The credential itself is valid.
            _ => match access.authenticate(credential, self.0.clock.unix_ms() / 1_000) {
                Ok(grant) => Claimed::of(&grant),
                Err(why) => access.claimed(credential, &why),
            },
        };
        let claimed = || credential.map(read).unwrap_or_default();
        self.0.incidents.refuse_credential(front, credential, error, claimed);
    }
}

impl Authenticator {
    /// Whether this credential allows observing the node. An invalid one counts as a failed
    /// authentication, a missing one does not.
    pub fn may_observe(&self, front: &'static str, credential: Option<&[u8]>) -> bool {
        let (Some(access), Some(credential)) = (self.keys(), credential) else {
            return !self.requires_auth();
        };
        let grant = self.0.check(&access.read(), credential, None);
        grant
            .map_err(|why| count_failure(front, why.reason()))
            .is_ok_and(|grant| grant.rules.allows(Action::Observe))
    }

    /// Whether `authenticate` would accept this credential. Counts no failures.
    pub fn accepts(&self, credential: Option<&[u8]>, requested: Option<Namespace>) -> bool {
        let namespace = match (self.keys(), credential) {
            (None, _) => Some(requested.unwrap_or_default()),
            (Some(_), None) => None,
            (Some(access), Some(credential)) => {
                let grant = self.0.check(&access.read(), credential, requested.as_ref());
                grant.ok().map(|grant| grant.namespace.clone())
            }
        };
        namespace.inspect(waxwing_scheduler::move_to).is_some()
    }

    /// Whether the rules of this namespace are in the application's file.
    pub fn is_of_app(&self, namespace: &str) -> bool {
        self.0.access.as_ref().is_some_and(|access| access.read().app_of(namespace).is_some())
    }

    /// Counts the messages that the namespace publishes on this node. `None` if this node has had
    /// no client of the namespace, or requires no keys.
    pub(crate) fn watch_namespace(&self, namespace: &Namespace) -> Option<NamespaceWatch> {
        self.0.usages.find(namespace).map(NamespaceWatch::begin)
    }

    /// Whether a client has sent a token with an unknown key since the last call. The token's
    /// issuer may have published a new key.
    pub fn take_unknown_signer(&self) -> bool {
        self.0.has_unknown_signer.swap(false, Ordering::Relaxed)
    }
}

/// Published keys of a token issuer that the node could not read.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct UnreadKeys {
    pub address: String,
    pub why: String,
    /// Whether the node uses keys that it has read before.
    pub has_older: bool,
}

/// The keys and issuers that the node accepts, for its status.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct AuthReport {
    pub requires_auth: bool,
    /// Whether the node applies neither quotas nor topic rules.
    pub ignores_rules: bool,
    /// Keys of the access file.
    pub keys: usize,
    /// Token issuers of the access file.
    pub issuers: usize,
    /// Keys stored in the cluster.
    pub cluster_keys: usize,
    /// Cluster keys with the id of a key in the access file. This node uses the file's key.
    pub overridden: usize,
    /// Whether new clients are refused if they use a cluster key, because this node has had no Raft
    /// leader for too long.
    pub rejects_cluster_keys: bool,
    pub unread_keys: Vec<UnreadKeys>,
    pub missing_rules: Option<MissingRules>,
    /// Whether the node applies topic rules that are stored in the cluster.
    pub has_cluster_rules: bool,
}

impl AuthReport {
    /// Whether no client can authenticate, because there is no key and no issuer.
    pub const fn rejects_everyone(&self) -> bool {
        let has_none = self.keys == 0 && self.issuers == 0 && self.cluster_keys == 0;
        // A node without the Raft state does not know whether the cluster has keys.
        self.requires_auth && has_none && self.missing_rules.is_none()
    }
}

impl Authenticator {
    pub fn report(&self) -> AuthReport {
        let Some(access) = self.keys() else {
            return AuthReport { ignores_rules: self.0.access.is_none(), ..AuthReport::default() };
        };
        let access = access.read().clone();
        let unread_keys = access.published().iter().filter_map(|(address, set)| {
            let why = set.failure.as_ref()?.to_string();
            let has_older = !set.keys.is_empty();
            Some(UnreadKeys { address: address.to_string(), why, has_older })
        });
        AuthReport {
            requires_auth: true,
            ignores_rules: false,
            keys: access.keys(),
            issuers: access.issuers(),
            cluster_keys: access.cluster_keys(),
            overridden: access.overridden(),
            rejects_cluster_keys: access.rejects_cluster_keys(),
            unread_keys: unread_keys.collect(),
            missing_rules: self.missing_rules(),
            has_cluster_rules: access.has_cluster_rules(),
        }
    }

    /// The handler of a topic. Use `AuthContext::join_handler` for a client.
    pub fn topic_handler(&self, namespace: &Namespace, topic: &str) -> Option<Arc<Handler>> {
        let quota = self.policy()?.first_quota(namespace)?;
        quota.rules.as_ref()?.handler(topic.as_bytes()).cloned()
    }

    /// Whether the access file has a key with this id. Such a key takes precedence over a cluster
    /// key.
    pub fn has_file_key(&self, id: &str) -> bool {
        self.0.access.as_ref().is_some_and(|access| access.read().has_file_key(id))
    }

    /// Whether the node ignores the cluster's namespace or template of this name, because its
    /// access file has an entry for it.
    pub fn overrides_namespace(&self, name: &str) -> bool {
        self.0.access.as_ref().is_some_and(|access| access.read().overrides_namespace(name))
    }
}

fn count_failure(front: &'static str, reason: &'static str) {
    metrics::counter!(names::AUTH_FAILURES, "front" => front, "reason" => reason).increment(1);
}

/// The key of an `Authorization` header. `None` if the scheme is not `Bearer`.
pub fn bearer(header: &[u8]) -> Option<&[u8]> {
    const SCHEME: &[u8] = b"bearer ";
    let (scheme, key) = header.split_at_checked(SCHEME.len())?;
    scheme.eq_ignore_ascii_case(SCHEME).then(|| key.trim_ascii())
}

impl Broker {
    pub fn authenticator(&self) -> &Authenticator {
        &self.shared.authenticator
    }

    /// Checks that the client would still be accepted. Use this after a long wait.
    pub fn recheck_auth(&self, auth: &AuthContext) -> Result<(), BrokerError> {
        let clock = self.shared.authenticator.0.clock;
        if auth.expires_at(clock).is_some_and(|end| end <= clock.now()) {
            return Err(BrokerError::Auth(AuthError::Expired));
        }
        self.shared.check_not_revoked(auth)
    }
}

impl BrokerInner {
    /// Rejects a client whose key was revoked, or whose user was removed, after it authenticated.
    pub(crate) fn check_not_revoked(&self, auth: &AuthContext) -> Result<(), BrokerError> {
        self.authenticator.check_not_removed(auth)?;
        let Some(access) = &self.authenticator.0.access else { return Ok(()) };
        let may_connect = auth.grant.is_some() || !self.authenticator.requires_auth();
        let is_valid = may_connect && auth.is_still_granted_by(&access.read());
        if is_valid { Ok(()) } else { Err(BrokerError::Auth(AuthError::Unknown)) }
    }
}

#[cfg(test)]
mod tests {
    use waxwing_base::types::{ClusterName, Namespace, TopicHasher};
    use waxwing_rights::key::{KeyHash, RANDOM_LEN, generate};
    use waxwing_rights::{AccessPolicy, AuthError, Right};
    use waxwing_runtime::supervise::Clock;

    use super::{AuthContext, Authenticator};
    use crate::BrokerError;

    fn authenticator_with_key(more: &str) -> (Authenticator, String) {
        let (id, text) = generate(&[3; RANDOM_LEN]);
        let hash = KeyHash::of(text.as_bytes());
        let file =
            format!("[[key]]\nid = \"{id}\"\nhash = \"{hash}\"\nnamespace = \"acme\"\n{more}");
        (
            Authenticator::new(
                Some(AccessPolicy::parse(&file, &|_, _| Err(String::new())).unwrap().into()),
                Clock::new(),
            ),
            text,
        )
    }

    #[test]
    fn key_grants_only_its_own_namespace() {
        let (authenticator, key) = authenticator_with_key("publish = [\"*\"]");
        let shop = Namespace::parse("shop").unwrap();
        let acme = Namespace::parse("acme").unwrap();
        let authenticate = |credential: Option<&str>, requested: Option<&Namespace>| {
            authenticator.authenticate("grpc", credential.map(str::as_bytes), requested.cloned())
        };
        assert_eq!(authenticate(None, None), Err(BrokerError::Auth(AuthError::Missing)));
        assert_eq!(
            authenticate(Some("x"), Some(&acme)),
            Err(BrokerError::Auth(AuthError::Malformed))
        );
        assert_eq!(authenticate(Some(&key), Some(&shop)), Err(BrokerError::OtherNamespace));
        assert_eq!(authenticate(Some(&key), Some(&acme)), authenticate(Some(&key), None));
        let auth = authenticate(Some(&key), None).unwrap();
        assert_eq!(auth.namespace(), &acme);
        let hasher = TopicHasher::new(&ClusterName::parse("c").unwrap());
        let topic = |namespace: &Namespace| hasher.topic(namespace, "t", 10).unwrap();
        let may_publish = |topic: &_| {
            let message = waxwing_pubsub::Messages::single(bytes::Bytes::new());
            auth.may_publish(topic, &message)
        };
        assert_eq!(may_publish(&topic(&acme)), Ok(()));
        assert_eq!(may_publish(&topic(&acme.sharded())), Ok(()));
        assert_eq!(may_publish(&topic(&shop)), Err(BrokerError::OtherNamespace));
        assert_eq!(
            auth.may_subscribe(&topic(&acme), &crate::auth::admissions::NONE),
            Err(BrokerError::Forbidden(Right::Subscribe))
        );
        assert_eq!(auth.may_observe(), Err(BrokerError::Forbidden(Right::Observe)));
    }

    #[test]
    fn only_bearer_headers_hold_a_key() {
        for (header, key) in [
            ("Bearer wx_a_b", Some("wx_a_b")),
            ("bearer  x ", Some("x")),
            ("Bearer ", Some("")),
            ("Bearer", None),
            ("Basic eDp5", None),
            ("", None),
        ] {
            assert_eq!(super::bearer(header.as_bytes()), key.map(str::as_bytes), "{header}");
        }
    }

    #[test]
    fn node_without_keys_accepts_any_client() {
        let authenticator = Authenticator::new(None, Clock::new());
        let auth = authenticator.authenticate("grpc", Some(b"whatever"), None).unwrap();
        assert_eq!(auth, AuthContext::anonymous(Namespace::default()));
        assert!(auth.may_admin().is_ok() && auth.may_see_topic(b"t"));
    }
}
