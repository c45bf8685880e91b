//! `WAXWING_APP`, the variable that configures a backend, and the values that come from an app's
//! secret.
//!
//! Invariant: errors and debug output contain no part of the secret, wherever it stands.

use std::fmt;

use base64::Engine as _;
use base64::engine::general_purpose::{STANDARD, URL_SAFE_NO_PAD};
use ring::hkdf;
use rustls_pki_types::CertificateDer;

use crate::types::address::check;

pub const VARIABLE: &str = "WAXWING_APP";
/// A name in every certificate of the derived authority. Clients check it for any address.
pub const NODE_NAME: &str = "node.waxwing.internal";

const NAME_LEN_MAX: usize = 28;
/// The value of `ca` for nodes without TLS.
const NO_TLS: &str = "none";
/// The values of `grpc` and `ca` for a public address. Release 0.2.0 refuses both, but would ignore
/// a new part.
const NO_GRPC: &str = "none";
const PUBLIC: &str = "public";
/// In the order in which they are printed. The secret is last, so a cut value is always invalid.
const PARTS: [&str; 6] = ["app", "grpc", "http", "pages", "ca", "secret"];

/// Whether this is a valid name of an app: 1 to 28 of `a-z`, `0-9` and `-`.
pub fn is_app_name(text: &str) -> bool {
    let is_valid = |byte: u8| byte.is_ascii_lowercase() || byte.is_ascii_digit() || byte == b'-';
    (1..=NAME_LEN_MAX).contains(&text.len()) && text.bytes().all(is_valid)
}

/// The id of an app's key.
pub fn key_id(app: &str) -> String {
    format!("app-{app}")
}

/// 32 bytes of HKDF-Expand with SHA-256.
pub fn expand(key: &hkdf::Prk, label: &str) -> [u8; 32] {
    let mut bytes = [0; 32];
    let info = [label.as_bytes()];
    let filled = key.expand(&info, hkdf::HKDF_SHA256).and_then(|okm| okm.fill(&mut bytes));
    filled.expect("SHA-256 has 32 bytes");
    bytes
}

/// The secret of one app. It opens the app's namespaces.
#[derive(Clone, PartialEq, Eq)]
pub struct AppSecret([u8; 32]);

impl AppSecret {
    pub const fn new(bytes: [u8; 32]) -> Self {
        Self(bytes)
    }

    /// The secret as `WAXWING_APP` has it.
    pub fn expose(&self) -> String {
        URL_SAFE_NO_PAD.encode(self.0)
    }

    /// The access key of the app's backend.
    pub fn key(&self, app: &str) -> String {
        format!("wx_{}_{}", key_id(app), URL_SAFE_NO_PAD.encode(self.derive("key")))
    }

    /// The text that signs the app's tokens with HS256.
    pub fn token_secret(&self) -> String {
        URL_SAFE_NO_PAD.encode(self.derive("token"))
    }

    /// The key that signs calls to the app's handler.
    pub fn handler_key(&self) -> [u8; 32] {
        self.derive("handler")
    }

    /// `handler_key` in the format of Standard Webhooks.
    pub fn handler_secret(&self) -> String {
        format!("whsec_{}", STANDARD.encode(self.handler_key()))
    }

    /// The value for one use. A label never changes, because backends store the result.
    pub fn derive(&self, label: &str) -> [u8; 32] {
        expand(&hkdf::Prk::new_less_safe(hkdf::HKDF_SHA256, &self.0), label)
    }
}

impl fmt::Debug for AppSecret {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("AppSecret(..)")
    }
}

/// The value of `WAXWING_APP`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct AppVariable {
    pub name: String,
    /// `HOST:PORT` of each node. Empty for a public address.
    pub grpc: Vec<String>,
    pub http: Vec<String>,
    /// Addresses with `http://` or `https://`, which pages connect to.
    pub pages: Vec<String>,
    /// Empty if the nodes use no TLS, and for a public address.
    pub authorities: Vec<CertificateDer<'static>>,
    pub secret: AppSecret,
}

