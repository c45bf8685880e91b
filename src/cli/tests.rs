//! Tests of argument parsing, help texts and output formats.

use std::time::Duration;

use clap::{CommandFactory as _, Parser as _};
use waxwing_config::keys::KEYS;
use waxwing_runtime::tls::issue::{Validity, authority};
use waxwing_status::{MemberStatus, StatusReport};

use super::edit::replace;
use super::output::{Mark, Table, age, bytes, escape, partial_list, thousands};
use super::{Cli, Command};

fn parsed(line: &str) -> Result<Cli, clap::Error> {
    Cli::try_parse_from(std::iter::once("waxwing").chain(line.split_whitespace()))
}

#[test]
fn command_definitions_are_valid() {
    Cli::command().debug_assert();
}

#[test]
fn every_setting_is_a_flag_of_start() {
    let cli = Cli::command();
    let start = cli.find_subcommand("start").expect("start");
    for key in KEYS {
        let arg = start.get_arguments().find(|arg| arg.get_long() == Some(&key.flag()));
        let arg = arg.unwrap_or_else(|| panic!("--{}", key.flag()));
        let help = arg.get_help().expect("a help text").to_string();
        assert!(help.contains(&key.env()), "--{} does not name its variable", key.flag());
    }
}

#[test]
fn every_command_and_argument_has_help() {
    fn walk(command: &clap::Command) {
        let name = command.get_name();
        assert!(command.get_about().is_some(), "{name} has no help text");
        for arg in command.get_arguments() {
            assert!(arg.get_help().is_some(), "{name} {}", arg.get_id());
        }
        command.get_subcommands().for_each(walk);
    }
    walk(&Cli::command());
}

#[test]
fn help_ends_with_the_first_steps() {
    let help = Cli::command().get_after_help().expect("a text").to_string();
    assert!(help.lines().last().is_some_and(|line| line.contains("`waxwing dev`")), "{help}");
}

