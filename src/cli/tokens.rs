//! `waxwing token`: signs tokens like an application server, and shows them. Both commands need no
//! node. The check of a token reads the keys that its issuer publishes.
//!
//! A token is a secret until it expires. It comes from a file or standard input, never from the
//! arguments.

use std::io::Read as _;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use anyhow::Context as _;
use clap::{Args, Subcommand};
use serde_json::{Map, Value};
use waxwing_base::app::AppVariable;
use waxwing_config::secrets::{read_access, read_private};
use waxwing_config::text::decode;
use waxwing_node::with_published_keys;
use waxwing_rights::token::{Audience, Claims, Signer, TOKEN_LEN_MAX, inspect};
use waxwing_rights::{AccessPolicy, AuthError, Grant};
use waxwing_runtime::supervise::Clock;

use super::failure::Usage;
use super::output::{escape, json, line, print_notice};
use super::rights::RightsArgs;
use super::{Globals, implied};

#[derive(Debug, Args)]
#[command(
    after_help = "Examples:\n  waxwing token mint --subject ann --subscribe 'room:*'      # with WAXWING_APP or .env\n  \
                  waxwing token mint --issuer https://app.example.com --sign-with app.secret -n acme --subscribe 'room:*' --expires 1h\n  \
                  waxwing token inspect token.jwt\n  waxwing token inspect --file access.toml < token.jwt"
)]
pub struct TokenArgs {
    #[command(subcommand)]
    command: TokenCommand,
}

#[derive(Debug, Subcommand)]
enum TokenCommand {
    /// Sign a token and print it.
    #[command(visible_alias = "create")]
    Mint(Box<MintArgs>),
    /// Show the claims of a token. With --file, also check whether a node with that file accepts
    /// it.
    Inspect(InspectArgs),
}

#[derive(Debug, Args)]
struct MintArgs {
    /// Name of the issuer, as in the nodes' access file.
    #[arg(long, value_name = "NAME", requires = "sign_with")]
    issuer: Option<String>,
    /// Id of the issuer's key.
    #[arg(long, value_name = "ID", default_value = "", requires = "sign_with")]
    kid: String,
    /// File with the issuer's shared secret (HS256) or private key in PEM (EdDSA). Default: the
    /// secret of the app in WAXWING_APP.
    #[arg(long, value_name = "FILE", requires = "issuer")]
    sign_with: Option<PathBuf>,
    /// Audience, as in the issuer's entry.
    #[arg(long, value_name = "NAME", default_value = "waxwing")]
    audience: String,
    /// Name of the client.
    #[arg(long, value_name = "NAME", default_value = "")]
    subject: String,
    /// Role of PostgreSQL, whose policies decide which postgres_changes the client receives.
    #[arg(long, value_name = "NAME")]
    role: Option<String>,
    /// Time until the token expires.
    #[arg(long, value_name = "TIME", default_value = "1h", value_parser = super::globals::duration)]
    expires: Duration,
    /// What other users see of the client in presence lists, such as '{"name":"Alice"}'.
    #[arg(long, value_name = "JSON", value_parser = object)]
    info: Option<Map<String, Value>>,
    #[command(flatten)]
    rights: RightsArgs,
}

#[derive(Debug, Args)]
struct InspectArgs {
    /// File with the token. Default: standard input.
    #[arg(value_name = "FILE")]
    token: Option<PathBuf>,
    /// Access file to check the token with.
    #[arg(long, value_name = "FILE")]
    file: Option<PathBuf>,
}

pub(super) async fn run(args: TokenArgs, globals: &Globals) -> anyhow::Result<()> {
    match args.command {
        TokenCommand::Mint(args) => mint(*args, globals),
        TokenCommand::Inspect(args) => show(&args, globals).await,
    }
}

fn object(text: &str) -> Result<Map<String, Value>, String> {
    serde_json::from_str(text).map_err(|_| "must be a JSON object".to_owned())
}

fn now_s() -> u64 {
    Clock::new().unix_ms() / 1_000
}

