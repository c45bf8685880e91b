//! A cheap subscriber for load generators. It opens one attachment and reads payloads directly from
//! the receive buffer.
//!
//! It does not reconnect. It reports duplicates, so that load generators can detect them.

use bytes::Bytes;
use http::HeaderMap;
use tonic::transport::Channel;

use super::codec::ServerEvent;
use super::message::Gap;
use super::raw_stream::{RawStream, for_each_event};
use super::scan::payloads;
use super::session::Request;

/// Receives the messages and gaps of a `RawSubscriber`.
pub trait Sink {
    /// Data has arrived. The calls for its content follow.
    fn arrived(&mut self);
    fn payload(&mut self, payload: &[u8]);
    fn gap(&mut self, gap: &Gap);
    /// All content of the arrived data has been reported.
    fn end(&mut self);
}

#[derive(Debug)]
pub struct RawSubscriber {
    stream: RawStream,
}

const SUBSCRIBE_ID: u64 = 4;

impl RawSubscriber {
    /// Subscribes and waits for the node's reply. The session ends with the stream.
    pub async fn open(
        channel: Channel,
        metadata: &HeaderMap,
        client: &str,
        topics: Vec<String>,
        sink: &mut impl Sink,
    ) -> Result<Self, String> {
        let (patterns, since) = (Vec::new(), Vec::new());
        let subscribe = Request::Subscribe { id: SUBSCRIBE_ID, topics, patterns, since };
        let stream = RawStream::open(channel, metadata, client, vec![subscribe]).await?;
        let mut raw_subscriber = Self { stream };
        loop {
            if let Some(answer) = raw_subscriber.next(sink).await? {
                return answer.map(|()| raw_subscriber);
            }
        }
    }

    /// Reports the next received messages to `sink`. Returns `Some` if they contain the result of
    /// the subscription, or another error reply.
    pub async fn next(
        &mut self,
        sink: &mut impl Sink,
    ) -> Result<Option<Result<(), String>>, String> {
        let run = self.stream.next_run().await?;
        sink.arrived();
        let mut answer = None;
        for_each_event(&run, |event| {
            match payloads(&run, event.clone(), |payload| sink.payload(payload)) {
                Ok(true) => Ok(()),
                Ok(false) => self.other(run.slice(event), sink, &mut answer),
                Err(_) => Err("invalid batch from the node".to_owned()),
            }
        })?;
        sink.end();
        Ok(answer)
    }

    fn other(
        &mut self,
        event: Bytes,
        sink: &mut impl Sink,
        answer: &mut Option<Result<(), String>>,
    ) -> Result<(), String> {
        for event in self.stream.decode(event)? {
            match event {
                ServerEvent::Gap(gap) => sink.gap(&gap),
                ServerEvent::Reply(reply) => {
                    let refused = reply.topics.into_iter().find_map(|topic| topic.error);
                    match reply.error.or(refused) {
                        Some(error) => *answer = Some(Err(error.to_string())),
                        None if reply.id == SUBSCRIBE_ID => *answer = Some(Ok(())),
                        None => {}
                    }
                }
                _ => {}
            }
        }
        Ok(())
    }
}
