//! SIGINT and SIGTERM, which end a command.
//!
//! By default, both signals end the process at once. That is enough for commands that have nothing
//! to clean up. But in a container a command is process 1, and the kernel drops signals for which
//! process 1 has no handler. So `install` adds one for all commands.

use std::sync::LazyLock;

use tokio::signal::unix::{SignalKind, signal};
use tokio::sync::{Notify, watch};
use waxwing_runtime::supervise::{Shutdown, Supervisor, Task};

use super::failure::Ended;

/// The last signal. As long as there are receivers, the command ends itself.
static RECEIVED: LazyLock<watch::Sender<Option<EndSignal>>> = LazyLock::new(watch::Sender::default);
/// Notified when a command begins to handle its signals.
static HANDLED: Notify = Notify::const_new();

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum EndSignal {
    /// SIGINT, which Ctrl-C sends.
    Interrupt,
    /// SIGTERM.
    Terminate,
}

impl EndSignal {
    /// The exit code that shells report for this signal.
    pub(super) const fn code(self) -> u8 {
        match self {
            Self::Interrupt => 130,
            Self::Terminate => 143,
        }
    }

    /// The result of a command that runs until Ctrl-C.
    pub(super) fn result(self) -> anyhow::Result<()> {
        match self {
            Self::Interrupt => Ok(()),
            Self::Terminate => Err(Ended(self.code()).into()),
        }
    }
}

/// Ends the process when a signal arrives that the command does not handle. This includes a second
/// signal, while the command cleans up.
pub(super) fn install() {
    let supervisor = Supervisor::new(Shutdown::new());
    // A task of its own, because some commands block their thread.
    supervisor.spawn(Task::Client("signals".to_owned()), async {
        // Until a command handles signals, only process 1 needs this.
        if std::process::id() != 1 {
            HANDLED.notified().await;
        }
        let (Ok(mut interrupt), Ok(mut terminate)) =
            (signal(SignalKind::interrupt()), signal(SignalKind::terminate()))
        else {
            return;
        };
        loop {
            let received = tokio::select! {
                _ = interrupt.recv() => EndSignal::Interrupt,
                _ = terminate.recv() => EndSignal::Terminate,
            };
            if RECEIVED.receiver_count() == 0 {
                end_process(received);
            }
            RECEIVED.send_replace(Some(received));
        }
    });
}

#[expect(clippy::exit, reason = "the command's own thread may be blocked")]
fn end_process(signal: EndSignal) -> ! {
    std::process::exit(signal.code().into())
}

/// Waits for a signal. As long as this future exists, the caller has to end the command.
pub(super) async fn received() -> EndSignal {
    let mut receiver = RECEIVED.subscribe();
    HANDLED.notify_one();
    let received = receiver.wait_for(Option::is_some).await.ok().and_then(|signal| *signal);
    match received {
        Some(signal) => signal,
        None => std::future::pending().await,
    }
}

/// Leaves all signals to the command, which has handlers of its own.
#[derive(Debug)]
pub(super) struct OwnHandlers {
    _receiver: watch::Receiver<Option<EndSignal>>,
}

impl OwnHandlers {
    pub(super) fn new() -> Self {
        Self { _receiver: RECEIVED.subscribe() }
    }
}
