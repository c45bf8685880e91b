//! The steps of `cargo xtask ci`.

use std::ffi::OsString;
use std::io::Result;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::{env, fs};

use super::cache::Cache;
use super::paths::{CLIENTS, DEPLOYMENT, RELEASES, SERVER};
use super::released::Releases::{Latest, Older};
use super::schedule::{LANES, NodeClient};
use super::{CiStep, Priority, When, released};
use crate::apt::{self, Need, optional, required};
use crate::shell::{Run as _, command, not_run, path_with, program};
use crate::suite;
use crate::workspace::{root, target};

pub(crate) const fn step(
    name: &'static str,
    about: &'static str,
    run: fn() -> Result<()>,
) -> CiStep {
    CiStep {
        name,
        about,
        needs: &[],
        lanes: 0,
        node_client: NodeClient::Unused,
        priority: Priority::Normal,
        when: When::Always,
        run,
    }
}

impl CiStep {
    pub(crate) const fn needs(mut self, needs: &'static [&'static str]) -> Self {
        self.needs = needs;
        self
    }

    pub(crate) const fn lanes(mut self, lanes: usize) -> Self {
        self.lanes = lanes;
        self
    }

    pub(crate) const fn node_client(mut self, node_client: NodeClient) -> Self {
        self.node_client = node_client;
        self
    }

    const fn if_needed(mut self) -> Self {
        self.when = When::Needed;
        self
    }

    const fn if_changed(mut self, lists: &'static [&'static str]) -> Self {
        self.when = When::Changed(lists);
        self
    }

    const fn only_full(mut self) -> Self {
        self.when = When::Never;
        self
    }

    const fn idle(mut self) -> Self {
        self.priority = Priority::Idle;
        self
    }

    const fn last(mut self) -> Self {
        self.priority = Priority::Last;
        self
    }
}

const TOOLS: &[&str] = &["build", "pip", "npm"];