#[test]
fn valid_arguments_are_accepted_and_others_rejected() {
    for (line, is_valid) in [
        ("members", true),
        ("members -w -o json --timeout 500ms", true),
        ("-o json members", true),
        ("members --node a,b:1,[::1],[::1]:9,http://c:7400/", true),
        ("members --node a:b", false),
        ("members --node ::1", false),
        ("members --node 7410", false),
        ("members --node :7410", false),
        ("members --node 1.2", false),
        ("members --node 0x7f.1:7400", false),
        ("members --timeout 0s", false),
        ("members --timeout 5", false),
        ("members --timeout -5s", false),
        ("members -n team-a", true),
        ("members -n team/a", false),
        ("members -o yaml", false),
        ("members --color sometimes", false),
        ("drain b --grace 1m --wait", true),
        ("drain --self", true),
        ("drain", true),
        ("drain b --self", false),
        ("leave b", true),
        ("leave", true),
        ("leave b --self", false),
        ("join 10.0.0.5:7401 b:1", true),
        ("join", false),
        ("join b", false),
        ("join 7401", false),
        ("join 1.2:7401", false),
        ("wait --members 3 --converged --ready", true),
        ("wait", false),
        ("log-level debug --for 5m", true),
        ("log-level inof", false),
        ("topics list room: --limit 5", true),
        ("topics list --limit 0", false),
        ("topics info room:1", true),
        ("sessions list --slow --front grpc", true),
        ("sessions kill", false),
        ("top --once -o json", true),
        ("top room:1", false),
        ("why 42 room:7 -n acme", true),
        ("why 10.0.0.9:51234", true),
        ("why room:7 --follow", true),
        ("why 42 room:7 room:8", false),
        ("why", false),
        ("history room:1 --since 2026-01-31T12:00:00Z --limit 20", true),
        ("history room:1 --since latest", true),
        ("history room:1 --since yesterday", false),
        ("history", false),
        ("history delete room:1 01X", true),
        ("history delete --user ann", true),
        ("history delete", false),
        ("subscribe room:1 --since 50", true),
        ("subscribe --pattern room:* --since 50", false),
        ("lease acquire nightly --ttl 1m --wait 30s --note x --owner-file f", true),
        ("lease acquire nightly --ttl 999ms", false),
        ("lease acquire nightly --ttl 25h", false),
        ("lease acquire", false),
        ("lease renew", true),
        ("lease release nightly --owner-file f", true),
        ("lease list tenant:", true),
        ("lease list --limit 20000", true),
        ("lease watch nightly --prefix n", false),
        ("lease watch --prefix n -o json", true),
        ("lease run nightly --ttl 5s --no-wait -E 0 -- echo --ttl x", true),
        ("lease run nightly --no-wait --wait 1s -- true", false),
        ("lease run nightly", false),
        ("database migrate --grant app --namespaces a,b-* --print", true),
        ("database migrate --namespaces a", false),
        ("queue set mail --rate 100/s --timeout 30s --group-limit default --pause", true),
        ("queue set mail --rate 100", false),
        ("queue set mail --pause --resume", false),
        ("job add mail welcome {} --priority -1 --after 30d", true),
        ("job add mail welcome {", false),
        ("job add mail welcome --key a --once b", false),
        ("cron set nightly @daily --queue reports", false),
        ("completions fish", true),
        (
            "namespace create acme --sessions 5 --publish-rate 5/s --payload 64KiB --patterns false",
            true,
        ),
        ("namespace create acme-* --presences none --publish-bytes unlimited", true),
        ("namespace create a/b", false),
        ("namespace create acme --sessions -1", false),
        ("namespace update acme --publish-rate 5MiB/s", false),
        ("namespace delete acme --contents --yes", true),
        ("namespace list", true),
        ("namespace rule acme room:* --handler none", true),
        ("namespace rule acme room:* --handler none --remove", false),
        ("namespace rule acme room:* --handler-calls 101", false),
        ("handler -o json", true),
        ("handler test http://localhost:8000/waxwing --secret-file f --timeout 3s", true),
        ("handler test http://localhost:8000/waxwing", true),
        ("handler test http://localhost/ --live A --state {} --event save --form a=1", true),
        ("handler test http://localhost/ --live A --form a=1", false),
        ("handler test http://localhost/ --live A --topic t", false),
        ("handler test http://localhost/ --live A --args [1]", false),
        ("handler test http://localhost/ --state {}", true),
        ("handler test localhost:8000 --secret-file f", false),
        ("namespace", false),
        ("key create --publish a b --file f", true),
        ("key list", true),
        ("key revoke k7m2qd9xwp", true),
        ("key remove k7m2qd9xwp --file f", true),
        ("key revoke", false),
        ("control status", true),
        ("control init --from-copy --yes", true),
        ("control backup f", true),
        ("control restore", false),
        ("control audit --limit 0", false),
        ("check-config waxwing.toml --insecure", true),
        ("check-config a b", false),
        ("reload --pid 1 --config waxwing.toml", true),
        ("reload", false),
        // These numbers would send the signal to groups of processes.
        ("reload --pid 0", false),
        ("reload --pid=-1", false),
        ("config show --name a", true),
        ("config default", true),
        ("config", false),
        ("start --join a:1 b:2 --join c:3 --expect 3 --allow-plaintext --dial b=127.0.0.1:1", true),
        ("start --threads 0", false),
        ("start --limits-payload 1MiB --log-format json", true),
        ("nonsense", false),
        ("", false),
    ] {
        assert_eq!(parsed(line).is_ok(), is_valid, "waxwing {line}");
    }
}

#[test]
fn node_addresses_get_the_default_port() {
    let cli = parsed("members --node a,b:1,[::1]").expect("valid arguments");
    assert_eq!(cli.globals.node, ["a:7400", "b:1", "[::1]:7400"]);
}

#[test]
fn tls_error_names_the_invalid_file() {
    let validity = || Validity { unix_s: 1_800_000_000, days: 1 };
    let (own, other) =
        (authority("own", validity()).unwrap(), authority("other", validity()).unwrap());
    let dir = tempfile::tempdir().unwrap();
    let place = dir.path().display();
    for (ca, cert, key, invalid) in [
        ("x", &*own.cert, &*own.key, "ca.pem"),
        (&own.cert, "x", &own.key, "client.pem"),
        (&own.cert, &own.cert, "x", "client.key"),
        (&own.cert, &own.cert, &other.key, "client.key"),
    ] {
        for (name, text) in [("ca.pem", ca), ("client.pem", cert), ("client.key", key)] {
            replace(&dir.path().join(name), text, 0o600, |_| Ok(())).unwrap();
        }
        let cli = parsed(&format!(
            "members --tls-ca {place}/ca.pem --client-cert {place}/client.pem --client-key {place}/client.key"
        ));
        let error = cli.unwrap().globals.tls().unwrap_err().to_string();
        assert!(error.starts_with(&format!("read {place}/{invalid}: ")), "{error}");
    }
}

