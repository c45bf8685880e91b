//! Tests of xtask, and of the rule that a command runs every script.

mod checkout;
mod platforms;
mod tiers;

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::sync::{Mutex, mpsc};
use std::time::Duration;
use std::{env, fs, process};

use crate::ci::When;
use crate::ci::report::{Verdict, failure};
use crate::ci::run_in_group;
use crate::ci::schedule::{ALL_LANES, NodeClient, schedule};
use crate::ci::steps::{STEPS, step};
use crate::package::newest_glibc;
use crate::shell::{Run as _, command};
use crate::suite::selects_targets;
use crate::workspace::{self, Package, names_in, root};

/// Returns the files with one of these extensions in a folder and below it.
fn files(folder: &Path, extensions: &[&str]) -> BTreeSet<PathBuf> {
    let mut found = BTreeSet::new();
    for name in names_in(folder).unwrap() {
        let path = folder.join(&name);
        if path.is_dir() && name != "node_modules" && name != "target" {
            found.extend(files(&path, extensions));
        } else if extensions.iter().any(|it| path.extension().is_some_and(|own| own == *it)) {
            found.insert(path);
        }
    }
    found
}

/// Returns the words in a file's code that may be names of scripts. An import of Python names a file.
fn named_files(text: &str) -> BTreeSet<String> {
    let is_in_word = |it: char| it.is_alphanumeric() || "_-".contains(it);
    let mut names = BTreeSet::new();
    let mut is_continued = false;
    for line in text.lines().map(str::trim) {
        if is_continued || line.starts_with("from ") || line.starts_with("import ") {
            is_continued = line.ends_with(" import (") || is_continued && line != ")";
            names.extend(line.split(|it| !is_in_word(it)).map(|module| format!("{module}.py")));
        }
        if !line.starts_with("# ") && !line.starts_with("//") {
            names.extend(line.split(|it| !is_in_word(it) && it != '.').map(str::to_owned));
        }
    }
    names
}

/// Removes the lists that name scripts without running them: those of linters, and of own scripts.
fn without_lists(text: &str) -> String {
    let constants = ["TYPED_SCRIPTS", "LINTED_MODULES", "CONTRACT", "TROUBLES", "DEPLOYMENT"];
    let lists = constants.map(|name| (format!("const {name}: &str"), ';'));
    let mut text = text.to_owned();
    for (start, end) in lists.into_iter().chain([(".if_changed(".to_owned(), ')')]) {
        while let Some((before, rest)) = text.split_once(&start) {
            text = before.to_owned() + rest.split_once(end).unwrap().1;
        }
    }
    text
}

#[test]
fn every_script_is_run_by_a_command() {
    let mut unused =
        files(&root().join("scripts"), &["sh", "py", "js", "mjs", "rb", "ru", "php", "c"]);
    let name = |script: &Path| script.file_name().unwrap().to_str().unwrap().to_owned();
    // Python finds these files of packages by their names.
    unused.retain(|it| !["__init__.py", "__main__.py", "hatch_build.py"].contains(&&*name(it)));
    // Rails loads the files of an application by itself.
    let is_in_rails = |file: &Path| file.ancestors().any(|it| it.join("config.ru").exists());
    unused.retain(|it| !is_in_rails(it) || name(it).ends_with(".mjs"));
    let mut used = Vec::from_iter(files(&root().join("xtask/src"), &["rs"]));
    used.retain(|file| !file.to_string_lossy().contains("xtask/src/tests"));
    used.extend(files(&root().join("cluster-tests/examples"), &["rs"]));
    while let Some(file) = used.pop() {
        let named = named_files(&without_lists(&fs::read_to_string(file).unwrap()));
        unused.retain(|script| {
            let is_used = named.contains(&name(script));
            used.extend(is_used.then(|| script.clone()));
            !is_used
        });
    }
    assert!(unused.is_empty(), "run these scripts from xtask, or delete them: {unused:#?}");
}

#[test]
fn only_options_of_cargo_select_targets() {
    for (arguments, wanted) in [
        (&[][..], false),
        (&["released::", "--no-capture"], false),
        (&["--test-threads=1"], false),
        (&["--", "--test"], false),
        (&["--lib"], true),
        (&["jobs", "--test", "node"], true),
        (&["--test=database"], true),
    ] {
        assert_eq!(selects_targets(arguments), wanted, "{arguments:?}");
    }
}

