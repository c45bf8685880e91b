//! What this process uses of the machine.

/// A value is `None` if the operating system does not provide it.
#[derive(Debug, Clone, Copy, Default, PartialEq)]
pub struct ProcessUsage {
    /// User and system CPU time.
    pub cpu_seconds: Option<f64>,
    pub open_fds: Option<u64>,
    /// 0 means no limit.
    pub max_fds: Option<u64>,
    pub virtual_bytes: Option<u64>,
    pub resident_bytes: Option<u64>,
    /// In seconds since 1970.
    pub start_seconds: Option<u64>,
    pub threads: Option<u64>,
}

#[cfg(not(target_os = "linux"))]
impl ProcessUsage {
    pub fn read() -> Self {
        let process = metrics_process::collector::collect();
        Self {
            cpu_seconds: process.cpu_seconds_total,
            open_fds: process.open_fds,
            max_fds: process.max_fds,
            virtual_bytes: process.virtual_memory_bytes,
            resident_bytes: process.resident_memory_bytes,
            start_seconds: process.start_time_seconds,
            threads: process.threads,
        }
    }
}

/// `metrics_process` reports nothing without a free file descriptor. This code still reports their
/// number and their limit, which an operator needs then.
#[cfg(target_os = "linux")]
#[expect(clippy::disallowed_methods, reason = "the kernel answers without a disk")]
mod linux {
    use std::fs;
    use std::sync::LazyLock;

    use nix::sys::resource::{RLIM_INFINITY, Resource, getrlimit};
    use nix::unistd::{SysconfVar, sysconf};

    use super::ProcessUsage;

    /// Numbers of the fields in `/proc/self/stat`, as in the manual page `proc_pid_stat`.
    const AFTER_NAME: usize = 3;
    const USER_TICKS: usize = 14;
    const SYSTEM_TICKS: usize = 15;
    const THREADS: usize = 20;
    const START_TICKS: usize = 22;
    const VIRTUAL_BYTES: usize = 23;
    const RESIDENT_PAGES: usize = 24;

    /// Read once, so that the start time stays the same when the wall clock changes.
    static BOOT_SECONDS: LazyLock<Option<u64>> = LazyLock::new(|| {
        let stat = fs::read_to_string("/proc/stat").ok()?;
        stat.lines().find_map(|line| line.strip_prefix("btime "))?.trim().parse().ok()
    });

    impl ProcessUsage {
        pub fn read() -> Self {
            let stat = fs::read("/proc/self/stat").unwrap_or_default();
            let stat = String::from_utf8_lossy(&stat);
            let field = |number| field(&stat, number);
            let ticks_per_second = constant(SysconfVar::CLK_TCK);
            let cpu_seconds = || {
                let ticks = field(USER_TICKS)? + field(SYSTEM_TICKS)?;
                Some(ticks as f64 / ticks_per_second? as f64)
            };
            let start_seconds = || Some((*BOOT_SECONDS)? + field(START_TICKS)? / ticks_per_second?);
            let resident_bytes = || Some(field(RESIDENT_PAGES)? * constant(SysconfVar::PAGE_SIZE)?);
            let fds_limit = getrlimit(Resource::RLIMIT_NOFILE).ok();
            Self {
                cpu_seconds: cpu_seconds(),
                open_fds: open_fds(),
                max_fds: fds_limit.map(|(soft, _)| if soft == RLIM_INFINITY { 0 } else { soft }),
                virtual_bytes: field(VIRTUAL_BYTES),
                resident_bytes: resident_bytes(),
                start_seconds: start_seconds(),
                threads: field(THREADS),
            }
        }
    }

    /// The name of the program is in parentheses, and can contain spaces and parentheses itself.
    fn field(stat: &str, number: usize) -> Option<u64> {
        let (_, after_name) = stat.rsplit_once(')')?;
        after_name.split_whitespace().nth(number - AFTER_NAME)?.parse().ok()
    }

    fn constant(name: SysconfVar) -> Option<u64> {
        u64::try_from(sysconf(name).ok()??).ok().filter(|value| *value > 0)
    }

    /// From Linux 6.2 on, the size of the folder is the number of its entries.
    fn open_fds() -> Option<u64> {
        const FOLDER: &str = "/proc/self/fd";
        match fs::metadata(FOLDER).ok()?.len() {
            0 => Some(fs::read_dir(FOLDER).ok()?.count() as u64),
            count => Some(count),
        }
    }

    #[cfg(test)]
    mod tests {
        use waxwing_base::clock::Clock;

        use super::*;

        #[test]
        fn fields_follow_a_name_with_spaces_and_parentheses() {
            let stat =
                "7 (my (2) node) S 1 7 7 0 -1 4194560 9 0 0 0 31 12 0 0 20 0 4 0 555 8192 6\n";
            let numbers =
                [USER_TICKS, SYSTEM_TICKS, THREADS, START_TICKS, VIRTUAL_BYTES, RESIDENT_PAGES];
            assert_eq!(numbers.map(|n| field(stat, n)), [31, 12, 4, 555, 8192, 6].map(Some));
            assert_eq!(field("", THREADS), None);
        }

        #[test]
        fn usage_describes_this_process() {
            let files: Vec<_> = (0..50).map(|_| fs::File::open("/dev/null").unwrap()).collect();
            let memory = std::hint::black_box(vec![1_u8; 32 << 20]);
            let usage = ProcessUsage::read();
            assert!(usage.open_fds >= Some(files.len() as u64), "{usage:?}");
            assert!(usage.max_fds > usage.open_fds, "{usage:?}");
            assert!(usage.resident_bytes >= Some(memory.len() as u64), "{usage:?}");
            assert!(usage.virtual_bytes > usage.resident_bytes, "{usage:?}");
            let age = (Clock::new().unix_ms() / 1_000).abs_diff(usage.start_seconds.unwrap());
            assert!(age < 600, "{usage:?}");
            assert!(usage.cpu_seconds.is_some() && usage.threads >= Some(1), "{usage:?}");
        }
    }
}
