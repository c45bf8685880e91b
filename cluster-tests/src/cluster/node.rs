//! One node of a cluster: its name, addresses, flags, log and process. A `Node` outlives its
//! process, so that the process can be restarted.

use std::path::{Path, PathBuf};
use std::process::ExitStatus;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use anyhow::ensure;
use nix::sys::signal::Signal;
use waxwing_runtime::supervise::Clock;

use crate::documents::{Metrics, Status};
use crate::ports::Ports;
use crate::process::Process;
use crate::{http, wait};

#[derive(Debug)]
pub struct Node {
    pub name: String,
    pub ports: Ports,
    pub log: PathBuf,
    args: Vec<String>,
    descriptors: Option<u64>,
    /// Command that runs the node elsewhere, for example in a network namespace.
    prefix: Vec<String>,
    /// See `Options::key`.
    key: Option<String>,
    process: Mutex<Option<Process>>,
}

/// Default name of node `i`: a, b, c ...
pub(super) fn name(i: usize) -> String {
    char::from(b'a' + u8::try_from(i).expect("at most 255 nodes")).to_string()
}

impl Node {
    pub(super) fn new(
        i: usize,
        ports: Ports,
        args: Vec<String>,
        dir: &Path,
        descriptors: Option<u64>,
    ) -> Self {
        // The index keeps the logs apart when two nodes have the same name.
        let log = dir.join(format!("{i}-{}.log", name(i)));
        Self {
            name: name(i),
            ports,
            log,
            args,
            descriptors,
            prefix: Vec::new(),
            key: None,
            process: Mutex::default(),
        }
    }

    pub(super) fn with(self, prefix: Vec<String>, key: Option<String>) -> Self {
        Self { prefix, key, ..self }
    }

    pub(super) fn start(&self) {
        let process = Process::spawn(&self.prefix, &self.args, &self.log, self.descriptors)
            .expect("start a node");
        *self.process() = Some(process);
    }

    fn process(&self) -> MutexGuard<'_, Option<Process>> {
        self.process.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub fn signal(&self, signal: Signal) {
        if let Some(process) = &*self.process() {
            process.signal(signal);
        }
    }

    pub fn stop(&self) {
        if let Some(process) = &*self.process() {
            process.stop();
        }
    }

    pub fn kill9(&self) {
        if let Some(process) = &mut *self.process() {
            process.kill9();
        }
    }

    /// Returns `None` while the process runs.
    pub fn exited(&self) -> Option<ExitStatus> {
        self.process().as_mut().and_then(Process::exited)
    }

    /// Waits until the process exits. Returns its exit status and the time that took. Fails if the
    /// process still runs after `within`.
    pub async fn exit(&self, within: Duration) -> Result<(ExitStatus, Duration), String> {
        let exited = async || self.exited().ok_or_else(|| format!("{} still runs", self.name));
        wait::poll(Clock::new(), within, exited).await
    }

    pub fn resident_bytes(&self) -> u64 {
        self.process().as_ref().and_then(Process::resident_bytes).unwrap_or_default()
    }

    pub async fn status(&self) -> anyhow::Result<Status> {
        Status::parse(&self.get("/status").await?)
    }

    pub async fn metrics(&self) -> anyhow::Result<Metrics> {
        self.get("/metrics").await.map(Metrics)
    }

    async fn get(&self, path: &str) -> anyhow::Result<String> {
        let header = self.key.as_ref().map(|key| format!("authorization: Bearer {key}\r\n"));
        let (line, header) = (format!("GET {path}"), header.unwrap_or_default());
        let response = http::in_time(self.ports.http, &line, &header, "").await?;
        ensure!(response.status == 200, "{path} returned {}: {}", response.status, response.body);
        Ok(response.body)
    }

    pub fn log_text(&self) -> String {
        std::fs::read_to_string(&self.log).unwrap_or_default()
    }

    /// Whether the log reports a panic, of a task or of the process.
    pub fn panicked(&self) -> bool {
        let text = self.log_text();
        text.contains("panicked at") || text.contains("a task panicked")
    }
}
