//! The task that follows the cluster, and carries out what the table decides.
//!
//! Invariant: the task yields regularly, and has no timer while nothing is due.

use std::sync::Arc;
use std::time::Duration;

use futures_util::StreamExt as _;
use futures_util::future::BoxFuture;
use futures_util::stream::FuturesUnordered;
use tokio::task::coop::consume_budget;
use waxwing_base::types::{NodeName, Time, Topic};
use waxwing_membership::MemberState;
use waxwing_pubsub::split_map::SplitMap;
use waxwing_replicator::{Query, RECORDS};
use waxwing_rights::AccessPolicy;
use waxwing_router::SubscriptionObserver;
use waxwing_runtime::log;
use waxwing_runtime::supervise::LogLimit;

use crate::call::call;
use crate::record::Recorded;
use crate::reporters::Reporters;
use crate::subject::{Progress, Subject};
use crate::table::{Action, Facts, Retry, Table};
use crate::{OccupancyDeps, Shared, saved};

/// Number of steps between two looks at the cluster and the answers.
const STEPS_AT_ONCE: usize = 200;
/// The time that clients have to return after a restart, before they are reported as gone.
const RETURN_TIME: Duration = Duration::from_secs(15);
const LOG_PAUSE: Duration = Duration::from_secs(60);

/// An event, with the result for `Table::sent`.
type Sent = (Subject, Progress, Result<(), Retry>);

struct Reporting {
    shared: Arc<Shared>,
    me: NodeName,
    policy: Arc<AccessPolicy>,
    table: Table,
    reporters: Reporters,
    /// The topics for which this node has recorded that it has subscribers.
    subscribed: SplitMap<Topic, ()>,
    is_any_node_down: bool,
    is_cut_off: bool,
    calls: FuturesUnordered<BoxFuture<'static, Sent>>,
    drop_log: LogLimit,
}

/// Runs until the node stops.
pub(crate) async fn run(shared: Arc<Shared>) {
    let OccupancyDeps { membership, backend, .. } = &shared.deps;
    let mut reporting = Reporting {
        shared: shared.clone(),
        me: membership.me().name,
        policy: Arc::default(),
        table: Table::default(),
        reporters: Reporters::default(),
        subscribed: SplitMap::default(),
        is_any_node_down: false,
        is_cut_off: false,
        calls: FuturesUnordered::new(),
        drop_log: LogLimit::new(LOG_PAUSE),
    };
    // After a panic, the task reads its earlier records, and then writes them again.
    reporting.follow_policy().await;
    shared.records.clear();
    // A changed application's file also changes this node's entry among the members.
    let mut members = membership.watch();
    let mut restoring = Box::pin(saved::take(&shared.deps));
    loop {
        reporting.follow_policy().await;
        reporting.follow_members().await;
        reporting.follow_changes().await;
        reporting.do_due_steps();
        let of_table = reporting.table.next_due().map(|(at, _)| at);
        let next = of_table.into_iter().chain(reporting.reporters.next_due()).min();
        let due = async {
            match next.map(|at| at.since(backend.clock.now())) {
                Some(Duration::ZERO) => tokio::task::yield_now().await,
                Some(wait) => tokio::time::sleep(wait).await,
                None => std::future::pending().await,
            }
        };
        tokio::select! {
            () = backend.supervisor.shutdown().cancelled() => return,
            Ok(()) = members.changed() => {}
            () = shared.observer.changed.notified() => {}
            () = due => {}
            Some(sent) = reporting.calls.next() => reporting.finish(sent),
            records = &mut restoring, if reporting.policy.reports_occupancy() => {
                reporting.restore(records);
                restoring.set(saved::take(&shared.deps));
            }
            () = shared.save_wanted.notified() => break,
        }
    }
    saved::save(&shared.deps, reporting.table.open()).await;
    shared.is_saved.notify_one();
    backend.supervisor.shutdown().cancelled().await;
}

impl Reporting {
    fn now(&self) -> Time {
        self.shared.deps.backend.clock.now()
    }

    fn restore(&mut self, records: Vec<Recorded>) {
        self.table.no_end_before = self.now() + RETURN_TIME;
        for record in records {
            if let Recorded::Progress(subject, progress) = record {
                self.table.note(&subject, Some(progress), self.now());
            }
        }
    }

    /// Looks at all presences and subscriptions when the application's file has changed.
    async fn follow_policy(&mut self) {
        let shared = self.shared.clone();
        let Shared { deps, observer, .. } = &*shared;
        let earlier =
            std::mem::replace(&mut self.policy, deps.authenticator.policy().unwrap_or_default());
        if earlier.apps_digest() == self.policy.apps_digest()
            || !(earlier.reports_occupancy() || self.policy.reports_occupancy())
        {
            return;
        }
        *observer.policy.write() = self.policy.clone();
        deps.replicator.observe(observer.clone());
        deps.router.observe(observer.clone());
        for slice in deps.router.subscribed_topics().chunks(STEPS_AT_ONCE) {
            SubscriptionObserver::changed(&**observer, slice, true);
            consume_budget().await;
        }
        let topics = self.subscribed.iter().map(|(topic, ())| topic);
        for topic in Vec::from_iter(topics.filter(|it| !observer.is_reported(it)).cloned()) {
            self.subscribed.remove(&topic);
            shared.records.set_subscribers(&topic, false);
        }
        for (topic, _) in deps.replicator.topics() {
            let is_relevant = topic.namespace().as_str() == RECORDS || observer.is_reported(&topic);
            let mut query = is_relevant.then(Query::default);
            while let Some(page) = query.map(|query| deps.replicator.list(&topic, &query)) {
                page.entries.iter().for_each(|it| observer.note_presence(&topic, &it.shown, true));
                query = page.next.map(|after| Query { after: Some(after), ..Query::default() });
                consume_budget().await;
            }
            consume_budget().await;
        }
        self.note_all(self.now()).await;
    }

