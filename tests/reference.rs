//! Renders the pages in `docs/reference` from the tables in the code, and fails if a page is stale.

use std::fmt::Write as _;
use std::fs;
use std::path::Path;

use waxwing_base::types::NodeName;
use waxwing_config::Config;
use waxwing_config::keys::{KEYS, Key};
use waxwing_runtime::metrics;
use waxwing_runtime::problem_codes::PROBLEM_CODES;

const UPDATE: &str = "UPDATE_REFERENCE=1 cargo test --test reference";

const SETTINGS: &str = "\
A node reads these settings from a file, from environment variables and from flags.

```sh
waxwing config default > waxwing.toml      # all settings with comments and defaults
waxwing config show                        # the value and the source of each setting
```

[Configuration](../configuration.md) explains which source overrides another. The limits have [their
own page](limits.md).

## Values

| Value | Example |
| --- | --- |
| `N` | `1000` |
| `SIZE` | `64KiB`, `8MiB`, or a number of bytes |
| `TIME` | `500ms`, `5s`, `1m30s` |
| `SIZE [TIME]` | `64MiB 30s`; without a time, the default time applies |
| `BOOL` | `true`, `false`; a flag without a value means `true` |
| `ADDR` | `--join a:7401 b:7401`, `WAXWING_CLUSTER_SEEDS=a:7401,b:7401`; in the file, `[\"a:7401\", \"b:7401\"]` |
| `NETWORK` | a list such as `10.0.0.5,10.1.0.0/16`; in the file, `[\"10.0.0.5\", \"10.1.0.0/16\"]` |
| `ORIGIN` | a list such as `https://app.example.com,*.example.org`; without scheme or port, all of them |

## Reload

The column *Reload* shows whether SIGHUP applies a new value.

| Reload | Effect of SIGHUP |
| --- | --- |
| yes | The node applies the new value. |
| content | The node reads the file again. |
| no | The new value needs a restart. |
";

const LIMITS: &str = "\
Each limit bounds what clients or other nodes can use on a node.

```sh
waxwing start --limits-payload 2MiB
```

