//! Checks what Cargo does not check about the crates: their order in ARCHITECTURE.md, which files
//! use generated types, and that all tests use the same features.

#![allow(clippy::expect_used, reason = "a failure ends the test")]

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use waxwing_runtime::problem_codes::PROBLEM_CODES;

const ROOT: &str = env!("CARGO_MANIFEST_DIR");

/// Files besides `codec.rs` and `convert.rs` that use generated types, because they implement
/// tonic's service traits.
const SERVICES: &[&str] = &[
    "admin/src/admin.rs",
    "admin/src/admin/calls.rs",
    "admin/src/control.rs",
    "admin/src/control/access.rs",
    "admin/src/control/fields.rs",
    "admin/src/control/removal.rs",
    "admin/src/control/group.rs",
    "admin/src/control/leases.rs",
    "admin/src/lib.rs",
    "grpc/src/health.rs",
    "grpc/src/lib.rs",
    "grpc/src/presence.rs",
    "grpc/src/pubsub.rs",
];

/// The lines of `cargo tree`: a package with its version and its features.
fn tree(packages: &str, edges: &str) -> BTreeSet<String> {
    let text = cargo_tree(&[packages, "--edges", edges, "--format={p} [{f}]"]);
    text.lines().map(|line| line.trim_end_matches(" (*)").to_owned()).collect()
}

fn cargo_tree(options: &[&str]) -> String {
    let output = Command::new(env!("CARGO"))
        .args(["tree", "--prefix=none"])
        .args(options)
        .current_dir(ROOT)
        .output()
        .expect("cargo runs");
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    String::from_utf8_lossy(&output.stdout).into_owned()
}

/// The packages that a crate needs, directly or not, and the crate itself.
fn dependencies(name: &str) -> BTreeSet<String> {
    let lines = tree(&format!("--package=waxwing-{name}"), "normal");
    let names = lines.iter().filter_map(|line| line.split(' ').next());
    names.map(str::to_owned).collect()
}

fn entries(folder: &Path) -> impl Iterator<Item = PathBuf> + use<> {
    let entries = fs::read_dir(folder).expect("the folder is readable");
    entries.map(|entry| entry.expect("the entry is readable").path())
}

/// The folders in `crates` of the packages named `waxwing-…`.
fn crates() -> Vec<PathBuf> {
    let is_tool = |path: &PathBuf| {
        ["crowd", "hot-paths", "test-features"].iter().any(|it| path.ends_with(it))
    };
    entries(&Path::new(ROOT).join("crates"))
        .filter(|path| !is_tool(path))
        .filter(|it| it.is_dir())
        .collect()
}

/// The source files of the program and its crates, without those of tests and fuzz checks.
fn sources() -> Vec<PathBuf> {
    let roots = crates().into_iter().chain([ROOT.into()]);
    let (mut waiting, mut found): (Vec<_>, Vec<_>) =
        (roots.map(|root| root.join("src")).collect(), Vec::new());
    while let Some(path) = waiting.pop() {
        let name = path.file_name().and_then(|name| name.to_str());
        if matches!(name, Some("tests" | "tests.rs" | "testing" | "testing.rs" | "fuzz.rs")) {
            continue;
        }
        if path.is_dir() {
            waiting.extend(entries(&path));
        } else if path.extension().is_some_and(|extension| extension == "rs") {
            found.push(path);
        }
    }
    assert!(found.len() > 100, "only {} source files", found.len());
    found
}

/// Returns a source file without comments and tests.
fn code(path: &Path) -> String {
    let text = fs::read_to_string(path).expect("the source file is readable");
    let text = text.split("#[cfg(test)]\nmod tests {").next().unwrap_or_default();
    let lines = text.lines().filter(|line| !line.trim_start().starts_with("//"));
    lines.collect::<Vec<_>>().join("\n")
}

