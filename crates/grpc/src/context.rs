//! Who calls a gRPC method, and the rights that the method needs.

use http::HeaderMap;
use tonic::{Request, Status};
use waxwing_base::types::Namespace;
use waxwing_broker::{AuthContext, Authenticator};
use waxwing_front::headers::same_namespace;

use super::convert;

/// The caller of a request, and the namespace that the request is about. Operators may name any
/// namespace.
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
        let requested = convert::namespace(headers)?;
        let auth = convert::authenticate_any_namespace(authenticator, headers, requested.clone())?;
        Ok(Self { auth, named: requested })
    }

    /// Returns the context if the caller may observe nodes.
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

    pub fn namespace(&self) -> &Namespace {
        self.named.as_ref().unwrap_or_else(|| self.auth.namespace())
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
