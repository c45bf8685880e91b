//! Tests with a handler that answers when the test decides.

use futures_util::FutureExt as _;
use futures_util::future::BoxFuture;
use tokio::sync::mpsc;
use tokio::time::sleep;
use waxwing_config::limits::Limits;
use waxwing_rights::development::HANDLER_SECRET;
use waxwing_rights::handler::RawHandler;
use waxwing_runtime::supervise::Shutdown;

use super::*;

/// Calls and answers are words. A follow-up receives the answer and the reply.
#[derive(Debug)]
pub(crate) struct Words;

impl Protocol for Words {
    type Key = u8;
    type Answer = String;
    type FollowUp = oneshot::Sender<(GuardedAnswer<Self>, Reply<Self>)>;
    type Error = CallError;

    const ANSWER_WITHIN: Duration = Duration::from_secs(7);

    fn parse(body: &Bytes, calls: &[Call], _: bool) -> Result<Vec<String>, String> {
        let answers = words(body);
        if answers.len() == calls.len() {
            Ok(answers)
        } else {
            Err("has another length".to_owned())
        }
    }

    fn follow_up(work: Self::FollowUp, answered: GuardedAnswer<Self>, reply: Reply<Self>) {
        work.send((answered, reply)).unwrap();
    }
}

/// The words of `a` or `[a,b]`.
fn words(body: &[u8]) -> Vec<String> {
    let text = str::from_utf8(body).unwrap();
    text.trim_matches(['[', ']']).split(',').map(str::to_owned).collect()
}

fn call(word: &str) -> Call {
    Call {
        id: word.into(),
        kind: "word",
        body: word.into(),
        needs_body: true,
        goes_alone: false,
        may_repeat: true,
    }
}

#[derive(Debug)]
struct ManualTransport(mpsc::Sender<Sent>);

/// A request that waits for its answer. If it is dropped, the connection ends.
#[derive(Debug)]
struct Sent {
    request: Request,
    answer: oneshot::Sender<Result<Bytes, RequestError>>,
}

impl Transport for ManualTransport {
    fn send(&self, request: Request) -> BoxFuture<'static, Result<Bytes, RequestError>> {
        let within = request.timeout;
        let (answer, answered) = oneshot::channel();
        self.0.try_send(Sent { request, answer }).unwrap();
        Box::pin(async move {
            match timeout(within, answered).await {
                Ok(answer) => answer.unwrap_or(Err(RequestError::Broken("dropped".to_owned()))),
                Err(_) => Err(RequestError::TimedOut(within)),
            }
        })
    }
}

impl Sent {
    fn calls(&self) -> Vec<String> {
        words(&self.request.body)
    }

    fn succeed(self, answer: &'static str) {
        self.answer.send(Ok(Bytes::from_static(answer.as_bytes()))).unwrap();
    }

    fn fail(self, why: RequestError) {
        self.answer.send(Err(why)).unwrap();
    }
}

struct Setup {
    backend: Arc<Backend<Words>>,
    requests: mpsc::Receiver<Sent>,
    shutdown: Shutdown,
}

fn start(change: impl FnOnce(&mut Limits)) -> Setup {
    let mut limits = Limits::default();
    change(&mut limits);
    let (sent, requests) = mpsc::channel(100);
    let shutdown = Shutdown::new();
    let deps = BackendDeps {
        transport: Arc::new(ManualTransport(sent)),
        limits: LimitsHandle::new(limits),
        supervisor: Supervisor::new(shutdown.clone()),
        clock: Clock::new(),
    };
    let backend = Arc::new(Backend::new(deps, &Namespace::default(), "http://localhost/"));
    Setup { backend, requests, shutdown }
}

fn handler(calls: u32, timeout: &str) -> Arc<Handler> {
    let raw = RawHandler {
        url: Some("http://localhost/".to_owned()),
        secret: Some(HANDLER_SECRET.to_owned()),
        calls: Some(calls),
        timeout: Some(timeout.to_owned()),
        ..RawHandler::default()
    };
    Arc::new(Handler::new(&raw).unwrap())
}

impl Setup {
    fn call(
        &self,
        key: u8,
        word: &str,
    ) -> impl Future<Output = Result<GuardedAnswer<Words>, CallError>> + use<> {
        self.call_with(&handler(1, "5s"), key, word)
    }

    fn call_with(
        &self,
        handler: &Arc<Handler>,
        key: u8,
        word: &str,
    ) -> impl Future<Output = Result<GuardedAnswer<Words>, CallError>> + use<> {
        self.backend.call(handler, key, call(word), None)
    }

    /// The error of a call that is refused at once.
    fn refused(&self, key: u8) -> CallError {
        let result = self.call(key, "refused").now_or_never();
        result.expect("the call does not wait").unwrap_err()
    }

