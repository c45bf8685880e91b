//! Finds the memory that a node may use.

use std::fs;
use std::path::Path;

/// The memory of this host, or the limit of the container or service if that is lower. `None` on
/// systems other than Linux.
pub(crate) fn of_host() -> Option<u64> {
    let info = fs::read_to_string("/proc/meminfo").ok()?;
    let kib: u64 = info.strip_prefix("MemTotal:")?.split_whitespace().next()?.parse().ok()?;
    let groups = fs::read_to_string("/proc/self/cgroup").unwrap_or_default();
    Some(group_limit(&groups, Path::new("/sys/fs/cgroup")).unwrap_or(u64::MAX).min(kib << 10))
}

/// Returns the lowest limit of the process's control group and of the groups above it.
/// With cgroup version 1, this includes parents that a container can't see.
///
/// A line of `groups` is `ID:CONTROLLERS:PATH`, and version 2 of cgroup names no controllers. A
/// container may have its own group at `mount`, although `PATH` is that of the host.
fn group_limit(groups: &str, mount: &Path) -> Option<u64> {
    let of_line = |line: &str| {
        let (controllers, path) = line.split_once(':')?.1.split_once(':')?;
        let (root, files) = match controllers {
            "" => (mount.to_owned(), [("memory.max", ""), ("memory.high", "")]),
            _ if controllers.split(',').any(|name| name == "memory") => (
                mount.join("memory"),
                [("memory.limit_in_bytes", ""), ("memory.stat", "hierarchical_memory_limit ")],
            ),
            _ => return None,
        };
        // Without a limit, a file contains `max`, or a number that no settings reach.
        let read = |group: &Path, (file, label): (&str, &str)| {
            let text = fs::read_to_string(root.join(group).join(file)).ok()?;
            text.lines().find_map(|line| line.strip_prefix(label))?.trim().parse().ok()
        };
        let groups = Path::new(path.trim_start_matches('/')).ancestors();
        groups.flat_map(|group| files.map(|file| read(group, file))).flatten().min()
    };
    groups.lines().filter_map(of_line).min()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lowest_limit_of_the_groups_counts() {
        let (v1, v1_parent) = ("memory/a/b/memory.limit_in_bytes", "memory/memory.limit_in_bytes");
        for (groups, files, expected) in [
            ("0::/\n", &[("memory.max", "512\n")][..], Some(512)),
            ("0::/\n", &[("memory.max", "max\n")], None),
            ("0::/a/b", &[("a/b/memory.max", "max"), ("a/memory.max", "7")], Some(7)),
            ("0::/a/b", &[("a/b/memory.max", "5"), ("a/memory.max", "7")], Some(5)),
            ("0::/a:b", &[("a:b/memory.max", "5"), ("other/memory.max", "1")], Some(5)),
            ("4:memory:/a/b\n0::/", &[(v1, "5"), (v1_parent, "9223372036854771712")], Some(5)),
            ("4:cpu,memory:/docker/0abc", &[(v1_parent, "512")], Some(512)),
            ("0::/a", &[("a/memory.max", "7"), ("a/memory.high", "5\n")], Some(5)),
            (
                "4:memory:/ecs/1",
                &[("memory/memory.stat", "rss 1\nhierarchical_memory_limit 6\n")],
                Some(6),
            ),
            ("4:cpu:/a/b", &[(v1, "5")], None),
            ("junk\n\n0::/", &[], None),
        ] {
            let mount = tempfile::tempdir().unwrap();
            for (name, text) in files {
                let file = mount.path().join(name);
                fs::create_dir_all(file.parent().unwrap()).unwrap();
                fs::write(file, text).unwrap();
            }
            assert_eq!(group_limit(groups, mount.path()), expected, "{groups} {files:?}");
        }
    }
}
