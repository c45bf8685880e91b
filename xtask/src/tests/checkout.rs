//! The checkout that CI keeps between runs, and its records.

use std::path::{Path, PathBuf};
use std::{env, fs, process};

use crate::changes::clean_commit;
use crate::ci::checkout::Checkout;
use crate::ci::report::Verdict::{Failed, PartlyRun, Passed};
use crate::ci::steps::STEPS;
use crate::release::adopt;
use crate::shell::{Run as _, command};

const COMMIT: &str = "git add . && git -c user.name=test -c user.email=test@localhost \
    -c commit.gpgsign=false commit -qm test";

/// Returns a clone with the files `a` and `b`. Git ignores its folder `target`.
fn clone(name: &str) -> PathBuf {
    let folder = env::temp_dir().join(format!("waxwing-xtask-{}.{name}", process::id()));
    fs::create_dir(&folder).unwrap();
    shell(&folder, &format!("git init -q; echo target >.gitignore; echo 1 | tee a b; {COMMIT}"));
    folder
}

fn shell(folder: &Path, script: &str) -> String {
    command("sh -ec").arg(script).current_dir(folder).read().unwrap()
}

fn checkout_after(clone: &Path, script: &str) -> Checkout {
    shell(clone, script);
    Checkout::of(clone, &clone.join("target/cache")).unwrap()
}

#[test]
fn checkout_with_git_rewrites_only_changes() {
    let clone = clone("files");
    let folder = checkout_after(&clone, "true").folder;
    shell(&folder, "mkdir target; touch target/built left .git/index.lock; echo 9 >b");
    let written = || fs::metadata(folder.join("a")).unwrap().modified().unwrap();
    let first = written();
    for (script, wanted) in [
        ("touch a", "a:1 b:1"),
        ("echo 2 >b; echo 3 >c", "a:1 b:2 c:3"),
        (&format!("{COMMIT}; rm b"), "a:1 c:3"),
    ] {
        checkout_after(&clone, script);
        assert_eq!(shell(&folder, "echo $(grep -s . *)"), wanted, "{script}");
        assert_eq!(shell(&folder, "echo ??* target/*"), "target target/built", "{script}");
        assert_eq!(written(), first, "{script}");
    }
    fs::remove_dir_all(clone).unwrap();
}

#[test]
fn fix_with_git_repeats_gate_and_failures() {
    let clone = clone("records");
    let step = |name| STEPS.iter().find(|it| it.name == name).unwrap();
    let results = [
        ("tests", Passed),
        ("upgrade", Passed),
        ("alerts", Failed),
        ("clients", PartlyRun),
        ("sweep", Failed),
    ];
    let checkout = checkout_after(&clone, "true");
    results.iter().for_each(|(name, verdict)| checkout.record(step(*name), *verdict).unwrap());
    drop(checkout);
    for (script, wanted) in [
        ("true", "tests upgrade sweep"),
        ("echo 2 >a", "upgrade sweep"),
        ("mkdir -p scripts/checks; touch scripts/checks/upgrade.py", "sweep"),
    ] {
        let checkout = checkout_after(&clone, script);
        checkout.forget_passes(true).unwrap();
        let done = results.iter().map(|it| it.0).filter(|name| checkout.has_passed(step(*name)));
        assert_eq!(done.collect::<Vec<_>>().join(" "), wanted, "{script}");
    }
    let checkout = checkout_after(&clone, "true");
    checkout.forget_passes(false).unwrap();
    assert!(!checkout.has_passed(step("sweep")));
    fs::remove_dir_all(clone).unwrap();
}

#[test]
fn release_with_git_adopts_recorded_files() {
    let clone = clone("release");
    let checkout = checkout_after(&clone, "true");
    shell(&checkout.folder, "mkdir -p target/packages; touch target/packages/p; printf '\\0' >a");
    shell(&checkout.folder, "mv b c");
    assert!(clean_commit(&clone).is_ok());
    adopt(&checkout, &clone, &clone.join("target")).unwrap();
    assert!(clean_commit(&clone).is_err());
    assert_eq!(shell(&clone, "echo ? target/packages/*"), "a c target/packages/p");
    assert_eq!(fs::read(clone.join("a")).unwrap(), [0]);
    fs::remove_dir_all(clone).unwrap();
}
