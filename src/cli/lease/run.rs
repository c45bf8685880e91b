//! `waxwing lease run NAME -- CMD`: runs CMD while this process holds the lease.
//!
//! CMD ends before another client can acquire the lease, by the holder's own count of the TTL:
//!
//! 1. The lease is renewed when a third of its TTL is over.
//! 2. If that fails, it is tried again until only the grace period and a margin are left.
//! 3. CMD receives SIGTERM.
//! 4. CMD receives SIGKILL when only the margin is left.

use std::ffi::OsString;
use std::io::IsTerminal as _;
use std::os::unix::process::ExitStatusExt as _;
use std::process::{ExitStatus, Stdio};
use std::time::Duration;

use clap::Args;
use nix::sys::signal::{Signal, killpg};
use nix::unistd::Pid;
use tokio::process::{Child, Command};
use waxwing_client::{Acquired, HeldLease, LeaseLost, LeaseOwner, Leases};
use waxwing_runtime::supervise::Clock;

use super::super::failure::{Ended, FAILED};
use super::group::{Caught, FORWARDED, code_of};
use super::proof::{NAME, NAMESPACE, OWNER, TOKEN};
use super::rows::millis;
use super::{LeaseParams, busy, duration, lease_error, leases};
use crate::cli::output::{escape_line, print_notice};
use crate::cli::{Globals, Usage};

/// EX_TEMPFAIL of sysexits.h: try again later.
const LOST: u8 = 75;
const BY_SIGNAL: u8 = 128;
/// How long one request waits for the lease. After each request, a new holder is reported.
const REQUEST_WAIT: Duration = Duration::from_secs(10);
const RETRY_DELAY: Duration = Duration::from_millis(500);
/// Time between checks of the remaining TTL. One long timer would not count the time that the
/// machine sleeps.
const CHECK_INTERVAL: Duration = Duration::from_millis(100);
/// Maximum time for releasing a lost lease, which the cluster may still have.
const RELEASE_TIMEOUT: Duration = Duration::from_secs(1);

#[derive(Debug, Args)]
#[command(
    after_help = "CMD has the variables WAXWING_LEASE_NAME, WAXWING_LEASE_TOKEN (its fencing token) and WAXWING_LEASE_NAMESPACE. It receives the signals \
that this process receives. It has its own process group and can't read from a terminal. Processes that it leaves in this group end with it.\n\
If the lease is lost or can't be renewed in time, CMD receives SIGTERM, and SIGKILL before another client can acquire the lease. CMD also ends if \
this process is killed.\n\n\
Exit codes: that of CMD, 128+N if signal N ended it, 126 or 127 if it can't be run;\n  \
1 another client holds the lease (--no-wait, --wait; -E sets another code), or no node could do it;\n  \
75 the lease was lost, and CMD was ended; 64 wrong arguments.\n\n\
Examples:\n  waxwing lease run nightly -- ./nightly.sh\n  waxwing lease run tenant:42 --ttl 5s --restart -- ./owner 42\n  \
* * * * * waxwing lease run every-minute --no-wait -E 0 -- ./job"
)]
pub(super) struct RunArgs {
    #[command(flatten)]
    lease: LeaseParams,
    /// Do not wait if another client holds the lease.
    #[arg(long, conflicts_with = "wait")]
    no_wait: bool,
    /// Maximum time to wait for the lease. Default: no limit.
    #[arg(long, value_name = "TIME", value_parser = duration)]
    wait: Option<Duration>,
    /// Exit code if another client holds the lease.
    #[arg(short = 'E', long, value_name = "CODE", default_value_t = FAILED)]
    conflict_exit_code: u8,
    /// Time from SIGTERM to SIGKILL. Default: a third of the TTL.
    #[arg(long, value_name = "TIME", value_parser = duration)]
    grace: Option<Duration>,
    /// After a lost lease, wait for it again and restart CMD.
    #[arg(long)]
    restart: bool,
    /// Command to run.
    #[arg(required = true, last = true, value_name = "CMD")]
    command: Vec<OsString>,
}

/// The last part of the TTL, which is reserved for ending the command.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct Reserve {
    grace: Duration,
    /// Time from SIGKILL to the end of the lease. The kernel and the process between need it.
    margin: Duration,
}

impl Reserve {
    fn new(ttl: Duration, grace: Option<Duration>) -> Result<Self, Usage> {
        let grace = grace.unwrap_or(ttl / 3);
        if ttl / 2 < grace {
            let most = humantime::format_duration(ttl / 2);
            return Err(Usage(format!("--grace must be at most half of --ttl, {most}")));
        }
        Ok(Self { grace, margin: (ttl / 16).min(Duration::from_secs(2)) })
    }
}

