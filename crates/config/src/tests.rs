//! Tests of the configuration. Each one has sources as input, and settings or errors as output.

mod encodings;
mod faults;
mod platform;
mod reload;

use std::ffi::OsString;
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};
use std::time::Duration;

use tempfile::TempDir;
use waxwing_base::types::NodeName;

use super::keys::{self, KEYS, default_file};
use super::load::load;
use super::value::{Value, parse_duration, show_duration, show_size};
use super::{Config, Faults, Host, Loaded, LogFormat, Origin, Sources};

fn host() -> Host {
    let ipv4 = Some("10.0.0.9".parse().expect("an address"));
    let ipv6 = Some("fd00::9".parse().expect("an address"));
    Host { name: NodeName::parse("here").expect("valid"), ipv4, ipv6, memory: Some(16 << 30) }
}

/// Sources of a configuration, and the directory of its file.
#[derive(Default)]
struct Given {
    dir: Option<TempDir>,
    sources: Sources,
}

impl Given {
    fn file(text: &str) -> Self {
        let dir = tempfile::tempdir().expect("a directory");
        let path = dir.path().join("waxwing.toml");
        std::fs::write(&path, text).expect("write");
        Self { dir: Some(dir), sources: Sources { file: Some(path), ..Sources::default() } }
    }

    fn env(mut self, name: &str, value: &str) -> Self {
        self.sources.env.push((name.to_owned(), OsString::from(value)));
        self
    }

    fn flag(mut self, flag: &str, value: &str) -> Self {
        let index = KEYS.iter().position(|key| key.flag() == flag).expect("a flag");
        self.sources.flags.push((index, value.to_owned()));
        self
    }

    fn insecure(mut self) -> Self {
        self.sources.insecure = true;
        self
    }

    fn load(&self) -> Result<Loaded, Faults> {
        load(self.sources.clone(), &host())
    }

    /// The errors as lines, without the directory.
    fn faults(&self) -> Vec<String> {
        let faults = self.load().expect_err("faults").to_string();
        let dir = self.dir.as_ref().map_or("-", |dir| dir.path().to_str().expect("text"));
        faults.replace(&format!("{dir}/"), "").lines().map(str::to_owned).collect()
    }

    fn config(&self) -> Config {
        self.load().unwrap_or_else(|faults| panic!("{faults}")).config
    }
}

fn one_fault(given: &Given, expected: &str) {
    let faults = given.faults();
    assert!(
        faults.len() == 1 && faults[0].contains(expected),
        "expected {expected:?}, got {faults:#?}"
    );
}

fn shown(config: &Config) -> Vec<String> {
    KEYS.iter().map(|key| format!("{} = {}", key.path(), (key.get)(config))).collect()
}

#[test]
fn default_file_sets_every_default() {
    let defaults = Config::defaults(host().name);
    let given = Given::file(&default_file(&defaults));
    assert_eq!(shown(&given.config()), shown(&defaults));
}

#[test]
fn every_setting_has_file_line_flag_and_variable() {
    let defaults = Config::defaults(host().name);
    let file = default_file(&defaults);
    let mut flags = Vec::new();
    for (index, key) in KEYS.iter().enumerate() {
        let value = (key.get)(&defaults);
        assert!(file.contains(&format!("\n{} = ", key.name)), "{}", key.path());
        let loose = match &value {
            toml::Value::String(text) => text.clone(),
            toml::Value::Array(_) => example_list(key.name).to_owned(),
            other => other.to_string(),
        };
        let by_env = Given::default().env(&key.env(), &loose).load().expect("valid");
        assert_eq!(*by_env.origins.get(index), expected(Origin::Env(key.env()), &loose, key));
        let by_flag = Given::default().flag(&key.flag(), &loose).load().expect("valid");
        let flag = Origin::Flag(format!("--{}", key.flag()));
        assert_eq!(*by_flag.origins.get(index), expected(flag, &loose, key));
        flags.push(key.flag());
    }
    flags.sort();
    flags.dedup();
    assert_eq!(flags.len(), KEYS.len(), "two keys have the same flag");
}

