//! Tests of the errors that a wrong configuration causes.

use std::path::PathBuf;

use super::{Given, one_fault};
use crate::Sources;

#[test]
fn bad_config_reports_all_faults_at_once() {
    let given = Given::file(
        "name = \"a\"\n[node]\nname = \"a b\"\n[limits]\npayloda = 1\ntopic = -1\nmailbox = \"8M\"\n[listen]\ngrpc = \"0.0.0.0:7400\"\npeer = \"0.0.0.0:7401\"\n",
    )
    .env("WAXWING_LIMITS_STREAMS", "many")
    .env("WAXWING_LIMIT_FRAME", "1MiB")
    .flag("expect", "-3");
    let expected = [
        ("waxwing.toml:1: name: ", "outside any section; did you mean node.name or cluster.name?"),
        ("waxwing.toml:3: node.name: ", "\"a b\"; must be 1 to 64 characters"),
        ("waxwing.toml:5: limits.payloda: ", "did you mean limits.payload?"),
        ("waxwing.toml:6: limits.topic: ", "is -1; must be 1B to 64KiB"),
        ("waxwing.toml:7: limits.mailbox: ", "write \"8MiB\""),
        ("waxwing.toml:9: listen.grpc: ", "or --insecure"),
        ("waxwing.toml:10: listen.peer: ", "head -c 32 /dev/urandom"),
        ("waxwing.toml:10: listen.peer: ", "--tls-peer-ca ca.pem"),
        ("WAXWING_LIMITS_STREAMS: limits.streams: ", "must be a whole number"),
        ("WAXWING_LIMIT_FRAME: ", "did you mean WAXWING_LIMITS_FRAME?"),
        ("--expect: cluster.expect: ", "is -3; must be 0 to 1000"),
    ];
    let faults = given.faults();
    assert_eq!(faults.len(), expected.len(), "{faults:#?}");
    for (fault, (place, what)) in faults.iter().zip(expected) {
        assert!(
            fault.starts_with(place) && fault.contains(what),
            "{fault}\nexpected {place} .. {what}"
        );
    }
}

