//! The process between `lease run` and its command. It leads their process group, and returns the
//! command's exit code.
//!
//! It kills the complete group when `lease run` is gone, because then the lease is no longer
//! renewed. It also kills the group when the machine has slept for longer than the TTL, even if
//! `lease run` hangs.

use std::ffi::OsString;
use std::io::Write as _;
use std::os::unix::process::{ExitStatusExt as _, parent_id};
use std::process::ExitStatus;
use std::time::Duration;

use clap::Args;
use nix::sys::signal::{self, Signal};
use nix::unistd::Pid;
use tokio::process::Command;
use tokio::signal::unix::{Signal as Stream, SignalKind, signal};
use waxwing_base::types::Time;
use waxwing_runtime::supervise::{BootClock, Clock};

use super::super::failure::Ended;
use crate::cli::output::escape;
use crate::cli::signals::OwnHandlers;

/// Shorter than the time that a lease has left when its command is killed.
const CHECK_INTERVAL: Duration = Duration::from_millis(25);

/// Exit codes as in shells.
const NOT_FOUND: u8 = 127;
const NOT_RUN: u8 = 126;
const BY_SIGNAL: i32 = 128;

/// Signals that `lease run` forwards to the command's group. They do not end the process between.
pub(super) const FORWARDED: [Signal; 7] = [
    Signal::SIGTERM,
    Signal::SIGINT,
    Signal::SIGHUP,
    Signal::SIGQUIT,
    Signal::SIGUSR1,
    Signal::SIGUSR2,
    Signal::SIGALRM,
];

#[derive(Debug, Args)]
pub(super) struct GroupArgs {
    /// PID of `lease run`. The group ends with this process.
    parent: u32,
    /// TTL of the lease.
    #[arg(long, value_name = "N")]
    ttl_ms: Option<u64>,
    /// The command and its arguments.
    #[arg(required = true, last = true)]
    command: Vec<OsString>,
}

/// Measures how long the machine slept between two calls.
struct Sleep {
    /// Includes sleep. It starts first, so that it is never behind `awake`.
    all: BootClock,
    awake: Clock,
    /// Upper limit of all sleep until the last call.
    slept_max: Duration,
}

impl Sleep {
    fn new(all: BootClock) -> Self {
        let mut sleep = Self { all, awake: Clock::new(), slept_max: Duration::ZERO };
        sleep.since_last_call();
        sleep
    }

    /// Returns how long the machine slept at least. This process may be stopped between two clock
    /// readings, and that time does not count.
    fn since_last_call(&mut self) -> Duration {
        let total = |time: Time| time.since(Time::ZERO);
        let before = total(self.awake.now());
        let all = total(self.all.now());
        let after = total(self.awake.now());
        let slept = all.saturating_sub(after).saturating_sub(self.slept_max);
        self.slept_max = all.saturating_sub(before);
        slept
    }
}

/// Signals that this process handles instead of ending.
pub(super) struct Caught {
    streams: Vec<(Signal, Stream)>,
    _handlers: OwnHandlers,
}

impl Caught {
    pub(super) fn new(signals: &[Signal]) -> std::io::Result<Self> {
        let caught =
            signals.iter().map(|one| Ok((*one, signal(SignalKind::from_raw(*one as i32))?)));
        let streams = caught.collect::<std::io::Result<_>>()?;
        Ok(Self { streams, _handlers: OwnHandlers::new() })
    }

    pub(super) async fn next(&mut self) -> Signal {
        std::future::poll_fn(|cx| {
            for (signal, stream) in &mut self.streams {
                if let std::task::Poll::Ready(Some(())) = stream.poll_recv(cx) {
                    return std::task::Poll::Ready(*signal);
                }
            }
            std::task::Poll::Pending
        })
        .await
    }
}

/// The exit code that a shell would return.
pub(super) fn code_of(status: ExitStatus) -> u8 {
    let by_signal = || status.signal().map_or(1, |signal| BY_SIGNAL + signal);
    u8::try_from(status.code().unwrap_or_else(by_signal)).unwrap_or(1)
}

pub(super) async fn run(args: GroupArgs) -> anyhow::Result<()> {
    // These signals go to the complete group, and are meant for the command. This process only
    // waits for its end.
    let _caught = Caught::new(&FORWARDED)?;
    let Some((program, rest)) = args.command.split_first() else {
        return Err(Ended(NOT_RUN).into());
    };
    if parent_id() != args.parent {
        return Err(Ended(NOT_RUN).into());
    }
    let mut child = match Command::new(program).args(rest).spawn() {
        Ok(child) => child,
        Err(error) => {
            let what = format!("run {}: {error}", program.to_string_lossy());
            // If stderr is closed, the error can't be reported.
            let _ = writeln!(anstream::stderr().lock(), "error: {}", escape(&what));
            let is_missing = error.kind() == std::io::ErrorKind::NotFound;
            return Err(Ended(if is_missing { NOT_FOUND } else { NOT_RUN }).into());
        }
    };
    let mut check = tokio::time::interval(CHECK_INTERVAL);
    let mut sleep = Sleep::new(BootClock::new());
    let ttl = args.ttl_ms.map_or(Duration::MAX, Duration::from_millis);
    loop {
        tokio::select! {
            status = child.wait() => {
                return match code_of(status?) {
                    0 => Ok(()),
                    code => Err(Ended(code).into()),
                };
            }
            _ = check.tick() => {
                if parent_id() != args.parent || sleep.since_last_call() >= ttl {
                    // This also kills this process.
                    let _ = signal::kill(Pid::from_raw(0), Signal::SIGKILL);
                }
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn time_awake_does_not_count_as_sleep() {
        let clock = BootClock::new();
        let awake = Clock::new();
        let began = awake.now();
        let mut sleep = Sleep::new(clock.clone());
        assert!(sleep.since_last_call() < Duration::from_secs(1));
        for _ in 0..2 {
            clock.jump(Duration::from_secs(3_600));
            let slept = sleep.since_last_call().as_secs_f64();
            // A stall between two clock readings is missing in the result.
            let least = 3_599.0 - awake.now().since(began).as_secs_f64();
            assert!((least..3_601.0).contains(&slept), "{slept}");
            assert!(sleep.since_last_call() < Duration::from_secs(1));
        }
    }
}
