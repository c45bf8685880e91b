//! `waxwing init` and `waxwing app`. scripts/checks/deploy-test.sh runs the generated files.

use std::collections::BTreeMap;
use std::fs;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};
use std::process::Command;

use cluster_tests::cli::{Output, output, waxwing};
use waxwing_base::app::AppVariable;
use waxwing_base::dotenv;
use waxwing_rights::derive::ClusterSecret;

const COMPOSE: &str = "init --for compose --domain live.example.com";
const APP_FILE: &str = "waxwing.app.toml";
const SECRET: &str = "waxwing-deploy/cluster.secret";
const VARIABLES: &str = "waxwing-deploy/variables.env";
const URL: &str = "postgres://shop:hunter2@db.example.com/shop";
const NEW: &str = "0123456789abcdef0123456789abcdef\n";

/// The folder of an application.
struct Folder {
    path: PathBuf,
    _parent: tempfile::TempDir,
}

impl Folder {
    fn named(name: &str) -> Self {
        let parent = tempfile::tempdir().unwrap();
        let path = parent.path().join(name);
        fs::create_dir(&path).unwrap();
        Self { path, _parent: parent }
    }

    fn deployed() -> Self {
        let folder = Self::named("shop");
        folder.ok(&format!("{COMPOSE} --set APP_URL=https://example.com"));
        folder.ok("app prepare");
        folder
    }

    fn run(&self, line: &str) -> Output {
        output(waxwing(&line.split(' ').collect::<Vec<_>>()).current_dir(&self.path))
    }

    #[track_caller]
    fn ok(&self, line: &str) -> Output {
        self.run(line).expect_code(0)
    }

    fn read(&self, name: &str) -> String {
        waxwing_config::text::decode(&fs::read(self.path.join(name)).unwrap()).unwrap()
    }

    fn write(&self, name: &str, bytes: impl AsRef<[u8]>) {
        fs::write(self.path.join(name), bytes).unwrap();
    }

    fn mode(&self, name: &str) -> u32 {
        fs::metadata(self.path.join(name)).unwrap().mode() & 0o777
    }

    fn variable(&self, line: &str) -> AppVariable {
        AppVariable::parse(&self.ok(line).stdout).unwrap()
    }
}

pub(crate) fn contents(path: &Path) -> BTreeMap<PathBuf, Vec<u8>> {
    let Ok(entries) = fs::read_dir(path) else {
        return [(path.to_owned(), fs::read(path).unwrap())].into();
    };
    entries.flat_map(|entry| contents(&entry.unwrap().path())).collect()
}

fn cluster(secret: &str) -> ClusterSecret {
    ClusterSecret::new(secret.trim().as_bytes()).unwrap()
}

#[test]
fn init_writes_an_app_and_its_private_variable() {
    for (folder, name) in [
        ("My Shop_2", "my-shop-2"),
        ("магазин", "app"),
        ("twenty-seven-characters-and-more", "twenty-seven-characters-and"),
    ] {
        let folder = Folder::named(folder);
        folder.ok("init");
        let env = folder.read(".env");
        let get = |name| dotenv::get(&env, name).unwrap();
        let app = AppVariable::parse(get("WAXWING_APP")).unwrap();
        assert_eq!(app.name, name);
        assert_eq!(app.secret, cluster(get("WAXWING_DEV_SECRET")).app_secret(name, 1));
        assert_eq!(get("APP_URL"), "http://localhost:8000");
        let mut check = waxwing(&["check-config", "--app-file", APP_FILE]);
        check.env("WAXWING_CLUSTER_SECRET", NEW.trim()).env("APP_URL", get("APP_URL"));
        let checked = output(check.current_dir(&folder.path)).expect_code(0);
        assert!(!checked.stderr.contains("the history"), "{checked:?}");
        assert_eq!((folder.mode(".env"), folder.read(".gitignore")), (0o600, ".env\n".to_owned()));
        assert_eq!(folder.ok("app show -o json").json()["key"], app.key());
    }
}