/// Checks with nodes spend most of their time waiting. The idle steps compile and simulate then.
/// The steps that need both lanes come first, and then the long ones, so that no lane stays empty.
pub(crate) const STEPS: &[CiStep] = &[
    step("apt", "install packages of Debian", || apt::install(DEBIAN)),
    step("pip", "install packages for Python", pip).needs(&["apt"]),
    step("npm", "install packages for Node.js", npm).needs(&["apt"]),
    step("deny", "licences, sources and advisories of dependencies", deny),
    step("build", "build the program, the examples and the tests", build),
    step("proto", "the code that is generated from proto/", proto).if_changed(&[SERVER]).last(),
    step("instructions", "instruction counts of the hot paths", instructions)
        .if_changed(&[SERVER])
        .needs(&["apt"])
        .last(),
    step("script-lints", "format, lints and types of Python scripts", script_lints)
        .needs(&["pip"])
        .idle(),
    step("site", "build the manual in target/site, and check its links", site).needs(&["apt"]),
    step("simulation", "simulate 20 clusters", || simulation("120", "20")).needs(&["build"]).last(),
    step("links", "frames, writes and bytes of a visit on 8 busy nodes", links)
        .if_changed(&[SERVER])
        .needs(&["build"])
        .last(),
    step("long-simulation", "simulate 120 more clusters", || simulation("0", "120"))
        .only_full()
        .needs(&["build"])
        .last(),
    step("latest-program", "build the latest release", released::build).if_needed().idle(),
    step("rust-gateway", "lint and build the example of a gateway", rust_gateway)
        .if_needed()
        .idle(),
    step("lints", "format and clippy", lints).idle(),
    step("docs", "the documentation of the code", docs).needs(&["lints"]).idle(),
    step("platforms", "cargo check for macOS and for ARM", platforms)
        .only_full()
        .needs(&["docs"])
        .idle(),
    step("tests", "all tests but the long simulations", tests)
        .needs(&["build", "apt"])
        .lanes(LANES),
    // Waits for `tests`, because with its low priority it could hold Cargo's lock for a long time.
    step("seeds", "the long simulations, which also search for injected bugs", seeds)
        .needs(&["tests"])
        .last(),
    step("balancer", "a rolling restart behind haproxy", || python("scripts/checks/balancer.py"))
        .if_changed(&[SERVER, CLIENTS, DEPLOYMENT])
        .needs(TOOLS)
        .lanes(LANES),
    step("starters", "waxwing new, until the board is in two windows", starters)
        .only_full()
        .needs(TOOLS)
        .lanes(LANES),
    step("memory", "stalled clients and a crowd in 256 MiB", || python("scripts/checks/memory.py"))
        .only_full()
        .needs(TOOLS)
        .lanes(LANES),
    // In its rush of joins, a node of the debug build needs a processor of its own.
    step("handlers", "handlers in Python, JavaScript and PHP", handlers)
        .if_changed(&[SERVER, CLIENTS, DEPLOYMENT])
        .needs(TOOLS)
        .lanes(LANES),
    step("contract", "the same scenarios for all four clients", contract)
        .if_changed(&[SERVER, CLIENTS])
        .needs(TOOLS)
        .lanes(LANES)
        .node_client(NodeClient::Read),
    step("troubles", "steady load meets one trouble, on each client and port", troubles)
        .if_changed(&[SERVER, CLIENTS])
        .needs(TOOLS)
        .lanes(LANES)
        .node_client(NodeClient::Read),
    step("dashboard", "300 sources on a slow line behind haproxy", dashboard)
        .if_changed(&[SERVER, CLIENTS])
        .needs(TOOLS)
        .lanes(LANES)
        .node_client(NodeClient::Read),
    step("typescript", "the client for Node.js and browsers", typescript)
        .needs(TOOLS)
        .lanes(1)
        .node_client(NodeClient::Built),
    step("python", "the Python client", || run("clients/python/scripts/check.sh"))
        .needs(TOOLS)
        .lanes(1),
    step("go", "the Go client", || run("clients/go/scripts/check.sh"))
        .if_changed(&[SERVER, CLIENTS])
        .needs(&["build", "apt"])
        .lanes(1),
    step("browsers", "phoenix.js, supabase-js, pages", browsers).needs(TOOLS).lanes(1),
    step("production", "the starters on one host and on a platform", production)
        .only_full()
        .needs(TOOLS)
        .lanes(1),
    step("systemd", "bad releases, a rollback and a reboot under systemd", systemd)
        .only_full()
        .needs(&["build", "pip"])
        .lanes(1),
    step("packages", "build and install all packages", packages)
        .only_full()
        .needs(TOOLS)
        .lanes(1)
        .node_client(NodeClient::Built),
    step("clients", "clients of other projects", foreign_clients)
        .if_changed(&[SERVER, CLIENTS])
        .needs(TOOLS)
        .lanes(1),
    step("frameworks", "Laravel, Rails and Pusher's libraries", frameworks)
        .if_changed(&[SERVER, CLIENTS])
        .needs(TOOLS)
        .lanes(1),
    step("latest-clients", "the clients of the latest release", || released::clients(Latest))
        .if_changed(&[SERVER, CLIENTS, RELEASES])
        .needs(TOOLS)
        .lanes(1)
        .node_client(NodeClient::Read),
    step("untidy", "applications of 0.3.0 with the packages since then", released::untidy)
        .if_changed(&[SERVER, CLIENTS, RELEASES])
        .needs(TOOLS)
        .lanes(1)
        .node_client(NodeClient::Read),
    step("older-clients", "the clients of the older releases", || released::clients(Older))
        .only_full()
        .needs(TOOLS)
        .lanes(1)
        .node_client(NodeClient::Read),
    step("jobs", "jobs and the outbox under faults", || {
        python("scripts/checks/database_faults.py")
    })
    .if_changed(&[SERVER, CLIENTS])
    .needs(TOOLS)
    .lanes(1)
    .node_client(NodeClient::Read),
    step("workers", "jobs that compute, hang, leak, fork and crash", || {
        python("scripts/checks/database_workers.py")
    })
    .if_changed(&[SERVER, CLIENTS])
    .needs(TOOLS)
    .lanes(1)
    .node_client(NodeClient::Read),
    step("state", "topics with state under faults", || python("scripts/checks/state_faults.py"))
        .if_changed(&[SERVER, CLIENTS])
        .needs(TOOLS)
        .lanes(1)
        .node_client(NodeClient::Read),
    step("policies", "row policies of changes", || python("scripts/checks/changes_policies.py"))
        .only_full()
        .needs(TOOLS)
        .lanes(1),
    step("deployment", "the deployment files", || with_node("scripts/checks/deploy-test.sh"))
        .if_changed(&[SERVER, CLIENTS, DEPLOYMENT])
        .needs(TOOLS)
        .lanes(1),
    step("rollback", "bad changes of a deployment", released::rollback)
        .only_full()
        .needs(&["latest-program", "build", "pip", "npm"])
        .lanes(1),
    step("alerts", "the alert rules under faults", || python("scripts/checks/alerts.py"))
        .only_full()
        .needs(TOOLS)
        .lanes(1),
    step("upgrade", "from the latest release and back", released::upgrade)
        .if_changed(&[SERVER, RELEASES])
        .needs(&["latest-program", "build", "apt"])
        .lanes(1),
    step("database-upgrade", "the same with jobs and state", released::database_upgrade)
        .if_changed(&[SERVER, CLIENTS, RELEASES])
        .needs(&["latest-program", "build", "pip"])
        .lanes(1)
        .node_client(NodeClient::Read),
    step("gateways", "the gateways in Rust and Go through a drain and a kill", gateways)
        .if_changed(&[SERVER, CLIENTS])
        .needs(&["rust-gateway", "build", "npm"])
        .lanes(1),
    step("overlap", "deployments that overlap, under load", || python("scripts/checks/overlap.py"))
        .if_changed(&[SERVER, CLIENTS])
        .needs(&["build", "pip"])
        .lanes(1)
        .node_client(NodeClient::Read),
    step("restarts", "stored topics across stops and kills", restarts)
        .if_changed(&[SERVER, CLIENTS])
        .needs(TOOLS)
        .lanes(1),
    step("openapi", "routes and answers against OpenAPI", || python("scripts/checks/openapi.py"))
        .if_changed(&[SERVER])
        .needs(&["build", "pip"])
        .lanes(1),
    step("cluster", "disks, groups, new nodes, TLS", || python("scripts/checks/cluster_checks.py"))
        .if_changed(&[SERVER])
        .needs(TOOLS)
        .lanes(1),
    step("recipes", "the recipes for LLMs, FastAPI, Flask and Yjs", recipes)
        .only_full()
        .needs(TOOLS)
        .lanes(1),
    step("containers", "Compose with a real engine", || {
        with_node("scripts/checks/compose-test.sh")
    })
    .if_changed(&[SERVER, DEPLOYMENT])
    .needs(TOOLS)
    .lanes(1),
    step("kubernetes", "the generated files and the chart on a real cluster", released::kubernetes)
        .only_full()
        .needs(&["latest-program", "build", "pip", "npm"])
        .lanes(2),
    step("requests", "instruction counts of complete requests", requests)
        .if_changed(&[SERVER])
        .needs(&["build", "pip"])
        .lanes(1),
    step("viewers", "calls and deltas for 300 viewers of a live page", viewers)
        .only_full()
        .needs(&["build", "pip"])
        .lanes(1),
    step("interface", "released commands, options, routes and metrics", released::interface)
        .needs(&["build", "apt"])
        .lanes(1),
];