fn mint(args: MintArgs, globals: &Globals) -> anyhow::Result<()> {
    if !args.rights.serve.is_empty() {
        let what = "in a token, --serve only lets --subscribe and --presence skip the handler; to send events, use state or jobs, or remove users, use the key of WAXWING_APP, or: waxwing key create --serve PATTERN";
        if args.rights.is_empty() && args.role.is_none() {
            return Err(Usage(what.to_owned()).into());
        }
        print_notice(globals, what);
    }
    if args.rights.is_empty() && args.role.is_none() {
        let what = "the token would have no rights; add --publish, --subscribe, --presence, --lease or --role";
        return Err(Usage(what.to_owned()).into());
    }
    let (issuer, signer) = match args.issuer.zip(args.sign_with) {
        Some((issuer, file)) => {
            let text = read_private(&file).map_err(anyhow::Error::msg)?;
            let shown = file.display();
            (issuer, Signer::read(&text).map_err(|what| anyhow::anyhow!("{shown} {what}"))?)
        }
        None => {
            let what = "there is no secret to sign with; set WAXWING_APP, run the command in the folder that has the .env of waxwing init, or add --issuer NAME --sign-with FILE";
            let app = implied::app().map_err(Usage)?.ok_or_else(|| Usage(what.to_owned()))?;
            (app.name, Signer::Secret(app.secret.token_secret().into_bytes()))
        }
    };
    let now = now_s();
    let claims = Claims {
        iss: issuer,
        aud: Audience::One(args.audience),
        sub: args.subject,
        exp: now.saturating_add(args.expires.as_secs().max(1)),
        nbf: None,
        iat: Some(now),
        namespace: globals.namespace.as_ref().map(ToString::to_string),
        info: args.info.map(Value::Object),
        role: args.role,
        rights: args.rights.to_raw(globals),
    };
    Ok(line(&signer.mint(&claims, &args.kid).map_err(anyhow::Error::msg)?)?)
}

/// Checks a token with the app's secret. The variable lacks the app's namespaces, so all pass.
fn check_signature(
    app: &AppVariable,
    token: &str,
) -> anyhow::Result<Result<Arc<Grant>, AuthError>> {
    let entry = format!(
        "[[issuer]]\nname = \"{}\"\nalgorithm = \"HS256\"\nsecret_file = \"secret\"\naudience = \"waxwing\"\nnamespaces = [\"*\"]",
        app.name
    );
    let access = AccessPolicy::parse(&entry, &|_, _| Ok(app.secret.token_secret()));
    let access = access.map_err(|_| anyhow::anyhow!("WAXWING_APP can't verify tokens"))?;
    Ok(access.authenticate(token.as_bytes(), now_s()))
}

async fn show(args: &InspectArgs, globals: &Globals) -> anyhow::Result<()> {
    let mut bytes = Vec::new();
    match &args.token {
        Some(path) => {
            bytes = std::fs::read(path).with_context(|| format!("read {}", path.display()))?;
        }
        None => {
            // In UTF-16, a token has twice as many bytes.
            std::io::stdin().take(TOKEN_LEN_MAX as u64 * 2 + 8).read_to_end(&mut bytes)?;
        }
    }
    let text = decode(&bytes).map_err(|what| anyhow::anyhow!("the token {what}"))?;
    let text = text.trim();
    let Some((header, claims)) = inspect(text) else {
        anyhow::bail!(
            "this is not a token: a token has three parts of base64url, with dots between them"
        );
    };
    let app = implied::app().ok().flatten().filter(|app| claims["iss"] == app.name.as_str());
    let verdict = match &args.file {
        None => app.as_ref().map(|app| check_signature(app, text)).transpose()?,
        Some(path) => {
            let access = read_access(path).map_err(anyhow::Error::msg)?;
            let access = access.map_err(|faults| {
                let lines: Vec<String> =
                    faults.iter().map(|one| super::keys::fault_line(path, one)).collect();
                anyhow::anyhow!(lines.join("\n"))
            })?;
            let access = with_published_keys(access).await;
            for (address, set) in access.published().iter() {
                if let Some(why) = &set.failure {
                    print_notice(globals, &format!("can't read the keys at {address}: {why}"));
                }
            }
            for note in access.notes_on(text.as_bytes()) {
                print_notice(globals, &note);
            }
            Some(access.authenticate(text.as_bytes(), now_s()))
        }
    };
    if globals.wants_json() {
        let is_valid = verdict.as_ref().map(Result::is_ok);
        json(&serde_json::json!({ "header": header, "claims": claims, "believed": is_valid }))?;
    } else {
        let pretty = |value| serde_json::to_string_pretty(value).map(|text| escape(&text));
        line(&format!("{}\n{}", pretty(&header)?, pretty(&claims)?))?;
    }
    match verdict {
        None => {
            let what = "the token was not verified; add --file access.toml, or set WAXWING_APP to the app that has signed it";
            print_notice(globals, what);
        }
        Some(Ok(_)) if args.file.is_none() => {
            let what =
                "valid for WAXWING_APP; nodes also check the app's namespaces and token_lifetime";
            print_notice(globals, what);
        }
        Some(Ok(grant)) => print_notice(globals, &format!("valid: namespace {}", grant.namespace)),
        // This command has just read the keys, so a later attempt would not help.
        Some(Err(why)) if why.is_pending() => anyhow::bail!(
            "not valid: the issuer's jwks_url has no key for this token; check the address and the token's kid"
        ),
        Some(Err(why)) => anyhow::bail!("not valid: {why}"),
    }
    Ok(())
}
