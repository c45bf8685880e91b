//! Requests the state of a node over HTTP.

use std::net::SocketAddr;
use std::time::Duration;

use bytes::Bytes;
use http::{Method, StatusCode};
use tokio::net::TcpStream;
use waxwing_runtime::http_client::{self, Connection};
use waxwing_status::StatusReport;

use super::buttons::TOKEN_HEADER;

const TIME_MAX: Duration = Duration::from_millis(500);
/// Maximum length of an answer. The status of the largest cluster is much shorter.
const ANSWER_MAX: usize = 4 << 20;

/// The state of a node, according to its answer.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Answer {
    Ready,
    /// The node is not ready. This is its state.
    NotReady(String),
    /// The node does not answer.
    Silent,
}

/// `token` is the token of `waxwing dev`, which opens the status of a node that requires keys.
pub(super) async fn get_state(http: SocketAddr, token: &str) -> Answer {
    match get(http, "/readyz", token).await {
        Some((StatusCode::OK, _)) => Answer::Ready,
        Some(_) => {
            let report = get(http, "/status", token).await.filter(|(code, _)| code.is_success());
            let report = report.and_then(|(_, body)| serde_json::from_slice(&body).ok());
            let state = report.map(|report: StatusReport| report.node.state);
            Answer::NotReady(state.unwrap_or_else(|| "not ready".to_owned()))
        }
        None => Answer::Silent,
    }
}

/// Returns the status code and the body, or `None` if there is no answer in time.
async fn get(http: SocketAddr, path: &str, token: &str) -> Option<(StatusCode, Bytes)> {
    let exchange = async {
        let uri = format!("http://{http}{path}").parse().ok()?;
        let request = http_client::request(Method::GET, &uri).header(TOKEN_HEADER, token);
        let request = request.body(Bytes::new()).ok()?;
        let mut connection = Connection::plain(TcpStream::connect(http).await.ok()?).await.ok()?;
        let response = connection.send(request).await.ok()?;
        Some((response.status(), connection.body(response, ANSWER_MAX).await.ok()?))
    };
    tokio::time::timeout(TIME_MAX, exchange).await.ok().flatten()
}