const DEBIAN: &[Need] = &[
    required("python3 -c 'import ensurepip'", "python3 python3-venv"),
    required("command -v npm", "npm"),
    required("command -v curl", "curl"),
    suite::OPENSSL.required(),
    required("command -v zstd", "zstd"),
    required("command -v valgrind", "valgrind"),
    required("command -v haproxy", "haproxy"),
    required("command -v ps", "procps"),
    suite::POSTGRESQL.required(),
    suite::PGBOUNCER.required(),
    // For the Redis port: Redis for comparison, and clients.
    required("command -v redis-server && command -v redis-cli", "redis-server redis-tools"),
    optional("ruby -r action_cable -r redis -e ''", "ruby-actioncable ruby-redis"),
    optional(
        r#"php -r 'require "Predis/autoload.php"; new Redis;'"#,
        "php-cli php-redis php-nrk-predis",
    ),
    optional("test -e /usr/include/hiredis/hiredis.h", "libhiredis-dev"),
    // For the example of a handler, and the recipes of Laravel and Rails.
    optional("command -v php", "php-cli"),
    optional(
        r#"php -r 'require "Illuminate/autoload.php"; require "GuzzleHttp/autoload.php";'"#,
        "php-laravel-framework php-guzzlehttp-guzzle",
    ),
    optional(
        "command -v puma && ruby -r rails -r active_record -r active_job -r sqlite3 -e ''",
        "puma ruby-railties ruby-activerecord ruby-activejob ruby-sqlite3",
    ),
    // For the Go client.
    suite::GO,
    suite::GO_GRPC,
    required(
        "command -v protoc && command -v protoc-gen-go && test -d /usr/include/google/protobuf",
        "protobuf-compiler protoc-gen-go libprotobuf-dev",
    ),
    required(
        "test -d /usr/share/gocode/src/github.com/gorilla/websocket",
        "golang-github-gorilla-websocket-dev",
    ),
    // For the container image.
    optional("command -v buildah && command -v umoci && command -v runc", "buildah umoci runc"),
    // For the files of `waxwing init --for`. The second package brings no Docker engine.
    optional("command -v caddy", "caddy"),
    optional("docker compose version || command -v docker-compose", "docker-compose"),
    optional("command -v ip", "iproute2"),
    optional("command -v chromium", "chromium"),
    optional("command -v promtool", "prometheus"),
    optional("command -v tcpdump", "tcpdump"),
];