#[test]
fn key_file_gives_its_last_good_key() {
    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join("key");
    let globals = parsed(&format!("members -q --key-file {}", file.display())).unwrap().globals;
    assert!(globals.key().is_err());
    let current = super::attach::current_key(&globals);
    for (text, key) in [("old", "old"), ("", "old"), ("new\n", "new"), ("a b", "new")] {
        replace(&file, text, 0o600, |_| Ok(())).unwrap();
        assert_eq!(current().as_deref(), Some(key), "{text:?}");
    }
}

#[test]
fn flags_of_start_become_sources() {
    let cli = parsed("start --join a:1 b:2 --join c:3 --allow-anonymous --allow-plaintext=false");
    let Command::Start(args) = cli.expect("valid arguments").command else { panic!("not start") };
    let debug = format!("{args:?}");
    assert!(
        debug.contains("a:1,b:2,c:3") && debug.contains("\"true\"") && debug.contains("\"false\""),
        "{debug}"
    );
}

#[test]
fn members_table_is_aligned() {
    let mut report = StatusReport::default();
    let mut a = MemberStatus {
        name: "a".into(),
        state: "ready".into(),
        me: true,
        up_s: 252.0,
        ..Default::default()
    };
    a.version = "0.1.0".into();
    a.addresses.grpc = "127.0.0.1:7400".into();
    (a.sessions, a.presences) = (120, 1204);
    let mut b = a.clone();
    (b.name, b.state, b.me, b.presences) = ("b".into(), "down".into(), false, 311);
    b.addresses.grpc = "127.0.0.1:7410".into();
    (b.link.out, b.link.inward) = ("down".into(), "down".into());
    b.problems = vec!["silent 3 s".into()];
    report.members = vec![a, b];
    let drawn = anstream::adapter::strip_str(&super::members::draw(&report)).to_string();
    let wanted = "\
NAME  STATE  ADDRESS         VERSION  UP     SESSIONS  PRESENCES  LINK  RTT  PROBLEMS
a *   ready  127.0.0.1:7400  0.1.0    4m12s       120      1,204  -     -    -
b     down   127.0.0.1:7410  0.1.0    -             -        311  down  -    silent 3 s";
    assert_eq!(drawn, wanted);
}

#[test]
fn control_characters_are_escaped() {
    assert_eq!(escape("plain ü \n"), "plain ü \n");
    assert_eq!(escape("a\u{1b}[31mb\rc\u{202e}"), "a\\u{1b}[31mb\\u{d}c\\u{202e}");
    let mut table = Table::new(&["NAME"]);
    table.row(["two\nlines\u{7}".to_owned()], Mark::Plain);
    let drawn = anstream::adapter::strip_str(&table.render()).to_string();
    assert_eq!(drawn, "NAME\ntwo\\u{a}lines\\u{7}");
}

#[test]
fn partial_list_advises_what_shows_more() {
    assert_eq!(partial_list(100, 11_000).as_deref(), Some("100 of 11,000: --limit N shows more"));
    assert_eq!(partial_list(11_000, 11_000), None);
}

#[test]
fn numbers_are_formatted_for_people() {
    for (number, shown) in [(0, "0"), (999, "999"), (1_204, "1,204"), (1_000_000, "1,000,000")] {
        assert_eq!(thousands(number), shown);
    }
    for (seconds, shown) in
        [(0, "0s"), (59, "59s"), (252, "4m12s"), (3_660, "1h1m"), (90_000, "1d1h")]
    {
        assert_eq!(age(Duration::from_secs(seconds)), shown);
    }
    for (number, shown) in [(0, "0 B"), (1023, "1023 B"), (1536, "1.5 KiB"), (8 << 20, "8.0 MiB")] {
        assert_eq!(bytes(number), shown);
    }
}
