//! Publishes to a topic whose subscribers need several slices. The clock stands still, so each
//! turn of a task costs the same time.

use std::future::poll_fn;
use std::sync::atomic::AtomicUsize;

use futures_util::future::{BoxFuture, OptionFuture, join};
use tokio::sync::mpsc;
use waxwing_pubsub::Messages;

use super::*;

const SUBSCRIBERS: usize = 20_000;

fn message() -> Publish {
    let messages = Messages::single("goal".into());
    let (reach, confirm) = (DeliveryScope::Cluster, Confirm::None);
    Publish { topic: topic(), messages, exclude: None, reach, confirm, history: None }
}

fn publish(router: &RouterHandle) -> BoxFuture<'static, Published> {
    let router = router.clone();
    Box::pin(async move { router.publish(message(), router.0.clock.now()).await.unwrap() })
}

fn spawn(router: &RouterHandle, task: impl Future + Send + 'static) {
    router.0.supervisor.spawn_in(&Namespace::default(), Task::Checkpoint, task.map(drop));
}

async fn crowded_router() -> (RouterHandle, Vec<Arc<Mailbox>>) {
    let router = start_router("a", Vec::new()).await;
    tokio::time::pause();
    let mailboxes =
        Vec::from_iter((0..SUBSCRIBERS).map(|_| router.open_mailbox(SESSION, Copies::One)));
    mailboxes.iter().for_each(|mailbox| assert!(router.0.registry.subscribe(mailbox, &topic())));
    (router, mailboxes)
}

/// Starts a task for each subscriber, which also runs its `own_publish`. Returns the number of all
/// writes, and a channel that closes when each has written its messages.
fn spawn_writers(
    router: &RouterHandle,
    mailboxes: Vec<Arc<Mailbox>>,
    messages: usize,
    own_publish: impl Fn(usize) -> Option<BoxFuture<'static, Published>>,
) -> (Arc<AtomicUsize>, mpsc::Receiver<()>) {
    let (all_writes, (done, ended)) = (Arc::new(AtomicUsize::new(0)), mpsc::channel(1));
    for (number, mailbox) in mailboxes.into_iter().enumerate() {
        let (writes, done) = (all_writes.clone(), done.clone());
        let write = async move {
            let mut received = 0;
            while received < messages {
                let mut take = |_| received += 1;
                poll_fn(|cx| mailbox.poll_entries(cx, usize::MAX, &mut take)).await.unwrap();
                writes.fetch_add(1, Ordering::Relaxed);
            }
            drop(done);
        };
        spawn(router, join(write, OptionFuture::from(own_publish(number))));
    }
    (all_writes, ended)
}

#[tokio::test]
async fn concurrent_publishers_share_the_writes() {
    let (router, mailboxes) = crowded_router().await;
    // Half of the publishers are subscribers too, as pages are.
    let own_publish = |number| (number >= SUBSCRIBERS - 16).then(|| publish(&router));
    let (writes, mut ended) = spawn_writers(&router, mailboxes, 32, own_publish);
    (0..16).for_each(|_| spawn(&router, publish(&router)));
    ended.recv().await;
    let writes = writes.load(Ordering::Relaxed) / SUBSCRIBERS;
    assert!(writes <= 2, "{writes} writes for each subscriber");
}

#[tokio::test]
async fn disconnected_publisher_delivers_to_all_or_none() {
    let (router, mailboxes) = crowded_router().await;
    let reached = || mailboxes.iter().filter(|it| it.report().bytes > 0).count();
    let mut publishes = [publish(&router), publish(&router)];
    while reached() == 0 {
        assert!(publishes.iter_mut().all(|it| it.now_or_never().is_none()));
        tokio::task::yield_now().await;
    }
    drop(publishes);
    assert!(reached() < SUBSCRIBERS, "the other slices were pushed without a pause");
    assert_eq!(publish(&router).await.subscriptions, SUBSCRIBERS as u64);
    mailboxes.iter().for_each(|mailbox| assert_eq!(numbers(mailbox), [1, 2]));
}

#[tokio::test]
async fn pipeline_shares_writes_without_outrunning_them() {
    const MESSAGES: usize = 100;
    let (router, mailboxes) = crowded_router().await;
    let (writes, mut ended) = spawn_writers(&router, mailboxes, MESSAGES, |_| None);
    // The publisher is the last subscriber, and excludes itself.
    let (publisher, own_session) = (router.clone(), SessionId([8; 16]));
    router.0.registry.subscribe(&router.open_mailbox(own_session, Copies::One), &topic());
    spawn(&router, async move {
        for _ in 0..MESSAGES {
            let message = Publish { exclude: Some(own_session), ..message() };
            publisher.enqueue(message, publisher.0.clock.now()).await.unwrap();
        }
    });
    ended.recv().await;
    let writes = writes.load(Ordering::Relaxed) / SUBSCRIBERS;
    assert!((3..=10).contains(&writes), "{writes} writes for each subscriber");
}
