//! The namespaces that an operator may see. Every read of an operator takes this value, on all
//! ports.
//!
//! Invariant: only a key with `admin` sees the clients, topics, keys and problems of a namespace
//! that is not its own. The state of the nodes belongs to no namespace.

use waxwing_base::types::Namespace;

use crate::{AuthContext, BrokerError, ClientName};

/// The namespaces that an operator may see.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum View {
    All,
    Namespace(Namespace),
}

impl View {
    pub fn includes(&self, namespace: &Namespace) -> bool {
        self.namespace().is_none_or(|own| namespace.is_of(own))
    }

    /// Like `includes`, for a text. Only the view of all includes templates such as `tenant-*`.
    pub fn includes_name(&self, name: &str) -> bool {
        self.namespace().is_none_or(|own| own.as_str() == name)
    }

    /// Whether the view includes this client. Only the view of all includes clients without a
    /// namespace.
    pub(crate) fn sees(&self, client: &ClientName) -> bool {
        client.namespace.as_ref().map_or(*self == Self::All, |namespace| self.includes(namespace))
    }

    /// The only namespace of the view. `None` if the view includes all.
    pub const fn namespace(&self) -> Option<&Namespace> {
        match self {
            Self::All => None,
            Self::Namespace(own) => Some(own),
        }
    }

    /// Limits the view to a namespace that the operator has named. `None` limits nothing.
    pub fn within(self, named: Option<Namespace>) -> Result<Self, BrokerError> {
        match (self, named) {
            (view, None) => Ok(view),
            (Self::Namespace(own), Some(named)) if own != named => Err(BrokerError::OtherNamespace),
            (_, Some(named)) => Ok(Self::Namespace(named)),
        }
    }
}

impl AuthContext {
    /// What the client may see as an operator. Administrators see all namespaces. If the node
    /// requires no keys, all clients do.
    pub fn view(&self) -> Result<View, BrokerError> {
        self.may_observe()?;
        Ok(match self.may_admin() {
            Ok(()) => View::All,
            Err(_) => View::Namespace(self.namespace().clone()),
        })
    }

    /// Like `view`, for metrics and usage. A key of the namespace `default` monitors and bills all
    /// tenants.
    pub fn view_of_totals(&self) -> Result<View, BrokerError> {
        let view = self.view()?;
        Ok(if *self.namespace() == Namespace::default() { View::All } else { view })
    }
}

#[cfg(test)]
mod tests {
    use waxwing_base::types::Namespace;

    use super::View;
    use crate::{AuthContext, BrokerError};

    #[test]
    fn view_of_one_namespace_never_widens() {
        let [shop, acme] = ["shop", "acme"].map(|name| Namespace::parse(name).unwrap());
        let own = View::Namespace(shop.clone());
        assert!(own.includes(&shop) && own.includes(&shop.sharded()) && !own.includes(&acme));
        assert_eq!(own.clone().within(None), Ok(own.clone()));
        assert_eq!(own.clone().within(Some(shop.clone())), Ok(own.clone()));
        assert_eq!(own.clone().within(Some(acme)), Err(BrokerError::OtherNamespace));
        assert_eq!(View::All.within(Some(shop.clone())), Ok(own));
        assert_eq!(AuthContext::anonymous(shop).view(), Ok(View::All));
    }
}
