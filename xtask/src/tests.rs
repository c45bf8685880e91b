//! Tests of xtask.

use std::sync::Mutex;
use std::{env, fs, process};

use crate::ci::steps::{STEPS, step};
use crate::ci::{Lane, Verdict, run_in_group, schedule};
use crate::package::newest_glibc;
use crate::shell::{Run as _, command};
use crate::workspace::{self, Package};

#[test]
fn steps_need_only_earlier_steps() {
    for (index, step) in STEPS.iter().enumerate() {
        let is_earlier = |name: &&str| STEPS[..index].iter().any(|earlier| earlier.name == *name);
        assert!(step.needs.iter().all(is_earlier), "{}", step.name);
        assert!(!is_earlier(&step.name), "{} exists twice", step.name);
    }
}

#[test]
fn failed_step_skips_only_steps_that_need_it() {
    let step = |name| step(name, "", || Ok(())).lanes(&[Lane::First]);
    let steps =
        [step("fails"), step("b").needs(&["fails"]), step("c").needs(&["b"]), step("passes")];
    let started = Mutex::new(Vec::new());
    let outcomes = schedule(&steps, |step| {
        started.lock().unwrap().push(step.name);
        step.name != "fails"
    });
    let verdicts: Vec<_> = outcomes.iter().map(|outcome| outcome.verdict).collect();
    assert_eq!(verdicts, [Verdict::Failed, Verdict::Skipped, Verdict::Skipped, Verdict::Passed]);
    assert_eq!(started.into_inner().unwrap(), ["fails", "passes"]);
}

#[test]
fn failed_step_leaves_no_process() {
    let log = env::temp_dir().join(format!("waxwing-xtask-{}.log", process::id()));
    let result = run_in_group(command("sh -c").arg("sleep 60 & echo $!; exit 3"), &log);
    let child = fs::read_to_string(&log).unwrap();
    fs::remove_file(log).unwrap();
    assert_eq!(result.unwrap_err().to_string(), "exit status: 3");
    // In a container, an ended process without a parent can stay in the list, in the state Z.
    let state = command("ps -o state= -p").arg(child.trim()).read().unwrap_or_default();
    assert!(state.is_empty() || state.starts_with('Z'), "{state}");
}

#[test]
fn changed_files_select_their_packages() {
    let packages =
        [("waxwing", ""), ("waxwing-web", "crates/web"), ("waxwing-proto", "crates/proto")]
            .map(|(name, folder)| Package { name: name.to_owned(), folder: folder.into() });
    for (file, wanted) in [
        ("crates/web/src/lib.rs", &["waxwing-web"][..]),
        ("crates/webhook/src/lib.rs", &[]),
        ("tests/node/main.rs", &["waxwing"]),
        ("proto/waxwing/v1/frames.proto", &["waxwing-proto"]),
        ("docs/cli.md", &[]),
        ("Cargo.lock", &["waxwing", "waxwing-web", "waxwing-proto"]),
    ] {
        let owners = workspace::owners(&packages, &[file]);
        assert_eq!(owners.iter().map(|it| &it.name).collect::<Vec<_>>(), wanted, "{file}");
    }
}

#[test]
fn versions_of_glibc_compare_as_numbers() {
    assert_eq!(newest_glibc("(GLIBC_2.2.5) GLIBC_2.17  GLIBC_2.9 GCC_3.30"), Some(17));
    assert_eq!(newest_glibc("No version information"), None);
}