#[test]
fn bad_config_values_say_what_to_write() {
    for (text, expected) in [
        ("[limits]\npayload = true", "is true; must be a size"),
        ("[limits]\npayload = 0", "is 0B; must be 1B to 6MiB"),
        ("[limits]\npayload = \"1.5MiB\"", "whole number of a unit"),
        ("[limits]\npayload = \"99999999999999999999999999999999999999999999\"", "is too large"),
        ("[limits]\npayload = \"18446744073709551615TiB\"", "must be 1B to 6MiB"),
        ("[limits]\npayload = \"1 furlong\"", "the unit must be"),
        ("[limits]\nsessions = \"7\"", "write the number without quotes: 7"),
        ("[limits]\nsessions = 1.5", "is the number 1.5; must be a whole number"),
        ("[limits]\nsessions = 99999999999", "must be 1 to 10000000"),
        ("[limits]\nsessions = 2024-01-01", "is a date"),
        ("[limits]\nidle = 30", "has no unit; write \"30s\""),
        ("[limits]\nidle = \"-5s\"", "must not be negative"),
        ("[limits]\nidle = \"0s\"", "must be 1s to 1day"),
        ("[limits]\nidle = \"soon\"", "must be a duration"),
        ("[limits]\nlink_window = \"64MiB soon\"", "must be a duration"),
        ("[limits]\nlink_window = \"30s 64MiB\"", "the unit must be"),
        ("[listen]\ngrpc = \"example.com:1\"", "must be IP:PORT"),
        ("[listen]\ngrpc = \":7400\"", "write \"127.0.0.1:7400\""),
        ("[listen]\ngrpc = \"127.0.0.1\"", "add a port"),
        ("[listen]\ngrpc = \"127.0.0.1:70000\"", "must be IP:PORT"),
        ("[listen]\nhttp = \"127.0.0.1:7400\"", "is already used by listen.grpc"),
        ("[listen]\nredis = \"127.0.0.1:7400\"", "is already used by listen.grpc"),
        ("[redis]\non_gap = \"stop\"", "must be \"ignore\" or \"disconnect\""),
        (
            "[redis]\noutput_hard = \"1MiB\"\noutput_soft = \"1MiB\"",
            "can't hold the largest message",
        ),
        ("[redis]\noutput_soft = \"64MiB\"", "must be at most redis.output_hard"),
        ("[redis]\npassword_file = \"/nonexistent\"", "no such file"),
        ("[tls]\ncert = \"a\"", "its private key is missing"),
        ("[tls]\npeer_ca = \"a\"", "without a certificate"),
        ("[web]\ncert = \"a\"", "its private key is missing"),
        ("[web]\nkey = \"a\"", "its certificate is missing"),
        ("[web]\nproxies = [\"balancer\"]", "is not an address"),
        ("[web]\nproxy_protocol = true", "without web.proxies"),
        ("[web]\norigins = [\"https://a/b\"]", "is not an origin"),
        ("[presnce]\nlinger = \"5s\"", "did you mean [presence]?"),
        ("[presence]\nlingr = \"5s\"", "did you mean presence.linger?"),
        ("[limit]\nidle = \"5s\"", "did you mean [limits]?"),
        ("[zzzz]\nidle = \"5s\"", "did you mean limits.idle?"),
        ("[node]\nzzzz = 1", "[node] has name, zone, data_dir"),
        ("[\"\\u001b[31m\"]\nx = 1", "remove it"),
        ("[cluster]\nseeds = \"a:1\"", "must be a list: [\"a:1\"]"),
        ("[cluster]\nseeds = [1]", "contains the number 1"),
        ("[cluster]\nseeds = [\"a\"]", "must be HOST:PORT"),
        ("[cluster]\nseeds = [\"::1:7401\"]", "in brackets"),
        ("[cluster]\nseeds = [\"a:0\"]", "the port must be 1 to 65535"),
        ("[cluster]\nseeds = [\"http://a:1\"]", "IPv6"),
        ("[advertise]\npeer = \"0.0.0.0:7401\"", "other hosts cannot connect to it"),
        ("[security]\nallow_plaintext = 1", "must be true or false"),
        ("[security]\nstale_keys = \"no\"", "must be \"allow\" or \"refuse\""),
        ("[security]\ncontrol_keys = \"yes\"", "must be true or false"),
        ("[log]\nformat = \"xml\"", "must be \"text\" or \"json\""),
        ("[log]\nlevel = \"inof\"", "did you mean info?"),
        ("[limits]\npatterns = 200000", "must be at most limits.subscriptions"),
        ("[presence]\nlinger = \"1h\"", "must be at most limits.linger_max"),
        ("[limits]\npayload = \"4MiB\"\nmailbox=\"16MiB\"", "can't hold the largest message"),
        ("[limits]\nlink_window = \"1MiB\"", "can't hold the largest message"),
        ("[limits]\nmailbox = \"1MiB\"", "can't hold the largest message"),
        ("[cluster]\nexpect = 300", "must be at most limits.members"),
        ("[cluster]\nforget_after = \"1s\"", "at least ten times"),
        ("[node]\ndata_dir = \"/dev/null\"", "is not a directory"),
        ("[node]\ndata_dir = \"/nonexistent/deep\"", "mkdir -p /nonexistent/deep"),
        ("[cluster]\nsecret_file = \"/nonexistent\"", "no such file"),
        (
            "[listen]\ngrpc = \"0.0.0.0:0\"\n[security]\nallow_plaintext = true\nallow_anonymous = true",
            "neither an address nor a port",
        ),
        ("[limits\n", "waxwing.toml:1: "),
        ("[limits]\nidle = \"5s\"\nidle = \"6s\"", "waxwing.toml:3: "),
    ] {
        let given = Given::file(text);
        one_fault(&given, expected);
        assert!(!given.faults()[0].contains('\u{1b}'), "{text}: shows raw bytes");
    }
    one_fault(&Given::file("a = 1"), "is outside any section");
    one_fault(&Given::default().flag("name", ""), "must be 1 to 64 characters");
    let missing = Sources { file: Some(PathBuf::from("/nonexistent.toml")), ..Sources::default() };
    one_fault(
        &Given { dir: None, sources: missing },
        "/nonexistent.toml: can't be read: no such file",
    );
}

#[test]
fn unknown_variables_are_refused_if_misspelled() {
    let load = |name: &str| Given::default().env(name, "tcp://1.2.3.4:5").load();
    for name in [
        "WAXWING_NODE",
        "WAXWING_KEY",
        "WAXWING_URL",
        "WAXWING_NODES",
        "WAXWING_CA",
        "WAXWING_KEY_FILE",
        "WAXWING_DEV",
        "WAXWING_THREADS",
        "WAXWING_SERVICE_HOST",
        "WAXWING_PORT_7400_TCP_ADDR",
        "WAXWING_GRPC_SERVICE_PORT_CLIENTS",
    ] {
        assert!(load(name).expect(name).warnings.is_empty(), "{name}");
    }
    for (name, expected) in [
        ("WAXWING_PROXY", "WAXWING_PROXY: is unknown and has no effect"),
        ("WAXWING_API_KEY", "WAXWING_API_KEY: is unknown and has no effect"),
        ("WAXWING_ADVERTISE_HOST", "did you mean WAXWING_ADVERTISE_HTTP?"),
        ("WAXWING_LEASE_TOKN", "did you mean WAXWING_LEASE_TOKEN?"),
        ("WAXWING_", "has no effect"),
    ] {
        let warnings = load(name).expect(name).warnings;
        assert_eq!(warnings.len(), 1, "{name}");
        assert!(warnings[0].to_string().contains(expected), "{}", warnings[0]);
    }
    for (name, meant) in [
        ("WAXWING_NODE_NAEM", "did you mean WAXWING_NODE_NAME?"),
        ("WAXWING_PRESENCE_LINGR", "did you mean WAXWING_PRESENCE_LINGER?"),
        ("WAXWING_CLUSTER_SECRETS", "did you mean WAXWING_CLUSTER_SECRET?"),
    ] {
        one_fault(&Given::default().env(name, "a"), meant);
    }
}
