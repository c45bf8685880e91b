//! `waxwing app`: prints what a backend needs, and prepares the files of a deployment. No command
//! here connects to a node.

pub(super) mod deployment;
mod frameworks;

use std::path::PathBuf;

use anyhow::Context as _;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use waxwing_base::app::{AppVariable, NODE_NAME, VARIABLE, is_address, is_pages_url};
use waxwing_base::dotenv;
use waxwing_config::apps::{read_apps, read_dotenv};
use waxwing_config::secrets::read_deriving;
use waxwing_rights::apps;
use waxwing_rights::derive::ClusterSecret;
use waxwing_runtime::tls::DerivedAuthority;

use super::failure::Hinted;
use super::output::{Object, json, line, print_notice};
use super::{Globals, Usage};
use deployment::{Deployment, Record};
use frameworks::Framework;

#[derive(Debug, clap::Args)]
pub struct AppArgs {
    #[command(subcommand)]
    command: AppCommand,
}

#[derive(Debug, clap::Subcommand)]
enum AppCommand {
    /// Print WAXWING_APP, the one variable of a backend in production. It contains a secret.
    Env(SourceArgs),
    /// Print the key, the secrets and the authority, for a language without a package.
    Show {
        #[command(flatten)]
        source: SourceArgs,
        /// Take the values from WAXWING_APP or .env. This is the default without a deployment.
        #[arg(long, conflicts_with = "SourceArgs")]
        from_env: bool,
        /// Print only the certificates of the authority (PEM).
        #[arg(long)]
        ca: bool,
        /// Print the variables for this framework's .env. --namespace selects a tenant.
        #[arg(long = "for", value_name = "FRAMEWORK", conflicts_with = "ca")]
        framework: Option<Framework>,
    },
    /// Check the files of a deployment, and copy them to its folder `applied`. apply.sh runs this.
    Prepare {
        /// The folder that `waxwing init --for` has written.
        #[arg(long, default_value = deployment::FOLDER)]
        dir: PathBuf,
    },
}

#[derive(Debug, clap::Args)]
struct SourceArgs {
    /// Name of the app, if the file has several.
    name: Option<String>,
    /// The folder that `waxwing init --for` has written. Default: waxwing-deploy.
    #[arg(long)]
    dir: Option<PathBuf>,
    /// The application's file. Default: waxwing.app.toml.
    #[arg(long, value_name = "FILE")]
    app_file: Option<PathBuf>,
    /// The addresses at which the backend reaches the nodes with gRPC.
    #[arg(long, value_name = "HOST:PORT", value_delimiter = ',', value_parser = address)]
    grpc: Vec<String>,
    /// The addresses at which the backend reaches the nodes with HTTP. For a node on a platform,
    /// which has a public certificate, write `https://HOST` and leave out --grpc and --pages.
    #[arg(long, value_name = "HOST:PORT", value_delimiter = ',', value_parser = http_address)]
    http: Vec<String>,
    /// The addresses that pages connect to.
    #[arg(long, value_name = "URL", value_delimiter = ',', value_parser = pages_url)]
    pages: Vec<String>,
}

pub(super) fn run(args: &AppArgs, globals: &Globals) -> anyhow::Result<()> {
    match &args.command {
        AppCommand::Prepare { dir } => Deployment(dir.clone()).prepare(globals),
        AppCommand::Env(source) => {
            let value = source.derive(globals)?.expose();
            if globals.wants_json() {
                return json(&Object::default().with(VARIABLE, &value));
            }
            Ok(line(&format!("{VARIABLE}={value}"))?)
        }
        AppCommand::Show { source, from_env, ca, framework } => {
            let has_source =
                source.deployment()?.is_some() || globals.cluster_secret_file.is_some();
            let app = if has_source && !from_env {
                source.derive(globals)?
            } else {
                let app = from_environment(globals)?;
                if source.name.as_ref().is_some_and(|name| *name != app.name) {
                    return Err(Usage(format!("{VARIABLE} is for the app {}", app.name)).into());
                }
                app
            };
            match framework {
                Some(framework) => frameworks::show(&app, *framework, globals),
                None if *ca => print_authorities(&app),
                None => show(&app, globals),
            }
        }
    }
}

impl SourceArgs {
    /// The folder of `--dir`, the usual one, or the current one.
    fn deployment(&self) -> anyhow::Result<Option<(Deployment, Record)>> {
        if let Some(dir) = &self.dir {
            let deployment = Deployment(dir.clone());
            return deployment.required_record().map(|record| Some((deployment, record)));
        }
        for deployment in [deployment::FOLDER, "."].map(|dir| Deployment(dir.into())) {
            if let Some(record) = deployment.record()? {
                return Ok(Some((deployment, record)));
            }
        }
        Ok(None)
    }

