//! Checks which top-level modules of `waxwing`, `waxwing-broker`, `waxwing-core` and
//! `waxwing-runtime` import each other, and which files use generated types. Cargo checks the
//! imports between crates.
//!
//! ARCHITECTURE.md lists the modules in the same order. Change both when a module moves.

#![allow(clippy::expect_used, reason = "a failure ends the test")]

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};

use waxwing::problem_codes::PROBLEM_CODES;

/// Modules, each with the modules that it may import. These have their own rows further up, so that
/// there is no cycle. Rows without imports are complete crates: Cargo checks these.
const MAY_IMPORT: &[(&str, &[&str])] = &[
    ("cipher", &[]),
    ("injected_bugs", &[]),
    ("types", &["injected_bugs"]),
    ("proto", &[]),
    ("client", &[]),
    ("bench", &[]),
    ("log", &[]),
    ("metrics", &["log"]),
    ("net", &["log"]),
    ("problem_codes", &[]),
    ("tls", &["client", "log", "metrics", "net", "types"]),
    ("pubsub", &["injected_bugs", "types"]),
    ("rights", &["pubsub", "types"]),
    ("config", &[]),
    // A module of the crate `node`.
    ("telemetry", &[]),
    ("supervise", &["log", "metrics", "types"]),
    ("presence", &["injected_bugs", "types"]),
    ("membership", &[]),
    ("link", &[]),
    ("control", &[]),
    (
        "router",
        &[
            "config",
            "injected_bugs",
            "link",
            "log",
            "membership",
            "metrics",
            "proto",
            "pubsub",
            "supervise",
            "types",
        ],
    ),
    (
        "replicator",
        &["link", "log", "membership", "metrics", "presence", "proto", "supervise", "types"],
    ),
    (
        "broker",
        &[
            "config",
            "control",
            "injected_bugs",
            "log",
            "membership",
            "metrics",
            "presence",
            "pubsub",
            "replicator",
            "rights",
            "router",
            "supervise",
            "types",
        ],
    ),
    (
        "handlers",
        &[
            "broker",
            "config",
            "log",
            "membership",
            "metrics",
            "presence",
            "pubsub",
            "replicator",
            "rights",
            "router",
            "supervise",
            "tls",
            "types",
        ],
    ),
    ("status", &[]),
    ("front", &[]),
    ("admin", &[]),
    ("node", &[]),
    ("proxy", &["log", "supervise", "types"]),
    (
        "cli",
        &[
            "client",
            "config",
            "handlers",
            "log",
            "node",
            "proto",
            "proxy",
            "rights",
            "status",
            "supervise",
            "telemetry",
            "tls",
            "types",
        ],
    ),
    // Only tests and fuzz targets compile this module.
    (
        "fuzz_targets",
        &["config", "front", "handlers", "link", "membership", "replicator", "router"],
    ),
];

/// Source folders, each with the row of `MAY_IMPORT` for the complete crate. With `None`, each
/// top-level module has its own row.
const FOLDERS: &[(&str, Option<&str>)] = &[
    ("src", None),
    ("crates/broker/src", None),
    ("crates/core/src", None),
    ("crates/runtime/src", None),
    ("crates/admin/src", Some("admin")),
    ("crates/base/src", Some("types")),
    ("crates/bench/src", Some("bench")),
    ("crates/client/src", Some("client")),
    ("crates/config/src", Some("config")),
    ("crates/control/src", Some("control")),
    ("crates/front/src", Some("front")),
    ("crates/link/src", Some("link")),
    ("crates/membership/src", Some("membership")),
    ("crates/node/src", Some("node")),
    ("crates/proto/src", Some("proto")),
    ("crates/status/src", Some("status")),
];

/// Files besides `codec.rs` and `convert.rs` that use generated types, because they implement
/// tonic's service traits.
const SERVICES: &[&str] = &[
    "admin/src/admin.rs",
    "admin/src/admin/calls.rs",
    "admin/src/control/access.rs",
    "admin/src/control/fields.rs",
    "admin/src/control/group.rs",
    "admin/src/control/leases.rs",
    "admin/src/control/mod.rs",
    "admin/src/lib.rs",
    "front/src/grpc/health.rs",
    "front/src/grpc/mod.rs",
    "front/src/grpc/presence/mod.rs",
    "front/src/grpc/pubsub.rs",
];

fn files(folder: &Path, found: &mut Vec<PathBuf>) {
    for entry in fs::read_dir(folder).expect("the folder is readable") {
        let path = entry.expect("the entry is readable").path();
        if path.is_dir() {
            files(&path, found);
        } else if path.extension().is_some_and(|extension| extension == "rs") {
            found.push(path);
        }
    }
}

/// Returns a source file without comments and tests. Tests may import every module.
fn code(path: &Path) -> String {
    let text = fs::read_to_string(path).expect("the source file is readable");
    let text = text.split("#[cfg(test)]\nmod tests {").next().unwrap_or_default();
    let lines = text.lines().filter(|line| !line.trim_start().starts_with("//"));
    lines.collect::<Vec<_>>().join("\n")
}

/// Returns whether a file contains tests. `inside` is its path in `src`, because the names of the
/// folders above don't matter.
fn is_test(inside: &Path) -> bool {
    inside.components().any(|part| {
        matches!(
            part.as_os_str().to_str(),
            Some("tests" | "tests.rs" | "testing" | "check" | "rules.rs")
        )
    })
}

