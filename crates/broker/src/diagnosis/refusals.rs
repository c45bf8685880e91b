//! Counts and records the requests that the broker refuses. Each refusal is recorded in one place:
//! where the broker returns it to the front.

use crate::{
    Attachment, AuthContext, BrokerError, BrokerInner, ConnectRequest, Refusal, RequestKind,
    Requester,
};

impl Attachment {
    /// Records a refusal that the front itself has decided. The broker records its own.
    pub fn note_refusal(&self, refusal: &Refusal<'_>) {
        self.shared.authenticator.incidents().refuse(&self.requester(), refusal);
    }

    pub(crate) fn requester(&self) -> Requester<'_> {
        let (session, info) = (Some(self.session()), &*self.info);
        Requester { auth: &info.auth, session, front: info.front(), address: &info.address }
    }

    /// Counts and records a refused request of this client. `topic` is a name or a pattern. It can
    /// be empty.
    #[cold]
    pub(crate) fn refuse(&self, request: RequestKind, topic: &[u8], error: &BrokerError) {
        error.count();
        self.note_refusal(&Refusal::of(request, &String::from_utf8_lossy(topic), error));
    }
}

impl BrokerInner {
    /// Counts and records a refused request of a client without a session.
    #[cold]
    pub(crate) fn refuse(
        &self,
        auth: &AuthContext,
        request: RequestKind,
        topic: &str,
        error: &BrokerError,
    ) {
        error.count();
        let requester = Requester { auth, session: None, front: auth.front, address: "" };
        let refusal = Refusal::of(request, topic, error);
        self.authenticator.incidents().refuse(&requester, &refusal);
    }

    /// Counts and records a client that can't open a session.
    pub(crate) fn refuse_connect(&self, request: &ConnectRequest, error: &BrokerError) {
        error.count();
        let ConnectRequest { auth, address, .. } = request;
        let requester = Requester { auth, session: None, front: request.front, address };
        let refusal = Refusal::of(RequestKind::Connect, "", error);
        self.authenticator.incidents().refuse(&requester, &refusal);
    }
}
