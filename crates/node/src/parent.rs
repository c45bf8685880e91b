//! Ends a node together with the process that started it. `waxwing dev` holds the other end of the
//! node's standard input. The pipe closes when `dev` ends, even after `kill -9`.

use std::fs::File;
use std::io;
use std::os::fd::AsFd;
use std::os::unix::fs::FileTypeExt;
use std::time::Duration;

use tokio::io::{AsyncRead, AsyncReadExt};
use tokio::net::UnixStream;
use tokio::net::unix::pipe::Receiver;

pub(super) const ENDED: &str = "the process that started this node has ended";
/// How long the node waits for handlers at its end. `waxwing dev` kills it after 3 seconds.
pub(super) const LEAVE_TIME: Duration = Duration::from_secs(2);

pub(super) type Pipe = Box<dyn AsyncRead + Send + Unpin>;

/// Returns standard input if it is a pipe, or a socket as in child processes of Node.js. The runtime
/// polls it, because a blocking read would keep the process from ending.
pub(super) fn pipe() -> io::Result<Pipe> {
    let input = io::stdin().as_fd().try_clone_to_owned()?;
    if !File::from(input.try_clone()?).metadata()?.file_type().is_socket() {
        return Ok(Box::new(Receiver::from_owned_fd(input)?));
    }
    let socket = std::os::unix::net::UnixStream::from(input);
    socket.set_nonblocking(true)?;
    Ok(Box::new(UnixStream::from_std(socket)?))
}

/// Waits until the other end is closed.
pub(super) async fn ended(mut pipe: Pipe) {
    let mut ignored = [0; 64];
    while !matches!(pipe.read(&mut ignored).await, Ok(0) | Err(_)) {}
}
