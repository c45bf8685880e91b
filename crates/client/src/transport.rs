//! The connection of a session stream. The streams of a client's groups and requests share one.
//!
//! Invariant: a connection takes no new stream after one of its streams has failed or must move.

use std::collections::HashMap;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Weak};
use std::time::Duration;

use parking_lot::Mutex;
use tokio::sync::OnceCell;
use tonic::Status;
use tonic::transport::{Channel, Endpoint};

use crate::connect::{self, Connector};
use crate::dial_options::DialOptions;
use crate::frame_watch::{Arrivals, FrameWatch};
use crate::one_task::OneTask;
use crate::round::Try;

/// The silence before an HTTP/2 ping. It occurs only while the client does not read the stream,
/// because the client otherwise pings with a request every 5 seconds.
const HTTP2_PING: Duration = Duration::from_secs(7);
/// Streams on one connection.
const STREAMS_MAX: usize = 32;

/// An HTTP/2 connection. It opens for its first stream, and closes after its last one.
#[derive(Debug)]
pub(crate) struct Transport {
    connector: Connector,
    endpoint: Endpoint,
    channel: OnceCell<Channel>,
    pub(crate) arrivals: Arc<Arrivals>,
    is_retired: AtomicBool,
}

impl Transport {
    pub(crate) fn new(
        Try { address, repeat }: &Try,
        options: &DialOptions,
        executor: Option<OneTask>,
    ) -> Result<Self, Status> {
        Self::watched(FrameWatch::default(), (address, *repeat), options, executor)
    }

    fn watched(
        watch: FrameWatch,
        (address, repeat): (&str, usize),
        options: &DialOptions,
        executor: Option<OneTask>,
    ) -> Result<Self, Status> {
        let arrivals = Arc::clone(&watch.arrivals);
        let mut connector = Connector::new(options.tls.as_ref()).watched(watch, HTTP2_PING);
        connector.tcp.skipped = repeat;
        let mut endpoint = connect::endpoint(address, connect::IDLE)
            .map_err(|error| Status::unavailable(error.to_string()))?;
        if let Some(executor) = executor {
            endpoint = endpoint.executor(executor);
        }
        let (channel, is_retired) = Default::default();
        Ok(Self { connector, endpoint, channel, arrivals, is_retired })
    }

    pub(crate) async fn channel(&self) -> Result<Channel, Status> {
        let connect = || self.connector.clone().connect(&self.endpoint);
        let channel = self.channel.get_or_try_init(connect).await;
        channel.cloned().map_err(|error| Status::unavailable(connect::reason(&error)))
    }

    /// Names the step that was late.
    pub(crate) fn too_late(&self) -> Status {
        Status::unavailable(self.connector.tcp.step.lock().too_late())
    }

    /// Lets later streams use another connection.
    pub(crate) fn retire(&self) {
        self.is_retired.store(true, Ordering::Relaxed);
    }
}

/// The newest connection to each address.
#[derive(Debug, Default)]
pub(crate) struct SharedTransports(Mutex<HashMap<String, Weak<Transport>>>);

impl SharedTransports {
    /// A repeated try has a new connection, because the old one may hang.
    pub(crate) fn get(&self, to: &Try, options: &DialOptions) -> Result<Arc<Transport>, Status> {
        let mut transports = self.0.lock();
        transports.retain(|_, transport| (1..STREAMS_MAX).contains(&transport.strong_count()));
        let open = transports.get(&to.address).and_then(Weak::upgrade).filter(|_| to.repeat == 0);
        if let Some(transport) =
            open.filter(|transport| !transport.is_retired.load(Ordering::Relaxed))
        {
            return Ok(transport);
        }
        let transport =
            Transport::watched(FrameWatch::shared(), (&to.address, to.repeat), options, None)?;
        let transport = Arc::new(transport);
        transports.insert(to.address.clone(), Arc::downgrade(&transport));
        Ok(transport)
    }
}
