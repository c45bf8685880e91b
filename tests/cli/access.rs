//! Tests of access keys and tokens.

use std::os::unix::fs::PermissionsExt as _;
use std::process::Stdio;

use cluster_tests::cli::{Output, output, run, waxwing};

#[test]
fn keys_are_created_listed_and_revoked() {
    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join("access.toml");
    let place = file.to_str().unwrap();
    let key = |args: &[&str]| run(&[&["key"], args, &["--file", place]].concat());
    assert_eq!(key(&["create"]).code, 64, "a key needs rights");
    let made = key(&[
        "create",
        "-n",
        "acme",
        "--publish",
        "room:*",
        "a\"b",
        "--note",
        "chat = 1",
        "--expires",
        "90d",
    ]);
    assert_eq!(made.code, 0, "{}", made.stderr);
    assert!(made.stdout.starts_with("wx_") && made.stdout.lines().count() == 1, "{}", made.stdout);
    let operator = key(&["create", "--admin"]);
    assert_ne!(made.stdout, operator.stdout);
    let mode = std::fs::metadata(&file).unwrap().permissions().mode();
    assert_eq!(mode & 0o777, 0o600);
    let text = std::fs::read_to_string(&file).unwrap();
    // The secret may contain the separator `_`.
    let secret = |ran: &Output| ran.stdout.trim().splitn(3, '_').nth(2).unwrap().to_owned();
    assert!(!text.contains(&secret(&made)) && !text.contains(&secret(&operator)), "{text}");

    let listed = key(&["list", "-o", "json"]);
    let rows: serde_json::Value = serde_json::from_str(&listed.stdout).unwrap();
    let row = &rows[0];
    let id = row["id"].as_str().unwrap();
    assert!(made.stdout.contains(&format!("wx_{id}_")));
    assert_eq!(row["namespace"], "acme");
    assert_eq!(row["publish"], serde_json::json!(["room:*", "a\"b"]));
    assert_eq!((&row["note"], &row["expired"]), (&"chat = 1".into(), &false.into()));
    assert!(rows[1]["admin"].as_bool().unwrap());
    assert!(key(&["list"]).stdout.contains("publish room:* a\"b"), "{}", key(&["list"]).stdout);

    assert_eq!(key(&["remove", "unknown"]).code, 1);
    let removed = key(&["remove", id]);
    assert_eq!(removed.code, 0, "{}", removed.stderr);
    let rows: serde_json::Value =
        serde_json::from_str(&key(&["list", "-o", "json"]).stdout).unwrap();
    assert_eq!(rows.as_array().unwrap().len(), 1);
    assert!(rows[0]["admin"].as_bool().unwrap());
    std::fs::write(&file, format!("{text}[[key]]\nid = \"x\"\n")).unwrap();
    let broken = key(&["create", "--admin"]);
    assert!(broken.code == 1 && broken.stderr.contains("access.toml:"), "{}", broken.stderr);
    let start = ["check-config", "--access-file", place];
    assert!(run(&start).stderr.contains("access.toml:"), "{}", run(&start).stderr);
    std::fs::set_permissions(&file, std::fs::Permissions::from_mode(0o644)).unwrap();
    assert!(key(&["list"]).stderr.contains("can be read by others"));
}

#[test]
fn keys_created_in_parallel_are_all_stored() {
    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join("access.toml");
    let place = file.to_str().unwrap();
    let create = || {
        let args = ["key", "create", "--subscribe", "*", "--file", place];
        waxwing(&args).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap()
    };
    let made: Vec<_> = (0..8).map(|_| create()).collect();
    let made: Vec<_> =
        made.into_iter().map(|one| Output::from(one.wait_with_output().unwrap())).collect();
    assert!(made.iter().all(|one| one.code == 0), "{}", made[0].stderr);
    let listed = run(&["key", "list", "-o", "json", "--file", place]);
    let rows: serde_json::Value = serde_json::from_str(&listed.stdout).unwrap();
    assert_eq!(rows.as_array().unwrap().len(), 8);
    let entries: Vec<_> = std::fs::read_dir(dir.path()).unwrap().collect();
    assert_eq!(entries.len(), 1, "no other file remains: {entries:?}");
}

#[test]
fn sending_a_key_without_tls_warns() {
    // The program does not treat 0.0.0.0 as loopback, but the connection stays on this host. So it
    // reaches this server, which never answers.
    let server = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let port = server.local_addr().unwrap().port();
    let (far, near) = (format!("0.0.0.0:{port}"), format!("127.0.0.1:{port}"));
    let status = |node: &str, more: &[&str]| {
        let args = [&["status", "--timeout", "10ms", "--node", node], more].concat();
        output(waxwing(&args).env("WAXWING_KEY", "wx_a_canary"))
    };
    let warned = status(&far, &[]);
    assert!(warned.stderr.contains(&format!("{far} without TLS")), "{}", warned.stderr);
    assert_eq!(warned.stderr.matches("without TLS").count(), 1);
    let keyless = run(&["status", "--timeout", "10ms", "--node", &far]);
    for ran in [status(&near, &[]), status(&far, &["-q"]), keyless] {
        assert!(!ran.stderr.contains("without TLS"), "{}", ran.stderr);
    }
}

