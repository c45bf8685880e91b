//! `permessage-deflate` (RFC 7692) without context takeover.
//!
//! Each message is compressed alone. So all receivers share the result, and a connection needs no
//! state. `frames` inflates what clients send.
//!
//! Invariant: compression makes no frame longer.

use std::cell::RefCell;
use std::collections::{HashMap, VecDeque};
use std::io::Cursor;
use std::sync::{Arc, LazyLock, OnceLock};

use axum::http::{HeaderMap, HeaderValue, header};
use bytes::Bytes;
use flate2::{Compress, Compression, FlushCompress};
use parking_lot::RwLock;
use tungstenite::protocol::frame::FrameHeader;
use waxwing_pubsub::web::{WebFrame, put_frame};

use super::frames::{COMPRESSED, TAIL};

/// Smaller frames stay as they are.
pub(super) const BYTES_MIN: usize = 512;
/// The node keeps the results for this many bytes of the latest frames.
const RECENT_BYTES_MAX: usize = 4 << 20;
const ACCEPTED: &str = "permessage-deflate; server_no_context_takeover; client_no_context_takeover";
const FULL_WINDOW: &str = "server_max_window_bits=15";

static RECENT: LazyLock<RwLock<Recent>> = LazyLock::new(RwLock::default);

thread_local! {
    static COMPRESSOR: RefCell<Compress> = RefCell::new(Compress::new(Compression::new(3), false));
}

/// Results by content, so that equal frames of live pages and presence share them too.
#[derive(Default)]
struct Recent {
    results: HashMap<Bytes, Arc<OnceLock<Bytes>>, foldhash::fast::RandomState>,
    order: VecDeque<Bytes>,
    bytes: usize,
}

/// The answer to the first offer that the node can accept.
pub(super) fn accept(headers: &HeaderMap) -> Option<HeaderValue> {
    let agent = headers.get(header::USER_AGENT).and_then(|agent| agent.to_str().ok());
    if agent.is_some_and(has_broken_deflate) {
        return None;
    }
    let lines = headers.get_all(header::SEC_WEBSOCKET_EXTENSIONS).into_iter();
    lines.filter_map(|line| line.to_str().ok()).flat_map(|line| line.split(',')).find_map(|offer| {
        let offer = offer.replace([' ', '\t', '"'], "").to_ascii_lowercase();
        let mut parts = offer.split(';');
        parts.next().filter(|name| *name == "permessage-deflate")?;
        let mut answer = HeaderValue::from_static(ACCEPTED);
        for part in parts {
            match part.split('=').next()? {
                "server_no_context_takeover"
                | "client_no_context_takeover"
                | "client_max_window_bits" => {}
                _ if part == FULL_WINDOW => {
                    answer = format!("{ACCEPTED}; {FULL_WINDOW}").parse().ok()?
                }
                _ => return None,
            }
        }
        Some(answer)
    })
}

/// Safari 15.0 to 15.3 loses connections with compression. All browsers of iOS use its engine.
fn has_broken_deflate(agent: &str) -> bool {
    let is_early = |marker: &str| {
        let minor = agent.split_once(marker).map(|(_, rest)| rest.as_bytes());
        matches!(minor, Some([b'0'..=b'3'] | [b'0'..=b'3', b' ' | b'.' | b'_', ..]))
    };
    is_early(" Version/15.") || is_early(" OS 15_")
}

/// The frames of `run`, of which the large ones are compressed.
pub(super) fn compressed(run: &Bytes) -> Bytes {
    if run.len() < BYTES_MIN {
        return run.clone();
    }
    let known = RECENT.read().results.get(run).cloned();
    let result = known.unwrap_or_else(|| RECENT.write().add(run));
    result.get_or_init(|| compress_frames(run).unwrap_or_else(|| run.clone())).clone()
}

impl Recent {
    fn add(&mut self, run: &Bytes) -> Arc<OnceLock<Bytes>> {
        while self.bytes > RECENT_BYTES_MAX
            && let Some(oldest) = self.order.pop_front()
        {
            self.bytes -= oldest.len();
            self.results.remove(&oldest);
        }
        let entry = self.results.entry(run.clone()).or_insert_with(|| {
            self.bytes += run.len();
            self.order.push_back(run.clone());
            Arc::default()
        });
        entry.clone()
    }
}

/// `None` if that saves nothing.
fn compress_frames(run: &[u8]) -> Option<Bytes> {
    let (mut out, mut rest) = (Vec::new(), run);
    while !rest.is_empty() {
        let mut cursor = Cursor::new(rest);
        let (header, len) = FrameHeader::parse(&mut cursor).ok()??;
        let frame = rest.split_off(..usize::try_from(cursor.position() + len).ok()?)?;
        let payload = &frame[cursor.position() as usize..];
        // Control frames are always smaller.
        match (header.is_final && payload.len() >= BYTES_MIN).then(|| compress(payload)).flatten() {
            Some(payload) => {
                let start = out.len();
                put_frame(&mut out, WebFrame::Binary, &payload);
                out[start] = frame[0] | COMPRESSED;
            }
            None => out.extend_from_slice(frame),
        }
    }
    (out.len() < run.len()).then(|| out.into())
}

