//! `waxwing namespace`: creates, changes and deletes namespaces, their quotas and topic rules.

mod rows;
mod rules;

use clap::{Args, Subcommand};
use waxwing_base::types::Namespace;
use waxwing_config::value::parse_bytes;
use waxwing_proto::v1;
use waxwing_rights::cover::covers;
use waxwing_rights::rates::{self, RateUnit};

use super::Globals;
use super::control::client::{Control, PAGE_LEN};
use super::control::{confirm, use_of_state, warn_if_not_on_disk, warn_if_outdated};
use super::failure::Usage;
use super::output::{counted, json, line, print_notice};

#[derive(Debug, Args)]
#[command(
    after_help = "Examples:\n  waxwing namespace create acme --sessions 1000 --publish-rate '500/s burst 2000'\n  \
                  waxwing namespace create 'trial-*' --presences 100 --patterns false\n  waxwing namespace update acme --sessions none\n  \
                  waxwing namespace delete acme --contents\n\n\
                  A name with `*` is a template: each matching namespace without an entry of its own has this quota. Once there is a namespace or a \
                  template, new keys must belong to one.\n\
                  Limits apply on each node separately, except for presences. Quotas in a node's access file take precedence."
)]
pub struct NamespaceArgs {
    #[command(subcommand)]
    command: NamespaceCommand,
}

#[derive(Debug, Subcommand)]
enum NamespaceCommand {
    /// Create a namespace, or a template for many.
    Create(ChangeArgs),
    /// List namespaces with their quotas.
    List,
    /// Show one namespace.
    Show {
        /// Name of the namespace or template.
        #[arg(value_name = "NAME", value_parser = template)]
        name: String,
    },
    /// Change the given limits, and keep the others.
    Update(ChangeArgs),
    /// Set or remove a rule for topics: who may join, and which events clients may send.
    Rule(rules::RuleArgs),
    /// Delete a namespace. Without --contents, it must have no keys and leases.
    Delete(DeleteArgs),
}

#[derive(Debug, Args)]
struct ChangeArgs {
    /// Name of the namespace, or a template such as 'trial-*'.
    #[arg(value_name = "NAME", value_parser = template)]
    name: String,
    #[command(flatten)]
    quota: QuotaArgs,
}

/// New limits. `none` removes a limit.
#[derive(Debug, Default, PartialEq, Eq, Args)]
struct QuotaArgs {
    /// Sessions on each node, including lingering ones; or none.
    #[arg(long, value_name = "N|none", value_parser = limit)]
    sessions: Option<LimitArg>,
    /// Subscriptions of all sessions on each node; or none.
    #[arg(long, value_name = "N|none", value_parser = limit)]
    subscriptions: Option<LimitArg>,
    /// Topics with subscribers on each node; or none.
    #[arg(long, value_name = "N|none", value_parser = limit)]
    topics: Option<LimitArg>,
    /// Presences in the cluster; or none.
    #[arg(long, value_name = "N|none", value_parser = limit)]
    presences: Option<LimitArg>,
    /// Messages per second on each node, such as '500/s burst 2000'; or unlimited, or default.
    #[arg(long, value_name = "RATE", value_parser = messages)]
    publish_rate: Option<String>,
    /// Bytes per second on each node, such as '1MiB/s burst 8MiB'; or unlimited, or default.
    #[arg(long, value_name = "RATE", value_parser = bytes_rate)]
    publish_bytes: Option<String>,
    /// Size of one message, such as 64KiB; or none.
    #[arg(long, value_name = "SIZE|none", value_parser = size)]
    payload: Option<LimitArg>,
    /// Whether clients may subscribe to patterns.
    #[arg(long, value_name = "BOOL")]
    patterns: Option<bool>,
}

/// A limit, or `None` for no limit.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct LimitArg(Option<u64>);

#[derive(Debug, Args)]
struct DeleteArgs {
    /// Name of the namespace or template.
    #[arg(value_name = "NAME", value_parser = template)]
    name: String,
    /// Also delete its keys and leases, which ends the sessions of these keys.
    #[arg(long)]
    contents: bool,
    /// Do not ask for confirmation.
    #[arg(long)]
    yes: bool,
}

impl QuotaArgs {
    fn is_empty(&self) -> bool {
        *self == Self::default()
    }

