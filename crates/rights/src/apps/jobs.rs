//! The queues and cron entries of an app. `waxwing database migrate` stores them in the database,
//! and nodes read them only from there.

use serde::{Deserialize, Serialize};
use serde_json::Value;
use toml::Spanned;
use waxwing_base::types::Namespace;

use super::{App, Reader};

/// The settings of a queue, in the JSON form of the database. `None` is the default.
#[derive(Debug, Clone, PartialEq, Serialize)]
pub struct Queue {
    pub name: String,
    pub concurrency: Option<u64>,
    pub group_limit: Option<u64>,
    /// Jobs per second.
    pub rate: Option<f64>,
    /// Seconds.
    pub timeout: Option<f64>,
    pub attempts: Option<u64>,
    pub calls: Option<u64>,
    pub pull: Option<bool>,
}

/// A cron entry, in the JSON form of the database. Its pattern and its zone are not checked.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct CronEntry {
    pub name: String,
    pub namespace: String,
    pub pattern: String,
    pub zone: String,
    pub queue: String,
    pub kind: String,
    pub payload: Value,
    /// Whether the entry adds a job while its last one still waits or runs.
    pub overlap: bool,
    /// The line of the pattern.
    #[serde(skip)]
    pub line: usize,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct RawQueue {
    name: Spanned<String>,
    concurrency: Option<Spanned<u64>>,
    group_limit: Option<Spanned<u64>>,
    rate: Option<Spanned<String>>,
    timeout: Option<Spanned<String>>,
    attempts: Option<Spanned<u64>>,
    calls: Option<Spanned<u64>>,
    pull: Option<bool>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct RawCron {
    name: Spanned<String>,
    namespace: Option<Spanned<String>>,
    pattern: Spanned<String>,
    zone: Option<String>,
    queue: Spanned<String>,
    kind: Spanned<String>,
    payload: Option<toml::Value>,
    overlap: Option<bool>,
}

impl Reader<'_> {
    pub(super) fn add_queue(&mut self, app: &mut App, raw: RawQueue) {
        let name = raw.name.get_ref();
        self.check(&raw.name, check_name("name", name));
        if app.queues.iter().any(|queue| queue.name == *name) {
            self.refuse(&raw.name, format!("the queue {name} is listed twice; delete one"));
        }
        app.queues.push(Queue {
            name: name.clone(),
            concurrency: self.count("concurrency", raw.concurrency, 10_000),
            group_limit: self.count("group_limit", raw.group_limit, 10_000),
            rate: raw.rate.and_then(|it| self.check(&it, parse_job_rate(it.get_ref()))),
            timeout: raw.timeout.and_then(|it| self.check(&it, timeout(it.get_ref()))),
            attempts: self.count("attempts", raw.attempts, 1_000),
            calls: self.count("calls", raw.calls, 100),
            pull: raw.pull.or(app.pull_jobs.then_some(true)),
        });
    }

    pub(super) fn add_cron(&mut self, app: &mut App, raw: RawCron) {
        let name = raw.name.get_ref();
        self.check(&raw.name, check_name("name", name));
        self.check(&raw.queue, check_name("queue", raw.queue.get_ref()));
        if !(1..=255).contains(&raw.kind.get_ref().len()) {
            self.refuse(&raw.kind, "kind must have 1 to 255 bytes".to_owned());
        }
        if raw.kind.get_ref().trim() != raw.kind.get_ref() {
            self.refuse(&raw.kind, "kind begins or ends with a space; delete the space".to_owned());
        }
        let named = raw.namespace.as_ref();
        let namespace = namespace(app, named.map(|it| it.get_ref().as_str()));
        let Some(namespace) = self.check(named.unwrap_or(&raw.name), namespace) else { return };
        if app.crons.iter().any(|entry| entry.name == *name && entry.namespace == namespace) {
            self.refuse(&raw.name, format!("the cron entry {name} is listed twice; rename one"));
        }
        let payload = raw.payload.and_then(|it| self.check(&raw.name, to_json(&it)));
        app.crons.push(CronEntry {
            name: name.clone(),
            namespace,
            line: self.lines.at(&raw.pattern.span()),
            pattern: raw.pattern.into_inner(),
            zone: raw.zone.unwrap_or_else(|| "UTC".to_owned()),
            queue: raw.queue.into_inner(),
            kind: raw.kind.into_inner(),
            payload: payload.unwrap_or_else(|| serde_json::json!({})),
            overlap: raw.overlap.unwrap_or(true),
        });
    }

    fn refuse<T>(&mut self, at: &Spanned<T>, what: String) {
        self.errors.push((self.lines.at(&at.span()), what));
    }

    fn count(&mut self, field: &str, raw: Option<Spanned<u64>>, max: u64) -> Option<u64> {
        let raw = raw?;
        if !(1..=max).contains(raw.get_ref()) {
            self.refuse(&raw, format!("{field} must be a number from 1 to {max}"));
        }
        Some(raw.into_inner())
    }
}

