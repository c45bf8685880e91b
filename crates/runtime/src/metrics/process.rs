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

#[cfg(all(test, target_os = "linux"))]
mod tests {
    use std::fs;

    use waxwing_base::clock::Clock;

    use super::*;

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
