//! Connects a client with a session, using the options of every command.

use std::time::Duration;

use anyhow::Context as _;
use waxwing_client::{Client, ClientError, Events, Options};

use super::Globals;
use super::failure::Hinted;
use super::output::{print_notice, thousands};
use super::unreachable::unreachable;

/// The options of a client for this command.
pub(super) fn options(globals: &Globals, command: &str) -> anyhow::Result<Options> {
    let mut options = Options::new(globals.node.iter().cloned());
    if let Some(namespace) = &globals.namespace {
        options.namespace = namespace.to_string();
    }
    if let Some(key) = globals.key()? {
        let key = std::str::from_utf8(key.expose()).context("read key: it is not valid UTF-8")?;
        options.key = Some(key.to_owned());
    }
    options.tls = globals.tls()?;
    options.client = format!("waxwing-{command}/{}", env!("CARGO_PKG_VERSION"));
    Ok(options)
}

/// Returns a function that reads the key again.
pub(super) fn current_key(globals: &Globals) -> impl Fn() -> Option<String> + use<> {
    let globals = globals.clone();
    move || String::from_utf8(globals.key().ok()??.expose().to_vec()).ok()
}

fn warn_of_unconfirmed(globals: &Globals, count: usize) {
    let count = thousands(count as u64);
    let what = format!(
        "warning: a connection ended with up to {count} messages that may not have reached a node"
    );
    print_notice(globals, &what);
}

/// Opens a session on the first node of `--node` that accepts it. If none does, the error gives the
/// reason for each address.
pub(super) async fn attach(globals: &Globals, command: &str) -> anyhow::Result<(Client, Events)> {
    attach_with(globals, command, |_| {}).await
}

/// Like `attach`, but `change` can change the client's options first.
pub(super) async fn attach_with(
    globals: &Globals,
    command: &str,
    change: impl FnOnce(&mut Options),
) -> anyhow::Result<(Client, Events)> {
    let mut options = options(globals, command)?;
    change(&mut options);
    globals.warn_of_plaintext(&options.addresses);
    let tried = options.addresses.clone();
    let connecting = Client::connect_with_key(options, globals.timeout, current_key(globals));
    // The client's own error is better, because it names the step that was late.
    let limit = globals.timeout.saturating_add(Duration::from_millis(300));
    match tokio::time::timeout(limit, connecting).await {
        Ok(Ok((client, events))) => {
            let globals = globals.clone();
            client.on_unconfirmed(move |count| warn_of_unconfirmed(&globals, count));
            Ok((client, events))
        }
        Ok(Err(ClientError::Unreachable { tried })) => {
            let tried = tried.iter().map(|(address, why)| format!("\n  {address}: {why}"));
            Err(unreachable(&tried.collect::<String>()))
        }
        Ok(Err(err)) => Err(err.into()),
        Err(_) => {
            let time = humantime::format_duration(globals.timeout);
            let tried =
                tried.iter().map(|address| format!("\n  {address}: no session within {time}"));
            Err(unreachable(&tried.collect::<String>()))
        }
    }
}

/// Ends the session at once, without its linger. The timeout is short, because a script may wait
/// for this command.
pub(super) async fn close(client: &Client) {
    let _ = tokio::time::timeout(Duration::from_millis(500), client.close()).await;
}

/// Converts an error. The hint of a refusal is shown on a line of its own.
pub(super) fn refused(err: ClientError) -> anyhow::Error {
    match err {
        ClientError::Refused(error) if !error.hint.is_empty() => {
            Hinted { what: error.to_string(), hint: error.hint }.into()
        }
        err => err.into(),
    }
}

/// Parses `NAME=VALUE`, for options such as `--header`.
pub(super) fn pair(text: &str) -> Result<(String, String), String> {
    match text.split_once('=') {
        Some((name, value)) if !name.is_empty() => Ok((name.to_owned(), value.to_owned())),
        _ => Err("expected NAME=VALUE".to_owned()),
    }
}