    fn apply_to(&self, quota: &mut v1::Quota) {
        for (new, field) in [
            (self.sessions, &mut quota.sessions),
            (self.subscriptions, &mut quota.subscriptions),
            (self.topics, &mut quota.topics),
            (self.presences, &mut quota.presences),
            (self.payload, &mut quota.payload_bytes),
        ] {
            if let Some(LimitArg(limit)) = new {
                *field = limit;
            }
        }
        for (new, field) in [
            (&self.publish_rate, &mut quota.publish_rate),
            (&self.publish_bytes, &mut quota.publish_bytes_rate),
        ] {
            if let Some(rate) = new {
                *field = (rate != DEFAULT).then(|| rate.clone());
            }
        }
        quota.patterns = self.patterns.or(quota.patterns);
    }
}

pub(super) async fn run(args: NamespaceArgs, globals: &Globals) -> anyhow::Result<()> {
    match args.command {
        NamespaceCommand::Create(ChangeArgs { name, quota }) => {
            let mut row = v1::Quota::default();
            quota.apply_to(&mut row);
            let control = Control::connect(globals).await?;
            warn_about_default(&control, &name, globals).await?;
            let request = v1::CreateNamespaceRequest { name, quota: Some(row) };
            let made = control
                .call("create namespace", control.client().create_namespace(request))
                .await?;
            print_changed(&made, "created", &control, globals).await
        }
        NamespaceCommand::Update(ChangeArgs { name, quota }) => {
            if quota.is_empty() {
                return Err(Usage(
                    "nothing to change; add a limit, such as --sessions 1000".to_owned(),
                )
                .into());
            }
            let control = Control::connect(globals).await?;
            let v1::NamespaceInfo { quota: mut row, revision, .. } = read(&control, &name).await?;
            quota.apply_to(row.get_or_insert_default());
            // The node refuses the change if the namespace has another revision by then.
            let request = v1::UpdateNamespaceRequest { name, quota: row, revision };
            let made = control
                .call("update namespace", control.client().update_namespace(request))
                .await?;
            print_changed(&made, "changed", &control, globals).await
        }
        NamespaceCommand::Rule(args) => rules::run(&args, globals).await,
        NamespaceCommand::List => {
            let (rows, fresh) = read_all(&Control::connect(globals).await?).await?;
            warn_if_outdated(fresh, globals);
            if globals.wants_json() {
                return json(&rows.iter().map(rows::to_json).collect::<Vec<_>>());
            }
            line(&rows::list(&rows))?;
            if rows.is_empty() && fresh != Some(false) {
                print_notice(
                    globals,
                    "the cluster stores no namespaces that you may see; this list omits those of files",
                );
            }
            Ok(())
        }
        NamespaceCommand::Show { name } => {
            let row = read(&Control::connect(globals).await?, &name).await?;
            warn_if_outdated(row.fresh, globals);
            if globals.wants_json() {
                json(&rows::to_json(&row))
            } else {
                Ok(line(&rows::show(&row))?)
            }
        }
        NamespaceCommand::Delete(args) => delete(&args, globals).await,
    }
}

async fn read(control: &Control, name: &str) -> anyhow::Result<v1::NamespaceInfo> {
    let request = v1::GetNamespaceRequest { name: name.to_owned() };
    control.call("get namespace", control.client().get_namespace(request)).await
}

/// Also returns whether the state is fresh, if the node reports that.
async fn read_all(control: &Control) -> anyhow::Result<(Vec<v1::NamespaceInfo>, Option<bool>)> {
    let (mut namespaces, mut page_token) = (Vec::new(), String::new());
    loop {
        let request = v1::ListNamespacesRequest { page_size: PAGE_LEN, page_token };
        let page =
            control.call("list namespaces", control.client().list_namespaces(request)).await?;
        namespaces.extend(page.namespaces);
        page_token = page.next_page_token;
        if page_token.is_empty() {
            return Ok((namespaces, page.fresh));
        }
    }
}

/// Warns if `name` is the first namespace and does not include `default`. Nodes then refuse the
/// tokens of `default`.
async fn warn_about_default(
    control: &Control,
    name: &str,
    globals: &Globals,
) -> anyhow::Result<()> {
    let default = Namespace::default();
    // The namespaces of apps are listed in their file.
    if !globals.has_derived_key()
        && !covers(name.as_bytes(), default.as_str().as_bytes())
        && read_all(control).await?.0.is_empty()
    {
        let text = format!(
            "warning: with this first namespace, nodes refuse the tokens of all unlisted namespaces, and new keys for them; \
             to keep `{default}`, run: waxwing namespace create {default}"
        );
        print_notice(globals, &text);
    }
    Ok(())
}