#[test]
fn init_keeps_the_lines_of_env() {
    let utf16 = "\u{feff}APP_URL=mine\r\n".encode_utf16().flat_map(u16::to_le_bytes).collect();
    for before in
        [b"APP_URL=mine".to_vec(), b"export APP_URL='mine'\r\nWAXWING_APP=\r\n".to_vec(), utf16]
    {
        let folder = Folder::named("shop");
        folder.write(".env", &before);
        folder.write(".gitignore", "target");
        folder.ok("init");
        assert!(fs::read(folder.path.join(".env")).unwrap().starts_with(&before));
        assert_eq!(dotenv::get(&folder.read(".env"), "APP_URL"), Some("mine"));
        assert_eq!(folder.read(".gitignore"), "target\n.env\n");
        folder.ok("app show");
    }
}

#[test]
fn second_run_changes_nothing() {
    for line in [
        "init",
        COMPOSE,
        "init --for platform --domain live.example.com",
        "init --for systemd --hosts a,10.0.0.2,fd00::3 --domain https://Live.example.com/",
        "init --for kubernetes --domain live.example.com --image example.com/waxwing:1",
    ] {
        let folder = Folder::named("shop");
        folder.write("Dockerfile", "");
        folder.ok(line);
        let before = contents(&folder.path);
        folder.ok(line);
        assert_eq!(contents(&folder.path), before, "{line}");
        for (path, bytes) in before {
            assert!(!String::from_utf8(bytes).unwrap().contains("{{"), "{}", path.display());
        }
        if line != "init" {
            let kept = if line.contains("platform") { "!waxwing-deploy/Dockerfile\n" } else { "" };
            assert_eq!(folder.read(".dockerignore"), format!("waxwing-deploy\n{kept}"));
            assert!(
                folder.read("waxwing-deploy/.gitignore").starts_with("cluster.secret\napplied\n")
            );
            assert_eq!(folder.variable("app env").pages, ["https://live.example.com"]);
        }
    }
}

#[test]
fn wrong_flags_write_nothing() {
    let folder = Folder::named("shop");
    for (flags, expected) in [
        ("--name Shop", "such as shop"),
        ("--for compose", "--domain"),
        ("--domain a.example.com", "--for"),
        ("--for compose --domain a.example.com{", "such as live.example.com"),
        ("--for compose --domain a.example.com:8443", "without port"),
        ("--for compose --domain 10.0.0.1", "must be a name"),
        ("--for compose --domain bücher.example", "Punycode"),
        ("--for compose --domain a.example --hosts a,b,c", "one machine"),
        ("--for compose --domain a.example --image a\"b", "must look like"),
        ("--for compose --domain a.example --set A=$B", "'$'"),
        ("--for compose --domain a.example --dir ../up", "beside"),
        ("--for systemd --domain a.example --hosts a,b,A", "a host twice"),
        ("--for systemd --domain a.example", "one host or more"),
        ("--for host --domain a.example --nodes 3", "is for kubernetes"),
        ("--for host --domain a.example --env ../up", "small letters"),
        ("--for host --domain a.example --database mysql://a:hunter2@b", "must look like"),
        ("--for host --domain a.example --database postgres://a:hunter2@b?sslmod=x", "sslmod"),
        ("--for host --domain a.example --set A=postgres://a:hunter2@b", "with --database"),
        ("--for platform --domain a.example --cdn 192.0.2.0/24", "is for Caddy"),
        ("--for compose --domain a.example --cdn 0.0.0.0/0", "the CDN's networks"),
        ("--for host --domain a.example --hosts my_box", "add --addresses"),
        ("--for host --domain a.example --hosts a,b --addresses c", "one address for each"),
        ("--for host --domain a.example --hosts a,b --addresses c,c", "none twice"),
        ("--for host --domain a.example --hosts a,b --zones c", "one zone for each"),
        ("--for host --domain a.example --hosts a --zones zürich", "such as eu-west"),
        ("--for compose --domain a.example --hosts 192.0.2.1 --zones c", "leave out --zones"),
        ("--for platform --domain a.example --hosts a", "leave out --hosts"),
        ("--for systemd --domain a.example --hosts a,b,c;d", "a name or an IP address"),
        ("--for systemd --domain a.example --hosts=a,b,-v", "a name or an IP address"),
        ("--for kubernetes --domain a.example --hosts a", "leave out --hosts"),
    ] {
        let refused = folder.run(&format!("init {flags}"));
        assert!(!refused.stderr.contains("hunter2"), "{refused:?}");
        refused.expect_error(64, expected);
    }
    assert!(contents(&folder.path).is_empty());
}

