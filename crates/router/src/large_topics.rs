//! A publish to a topic with very many subscribers runs in a task of its own.
//!
//! Such a publish yields between its slices, and other publishers wait for the topic's turn. The
//! publisher's own task would continue behind all writers that it has woken, so each message would
//! get a write of its own. The new task runs ahead of them, and the writes carry several messages.
//!
//! Invariant: if the publisher disconnects, either all subscribers receive its batch or none.

use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use futures_util::future::BoxFuture;
use tokio::sync::oneshot;
use waxwing_base::types::Time;
use waxwing_runtime::supervise::Task;

use super::{EnqueuedPublish, Publish, PublishError, Router};

/// The backlog below which the publisher continues ahead of the writers. So the publishes of a
/// pipeline share the writes, and still can't outrun them.
const SHARED_BYTES: usize = 16 << 10;

impl Router {
    pub(super) fn enqueue_in_own_task(
        self: &Arc<Self>,
        publish: Publish,
        now: Time,
    ) -> BoxFuture<'static, Result<EnqueuedPublish, PublishError>> {
        let (router, topic) = (self.clone(), publish.topic.clone());
        let (mut result, enqueued) = oneshot::channel();
        self.supervisor.spawn_ahead(&topic.namespace().tenant(), Task::LargePublish, async move {
            let has_begun = AtomicBool::new(false);
            let mut enqueue = pin!(router.enqueue(publish, now, Some(&has_begun)));
            let done = tokio::select! {
                biased;
                done = &mut enqueue => done,
                // A dropped publish would push all its other slices without a pause.
                () = result.closed() => match has_begun.load(Ordering::Relaxed) {
                    true => enqueue.await,
                    false => return,
                },
            };
            let answer = || drop(result.send(done));
            if router.registry.backlog_of_last_subscribers(&topic) < SHARED_BYTES {
                waxwing_scheduler::wake_as_input(answer);
            } else {
                answer();
            }
        });
        let shutdown = self.supervisor.shutdown().clone();
        Box::pin(async move {
            match enqueued.await {
                Ok(done) => done,
                // The runtime drops all tasks, and the caller is next.
                Err(_) if shutdown.is_cancelled() => std::future::pending().await,
                Err(_) => panic!("the task of a publish has panicked"),
            }
        })
    }
}
