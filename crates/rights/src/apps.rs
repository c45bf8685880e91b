//! The application's file, `waxwing.app.toml`. It lists apps with their namespaces, rules,
//! quotas, queues and cron entries, and holds no secret.
//!
//! Invariant: a namespace belongs to one app at most.

mod jobs;
mod protocols;
mod quotas;
mod variables;

use std::collections::{BTreeMap, BTreeSet};
use std::hash::Hasher as _;
use std::sync::Arc;
use std::time::Duration;

use serde::Deserialize;
use siphasher::sip::SipHasher24;
use toml::Spanned;
use waxwing_base::app::is_app_name;
use waxwing_base::glob::matches;
use waxwing_base::origin::AllowedOrigin;
use waxwing_base::types::Namespace;

use super::access::InvalidValue;
use super::cover::intersects;
use super::development::HANDLER_SECRET;
use super::fault::{Lines, describe};
use super::handler::check_url;
use super::quota::{Quota, RawRate};
use super::topic_rules::{JoinRule, RawTopicRule, TopicRules};
use super::typos::{self, Typo};
pub use jobs::{CronEntry, Queue, parse_job_rate};
use jobs::{RawCron, RawQueue};
pub(crate) use protocols::ProtocolSettings;
pub use protocols::is_cache_channel;
use protocols::{RawPusher, RawTurbo, cache_rules};
use quotas::RawTenant;
pub use variables::{VariableSource, Variables};

/// The usual name of the file.
pub const FILE: &str = "waxwing.app.toml";

/// Each new client is compared with the namespaces of all apps.
const APPS_MAX: usize = 100;
const NAMESPACES_MAX: usize = 100;
/// The old and the new number, during a replacement.
const NUMBERS_MAX: usize = 2;
const TOKEN_LIFETIME: Duration = Duration::from_secs(86_400);
const TOKEN_LIFETIME_MAX: Duration = Duration::from_secs(365 * 86_400);
/// Stands for the address of a handler if variables are not expanded.
const UNEXPANDED_URL: &str = "http://localhost/";

/// The apps of a valid file, in its order. There is at least one.
#[derive(Debug, Clone)]
pub struct Apps {
    apps: Vec<Arc<App>>,
    pub(super) digest: u64,
}

