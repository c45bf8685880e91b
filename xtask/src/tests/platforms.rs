//! Tests that calls which macOS lacks are inside a `cfg` for Linux. The test reads the sources,
//! because the step `platforms` of CI is rare, and not every machine can install its target.

use std::fs;

use super::files;
use crate::workspace::root;

/// The names in paths of the crate `nix` that macOS has, too. Before you add one, run
/// `cargo check --workspace --all-targets` on macOS, or find the name in nix's documentation for it.
const PORTABLE_IN_NIX: &str = "self sys \
    errno Errno \
    fcntl AT_FDCWD AtFlags \
    resource Resource UsageWho getrlimit getrusage setrlimit \
    signal Signal SIGHUP kill killpg \
    statvfs \
    time ClockId CLOCK_THREAD_CPUTIME_ID TimeValLike clock_gettime \
    unistd AccessFlags Pid Uid User faccessat geteuid gethostname";

/// Parts of names that macOS lacks: in the standard library, Tokio and socket2, and constants of nix.
/// The workspace calls the system through these crates, so it names neither libc nor rustix.
const LINUX_ONLY: &str = "os::linux libc:: rustix:: from_abstract_name \
    accept4 attach_filter bind_device( cpu_affinity freebind ip_transparent original_dst quickack \
    set_mark( tcp_congestion tcp_cork tcp_notsent_lowat tcp_thin_linear set_tcp_user_timeout \
    CLOCK_BOOTTIME _COARSE RLIMIT_NICE RLIMIT_RT RUSAGE_THREAD SIGPWR SIGRTMIN SIGSTKFLT";

/// Removes comments, and the items and statements that only Linux compiles. Relies on rustfmt.
fn portable_code(source: &str) -> String {
    let indent = |line: &str| line.len() - line.trim_start().len();
    let mut lines = source.lines().filter(|line| !line.trim_start().starts_with("//")).peekable();
    let mut code = String::new();
    while let Some(line) = lines.next() {
        let is_for_linux = line.trim_start().starts_with("#[cfg(")
            && line.contains(r#"target_os = "linux""#)
            && !line.contains("not(");
        if !is_for_linux {
            code.extend([line, "\n"]);
            continue;
        }
        lines.find(|next| !next.trim_start().starts_with("#["));
        let continues = |next: &&str| {
            let closes = indent(next) == indent(line) && next.trim_start().starts_with([')', '}']);
            next.is_empty() || indent(next) > indent(line) || closes
        };
        while lines.next_if(continues).is_some() {}
    }
    code
}

/// Returns the names that macOS would compile, and that it may lack.
fn linux_names(source: &str) -> Vec<String> {
    let code = portable_code(source);
    let is_in_name = |it: char| it.is_alphanumeric() || it == '_';
    let mut found: Vec<&str> = LINUX_ONLY.split(' ').filter(|part| code.contains(part)).collect();
    for (at, _) in code.match_indices("nix::").filter(|(at, _)| !code[..*at].ends_with(is_in_name))
    {
        let rest = &code[at + "nix::".len()..];
        let mut end = rest.find(|it| !is_in_name(it) && it != ':').unwrap_or(rest.len());
        if rest[end..].starts_with('{') {
            end = rest.find(';').unwrap_or(rest.len());
        }
        let names = rest[..end].split(|it| !is_in_name(it)).filter(|name| !name.is_empty());
        found.extend(names.filter(|name| !PORTABLE_IN_NIX.split(' ').any(|it| it == *name)));
    }
    found.into_iter().map(str::to_owned).collect()
}

#[test]
fn calls_of_linux_are_inside_a_cfg() {
    let mut found = Vec::new();
    for folder in ["cluster-tests", "crates", "examples", "simulation", "src", "tests", "xtask"] {
        for file in files(&root().join(folder), &["rs"]) {
            let names = linux_names(&fs::read_to_string(&file).unwrap());
            if !names.is_empty() && !file.ends_with(file!()) {
                found.push((file, names));
            }
        }
    }
    let help = r#"use #[cfg(target_os = "linux")], or add what macOS has to PORTABLE_IN_NIX"#;
    assert!(found.is_empty(), "{help}: {found:#?}");
}

#[test]
fn cfg_hides_only_its_own_item() {
    let call = "nix::sys::prctl::set_timerslack(1);";
    for (source, expected) in [
        ("CALL", "prctl set_timerslack"),
        ("#[cfg(LINUX)]\nCALL", ""),
        ("#[cfg(not(LINUX))]\nCALL", "prctl set_timerslack"),
        ("#[cfg(LINUX)]\n#[inline]\nfn f(\n    a: A,\n) {\n\n    CALL\n}", ""),
        ("#[cfg(LINUX)]\nfn f() {}\n\nfn g() {\n    CALL\n}", "prctl set_timerslack"),
        ("use nix::unistd::{\n    Pid, gettid,\n};", "gettid"),
        ("use std::os::unix::fs;\n// CALL", ""),
        ("socket.set_tcp_quickack(true);", "quickack"),
    ] {
        let source = source.replace("CALL", call).replace("LINUX", r#"target_os = "linux""#);
        assert_eq!(linux_names(&source).join(" "), expected, "{source}");
    }
}