    async fn next(&mut self) -> Sent {
        let next = timeout(Duration::from_secs(60), self.requests.recv()).await;
        next.expect("a request is sent").unwrap()
    }

    /// Checks that no further request is sent now.
    async fn expect_no_request(&mut self) {
        // The clock moves only when all tasks wait.
        sleep(Duration::from_millis(1)).await;
        assert!(self.requests.try_recv().is_err());
    }
}

#[tokio::test(start_paused = true)]
async fn next_call_of_key_waits_for_last_answer() {
    let mut setup = start(|_| ());
    let (first, second, other) = (setup.call(1, "a"), setup.call(1, "b"), setup.call(2, "c"));
    let sent = [setup.next().await, setup.next().await];
    assert_eq!(sent.each_ref().map(Sent::calls), [["a"], ["c"]]);
    setup.expect_no_request().await;
    sent.into_iter().for_each(|sent| sent.succeed("x"));
    setup.expect_no_request().await;
    let answered = first.await.unwrap();
    assert_eq!(answered.answer, "x");
    setup.expect_no_request().await;
    drop(answered);
    setup.next().await.succeed("");
    drop((second.await.unwrap(), other.await.unwrap()));
    assert!(setup.backend.is_idle());
}

#[tokio::test(start_paused = true)]
async fn follow_up_without_caller_delays_its_key() {
    let mut setup = start(|_| ());
    let (work, started) = oneshot::channel();
    let first = setup.backend.call(&handler(1, "5s"), 1, call("a"), Some(work));
    let _second = setup.call(1, "b");
    let sent = setup.next().await;
    drop(first);
    sent.succeed("x");
    let (answered, _reply) = started.await.unwrap();
    assert_eq!(answered.answer, "x");
    setup.expect_no_request().await;
    drop(answered);
    assert_eq!(setup.next().await.request.body, "b");
}

#[tokio::test(start_paused = true)]
async fn number_of_requests_is_limited() {
    let mut setup = start(|limits| limits.handler_requests = 2);
    let pending = [(1, "a"), (2, "b"), (3, "c")].map(|(key, word)| setup.call(key, word));
    let (first, second) = (setup.next().await, setup.next().await);
    assert_eq!((first.calls(), second.calls()), (vec!["a".to_owned()], vec!["b".to_owned()]));
    setup.expect_no_request().await;
    second.succeed("");
    let third = setup.next().await;
    assert_eq!(third.calls(), ["c"]);
    first.succeed("");
    third.succeed("");
    for pending in pending {
        pending.await.unwrap();
    }
}

#[tokio::test(start_paused = true)]
async fn call_that_waits_too_long_is_not_sent() {
    let mut setup = start(|limits| limits.handler_requests = 1);
    let pending = [setup.call(1, "a"), setup.call(2, "b")];
    let hanging = setup.next().await;
    let clock = Clock::new();
    let [first, second] = pending.map(|pending| async move {
        let failure = pending.await.unwrap_err();
        (failure, clock.now().as_millis() / 1_000)
    });
    let results = tokio::join!(first, second);
    assert_eq!(results, ((CallError::NoAnswer, 5), (CallError::Busy, 2)));
    setup.expect_no_request().await;
    assert_eq!(hanging.calls(), ["a"]);
    assert!(setup.backend.is_idle());
}

#[tokio::test(start_paused = true)]
async fn call_of_absent_caller_is_not_sent() {
    let mut setup = start(|limits| limits.handler_requests = 1);
    let (first, lost, last) = (setup.call(1, "a"), setup.call(2, "b"), setup.call(3, "c"));
    drop(lost);
    setup.next().await.succeed("");
    let sent = setup.next().await;
    assert_eq!(sent.calls(), ["c"]);
    sent.succeed("");
    drop((first.await.unwrap(), last.await.unwrap()));
    assert!(setup.backend.is_idle());
}

#[tokio::test(start_paused = true)]
async fn handler_that_is_down_receives_only_probes() {
    let mut setup = start(|_| ());
    while !setup.backend.report().is_down {
        let pending = setup.call(1, "a");
        setup.next().await.fail(RequestError::Unreachable("refused".to_owned()));
        assert_eq!(pending.await.unwrap_err(), CallError::Down);
    }
    let refused = RequestError::Unreachable("refused".to_owned());
    assert_eq!(setup.backend.report().failing(), Some(&refused));
    for key in 1..50 {
        assert_eq!(setup.refused(key), CallError::Down);
    }
    setup.expect_no_request().await;

    sleep(Duration::from_millis(500)).await;
    let probe = setup.call(1, "b");
    assert_eq!(setup.refused(2), CallError::Down);
    setup.next().await.succeed("");
    probe.await.unwrap();
    let report = setup.backend.report();
    assert_eq!((report.is_down, report.failing()), (false, None));
    let pending = setup.call(2, "c");
    setup.next().await.succeed("");
    pending.await.unwrap();
}