    /// The parts `grpc`, `http` and `pages`. A flag replaces the recorded addresses.
    fn addresses(&self, record: Record, globals: &Globals) -> anyhow::Result<[Vec<String>; 3]> {
        let choose = |flag, given: &[String], recorded: Vec<String>| {
            let list = if given.is_empty() { recorded } else { given.to_vec() };
            if list.is_empty() { Err(lacks(flag)) } else { Ok(list) }
        };
        let http = choose("--http", &self.http, record.http);
        let public: Vec<_> = http.iter().flatten().filter_map(|url| public_address(url)).collect();
        if public.is_empty() {
            let grpc = choose("--grpc", &self.grpc, record.grpc)?;
            return Ok([grpc, http?, choose("--pages", &self.pages, record.pages)?]);
        }
        let urls = http?;
        if public.len() < urls.len() {
            let what = "the HTTP addresses mix https://HOST and HOST:PORT; use one of the forms";
            return Err(Usage(what.to_owned()).into());
        }
        if !self.grpc.is_empty() {
            print_notice(
                globals,
                "warning: --grpc is left out, because a public address has no gRPC",
            );
        }
        let pages = if self.http.is_empty() { record.pages } else { urls };
        Ok([Vec::new(), public, choose("--pages", &self.pages, pages)?])
    }

    fn derive(&self, globals: &Globals) -> anyhow::Result<AppVariable> {
        let (deployment, record) = self.deployment()?.unzip();
        let [grpc, http, pages] = self.addresses(record.unwrap_or_default(), globals)?;
        let secrets = match (&globals.cluster_secret_file, &deployment) {
            (Some(file), _) => read_deriving(file).map_err(anyhow::Error::msg)?,
            (None, Some(deployment)) => deployment.secrets()?,
            (None, None) => Vec::new(),
        };
        let newest = secrets.last().ok_or_else(|| lacks("--cluster-secret-file"))?;

        let usual = deployment.as_ref().map_or_else(|| apps::FILE.into(), Deployment::app_file);
        let apps = read_apps(self.app_file.as_ref().unwrap_or(&usual), None)?;
        let is_chosen = |name: &String| self.name.as_ref().is_none_or(|chosen| chosen == name);
        let chosen: Vec<_> = apps.iter().filter(|app| is_chosen(&app.name)).collect();
        let [app] = chosen.as_slice() else {
            let names: Vec<_> = apps.iter().map(|app| app.name.as_str()).collect();
            return Err(Usage(format!("name one of the apps: {}", names.join(", "))).into());
        };

        if secrets.len() > 1 {
            let text = "note: there are two cluster secrets. The value has the app's secret \
                        from the second line.\nThat line must be the new secret, so don't use this output if you have swapped the lines.";
            print_notice(globals, text);
        }
        if let Some(deployment) = deployment.filter(Deployment::has_changes) {
            let script = deployment.file("apply.sh");
            let text =
                format!("warning: the nodes lack the latest changes; run {}", script.display());
            print_notice(globals, &text);
        }
        let authorities = if grpc.is_empty() { Vec::new() } else { authorities(&secrets)? };
        Ok(AppVariable {
            name: app.name.clone(),
            grpc,
            http,
            pages,
            authorities: authorities.iter().map(|it| it.der().to_vec().into()).collect(),
            secret: newest.app_secret(&app.name, app.number()),
        })
    }
}

fn lacks(flag: &str) -> Hinted {
    let hint = "run this in the application's folder, after `waxwing init --for`; or pass \
                --cluster-secret-file with --http https://HOST, or with --grpc, --http and --pages. \
                For development, .env has the variable";
    let what = format!("{flag} is not given, and no folder {} has its value", deployment::FOLDER);
    Hinted { what, hint: hint.to_owned() }
}

fn authorities(secrets: &[ClusterSecret]) -> anyhow::Result<Vec<DerivedAuthority>> {
    let derive = |secret: &ClusterSecret| DerivedAuthority::new(&secret.authority_seed());
    secrets.iter().map(derive).collect::<Result<_, _>>().map_err(anyhow::Error::msg)
}