/// Why the command has ended.
enum End {
    Itself(ExitStatus),
    Lost(LeaseLost),
}

pub(super) async fn run(args: RunArgs, globals: &Globals) -> anyhow::Result<()> {
    let reserve = Reserve::new(args.lease.ttl, args.grace)?;
    let leases = leases(globals)?;
    let mut signals = Caught::new(&FORWARDED)?;
    // SIGTSTP would stop only this process. The command would then continue without a lease.
    let _never = Caught::new(&[Signal::SIGTSTP])?;
    loop {
        let held = tokio::select! {
            held = wait(&leases, &args, globals) => held?,
            signal = signals.next() => return Err(Ended(BY_SIGNAL + signal as u8).into()),
        };
        let name = escape_line(held.name());
        print_notice(globals, &format!("acquired {name}, token {}", held.token()));
        let namespace = namespace(&leases, held.name(), globals).await;
        let group = Group::start(&held, &args.command, &namespace)?;
        match hold(&held, group, reserve, &mut signals).await? {
            End::Itself(status) => {
                if let Err(error) = held.release().await {
                    let ttl = humantime::format_duration(args.lease.ttl);
                    print_notice(
                        globals,
                        &format!("can't release {name}; it ends within {ttl}: {error}"),
                    );
                }
                return match code_of(status) {
                    0 => Ok(()),
                    code => Err(Ended(code).into()),
                };
            }
            End::Lost(why) => {
                print_notice(globals, &format!("lost {name}: {why}; the command was ended"));
                let _ = tokio::time::timeout(RELEASE_TIMEOUT, held.release()).await;
                if !args.restart {
                    return Err(Ended(LOST).into());
                }
            }
        }
    }
}

/// Waits until this process holds the lease.
async fn wait(leases: &Leases, args: &RunArgs, globals: &Globals) -> anyhow::Result<HeldLease> {
    let clock = Clock::new();
    let most = if args.no_wait { Duration::ZERO } else { args.wait.unwrap_or(Duration::MAX) };
    let until = clock.now() + most;
    // All requests have the same owner. If the answer to a successful request is lost, the next one
    // succeeds too.
    let request = args.lease.to_request().owner(LeaseOwner::new()?);
    // The first request does not wait, so that the current holder is reported at once.
    let mut request_wait = Duration::ZERO;
    let mut reported = String::new();
    loop {
        let left = until.since(clock.now());
        let result = leases.hold(&request.clone().wait(request_wait.min(left))).await;
        request_wait = REQUEST_WAIT;
        let is_over = until <= clock.now();
        let what = match result {
            Ok(Acquired::Held(held)) => return Ok(held),
            Ok(Acquired::Busy(entry)) if is_over => {
                print_notice(globals, &busy(&entry));
                return Err(Ended(args.conflict_exit_code).into());
            }
            Ok(Acquired::Busy(entry)) => format!("{}; waiting", busy(&entry)),
            Err(error) if error.is_passing() && !is_over => {
                tokio::time::sleep(RETRY_DELAY.min(until.since(clock.now()))).await;
                format!("{:#}; trying again", lease_error(leases, error))
            }
            Err(error) => return Err(lease_error(leases, error)),
        };
        if what != reported {
            print_notice(globals, &what);
            reported = what;
        }
    }
}

/// Returns the namespace of the lease. A key has its own namespace, so only a node knows it. If the
/// request fails, this is the namespace from the arguments.
async fn namespace(leases: &Leases, name: &str, globals: &Globals) -> String {
    let listed = tokio::time::timeout(globals.timeout, leases.list(name, 1)).await;
    let listed = listed.ok().and_then(Result::ok).unwrap_or_default();
    let found = listed.leases.into_iter().find(|entry| entry.name == name);
    let requested = || globals.namespace.as_ref().map_or("default".to_owned(), ToString::to_string);
    found.map_or_else(requested, |entry| entry.namespace)
}

/// The process group of a command. Dropping this value kills the complete group.
struct Group {
    leader: Child,
    id: Pid,
}

