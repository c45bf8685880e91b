//! `waxwing new`. scripts/checks/web-clients/starters.mjs runs the applications.

use std::collections::BTreeSet;
use std::fs;
use std::os::unix::fs::{MetadataExt as _, symlink};
use std::path::{Path, PathBuf};

use cluster_tests::binary;
use cluster_tests::cli::{Output, output, waxwing};
use waxwing_base::app::AppVariable;
use waxwing_base::dotenv;

use crate::init::contents;

const CHECKOUT: &str = env!("CARGO_MANIFEST_DIR");

/// The command finds no programs, so it packs no client and needs no registry.
fn new(folder: &Path, args: &[&str]) -> Output {
    output(waxwing(&[&["new"], args].concat()).env("PATH", folder).current_dir(folder))
}

fn variable(project: &Path, name: &str) -> Option<String> {
    dotenv::get(&fs::read_to_string(project.join(".env")).unwrap(), name).map(str::to_owned)
}

/// Whether a `.gitignore` of the checkout names this path. A pattern may have one `*`.
fn is_ignored(path: &Path) -> bool {
    path.ancestors().skip(1).take_while(|folder| folder.starts_with(CHECKOUT)).any(|folder| {
        let patterns = fs::read_to_string(folder.join(".gitignore")).unwrap_or_default();
        patterns.lines().map(|line| line.trim_end_matches('/')).any(|pattern| {
            let base = if pattern.contains('/') { folder } else { path.parent().unwrap() };
            let name = path.strip_prefix(base).unwrap().to_str().unwrap();
            let pattern = pattern.trim_start_matches('/');
            match pattern.split_once('*') {
                Some((start, end)) => name.starts_with(start) && name.ends_with(end),
                None => name == pattern,
            }
        })
    })
}

/// The files that git would track. A source archive has no repository that could list them.
fn sources(folder: &Path) -> Vec<PathBuf> {
    let paths = fs::read_dir(folder).unwrap().map(|entry| entry.unwrap().path());
    let paths = paths.filter(|path| !is_ignored(path));
    paths.flat_map(|path| if path.is_dir() { sources(&path) } else { vec![path] }).collect()
}

#[test]
fn project_has_each_tracked_file_of_its_starter() {
    for framework in ["django", "express"] {
        let parent = tempfile::tempdir().unwrap();
        new(parent.path(), &[framework, "my_first-shop"])
            .expect_error(0, "\n  cd my_first-shop\n  ./dev\n");
        let project = parent.path().join("my_first-shop");
        let source = Path::new(CHECKOUT).join("examples/starters").join(framework);
        let paths = sources(&source);
        let tracked = paths.iter().map(|it| it.strip_prefix(&source).unwrap().to_str().unwrap());

        let expected = tracked.clone().chain([".env"]).map(|file| project.join(file));
        let written = BTreeSet::from_iter(contents(&project).into_keys());
        assert_eq!(written, expected.collect(), "list the files in src/cli/new/starters.rs");
        for file in tracked {
            let read = |folder: &Path| fs::read_to_string(folder.join(file)).unwrap();
            let text = read(&source).replace("waxwing_starter", "my_first_shop");
            assert_eq!(read(&project), text.replace("waxwing-starter", "my-first-shop"), "{file}");
            let runs = |folder: &Path| fs::metadata(folder.join(file)).unwrap().mode() & 0o100;
            assert_eq!(runs(&project), runs(&source), "the right to run {file}");
        }
    }
}

#[test]
fn project_has_private_secrets_of_its_own() {
    let parent = tempfile::tempdir().unwrap();
    let mut secrets = BTreeSet::new();
    for (name, client) in [("django", "clients/python"), ("express", "clients/typescript")] {
        let _ = new(parent.path(), &[name, name]).expect_code(0);
        let project = parent.path().join(name);
        let get = |name| variable(&project, name).unwrap();
        assert_eq!(fs::metadata(project.join(".env")).unwrap().mode() & 0o777, 0o600);
        assert_eq!(AppVariable::parse(&get("WAXWING_APP")).unwrap().name, name);
        assert_eq!(get("APP_URL"), "http://localhost:8000");
        assert_eq!(get("WAXWING_CLIENT"), format!("{CHECKOUT}/{client}"));
        secrets.extend([get("SECRET_KEY"), get("WAXWING_DEV_SECRET")]);
    }
    assert!(secrets.len() == 4 && secrets.iter().all(|it| it.len() >= 43), "{secrets:?}");
}

#[test]
fn env_names_a_program_outside_the_path() {
    let parent = tempfile::tempdir().unwrap();
    let program = fs::canonicalize(binary::path()).unwrap();
    let written = |name| {
        let mut new = waxwing(&["new", "express", name]);
        let _ = output(new.env("PATH", parent.path()).current_dir(&parent)).expect_code(0);
        variable(&parent.path().join(name), "WAXWING_BIN")
    };
    assert_eq!(written("outside").as_deref(), program.to_str());
    symlink(&program, parent.path().join("waxwing")).unwrap();
    assert_eq!(written("inside"), None);
}

#[test]
fn client_becomes_an_absolute_path() {
    let parent = tempfile::tempdir().unwrap();
    let wheel = "My Downloads #2/waxwing_client-0.2.0-py3-none-any.whl";
    fs::create_dir(parent.path().join("My Downloads #2")).unwrap();
    fs::write(parent.path().join(wheel), "").unwrap();
    let _ = new(parent.path(), &["Django", "shop", "--client", wheel]).expect_code(0);
    let expected = fs::canonicalize(parent.path().join(wheel)).unwrap();
    let written = variable(&parent.path().join("shop"), "WAXWING_CLIENT");
    assert_eq!(written.as_deref(), expected.to_str());
}

#[test]
fn project_without_its_client_gets_a_warning() {
    let parent = tempfile::tempdir().unwrap();
    new(parent.path(), &["django", "shop"]).expect_error(0, "run ./dev before you commit");
}

#[test]
fn refused_command_changes_nothing() {
    let parent = tempfile::tempdir().unwrap();
    fs::create_dir(parent.path().join("taken")).unwrap();
    for file in ["taken/dev", "file", "waxwing-client's.tgz", "waxwing-server-0.2.0.tgz"] {
        fs::write(parent.path().join(file), "mine").unwrap();
    }
    let before = contents(parent.path());
    let python = format!("{CHECKOUT}/clients/python");
    for (args, code, expected) in [
        (&["rails", "shop"][..], 64, "django, express"),
        (&["django"], 64, "<NAME>"),
        (&["django", "My Shop"], 64, "such as my-shop"),
        (&["django", "../up/"], 64, "such as up"),
        (&["django", "."], 64, "1 to 28 small letters"),
        (&["django", ""], 64, "1 to 28 small letters"),
        (&["django", "2shops"], 64, "begin with a letter"),
        (&["django", "shop_"], 64, "such as shop"),
        (&["django", "twenty-nine-characters-in-all"], 64, "1 to 28"),
        (&["django", "taken"], 1, "taken exists"),
        (&["django", "file"], 1, "file exists"),
        (
            &["django", "shop", "--client", "nowhere"],
            64,
            "not found; name the folder clients/python",
        ),
        (&["express", "shop", "--client", &python], 64, "name the folder clients/typescript"),
        (&["express", "shop", "--client", "waxwing-server-0.2.0.tgz"], 64, "not the client"),
        (&["express", "shop", "--client", "waxwing-client's.tgz"], 64, "can't hold the path"),
    ] {
        new(parent.path(), args).expect_error(code, expected);
    }
    assert_eq!(contents(parent.path()), before);
    assert!(!parent.path().join("shop").exists());
}