    async fn follow_members(&mut self) {
        let members = self.shared.deps.membership.members();
        let ready = members.iter().filter(|member| member.state == MemberState::Ready);
        let ready = ready.map(|member| member.name.clone()).collect();
        let has_gained = self.reporters.update(ready, self.now());
        // The presences of a node that returns need a moment to arrive.
        let is_settled = self.reporters.next_due().is_none();
        let is_any_down = members.iter().any(|member| member.state == MemberState::Down);
        self.is_any_node_down = is_any_down || self.is_any_node_down && !is_settled;
        self.is_cut_off = members.is_cut_off() || self.is_cut_off && !is_settled;
        if has_gained {
            self.note_all(self.now()).await;
        }
    }

    async fn note_all(&mut self, now: Time) {
        for subject in self.table.subjects() {
            self.table.note(&subject, None, now);
            consume_budget().await;
        }
    }

    async fn follow_changes(&mut self) {
        let (changes, now) = (self.shared.observer.take(), self.now());
        for (topic, has_begun) in changes.subscriptions {
            // A subscription that waits for its handler is in the count, but has not begun.
            let has_any = self.shared.deps.router.local_subscriptions(&topic) > 0;
            let has_changed = if has_any {
                has_begun && self.subscribed.insert(topic.clone(), ()).is_none()
            } else {
                self.subscribed.remove(&topic).is_some()
            };
            if has_changed {
                self.shared.records.set_subscribers(&topic, has_any);
            }
            consume_budget().await;
        }
        for (subject, seen) in changes.subjects {
            self.table.note(&subject, seen, now);
            consume_budget().await;
        }
    }

    fn do_due_steps(&mut self) {
        let now = self.now();
        for _ in 0..STEPS_AT_ONCE {
            let due = self.table.next_due().filter(|(at, _)| *at <= now);
            let Some(subject) = due.map(|(_, subject)| subject.clone()) else { return };
            self.table.margin = self.shared.deps.membership.margin();
            for action in self.table.step(&subject, self.facts(&subject), now) {
                self.act(&subject, action);
            }
        }
    }

    fn facts(&self, subject: &Subject) -> Facts {
        let Shared { deps, records, .. } = &*self.shared;
        let Subject { topic, user, .. } = subject;
        let is_present = match user {
            None => deps.replicator.count(topic).presences > 0 || records.has_subscribers(topic),
            Some(user) => {
                let query = Query { key: Some(user.to_string()), limit: 1, after: None };
                !deps.replicator.list(topic, &query).entries.is_empty()
            }
        };
        let rank = |node: &NodeName| {
            let both = [&topic.hash64().to_le_bytes(), node.as_str().as_bytes()].concat();
            deps.router.hasher().hash(topic.namespace(), &both)
        };
        Facts {
            is_wanted: subject.is_wanted(&self.policy),
            is_present,
            is_reporter: self.reporters.is_reporter(&self.me, rank),
            recorded: records.progress(subject),
            is_any_node_down: self.is_any_node_down,
            is_cut_off: self.is_cut_off,
            unix_ms: deps.backend.clock.unix_ms(),
        }
    }

    fn act(&mut self, subject: &Subject, action: Action) {
        match action {
            Action::Record(progress) => self.shared.records.set_progress(subject, progress),
            Action::Send(progress) => self.send(subject.clone(), progress),
            Action::GiveUp if self.drop_log.allows(self.now()) => log::warn!(
                topic = ?subject.topic,
                "dropped an occupancy event that the application does not confirm; run `waxwing handler`"
            ),
            Action::GiveUp => {}
        }
    }

    fn send(&mut self, subject: Subject, progress: Progress) {
        let Some(handler) = subject.handler(&self.policy) else {
            return self.finish((subject, progress, Err(Retry::default())));
        };
        let backend = self.shared.backends.of(subject.topic.namespace(), handler.url());
        let mut call = call(&subject, progress, self.shared.deps.backend.clock.unix_ms());
        call.goes_alone = self.table.has_failed(&subject);
        let answered = backend.call(&handler, subject.clone(), call, None);
        self.calls.push(Box::pin(async move {
            let retry = |error| Retry { earliest: backend.retry_at(), error: Some(error) };
            (subject, progress, answered.await.map(drop).map_err(retry))
        }));
    }

    fn finish(&mut self, (subject, progress, result): Sent) {
        if let Some(action) = self.table.sent(&subject, progress, result, self.now()) {
            self.act(&subject, action);
        }
    }
}
