//! The interface between the paths of operators and the node. Tests implement it with a fake node.

use futures_util::future::BoxFuture;
use waxwing_broker::{AuthContext, BrokerError, View};
use waxwing_status::{
    Answer, Overview, OverviewStream, Question, StatusHandle, TestResult, TopicName,
};

/// The methods of `StatusHandle` with the same names.
pub(crate) trait OperatorBackend: std::fmt::Debug + Send + Sync + 'static {
    fn watch_overview(&self, view: View) -> OverviewStream;
    fn overview<'a>(&'a self, view: &'a View) -> BoxFuture<'a, Overview>;
    fn why<'a>(
        &'a self,
        question: &'a Question,
        view: &'a View,
    ) -> BoxFuture<'a, Result<Answer, BrokerError>>;
    fn follow(&self, topic: &TopicName, view: &View) -> Result<(), BrokerError>;
    fn send_test<'a>(
        &'a self,
        auth: &'a AuthContext,
        topic: &'a str,
    ) -> BoxFuture<'a, Result<TestResult, BrokerError>>;
    fn disconnect<'a>(&'a self, session: &'a str) -> BoxFuture<'a, Result<(), BrokerError>>;
}

impl OperatorBackend for StatusHandle {
    fn watch_overview(&self, view: View) -> OverviewStream {
        Self::watch_overview(self, view)
    }

    fn overview<'a>(&'a self, view: &'a View) -> BoxFuture<'a, Overview> {
        Box::pin(Self::overview(self, view))
    }

    fn why<'a>(
        &'a self,
        question: &'a Question,
        view: &'a View,
    ) -> BoxFuture<'a, Result<Answer, BrokerError>> {
        Box::pin(Self::why(self, question, view))
    }

    fn follow(&self, topic: &TopicName, view: &View) -> Result<(), BrokerError> {
        Self::follow(self, topic, view)
    }

    fn send_test<'a>(
        &'a self,
        auth: &'a AuthContext,
        topic: &'a str,
    ) -> BoxFuture<'a, Result<TestResult, BrokerError>> {
        Box::pin(Self::send_test(self, auth, topic))
    }

    fn disconnect<'a>(&'a self, session: &'a str) -> BoxFuture<'a, Result<(), BrokerError>> {
        Box::pin(Self::disconnect(self, session))
    }
}
