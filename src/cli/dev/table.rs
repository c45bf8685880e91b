//! The table of nodes, and example commands that can be pasted.

use std::fmt::Write as _;
use std::net::SocketAddr;

use super::balancer::STATUS_PREFIX;
use crate::cli::output::{Mark, Table};

#[derive(Debug, Clone)]
pub(super) struct Row {
    pub(super) name: String,
    pub(super) pid: Option<i32>,
    pub(super) grpc: SocketAddr,
    pub(super) peer: SocketAddr,
    pub(super) http: SocketAddr,
    pub(super) redis: SocketAddr,
    pub(super) web: SocketAddr,
    pub(super) state: String,
    pub(super) cut_from: Vec<String>,
}

/// What follows the table.
#[derive(Debug, Clone, Copy)]
pub(super) struct Hints<'a> {
    pub(super) program: &'a str,
    /// A token for web pages.
    pub(super) page_token: &'a str,
    /// The token that opens the demo's buttons and the status page.
    pub(super) dev_token: &'a str,
    /// Whether commands take the nodes and the key from `WAXWING_APP`.
    pub(super) has_app: bool,
    /// Sets `WAXWING_APP`, if the nodes differ from the default ones or from those in `.env`.
    pub(super) assignment: Option<&'a str>,
}

pub(super) fn render(rows: &[Row], hints: Hints<'_>) -> String {
    let Hints { program, page_token, dev_token, has_app, assignment } = hints;
    let mut table =
        Table::new(&["#", "NAME", "PID", "GRPC", "PEER", "HTTP", "REDIS", "WEB", "STATE"]);
    for (i, row) in rows.iter().enumerate() {
        let mut state = row.state.clone();
        if !row.cut_from.is_empty() {
            let _ = write!(state, ", cut from {}", row.cut_from.join(" "));
        }
        let mark = match state.as_str() {
            "ready" => Mark::Plain,
            _ if row.pid.is_some() => Mark::Warn,
            _ => Mark::Bad,
        };
        let cells = [
            (i + 1).to_string(),
            row.name.clone(),
            row.pid.map_or_else(|| "-".to_owned(), |pid| pid.to_string()),
            row.grpc.to_string(),
            row.peer.to_string(),
            row.http.to_string(),
            row.redis.to_string(),
            row.web.to_string(),
            state,
        ];
        table.row(cells, mark);
    }
    let mut out = table.render();
    if let (Some(first), Some(last)) = (rows.first(), rows.last()) {
        out += "\ntry:";
        if let Some(assignment) = assignment {
            let _ = write!(out, "\n  export {assignment}");
        }
        for (row, command) in [
            (last, "subscribe room:1"),
            (first, "publish room:1 hi"),
            (last, "presence watch room:1"),
            (first, "presence track room:1 alice"),
        ] {
            let node = if has_app { String::new() } else { format!(" --node {}", row.grpc) };
            let _ = write!(out, "\n  {program}{node} {command}");
        }
        if !has_app {
            let _ = write!(out, "\n  redis-cli -p {} publish room:1 hi", first.redis.port());
        }
        let _ = write!(out, "\nstatus page: http://{}{STATUS_PREFIX}/#dev={dev_token}", first.web);
        let _ = write!(out, "\nfor browsers:\n  demo    http://{}/#dev={dev_token}", first.web);
        let _ = write!(out, "\n  socket  ws://{}/socket\n  token   {page_token}", first.web);
    }
    out
}

#[cfg(test)]
mod tests {
    use super::{Hints, Row, render};

    #[test]
    fn table_is_aligned_and_shows_commands() {
        let row = |name: &str, pid, port, state: &str, cut_from: &[&str]| Row {
            name: name.to_owned(),
            pid,
            grpc: ([127, 0, 0, 1], port).into(),
            peer: ([127, 0, 0, 1], port + 1).into(),
            http: ([127, 0, 0, 1], port + 2).into(),
            redis: ([127, 0, 0, 1], port + 3).into(),
            web: ([127, 0, 0, 1], port + 4).into(),
            state: state.to_owned(),
            cut_from: cut_from.iter().map(|name| (*name).to_owned()).collect(),
        };
        let rows =
            [row("a", Some(12), 7400, "ready", &["b"]), row("b", None, 17410, "killed", &[])];
        let expected = "\
#  NAME  PID  GRPC             PEER             HTTP             REDIS            WEB              STATE
1  a      12  127.0.0.1:7400   127.0.0.1:7401   127.0.0.1:7402   127.0.0.1:7403   127.0.0.1:7404   ready, cut from b
2  b       -  127.0.0.1:17410  127.0.0.1:17411  127.0.0.1:17412  127.0.0.1:17413  127.0.0.1:17414  killed
try:
  waxwing --node 127.0.0.1:17410 subscribe room:1
  waxwing --node 127.0.0.1:7400 publish room:1 hi
  waxwing --node 127.0.0.1:17410 presence watch room:1
  waxwing --node 127.0.0.1:7400 presence track room:1 alice
  redis-cli -p 7403 publish room:1 hi
status page: http://127.0.0.1:7404/status-page/#dev=d
for browsers:
  demo    http://127.0.0.1:7404/#dev=d
  socket  ws://127.0.0.1:7404/socket
  token   a.b.c";
        let hints = Hints {
            program: "waxwing",
            page_token: "a.b.c",
            dev_token: "d",
            has_app: false,
            assignment: None,
        };
        let shown = anstream::adapter::strip_str(&render(&rows, hints)).to_string();
        assert_eq!(shown, expected);
        let shown = render(&rows, Hints { has_app: true, assignment: Some("A=b"), ..hints });
        assert!(shown.contains("try:\n  export A=b\n  waxwing subscribe room:1\n"), "{shown}");
    }
}