fn example_list(name: &str) -> &'static str {
    match name {
        "proxies" | "handler_networks" => "10.0.0.5,fd00::/8",
        "origins" => "https://a.example,*.b.example",
        _ => "a:1,b:2",
    }
}

/// An empty value for a detected key leaves the default.
fn expected(origin: Origin, value: &str, key: &keys::Key) -> Origin {
    if value.is_empty() && key.detected { Origin::Default } else { origin }
}

#[test]
fn later_sources_override_earlier_ones() {
    let file = "[log]\nlevel = \"warn\"\n[limits]\npayload = \"2MiB\"\nheaders = 100\n[node]\nname = \"f\"\n";
    let given = Given::file(file)
        .env("WAXWING_LOG_LEVEL", "debug")
        .env("RUST_LOG", "trace")
        .env("WAXWING_LIMITS_HEADERS", "200")
        .flag("limits-headers", "300");
    let loaded = given.load().expect("valid");
    assert_eq!(loaded.config.log.level, "debug");
    assert_eq!(loaded.config.limits.payload, 2 << 20);
    assert_eq!(loaded.config.limits.headers, 300);
    assert_eq!(loaded.config.node.name.as_str(), "f");
    let origin = |section, name| loaded.origins.of(section, name).to_string();
    assert_eq!(origin("log", "level"), "WAXWING_LOG_LEVEL");
    assert!(origin("limits", "payload").ends_with("waxwing.toml:4"));
    assert_eq!(origin("limits", "headers"), "--limits-headers");
    assert_eq!(origin("limits", "topic"), "default");

    assert_eq!(Given::default().env("RUST_LOG", "trace").config().log.level, "trace");
    assert_eq!(
        Given::file("[log]\nlevel = \"warn\"").env("RUST_LOG", "trace").config().log.level,
        "warn"
    );
    assert_eq!(Given::default().config().node.name.as_str(), "here");
}

#[test]
fn sample_configuration_loads() {
    let dir = tempfile::tempdir().expect("a directory");
    let keys = secret_file(dir.path(), &"k".repeat(32), 0o600);
    let sample = format!(
        r#"
[node]
name = "a"
data_dir = {data:?}
[cluster]
name = "prod"
seeds = ["waxwing-headless:7401"]
expect = 3
secret_file = {keys:?}
[listen]
grpc = "0.0.0.0:7400"
peer = "0.0.0.0:7401"
http = "127.0.0.1:7402"
[advertise]
grpc = "a.example.com:7400"
peer = "10.0.0.5:7401"
[limits]
payload = "1MiB"
topic = "1KiB"
mailbox = "8MiB"
link_window = "64MiB 30s"
[log]
format = "json"
level = "info"
"#,
        data = dir.path().join("data")
    );
    let config = Given::file(&sample).insecure().config();
    assert_eq!(config.cluster.seeds, ["waxwing-headless:7401"]);
    assert_eq!((config.cluster.expect, config.cluster.secrets.len()), (3, 1));
    assert_eq!(config.limits, super::Limits::default());
    assert_eq!(config.log.format, LogFormat::Json);
    assert_eq!(config.advertise.grpc.as_deref(), Some("a.example.com:7400"));
}

#[test]
fn shown_sizes_and_durations_parse_back() {
    for (text, bytes) in [
        ("8MiB", 8 << 20),
        ("8mib", 8 << 20),
        ("8 MiB", 8 << 20),
        ("1_000", 1000),
        ("3KB", 3000),
        ("1GiB", 1 << 30),
        ("17B", 17),
    ] {
        let read = Value::Text(text.to_owned()).size(1..=u64::MAX);
        assert_eq!(read, Ok(bytes), "{text}");
        assert_eq!(Value::Text(show_size(bytes)).size(1..=u64::MAX), Ok(bytes));
    }
    for ms in [0, 1, 500, 1_000, 90_000, 600_000, 90_061_001] {
        let duration = Duration::from_millis(ms);
        assert_eq!(parse_duration(&show_duration(duration)), Ok(duration));
    }
}

