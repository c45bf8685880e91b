//! The caller of an operator's gRPC method, and the namespaces that the caller may see.

use http::HeaderMap;
use tonic::{Request, Status};
use waxwing_base::types::Namespace;
use waxwing_broker::{AuthContext, Authenticator, BrokerError, View};
use waxwing_front::headers::same_namespace;

use super::convert;

/// The caller of a request, and the namespace that its metadata names.
#[derive(Debug, Clone)]
pub struct RequestContext {
    auth: AuthContext,
    named: Option<Namespace>,
}

impl RequestContext {
    pub fn authenticate(
        authenticator: &Authenticator,
        headers: &HeaderMap,
    ) -> Result<Self, Status> {
        let named = convert::namespace(headers)?;
        let auth = convert::authenticate_operator(authenticator, headers, named.clone())?;
        Ok(Self { auth, named })
    }

    /// What the caller may observe, limited to the namespace that the metadata or this field of
    /// the request names.
    pub fn view<T>(request: &Request<T>, field: &str) -> Result<View, Status> {
        let context = Self::of(request)?;
        context.limit(context.auth.view(), field)
    }

    /// Like `view`, for usage.
    pub fn view_of_totals<T>(request: &Request<T>, field: &str) -> Result<View, Status> {
        let context = Self::of(request)?;
        context.limit(context.auth.view_of_totals(), field)
    }

    fn limit(&self, view: Result<View, BrokerError>, field: &str) -> Result<View, Status> {
        let view = view.map_err(|error| convert::status_of(&error))?;
        view.within(self.named(field)?).map_err(|error| convert::status_of(&error))
    }

    /// Returns the context if the caller may observe. Its own namespace is always in its view.
    pub fn require_observe<T>(request: &Request<T>) -> Result<&Self, Status> {
        let context = Self::of(request)?;
        context.auth.may_observe().map_err(|error| convert::status_of(&error))?;
        Ok(context)
    }

    /// Returns the context if the caller may administer nodes.
    pub fn require_admin<T>(request: &Request<T>) -> Result<&Self, Status> {
        let context = Self::of(request)?;
        context.auth.may_admin().map_err(|error| convert::status_of(&error))?;
        Ok(context)
    }

    pub const fn auth(&self) -> &AuthContext {
        &self.auth
    }

    /// The namespace that the metadata names, or else the default of the caller's key.
    pub fn namespace(&self) -> &Namespace {
        self.auth.namespace()
    }

    /// The namespace that the metadata or this field of the request names. Fails if they differ.
    pub fn named(&self, field: &str) -> Result<Option<Namespace>, Status> {
        same_namespace(self.named.clone(), field).map_err(convert::invalid)
    }

    /// Fails if the metadata names another namespace than this namespace or template.
    pub fn check_namespace(&self, name: &str) -> Result<(), Status> {
        if self.named.is_some() { self.named(name).map(drop) } else { Ok(()) }
    }

    pub fn of<T>(request: &Request<T>) -> Result<&Self, Status> {
        request
            .extensions()
            .get()
            .ok_or_else(|| Status::internal("the request was not authenticated"))
    }
}