#[derive(Debug)]
pub struct App {
    pub name: String,
    /// Names, and templates with `*`.
    pub namespaces: Vec<String>,
    /// The namespace of calls and tokens that name none.
    pub default_namespace: Option<Namespace>,
    pub handler: Option<String>,
    /// The most jobs that run at `handler` at a time, in all queues and namespaces.
    pub pushed_jobs: Option<usize>,
    /// Whether workers take the jobs of all queues that don't set `pull`.
    pub pull_jobs: bool,
    /// Its entries in the list that apps share.
    pub origins: Vec<AllowedOrigin>,
    /// The only pages that may use its namespaces. `None` if the shared list applies.
    pub own_origins: Option<Vec<AllowedOrigin>>,
    /// The numbers of the secrets that nodes accept, the highest first.
    pub numbers: Vec<u64>,
    /// The longest time for which a token may be valid.
    pub token_lifetime: Duration,
    pub queues: Vec<Queue>,
    pub crons: Vec<CronEntry>,
    /// Patterns of the topics whose occupancy and members the handler receives.
    pub occupancy: Vec<String>,
    pub(crate) pusher: Option<ProtocolSettings>,
    pub(crate) turbo: Option<ProtocolSettings>,
    /// The quota of each namespace. `with_apps` adds the secrets of its handlers.
    pub(super) quota: Quota,
    /// The tenants with limits of their own. They have the app's rules.
    pub(super) tenants: BTreeMap<String, Quota>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct File {
    #[serde(default)]
    app: Vec<RawApp>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct RawApp {
    name: Spanned<String>,
    namespaces: Option<Spanned<Vec<String>>>,
    handler: Option<Spanned<String>>,
    pushed_jobs: Option<Spanned<usize>>,
    #[serde(default)]
    pull_jobs: bool,
    #[serde(default)]
    origins: Vec<Spanned<String>>,
    own_origins: Option<Spanned<Vec<Spanned<String>>>>,
    secrets: Option<Spanned<Vec<u64>>>,
    token_lifetime: Option<Spanned<String>>,
    sessions: Option<u64>,
    subscriptions: Option<u64>,
    topics: Option<u64>,
    presences: Option<usize>,
    publish_rate: Option<Spanned<RawRate>>,
    publish_burst: Option<Spanned<u64>>,
    publish_bytes: Option<Spanned<RawRate>>,
    publish_bytes_burst: Option<Spanned<u64>>,
    payload: Option<usize>,
    patterns: Option<bool>,
    #[serde(default)]
    tenant: Vec<RawTenant>,
    #[serde(default)]
    rule: Vec<Spanned<RawTopicRule>>,
    #[serde(default)]
    queue: Vec<RawQueue>,
    #[serde(default)]
    cron: Vec<RawCron>,
    #[serde(default)]
    occupancy: Vec<Spanned<String>>,
    pusher: Option<RawPusher>,
    turbo: Option<RawTurbo>,
}

impl App {
    /// Whether the namespace belongs to this app.
    pub fn has(&self, namespace: &str) -> bool {
        let is_match = |glob: &String| matches(glob.as_bytes(), namespace.as_bytes());
        !namespace.starts_with('_') && self.namespaces.iter().any(is_match)
    }

    /// The number of the secret that backends get.
    pub fn number(&self) -> u64 {
        self.numbers[0]
    }

    /// The names and patterns in its rules that may be lists.
    pub fn typos(&self) -> impl Iterator<Item = Typo> {
        self.quota.rules.iter().flat_map(|rules| typos::in_rules(rules))
    }

    /// Number of its rules.
    pub fn rules(&self) -> usize {
        let of_caches = self.pusher.as_ref().map_or(0, |_| protocols::CACHE_PREFIXES.len());
        self.quota.rules.as_ref().map_or(0, |rules| rules.raw().len() - of_caches)
    }
}

impl Apps {
    /// Without `variables`, `handler` and `origins` are neither expanded nor checked, and the apps
    /// have none. Such apps are only for commands that need names and numbers.
    pub fn parse(text: &str, variables: Option<Variables<'_>>) -> Result<Self, Vec<InvalidValue>> {
        let lines = Lines::of(text);
        let file: File = toml::from_str(text).map_err(|error| {
            let what = describe(text, &error).replace("[[key]]", "[[app]] and [[app.rule]]");
            vec![(error.span().map_or(0, |span| lines.at(&span)), what)]
        })?;
        match file.app.len() {
            0 => return Err(vec![(0, "has no [[app]]; add one with a name".to_owned())]),
            1..=APPS_MAX => {}
            len => return Err(vec![(0, format!("has {len} apps; keep at most {APPS_MAX}"))]),
        }
        let mut reader = Reader { lines, variables, apps: Vec::new(), errors: Vec::new() };
        file.app.into_iter().for_each(|raw| reader.add(raw));
        let Reader { apps, mut errors, .. } = reader;
        errors.sort_by_key(|(line, _)| *line);
        if errors.is_empty() { Ok(Self { digest: digest(text, &apps), apps }) } else { Err(errors) }
    }

    pub fn iter(&self) -> impl Iterator<Item = &Arc<App>> {
        self.apps.iter()
    }
}

/// Collects the apps and all errors of a file.
struct Reader<'a> {
    lines: Lines,
    variables: Option<Variables<'a>>,
    apps: Vec<Arc<App>>,
    errors: Vec<InvalidValue>,
}

impl Reader<'_> {
    /// Returns the valid value, or notes the error with the line of `at`.
    fn check<T, V>(&mut self, at: &Spanned<T>, result: Result<V, String>) -> Option<V> {
        result.map_err(|what| self.errors.push((self.lines.at(&at.span()), what))).ok()
    }

