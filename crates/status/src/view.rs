//! Limits the report and the metrics of a node to an operator's view.
//!
//! Invariant: what remains names no namespace outside the view. Figures of the node count all
//! namespaces.

use waxwing_broker::View;

use super::{ProblemStatus, StatusReport};

impl StatusReport {
    pub(super) fn within(mut self, view: &View) -> Self {
        self.namespace = view.namespace().map(ToString::to_string).unwrap_or_default();
        self.problems.retain(|problem| problem.is_in(view));
        self.handlers.called.retain(|handler| view.includes_name(&handler.namespace));
        self.load.retain(|load| load.namespace.is_empty() || view.includes_name(&load.namespace));
        self
    }
}

impl ProblemStatus {
    pub(super) fn is_in(&self, view: &View) -> bool {
        self.namespace.is_empty() || view.includes_name(&self.namespace)
    }
}

/// Leaves out the series of other tenants, and those of queues, which add up all tenants.
pub(super) fn metrics_within(metrics: String, view: &View) -> String {
    let Some(tenant) = view.namespace() else { return metrics };
    let own = format!("tenant=\"{tenant}\"");
    let is_foreign =
        |label: &str| label.starts_with("queue=") || label.starts_with("tenant=") && label != own;
    metrics
        .split_inclusive('\n')
        .filter(|line| !line.split(['{', ',', '}']).any(is_foreign))
        .collect()
}

#[cfg(test)]
mod tests {
    use waxwing_base::types::Namespace;

    use super::{View, metrics_within};

    #[test]
    fn tenant_sees_no_foreign_series() {
        let view = View::Namespace(Namespace::parse("acme").unwrap());
        for (line, is_kept) in [
            ("m 1\n", true),
            ("m{direction=\"published\",tenant=\"acme\"} 1\n", true),
            ("m{direction=\"published\",tenant=\"acme-2\"} 1\n", false),
            ("m{tenant=\"(other)\"} 1\n", false),
            ("m{queue=\"mail\",state=\"ready\"} 1\n", false),
        ] {
            assert_eq!(metrics_within(line.to_owned(), &view), if is_kept { line } else { "" });
        }
    }
}