#[test]
fn tokens_are_signed_and_inspected() {
    let dir = tempfile::tempdir().unwrap();
    let file = |name: &str, text: &str| {
        let path = dir.path().join(name);
        std::fs::write(&path, text).unwrap();
        std::fs::set_permissions(&path, std::fs::Permissions::from_mode(0o600)).unwrap();
        path.to_str().unwrap().to_owned()
    };
    let secret = file("app.secret", "canary canary canary canary canary\n");
    let other = file("other.secret", "another secret that no issuer uses yet\n");
    let access = file(
        "access.toml",
        "[[issuer]]\nname = \"app\"\nkid = \"1\"\nalgorithm = \"HS256\"\nsecret_file = \"app.secret\"\n\
         audience = \"waxwing\"\nnamespaces = [\"acme-*\"]\n",
    );
    let mint_in = |namespace: &str, secret: &str, more: &[&str]| {
        let words = ["token", "mint", "--issuer", "app", "--sign-with", secret, "-n", namespace];
        run(&[&words, more].concat())
    };
    let mint = |secret: &str, more: &[&str]| mint_in("acme-1", secret, more);
    assert_eq!(mint(&secret, &[]).code, 64, "a token needs rights");
    let info = r#"{"name":"Alice"}"#;
    let rights = ["--kid", "1", "--subscribe", "room:*"];
    assert_eq!(mint(&secret, &[&rights[..], &["--info", "Alice"]].concat()).code, 64);
    let good = mint(&secret, &[&rights[..], &["--subject", "alice", "--info", info]].concat());
    assert_eq!((good.code, good.stdout.lines().count()), (0, 1), "{}", good.stderr);
    let inspect = |token: &str, more: &[&str]| {
        let token = file("token", token);
        run(&[&["token", "inspect", &token], more].concat())
    };
    let inspected = inspect(&good.stdout, &["--file", &access, "-o", "json"]);
    assert_eq!(inspected.code, 0, "{}", inspected.stderr);
    let inspected: serde_json::Value = serde_json::from_str(&inspected.stdout).unwrap();
    assert_eq!(inspected["header"]["alg"], "HS256");
    assert_eq!(inspected["claims"]["subscribe"], serde_json::json!(["room:*"]));
    assert_eq!(inspected["claims"]["info"]["name"], "Alice");
    assert_eq!(
        (&inspected["claims"]["sub"], &inspected["believed"]),
        (&"alice".into(), &true.into())
    );
    let unverified = inspect(&good.stdout, &[]);
    assert_eq!(unverified.code, 0);
    assert!(unverified.stderr.contains("the token was not verified"), "{}", unverified.stderr);
    let other_kid = mint(&secret, &["--kid", "2", "--subscribe", "*"]).stdout;
    let refusal = inspect(&other_kid, &["--file", &access]).stderr;
    assert!(refusal.contains(r#"kid "2""#) && refusal.contains(r#"keys: "1""#), "{refusal}");
    for bad in [
        mint(&other, &["--kid", "1", "--subscribe", "*"]).stdout,
        other_kid,
        mint(&secret, &["--kid", "1", "--subscribe", "*", "--audience", "other"]).stdout,
        mint_in("shop", &secret, &["--kid", "1", "--subscribe", "*"]).stdout,
        "one.two.three".to_owned(),
        String::new(),
    ] {
        let inspected = inspect(&bad, &["--file", &access]);
        assert_eq!(inspected.code, 1, "{bad}{}", inspected.stdout);
        assert!(!inspected.stderr.contains("canary"), "{}", inspected.stderr);
    }
    let short = file("short.secret", "canary\n");
    let refused = mint(&short, &["--subscribe", "*"]);
    assert!(refused.code == 1 && !refused.stderr.contains("canary"), "{}", refused.stderr);
    // A node refuses an access file if others can read a secret file that it names.
    std::fs::set_permissions(&secret, std::fs::Permissions::from_mode(0o644)).unwrap();
    let start = run(&["check-config", "--access-file", &access]);
    assert!(start.code == 64 && start.stderr.contains("can be read by others"), "{}", start.stderr);
}

#[test]
fn token_of_an_app_is_verified_with_its_variable() {
    let [own, other] = [(); 2].map(|()| tempfile::tempdir().unwrap());
    let run_in = |dir: &tempfile::TempDir, args: &[&str]| output(waxwing(args).current_dir(dir));
    for dir in [&own, &other] {
        let _ = run_in(dir, &["init", "--name", "shop"]).expect_code(0);
    }
    let token = run_in(&own, &["token", "create", "--subscribe", "room:*"]).expect_code(0).stdout;
    let file = own.path().join("token.jwt");
    std::fs::write(&file, token).unwrap();
    let inspect = ["token", "inspect", file.to_str().unwrap()];
    assert!(run_in(&own, &inspect).expect_code(0).stderr.contains("valid for WAXWING_APP"));
    let refused = run_in(&other, &inspect);
    assert!(refused.code == 1 && refused.stderr.contains("signature"), "{}", refused.stderr);
}