/// The scripts that have type annotations and follow the rules of the Python client.
const TYPED_SCRIPTS: &str = "scripts/bench/run.py scripts/bench/chart.py \
    scripts/bench/measurements scripts/bench/clients/app.py \
    scripts/checks/nodes.py scripts/checks/postgres.py scripts/checks/database_faults.py \
    scripts/checks/state_faults.py scripts/checks/database_run scripts/checks/cluster_checks.py \
    scripts/checks/deploy_nodes.py scripts/checks/released_clients.py \
    scripts/checks/released_app.py scripts/checks/database_upgrade.py scripts/checks/overlap.py \
    scripts/checks/deploy_starters.py scripts/checks/deploy_platform.py \
    scripts/checks/manual_site.py scripts/checks/frameworks/pusher_calls.py \
    scripts/checks/changes_policies.py scripts/checks/deploy_generated.py \
    scripts/checks/database_workers.py scripts/checks/clients/sentinel.py \
    scripts/checks/restarts.py scripts/checks/deploy_systemd.py \
    scripts/checks/memory.py scripts/checks/deploy_proxies.py scripts/checks/openapi.py \
    scripts/checks/contract.py scripts/checks/client_contract scripts/checks/alerts.py \
    scripts/checks/deploy_rollback.py scripts/checks/deploy_kubernetes.py \
    scripts/checks/web-clients/python_clients.py scripts/checks/web-clients/python_changes.py";

pub(super) fn node() -> PathBuf {
    target("debug/waxwing")
}

/// Returns a command that knows the program under test, and a Python with all packages.
pub(super) fn script(words: &str) -> Command {
    let mut script = command(words);
    script.env("WAXWING_BIN", node()).env("PYTHON", target("ci/venv/bin/python"));
    script
}