/// Parses a rate such as `100/s`, `5/m` or `20/h`. Returns jobs per second.
pub fn parse_job_rate(text: &str) -> Result<f64, String> {
    let rate = text.split_once('/').and_then(|(count, unit)| {
        let seconds = match unit {
            "s" => 1.0,
            "m" | "min" => 60.0,
            "h" => 3_600.0,
            _ => return None,
        };
        Some(count.parse::<f64>().ok()? / seconds)
    });
    rate.filter(|rate| (0.000_01..=1e6).contains(rate)).ok_or_else(|| {
        "rate must look like \"100/s\", \"5/m\" or \"20/h\", up to \"1000000/s\"".to_owned()
    })
}

fn timeout(text: &str) -> Result<f64, String> {
    let seconds = humantime::parse_duration(text).ok().map(|time| time.as_secs_f64());
    (seconds.filter(|seconds| (1.0..=900.0).contains(seconds)))
        .ok_or_else(|| "timeout must be a time from \"1s\" to \"15m\"".to_owned())
}

fn check_name(field: &str, name: &str) -> Result<(), String> {
    let is_allowed = |byte: u8| byte.is_ascii_alphanumeric() || b"._-".contains(&byte);
    if (1..=64).contains(&name.len()) && name.bytes().all(is_allowed) && !name.starts_with('_') {
        return Ok(());
    }
    Err(format!("{field} must have 1 to 64 letters, digits, dots, dashes or _, and no _ in front"))
}

fn namespace(app: &App, named: Option<&str>) -> Result<String, String> {
    let namespace = match named {
        Some(name) => Namespace::parse(name).ok().filter(|it| app.has(it.as_str())),
        None => app.default_namespace.clone(),
    };
    namespace.map(|it| it.to_string()).ok_or_else(|| {
        "a cron entry needs one namespace of its app; set namespace to a name without *".to_owned()
    })
}

fn to_json(value: &toml::Value) -> Result<Value, String> {
    match value {
        toml::Value::Datetime(time) => Ok(time.to_string().into()),
        toml::Value::Array(items) => items.iter().map(to_json).collect(),
        toml::Value::Table(table) => {
            table.iter().map(|(name, value)| Ok((name.clone(), to_json(value)?))).collect()
        }
        toml::Value::String(text) if text.contains('\0') => {
            Err("payload contains \\u0000, which PostgreSQL can't read; remove it".to_owned())
        }
        other => serde_json::to_value(other).map_err(|error| error.to_string()),
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use crate::apps::Apps;

    const APP: &str = "[[app]]\nname = 'shop'\nnamespaces = ['shop', 'team-*']\n";
    const QUEUE: &str = "[[app.queue]]\nname = 'mail'\n";
    const CRON: &str =
        "[[app.cron]]\nname = 'n'\npattern = '0 3 * * *'\nqueue = 'q'\nkind = 'build'\n";

    #[test]
    fn queues_and_cron_entries_become_json() {
        let text =
            format!("{APP}{QUEUE}rate = '30/m'\ntimeout = '2m'\n{CRON}payload.on = [2027-01-31]");
        let apps = Apps::parse(&text, None).unwrap();
        let app = apps.iter().next().unwrap();
        assert_eq!((app.queues[0].rate, app.queues[0].timeout), (Some(0.5), Some(120.0)));
        let expected = json!([{
            "name": "n", "namespace": "shop", "pattern": "0 3 * * *", "zone": "UTC", "queue": "q",
            "kind": "build", "payload": { "on": ["2027-01-31"] }, "overlap": true,
        }]);
        assert_eq!(json!(app.crons), expected);
    }

    #[test]
    fn invalid_entry_is_reported_with_its_line() {
        for (entry, more, line, expected) in [
            (QUEUE, "calls = 101", 6, "from 1 to 100"),
            (QUEUE, "rate = '0/s'", 6, "100/s"),
            (QUEUE, "timeout = '1h'", 6, "15m"),
            (QUEUE, "paused = true", 6, "unknown field"),
            (QUEUE, QUEUE, 7, "listed twice"),
            (QUEUE, "[[app.queue]]\nname = '_x'", 7, "1 to 64"),
            (CRON, "namespace = 'other'", 9, "namespace of its app"),
            (CRON, "namespace = 'team-*'", 9, "without *"),
            (CRON, "payload = \"\\u0000\"", 5, "remove it"),
            (CRON, CRON, 10, "listed twice"),
        ] {
            let errors = Apps::parse(&format!("{APP}{entry}{more}"), None).unwrap_err();
            let is_expected =
                matches!(&errors[..], [(at, what)] if *at == line && what.contains(expected));
            assert!(is_expected, "{more}: {errors:?}");
        }
    }
}