#[test]
fn only_targets_with_tests_are_listed() {
    let targets = workspace::test_targets().unwrap();
    for (option, is_wanted) in [
        ("--test=node", true),
        ("--test=cluster", true),
        ("--test=seeds", true),
        ("--example=load-generator", true),
        ("--test=database", false),
        ("--example=chat", false),
    ] {
        assert_eq!(targets.iter().any(|it| it == option), is_wanted, "{option}: {targets:?}");
    }
}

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
    let step = |name| step(name, "", || Ok(())).lanes(ALL_LANES);
    let steps =
        [step("fails"), step("b").needs(&["fails"]), step("c").needs(&["b"]), step("passes")];
    let started = Mutex::new(Vec::new());
    let outcomes = schedule(&steps, 2, None, |step| {
        started.lock().unwrap().push(step.name);
        if step.name == "fails" { Verdict::Failed } else { Verdict::Passed }
    });
    let verdicts: Vec<_> = outcomes.iter().map(|outcome| outcome.verdict).collect();
    assert_eq!(verdicts, [Verdict::Failed, Verdict::Blocked, Verdict::Blocked, Verdict::Passed]);
    assert_eq!(started.into_inner().unwrap(), ["fails", "passes"]);
}

#[test]
fn free_lane_goes_to_next_possible_step() {
    let step = |name| step(name, "", || Ok(())).lanes(1);
    let steps = [
        step("builds").node_client(NodeClient::Built),
        step("reads").node_client(NodeClient::Read),
        step("first"),
        step("second"),
        step("alone").lanes(ALL_LANES),
        step("last"),
    ];
    let (sender, second_has_run) = mpsc::channel();
    let second_has_run = Mutex::new(second_has_run);
    let outcomes = schedule(&steps, 2, None, |step| {
        let has_passed = match step.name {
            "builds" => {
                second_has_run.lock().unwrap().recv_timeout(Duration::from_secs(30)).is_ok()
            }
            "second" => sender.send(()).is_ok(),
            _ => true,
        };
        if has_passed { Verdict::Passed } else { Verdict::Failed }
    });
    assert!(outcomes.iter().all(|it| it.verdict == Verdict::Passed));
    for (earlier, later) in [(0, 1), (2, 3), (1, 4), (3, 4), (4, 5)] {
        assert!(outcomes[earlier].end <= outcomes[later].start, "{}", steps[later].name);
    }
}

#[test]
fn slow_steps_follow_the_gate_while_time_remains() {
    let step = |name| step(name, "", || Ok(()));
    let steps = [step("slow").when(When::Changed("")), step("a"), step("b").needs(&["a"])];
    for (last_start, wanted) in [(Duration::MAX, Verdict::Passed), (Duration::ZERO, Verdict::Late)]
    {
        let outcomes = schedule(&steps, 2, Some(last_start), |_| Verdict::Passed);
        let verdicts: Vec<_> = outcomes.iter().map(|outcome| outcome.verdict).collect();
        assert_eq!(verdicts, [wanted, Verdict::Passed, Verdict::Passed]);
        assert!(outcomes[2].end <= outcomes[0].start);
    }
}

#[test]
fn step_passes_only_if_all_checks_ran() {
    const SKIP: &str = "ok\nGo: not run (install go)\n";
    for (code, log, wanted) in [
        (0, "ok: a timer does not run twice", Verdict::Passed),
        (0, SKIP, Verdict::PartlyRun),
        (77, SKIP, Verdict::NotRun),
        (77, "no reason", Verdict::Failed),
        (1, SKIP, Verdict::Failed),
    ] {
        let result = command("sh -c").arg(format!("exit {code}")).run();
        assert_eq!(Verdict::of(&result, log), wanted, "{code}, {log}");
    }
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

#[test]
fn bench_accepts_each_measurement() {
    let script = std::fs::read_to_string(workspace::root().join("scripts/bench/run.py")).unwrap();
    let calls = script.split(" add(").filter_map(|rest| rest.trim_start().strip_prefix('"'));
    let names: Vec<_> = calls.filter_map(|rest| rest.split('"').next()).collect();
    assert!(names.contains(&"visits"), "{names:?}");
    for name in names {
        assert!(crate::runs::BENCH_HELP.contains(&format!("\n  {name} ")), "{name}");
    }
}

#[test]
fn failure_shows_the_error_after_a_long_test() {
    let log = format!("passed\n= FAILURES =\n{}E   assert 4 < 3\nend\n", "    code\n".repeat(40));
    let lines = failure(&log);
    assert_eq!((lines[0], &lines[15..]), ("= FAILURES =", &["E   assert 4 < 3"][..]));
}