/// Like [`script`], for arguments of that Python.
pub(super) fn python_script(words: &str) -> Command {
    let mut python = script("env");
    python.arg(target("ci/venv/bin/python")).args(words.split_whitespace());
    python
}

fn run(words: &str) -> Result<()> {
    script(words).run()
}

fn with_node(words: &str) -> Result<()> {
    script(words).arg(node()).run()
}

fn python(words: &str) -> Result<()> {
    python_script(words).arg(node()).run()
}

fn pip() -> Result<()> {
    if !target("ci/venv/bin/pip").exists() {
        command("python3 -m venv").arg(target("ci/venv")).run()?;
    }
    python_script("-m pip install --quiet -e clients/python[dev] -r scripts/requirements.txt")
        .args(["-r", "scripts/checks/recipes/requirements.txt"])
        .args(["griffe", "hatchling", "helm-python-sdk", "kubernetes-validate"])
        .run()
}

fn npm() -> Result<()> {
    ["clients/typescript", "examples/handlers", "scripts/checks"]
        .iter()
        .try_for_each(|folder| command("npm ci --no-audit --no-fund").current_dir(folder).run())
}

/// Installs a program of a Rust package if it is missing, and returns a `PATH` that has it.
fn install_program(package: &str) -> Result<OsString> {
    let folder = target("ci").join(package);
    let path = path_with(folder.join("bin"));
    if !command(package).arg("--version").env("PATH", &path).succeeds() {
        // conda-forge has the program. Cargo needs some minutes to build it.
        let mut conda = command("micromamba create --quiet --yes -c conda-forge -p");
        if conda.arg(&folder).arg(package).run().is_err() {
            command("cargo install --locked --root").arg(&folder).arg(package).run()?;
        }
    }
    Ok(path)
}

/// Runs a build of the workspace that writes to the folder `profile`.
fn cached(name: &str, profile: &Path, build: impl FnOnce() -> Result<()>) -> Result<()> {
    Cache::open()?.with_dependencies(name, Path::new("Cargo.lock"), profile, build)
}

fn build() -> Result<()> {
    let build = |targets: &[&str]| suite::build("cargo build --workspace").args(targets).run();
    cached("tests", &target("debug"), || {
        build(&["--bins", "--examples", "--tests"])?;
        build(&[suite::DATABASE_TESTS])
    })
}

fn tests() -> Result<()> {
    script("cargo xtask test").env("PATH", install_program("cargo-nextest")?).run()
}

fn seeds() -> Result<()> {
    command("cargo test --locked --workspace --test=seeds").arg(suite::LONG_SIMULATIONS).run()
}

fn proto() -> Result<()> {
    let mut cargo = command("cargo test --locked --manifest-path proto/generator/Cargo.toml");
    cargo.arg("--target-dir").arg(target("proto"));
    let lock_file = Path::new("proto/generator/Cargo.lock");
    Cache::open()?.with_dependencies("proto", lock_file, &target("proto/debug"), || cargo.run())
}

fn instructions() -> Result<()> {
    cached("hot-paths", &target("dist"), || run("scripts/checks/instructions.py"))
}

fn foreign_clients() -> Result<()> {
    let lock_file = Path::new("scripts/checks/clients/redis-rs/Cargo.lock");
    let check = || run("scripts/checks/clients.sh");
    Cache::open()?.with_dependencies("redis-rs", lock_file, &target("clients/debug"), check)
}

fn browsers() -> Result<()> {
    with_node("scripts/checks/web-clients/run.mjs")
}

fn deny() -> Result<()> {
    let path = install_program("cargo-deny")?;
    let deny = |words: &str| {
        let mut deny = command(words);
        deny.env("PATH", &path);
        deny
    };
    deny("cargo deny --locked --log-level error check licenses bans sources").run()?;
    if deny("timeout 60 cargo deny fetch db").succeeds() {
        return deny("cargo deny --locked check advisories").run();
    }
    println!("advisories of dependencies: not run (their database can't be downloaded)");
    Ok(())
}

