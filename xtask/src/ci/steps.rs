//! The steps of `cargo xtask ci`.

use std::ffi::OsString;
use std::hash::{BuildHasher as _, RandomState};
use std::io::{Error, Result};
use std::ops::Range;
use std::path::PathBuf;
use std::process::Command;
use std::{env, fs};

use super::schedule::ALL_LANES;
use super::schedule::NodeClient::{self, Built, Read};
use super::{CiStep, Priority, When, cache, newest, released};
use crate::apt::{self, Need, optional, required};
use crate::runs::{self, OPTIMIZED_SIMULATION};
use crate::shell::{Run as _, command, not_run, path_with, program};
use crate::workspace::{host, root, target};
use crate::{package, suite};

/// A step of the gate.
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
        when: When::Gate,
        is_packaged: false,
        run,
    }
}

/// A step that starts nodes.
const fn check(name: &'static str, about: &'static str, run: fn() -> Result<()>) -> CiStep {
    step(name, about, run).needs(&["build", "pip", "npm"]).lanes(1)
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

    pub(crate) const fn when(mut self, when: When) -> Self {
        self.when = when;
        self
    }

    const fn if_changed(self, own_script: &'static str) -> Self {
        self.when(When::Changed(own_script))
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

/// Checks with nodes spend most of their time waiting. The idle steps compile and simulate then.
/// The steps that need all lanes come first, and then the long ones, so that no lane stays empty.
pub(crate) const STEPS: &[CiStep] = &[
    step("apt", "install packages of Debian", || apt::install(DEBIAN)),
    step("pip", "install packages for Python", pip).needs(&["apt"]),
    step("npm", "install packages for Node.js", npm).needs(&["apt"]),
    step("deny", "licences, sources and advisories of dependencies", deny),
    step("build", "build the program, the examples and the tests", build),
    step("proto", "the code that is generated from proto/", proto).last(),
    step("script-lints", "format, lints and types of scripts", script_lints)
        .needs(&["pip", "npm"])
        .idle(),
    step("site", "build the manual in target/site, and check its links", site).needs(&["apt"]),
    step("lints", "format and clippy", lints).idle(),
    step("docs", "the documentation of the code", docs).needs(&["lints"]).idle(),
    step("workflow", "the workflow for GitHub", workflow).if_changed(".github/"),
    step("latest-program", "build the latest release", released::build).when(When::Needed).idle(),
    step("rust-gateway", "lint and build a gateway", rust_gateway).when(When::Needed).idle(),
    step("optimized-program", "build the program of the packages", || {
        package::build(&host()?).map(drop)
    })
    .when(When::Needed)
    .needs(&["apt"])
    .idle(),
    step("optimized-simulation", "build the fast simulation", || {
        runs::optimized_simulation().map(drop)
    })
    .when(When::Needed)
    .idle(),
    step("instructions", "instruction counts of the hot paths", instructions)
        .if_changed("scripts/checks/instructions.py crates/hot-paths/src/ crates/hot-paths/instr")
        .needs(&["apt"])
        .last(),
    step("links", "frames, writes and bytes of a visit on 8 busy nodes", links)
        .if_changed("simulation/src/visits.rs simulation/src/traffic.rs")
        .needs(&["build"])
        .last(),
    step("seeds", "the seeds of earlier bugs, and the search for injected bugs", seeds)
        .when(When::Never)
        .needs(&["build", "optimized-simulation"])
        .last(),
    step("sweep", "140 fresh seeds, and some of each other kind", || sweep(0..1_000_000, 140))
        .when(When::Sweep)
        .needs(&["optimized-simulation"])
        .last(),
    step("history-sweep", "2,000 fresh seeds of history", || sweep(1_000_000..3_000_000, 2_000))
        .when(When::Sweep)
        .needs(&["optimized-simulation"])
        .last(),
    step("orders", "each order of up to five troubles, on stored history", || {
        program(target(OPTIMIZED_SIMULATION)).args(["orders", "5"]).run()
    })
    .when(When::Never)
    .needs(&["optimized-simulation"])
    .last(),
    step("platforms", "cargo check for macOS and for ARM", platforms)
        .if_changed("scripts/checks/rustc-without-sdk.sh")
        .needs(&["docs"])
        .idle(),
    check("tests", "all tests but the long simulations", tests)
        .needs(&["build", "apt"])
        .lanes(ALL_LANES),
    check("build-packages", "build all packages in target/packages", build_packages)
        .when(When::Needed)
        .needs(&["optimized-program", "pip", "npm"])
        .node_client(Built),
    check("balancer", "a rolling restart behind haproxy", || python("scripts/checks/balancer.py"))
        .if_changed("scripts/checks/balancer.py")
        .lanes(ALL_LANES),
    check("starters", "waxwing new, two windows, and a random walk", starters)
        .if_changed(STARTER_CHECKS)
        .lanes(ALL_LANES),
    check("memory", "a flood of each thing that a node keeps", || {
        python("scripts/checks/memory.py")
    })
    .if_changed("scripts/checks/memory")
    .lanes(ALL_LANES),
    // In its rush of joins, a node of the debug build needs a processor of its own.
    check("handlers", "handlers in Python, JavaScript and PHP", handlers)
        .if_changed("scripts/checks/handlers/")
        .lanes(ALL_LANES),
    check("contract", "the same scenarios for all four clients", || contract(""))
        .if_changed(CONTRACT)
        .lanes(ALL_LANES)
        .node_client(Read),
    check("troubles", "steady load and one trouble, on each client and port", || {
        contract("--load")
    })
    .if_changed(TROUBLES)
    .lanes(ALL_LANES)
    .node_client(Read),
    check("dashboard", "300 sources on a slow line behind haproxy", dashboard)
        .if_changed("clients/typescript/test/browser/dashboard.mjs")
        .lanes(ALL_LANES)
        .node_client(Read),
    check("typescript", "the client for Node.js and browsers", typescript).node_client(Built),
    check("chromium", "the client for browsers, and live pages, in Chromium", || {
        script("npm run test:chromium").current_dir("clients/typescript").run()
    })
    .if_changed("clients/typescript/ crates/web/ crates/live/")
    .node_client(Read),
    check("python", "the Python client", || run("clients/python/scripts/check.sh")),
    check("go", "the Go client", || run("clients/go/scripts/check.sh")).needs(&["build", "apt"]),
    check("newest-python", "the Python client on the newest Python", newest::python)
        .when(When::Never),
    check("newest-go", "the Go client on the newest Go", newest::go).when(When::Never),
    check("newest-postgresql", "the database's tests on the newest PostgreSQL", newest::postgresql)
        .when(When::Never)
        .lanes(ALL_LANES),
    check("ruby", "the gem, with Debian's Ruby and the current one", ruby),
    check("rails", "the recipe for Rails, and channels beside Action Cable", rails)
        .if_changed(RAILS),
    check("java", "the example in Java through a drain and a kill", java)
        .if_changed("scripts/checks/java_example.py examples/java/ docs/other-languages.md"),
    check("browsers", "phoenix.js, supabase-js, pages", browsers)
        .if_changed("scripts/checks/web-clients/"),
    check("production", "the starters on one host and on a platform", production)
        .if_changed("scripts/checks/deploy_starters.py"),
    check("systemd", "bad releases, a rollback and a reboot under systemd", systemd)
        .if_changed("scripts/checks/deploy_systemd.py"),
    check("packages", "install all packages", || run("scripts/packages/install-test.sh"))
        .when(When::Never)
        .needs(&["build-packages"]),
    check("clients", "clients of other projects", || run("scripts/checks/clients.sh"))
        .if_changed("scripts/checks/clients scripts/checks/reflection_client.py")
        .lanes(ALL_LANES),
    check("frameworks", "Laravel and Pusher's libraries", frameworks)
        .if_changed("scripts/checks/frameworks/"),
    check("latest-clients", "the clients of the latest release", released::latest_clients)
        .if_changed("scripts/checks/released_clients.py"),
    check(
        "untidy",
        "untidy applications with the current and the released clients",
        released::untidy,
    )
    .if_changed("scripts/checks/untidy/")
    .node_client(Read),
    check("jobs", "jobs and the outbox under faults", jobs)
        .if_changed("scripts/checks/database_faults.py scripts/checks/database_run/")
        .node_client(Read),
    check("workers", "jobs that compute, hang, leak, fork and crash", workers)
        .if_changed("scripts/checks/database_workers.py scripts/checks/database_run/rough")
        .node_client(Read),
    // Single calls share a commit only if the handler answers two of them within 20 ms.
    check("state", "topics with state under faults, beside the latest release", released::state)
        .if_changed("scripts/checks/state_faults.py scripts/checks/database_run/auction")
        .needs(WITH_LATEST)
        .lanes(ALL_LANES)
        .node_client(Read),
    check("policies", "row policies of changes", || python("scripts/checks/changes_policies.py"))
        .if_changed("scripts/checks/changes_policies.py scripts/checks/database_run/policies"),
    check("deployment", "the deployment files", || with_node("scripts/checks/deploy-test.sh"))
        .if_changed(DEPLOYMENT),
    check("rollback", "bad changes of a deployment", released::rollback)
        .if_changed("scripts/checks/deploy_rollback.py")
        .needs(WITH_LATEST),
    check("alerts", "the alert rules under faults", || python("scripts/checks/alerts.py"))
        .if_changed("scripts/checks/alerts.py"),
    check("upgrade", "from the latest release and back", released::upgrade)
        .if_changed("scripts/checks/upgrade.py")
        .needs(WITH_LATEST),
    check("database-upgrade", "the same with jobs and state", released::database_upgrade)
        .if_changed("scripts/checks/database_upgrade.py")
        .needs(WITH_LATEST)
        .node_client(Read),
    check("gateways", "the gateways in Rust and Go through a drain and a kill", gateways)
        .if_changed(GATEWAYS)
        .needs(&["rust-gateway", "build", "npm"]),
    check("overlap", "deployments that overlap, under load", || {
        python("scripts/checks/overlap.py")
    })
    .if_changed("scripts/checks/overlap.py")
    .node_client(Read),
    check("restarts", "stored topics across stops and kills", restarts)
        .if_changed("scripts/checks/restarts"),
    check("openapi", "routes and answers against OpenAPI", || python("scripts/checks/openapi.py"))
        .if_changed("scripts/checks/openapi.py"),
    check("cluster", "disks, groups, new nodes, TLS", || {
        python("scripts/checks/cluster_checks.py")
    })
    .if_changed("scripts/checks/cluster_checks.py docs/three-nodes.md"),
    check("sick-nodes", "hung volumes, a lost majority, vanished clients", || {
        python("scripts/checks/sick_nodes.py")
    })
    .if_changed("scripts/checks/sick_nodes.py scripts/checks/hung_volume.c"),
    check("recipes", "the recipes for LLMs, FastAPI, Flask and Yjs", recipes)
        .if_changed("scripts/checks/recipes/"),
    check("containers", "Compose with an engine", || with_node("scripts/checks/compose-test.sh"))
        .if_changed("scripts/checks/compose-"),
    check("kubernetes", "the generated files and the chart on a cluster", released::kubernetes)
        .if_changed("scripts/checks/deploy_kubernetes.py scripts/checks/kubernetes-cluster.sh")
        .needs(WITH_LATEST)
        .lanes(ALL_LANES),
    check("requests", "instruction counts of requests to the packaged program", requests)
        .when(When::Never)
        .needs(&["build-packages"]),
    check("viewers", "calls and deltas for 300 viewers of a live page", viewers)
        .if_changed("scripts/bench/measurements/live"),
    check("crowd", "5,000 pages in memory, as in the benchmark of two million", crowd)
        .if_changed("crates/crowd/ scripts/bench/measurements/crowd.py"),
    check("interface", "released commands, routes, metrics and items", released::interface),
];

const WITH_LATEST: &[&str] = &["latest-program", "build", "pip", "npm"];

// Script paths that are too long for the table. A change of a client runs the contract too.
const CONTRACT: &str =
    "scripts/checks/contract.py scripts/checks/client_contract/ clients/ crates/client/";
// Only the gateway builds the Rust client without the features that the workspace adds.
const GATEWAYS: &str =
    "scripts/checks/gateways.mjs examples/go-gateway/ examples/rust-gateway/src/ crates/client/";
const RAILS: &str = "scripts/checks/rails_ scripts/checks/frameworks/rails/ crates/cable/ \
    clients/ruby/lib/ clients/ruby/test/rails/ clients/ruby/test/cable/ scripts/checks/debian13.py \
    docs/recipes/rails.md";
const TROUBLES: &str = "scripts/checks/client_contract/troubles.py \
    scripts/checks/client_contract/load.py scripts/checks/client_contract/ports.mjs";
const DEPLOYMENT: &str = "scripts/checks/deploy-test.sh scripts/checks/deploy_generated.py \
    scripts/checks/deploy_nodes.py scripts/checks/deploy_platform.py scripts/checks/deploy_proxies.py \
    scripts/checks/deploy_settings.py scripts/checks/deploy_systemctl.sh";

/// The program from the Debian package, in the build folder.
pub(crate) const PACKAGED_PROGRAM: &str = "ci/unpacked/usr/bin/waxwing";

const DEBIAN: &[Need] = &[
    required("python3 -c 'import ensurepip'", "python3 python3-venv"),
    required("command -v npm", "npm"),
    required("command -v curl", "curl"),
    suite::OPENSSL.required(),
    required("command -v zstd", "zstd"),
    required("command -v valgrind", "valgrind"),
    required("command -v haproxy", "haproxy"),
    required("command -v nginx", "nginx-light"),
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
    // For the gem.
    required(
        "command -v rubocop && command -v bundle && ruby -r minitest -r pg -e ''",
        "rubocop ruby-bundler ruby-minitest ruby-pg",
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
    scripts/checks/clients/sentinel_clients.py scripts/checks/clients/sentinel_servers.py \
    scripts/checks/restarts.py scripts/checks/deploy_systemd.py scripts/checks/sick_nodes.py \
    scripts/checks/ruby_worker.py scripts/checks/debian13.py scripts/checks/rails_channels.py \
    scripts/checks/ruby_gem.py scripts/checks/rails_recipe.py scripts/checks/java_example.py \
    scripts/checks/memory.py scripts/checks/deploy_proxies.py scripts/checks/openapi.py \
    scripts/checks/memory_floods.py scripts/checks/memory_site.py scripts/checks/memory_wire.py \
    scripts/checks/contract.py scripts/checks/client_contract scripts/checks/alerts.py \
    scripts/checks/deploy_rollback.py scripts/checks/deploy_kubernetes.py \
    scripts/checks/web-clients/python_clients.py scripts/checks/web-clients/python_changes.py";

/// The modules that follow the rules of the client for Node.js.
const LINTED_MODULES: &str = "scripts/checks/frameworks/*.mjs scripts/checks/client_contract/*.mjs \
    scripts/checks/rails_recipe/*.mjs scripts/checks/rails_channels/*.mjs \
    clients/ruby/lib/waxwing/pages/*.js scripts/checks/recipes/*.mjs \
    scripts/checks/untidy/**/*.mjs scripts/checks/gateways.mjs \
    scripts/bench/clients/*.mjs";

/// Returns the program under test.
pub(super) fn node() -> PathBuf {
    env::var_os("WAXWING_BIN").map_or_else(|| target("debug/waxwing"), |it| root().join(it))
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
        .env("PIP_CONSTRAINT", root().join("scripts/constraints.txt"))
        .run()
}

fn npm() -> Result<()> {
    ["clients/typescript", "examples/handlers", "scripts/checks"]
        .iter()
        .try_for_each(|folder| command("npm ci --no-audit --no-fund").current_dir(folder).run())
}

/// Returns a `PATH` on which `probe` succeeds. Installs a package from conda-forge if need be.
fn conda_program(package: &str, probe: &str) -> Option<OsString> {
    let folder = target("ci").join(package);
    let path = path_with(folder.join("bin"));
    let is_there = || command("sh -c").arg(probe).env("PATH", &path).succeeds();
    let mut conda = command("micromamba create --quiet --yes -c conda-forge -p");
    (is_there() || conda.arg(&folder).arg(package).run().is_ok() && is_there()).then_some(path)
}

/// Like [`conda_program`], for a Rust package. Without micromamba, Cargo builds it in some minutes.
fn install_program(package: &str) -> Result<OsString> {
    let folder = target("ci").join(package);
    if conda_program(package, &format!("{package} --version")).is_none() {
        command("cargo install --locked --root").arg(&folder).arg(package).run()?;
    }
    Ok(path_with(folder.join("bin")))
}

fn build() -> Result<()> {
    suite::build("cargo build --workspace --bins --examples --tests").run()?;
    suite::build("cargo build --workspace").arg(suite::DATABASE_TESTS).run()
}

fn build_packages() -> Result<()> {
    let (packages, unpacked) = (target("packages"), target("ci/unpacked"));
    command("rm -rf").args([&packages, &unpacked]).run()?;
    script("scripts/packages/build.sh").args([&packages, &package::build(&host()?)?]).run()?;
    command("sh -c").arg(r#"dpkg-deb --extract "$0"/*.deb "$1""#).args([packages, unpacked]).run()
}

fn tests() -> Result<()> {
    script("cargo xtask test").env("PATH", install_program("cargo-nextest")?).run()
}

fn seeds() -> Result<()> {
    let mut tests = command("cargo test --locked --workspace --test=seeds");
    tests.arg(suite::LONG_SIMULATIONS).env("SIMULATION_BIN", target(OPTIMIZED_SIMULATION)).run()
}

/// Simulates `count` successive seeds, from a random place in `seeds`.
fn sweep(seeds: Range<u64>, count: u64) -> Result<()> {
    let first = seeds.start + RandomState::new().hash_one(()) % (seeds.end - seeds.start - count);
    let numbers = [first, count].map(|it| it.to_string());
    program(target(OPTIMIZED_SIMULATION)).arg("sweep").args(numbers).run()
}

fn proto() -> Result<()> {
    let mut cargo = command("cargo test --locked --manifest-path proto/generator/Cargo.toml");
    cargo.arg("--target-dir").arg(target("proto")).run()
}

fn instructions() -> Result<()> {
    run("scripts/checks/instructions.py")
}

fn workflow() -> Result<()> {
    let Some(path) = conda_program("actionlint", "actionlint --version") else {
        println!("actionlint: not run (install it, or micromamba)");
        return Err(not_run());
    };
    command("actionlint .github/workflows/ci.yml").env("PATH", path).run()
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
    const ESLINT: &str =
        "clients/typescript/node_modules/.bin/eslint -c clients/typescript/eslint.config.mjs";
    script(ESLINT).args(LINTED_MODULES.split(' ')).run()?;
    python_script("-m doctest scripts/bench/chart.py scripts/bench/measurements/compare.py")
        .env("PYTHONPATH", "scripts/checks:scripts/bench")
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
    run("cargo fmt --all --check").and(clippy("--all-targets")).and(clippy(suite::DATABASE_TESTS))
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
        // A check links nothing, so it needs no compiler or archiver for the target.
        cargo.envs(["TARGET_CC", "TARGET_CXX", "TARGET_AR"].map(|tool| (tool, "true")));
        cargo.env("SDKROOT", "/").run()?;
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
    with_node("scripts/checks/frameworks/run.mjs")
}

fn ruby() -> Result<()> {
    let (mut rubies, current) = (OsString::from("ruby"), target("ci/ruby/bin/ruby"));
    if conda_program("ruby", &format!("test -x '{}'", current.display())).is_some() {
        rubies.extend([":".as_ref(), current.as_os_str()]);
    } else {
        println!("the current Ruby: not run (install micromamba)");
    }
    script("clients/ruby/scripts/check.sh").args(env::split_paths(&rubies)).run()?;
    python_script("scripts/checks/ruby_gem.py").arg(node()).env("RUBIES", rubies).run()
}

fn rails() -> Result<()> {
    // Runs without this step don't need this package.
    apt::install(&[optional("test -x /usr/sbin/debootstrap", "debootstrap")])?;
    python("scripts/checks/rails_recipe.py")?;
    python("scripts/checks/rails_channels.py")
}

fn java() -> Result<()> {
    // Runs without this step don't need these packages.
    apt::install(&[optional(
        "command -v javac && command -v grpc_java_plugin && test -e /usr/share/java/grpc-api.jar",
        "default-jdk-headless libgrpc-java libprotobuf-java protobuf-compiler-grpc-java-plugin \
         libnetty-java libguava-java libperfmark-java libgeronimo-annotation-1.3-spec-java",
    )])?;
    python("scripts/checks/java_example.py")
}

fn contract(options: &str) -> Result<()> {
    let mut contract = python_script(&format!("scripts/checks/contract.py {options}"));
    // The script reports a runtime that is missing.
    for runtime in ["deno", "bun"].into_iter().filter(|_| options.is_empty()) {
        conda_program(runtime, &format!("{runtime} --version"));
    }
    let folders = ["ci/deno/bin", "ci/bun/bin"].map(target);
    let path = env::var_os("PATH").unwrap_or_default();
    let path = env::join_paths(env::split_paths(&path).chain(folders)).map_err(Error::other)?;
    contract.arg(node()).env("PATH", path).env("RUST_DRIVER", target("debug/examples/driver")).run()
}

fn rust_gateway() -> Result<()> {
    install_linters()?;
    let cargo = |words| {
        let mut cargo = command(words);
        cargo.current_dir("examples/rust-gateway").env("CARGO_TARGET_DIR", target("gateway")).run()
    };
    let all = ["cargo fmt --check", "cargo clippy --no-deps -- -Dwarnings", "cargo build"];
    all.into_iter().try_for_each(cargo)
}

fn gateways() -> Result<()> {
    const CHECK: &str = "scripts/checks/gateways.mjs";
    let (go, rust) = (target("ci/go-gateway"), target("gateway/debug/gateway"));
    script("clients/go/scripts/build-gateway.sh").arg(&go).run()?;
    [go, rust].iter().try_for_each(|gateway| script(CHECK).arg(node()).arg(gateway).run())
}

fn recipes() -> Result<()> {
    with_node("scripts/checks/recipes/run.mjs")
}

fn jobs() -> Result<()> {
    python("scripts/checks/database_faults.py")
}

fn workers() -> Result<()> {
    python("scripts/checks/database_workers.py")
}

fn requests() -> Result<()> {
    let mut count = python_script("scripts/bench/run.py instructions");
    count.env("WAXWING_BIN", target(PACKAGED_PROGRAM)).run()
}

fn viewers() -> Result<()> {
    python_script("scripts/bench/run.py live --viewers 300 --seconds 0.2 --rounds 2").run()
}

fn crowd() -> Result<()> {
    command("cargo build --locked --workspace --example crowd").run()?;
    let mut play = python_script("scripts/bench/run.py crowd --sizes 5000 --idle 2 --rounds 1");
    play.env("CROWD", target("debug/examples/crowd")).run()
}

fn restarts() -> Result<()> {
    python("scripts/checks/restarts.py --restarts 4")
}

const STARTER_CHECKS: &str = "scripts/checks/web-clients/starters.mjs \
    scripts/checks/web-clients/board.mjs scripts/checks/web-clients/profile.mjs \
    scripts/checks/web-clients/project.mjs scripts/checks/web-clients/walk";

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
    python_script(SCRIPT).arg(cache::file("debian", inputs)?).arg(node()).run()
}

fn dashboard() -> Result<()> {
    script("node clients/typescript/test/browser/dashboard.mjs").run()
}

fn typescript() -> Result<()> {
    let npm = |words| script(words).current_dir("clients/typescript").run();
    npm("npm run lint").and(npm("npm test"))
}
