//! Tests of `waxwing dev`. They start the program and write keys to its standard input.

mod app_file;
mod pages;
mod rules;

use std::net::{SocketAddr, TcpListener};
use std::path::Path;
use std::process::{ExitStatus, Stdio};

use cluster_tests::cli;
use cluster_tests::http::exchange;
use cluster_tests::ports::reserve_row;
use cluster_tests::wait::{until, within};
use nix::sys::signal::{self, Signal};
use nix::unistd::Pid;
use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader, Lines};
use tokio::process::{Child, ChildStderr, ChildStdin, ChildStdout, Command};

struct Dev {
    child: Child,
    keys: ChildStdin,
    stdout: Lines<BufReader<ChildStdout>>,
    stderr: Lines<BufReader<ChildStderr>>,
    base_port: u16,
}

impl Dev {
    fn start() -> Self {
        Self::start_in(Path::new("."), &[])
    }

    fn start_in(folder: &Path, flags: &[&str]) -> Self {
        let base_port = reserve_row(30);
        let mut dev = cli::waxwing(&["dev", "--base-port", &base_port.to_string()]);
        dev.args(flags).current_dir(folder);
        let mut child = Command::from(dev)
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(Stdio::piped())
            .kill_on_drop(true)
            .spawn()
            .expect("the program starts");
        let keys = child.stdin.take().unwrap();
        let stdout = BufReader::new(child.stdout.take().unwrap()).lines();
        let stderr = BufReader::new(child.stderr.take().unwrap()).lines();
        Self { child, keys, stdout, stderr, base_port }
    }

    async fn keys(&mut self, line: &str) {
        self.keys.write_all(format!("{line}\n").as_bytes()).await.expect("dev reads keys");
    }

    /// Reads standard error until a line contains this text. Returns the line.
    async fn expect_line(&mut self, expected: &str) -> String {
        let mut output = String::new();
        loop {
            let what = format!("dev prints {expected:?} after\n{output}");
            let line = within(&what, self.stderr.next_line()).await.unwrap();
            let line = line.unwrap_or_else(|| panic!("dev ended; it printed\n{output}"));
            if line.contains(expected) {
                return line;
            }
            output.push_str(&line);
            output.push('\n');
        }
    }

    /// Returns the rows of the next table.
    async fn rows(&mut self) -> Vec<Vec<String>> {
        let mut rows = Vec::new();
        loop {
            let line =
                within("a line of the table arrives", self.stdout.next_line()).await.unwrap();
            let Some(line) = line else {
                let mut output = String::new();
                while let Some(line) = within("dev ends", self.stderr.next_line()).await.unwrap() {
                    output.push_str(&line);
                    output.push('\n');
                }
                panic!("dev ended before its table; it printed\n{output}");
            };
            let cells: Vec<String> = line.split_whitespace().map(str::to_owned).collect();
            match cells.first().map(String::as_str) {
                Some("try:") => return rows,
                Some(first) if first.parse::<u8>().is_ok() => rows.push(cells),
                _ => {}
            }
        }
    }

    /// Returns the rest of the next line of standard output that begins with this text.
    async fn printed(&mut self, start: &str) -> String {
        loop {
            let line = within(start, self.stdout.next_line()).await.unwrap().expect("dev runs");
            if let Some(rest) = line.strip_prefix(start) {
                return rest.trim().to_owned();
            }
        }
    }

    /// The address with this distance from the first port.
    fn at(&self, offset: u16) -> SocketAddr {
        SocketAddr::from(([127, 0, 0, 1], self.base_port + offset))
    }

    async fn quit(mut self) {
        self.keys("q").await;
        assert!(self.wait().await.success());
    }

    async fn wait(mut self) -> ExitStatus {
        within("dev ends", self.child.wait()).await.unwrap()
    }
}

fn pid_of(row: &[String]) -> Pid {
    Pid::from_raw(row[2].parse().expect("the cell has a PID"))
}

async fn wait_for_exit(pid: Pid) {
    until(&format!("process {pid} is gone"), async || signal::kill(pid, None).is_err()).await;
}