fn script_lints() -> Result<()> {
    let ruff = |verb| format!("-m ruff {verb} --config clients/python/pyproject.toml");
    for tool in [&ruff("format --check"), &ruff("check"), "-m mypy --strict"] {
        python_script(&format!("{tool} {TYPED_SCRIPTS}"))
            .env("MYPYPATH", "scripts/checks:scripts/bench")
            .env("MYPY_CACHE_DIR", target("ci/mypy"))
            .env("RUFF_CACHE_DIR", target("ci/ruff"))
            .run()?;
    }
    for verb in ["format --check", "check"] {
        python_script(&format!("{} --no-cache scripts/checks/untidy/django", ruff(verb))).run()?;
    }
    python_script("-m doctest scripts/bench/chart.py scripts/bench/measurements/compare.py")
        .env("PYTHONPATH", "scripts/checks:scripts/bench")
        .run()
}

/// Names an optimized simulation, which is ten times as fast as that of the step `build`.
pub(crate) const SIMULATION_VARIABLE: &str = "SIMULATION_BIN";

fn simulation(first_seed: &str, count: &str) -> Result<()> {
    // `cargo xtask sim` would wait for Cargo's lock.
    let built = || target("debug/examples/simulation").into();
    program(env::var_os(SIMULATION_VARIABLE).unwrap_or_else(built))
        .args(["sweep", first_seed, count, "--jobs", "2"])
        .run()
}

/// The limits are a tenth above the counts in `docs/internals/large-clusters.md`.
fn links() -> Result<()> {
    program(target("debug/examples/simulation"))
        .args(["links", "8", "--writes=17", "--frames=35.5", "--bytes=5100"])
        .run()
}

fn install_linters() -> Result<()> {
    for (tool, component) in [("fmt", "rustfmt"), ("clippy", "clippy")] {
        if !command("cargo").args([tool, "--version"]).succeeds() {
            command("rustup component add").arg(component).run()?;
        }
    }
    Ok(())
}

/// Cargo locks its build folder. In a folder of their own, the linters can run beside the tests.
fn lint_target() -> PathBuf {
    target("ci/lints")
}

fn lints() -> Result<()> {
    install_linters()?;
    let clippy = |targets| {
        script("cargo clippy --workspace --locked --keep-going")
            .args([targets, "--", "-Dwarnings"])
            .env("CARGO_TARGET_DIR", lint_target())
            .run()
    };
    let both = || clippy("--all-targets").and(clippy(suite::DATABASE_TESTS));
    run("cargo fmt --all --check").and(cached("lints", &lint_target().join("debug"), both))
}

fn docs() -> Result<()> {
    command("cargo doc --workspace --no-deps --document-private-items --locked --keep-going")
        .env("CARGO_TARGET_DIR", lint_target())
        .env("RUSTDOCFLAGS", "-Dwarnings")
        .run()
}

fn platforms() -> Result<()> {
    let mut result = Err(not_run());
    for platform in ["aarch64-apple-darwin", "aarch64-unknown-linux-gnu"] {
        if !command("timeout 120 rustup target add").arg(platform).succeeds() {
            println!("{platform}: not run (rustup can't install this target)");
            continue;
        }
        let mut cargo = command("cargo check --workspace --all-targets --locked --target");
        cargo.arg(platform).env("CARGO_TARGET_DIR", lint_target());
        cargo.env("RUSTC_WRAPPER", root().join("scripts/checks/rustc-without-sdk.sh"));
        // A check links nothing, so it needs no C compiler for the target.
        cargo.envs([("TARGET_CC", "true"), ("TARGET_AR", "true"), ("SDKROOT", "/")]).run()?;
        result = Ok(());
    }
    result
}