/// What is wrong with a part of `WAXWING_APP`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("WAXWING_APP: the part {part} {why}; copy the complete output of: waxwing app env")]
pub struct BadPart {
    pub part: &'static str,
    why: &'static str,
}

impl AppVariable {
    /// Ignores white space, quotes around the value, a leading `WAXWING_APP=`, and unknown parts.
    pub fn parse(text: &str) -> Result<Self, BadPart> {
        let text: String =
            text.chars().filter(|c| !c.is_whitespace() && *c != '\u{feff}').collect();
        let text = text.trim_matches(['"', '\'']);
        let text = text.strip_prefix("WAXWING_APP=").unwrap_or(text).trim_matches(['"', '\'']);
        let find = |part: &'static str| {
            let mut values =
                text.split(',').filter_map(|it| it.strip_prefix(part)?.strip_prefix('='));
            match (values.next(), values.next()) {
                (Some(value), None) => Ok(value),
                (None, _) => Err(BadPart { part, why: "is missing" }),
                (Some(_), Some(_)) => Err(BadPart { part, why: "appears twice" }),
            }
        };
        let list = |part, why, is_valid: fn(&str) -> bool| {
            let items: Vec<String> = find(part)?.split('+').map(str::to_owned).collect();
            if items.iter().all(|it| is_valid(it)) { Ok(items) } else { Err(BadPart { part, why }) }
        };
        let name = find("app")?.to_owned();
        if !is_app_name(&name) {
            return Err(BadPart { part: "app", why: "is not the name of an app" });
        }
        let grpc = match find("grpc")? {
            NO_GRPC => Vec::new(),
            _ => list("grpc", "is not a list of HOST:PORT", is_address)?,
        };
        let http = list("http", "is not a list of HOST:PORT", is_address)?;
        let pages = list("pages", "is not a list of http or https addresses", is_pages_url)?;
        let authorities = match find("ca")? {
            ca if (ca == PUBLIC) != grpc.is_empty() => {
                return Err(BadPart { part: "ca", why: "does not fit the part grpc" });
            }
            NO_TLS | PUBLIC => Some(Vec::new()),
            list => list.split('+').map(certificate).collect(),
        };
        let authorities =
            authorities.ok_or(BadPart { part: "ca", why: "is cut, or is not a certificate" })?;
        let secret = URL_SAFE_NO_PAD.decode(find("secret")?).ok();
        let secret = secret.and_then(|bytes| bytes.try_into().ok()).map(AppSecret);
        let secret = secret.ok_or(BadPart { part: "secret", why: "is cut or changed" })?;
        Ok(Self { name, grpc, http, pages, authorities, secret })
    }

    /// Whether `http` has TLS with a certificate that the system trusts, and there is no gRPC.
    pub fn is_public(&self) -> bool {
        self.grpc.is_empty()
    }

    /// The text of the variable, with the secret.
    pub fn expose(&self) -> String {
        let ca: Vec<_> = self.authorities.iter().map(|der| URL_SAFE_NO_PAD.encode(der)).collect();
        let (grpc, ca) = match ca.as_slice() {
            _ if self.is_public() => (NO_GRPC.to_owned(), PUBLIC.to_owned()),
            [] => (self.grpc.join("+"), NO_TLS.to_owned()),
            ca => (self.grpc.join("+"), ca.join("+")),
        };
        let values = [
            self.name.clone(),
            grpc,
            self.http.join("+"),
            self.pages.join("+"),
            ca,
            self.secret.expose(),
        ];
        let parts = PARTS.iter().zip(values).map(|(part, value)| format!("{part}={value}"));
        parts.collect::<Vec<_>>().join(",")
    }

    /// The access key of the backend.
    pub fn key(&self) -> String {
        self.secret.key(&self.name)
    }
}