#[test]
fn existing_deployment_gets_no_new_secret() {
    let folder = Folder::deployed();
    assert_eq!(folder.mode(SECRET), 0o600);
    folder.run("init --for compose --domain b.example").expect_error(1, "other options");
    fs::remove_file(folder.path.join(SECRET)).unwrap();
    folder.run(COMPOSE).expect_error(0, "Copy the secret of this cluster");
    folder.run("app env").expect_error(1, "cluster.secret is missing");
}

#[test]
fn each_deployment_gets_and_keeps_its_name() {
    let mut names = vec!["prod".to_owned()];
    for (platform, file, before_name) in [
        ("compose", "compose.yaml", "WAXWING_CLUSTER_NAME: "),
        ("systemd --hosts a,b,c", "b.toml", "[cluster]\nname = \""),
        ("kubernetes", "nodes.yaml", "WAXWING_CLUSTER_NAME, value: "),
    ] {
        let folder = Folder::named("shop");
        let name_without = |deleted: &[&str]| {
            for name in deleted {
                fs::remove_file(folder.path.join("waxwing-deploy").join(name)).unwrap();
            }
            folder.ok(&format!("init --for {platform} --domain live.example.com"));
            let text = folder.read(&format!("waxwing-deploy/{file}"));
            let rest = text.split_once(before_name).unwrap().1;
            rest.split(['"', ' ', '\n']).next().unwrap().to_owned()
        };
        let name = name_without(&[]);
        assert!(!names.contains(&name), "{name}");
        assert_eq!(name_without(&[file, "variables.env"]), name);
        assert_eq!(name_without(&[file, "addresses.toml"]), name);
        // Release 0.2.0 recorded no name.
        folder.write(VARIABLES, "APP_URL=https://example.com\n");
        assert_eq!(name_without(&[file, "addresses.toml"]), "prod");
        names.push(name);
    }
}

#[test]
fn variables_of_production_are_required_and_plain() {
    let folder = Folder::named("shop");
    folder.run(COMPOSE).expect_error(0, "Set APP_URL in waxwing-deploy/variables.env");
    folder.run("app prepare").expect_error(1, "has no value for APP_URL");
    folder.write(VARIABLES, "\u{feff}export APP_URL=\"https://example.com\" # shop\r\n");
    folder.ok("app prepare");
    assert_eq!(
        folder.read("waxwing-deploy/applied/variables.env"),
        "APP_URL=https://example.com\n"
    );
}

#[test]
fn existing_secret_stays_out_of_committed_files() {
    let (folder, line) = (Folder::named("shop"), "OLD=a-secret-of-twenty-two");
    folder.write("waxwing.app.toml", "[[app]]\nname = 'shop'\npusher = { secret = '${OLD}' }\n");
    folder.run(COMPOSE).expect_error(0, "Set OLD in waxwing-deploy/secrets.env");
    folder.ok(&format!("{COMPOSE} --set {line}"));
    folder.ok("app prepare");
    for name in ["waxwing-deploy/secrets.env", "waxwing-deploy/applied/variables.env"] {
        assert!(folder.read(name).contains(line) && folder.mode(name) == 0o600, "{name}");
    }
    assert!(folder.read("waxwing-deploy/.gitignore").contains("secrets.env"));
    folder.write(VARIABLES, line);
    folder.run("app prepare").expect_error(1, "variables.env has the secret OLD");
}

#[test]
fn frameworks_receive_the_public_address() {
    let folder = Folder::named("shop");
    folder.ok("init --for host --domain a.example");
    for (flags, expected) in [
        ("laravel", "\nPUSHER_HOST=a.example\nPUSHER_PORT=443\nPUSHER_SCHEME=https\n"),
        ("rails", "WAXWING_TURBO_KEY="),
        ("laravel", "\nPUSHER_PATH=/_waxwing/\n"),
        ("laravel -n tenant-7", "\nPUSHER_APP_KEY=shop.tenant-7\n"),
        ("rails", "\nWAXWING_CABLE_URL=wss://a.example/_waxwing/cable/shop\n"),
    ] {
        let lines = folder.ok(&format!("app show --for {flags}")).stdout;
        assert!(lines.contains(expected), "{lines}");
    }
}

