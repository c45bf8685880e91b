//! The quota of an app's namespaces, and those of single tenants.

use serde::Deserialize;
use toml::Spanned;
use waxwing_base::types::Namespace;

use super::{App, RawApp, Reader};
use crate::quota::{Quota, RawQuota, RawRate};

/// `[[app.tenant]]`. A field that it omits has the app's value.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct RawTenant {
    name: Spanned<String>,
    sessions: Option<u64>,
    subscriptions: Option<u64>,
    topics: Option<u64>,
    presences: Option<usize>,
    publish_rate: Option<RawRate>,
    publish_burst: Option<u64>,
    publish_bytes: Option<RawRate>,
    publish_bytes_burst: Option<u64>,
    payload: Option<usize>,
    patterns: Option<bool>,
}

impl RawTenant {
    fn quota(&self, app: &RawQuota) -> RawQuota {
        // The app's burst belongs to the app's rate.
        let burst = |rate: Option<RawRate>, own: Option<u64>, of_app: Option<u64>| {
            own.or(of_app.filter(|_| rate.is_none()))
        };
        RawQuota {
            name: String::new(),
            sessions: self.sessions.or(app.sessions),
            subscriptions: self.subscriptions.or(app.subscriptions),
            topics: self.topics.or(app.topics),
            presences: self.presences.or(app.presences),
            publish_rate: self.publish_rate.unwrap_or(app.publish_rate),
            publish_burst: burst(self.publish_rate, self.publish_burst, app.publish_burst),
            publish_bytes: self.publish_bytes.unwrap_or(app.publish_bytes),
            publish_bytes_burst: burst(
                self.publish_bytes,
                self.publish_bytes_burst,
                app.publish_bytes_burst,
            ),
            payload: self.payload.or(app.payload),
            patterns: self.patterns.unwrap_or(app.patterns),
            rule: Vec::new(),
        }
    }
}

impl RawApp {
    pub(super) fn quota(&self) -> RawQuota {
        let rate = |rate: &Option<Spanned<RawRate>>| rate.as_ref().map(|it| *it.get_ref());
        let burst = |burst: &Option<Spanned<u64>>| burst.as_ref().map(|it| *it.get_ref());
        RawQuota {
            name: String::new(),
            sessions: self.sessions,
            subscriptions: self.subscriptions,
            topics: self.topics,
            presences: self.presences,
            publish_rate: rate(&self.publish_rate).unwrap_or_default(),
            publish_burst: burst(&self.publish_burst),
            publish_bytes: rate(&self.publish_bytes).unwrap_or_default(),
            publish_bytes_burst: burst(&self.publish_bytes_burst),
            payload: self.payload,
            patterns: self.patterns.unwrap_or(true),
            rule: Vec::new(),
        }
    }
}

impl Reader<'_> {
    pub(super) fn limits(&mut self, raw: &RawApp) -> Quota {
        // Only rates can be invalid. The error has the line of the first one.
        let rates =
            [&raw.publish_rate, &raw.publish_bytes].map(|it| it.as_ref().map(Spanned::span));
        let bursts = [&raw.publish_burst, &raw.publish_bytes_burst];
        let spans = rates.into_iter().chain(bursts.map(|it| it.as_ref().map(Spanned::span)));
        let first = spans.flatten().min_by_key(|span| span.start).unwrap_or_default();
        self.check(&Spanned::new(first, ()), raw.quota().limits()).unwrap_or(Quota::DEFAULT)
    }

    pub(super) fn add_tenant(&mut self, app: &mut App, of_app: &RawQuota, raw: &RawTenant) {
        let name = raw.name.get_ref();
        let quota = if Namespace::parse(name).is_err() || !app.has(name) {
            Err(format!(
                "the tenant {name:?} is no namespace of the app; name one that namespaces matches, without *"
            ))
        } else if app.tenants.contains_key(name) {
            Err(format!("the tenant {name} is listed twice; delete one"))
        } else {
            raw.quota(of_app).limits()
        };
        if let Some(quota) = self.check(&raw.name, quota) {
            app.tenants.insert(name.clone(), quota);
        }
    }
}