/// Returns the first name after each `crate::`, and every name of a group in braces.
fn imports(code: &str) -> BTreeSet<String> {
    let mut found = BTreeSet::new();
    for (at, path) in code.match_indices("crate::") {
        let rest = &code[at + path.len()..];
        let names: Vec<&str> = match rest.strip_prefix('{') {
            // The code has no nested groups such as `crate::{a, b::{c, d}}`.
            Some(group) => group.split('}').next().unwrap_or_default().split(',').collect(),
            None => vec![rest],
        };
        for name in names {
            let word = |c: char| c.is_ascii_lowercase() || c == '_';
            let end = name.trim().find(|c| !word(c)).unwrap_or(name.trim().len());
            found.insert(name.trim()[..end].to_owned());
        }
    }
    found
}

/// Source file of the node or of one of its crates.
struct Source {
    /// Top-level module or crate of the file.
    top: String,
    /// `top` is a crate.
    is_of_crate: bool,
    /// Path in `src`.
    inside: PathBuf,
    path: PathBuf,
}

fn sources() -> Vec<Source> {
    let mut sources = Vec::new();
    for (folder, row) in FOLDERS {
        let root = Path::new(env!("CARGO_MANIFEST_DIR")).join(folder);
        let mut found = Vec::new();
        files(&root, &mut found);
        assert!(found.len() > 2, "only {} files in {}", found.len(), root.display());
        sources.extend(found.into_iter().map(|path| {
            let inside = path.strip_prefix(&root).expect("the path is in src").to_owned();
            let first = inside
                .components()
                .next()
                .expect("the path has a name")
                .as_os_str()
                .to_string_lossy();
            let top = row.unwrap_or(first.trim_end_matches(".rs")).to_owned();
            Source { top, is_of_crate: row.is_some(), inside, path }
        }));
    }
    sources.retain(|source| !is_test(&source.inside));
    sources
}

#[test]
fn modules_import_only_allowed_modules() {
    let mut wrong = Vec::new();
    let all = sources();
    let is_checked = |at: &&Source| !at.is_of_crate && !matches!(&at.top[..], "lib" | "main");
    for Source { top, path, .. } in all.iter().filter(is_checked) {
        let Some((_, allowed)) = MAY_IMPORT.iter().find(|(name, _)| name == top) else {
            wrong.push(format!("add {top} to MAY_IMPORT"));
            continue;
        };
        for name in imports(&code(path)) {
            let known = MAY_IMPORT.iter().any(|(other, _)| *other == name);
            if known && name != *top && !allowed.contains(&&name[..]) {
                wrong.push(format!("{}: {top} may not import {name}", path.display()));
            }
        }
    }
    assert!(wrong.is_empty(), "\n{}", wrong.join("\n"));
}

#[test]
fn allowed_imports_have_no_cycle() {
    for (row, (name, allowed)) in MAY_IMPORT.iter().enumerate() {
        for import in *allowed {
            let is_earlier = MAY_IMPORT[..row].iter().any(|(other, _)| other == import);
            assert!(is_earlier, "move {import} above {name}, which imports it");
        }
    }
}

#[test]
fn fronts_do_not_import_each_other() {
    let all = sources();
    // Fronts are folders. They share the files beside these.
    let name = |source: &Source| {
        let folder = source.inside.parent()?.components().next()?;
        Some(folder.as_os_str().to_string_lossy().into_owned())
    };
    let fronts: Vec<_> = all.iter().filter(|source| source.top == "front").collect();
    let names: BTreeSet<String> = fronts.iter().filter_map(|source| name(source)).collect();
    assert!(names.len() > 2, "{names:?}");
    for source in fronts {
        let imported = imports(&code(&source.path));
        for other in names.iter().filter(|other| Some(*other) != name(source).as_ref()) {
            assert!(!imported.contains(other), "{} imports {other}", source.path.display());
        }
    }
}

#[test]
fn imports_finds_every_form() {
    let code = "use crate::types::Time;\nuse crate::{link, router::Publish};\nfn f() { crate::proto::v1::f() }";
    let found: Vec<_> = imports(code).into_iter().collect();
    assert_eq!(found, ["link", "proto", "router", "types"]);
}

#[test]
fn only_codecs_and_services_use_generated_types() {
    let mut wrong = Vec::new();
    for Source { top, inside, path, .. } in sources().iter().filter(|source| source.top != "proto")
    {
        let name = inside.file_name().and_then(|name| name.to_str()).unwrap_or_default();
        let is_allowed = matches!(name, "codec.rs" | "convert.rs")
            || SERVICES.iter().any(|service| path.ends_with(service));
        let code = code(path);
        // This also finds the paths of `waxwing_proto`.
        let generated = ["proto::v1", "proto::peer"];
        if !is_allowed && generated.iter().any(|path| code.contains(path)) {
            wrong.push(format!("{} ({top})", path.display()));
        }
    }
    assert!(
        wrong.is_empty(),
        "convert generated types in codec.rs or convert.rs:\n{}",
        wrong.join("\n")
    );
}

/// The compiler doesn't warn about an unused constant that other crates could use.
#[test]
fn every_problem_code_is_reported() {
    let reporting = sources().into_iter().filter(|source| source.top != "problem_codes");
    let code: String = reporting.map(|source| code(&source.path)).collect();
    for problem in PROBLEM_CODES {
        let constant = problem.name.to_uppercase();
        assert!(code.contains(&constant), "nothing reports {constant}");
    }
}

#[test]
fn every_file_starts_with_description() {
    for Source { path, .. } in sources() {
        let text = fs::read_to_string(&path).expect("the source file is readable");
        assert!(text.starts_with("//!"), "start {} with a //! comment", path.display());
    }
}
