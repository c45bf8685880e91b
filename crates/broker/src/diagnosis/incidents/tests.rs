//! Tests of what a node remembers of refused clients and ended connections.

use std::time::Duration;

use waxwing_base::types::{Namespace, Time};
use waxwing_rights::{AuthError, Right, development};
use waxwing_runtime::supervise::Clock;

use super::{
    ClientName, EndedConnection, Incidents, Refusal, RefusalReason, RefusedRequest, RequestKind,
    Requester,
};
use crate::{AuthContext, Authenticator, BrokerError, DisconnectReason, View};

/// Requires tokens of `development::token`.
fn authenticator() -> Authenticator {
    Authenticator::new(Some(development::policy().into()), Clock::new())
}

fn now_s() -> u64 {
    Clock::new().unix_ms() / 1_000
}

fn user(authenticator: &Authenticator, name: &str) -> AuthContext {
    let token = development::token(name, now_s() + 600);
    authenticator.authenticate("web", Some(token.as_bytes()), None).unwrap()
}

fn refuse_join(incidents: &Incidents, auth: &AuthContext, topic: &str) {
    let requester = Requester { auth, session: None, front: "web", address: "192.0.2.1:5000" };
    let error = BrokerError::Forbidden(Right::Subscribe);
    incidents.refuse(&requester, &Refusal::of(RequestKind::Join, topic, &error));
}

fn refused(incidents: &Incidents, view: &View) -> Vec<RefusedRequest> {
    incidents.find(usize::MAX, &|refused| view.sees(&refused.client), &|_| false).0
}

fn of_default() -> View {
    View::Namespace(Namespace::default())
}

#[tokio::test(start_paused = true)]
async fn equal_refusals_share_one_entry() {
    let authenticator = authenticator();
    let incidents = authenticator.incidents();
    let (ann, bob) = (user(&authenticator, "ann"), user(&authenticator, "bob"));
    for (auth, topic) in [(&ann, "a"), (&ann, "a"), (&ann, "b"), (&bob, "a"), (&ann, "a")] {
        refuse_join(incidents, auth, topic);
        tokio::time::advance(Duration::from_secs(1)).await;
    }
    let found = refused(incidents, &View::All);
    let found: Vec<_> = found
        .iter()
        .map(|it| (&*it.client.user, &*it.topic, it.count, (it.last - it.first).as_secs()))
        .collect();
    assert_eq!(found, [("ann", "a", 3, 4), ("bob", "a", 1, 0), ("ann", "b", 1, 0)]);
    let counts = incidents.counts(&View::All);
    assert_eq!((counts[RefusalReason::Right as usize], counts.iter().sum::<u64>()), (5, 5));
    assert_eq!(incidents.counts(&of_default()), counts);
    let shop = View::Namespace(Namespace::parse("shop").unwrap());
    assert!(refused(incidents, &shop).is_empty());
    assert_eq!(incidents.counts(&shop).iter().sum::<u64>(), 0);
}

#[test]
fn flood_of_one_client_leaves_entries_of_others() {
    let authenticator = authenticator();
    let incidents = authenticator.incidents();
    let (ann, bob) = (user(&authenticator, "ann"), user(&authenticator, "bob"));
    refuse_join(incidents, &ann, "before");
    for n in 0..100_000 {
        refuse_join(incidents, &bob, &format!("room:{n}"));
    }
    refuse_join(incidents, &ann, "after");
    let found = refused(incidents, &of_default());
    let of_ann: Vec<_> = found.iter().filter(|it| &*it.client.user == "ann").collect();
    assert_eq!(of_ann.iter().map(|it| &*it.topic).collect::<Vec<_>>(), ["after", "before"]);
    assert_eq!(found.len(), 2 + super::ring::SHARE_MAX);
    assert_eq!(incidents.counts(&View::All)[RefusalReason::Right as usize], 100_002);
}

#[tokio::test(start_paused = true)]
async fn flood_of_visitors_leaves_entries_of_users() {
    let authenticator = authenticator();
    let (incidents, auth) =
        (authenticator.incidents(), &AuthContext::anonymous(Namespace::default()));
    refuse_join(incidents, &user(&authenticator, "ann"), "room:1");
    let error = BrokerError::Forbidden(Right::Subscribe);
    for n in 0..50_000 {
        let address = &format!("[2001:db8:{n:x}::1]:5000");
        let requester = Requester { auth, session: None, front: "web", address };
        incidents.refuse_visitor(&requester, &Refusal::of(RequestKind::Join, "private-a", &error));
        tokio::time::advance(Duration::from_millis(1)).await;
    }
    let found = refused(incidents, &of_default());
    assert!(found.len() > 100 && found.len() < 50_000, "{} entries", found.len());
    assert!(found.iter().any(|it| &*it.client.user == "ann"));
}