#[test]
fn unused_variable_is_named_without_its_value() {
    let folder = Folder::deployed();
    assert_eq!(folder.ok("app prepare").stderr, "");
    for (line, expected) in [
        (&*format!("WAXWING_DATABASE_URL={URL}"), "with --database URL"),
        ("export MAIL_KEY = hunter2", "variables.env:2: nothing receives MAIL_KEY"),
        ("WAXWING_LOG_LEVEL=debug", "settings of the nodes"),
        (&format!("{URL}?sslmode=require"), "write NAME=value"),
    ] {
        folder.write(VARIABLES, format!("APP_URL=https://example.com\n{line}\n"));
        for command in ["app prepare", COMPOSE] {
            let text = folder.ok(command).stderr;
            assert!(text.contains(expected) && !text.contains("hunter2"), "{text}");
        }
    }
}

#[test]
fn password_is_only_in_private_ignored_files() {
    for platform in ["host --hosts a", "platform", "compose", "systemd --hosts a", "kubernetes"] {
        let folder = Folder::named("shop");
        let init = format!("init --for {platform} --domain a.example --set APP_URL=https://a");
        folder.ok(&init);
        folder.run(&format!("{init} --database {URL}")).expect_error(1, "add --update");
        folder.ok(&format!("{init} --database {URL}1 --update"));
        folder.run(&format!("{init} --database {URL}")).expect_error(0, "keeps another URL");
        folder.ok(&format!("{init} --database {URL} --update"));
        folder.ok("app prepare");
        assert_eq!(folder.read("waxwing-deploy/applied/nodes/database.url"), URL);

        let files = contents(&folder.path);
        let git = |args| {
            output(Command::new("git").args::<[&str; 2], _>(args).current_dir(&folder.path)).code
        };
        assert_eq!(git(["init", "--quiet"]), 0);
        for (path, bytes) in &files {
            let (path, text) = (path.to_str().unwrap(), String::from_utf8_lossy(bytes));
            assert!(!text.contains("{{"), "{path}");
            if text.contains("hunter2") || text.contains("SECRET_KEY=") {
                assert_eq!((git(["check-ignore", path]), folder.mode(path)), (0, 0o600), "{path}");
            }
        }
        // A checkout must not take the database from the nodes.
        fs::remove_file(folder.path.join("waxwing-deploy/database.url")).unwrap();
        folder.ok(&format!("{init} --update"));
        folder.run("app prepare").expect_error(1, "database.url is missing");
    }
}

#[test]
fn update_adds_nodes_and_keeps_secrets() {
    for (flags, one, five, file, expected) in [
        ("host --hosts", "a", "a,b,c,d,e", "e.toml", "expect = 5"),
        ("systemd --hosts", "a", "a,b,c,d,e", "install.sh", "--members 5"),
        ("kubernetes --nodes", "1", "5", "nodes.yaml", "replicas: 5"),
    ] {
        let folder = Folder::named("shop");
        let init = format!("init --domain a.example --for {flags}");
        folder.ok(&format!("{init} {one}"));
        let before = [SECRET, VARIABLES].map(|name| folder.read(name));
        folder.write("waxwing-deploy/Caddyfile", "edited");
        folder.ok(&format!("{init} {five} --update"));
        assert_eq!([SECRET, VARIABLES].map(|name| folder.read(name)), before);
        assert!(folder.read(&format!("waxwing-deploy/{file}")).contains(expected));
        let named = if one == "a" { 5 } else { 0 };
        assert_eq!(folder.read("waxwing-deploy/Caddyfile").matches(":7404").count(), named);
        assert_eq!(folder.read("waxwing-deploy/Caddyfile.old"), "edited");
        let shrunk = folder.ok(&format!("{init} {one} --update"));
        assert_eq!(shrunk.stderr.contains("Stop the node on e"), one == "a");
    }
}

#[test]
fn update_with_forgotten_flag_changes_nothing() {
    for (first, second, flag) in [
        ("compose --domain a.example", "compose --domain staging.example", "--domain"),
        ("compose --domain a.example --image a", "compose --domain a.example", "--image"),
        ("kubernetes --domain a.example --nodes 5", "kubernetes --domain a.example", "--nodes"),
        ("host --domain a.example --hosts a", "host --domain a.example --hosts b", "--hosts"),
    ] {
        let folder = Folder::named("shop");
        folder.ok(&format!("init --for {first}"));
        let before = contents(&folder.path);
        let refused = folder.run(&format!("init --for {second} --update"));
        refused.expect_error(1, &format!("repeat {flag}"));
        assert_eq!(contents(&folder.path), before);
    }
}