#[test]
fn crates_depend_only_on_earlier_rows() {
    let page = fs::read_to_string(Path::new(ROOT).join("ARCHITECTURE.md")).expect("it exists");
    let table = page.split("| Crates | Job |\n").nth(1).expect("the page has the table");
    let rows = table.lines().skip(1).map_while(|line| line.split('|').nth(1));
    // Cargo prints each package with its direct dependencies, and then an empty line.
    let trees = cargo_tree(&["--workspace", "--edges=normal", "--depth=1", "--no-dedupe"]);
    let mut earlier = BTreeSet::new();
    for row in rows {
        let names: Vec<&str> = row.split('`').skip(1).step_by(2).collect();
        for name in &names {
            let tree = trees.split("\n\n").find(|it| it.starts_with(&format!("waxwing-{name} ")));
            let lines = tree.expect("the table names a crate").lines();
            let mut needed: Vec<_> = lines.filter_map(|line| line.split(' ').next()).collect();
            needed.retain(|other| other.starts_with("waxwing-") && !earlier.contains(*other));
            assert_eq!(needed, [format!("waxwing-{name}")], "in the row {row}");
        }
        earlier.extend(names.iter().map(|name| format!("waxwing-{name}")));
    }
    assert_eq!(earlier.len(), crates().len(), "add each crate to the table in ARCHITECTURE.md");
}

#[test]
fn node_and_client_stay_apart() {
    for (name, needed, unwanted) in [
        ("node", "waxwing-broker", &["waxwing-client"][..]),
        ("client", "waxwing-proto", &["waxwing-runtime", "axum", "openraft", "redb"]),
    ] {
        let found = dependencies(name);
        assert!(found.contains(needed), "{found:?}");
        for other in unwanted {
            assert!(!found.contains(*other), "{name} depends on {other}");
        }
    }
}

#[test]
fn tests_of_each_crate_use_the_workspace_features() {
    const EDGES: &str = "normal,build,dev";
    let of_workspace = tree("--workspace", EDGES);
    for folder in crates() {
        let name = folder.file_name().expect("the folder has a name").to_string_lossy();
        let of_crate = tree(&format!("--package=waxwing-{name}"), EDGES);
        let different = of_crate.difference(&of_workspace);
        let different: Vec<_> = different.filter(|line| !line.starts_with("waxwing-")).collect();
        assert!(
            different.is_empty(),
            "the tests of {name} lack features of {different:?}; find the dependency that enables \
             them with `cargo tree --workspace -e features -i NAME`, and add it to \
             crates/test-features/Cargo.toml"
        );
    }
}

#[test]
fn only_codecs_and_services_use_generated_types() {
    let is_allowed = |path: &PathBuf| {
        let mut names = ["codec.rs", "convert.rs"].iter().chain(SERVICES);
        // The command line sends the requests and prints the responses as they are.
        let mut folders = ["crates/proto", "src/cli"].iter();
        names.any(|name| path.ends_with(name))
            || folders.any(|folder| path.starts_with(Path::new(ROOT).join(folder)))
    };
    let mut wrong = sources();
    wrong.retain(|path| {
        let code = code(path);
        !is_allowed(path) && (code.contains("proto::v1") || code.contains("proto::peer"))
    });
    assert!(wrong.is_empty(), "convert generated types in codec.rs or convert.rs: {wrong:#?}");
}

/// The compiler doesn't warn about an unused constant that other crates could use.
#[test]
fn every_problem_code_is_reported() {
    let reporting = sources().into_iter().filter(|path| !path.ends_with("problem_codes.rs"));
    let code: String = reporting.map(|path| code(&path)).collect();
    for problem in PROBLEM_CODES {
        let constant = problem.name.to_uppercase();
        assert!(code.contains(&constant), "nothing reports {constant}");
    }
}

#[test]
fn every_file_starts_with_description() {
    for path in sources() {
        let text = fs::read_to_string(&path).expect("the source file is readable");
        assert!(text.starts_with("//!"), "start {} with a //! comment", path.display());
    }
}

#[test]
fn log_fields_avoid_the_keys_of_json_lines() {
    let mut events = 0;
    for path in sources() {
        let code = code(&path);
        let macros = ["error", "warn", "info", "debug"].map(|level| format!("log::{level}!("));
        for event in macros.iter().flat_map(|name| code.split(name).skip(1)) {
            let fields = event.split('"').next().unwrap_or_default().split(',');
            for name in fields.filter_map(|field| field.split('=').next()) {
                let name = name.trim().trim_start_matches(['%', '?']);
                let is_reserved = ["timestamp", "level", "target", "message"].contains(&name);
                assert!(!is_reserved, "rename the field `{name}` in {}", path.display());
            }
            events += 1;
        }
    }
    assert!(events > 100, "only {events} events");
}

#[test]
fn crates_keep_the_clippy_rules_of_workspace() {
    let read = |path| fs::read_to_string(Path::new(ROOT).join(path)).expect("it exists");
    let of_crates = read("crates/clippy.toml");
    for line in read("clippy.toml").lines() {
        assert!(of_crates.contains(line), "add to crates/clippy.toml: {line}");
    }
}
