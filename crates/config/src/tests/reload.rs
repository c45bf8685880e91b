//! Tests of reading the configuration again.

use std::fmt::Write as _;

use super::{Given, one_fault, secret_file};
use crate::{Config, Sources, WebConfig};

#[test]
fn reload_applies_live_settings_and_lists_the_others() {
    let dir = tempfile::tempdir().expect("a directory");
    let file = dir.path().join("waxwing.toml");
    let keys = secret_file(dir.path(), "the first secret of ours", 0o600);
    let write = |limits: &str, level: &str, port: u16| {
        let mut text = format!("[limits]\n{limits}\n[log]\nlevel = {level:?}\n");
        let _ = write!(
            text,
            "[listen]\ngrpc = \"127.0.0.1:{port}\"\n[cluster]\nsecret_file = {keys:?}\n"
        );
        std::fs::write(&file, text).expect("write");
    };
    write("payload = \"1MiB\"", "info", 7400);
    let sources = Sources { file: Some(file.clone()), ..Sources::default() };
    let config = Config::load(sources).expect("valid").config;

    let until_restart =
        "presence_transfer = \"2GiB\"\nstreams = 7\ngossip_message = \"8KiB\"\nmembers = 7";
    write(until_restart, "info", 7400);
    let new = config.reload().expect("valid");
    assert_eq!(new.limits, config.limits);
    let waiting = ["presence_transfer", "streams", "gossip_message", "members"];
    assert_eq!(new.waiting, waiting.map(|name| format!("limits.{name}")));

    write("payload = \"512KiB\"", "debug", 7500);
    std::fs::write(&keys, "the second secret of ours\nthe first secret of ours").expect("write");
    let new = config.reload().expect("valid");
    assert_eq!((new.limits.payload, new.log_level.as_str()), (512 << 10, "debug"));
    assert_eq!(new.secrets.len(), 2);
    assert_eq!(new.waiting, ["listen.grpc"]);

    write("payload = 0\nidle = 1", "loud", 7500);
    assert_eq!(config.reload().expect_err("three faults").iter().count(), 3);
}

#[test]
fn reload_refuses_an_empty_access_file() {
    let dir = tempfile::tempdir().expect("a directory");
    let hash = waxwing_rights::key::KeyHash::of(b"one");
    let text = format!("# who\n[[key]]\nid = \"a\"\nhash = \"{hash}\"\nsubscribe = [\"*\"]\n");
    let file = secret_file(dir.path(), &text, 0o600);
    let env = [("WAXWING_SECURITY_ACCESS_FILE".to_owned(), file.clone().into_os_string())];
    let sources = Sources { env: env.to_vec(), ..Sources::default() };
    let config = Config::load(sources.clone()).expect("valid").config;
    assert!(config.reload().expect("valid").access.is_some());
    std::fs::write(&file, "# who\n").expect("write");
    let faults = config.reload().expect_err("the file is empty");
    assert!(faults.iter().all(|fault| fault.to_string().contains("waxwing key create")));
    let config = Config::load(sources.clone()).expect("valid").config;
    assert!(config.security.has_no_keys(), "a node may start with an empty access file");

    let mut with_cluster_keys = sources;
    with_cluster_keys.env.push(("WAXWING_SECURITY_CONTROL_KEYS".to_owned(), "true".into()));
    std::fs::write(&file, "[[namespace]]\nname = \"shop\"\nsessions = 5\n").expect("write");
    let config = Config::load(with_cluster_keys).expect("valid").config;
    assert!(!config.security.has_no_keys());
    assert!(config.reload().is_ok(), "a file with only quotas is complete");
    std::fs::write(&file, "").expect("write");
    assert!(config.reload().is_err(), "the file is truncated");
}

#[test]
fn access_file_that_keeps_client_events_warns() {
    let rule = "[[namespace]]\nname = \"shop\"\n[[namespace.rule]]\npattern = \"room:*\"\n\
                client_events = [\"typing\"]\nhistory = \"100\"\n";
    for (more, warns) in [("", true), ("history_events = [\"*\"]\n", false)] {
        let dir = tempfile::tempdir().expect("a directory");
        let file = secret_file(dir.path(), &format!("{rule}{more}"), 0o600);
        let env = vec![("WAXWING_SECURITY_ACCESS_FILE".to_owned(), file.into_os_string())];
        let warnings = Config::load(Sources { env, ..Sources::default() }).expect("valid").warnings;
        let expected =
            "namespace shop: the history of room:* keeps events that clients send (typing)";
        assert_eq!(warnings.iter().any(|it| it.to_string().contains(expected)), warns, "{more}");
    }
}

#[test]
fn reload_applies_the_certificate_for_browsers() {
    let certificate = || {
        let names = ["localhost".to_owned()];
        let made = rcgen::generate_simple_self_signed(names).expect("a certificate");
        (made.cert.pem(), made.signing_key.serialize_pem())
    };
    let dir = tempfile::tempdir().expect("a directory");
    let (first, first_key) = certificate();
    let cert = dir.path().join("web.pem");
    std::fs::write(&cert, first).expect("write");
    let key = secret_file(dir.path(), &first_key, 0o600);
    let env = [("WAXWING_WEB_CERT", &cert), ("WAXWING_WEB_KEY", &key)]
        .map(|(name, path)| (name.to_owned(), path.clone().into_os_string()))
        .to_vec();
    let config = Config::load(Sources { env, ..Sources::default() }).expect("valid").config;
    let digest = |web: &WebConfig| web.material.as_ref().map(|material| material.digest());

    let (second, second_key) = certificate();
    std::fs::write(&cert, second).expect("write");
    assert!(config.reload_web().is_err(), "the key is still the old one");
    assert!(config.reload().is_err());
    std::fs::write(&key, second_key).expect("write");
    let new = config.reload().expect("valid");
    assert_ne!(digest(&new.web), digest(&config.web));
    assert_eq!(digest(&new.web), digest(&config.reload_web().expect("valid")));
    assert_eq!(new.waiting, [""; 0]);
}

#[test]
fn expect_file_replaces_the_number() {
    let dir = tempfile::tempdir().expect("a directory");
    let file = dir.path().join("expect");
    let given = Given::default().flag("cluster-expect-file", file.to_str().expect("text"));
    one_fault(&given, "can't be read");
    for wrong in ["", "three", "1001"] {
        std::fs::write(&file, wrong).expect("write");
        one_fault(&given, "must contain only a number from 0 to 1000");
    }
    std::fs::write(&file, "3\n").expect("write");
    let config = Config::load(given.sources.clone()).expect("valid").config;
    assert_eq!(config.cluster.expect, 3);
    std::fs::write(&file, "5").expect("write");
    assert!(config.reload().expect("valid").waiting.is_empty());

    assert_eq!(given.flag("expect", "2").config().cluster.expect, 5);
}
