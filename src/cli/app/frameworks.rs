//! `waxwing app show --for`: the variables with which Laravel and Rails use the nodes.

use anyhow::Context as _;
use http::Uri;
use waxwing_base::app::AppVariable;
use waxwing_rights::signatures::{SignatureScheme, tenant_secret};

use crate::cli::Globals;
use crate::cli::output::{Object, json, line, print_notice};

#[derive(Debug, Clone, Copy, clap::ValueEnum)]
pub(super) enum Framework {
    /// Laravel, and other users of Pusher's libraries.
    #[value(alias = "pusher")]
    Laravel,
    /// Rails with Turbo.
    Rails,
}

pub(super) fn show(
    app: &AppVariable,
    framework: Framework,
    globals: &Globals,
) -> anyhow::Result<()> {
    let scheme = match framework {
        Framework::Laravel => SignatureScheme::Pusher,
        Framework::Rails => SignatureScheme::Turbo,
    };
    let (mut key, mut secret) = (app.name.clone(), scheme.secret(&app.secret));
    let tenant = globals.namespace.as_ref();
    if let Some(tenant) = tenant {
        (key, secret) = (format!("{key}.{tenant}"), tenant_secret(&secret, tenant));
    }
    let url = app.pages.first().context("the app has no address for pages; pass --pages")?;
    let variables = match framework {
        Framework::Laravel => laravel(&url.parse()?, &key, &secret),
        Framework::Rails => {
            let cable = format!("{}/cable/{key}", url.replacen("http", "ws", 1));
            let all = [
                ("WAXWING_URL", url.clone()),
                ("WAXWING_KEY", app.key()),
                ("WAXWING_CABLE_URL", cable),
                ("WAXWING_TURBO_KEY", secret),
            ];
            all.into_iter().chain(tenant.map(|it| ("WAXWING_NAMESPACE", it.to_string()))).collect()
        }
    };
    let table = scheme.as_str();
    print_notice(
        globals,
        &format!("these settings are for an app with [app.{table}] in waxwing.app.toml"),
    );
    if globals.wants_json() {
        return json(
            &variables.iter().fold(Object::default(), |all, (name, it)| all.with(name, it)),
        );
    }
    Ok(variables.iter().try_for_each(|(name, value)| line(&format!("{name}={value}")))?)
}

fn laravel(url: &Uri, key: &str, secret: &str) -> Vec<(&'static str, String)> {
    let (scheme, host) = (url.scheme_str().unwrap_or_default(), url.host().unwrap_or_default());
    let port = &url.port_u16().unwrap_or(if scheme == "https" { 443 } else { 80 }).to_string();
    let path = url.path().trim_end_matches('/');
    // Without the slash, the library for PHP replaces the last part of the path.
    let folder = if path.is_empty() { String::new() } else { format!("{path}/") };
    let all = [
        ("BROADCAST_CONNECTION", "pusher"),
        // Its name before Laravel 11.
        ("BROADCAST_DRIVER", "pusher"),
        // The libraries require an id and a cluster. Nodes need neither.
        ("PUSHER_APP_ID", "1"),
        ("PUSHER_APP_CLUSTER", "mt1"),
        ("PUSHER_APP_KEY", key),
        ("PUSHER_APP_SECRET", secret),
        ("PUSHER_HOST", host),
        ("PUSHER_PORT", port),
        ("PUSHER_SCHEME", scheme),
        ("PUSHER_PATH", &folder),
        ("VITE_PUSHER_APP_CLUSTER", "mt1"),
        ("VITE_PUSHER_APP_KEY", key),
        ("VITE_PUSHER_HOST", host),
        ("VITE_PUSHER_PORT", port),
        ("VITE_PUSHER_SCHEME", scheme),
        ("VITE_PUSHER_PATH", path),
    ];
    let set = all.into_iter().filter(|(_, value)| !value.is_empty());
    set.map(|(name, value)| (name, value.to_owned())).collect()
}
