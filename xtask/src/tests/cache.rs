//! What CI keeps between runs.

use std::path::{Path, PathBuf};
use std::{env, fs, process};

use crate::ci::cache::Cache;
use crate::shell::{Run as _, command};

fn folder(name: &str) -> PathBuf {
    let folder = env::temp_dir().join(format!("waxwing-xtask-{}.{name}", process::id()));
    fs::create_dir(&folder).unwrap();
    folder
}

fn shell(folder: &Path, script: &str) -> String {
    command("sh -ec").arg(script).current_dir(folder).read().unwrap()
}

#[test]
fn pass_record_with_git_follows_content() {
    let folder = folder("records");
    let cache = Cache::at(folder.join("cache")).unwrap();
    let record = || cache.pass_record(&folder, "step", |file| file.starts_with("own"));
    assert_eq!(record(), None);
    for (script, is_changed) in [
        ("git init -q; echo 1 >own-b; echo 1 >own-a", true),
        ("git add own-b; touch own-a; echo 1 >other", false),
        ("echo 2 >own-a", true),
        ("chmod +x own-a", true),
        ("mv own-b own-c", true),
        ("rm own-c", true),
    ] {
        let before = record();
        shell(&folder, script);
        assert_eq!(record() != before, is_changed, "{script}");
    }
    fs::remove_dir_all(folder).unwrap();
}

#[test]
fn new_checkout_gets_only_compiled_dependencies() {
    const COMPILE: &str = "mkdir -p deps .fingerprint/md-5-0a0a .fingerprint/own-0b0b
        touch deps/libmd5-0a0a.rlib deps/libown-0b0b.rlib";
    let folder = folder("dependencies");
    let (cache, lock) = (Cache::at(folder.join("cache")).unwrap(), folder.join("Cargo.lock"));
    fs::write(&lock, "name = \"md-5\"\nchecksum = \"1\"\n\nname = \"own\"\n").unwrap();
    for (script, wanted) in [
        ("true", ""),
        ("true", "./deps/libmd5-0a0a.rlib"),
        ("for file in cache/*; do echo damaged >$file; done", ""),
        ("true", "./deps/libmd5-0a0a.rlib"),
        ("tr 1 2 <Cargo.lock >new; mv new Cargo.lock", ""),
    ] {
        shell(&folder, &format!("rm -rf debug; {script}"));
        let profile = folder.join("debug");
        let build = || {
            assert_eq!(shell(&profile, "find . -type f"), wanted, "{script}");
            shell(&profile, COMPILE);
            Ok(())
        };
        cache.with_dependencies("test", &lock, &profile, build).unwrap();
        assert_eq!(shell(&folder, "ls cache").lines().count(), 1);
    }
    fs::remove_dir_all(folder).unwrap();
}