#[test]
fn second_environment_has_its_own_secret() {
    let folder = Folder::named("shop");
    let init = format!("init --for kubernetes --database {URL}");
    folder.ok(&format!("{init} --domain a.example"));
    let staging = folder.run(&format!("{init} --domain b.example --env staging"));
    staging.expect_error(1, "has the same --database");
    folder.ok(&format!("{init}_staging --domain b.example --env staging"));
    assert_ne!(folder.read("waxwing-staging/cluster.secret"), folder.read(SECRET));
    assert!(folder.read("waxwing-staging/apply.sh").contains("kubectl --namespace staging"));
}

#[test]
fn ssh_alias_is_never_an_address() {
    let folder = Folder::named("shop");
    folder
        .ok("init --for host --domain a.example --hosts my_box,b --addresses 192.0.2.1,b.example");
    assert!(folder.read("waxwing-deploy/apply.sh").contains("my_box b"));
    assert!(folder.read("waxwing-deploy/install.sh").contains("ahosts '192.0.2.1'"));
    assert!(folder.read("waxwing-deploy/Caddyfile").contains("192.0.2.1:7404 b.example:7404"));
    assert!(folder.read("waxwing-deploy/my_box.toml").contains("peer = \"192.0.2.1:7401\""));
    assert_eq!(folder.variable("app env").grpc, ["192.0.2.1:7400", "b.example:7400"]);
    let forgotten = folder.run("init --for host --domain a.example --hosts b --update");
    forgotten.expect_error(1, "repeat --addresses");
}

#[test]
fn each_host_gets_and_keeps_its_zone() {
    let folder = Folder::named("shop");
    folder.ok("init --for host --domain a.example --hosts a,b,c --zones Paris,paris,berlin");
    for (host, zone) in [("a", "paris"), ("b", "paris"), ("c", "berlin")] {
        let settings = folder.read(&format!("waxwing-deploy/{host}.toml"));
        assert!(settings.contains(&format!("[node]\nname = \"{host}\"\nzone = \"{zone}\"\n")));
    }
    let forgotten = folder.run("init --for host --domain a.example --hosts a,b,c --update");
    forgotten.expect_error(1, "repeat --zones");
}

#[test]
fn staging_has_its_own_services_on_platforms() {
    let folder = Folder::named("shop");
    folder.ok("init --for platform --domain a.example --env staging");
    for name in ["fly.toml", "fly.backend.toml", "railway.ts", "render.yaml", "heroku.sh"] {
        let text = folder.read(&format!("waxwing-staging/{name}"));
        assert!(text.contains("shop-staging") && !text.contains("waxwing-deploy"), "{text}");
    }
}

#[test]
fn check_config_checks_the_app_file() {
    let folder = Folder::named("shop");
    folder.ok("init");
    folder.run("check-config waxwing.app.toml").expect_error(0, "no faults");
    folder.run("check-config waxwing.app.toml --insecure").expect_error(64, "--app-file");
    folder.write("other.toml", folder.read(APP_FILE).replace("pattern", "patern"));
    folder.run("check-config other.toml").expect_error(64, "patern");
}

#[test]
fn backend_keeps_new_secret_after_the_swap() {
    let folder = Folder::named("shop");
    folder.ok("init --for platform --domain a.example --set APP_URL=https://example.com");
    let old = folder.read(SECRET);
    for (secrets, used) in
        [(old.clone(), &*old), (format!("{old}{NEW}"), NEW), (format!("{NEW}{old}"), NEW)]
    {
        folder.write(SECRET, &secrets);
        let mut apply = Command::new(folder.path.join("waxwing-deploy/apply.sh"));
        let _ = output(apply.env("WAXWING_BIN", waxwing(&[]).get_program())).expect_code(0);
        assert!(folder.read("waxwing-deploy/applied/node.env").contains(secrets.trim()));
        let backend = folder.read("waxwing-deploy/applied/backend.env");
        let app = AppVariable::parse(dotenv::get(&backend, "WAXWING_APP").unwrap()).unwrap();
        assert_eq!(app.secret, cluster(used).app_secret("shop", 1));
    }
}