fn from_environment(globals: &Globals) -> anyhow::Result<AppVariable> {
    if let Some(value) = std::env::var(VARIABLE).ok().filter(|value| !value.is_empty()) {
        print_notice(globals, &format!("from the variable {VARIABLE}"));
        return Ok(AppVariable::parse(&value)?);
    }
    let text = read_dotenv(dotenv::FILE.as_ref()).map_err(anyhow::Error::msg)?;
    let value = dotenv::get(&text, VARIABLE).with_context(|| {
        format!("neither the environment nor .env has {VARIABLE}; run `waxwing init` in the application's folder")
    })?;
    print_notice(globals, &format!("from {VARIABLE} of .env"));
    Ok(AppVariable::parse(value)?)
}

fn show(app: &AppVariable, globals: &Globals) -> anyhow::Result<()> {
    let scheme = if app.is_public() { "https://" } else { "" };
    let http: Vec<_> = app.http.iter().map(|address| format!("{scheme}{address}")).collect();
    let lists = [("grpc", &app.grpc), ("http", &http), ("pages", &app.pages)];
    let pem = pem(app);
    let values = [
        ("key", Some(app.key())),
        ("token_issuer", Some(app.name.clone())),
        ("token_audience", Some("waxwing".to_owned())),
        ("token_secret", Some(app.secret.token_secret())),
        ("handler_secret", Some(app.secret.handler_secret())),
        ("server_name", pem.as_ref().map(|_| NODE_NAME.to_owned())),
    ];
    if globals.wants_json() {
        let object = Object::default().with("app", &app.name);
        let object = lists.iter().fold(object, |object, (name, list)| object.with(name, list));
        let object = values.iter().fold(object, |object, (name, value)| object.with(name, value));
        // `null` means that the nodes use no TLS.
        let ca = if app.is_public() { Some("public".to_owned()) } else { pem };
        return json(&object.with("ca", &ca));
    }
    print_notice(globals, "for the lines of a .env, add --for laravel or --for rails");
    // A table would break long values at the edge of the terminal.
    let row = |name: &str, value: &str| line(&format!("{name:<16}{value}"));
    row("app", &app.name)?;
    for (name, list) in lists {
        row(name, &if list.is_empty() { "none".to_owned() } else { list.join(" ") })?;
    }
    for (name, value) in &values {
        value.iter().try_for_each(|value| row(name, value))?;
    }
    let without_pem = if app.is_public() {
        "public: use the authorities of the system"
    } else {
        "none: the nodes use no TLS"
    };
    Ok(pem.map_or_else(|| row("ca", without_pem), |pem| line(pem.trim_end()))?)
}

fn print_authorities(app: &AppVariable) -> anyhow::Result<()> {
    if app.is_public() {
        anyhow::bail!("this address has a public certificate; use the authorities of the system");
    }
    Ok(line(pem(app).context("these nodes use no TLS, so they have no authority")?.trim_end())?)
}

/// `None` if the nodes use no TLS, and for a public address.
fn pem(app: &AppVariable) -> Option<String> {
    // PEM has 48 bytes in a line.
    let blocks = app.authorities.iter().map(|der| {
        let lines: Vec<_> = der.chunks(48).map(|bytes| STANDARD.encode(bytes)).collect();
        format!("-----BEGIN CERTIFICATE-----\n{}\n-----END CERTIFICATE-----\n", lines.join("\n"))
    });
    blocks.reduce(|all, next| all + &next)
}

fn address(text: &str) -> Result<String, String> {
    let example = "must be HOST:PORT, such as a.example.com:7400";
    is_address(text).then(|| text.to_owned()).ok_or_else(|| example.to_owned())
}

fn http_address(text: &str) -> Result<String, String> {
    let either = address(text).or_else(|_| public_url(text));
    either.map_err(|_| {
        "must be HOST:PORT, such as a.example.com:7402, or https://HOST without a path".to_owned()
    })
}

pub(super) fn public_url(text: &str) -> Result<String, String> {
    let example = "must look like https://live.example.com, without a path";
    let url = public_address(text).map(|_| text.trim_end_matches('/').to_owned());
    url.ok_or_else(|| example.to_owned())
}

/// `HOST:PORT` of `https://HOST` or `https://HOST:PORT`.
fn public_address(url: &str) -> Option<String> {
    let host = url.strip_prefix("https://")?.trim_end_matches('/');
    [host.to_owned(), format!("{host}:443")].into_iter().find(|address| is_address(address))
}

fn pages_url(text: &str) -> Result<String, String> {
    let (text, example) = (text.trim_end_matches('/'), "must look like https://live.example.com");
    is_pages_url(text).then(|| text.to_owned()).ok_or_else(|| example.to_owned())
}