async fn print_changed(
    row: &v1::NamespaceInfo,
    what: &str,
    control: &Control,
    globals: &Globals,
) -> anyhow::Result<()> {
    let name = &row.name;
    if globals.wants_json() {
        json(&rows::to_json(row))?;
    } else {
        print_notice(globals, &format!("namespace {name} {what}; see: waxwing namespace show"));
    }
    if row.overridden {
        let text = format!(
            "warning: the node ignores this change, because its access file has an entry for {name}; change that entry"
        );
        print_notice(globals, &text);
    }
    if use_of_state(globals).await.is_some_and(|node| node.ignores_rules) {
        let text = "warning: this change has no effect, because a node without keys ignores quotas and rules; \
                    start it with --app-file or --access-file, or use: waxwing dev";
        print_notice(globals, text);
    }
    warn_if_not_on_disk(control, globals).await;
    Ok(())
}

async fn delete(args: &DeleteArgs, globals: &Globals) -> anyhow::Result<()> {
    let control = Control::connect(globals).await?;
    if args.contents && !args.yes {
        let row = read(&control, &args.name).await?;
        if row.keys > 0 || row.leases > 0 {
            let what = format!(
                "delete the namespace {} with its {} and {}",
                row.name,
                counted(row.keys, "key"),
                counted(row.leases, "lease")
            );
            confirm(&what, false)?;
        }
    }
    let request = v1::DeleteNamespaceRequest { name: args.name.clone(), contents: args.contents };
    control.call("delete namespace", control.client().delete_namespace(request)).await?;
    print_notice(globals, &format!("namespace {} deleted", args.name));
    Ok(())
}

const DEFAULT: &str = "default";

fn limit(text: &str) -> Result<LimitArg, String> {
    match text {
        "none" => Ok(LimitArg(None)),
        text => text
            .replace('_', "")
            .parse()
            .map(|limit| LimitArg(Some(limit)))
            .map_err(|_| "must be a number without a fraction, or none".to_owned()),
    }
}

fn size(text: &str) -> Result<LimitArg, String> {
    match text {
        "none" => Ok(LimitArg(None)),
        text => parse_bytes(text).map(|bytes| LimitArg(Some(bytes))),
    }
}

fn messages(text: &str) -> Result<String, String> {
    rate(text, RateUnit::Messages)
}

fn bytes_rate(text: &str) -> Result<String, String> {
    rate(text, RateUnit::Bytes)
}

fn rate(text: &str, of: RateUnit) -> Result<String, String> {
    if text != DEFAULT {
        rates::parse(text, of)?;
    }
    Ok(text.to_owned())
}

/// Checks the name of a namespace or template. It must be valid if `x` replaces each `*`.
fn template(text: &str) -> Result<String, String> {
    Namespace::parse(&text.replace('*', "x")).map_err(|bad| bad.to_string())?;
    Ok(text.to_owned())
}

#[cfg(test)]
mod tests {
    use clap::Parser as _;
    use waxwing_proto::v1;

    use super::ChangeArgs;

    #[derive(Debug, clap::Parser)]
    struct CommandLine {
        #[command(flatten)]
        args: ChangeArgs,
    }

    fn parse(line: &str) -> ChangeArgs {
        let words = std::iter::once("x").chain(line.split(' ').filter(|word| !word.is_empty()));
        CommandLine::try_parse_from(words).unwrap().args
    }

    #[test]
    fn update_changes_only_the_given_limits() {
        let before = v1::Quota {
            sessions: Some(5),
            presences: Some(7),
            publish_rate: Some("5/s".to_owned()),
            patterns: Some(true),
            ..v1::Quota::default()
        };
        let after = |line: &str| {
            let mut quota = before.clone();
            parse(line).quota.apply_to(&mut quota);
            quota
        };
        assert_eq!(after("acme"), before);
        assert!(parse("acme").quota.is_empty());
        assert_eq!(after("acme --sessions none"), v1::Quota { sessions: None, ..before.clone() });
        assert_eq!(
            after("acme --payload 64KiB --patterns false --publish-rate default"),
            v1::Quota {
                payload_bytes: Some(64 << 10),
                patterns: Some(false),
                publish_rate: None,
                ..before.clone()
            }
        );
        for line in ["acme --sessions none", "acme --patterns true", "acme --publish-bytes default"]
        {
            assert!(!parse(line).quota.is_empty(), "{line}");
        }
    }
}