proptest::proptest! {
    #[test]
    fn parsers_accept_any_text_without_panic(text in "\\PC*", number in proptest::num::i128::ANY) {
        for value in [Value::Loose(text.clone()), Value::Text(text.clone()), Value::Integer(Some(number))] {
            let _ = (value.size(1..=9), value.count(1..=9), value.list(), value.boolean());
            let _ = value.duration(Duration::ZERO..=Duration::MAX);
            let _ = value.size_and_age(1..=9, Duration::ZERO..=Duration::MAX);
        }
        let _ = super::document::parse(&text);
        let _ = super::secrets::parse(&text);
        let _ = (super::address::listen(&text), super::address::dial(&text));
        let _ = super::level::parse_level(&text);
    }
}

fn secret_file(dir: &Path, text: &str, mode: u32) -> PathBuf {
    let path = dir.join(format!("keys-{mode:o}-{}", text.len()));
    std::fs::write(&path, text).expect("write");
    std::fs::set_permissions(&path, std::fs::Permissions::from_mode(mode)).expect("chmod");
    path
}

#[test]
fn cluster_secrets_need_a_private_file_or_variable() {
    let dir = tempfile::tempdir().expect("a directory");
    let canary = "canary-canary-canary";
    let two = format!("# ours\n\n{canary}\n  another-secret-of-ours  \n");
    for mode in [0o600, 0o400] {
        let path = secret_file(dir.path(), &two, mode);
        let config = Given::default().flag("secret-file", path.to_str().expect("text")).config();
        assert_eq!(config.cluster.secrets[0].expose(), canary.as_bytes());
        assert_eq!(config.cluster.secrets[1].expose(), b"another-secret-of-ours");
        assert!(!format!("{config:?}").contains(canary), "a secret is shown");
    }
    for (text, mode, expected) in [
        (two.as_str(), 0o640, "chmod 600"),
        (two.as_str(), 0o604, "mode 0604"),
        ("canary-short", 0o600, "has 12 characters; it must have at least 16"),
        ("# nothing\n", 0o600, "has no secret"),
        ("canary-canary-\u{7}-canary", 0o600, "control character"),
    ] {
        let path = secret_file(dir.path(), text, mode);
        let given = Given::default().flag("secret-file", path.to_str().expect("text"));
        one_fault(&given, expected);
        assert!(!given.faults()[0].contains("canary"), "a secret is shown");
    }
    one_fault(&Given::default().flag("secret-file", "/"), "is not a file");

    let by_env = Given::default().env("WAXWING_CLUSTER_SECRET", canary);
    assert_eq!(by_env.config().cluster.secrets[0].expose(), canary.as_bytes());
    assert!(!format!("{:?}", by_env.config()).contains(canary), "a secret is shown");
    one_fault(&Given::default().env("WAXWING_CLUSTER_SECRET", "short"), "at least 16");
    let path = secret_file(dir.path(), &two, 0o600);
    one_fault(&by_env.flag("secret-file", path.to_str().expect("text")), "keep one of the two");
}

#[test]
fn redis_clients_receive_host_of_grpc_clients() {
    let open = || Given::default().flag("listen-redis", "0.0.0.0:7403").insecure();
    for (given, redis) in [
        (open(), "10.0.0.9:7403"),
        (open().flag("advertise-grpc", "a.example.com:7400"), "a.example.com:7403"),
        (open().flag("advertise-grpc", "[fd00::1]:7400"), "[fd00::1]:7403"),
        (
            open().flag("advertise-grpc", "a:1").flag("listen-redis-cluster", "0.0.0.0:7406"),
            "a:7406",
        ),
        (open().flag("advertise-redis", "b.example.com:6379"), "b.example.com:6379"),
    ] {
        assert_eq!(given.config().advertise.redis.as_deref(), Some(redis));
    }
}