    fn add(&mut self, mut raw: RawApp) {
        self.check(&raw.name, self.check_name(raw.name.get_ref()));
        let default = || Spanned::new(raw.name.span(), vec![Namespace::default().to_string()]);
        let namespaces = raw.namespaces.take().unwrap_or_else(default);
        self.check(&namespaces, self.check_namespaces(namespaces.get_ref()));
        let numbers = raw.secrets.as_ref().and_then(|it| self.check(it, numbers(it.get_ref())));
        let lifetime = raw.token_lifetime.as_ref();
        let lifetime = lifetime.and_then(|it| self.check(it, token_lifetime(it.get_ref())));
        let mut handler = None;
        if let Some(variables) = self.variables {
            let url = raw.handler.as_ref();
            handler = url.and_then(|it| self.check(it, handler_url(it.get_ref(), variables)));
        }
        if let Some(own) = raw.own_origins.as_ref().filter(|_| !raw.origins.is_empty()) {
            let what = "the app has origins and own_origins; keep one of the two";
            self.errors.push((self.lines.at(&own.span()), what.to_owned()));
        }
        let url = raw.handler.as_ref().map(|_| handler.as_deref().unwrap_or(UNEXPANDED_URL));
        let quota = Quota { rules: self.rules(&raw, url), ..self.limits(&raw) };
        let limits = raw.quota();
        let pushed_jobs = (raw.pushed_jobs.as_ref())
            .and_then(|it| self.check(it, pushed_jobs(*it.get_ref(), url.is_some())));
        let mut app = App {
            name: raw.name.get_ref().clone(),
            occupancy: self.occupancy(&raw.occupancy, url.is_some()),
            pusher: raw.pusher.map(|it| self.pusher(&it)),
            turbo: raw.turbo.map(|it| self.turbo(&it)),
            namespaces: namespaces.into_inner(),
            default_namespace: None,
            handler,
            pushed_jobs,
            pull_jobs: raw.pull_jobs,
            origins: self.origins(&raw.origins),
            own_origins: raw.own_origins.map(|own| self.origins(own.get_ref())),
            numbers: numbers.unwrap_or_else(|| vec![1]),
            token_lifetime: lifetime.unwrap_or(TOKEN_LIFETIME),
            queues: Vec::new(),
            crons: Vec::new(),
            quota,
            tenants: BTreeMap::new(),
        };
        self.check(&raw.name, self.check_pusher_keys(&app));
        let named = app.namespaces.iter().find_map(|name| Namespace::parse(name).ok());
        app.default_namespace =
            Some(named.unwrap_or_default()).filter(|namespace| app.has(namespace.as_str()));
        raw.tenant.iter().for_each(|tenant| self.add_tenant(&mut app, &limits, tenant));
        raw.queue.into_iter().for_each(|queue| self.add_queue(&mut app, queue));
        raw.cron.into_iter().for_each(|cron| self.add_cron(&mut app, cron));
        self.apps.push(Arc::new(app));
    }

    fn origins(&mut self, listed: &[Spanned<String>]) -> Vec<AllowedOrigin> {
        let Some(variables) = self.variables else { return Vec::new() };
        listed.iter().filter_map(|it| self.check(it, origin(it.get_ref(), variables))).collect()
    }

    fn check_name(&self, name: &str) -> Result<(), String> {
        if !is_app_name(name) {
            return Err("name must have 1 to 28 small letters, digits or dashes".to_owned());
        }
        if self.apps.iter().any(|app| app.name == name) {
            return Err(format!("the app {name} is listed twice; rename one"));
        }
        Ok(())
    }

    fn check_namespaces(&self, names: &[String]) -> Result<(), String> {
        if !(1..=NAMESPACES_MAX).contains(&names.len()) {
            return Err(format!(
                "namespaces must have 1 to {NAMESPACES_MAX} entries; \"tenant-*\" stands for many"
            ));
        }
        for name in names {
            Namespace::parse(&name.replace('*', "x")).map_err(|bad| bad.to_string())?;
            if name.starts_with('_') {
                return Err("namespaces that start with _ are reserved; use another".to_owned());
            }
            for app in &self.apps {
                let overlaps = |other: &&String| intersects(other.as_bytes(), name.as_bytes());
                if let Some(other) = app.namespaces.iter().find(overlaps) {
                    return Err(format!(
                        "the namespace {name} overlaps with {other} of an earlier app; give each app its own namespaces"
                    ));
                }
            }
        }
        Ok(())
    }

    /// `url` is the address of the app's handler.
    fn rules(&mut self, raw: &RawApp, url: Option<&str>) -> Option<Arc<TopicRules>> {
        let variables = self.variables;
        let each = (raw.rule.iter())
            .filter_map(|it| self.check(it, rule(it.get_ref().clone(), url, variables)));
        let rules: Vec<_> = each.chain(raw.pusher.iter().flat_map(|_| cache_rules())).collect();
        let all = TopicRules::new(rules).map_err(|what| format!("the app {what}"));
        let at =
            raw.rule.last().map(Spanned::span).or(raw.pusher.as_ref().map(|_| raw.name.span()));
        self.check(&Spanned::new(at?, ()), all).map(Arc::new)
    }
}

