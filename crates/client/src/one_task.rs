//! Runs all futures of an HTTP/2 connection in one task.
//!
//! hyper starts one task for the socket, and one for the body of each request. A publish would pass
//! both, and Tokio then wakes a second thread for it. One task also writes sooner, so
//! the source of a request must collect concurrent messages itself, as the publish queue does.

use std::future::poll_fn;
use std::sync::Arc;
use std::sync::atomic::{AtomicU8, Ordering};
use std::task::{Context, Poll, Wake, Waker};

use futures_util::StreamExt as _;
use futures_util::future::BoxFuture;
use futures_util::stream::FuturesUnordered;
use futures_util::task::AtomicWaker;
use parking_lot::Mutex;

/// The task yields after this many polls in which its futures have woken each other.
const POLLS_MAX: usize = 8;
const WAITING: u8 = 0;
const POLLING: u8 = 1;
const WOKEN: u8 = 2;

/// An executor for hyper. Its task ends with its last future.
#[derive(Clone, Default)]
pub(crate) struct OneTask(Arc<Shared>);

#[derive(Default)]
struct Shared {
    /// The futures that the task has not taken yet. `None`: no task runs.
    added: Mutex<Option<Vec<BoxFuture<'static, ()>>>>,
    state: AtomicU8,
    task: AtomicWaker,
}

impl Wake for Shared {
    fn wake(self: Arc<Self>) {
        self.wake_by_ref();
    }

    /// A task that wakes itself would move to another thread too, so it polls again instead.
    fn wake_by_ref(self: &Arc<Self>) {
        if self.state.swap(WOKEN, Ordering::AcqRel) == WAITING {
            self.task.wake();
        }
    }
}

impl hyper::rt::Executor<BoxFuture<'static, ()>> for OneTask {
    fn execute(&self, future: BoxFuture<'static, ()>) {
        let mut added = self.0.added.lock();
        let is_running = added.is_some();
        added.get_or_insert_default().push(future);
        drop(added);
        if is_running { self.0.wake_by_ref() } else { crate::spawn(run(Arc::clone(&self.0))) }
    }
}

async fn run(shared: Arc<Shared>) {
    let (waker, mut futures) = (Waker::from(Arc::clone(&shared)), FuturesUnordered::new());
    poll_fn(|cx| {
        shared.task.register(cx.waker());
        for _ in 0..POLLS_MAX {
            shared.state.swap(POLLING, Ordering::AcqRel);
            let mut added = shared.added.lock();
            futures.extend(added.iter_mut().flat_map(|it| it.drain(..)));
            if futures.is_empty() {
                *added = None;
                return Poll::Ready(());
            }
            drop(added);
            let has_ended = futures.poll_next_unpin(&mut Context::from_waker(&waker)).is_ready();
            let (state, order) = (&shared.state, Ordering::AcqRel);
            if !has_ended
                && state.compare_exchange(POLLING, WAITING, order, Ordering::Acquire).is_ok()
            {
                return Poll::Pending;
            }
        }
        cx.waker().wake_by_ref();
        Poll::Pending
    })
    .await;
}

#[cfg(test)]
mod tests {
    use hyper::rt::Executor as _;
    use tokio::sync::mpsc;

    use super::*;

    #[tokio::test]
    async fn futures_share_one_task_after_each_restart() {
        let executor = OneTask::default();
        for _ in 0..2 {
            let (numbers, mut received) = mpsc::channel(1);
            let (tasks, mut ended) = mpsc::channel(2);
            let of_sender = tasks.clone();
            executor.execute(Box::pin(async move {
                for number in 0..100 * POLLS_MAX {
                    numbers.send(number).await.unwrap();
                }
                of_sender.send(tokio::task::id()).await.unwrap();
            }));
            executor.execute(Box::pin(async move {
                while received.recv().await.is_some() {}
                tasks.send(tokio::task::id()).await.unwrap();
            }));
            assert_eq!(ended.recv().await.unwrap(), ended.recv().await.unwrap());
            assert!(executor.0.added.lock().is_none());
        }
    }
}