#[test]
fn forged_token_never_shows_in_a_namespace() {
    let authenticator = authenticator();
    let incidents = authenticator.incidents();
    refuse_join(incidents, &user(&authenticator, "ann"), "room:1");
    let authenticate =
        |token: &str| authenticator.authenticate("web", Some(token.as_bytes()), None).unwrap_err();
    let signature = "A".repeat(43);
    for n in 0..4_000 {
        let token = development::token(&format!("user-{n}"), now_s() + 600);
        let (message, _) = token.rsplit_once('.').unwrap();
        let error = authenticate(&format!("{message}.{signature}"));
        assert!(matches!(error, BrokerError::Auth(AuthError::BadToken { .. })), "{error}");
    }
    let found = refused(incidents, &of_default());
    assert_eq!(found.iter().map(|it| &*it.client.user).collect::<Vec<_>>(), ["ann"]);
    let all = refused(incidents, &View::All);
    assert!(all.len() > 100 && all.len() < 4_000, "{} entries", all.len());
    let is_genuine = |it: &RefusedRequest| it.credential.as_ref().is_none_or(|it| it.is_genuine);
    assert_eq!(all.iter().filter(|it| is_genuine(it)).count(), 1);
    // An expired token is genuine.
    assert_eq!(
        authenticate(&development::token("bob", now_s() - 10)),
        BrokerError::Auth(AuthError::Expired)
    );
    let found = refused(incidents, &of_default());
    assert_eq!(found.iter().map(|it| &*it.client.user).collect::<Vec<_>>(), ["bob", "ann"]);
}

#[tokio::test(start_paused = true)]
async fn tokens_that_expire_too_early_are_noticed() {
    let authenticator = authenticator();
    let now_s = now_s();
    let refuse = |age_s: u64| {
        let token = development::token("ann", now_s - age_s);
        authenticator.authenticate("web", Some(token.as_bytes()), None).unwrap_err();
        let mut found = refused(authenticator.incidents(), &of_default());
        assert_eq!(found.len(), 1);
        let RefusedRequest { count, has_new_tokens, credential, .. } = found.remove(0);
        assert!(credential.is_some_and(|it| &*it.user == "ann" && it.is_genuine));
        (count, has_new_tokens)
    };
    assert_eq!(refuse(1_000), (1, false));
    assert_eq!(refuse(1_000), (2, false), "the client sends the same token");
    // Two pages of the user were asleep.
    assert_eq!([900, 1_000, 900].map(&refuse), [(3, false), (4, false), (5, false)]);
    for at in 1..4 {
        tokio::time::advance(Duration::from_secs(30)).await;
        assert_eq!(refuse(900 - 30 * at), (5 + at, true), "the client gets a new token each time");
    }
    tokio::time::advance(Duration::from_secs(3_600)).await;
    assert_eq!(refuse(700), (9, false), "this token can have been valid in between");
}

#[test]
fn normal_ends_do_not_displace_errors() {
    let incidents = Incidents::new(Clock::new());
    let end = |n: u64, reason: DisconnectReason| {
        incidents.end(EndedConnection {
            server: Box::default(),
            client: ClientName { user: format!("user-{n}").into(), ..ClientName::default() },
            program: Box::default(),
            reason,
            lasted: Duration::ZERO,
            ended: Time::from_millis(n),
            delivered: 0,
            dropped: 0,
            topics: Vec::new(),
        });
    };
    end(0, DisconnectReason::Killed);
    for n in 1..10_000 {
        end(n, DisconnectReason::Lost);
    }
    let ended = |most, reason: &DisconnectReason| {
        let (_, ended) = incidents.find(most, &|_| false, &|ended| ended.reason == *reason);
        ended.iter().map(|ended| ended.ended.as_millis()).collect::<Vec<_>>()
    };
    assert_eq!(ended(10, &DisconnectReason::Killed), [0]);
    assert_eq!(ended(3, &DisconnectReason::Lost), [9_999, 9_998, 9_997]);
    let left = ended(usize::MAX, &DisconnectReason::Lost).len();
    assert!((1_000..9_000).contains(&left), "{left}");
}
