//! Tests of `waxwing certs`.

use std::os::unix::fs::PermissionsExt as _;

use cluster_tests::cli::run;

#[test]
fn certificates_are_created_shown_and_renewed() {
    let parent = tempfile::tempdir().expect("a directory");
    // The first certificate creates this directory.
    let dir = parent.path().join("new");
    let place = dir.to_str().expect("text");
    let certs = |args: &[&str]| run(&[&["certs"], args, &["--dir", place]].concat());
    let early = certs(&["node", "a"]);
    assert_eq!(early.code, 64);
    assert!(
        early.stderr.contains("create an authority first: waxwing certs ca"),
        "{}",
        early.stderr
    );
    assert_eq!(certs(&["ca"]).code, 0);
    let made = certs(&["node", "a", "--cluster", "prod", "--host", "a.example.com", "10.0.0.5"]);
    assert_eq!((made.code, made.stdout.as_str()), (0, ""), "{}", made.stderr);
    assert_eq!(certs(&["client", "backend"]).code, 0);
    for (file, mode) in
        [("ca.key", 0o600), ("a.key", 0o600), ("backend.key", 0o600), ("a.pem", 0o644)]
    {
        let found = std::fs::metadata(dir.join(file)).expect(file).permissions().mode();
        assert_eq!(found & 0o777, mode, "{file}");
    }
    let again = certs(&["node", "a"]);
    assert_eq!(again.code, 64);
    assert!(again.stderr.contains("--replace"), "{}", again.stderr);
    assert_eq!(certs(&["ca"]).code, 64, "an existing authority is kept");
    assert_eq!(certs(&["client", "ca"]).code, 64);

    let file = |name: &str| format!("{place}/{name}");
    let shown = run(&[
        "certs",
        "show",
        &file("a.pem"),
        &file("backend.pem"),
        &file("ca.pem"),
        "-o",
        "json",
    ]);
    let shown: serde_json::Value = serde_json::from_str(&shown.stdout).expect("JSON");
    let for_what = |i: usize| shown[i]["purposes"].to_string();
    assert_eq!(shown[0]["node"], "prod/a");
    assert_eq!(
        shown[0]["hosts"].to_string(),
        r#"["localhost","127.0.0.1","::1","a.example.com","10.0.0.5"]"#
    );
    assert_eq!(for_what(0), r#"["answering","calling"]"#);
    assert_eq!((for_what(1), shown[1]["node"].is_null()), (r#"["calling"]"#.to_owned(), true));
    assert_eq!(for_what(2), r#"["authority"]"#);
    // The number of days decreases one second after the certificate was created.
    assert!(matches!(shown[0]["days_left"].as_i64(), Some(364 | 365)));
    assert!(run(&["certs", "show", &file("a.key")]).stderr.contains("contains no certificate"));

    // A renewed certificate keeps the values that the command does not set.
    let hosts_of = |name: &str| {
        let shown = run(&["certs", "show", &file(name), "-o", "json"]);
        let shown: serde_json::Value = serde_json::from_str(&shown.stdout).expect("JSON");
        (shown[0]["node"].clone(), shown[0]["hosts"].to_string(), shown[0]["days_left"].clone())
    };
    let before = hosts_of("a.pem");
    let renewed = certs(&["node", "a", "--replace"]);
    assert_eq!(renewed.code, 0, "{}", renewed.stderr);
    assert!(
        renewed.stderr.contains("kept the hosts a.example.com, 10.0.0.5"),
        "{}",
        renewed.stderr
    );
    assert!(renewed.stderr.contains("kept the cluster prod"), "{}", renewed.stderr);
    // The number of days left depends on the current second.
    let after = hosts_of("a.pem");
    assert_eq!((after.0, after.1), (before.0, before.1));
    assert_eq!(certs(&["node", "b", "--host", "b.example.com", "c", "--days", "9"]).code, 0);
    let moved = certs(&["node", "b", "--replace", "--host", "c", "d", "--cluster", "test"]);
    assert!(moved.stderr.contains("removed the hosts b.example.com\n"), "{}", moved.stderr);
    assert!(moved.stderr.contains("changed the cluster from waxwing to test"), "{}", moved.stderr);
    assert!(moved.stderr.contains("kept the validity of 9 days"), "{}", moved.stderr);
    let (node, hosts, left) = hosts_of("b.pem");
    assert_eq!(
        (node, hosts),
        ("test/b".into(), r#"["localhost","127.0.0.1","::1","c","d"]"#.to_owned())
    );
    assert!(matches!(left.as_i64(), Some(8 | 9)), "{left}");
    std::fs::write(file("b.pem"), "nothing").expect("write");
    let lost = certs(&["node", "b", "--replace"]);
    assert!(lost.code == 1 && lost.stderr.contains("can't keep its hosts"), "{}", lost.stderr);

    // With TLS and a cluster secret, a node that listens on all addresses only lacks keys.
    let start = |more: &[&str]| {
        let (cert, key, ca, secret) =
            (file("a.pem"), file("a.key"), file("ca.pem"), file("gossip.keys"));
        let addresses = [
            "check-config",
            "--name",
            "a",
            "--cluster-name",
            "prod",
            "--listen-grpc",
            "0.0.0.0:7400",
            "--listen-peer",
            "0.0.0.0:7401",
            "--advertise-grpc",
            "10.0.0.5:7400",
            "--advertise-peer",
            "10.0.0.5:7401",
        ];
        let security = [
            "--tls-cert",
            &cert,
            "--tls-key",
            &key,
            "--tls-peer-ca",
            &ca,
            "--secret-file",
            &secret,
        ];
        run(&[&addresses[..], &security, more].concat())
    };
    std::fs::write(file("gossip.keys"), "a secret of sixteen and more").expect("write");
    std::fs::set_permissions(file("gossip.keys"), std::fs::Permissions::from_mode(0o600))
        .expect("chmod");
    let refused = start(&[]);
    assert_eq!(refused.code, 64);
    assert!(refused.stderr.contains("with no keys: "), "{}", refused.stderr);
    let fine = start(&["--allow-anonymous"]);
    assert_eq!(fine.code, 0, "{}", fine.stderr);
    let fine = start(&["--tls-client-ca", &file("ca.pem")]);
    assert_eq!(fine.code, 0, "{}", fine.stderr);
    let other = start(&["--allow-anonymous", "--cluster-name", "test"]);
    assert!(other.stderr.contains("cannot be used multiple times"), "{}", other.stderr);
    std::fs::set_permissions(file("a.key"), std::fs::Permissions::from_mode(0o644)).expect("chmod");
    let open = start(&["--allow-anonymous"]);
    assert!(open.stderr.contains("can be read by others"), "{}", open.stderr);
}