/// Whether `WAXWING_APP` can hold this `HOST:PORT`.
pub fn is_address(text: &str) -> bool {
    let Some((host, port)) = text.rsplit_once(':') else { return false };
    let is_host = match host.strip_prefix('[').and_then(|rest| rest.strip_suffix(']')) {
        Some(ip) => ip.parse::<std::net::Ipv6Addr>().is_ok(),
        None => !host.is_empty() && consists_of(host, b"-._"),
    };
    let is_port = consists_of(port, b"") && port.parse::<u16>().is_ok_and(|port| port > 0);
    is_host && is_port && check(text).is_ok()
}

/// Whether `WAXWING_APP` can hold this address for pages.
pub fn is_pages_url(text: &str) -> bool {
    let rest = text.strip_prefix("https://").or_else(|| text.strip_prefix("http://"));
    rest.is_some_and(|rest| {
        let (host, path) = rest.split_once('/').unwrap_or((rest, ""));
        (is_address(host) || is_address(&format!("{host}:1"))) && consists_of(path, b"-._~/%")
    })
}

/// Whether the text has only letters, digits and these other characters.
fn consists_of(text: &str, others: &[u8]) -> bool {
    text.bytes().all(|byte| byte.is_ascii_alphanumeric() || others.contains(&byte))
}

/// Decodes a certificate, and checks the length that its first bytes state.
fn certificate(text: &str) -> Option<CertificateDer<'static>> {
    let der = URL_SAFE_NO_PAD.decode(text).ok()?;
    let is_complete = match der.as_slice() {
        [0x30, 0x81, len, rest @ ..] => usize::from(*len) == rest.len(),
        [0x30, 0x82, high, low, rest @ ..] => {
            usize::from(u16::from_be_bytes([*high, *low])) == rest.len()
        }
        _ => false,
    };
    is_complete.then(|| der.into())
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::AppVariable;

    /// The clients for Python and TypeScript use the same cases.
    fn cases() -> Value {
        serde_json::from_str(include_str!("../../../testdata/app-variable.json")).unwrap()
    }

    fn text(value: &Value) -> &str {
        value.as_str().unwrap()
    }

    #[test]
    fn variable_gives_the_values_of_the_vectors() {
        let cases = cases();
        let app = AppVariable::parse(text(&cases["value"])).unwrap();
        let found = json!({
            "app": app.name, "grpc": app.grpc, "http": app.http, "pages": app.pages,
            "authorities": app.authorities.len(), "key": app.key(),
            "token_secret": app.secret.token_secret(), "handler_secret": app.secret.handler_secret(),
        });
        assert_eq!(found, cases["means"]);
        assert_eq!(app.expose(), text(&cases["value"]));
        assert!(!format!("{app:?}").contains(&app.secret.expose()));
        for same in cases["same"].as_array().unwrap() {
            assert_eq!(AppVariable::parse(text(same)).as_ref(), Ok(&app), "{same}");
        }
        assert!(AppVariable::parse(text(&cases["without_tls"])).unwrap().authorities.is_empty());
    }

    #[test]
    fn each_kind_of_address_survives_printing() {
        for kind in ["value", "without_tls", "public"] {
            let app = AppVariable::parse(text(&cases()[kind])).unwrap();
            assert_eq!(app.is_public(), kind == "public");
            assert_eq!(app.expose(), text(&cases()[kind]));
        }
    }

    #[test]
    fn wrong_variable_names_its_part() {
        for case in cases()["bad"].as_array().unwrap() {
            let error = AppVariable::parse(text(&case["value"])).unwrap_err();
            assert_eq!(error.part, text(&case["part"]), "{case}");
        }
    }

    #[test]
    fn variable_is_invalid_wherever_it_is_cut() {
        let cases = cases();
        let value = text(&cases["value"]);
        for len in 0..value.len() {
            assert!(AppVariable::parse(&value[..len]).is_err(), "{len}");
        }
    }
}