/// Identifies the values of a valid file and its expanded origins, without comments and layout.
/// Nodes of different versions compare the result, so it does not depend on the fields of `App`.
fn digest(text: &str, apps: &[Arc<App>]) -> u64 {
    let mut values: serde_json::Value = toml::from_str(text).unwrap_or_default();
    values.sort_all_objects();
    let mut hash = SipHasher24::new();
    hash.write(values.to_string().as_bytes());
    for app in apps {
        for origin in app.origins.iter().chain(app.own_origins.iter().flatten()) {
            hash.write(format!(" {origin}").as_bytes());
        }
    }
    hash.finish()
}

/// Checks a rule, and gives it the app's handler if it needs one and names none.
fn rule(
    mut rule: RawTopicRule,
    url: Option<&str>,
    variables: Option<Variables<'_>>,
) -> Result<RawTopicRule, String> {
    if let Some(typo) = typos::in_rule(&rule).find(|typo| typo.is_certain) {
        return Err(typo.message);
    }
    let decides_joins = matches!(rule.join, Some(JoinRule::Handler | JoinRule::Live));
    if decides_joins || rule.state == Some(true) || rule.handler.is_some() {
        let error = |what: &str| format!("rule {:?}: {what}", rule.pattern);
        let handler = rule.handler.get_or_insert_default();
        if handler.secret_file.is_some() {
            return Err(error("rules use the secret of their app; delete secret_file"));
        }
        if handler.url.is_some() && !rule.pattern.starts_with("jobs:") {
            return Err(error("only a rule for jobs:QUEUE can have its own address; delete url"));
        }
        let missing = "the app has no handler; add handler = \"https://...\" below its name";
        handler.url = Some(match (&handler.url, variables) {
            (Some(own), Some(variables)) => handler_url(own, variables).map_err(|it| error(&it))?,
            (Some(_), None) => UNEXPANDED_URL.to_owned(),
            (None, _) => url.ok_or_else(|| error(missing))?.to_owned(),
        });
        // `AccessPolicy::with_apps` replaces this secret.
        handler.secret = Some(HANDLER_SECRET.to_owned());
    }
    TopicRules::new(vec![rule.clone()]).map(|_| rule)
}

fn pushed_jobs(count: usize, has_handler: bool) -> Result<usize, String> {
    match count {
        _ if !has_handler => Err("pushed_jobs limits the app's handler; add a handler".to_owned()),
        1..=1_024 => Ok(count),
        _ => Err("pushed_jobs must be a number from 1 to 1024".to_owned()),
    }
}

fn numbers(listed: &[u64]) -> Result<Vec<u64>, String> {
    let numbers = BTreeSet::from_iter(listed.iter().copied());
    if !(1..=NUMBERS_MAX).contains(&numbers.len()) {
        return Err("secrets must have one number, or two during a replacement".to_owned());
    }
    Ok(numbers.into_iter().rev().collect())
}

fn token_lifetime(text: &str) -> Result<Duration, String> {
    let lifetime = humantime::parse_duration(text).ok();
    (lifetime.filter(|it| (Duration::from_secs(1)..=TOKEN_LIFETIME_MAX).contains(it)))
        .ok_or_else(|| "token_lifetime must be a time from \"1s\" to \"365d\"".to_owned())
}

fn handler_url(text: &str, variables: Variables<'_>) -> Result<String, String> {
    let url = variables::expand(text, variables)?;
    check_url(&url).map_err(|what| format!("handler: {what}{}", variables::advice(text)))?;
    Ok(url)
}

fn origin(text: &str, variables: Variables<'_>) -> Result<AllowedOrigin, String> {
    let url = variables::expand(text, variables)?;
    // The address of an application can have a path, and its origin has none.
    let host_at = url.find("://").map_or(0, |at| at + "://".len());
    let end = url[host_at..].find('/').map_or(url.len(), |at| host_at + at);
    AllowedOrigin::parse(&url[..end]).ok_or_else(|| {
        let advice = variables::advice(text);
        format!("an origin must look like \"https://app.example.com\" or \"*.example.com\"{advice}")
    })
}

#[cfg(test)]
mod tests;
