//! What CI keeps between runs.

use std::path::{Path, PathBuf};
use std::{env, fs, process};

use crate::changes::clean_commit;
use crate::ci::cache::Cache;
use crate::ci::report::Verdict;
use crate::ci::update_record;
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
fn clean_commit_with_git_refuses_changes() {
    const COMMIT: &str = "git add . && git -c user.name=test -c user.email=test@localhost \
        -c commit.gpgsign=false commit -qm test";
    let folder = folder("commits");
    let commit_after = |script: &str| {
        shell(&folder, script);
        clean_commit(&folder).ok()
    };
    assert_eq!(commit_after("echo 1 >file"), None);
    let first = commit_after(&format!("git init -q; {COMMIT}")).unwrap();
    assert_eq!(commit_after("touch new"), None);
    assert_eq!(commit_after("rm new; echo 2 >file"), None);
    assert_ne!(commit_after(COMMIT).unwrap(), first);
    fs::remove_dir_all(folder).unwrap();
}

#[test]
fn only_complete_pass_of_current_files_is_recorded() {
    let folder = folder("verdicts");
    let record = folder.join("record");
    for (verdict, is_current, exists) in [
        (Verdict::Passed, false, false),
        (Verdict::PartlyRun, true, false),
        (Verdict::NotRun, true, false),
        (Verdict::Blocked, true, false),
        (Verdict::Passed, true, true),
        (Verdict::Failed, false, false),
    ] {
        update_record(&record, verdict, is_current);
        assert_eq!(record.exists(), exists, "{verdict:?}");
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