#[tokio::test]
async fn dev_keys_control_nodes_and_links() {
    let mut dev = Dev::start();
    let rows = dev.rows().await;
    assert_eq!(rows.len(), 3);
    for (i, (row, name)) in rows.iter().zip(["a", "b", "c"]).enumerate() {
        let port = dev.base_port + 10 * u16::try_from(i).unwrap();
        let at = |port: u16| SocketAddr::from(([127, 0, 0, 1], port)).to_string();
        assert_eq!(row[1], name);
        assert_eq!(
            row[3..],
            [at(port), at(port + 1), at(port + 2), at(port + 3), at(port + 4), "ready".to_owned()]
        );
    }

    dev.keys("k2").await;
    dev.expect_line("node b killed").await;
    wait_for_exit(pid_of(&rows[1])).await;
    dev.keys("s1").await;
    dev.expect_line("node a stopped").await;
    dev.keys("s1").await;
    dev.expect_line("node a continues").await;
    dev.keys("c1-3").await;
    dev.expect_line("the link between a and c is cut").await;
    dev.keys("").await;
    let broken = dev.rows().await;
    let [_, _, _, grpc, peer, http, redis, web, _] = &rows[1][..] else { panic!("{rows:?}") };
    assert_eq!(broken[1][2..], ["-", grpc, peer, http, redis, web, "killed"]);
    assert!(broken[0].join(" ").ends_with("cut from c"), "{broken:?}");
    dev.keys("c1-3").await;
    dev.expect_line("the link between a and c is healed").await;
    dev.keys("r2").await;
    dev.expect_line("node b is ready").await;
    dev.keys("k9").await;
    dev.expect_line("nodes have the numbers 1 to 3").await;
    dev.keys("").await;
    let last = dev.rows().await;
    dev.keys("q").await;
    assert!(dev.wait().await.success());
    for row in &last {
        wait_for_exit(pid_of(row)).await;
    }
}

/// Sends a request with a key or token, and any other headers.
async fn call(address: SocketAddr, line: &str, credential: &str, headers: &str) -> (u16, String) {
    let body = if line.starts_with("POST") { "hello" } else { "" };
    exchange(address, line, &format!("Authorization: Bearer {credential}\r\n{headers}"), body).await
}

/// A token of `/demo/token`.
async fn demo_token(dev: &Dev, query: &str) -> String {
    let (status, response) = exchange(dev.at(4), &format!("GET /demo/token?{query}"), "", "").await;
    assert_eq!(status, 200, "{response}");
    response.rsplit("\r\n").next().unwrap().to_owned()
}

/// Requests the presences of a topic as a web page does. Returns the status code.
async fn request(port: u16, token: &str) -> u16 {
    let address = SocketAddr::from(([127, 0, 0, 1], port));
    let headers = format!("Authorization: Bearer {token}\r\n");
    exchange(address, "GET /v1/topics/lobby/presence", &headers, "").await.0
}

#[tokio::test]
async fn pages_need_the_printed_token() {
    let mut dev = Dev::start();
    let token = dev.printed("  token ").await;
    let port = dev.base_port + 4;
    assert_eq!(request(port, &token).await, 200);
    assert_eq!(request(port, "a.b.c").await, 401);
    dev.keys("q").await;
    dev.wait().await;
}

#[tokio::test]
async fn dev_ends_its_nodes_when_it_ends() {
    let mut dev = Dev::start();
    let rows = dev.rows().await;
    dev.keys("s2").await;
    dev.expect_line("node b stopped").await;
    dev.child.start_kill().unwrap();
    dev.wait().await;
    for row in &rows {
        wait_for_exit(pid_of(row)).await;
    }

    let mut dev = Dev::start();
    let rows = dev.rows().await;
    let pid = Pid::from_raw(i32::try_from(dev.child.id().unwrap()).unwrap());
    signal::kill(pid, Signal::SIGTERM).unwrap();
    assert!(dev.wait().await.success());
    for row in &rows {
        wait_for_exit(pid_of(row)).await;
    }
}

#[tokio::test]
async fn dev_with_used_port_starts_no_node() {
    let port = reserve_row(10);
    let _used = TcpListener::bind(("127.0.0.1", port)).unwrap();
    let output = cli::run_async(&["dev", "--nodes", "1", "--base-port", &port.to_string()]).await;
    output.expect_error(1, &format!("127.0.0.1:{port} (gRPC of node a)"));
    assert_eq!(output.stdout, "");
}