fn handlers() -> Result<()> {
    script("scripts/checks/handlers/run.mjs")
        .arg(node())
        .args(["--clients", "200", "--joins", "1000"])
        .run()
}

fn site() -> Result<()> {
    let mut build = command("python3 scripts/checks/manual_site.py");
    build.arg(target("site")).env("PATH", install_program("mdbook")?).run()
}

fn frameworks() -> Result<()> {
    eslint("scripts/checks/frameworks").and(with_node("scripts/checks/frameworks/run.mjs"))
}

fn contract() -> Result<()> {
    let linted = eslint("scripts/checks/client_contract").and(eslint("scripts/bench/clients"));
    linted.and(python("scripts/checks/contract.py"))
}

fn troubles() -> Result<()> {
    python("scripts/checks/contract.py --load")
}

fn rust_gateway() -> Result<()> {
    install_linters()?;
    let folder = Path::new("examples/rust-gateway");
    let cargo =
        |words| command(words).current_dir(folder).env("CARGO_TARGET_DIR", target("gateway")).run();
    let all = ["cargo fmt --check", "cargo clippy --no-deps -- -Dwarnings", "cargo build"];
    let (lock_file, build) = (folder.join("Cargo.lock"), || all.into_iter().try_for_each(cargo));
    Cache::open()?.with_dependencies("gateway", &lock_file, &target("gateway/debug"), build)
}

fn gateways() -> Result<()> {
    const CHECK: &str = "scripts/checks/gateways.mjs";
    let (go, rust) = (target("ci/go-gateway"), target("gateway/debug/gateway"));
    script(ESLINT).arg(CHECK).run()?;
    script("clients/go/scripts/build-gateway.sh").arg(&go).run()?;
    [go, rust].iter().try_for_each(|gateway| script(CHECK).arg(node()).arg(gateway).run())
}

fn recipes() -> Result<()> {
    eslint("scripts/checks/recipes").and(with_node("scripts/checks/recipes/run.mjs"))
}

const ESLINT: &str =
    "clients/typescript/node_modules/.bin/eslint -c clients/typescript/eslint.config.mjs";

/// Lints the modules of a folder with the rules of the client for Node.js.
pub(super) fn eslint(folder: &str) -> Result<()> {
    script(ESLINT).arg(format!("{folder}/*.mjs")).run()
}

fn requests() -> Result<()> {
    python_script("scripts/bench/run.py instructions --only http,redis,join --requests 50").run()
}

fn viewers() -> Result<()> {
    python_script("scripts/bench/run.py live --viewers 300 --seconds 0.2 --rounds 2").run()
}

fn restarts() -> Result<()> {
    python("scripts/checks/restarts.py --restarts 4")
}

fn starters() -> Result<()> {
    with_node("scripts/checks/web-clients/starters.mjs")
}

fn production() -> Result<()> {
    python("scripts/checks/deploy_starters.py")
}

fn systemd() -> Result<()> {
    const SCRIPT: &str = "scripts/checks/deploy_systemd.py";
    // Runs without this step don't need these packages.
    apt::install(&[
        optional("test -x /usr/sbin/debootstrap", "debootstrap"),
        optional("command -v systemd-nspawn", "systemd-container"),
    ])?;
    let inputs = (fs::read(SCRIPT)?, fs::read("/etc/os-release").ok());
    python_script(SCRIPT).arg(Cache::open()?.file("debian", inputs)).arg(node()).run()
}

fn packages() -> Result<()> {
    let folder = target("ci/packages");
    if folder.exists() {
        fs::remove_dir_all(&folder)?;
    }
    script("scripts/packages/install-test.sh --binary").arg(node()).arg(folder).run()
}

fn dashboard() -> Result<()> {
    script("node clients/typescript/test/browser/dashboard.mjs").run()
}

fn typescript() -> Result<()> {
    let npm = |words| script(words).current_dir("clients/typescript").run();
    npm("npm run lint").and(npm("npm test"))
}
