//! Announces large frames to our scripts. A browser reports nothing of a frame until it is complete,
//! so on a slow line a script would take the silence for a dead connection.

use std::io::Cursor;

use bytes::Bytes;
use tungstenite::protocol::frame::FrameHeader;
use waxwing_pubsub::WebForm;
use waxwing_pubsub::web::WebMessage;

use crate::phoenix::CONTROL_TOPIC;

/// At 64 kbit/s, smaller frames arrive before a script gives the connection up.
pub(super) const LARGE_BYTES: usize = 128 << 10;

/// The same frames, with an event `phx_large` before each large one.
pub(super) fn announced(mut run: Bytes) -> Vec<Bytes> {
    let (mut runs, mut at) = (Vec::new(), 0);
    while run.len() - at >= LARGE_BYTES
        && let Some(bytes) = frame_len(&run[at..])
    {
        if bytes >= LARGE_BYTES {
            let (topic, payload) = (CONTROL_TOPIC, &format!(r#"{{"bytes":{bytes}}}"#));
            let (join_ref, reference, event) = (None, None, "phx_large");
            let message = WebMessage { join_ref, reference, topic, event, payload };
            runs.extend([run.split_to(std::mem::take(&mut at)), message.encode(WebForm::Phoenix)]);
        }
        at += bytes;
    }
    runs.push(run);
    runs
}

/// The length of the first frame, with its head.
fn frame_len(frames: &[u8]) -> Option<usize> {
    let mut cursor = Cursor::new(frames);
    let (_, len) = FrameHeader::parse(&mut cursor).ok()??;
    usize::try_from(cursor.position() + len).ok().filter(|len| *len <= frames.len())
}

#[cfg(test)]
mod tests {
    use waxwing_pubsub::web::{WebFrame, put_frame};

    use super::{LARGE_BYTES, announced};

    fn frames(payloads: &[&str]) -> Vec<u8> {
        let mut run = Vec::new();
        payloads.iter().for_each(|it| put_frame(&mut run, WebFrame::Text, it.as_bytes()));
        run
    }

    #[test]
    fn only_large_frames_are_announced() {
        let (half, large) = (&*"x".repeat(LARGE_BYTES / 2), &*"x".repeat(LARGE_BYTES));
        let notice = r#"[null,null,"phoenix","phx_large",{"bytes":131082}]"#;
        for (run, expected) in [
            (&[half, half, half][..], &[half, half, half][..]),
            (&[large], &[notice, large]),
            (&["a", large, large, "b"], &["a", notice, large, notice, large, "b"]),
        ] {
            assert!(announced(frames(run).into()).concat() == frames(expected), "{}", run.len());
        }
    }
}
