//! Finds out who a client is, from the places where clients can put a token or key.
//!
//! Invariants: a credential is never logged. Cookies authenticate no client, because another site
//! could then connect as the user.

use std::fmt;
use std::sync::Arc;

use axum::http::request::Parts;
use axum::http::{HeaderMap, HeaderName, StatusCode, header};
use base64::Engine as _;
use base64::engine::general_purpose::{STANDARD_NO_PAD, URL_SAFE_NO_PAD};
use waxwing_base::types::Namespace;
use waxwing_broker::{AuthContext, BrokerError, bearer};
use waxwing_front::headers;
use waxwing_rights::AuthError;

use super::origin::origin_of;
use super::refusal::Refusal;
use super::{FRONT, WebInner};

/// What precedes the token of phoenix.js in `Sec-WebSocket-Protocol`.
const TOKEN_PROTOCOL: &str = "base64url.bearer.phx.";
/// The sub-protocol that the server must answer if a client offers it.
pub(super) const SUB_PROTOCOL: &str = "phoenix";

static PHOENIX_TOKEN: HeaderName = HeaderName::from_static("x-phoenix-authtoken");
static API_KEY: HeaderName = HeaderName::from_static("apikey");

/// Parameters of a query that can hold a token or key, the first one with precedence.
const PARAMETERS: [&str; 3] = ["access_token", "token", "apikey"];

/// A token or key that is not checked yet.
#[derive(Clone, PartialEq, Eq)]
pub(super) struct Credential(Arc<[u8]>);

impl fmt::Debug for Credential {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Credential(..)")
    }
}

/// Who a client is when it connects.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Identity {
    Known(AuthContext),
    /// The token is valid, but has expired. The client may connect, and joins with a new token.
    /// Refusing it would make it connect again and again with the old one.
    Expired,
    /// The client sent no valid credential. It can still send one with each join. Supabase clients
    /// connect with the key of their project, which no node knows.
    Unknown,
}

impl Credential {
    pub(super) fn new(text: &[u8]) -> Option<Self> {
        (!text.is_empty()).then(|| Self(text.into()))
    }

    /// Whether this is the public key of a Supabase project: a publishable key, or an older token
    /// with the role `anon`. Nothing is verified, so the result must grant no right.
    pub(super) fn is_of_supabase_project(&self) -> bool {
        let has_role_anon = || {
            let claims = URL_SAFE_NO_PAD.decode(self.claims_part()?).ok()?;
            Some(serde_json::from_slice::<serde_json::Value>(&claims).ok()?["role"] == "anon")
        };
        self.0.starts_with(b"sb_publishable_") || has_role_anon() == Some(true)
    }

    /// The claims of a token in base64, without verification.
    pub(super) fn claims_part(&self) -> Option<&[u8]> {
        self.0.split(|byte| *byte == b'.').nth(1)
    }

    /// The credential of a request. A user's token in a header precedes the page's key in the
    /// query.
    pub(super) fn of_request(headers: &HeaderMap, query: Option<&str>) -> Option<Self> {
        let of_header =
            |name: &HeaderName| headers.get(name).and_then(|value| Self::new(value.as_bytes()));
        let authorization = headers.get(header::AUTHORIZATION);
        of_protocols(headers)
            .or_else(|| of_header(&PHOENIX_TOKEN))
            .or_else(|| authorization.and_then(|value| Self::new(bearer(value.as_bytes())?)))
            .or_else(|| of_header(&API_KEY))
            .or_else(|| of_query(query?))
    }
}

/// The token in `Sec-WebSocket-Protocol`. phoenix.js writes it in standard base64, despite the
/// prefix.
fn of_protocols(headers: &HeaderMap) -> Option<Credential> {
    let encoded = protocols(headers).find_map(|protocol| protocol.strip_prefix(TOKEN_PROTOCOL))?;
    let encoded = encoded.trim_end_matches('=');
    let decoded = STANDARD_NO_PAD.decode(encoded).or_else(|_| URL_SAFE_NO_PAD.decode(encoded));
    Credential::new(&decoded.ok()?)
}

/// The sub-protocols that a client offers.
pub(super) fn protocols(headers: &HeaderMap) -> impl Iterator<Item = &str> {
    let values = headers.get_all(header::SEC_WEBSOCKET_PROTOCOL).iter();
    values.filter_map(|value| value.to_str().ok()).flat_map(|value| value.split(',')).map(str::trim)
}

fn of_query(query: &str) -> Option<Credential> {
    PARAMETERS.iter().find_map(|name| Credential::new(parameter(query, name)?.as_bytes()))
}

/// A parameter of a query.
pub(super) fn parameter(query: &str, name: &str) -> Option<String> {
    // Decoding costs more than this search.
    let may_be_it = |pair: &&[u8]| pair.starts_with(name.as_bytes()) || pair.contains(&b'%');
    let pairs = query.as_bytes().split(|byte| *byte == b'&').filter(may_be_it);
    let mut parameters = pairs.filter_map(|pair| form_urlencoded::parse(pair).next());
    parameters.find(|(found, _)| found == name).map(|(_, value)| value.into_owned())
}

