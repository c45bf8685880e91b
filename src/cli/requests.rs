//! `waxwing request` and `waxwing serve`: sends a request, and answers requests with a program.

use std::ffi::OsString;
use std::io::{self, IsTerminal as _, Write as _};
use std::process::Stdio;
use std::sync::Arc;

use anyhow::{Context as _, bail, ensure};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use serde_json::json;
use tokio::io::{AsyncRead, AsyncReadExt as _, AsyncWriteExt as _};
use tokio::process::Command;
use waxwing_client::{Call, Event, Request, RequestError, Serve};

use super::attach::{attach, close, pair, refused};
use super::output::{escape, escape_line, json, line, print_notice};
use super::publish::PAYLOAD_MAX;
use super::subscribe::{check_key, gap_sentence};
use super::{Globals, signals};

#[derive(Debug, clap::Args)]
#[command(
    after_help = "Waits for --timeout. Fails at once if no group serves the topic.\n\nExamples:\n  waxwing request shout hello\n  \
                  waxwing request resize - --timeout 30s < large.png > small.png"
)]
pub struct RequestArgs {
    /// Topic of the service.
    topic: String,
    /// Payload of the request. `-` reads it from stdin.
    text: Option<String>,
    /// Event name, which the service receives with the request.
    #[arg(long, value_name = "NAME", default_value = "", hide_default_value = true)]
    event: String,
    /// Header of the request. May be repeated.
    #[arg(long = "header", value_name = "NAME=VALUE", value_parser = pair)]
    headers: Vec<(String, String)>,
}

#[derive(Debug, clap::Args)]
#[command(
    after_help = "The program reads the payload from stdin, and writes the reply to stdout. The request fails unless it exits with 0. \
                  Ctrl-C waits up to 20s for the received requests.\n\nExamples:\n  waxwing serve shout -- tr a-z A-Z\n  waxwing serve report --concurrency 1 -- ./report.sh"
)]
pub struct ServeArgs {
    /// Topic to serve.
    topic: String,
    /// Group whose members share the requests.
    #[arg(long, value_name = "NAME", default_value = "default")]
    group: String,
    /// Run at most N programs at once.
    #[arg(long, value_name = "N", default_value_t = 8, value_parser = clap::value_parser!(u16).range(1..))]
    concurrency: u16,
    /// Program to run for each request, and its arguments.
    #[arg(last = true, required = true, value_name = "PROGRAM")]
    program: Vec<OsString>,
}

pub(super) async fn request(args: RequestArgs, globals: &Globals) -> anyhow::Result<()> {
    let payload = match args.text.unwrap_or_default() {
        text if text == "-" => read_payload(tokio::io::stdin()).await.context("read stdin")?,
        text => text.into_bytes(),
    };
    let (client, _events) = attach(globals, "request").await?;
    let headers: Vec<_> = args.headers.iter().map(|(name, value)| (&**name, &**value)).collect();
    let call = Call::new(&args.topic, &payload).event(&args.event).headers(&headers);
    let reply = client.request(call.timeout(globals.timeout)).await;
    close(&client).await;
    let reply = reply.map_err(|err| match err {
        RequestError::Client(err) => refused(err),
        other => anyhow::Error::msg(escape_line(&other.to_string())),
    })?;
    if globals.wants_json() {
        return json(&match std::str::from_utf8(&reply) {
            Ok(text) => json!({"payload": text}),
            Err(_) => json!({"payload_base64": STANDARD.encode(&reply)}),
        });
    }
    let mut out = io::stdout();
    if out.is_terminal() {
        return Ok(line(&escape(String::from_utf8_lossy(&reply).trim_end_matches('\n')))?);
    }
    out.write_all(&reply)?;
    Ok(out.flush()?)
}

pub(super) async fn serve(args: ServeArgs, globals: &Globals) -> anyhow::Result<()> {
    let (client, mut events) = attach(globals, "serve").await?;
    let program = Arc::<[OsString]>::from(args.program);
    let handler = move |request| run_program(Arc::clone(&program), request);
    let serving = async {
        let options = Serve::new(&args.topic).group(&args.group).concurrency(args.concurrency);
        let service = client.serve(options, handler).await.map_err(refused)?;
        print_notice(globals, &format!("serving {} in the group {}", args.topic, args.group));
        loop {
            let event = tokio::select! {
                biased;
                Some(event) = events.next() => event,
                () = service.ended() => bail!("the node has refused the service; check the rights of its access key"),
            };
            check_key(&event, &client)?;
            let text = match event {
                Event::Gap(gap) => gap_sentence(&gap),
                Event::Refused { error, .. } => error.to_string(),
                _ => continue,
            };
            let _ = writeln!(anstream::stderr().lock(), "{}", escape_line(&text));
        }
    };
    let done = tokio::select! {
        done = serving => done,
        signal = signals::received() => signal.result(),
    };
    if !client.close().await {
        print_notice(
            globals,
            "some requests may have no reply: a program or the node took too long",
        );
    }
    done
}

async fn run_program(program: Arc<[OsString]>, request: Request) -> anyhow::Result<Vec<u8>> {
    let name = program[0].to_string_lossy();
    let mut command = Command::new(&program[0]);
    command.args(&program[1..]).stdin(Stdio::piped()).stdout(Stdio::piped()).kill_on_drop(true);
    // Ctrl-C does not reach another process group, so the program can finish.
    let mut child =
        command.process_group(0).spawn().map_err(|err| anyhow::anyhow!("start {name}: {err}"))?;
    let (mut stdin, stdout) = child.stdin.take().zip(child.stdout.take()).context("open pipes")?;
    let write = async move {
        // A program need not read its input.
        let _ = stdin.write_all(&request.payload).await;
        Ok(())
    };
    let ((), reply) = tokio::try_join!(write, read_payload(stdout))?;
    let status = child.wait().await?;
    ensure!(status.success(), "{name} ended with {status}");
    Ok(reply)
}

async fn read_payload(source: impl AsyncRead + Unpin) -> anyhow::Result<Vec<u8>> {
    let mut payload = Vec::new();
    let len = source.take(PAYLOAD_MAX + 1).read_to_end(&mut payload).await?;
    ensure!(
        len as u64 <= PAYLOAD_MAX,
        "the payload is larger than {PAYLOAD_MAX} bytes; send a reference"
    );
    Ok(payload)
}