#[test]
fn open_ports_name_the_missing_protection() {
    let open = || {
        Given::default()
            .flag("listen-grpc", "0.0.0.0:7400")
            .flag("listen-peer", "[::]:7401")
            .flag("listen-http", "192.0.2.7:7402")
    };
    let count = |given: &Given, expected: &str| {
        given.faults().iter().filter(|fault| fault.contains(expected)).count()
    };
    assert_eq!(count(&open(), "neither keys nor TLS"), 2);
    assert_eq!(count(&open(), "without a cluster secret"), 1);
    assert_eq!(count(&open(), "without TLS between nodes"), 1);
    assert_eq!(count(&open(), "waxwing certs node NAME"), 3);
    assert_eq!(count(&open().flag("allow-plaintext", "true"), "no keys: "), 2);
    assert_eq!(count(&open().flag("allow-anonymous", "true"), "no TLS: "), 2);
    one_fault(&open().insecure(), "which is required even with --insecure");
    let secret = "a secret of sixteen and more";
    let halves = open()
        .flag("allow-plaintext", "true")
        .flag("allow-anonymous", "true")
        .env("WAXWING_CLUSTER_SECRET", secret);
    assert!(halves.load().is_ok());
    let config = open().insecure().env("WAXWING_CLUSTER_SECRET", secret).config();
    assert_eq!(config.advertise.grpc.as_deref(), Some("10.0.0.9:7400"));
    assert_eq!(config.advertise.peer.as_deref(), Some("[fd00::9]:7401"));
    assert_eq!(config.advertise.http, None);

    let without_address = Host { ipv4: None, ipv6: None, ..host() };
    let given = open().insecure().env("WAXWING_CLUSTER_SECRET", secret);
    let faults =
        load(given.sources, &without_address).expect_err("no address to advertise").to_string();
    assert!(faults.contains("set advertise.peer to HOST:7401"), "{faults}");

    let loopback = ["127.0.0.5:7400", "[::1]:7400", "[::ffff:127.0.0.1]:7400", "localhost:7400"];
    for address in loopback {
        assert!(Given::default().flag("listen-grpc", address).load().is_ok(), "{address}");
    }
}

#[test]
fn each_open_client_port_needs_tls_and_keys() {
    for port in ["grpc", "http", "redis", "web"] {
        let open = || Given::default().flag(&format!("listen-{port}"), "192.0.2.7:7409");
        one_fault(&open(), "neither keys nor TLS");
        one_fault(&open().flag("allow-plaintext", "true"), "no keys: ");
        one_fault(&open().flag("allow-anonymous", "true"), "no TLS: ");
        assert!(open().insecure().load().is_ok(), "{port}");
    }
}

#[test]
fn development_tokens_are_for_this_host_only() {
    let mut given = Given::default().flag("listen-web", "0.0.0.0:7404").insecure();
    given.sources.development = true;
    one_fault(&given, "any client can sign a development token");
    given.sources.open_development = true;
    assert!(given.config().web.open_development);
}

#[test]
fn dial_override_needs_a_name_and_an_address() {
    let dial = |text: &str| {
        let sources = Sources { dial: vec![text.to_owned()], ..Sources::default() };
        load(sources, &host()).map(|loaded| loaded.config.cluster.dial)
    };
    let b = NodeName::parse("b").expect("valid");
    let address = "127.0.0.1:9".parse().expect("an address");
    assert_eq!(dial("b=127.0.0.1:9").expect("valid"), [(b, address)]);
    for wrong in ["b", "b=", "=127.0.0.1:9", "b=localhost:9", "b c=127.0.0.1:9"] {
        assert!(dial(wrong).is_err(), "{wrong}");
    }
}

#[test]
fn application_gets_a_data_directory_by_default() {
    for (flag, value, expected) in [
        ("cluster-name", "c", Some(".waxwing/data-c")),
        ("name", "a", Some(".waxwing/data-waxwing-a")),
        ("data-dir", "", None),
        ("database-url", "postgres://localhost/shop", None),
    ] {
        let dir = tempfile::tempdir().expect("a directory");
        let file = dir.path().join("waxwing.app.toml");
        std::fs::write(&file, "[[app]]\nname = 'shop'").expect("write");
        let given = Given::default().flag("app-file", file.to_str().expect("text"));
        let given = given.env("WAXWING_CLUSTER_SECRET", &"s".repeat(32)).flag(flag, value);
        assert_eq!(given.config().node.data_dir, expected.map(|it| dir.path().join(it)), "{flag}");
    }
}
