//! Finds the service of a call. Those for clients come first, because tonic's router and its layers
//! would cost more than a publish.

use std::convert::Infallible;
use std::pin::pin;
use std::sync::Arc;

use futures_util::future::{BoxFuture, lazy};
use futures_util::{FutureExt as _, TryFutureExt as _};
use http::{Request, Response};
use http_body_util::BodyExt as _;
use tonic::Status;
use tonic::body::Body;
use tonic::service::Routes;
use tower_service::Service as _;
use waxwing_runtime::memory::Holding;

use super::calls::Call;
use super::{
    Caller, GrpcDeps, content_type, convert, deadline, gzip, name_limit, presence, pubsub, session,
};

pub(super) type Answer = BoxFuture<'static, Result<Response<Body>, Infallible>>;

/// The services of a connection.
#[derive(Clone)]
pub(super) struct Services {
    pub(super) deps: Arc<GrpcDeps>,
    /// The connection has a reserved descriptor, so it reaches only `generated`.
    pub(super) is_reserved: bool,
    /// The services that tonic generates.
    pub(super) generated: Routes,
}

impl Services {
    pub(super) fn call(&self, caller: &Caller, request: Request<Body>) -> Answer {
        let deps = &self.deps;
        // The first valid request ends the limits for unauthenticated clients. If the node requires
        // keys, the request must have a valid one.
        if !self.is_reserved
            && !caller.is_authenticated()
            && convert::is_authenticated(deps.broker.authenticator(), request.headers())
        {
            caller.mark_authenticated();
        }
        if content_type::is_grpc(request.headers()) {
            return self.call_grpc(caller, request);
        }
        let (this, caller) = (self.clone(), caller.clone());
        Box::pin(async move {
            match content_type::if_body_is_grpc(request).await {
                Some(request) => this.call_grpc(&caller, request).await,
                None => Ok(content_type::refusal()),
            }
        })
    }

    fn call_grpc(&self, caller: &Caller, request: Request<Body>) -> Answer {
        let has_unknown_encoding = gzip::has_unknown_encoding(request.headers());
        let answer = self.route(caller, request);
        if has_unknown_encoding { answer.map_ok(gzip::name_encodings).boxed() } else { answer }
    }

    fn route(&self, caller: &Caller, request: Request<Body>) -> Answer {
        let deps = &self.deps;
        let request = gzip::inflated(request, caller.cut(), &deps.limits);
        let path = request.uri().path().strip_prefix('/').filter(|_| !self.is_reserved);
        let service = match path.and_then(|path| path.split_once('/')) {
            Some((pubsub::NAME, _)) => pubsub::call,
            Some((session::NAME, _)) => session::call,
            Some((presence::NAME, _)) => presence::call,
            _ => return self.call_generated(caller, request),
        };
        service(Call { deps: deps.clone(), caller: caller.clone(), request })
    }

    fn call_generated(&self, caller: &Caller, request: Request<Body>) -> Answer {
        let mut request = held(request, caller);
        request.extensions_mut().insert(caller.clone());
        let (left, limits) = (deadline::time_left(request.headers()), self.deps.limits.clone());
        // The routes are always ready.
        let call = self.generated.clone().call(request);
        Box::pin(async move {
            let Ok(response) = match deadline::within(left, pin!(call)).await {
                Ok(answer) => answer,
                Err(late) => return Ok(late.into_http()),
            };
            Ok(name_limit(response, || super::frame_too_large(limits.get().frame)))
        })
    }
}

/// Answers in the call's own task. The connection's task must not authenticate a call, because it
/// would move to the call's namespace.
pub(super) fn in_own_task(
    answer: impl FnOnce() -> Result<Response<Body>, Status> + Send + 'static,
) -> Answer {
    lazy(|_| Ok(answer().unwrap_or_else(Status::into_http))).boxed()
}

/// Reports the body of a call to the memory budget, because tonic collects all of it. Streams of
/// requests keep only their last message.
fn held(request: Request<Body>, caller: &Caller) -> Request<Body> {
    if request.uri().path().ends_with("/RestoreControl") {
        return request;
    }
    let (connection, mut holding, mut bytes) = (caller.cut().clone(), Holding::default(), 0);
    request.map(|body| {
        Body::new(body.map_frame(move |frame| {
            bytes += frame.data_ref().map_or(0, |data| data.len());
            holding.set(bytes, &connection);
            frame
        }))
    })
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;
    use std::sync::atomic::{AtomicBool, Ordering};

    use tonic::Status;

    use super::in_own_task;

    /// The connection's task creates the answer, and the call's task polls it.
    #[tokio::test]
    async fn answer_runs_only_when_it_is_polled() {
        let has_run = Arc::new(AtomicBool::new(false));
        let of_answer = has_run.clone();
        let answer = in_own_task(move || {
            of_answer.store(true, Ordering::Relaxed);
            Err(Status::unauthenticated("no key"))
        });
        assert!(!has_run.load(Ordering::Relaxed));
        answer.await.unwrap();
        assert!(has_run.load(Ordering::Relaxed));
    }
}