#[tokio::test(start_paused = true)]
async fn probe_without_answer_delays_no_other_caller() {
    let mut setup = start(|limits| limits.handler_requests = 1);
    while !setup.backend.report().is_down {
        let pending = setup.call(1, "a");
        let hanging = setup.next().await;
        assert_eq!(pending.await.unwrap_err(), CallError::NoAnswer);
        drop(hanging);
    }
    sleep(Duration::from_millis(500)).await;
    let probe = setup.call(1, "b");
    let hanging = setup.next().await;
    sleep(Duration::from_millis(500)).await;
    assert_eq!(setup.refused(2), CallError::Down);
    assert_eq!(probe.await.unwrap_err(), CallError::NoAnswer);
    drop(hanging);
}

#[tokio::test(start_paused = true)]
async fn request_has_calls_of_one_rule_only() {
    let mut setup = start(|limits| limits.handler_requests = 1);
    let (rule, other) = (handler(3, "5s"), handler(3, "4s"));
    let calls = [
        (&rule, "a"),
        (&rule, "b"),
        (&rule, "c"),
        (&rule, "d"),
        (&rule, "e"),
        (&other, "f"),
        (&rule, "g"),
    ];
    let pending: Vec<_> = (1..)
        .zip(calls)
        .map(|(key, (handler, word))| setup.call_with(handler, key, word))
        .collect();
    let requests: [(&str, &str); 5] =
        [("[a]", "A"), ("[b,c,d]", "B,C,D"), ("[e]", "E"), ("[f]", "F"), ("[g]", "G")];
    for (body, answer) in requests {
        let sent = setup.next().await;
        assert_eq!(sent.request.body, body);
        assert!(sent.request.id.starts_with("list_"));
        sent.succeed(answer);
    }
    let mut results = Vec::new();
    for pending in pending {
        results.push(pending.await.unwrap().answer);
    }
    assert_eq!(results, ["A", "B", "C", "D", "E", "F", "G"]);
}

#[tokio::test(start_paused = true)]
async fn invalid_answers_do_not_mark_handler_down() {
    let mut setup = start(|limits| limits.handler_requests = 1);
    for number in 0..10 {
        let pending = setup.call(1, "a");
        let sent = setup.next().await;
        if number % 2 == 0 {
            sent.succeed("a,b");
        } else {
            sent.fail(RequestError::Status(403));
        }
        assert_eq!(pending.await.unwrap_err(), CallError::NoAnswer);
    }
    let report = setup.backend.report();
    assert_eq!((report.is_down, report.failed, report.answered), (false, 10, 0));
    assert_eq!(report.failing(), Some(&RequestError::Status(403)));
}

#[tokio::test(start_paused = true)]
async fn requested_pause_delays_no_new_call() {
    let mut setup = start(|_| ());
    let (refused, pause) = (setup.call(1, "a"), Duration::from_secs(60));
    setup.next().await.fail(RequestError::RetryAfter { status: 429, pause });
    assert_eq!(refused.await.unwrap_err(), CallError::NoAnswer);
    assert_eq!(setup.backend.retry_at(), setup.backend.deps.clock.now() + pause);
    let next = setup.call(2, "b");
    setup.next().await.succeed("yes");
    assert_eq!(next.await.unwrap().answer, "yes");
    assert_eq!(setup.backend.retry_at(), Time::ZERO);
}

#[tokio::test(start_paused = true)]
async fn full_queue_refuses_calls_at_once() {
    let mut setup = start(|limits| limits.handler_calls = 2);
    let pending = [1, 2].map(|key| setup.call(key, "a"));
    assert_eq!(setup.refused(3), CallError::Busy);
    assert_eq!(setup.backend.report().waiting, 2);
    for pending in pending {
        setup.next().await.succeed("");
        pending.await.unwrap();
    }
    let pending = setup.call(3, "b");
    setup.next().await.succeed("");
    pending.await.unwrap();
    let small = start(|limits| limits.handler_bytes = 6);
    assert_eq!(small.refused(1), CallError::Busy);
}

#[tokio::test(start_paused = true)]
async fn stopping_node_does_not_wait_for_handler() {
    let mut setup = start(|_| ());
    let pending = setup.call(1, "a");
    let hanging = setup.next().await;
    setup.shutdown.cancel();
    let all_ended = setup.backend.deps.supervisor.all_ended();
    timeout(Duration::from_secs(1), all_ended).await.expect("the tasks end");
    assert_eq!(pending.await.unwrap_err(), CallError::NoAnswer);
    drop(hanging);
}
