//! Derives the other secrets of a cluster from its cluster secret, with HKDF-SHA256 and one label
//! for each use.
//!
//! Invariant: the salt and the labels never change, because backends store the derived secrets.

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use ring::hkdf;
use waxwing_base::app::{AppSecret, expand};

use super::development;

const SALT: &[u8] = b"waxwing v1";
const SECRET_LEN_MIN: usize = 32;
/// The old and the new secret, during a replacement.
pub const SECRETS_MAX: usize = 2;
/// Id of the derived admin key.
pub const ADMIN_ID: &str = "cluster-admin";

const RECIPE: &str = "create one with: head -c 32 /dev/urandom | base64";

/// A cluster secret that is strong enough to derive from.
#[derive(Clone)]
pub struct ClusterSecret(hkdf::Prk);

impl ClusterSecret {
    /// `secret` is a line of the file with the cluster secrets.
    pub fn new(secret: &[u8]) -> Result<Self, String> {
        let secret = secret.strip_prefix("\u{feff}".as_bytes()).unwrap_or(secret);
        if secret.len() < SECRET_LEN_MIN {
            return Err(format!(
                "the cluster secret has {} characters, and derived keys need {SECRET_LEN_MIN}; {RECIPE}",
                secret.len()
            ));
        }
        if [development::SECRET, development::HANDLER_SECRET].map(str::as_bytes).contains(&secret) {
            return Err(format!("the cluster secret is a public one of waxwing dev; {RECIPE}"));
        }
        Ok(Self(hkdf::Salt::new(hkdf::HKDF_SHA256, SALT).extract(secret)))
    }

    /// Checks all secrets of a node. There must be one, or two during a replacement.
    pub fn all<'a>(secrets: impl Iterator<Item = &'a [u8]>) -> Result<Vec<Self>, String> {
        let all = secrets.map(Self::new).collect::<Result<Vec<_>, _>>()?;
        match all.len() {
            0 => Err(format!(
                "there is no cluster secret; set cluster.secret_file or WAXWING_CLUSTER_SECRET, and {RECIPE}"
            )),
            1..=SECRETS_MAX => Ok(all),
            len => Err(format!("there are {len} cluster secrets; keep the new and the old one")),
        }
    }

    /// The private key of the authority.
    pub fn authority_seed(&self) -> [u8; 32] {
        expand(&self.0, "authority")
    }

    /// The access key with all rights in all namespaces.
    pub fn admin_key(&self) -> String {
        format!("wx_{ADMIN_ID}_{}", URL_SAFE_NO_PAD.encode(expand(&self.0, "admin")))
    }

    /// `number` is one of the app's `secrets`.
    pub fn app_secret(&self, name: &str, number: u64) -> AppSecret {
        AppSecret::new(expand(&self.0, &format!("app {name} {number}")))
    }
}

impl std::fmt::Debug for ClusterSecret {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("ClusterSecret(..)")
    }
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::ClusterSecret;
    use crate::development;

    #[test]
    fn secret_gives_the_values_of_the_vectors() {
        let cases: Value =
            serde_json::from_str(include_str!("../../../testdata/app-variable.json")).unwrap();
        let expected = &cases["cluster"];
        let secret = ClusterSecret::new(expected["secret"].as_str().unwrap().as_bytes()).unwrap();
        let found = json!({
            "secret": expected["secret"],
            "authority_seed": secret.authority_seed().map(|byte| format!("{byte:02x}")).concat(),
            "admin_key": secret.admin_key(),
            "secret_1_of_shop": secret.app_secret("shop", 1).expose(),
        });
        assert_eq!(&found, expected);
    }

    #[test]
    fn weak_secrets_are_refused() {
        let good = "0123456789abcdef0123456789abcdef";
        for (secrets, expected) in [
            (&[][..], "no cluster secret"),
            (&[&good[1..]], "has 31 characters"),
            (&[good, development::SECRET], "public"),
            (&[good, good, good], "3 cluster secrets"),
        ] {
            let error = ClusterSecret::all(secrets.iter().map(|it| it.as_bytes())).unwrap_err();
            assert!(error.contains(expected) && !error.contains(&good[1..]), "{error}");
        }
    }
}