/// `None` unless the result is shorter.
fn compress(payload: &[u8]) -> Option<Vec<u8>> {
    COMPRESSOR.with_borrow_mut(|compressor| {
        compressor.reset();
        let mut out = Vec::with_capacity(payload.len());
        loop {
            let read = compressor.total_in() as usize;
            compressor.compress_vec(&payload[read..], &mut out, FlushCompress::Sync).ok()?;
            if out.len() >= payload.len() {
                return None;
            }
            if [read, payload.len()].contains(&(compressor.total_in() as usize)) {
                break;
            }
        }
        out.truncate(out.strip_suffix(&TAIL)?.len());
        (compressor.total_in() == payload.len() as u64).then_some(out)
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::frames::{FrameError, inflate};

    #[test]
    fn only_offers_with_full_window_are_accepted() {
        for (offer, expected) in [
            ("permessage-deflate; client_max_window_bits", Some(ACCEPTED.to_owned())),
            ("permessage-deflate; server_max_window_bits=10", None),
            ("permessage-deflate; other, permessage-deflate", Some(ACCEPTED.to_owned())),
            (
                "permessage-deflate;server_max_window_bits=\"15\"",
                Some(format!("{ACCEPTED}; {FULL_WINDOW}")),
            ),
            ("x-webkit-deflate-frame", None),
        ] {
            let headers = [(header::SEC_WEBSOCKET_EXTENSIONS, HeaderValue::from_static(offer))];
            let answer = accept(&HeaderMap::from_iter(headers));
            assert_eq!(answer, expected.map(|it| it.parse().unwrap()), "{offer}");
        }
    }

    #[test]
    fn early_safari_15_gets_no_compression() {
        for (agent, is_compressed) in [
            ("(Macintosh; Intel Mac OS X 10_15_7) Version/15.1 Safari/605.1.15", false),
            ("(iPhone; CPU iPhone OS 15_3_1 like Mac OS X) CriOS/98.0 Safari/604.1", false),
            ("(Macintosh; Intel Mac OS X 10_15_7) Version/15.4 Safari/605.1.15", true),
            ("(Macintosh; Intel Mac OS X 10_15_1) Chrome/98.0 Safari/537.36", true),
        ] {
            let headers = HeaderMap::from_iter([
                (header::SEC_WEBSOCKET_EXTENSIONS, HeaderValue::from_static("permessage-deflate")),
                (header::USER_AGENT, HeaderValue::from_static(agent)),
            ]);
            assert_eq!(accept(&headers).is_some(), is_compressed, "{agent}");
        }
    }

    #[test]
    fn message_inflates_up_to_its_limit() {
        let text: String = (0..60_000).map(|number| format!("{number},")).collect();
        let (payload, len) = (compress(text.as_bytes()).unwrap(), text.len());
        assert_eq!(inflate(&payload, len).unwrap(), text);
        assert_eq!(inflate(&payload, len - 1), Err(FrameError::InflatesPast(len - 1)));
        assert_eq!(inflate(&payload[..payload.len() / 2], len), Err(FrameError::Protocol));
        assert_eq!(inflate(&[0xFF; 9], len), Err(FrameError::Protocol));
    }

    #[test]
    fn message_cannot_refer_to_an_earlier_one() {
        let mut compressor = Compress::new(Compression::best(), false);
        let [first, second] = [(); 2].map(|()| {
            let mut out = Vec::with_capacity(99);
            compressor.compress_vec(b"the secret of Ann", &mut out, FlushCompress::Sync).unwrap();
            inflate(out.strip_suffix(&TAIL).unwrap(), 99)
        });
        assert_eq!(first.as_ref().unwrap(), "the secret of Ann");
        assert_ne!(second, first);
    }

    #[test]
    fn receivers_share_result_and_small_frames_stay() {
        let mut run = Vec::new();
        put_frame(&mut run, WebFrame::Text, b"small");
        put_frame(&mut run, WebFrame::Text, &[b'x'; 5_000]);
        let [one, other] = [(); 2].map(|()| compressed(&run.clone().into()));
        assert_eq!(one.as_ptr(), other.as_ptr());
        assert!(one.starts_with(b"\x81\x05small\xC1"));
        assert_eq!(inflate(&one[9..], 5_000).unwrap(), [b'x'; 5_000][..]);
    }
}