impl WebInner {
    /// The namespace that a request names. Each credential of the client must open it.
    pub(super) fn named_namespace(&self, parts: &Parts) -> Result<Option<Namespace>, Refusal> {
        let named = headers::namespace(&parts.headers, parts.uri.query())?;
        // This port is public, so a name alone must not open a tenant.
        if !self.deps.authenticator.requires_auth()
            && named.as_ref().is_some_and(|named| *named != Namespace::default())
        {
            let message = "without keys, the port for browsers has only the namespace default; \
                           use the HTTP port, or give the nodes an application's file";
            return Err(Refusal::new(StatusCode::FORBIDDEN, "other_namespace", message));
        }
        Ok(named)
    }

    pub(super) fn authenticate_request(&self, parts: &Parts) -> Result<AuthContext, Refusal> {
        let credential = Credential::of_request(&parts.headers, parts.uri.query());
        let auth = self.authenticate(credential.as_ref(), self.named_namespace(parts)?)?;
        self.check_app_origin(origin_of(&parts.headers), auth.namespace())?;
        Ok(auth)
    }

    /// Authenticates a client. Without a credential, this fails only if the node requires one.
    pub(super) fn authenticate(
        &self,
        credential: Option<&Credential>,
        named: Option<Namespace>,
    ) -> Result<AuthContext, BrokerError> {
        self.deps.authenticator.authenticate(
            FRONT,
            credential.map(|credential| &*credential.0),
            named,
        )
    }

    /// Identifies a client that connects. An invalid credential is no error here: the refusal of a
    /// join can name the reason, and a page can't see why its connection is refused.
    pub(super) fn identify(
        &self,
        credential: Option<&Credential>,
        named: Option<Namespace>,
        origin: Option<&str>,
    ) -> Result<Identity, BrokerError> {
        if credential.is_none() && self.deps.authenticator.requires_auth() {
            return Ok(Identity::Unknown);
        }
        let credential = credential.map(|credential| &*credential.0);
        match self.deps.authenticator.identify(FRONT, credential, named) {
            Ok(auth) if self.check_app_origin(origin, auth.namespace()).is_err() => {
                Ok(Identity::Unknown)
            }
            Ok(auth) => Ok(Identity::Known(auth)),
            Err(BrokerError::Auth(AuthError::Expired)) => Ok(Identity::Expired),
            Err(BrokerError::Auth(_) | BrokerError::OtherNamespace) => Ok(Identity::Unknown),
            Err(error) => Err(error),
        }
    }
}

#[cfg(test)]
mod tests {
    use axum::http::{HeaderMap, HeaderName, HeaderValue};

    use super::{Credential, protocols};

    fn headers(header: Option<(&'static str, &'static str)>) -> HeaderMap {
        let pair = |(name, value)| (HeaderName::from_static(name), HeaderValue::from_static(value));
        header.map(pair).into_iter().collect()
    }

    #[test]
    fn key_of_supabase_project_is_recognized() {
        for (text, expected) in [
            ("sb_publishable_x", true),
            // The claims {"role":"anon"} and {"role":"user"}.
            ("e30.eyJyb2xlIjoiYW5vbiJ9.c2ln", true),
            ("e30.eyJyb2xlIjoidXNlciJ9.c2ln", false),
            ("wx_id_secret", false),
        ] {
            let credential = Credential::new(text.as_bytes()).unwrap();
            assert_eq!(credential.is_of_supabase_project(), expected, "{text}");
        }
    }

    #[test]
    fn credential_is_found_where_clients_put_it() {
        let protocol = ("sec-websocket-protocol", "phoenix, base64url.bearer.phx.dGVhLjc");
        for (header, query, expected) in [
            (Some(protocol), None, Some("tea.7")),
            (Some(("authorization", "Bearer a")), Some("apikey=b"), Some("a")),
            (Some(("apikey", "a")), None, Some("a")),
            (Some(("x-phoenix-authtoken", "a")), None, Some("a")),
            (None, Some("vsn=2.0.0&apikey=a%2Eb&"), Some("a.b")),
            (None, Some("apikey=b&access_token=a"), Some("a")),
            (Some(("cookie", "token=a")), Some("id=ann"), None),
            (Some(("authorization", "Basic a")), Some("apikey="), None),
        ] {
            let found = Credential::of_request(&headers(header), query);
            assert_eq!(found, expected.and_then(|text| Credential::new(text.as_bytes())));
            assert!(!format!("{found:?}").contains("tea"), "a credential is shown");
        }
        assert_eq!(protocols(&headers(Some(protocol))).next(), Some("phoenix"));
    }
}
