//! Tests the lease checker with valid histories and with histories that violate one guarantee.

use super::super::Guarantee::{self, Fenced, LeaseAnswers, LeaseKept, OneHolder, TokensRise};
use super::super::tests::expect_broken;
use super::story::history;
use super::validate;

#[track_caller]
fn check(story: &str, broken: &[Guarantee]) {
    expect_broken(story, &validate(&history(story)), broken);
}

#[test]
fn valid_history_has_no_violations() {
    check("a get x 1; a renew x 1; a write x 1; a free x 1; b get x 2; b write x 2", &[]);
    check("a get x 1; b busy x 1; a free x 1; b get x 2; a denied x 1; a rejected x 1", &[]);
    // The holder acquires again and gets the same token.
    check("a get x 1; b get y 2; a get x 1; a free x 1", &[]);
    // The lease ends one TTL after the start of the last renewal.
    check("a get x 1; wait 3; a renew x 1; wait 10; b get x 2; a denied x 1", &[]);
    check("a get x 1; wait 15; a denied x 1; a get x 2", &[]);
    // An expired lease can be renewed if no other client has acquired it.
    check("a get x 1; wait 100; a renew x 1; a write x 1", &[]);
}

#[test]
fn unknown_outcome_may_have_taken_effect() {
    check("a lost x; b get x 1", &[]);
    check("a lost x; b busy x 1; a get x 1", &[]);
    check("a lost x; b busy x 1; wait 10; b get x 2", &[]);
    check("a lost x; b get y 2; a get x 1", &[]);
    check("a get x 1; a unfree x 1; b get x 2", &[]);
    check("a get x 1; a unfree x 1; b busy x 1; a renew x 1", &[]);
    check("a get x 1; a unfree x 1; a denied x 1; b get x 2", &[]);
}

#[test]
fn concurrent_calls_take_effect_in_any_order() {
    check("a begin get x; b begin get y; b end get y 1; a end get x 2", &[]);
    check("a begin get x; b begin get y; b end get y 2; a end get x 1", &[]);
    check("a get x 1; b begin get x; a free x 1; b end get x 2", &[]);
    check("a get x 1; b begin busy x; a free x 1; b end busy x 1", &[]);
    check("a get x 1; wait 9; a begin renew x 1; b get x 2; a end renew x 1", &[LeaseKept]);
    check("a get x 1; a begin renew x 1; wait 9; b get x 2; a end renew x 1", &[]);
    check("a begin write x 1; a get x 1; a free x 1; b get x 2; a end write x 1", &[]);
}

#[test]
fn token_with_two_holders_is_found() {
    check("a get x 1; a free x 1; b get x 1", &[OneHolder, LeaseAnswers]);
    check("a get x 1; b get y 1", &[OneHolder]);
    check("a get x 1; b renew x 1", &[OneHolder]);
}

#[test]
fn decreasing_token_is_found() {
    check("a get x 2; b get y 1", &[TokensRise]);
    check("a get x 2; a free x 2; b get x 1", &[TokensRise, Fenced]);
    check("a get x 2; b lost y; b get y 1", &[TokensRise]);
    // The lost acquisition of `b` was granted first.
    check("b lost y; a get x 2; b get y 1", &[]);
}

#[test]
fn lease_that_ends_too_early_is_found() {
    check("a get x 1; wait 5; b get x 2", &[LeaseKept]);
    check("a get x 1; wait 5; a renew x 1; wait 6; b get x 2", &[LeaseKept]);
    check("a get x 1; wait 5; a denied x 1", &[LeaseKept]);
    check("a get x 1; wait 2; a get x 2", &[LeaseKept]);
    // A release by another client has no effect.
    check("a get x 1; b unfree x 7; b get x 2", &[LeaseKept]);
}

#[test]
fn accepted_outdated_token_is_found() {
    check("a get x 1; wait 10; b get x 2; a renew x 1", &[Fenced]);
    check("a get x 1; wait 10; b get x 2; a write x 1", &[Fenced]);
    check("a get x 1; a free x 1; b get x 2; b write x 2; a write x 1", &[Fenced]);
    check("a get x 1; wait 10; b get x 2; a free x 1", &[Fenced]);
    // A higher token of another lease does not invalidate this one.
    check("a get x 1; b get y 2; a write x 1", &[]);
}

#[test]
fn impossible_reply_is_found() {
    // Renewed after its release.
    check("a get x 1; a free x 1; a renew x 1", &[LeaseAnswers]);
    check("a get x 1; a free x 1; b busy x 1", &[LeaseAnswers]);
    // The reported holder can't have the lease.
    check("b busy x 1", &[LeaseAnswers]);
    check("b busy x 1; a get x 1", &[LeaseAnswers]);
    check("a get x 1; a busy x 1", &[LeaseAnswers]);
    check("a free x 1", &[LeaseAnswers]);
    // The reported holder is an earlier one.
    check("a get x 1; wait 10; b get x 2; c busy x 1", &[LeaseAnswers]);
}

#[test]
fn expired_leases_are_counted() {
    let count = |story: &str| super::ran_out(&history(story));
    assert_eq!(count("a get x 1; wait 10; b get x 2; wait 10; c get x 3; c free x 3"), 2);
    assert_eq!(count("a get x 1; a free x 1; b get x 2"), 0);
    assert_eq!(count("a get x 1; b get y 2"), 0);
}