impl Group {
    fn start(held: &HeldLease, command: &[OsString], namespace: &str) -> anyhow::Result<Self> {
        let mut leader = Command::new(std::env::current_exe()?);
        leader.args(["lease", "group", &std::process::id().to_string()]);
        leader.args(["--ttl-ms", &millis(held.ttl()).to_string(), "--"]).args(command);
        leader.env(NAME, held.name()).env(TOKEN, held.token().to_string());
        leader.env(NAMESPACE, namespace).env_remove(OWNER);
        leader.process_group(0);
        if std::io::stdin().is_terminal() {
            // The kernel stops a background process that reads from the terminal.
            leader.stdin(Stdio::null());
        }
        let leader = leader.spawn()?;
        let id = leader.id().and_then(|id| i32::try_from(id).ok());
        let id = id.ok_or_else(|| anyhow::anyhow!("the command ended at once"))?;
        Ok(Self { leader, id: Pid::from_raw(id) })
    }

    fn signal(&self, signal: Signal) {
        // An error means that the group has ended.
        let _ = killpg(self.id, signal);
    }
}

impl Drop for Group {
    fn drop(&mut self) {
        self.signal(Signal::SIGKILL);
    }
}

/// Like `HeldLease::runs_low`, but notices sooner that the machine has slept.
async fn runs_low(held: &HeldLease, reserve: Duration) {
    let mut check = tokio::time::interval(CHECK_INTERVAL);
    while held.held_for() > reserve {
        check.tick().await;
    }
}

async fn hold(
    held: &HeldLease,
    mut group: Group,
    reserve: Reserve,
    signals: &mut Caught,
) -> anyhow::Result<End> {
    let why_lost = || held.why_lost().unwrap_or(LeaseLost::Unrenewed(String::new()));
    loop {
        tokio::select! {
            status = group.leader.wait() => {
                let status = status?;
                // A signal may have killed only the process between. The command then still runs.
                if status.signal().is_some() {
                    group.signal(Signal::SIGKILL);
                    if !held.is_held() {
                        // The process between has ended the group, because the machine slept for
                        // longer than the TTL.
                        return Ok(End::Lost(why_lost()));
                    }
                }
                return Ok(End::Itself(status));
            }
            signal = signals.next() => group.signal(signal),
            () = runs_low(held, reserve.grace + reserve.margin) => break,
        }
    }
    let left = held.held_for().saturating_sub(reserve.margin);
    if !left.is_zero() {
        group.signal(Signal::SIGTERM);
        // A stopped process handles SIGTERM only after SIGCONT.
        group.signal(Signal::SIGCONT);
        tokio::select! {
            _ = group.leader.wait() => {}
            () = tokio::time::sleep(left.min(reserve.grace)) => {}
            () = runs_low(held, reserve.margin) => {}
        }
    }
    group.signal(Signal::SIGKILL);
    group.leader.wait().await?;
    Ok(End::Lost(why_lost()))
}

#[cfg(test)]
mod tests {
    use waxwing_runtime::supervise::BootClock;

    use super::*;

    #[tokio::test]
    async fn command_ends_after_the_machine_slept() {
        const TTL: Duration = Duration::from_secs(3_600);
        let reserve = Reserve::new(TTL, None).unwrap();
        for left in [Duration::ZERO, TTL / 4] {
            let clock = BootClock::new();
            let held = HeldLease::alone(TTL, clock.clone());
            let leader = Command::new("sleep").arg("3600").process_group(0).spawn().unwrap();
            let id = Pid::from_raw(leader.id().unwrap().try_into().unwrap());
            let mut signals = Caught::new(&[]).unwrap();
            let ended = hold(&held, Group { leader, id }, reserve, &mut signals);
            tokio::pin!(ended);
            assert!(futures_util::poll!(&mut ended).is_pending());
            clock.jump(TTL - left);
            let soon = Duration::from_secs(20);
            let ended = tokio::time::timeout(soon, ended).await.expect("the command ends");
            assert!(matches!(ended.unwrap(), End::Lost(_)), "{left:?}");
        }
    }

    #[test]
    fn reserve_leaves_time_to_renew_and_to_end() {
        for ms in [1_000, 1_500, 15_000, 3_600_000, 86_400_000] {
            let ttl = Duration::from_millis(ms);
            for grace in [None, Some(Duration::ZERO), Some(ttl / 2)] {
                let Reserve { grace, margin } = Reserve::new(ttl, grace).unwrap();
                assert!(margin > Duration::from_millis(50), "{ttl:?}");
                // The first renewal is due after a third of the TTL.
                assert!(ttl / 3 + grace + margin < ttl - ttl / 64, "{ttl:?}");
            }
            assert!(Reserve::new(ttl, Some(ttl)).is_err());
        }
    }
}
