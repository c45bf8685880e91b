//! Limits of the replicated state. They are constants and not settings, because members must refuse
//! the same commands.
//!
//! A changed limit changes the result of old log entries when they are applied again. So it needs a
//! new format of `Kind::ControlState`.

pub const NAMESPACES_MAX: usize = 10_000;
/// The access file has the same limit.
pub const KEYS_MAX: usize = 100_000;
pub const LEASES_MAX: usize = 100_000;
/// Keeps one namespace from taking all leases.
pub const LEASES_PER_NAMESPACE_MAX: usize = 10_000;
/// Limits the approximate size of all namespaces, keys and leases in a snapshot. Only existing
/// leases can exceed it, when their sessions move.
pub const STATE_BYTES_MAX: u64 = 64 << 20;

pub const LEASE_NAME_LEN_MAX: usize = 256;
pub const NOTE_LEN_MAX: usize = 200;
/// Length of `Command::by`.
pub const BY_LEN_MAX: usize = 128;
/// Length of a field of a namespace. A log entry must have room for it.
pub const FIELD_LEN_MAX: usize = 256 << 10;

pub const TTL_MS_MIN: u64 = 1_000;
pub const TTL_MS_MAX: u64 = 24 * 3_600_000;

/// The oldest lines are dropped first.
pub const AUDIT_LINES_MAX: usize = 1_000;

/// Commands in one log entry. Each gets an answer.
pub const COMMANDS_MAX: usize = 1_000;
/// Expired leases or session reports in one command.
pub const ITEMS_MAX: usize = 1_000;
