//! Makes the options of a client from `WAXWING_APP`. No error shows a part of its value.

use std::path::Path;

use rand::seq::SliceRandom as _;
use waxwing_base::app::{AppVariable, VARIABLE};
use waxwing_base::dotenv;

use crate::{ClientError, ClientTls, Options};

impl Options {
    /// The addresses, the authority and the key from the variable `WAXWING_APP`. Without the
    /// variable, they come from its line in the file `.env` of the current folder.
    ///
    /// ```no_run
    /// # use waxwing_client::{Client, ClientError, Options};
    /// # async fn connect() -> Result<(), ClientError> {
    /// let options = Options { namespace: "tenant-7".to_owned(), ..Options::from_env()? };
    /// let (client, events) = Client::connect(options).await?;
    /// # Ok(())
    /// # }
    /// ```
    pub fn from_env() -> Result<Self, ClientError> {
        Self::from_app(&app_value()?)
    }

    /// Like `from_env`, with the value of `WAXWING_APP`. Both refuse a public address.
    pub fn from_app(value: &str) -> Result<Self, ClientError> {
        let app = AppVariable::parse(value).map_err(|bad| {
            let text = bad.to_string();
            invalid(text.trim_start_matches(VARIABLE).trim_start_matches(": ").to_owned())
        })?;
        if app.is_public() {
            return Err(invalid(NO_GRPC.to_owned()));
        }
        let tls = (!app.authorities.is_empty()).then(|| ClientTls::derived(&app.authorities, None));
        let tls = tls.transpose().map_err(|what| invalid(format!("the part ca {what}")))?;
        let mut options = Self { key: Some(app.key()), tls, ..Self::new(app.grpc) };
        // Otherwise all clients of the app would connect to its first node.
        options.addresses.shuffle(&mut rand::rng());
        Ok(options)
    }
}

const NO_GRPC: &str = "has a public address, and this client needs gRPC; use the HTTP API with the key of `waxwing app show`";
const UNSET: &str = "is not set, and .env has no such line; run `waxwing init` for development, or `waxwing app env` for production";

pub(crate) fn app_value() -> Result<String, ClientError> {
    variable(VARIABLE)
        .or_else(|| dotenv::get(&dotenv_text(), VARIABLE).map(str::to_owned))
        .ok_or_else(|| invalid(UNSET.to_owned()))
}

fn invalid(reason: String) -> ClientError {
    ClientError::BadAddress { address: VARIABLE.to_owned(), reason }
}

/// The value of a variable, unless it is empty.
pub fn variable(name: &str) -> Option<String> {
    let value = std::env::var_os(name)?.to_string_lossy().into_owned();
    Some(value).filter(|value| !value.trim().is_empty())
}

/// The text of `.env` in the current folder. Other programs share this name, so the text is empty
/// if it can't be read, and lines in other encodings are no error.
#[expect(clippy::disallowed_methods, reason = "no node calls it")]
pub fn dotenv_text() -> String {
    let path = Path::new(dotenv::FILE);
    // Reading a pipe would wait for a writer.
    let bytes = path.is_file().then(|| std::fs::read(path).ok()).flatten();
    waxwing_base::text::decode(&bytes.unwrap_or_default()).unwrap_or_else(|lossy| lossy)
}