#[test]
fn faulty_app_file_does_not_reach_the_nodes() {
    let folder = Folder::deployed();
    let before = contents(&folder.path.join("waxwing-deploy"));
    let faulty = folder.read(APP_FILE).replace("pattern", "patern");
    let line = faulty.lines().position(|line| line.starts_with("patern")).unwrap() + 1;
    folder.write(APP_FILE, faulty);
    folder.run("app prepare").expect_error(64, &format!("waxwing.app.toml:{line}"));
    assert_eq!(contents(&folder.path.join("waxwing-deploy")), before);
}

#[test]
fn cluster_secret_changes_only_in_safe_steps() {
    let folder = Folder::deployed();
    let old = folder.read(SECRET);
    for secrets in [NEW.to_owned(), format!("{NEW}{old}")] {
        folder.write(SECRET, secrets);
        folder.run("app prepare").expect_error(1, "would split");
    }
    folder.write(SECRET, format!("{old}{NEW}"));
    folder.run("app env").expect_error(0, "lack the latest changes");
    folder.ok("app prepare");
    folder.run("app env").expect_error(0, "from the second line");
    let app = folder.variable("app env");
    assert_eq!((app.authorities.len(), app.secret), (2, cluster(NEW).app_secret("shop", 1)));
    assert_eq!(waxwing_base::pem::ders(&folder.ok("app show --ca").stdout), Ok(app.authorities));
    for secrets in [format!("{NEW}{old}"), NEW.to_owned()] {
        folder.write(SECRET, secrets);
        folder.ok("app prepare");
    }
}

#[test]
fn reverted_file_revives_no_secret() {
    let folder = Folder::deployed();
    let with = |line: &str| folder.write(APP_FILE, format!("[[app]]\nname = \"shop\"\n{line}"));
    for line in ["secrets = [1, 2]", "secrets = [1]", "secrets = [1, 2]", "secrets = [2]"] {
        with(line);
        folder.ok("app prepare");
    }
    with("");
    folder.run("app prepare").expect_error(1, "would be valid again");
}

#[test]
fn env_takes_flags_and_one_of_several_apps() {
    let folder = Folder::deployed();
    folder.write(APP_FILE, "[[app]]\nname = \"a\"\n[[app]]\nname = \"b\"\nnamespaces = [\"b\"]");
    folder.run("app env").expect_error(64, "name one of the apps: a, b");
    folder.run("app env c").expect_error(64, "name one of the apps: a, b");
    let recorded = folder.variable("app env b --grpc x:1,y:2");
    assert_eq!((recorded.grpc.join(" "), recorded.http.len()), ("x:1 y:2".to_owned(), 3));

    fs::rename(folder.path.join("waxwing-deploy"), folder.path.join("other")).unwrap();
    folder.run("app env b").expect_error(1, "--grpc is not given");
    let flags =
        "--grpc x:1 --http x:2 --pages https://x --cluster-secret-file other/cluster.secret";
    assert_eq!(folder.variable(&format!("app env b {flags}")).secret, recorded.secret);
    assert_eq!(folder.ok("app show b --dir other -o json").json()["key"], recorded.key());
}

#[test]
fn redis_flag_opens_both_redis_ports() {
    let on_hosts = ["redis = \"0.0.0.0:7403\"", "redis_cluster = \"0.0.0.0:7406\""];
    for (platform, file, parts) in [
        ("host --hosts a", "a.toml", on_hosts),
        ("systemd --hosts a,b,c", "c.toml", on_hosts),
        ("compose", "compose.yaml", ["127.0.0.1:7413:7403", "REDIS: \"127.0.0.1:7416\""]),
    ] {
        let folder = Folder::named("shop");
        let line = format!("init --domain example.com --update --for {platform}");
        for (flag, is_open) in [("", false), (" --redis", true)] {
            folder.ok(&format!("{line}{flag}"));
            let text = folder.read(&format!("waxwing-deploy/{file}"));
            assert_eq!(parts.map(|part| text.contains(part)), [is_open; 2], "{text}");
        }
        assert!(folder.run(&line).stderr.contains("repeat --redis"));
    }
}