In the file, limits belong to the section `[limits]`. [Settings](settings.md#values) explains the
values. The column *Reload* shows whether SIGHUP applies a new value.

| Reload | Effect of SIGHUP |
| --- | --- |
| yes | The node applies the new value. |
| new connections | Connections that exist keep the old value. |
| partly | Some parts of the node apply the new value. The others need a restart. |
| no | The new value needs a restart. |

## All limits
";

const METRICS: &str = "\
A node reports these metrics over HTTP, in the text format of Prometheus.

```sh
curl http://127.0.0.1:7402/metrics
```

The output also has the standard metrics of a process, such as `process_cpu_seconds_total`,
`process_resident_memory_bytes` and `process_open_fds`.

## All metrics
";

const PROBLEMS: &str = "\
A node reports each problem that it detects with one of these codes.

```sh
waxwing status                             # the last table lists the problems
waxwing status -o json | jq .problems      # the same with codes
```

The message and the hint of a problem have more details, such as the name of a peer.
[Troubleshooting](../troubleshooting.md) starts from symptoms.

| Severity | Meaning |
| --- | --- |
| error | Something does not work. |
| warning | Something will fail if nothing changes, or has already failed for some clients. |
| info | Nothing is wrong. |

## All codes
";

#[test]
fn reference_pages_match_the_code() {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("docs/reference");
    let mut stale = Vec::new();
    for (name, page) in [
        ("settings.md", page("Settings", SETTINGS, &settings())),
        ("limits.md", page("Limits", LIMITS, &limits())),
        ("metrics.md", page("Metrics", METRICS, &metrics())),
        ("problems.md", page("Problems", PROBLEMS, &problems())),
    ] {
        let path = folder.join(name);
        if std::env::var_os("UPDATE_REFERENCE").is_some() {
            fs::create_dir_all(&folder).expect("create docs/reference");
            fs::write(path, page).expect("write the page");
        } else if fs::read_to_string(path).ok() != Some(page) {
            stale.push(name);
        }
    }
    assert!(stale.is_empty(), "stale in docs/reference: {stale:?}; update them: {UPDATE}");
}

fn page(title: &str, text: &str, tables: &str) -> String {
    let note = format!("This page is generated from the code. To update it, run\n`{UPDATE}`.");
    format!("# {title}\n\n{text}\n{tables}\n---\n\n{note}\n")
}

fn settings() -> String {
    let mut out = String::new();
    let mut section = "";
    for key in KEYS.iter().filter(|key| key.section != "limits") {
        if key.section != section {
            section = key.section;
            let separator = if out.is_empty() { "" } else { "\n" };
            let _ = writeln!(out, "{separator}## {section}\n");
            out += &head(&["Setting", "Set with", "Value", "Default", "Reload", "Meaning"]);
        }
        let (sources, value, default) = (sources(key), value(key), default(key));
        out += &row(&key.path(), &[&sources, &value, &default, key.reload(), key.about]);
    }
    out
}

fn limits() -> String {
    let mut out =
        head(&["Limit", "Set with", "Value", "Default", "Reload", "Meaning", "At the limit"]);
    for key in KEYS.iter().filter(|key| key.section == "limits") {
        let (sources, value, default) = (sources(key), value(key), default(key));
        let at_limit = capitalized(key.at_limit);
        out += &row(key.name, &[&sources, &value, &default, key.reload(), key.about, &at_limit]);
    }
    out
}

fn metrics() -> String {
    let mut out = head(&["Metric", "Type", "Labels", "Meaning"]);
    for metric in metrics::TABLE {
        let labels: Vec<_> = metric.labels.iter().map(|label| format!("`{label}`")).collect();
        out += &row(metric.name, &[metric.kind.as_str(), &labels.join(", "), metric.help]);
    }
    out
}

fn problems() -> String {
    let mut out = head(&["Code", "Severity", "Meaning", "First step"]);
    for code in PROBLEM_CODES {
        out += &row(code.name, &[code.severity.as_str(), code.meaning, code.first_step]);
    }
    out
}

fn sources(key: &Key) -> String {
    format!("`--{}`, `{}`", key.flag(), key.env())
}

fn value(key: &Key) -> String {
    let range = key.range().map(|range| format!(", {range}"));
    format!("`{}`{}", key.shape, range.unwrap_or_default())
}

fn default(key: &Key) -> String {
    if key.is_found_out() {
        return "empty".to_owned();
    }
    let defaults = Config::defaults(NodeName::parse("node").expect("a valid name"));
    match key.value(&defaults) {
        toml::Value::String(text) if text.is_empty() => "empty".to_owned(),
        toml::Value::Array(items) if items.is_empty() => "empty".to_owned(),
        toml::Value::String(text) => format!("`{text}`"),
        other => format!("`{other}`"),
    }
}

fn capitalized(text: &str) -> String {
    let mut rest = text.chars();
    rest.next().map_or_else(String::new, |first| first.to_uppercase().chain(rest).collect())
}

fn head(titles: &[&str]) -> String {
    format!("| {} |\n|{}\n", titles.join(" | "), " --- |".repeat(titles.len()))
}

/// A row whose name is a code and an anchor, so that other pages can link to it.
fn row(name: &str, cells: &[&str]) -> String {
    let cells: Vec<_> = cells.iter().map(|cell| escaped(cell)).collect();
    format!("| <a id=\"{name}\"></a>`{name}` | {} |\n", cells.join(" | "))
}

/// Escapes text for a table. Code between backticks needs it only for `|`.
fn escaped(text: &str) -> String {
    let text = text.replace('|', r"\|");
    let parts = text.split('`').enumerate().map(|(index, part)| {
        if index % 2 == 0 { part.replace('*', r"\*").replace('<', "&lt;") } else { part.to_owned() }
    });
    parts.collect::<Vec<_>>().join("`")
}
