//! Tests each checker with valid histories and with histories that violate one guarantee.

use super::Guarantee::{
    CommonOrder, CountedArrives, GapFinal, LossExplained, NoDuplicates, OnlyWhatWasPublished,
    PublisherOrder, SubscribedMeansSubscribed,
};
use super::story::history;
use super::{
    COUNTED_EARLY, Guarantee, SUBSCRIBED_AT_ONCE, Violation, WATCHED_AT_ONCE, met, validate,
};

#[track_caller]
fn check(story: &str, broken: &[Guarantee]) {
    expect_broken(story, &validate(&history(story)), broken);
}

#[track_caller]
pub(super) fn expect_broken(story: &str, violations: &[Violation], broken: &[Guarantee]) {
    let mut found: Vec<Guarantee> =
        violations.iter().map(|violation| violation.guarantee).collect();
    found.sort_unstable();
    found.dedup();
    assert_eq!(found, broken, "{story}: {violations:#?}");
}

#[test]
fn valid_history_has_no_violations() {
    check("s sub t; p pub t 1; s got t p 1; p pub t 2; s got t p 2", &[]);
    check("s sub t*; p pub t1 1; p pub t2 2; s got t1 p 1; s got t2 p 2", &[]);
    check("p pub t 1; s sub t; p pub t 2; s got t p 2; s unsub t; p pub t 3", &[]);
    check("p pub t 1", &[]);
}

#[test]
fn message_that_overlaps_subscription_is_optional() {
    check("s try t; p pub t 1", &[]);
    check("s try t; p pub t 1; s got t p 1", &[]);
    check("p begin t 1; s sub t; p end t 1", &[]);
    check("s sub t; p begin t 1; s unsub t; p end t 1", &[]);
    check("s half t; p pub t 1", &[]);
    check("s sub t; p pub t 1; s end", &[]);
    check("s sub t; s end; p pub t 1", &[]);
    check("s sub t; p lose t 1", &[]);
    check("s sub t; p lose t 1; s got t p 1", &[]);
    check("s sub t; s unsub t; s sub t; p pub t 1; s got t p 1", &[]);
}

#[test]
fn missing_message_without_gap_is_found() {
    check("s sub t; p pub t 1", &[SubscribedMeansSubscribed]);
    check("s sub t*; p pub t1 1", &[SubscribedMeansSubscribed]);
    check("s sub t; p pub t 1; p pub t 2; s got t p 2", &[SubscribedMeansSubscribed]);
    // The subscription is active on one node, but not yet on the other.
    check(
        "s sub t; p pub t 1; s got t p 1; q@m pub t 1; q@m pub t 2; s got t q@m 2",
        &[SubscribedMeansSubscribed],
    );
    check("s sub t; s unsub t; s sub t; p pub t 1", &[SubscribedMeansSubscribed]);
}

#[test]
fn reordered_messages_of_one_publisher_are_found() {
    check("s sub t; p pub t 1; p pub t 2; s got t p 2; s got t p 1", &[PublisherOrder]);
    // The order also holds across topics.
    check("s sub t*; p pub t1 1; p pub t2 2; s got t2 p 2; s got t1 p 1", &[PublisherOrder]);
    // Each attachment has its own order.
    check("s sub t; p pub t 1; p pub t 2; s got t p 1; s got t p 2; s.1 sub t; s.1 got t p 1", &[]);
}

#[test]
fn different_orders_of_subscribers_are_found() {
    let publish = "s sub t; r sub t; p begin t 1; q begin t 1; p end t 1; q end t 1;";
    check(&format!("{publish} s got t p 1; s got t q 1; r got t p 1; r got t q 1"), &[]);
    check(&format!("{publish} s got t p 1; s got t q 1; r got t q 1; r got t p 1"), &[CommonOrder]);
    // No two subscribers disagree, but no order fits all three.
    let three = "s sub t; r sub t; u sub t; p lose t 1; q lose t 1; o lose t 1;";
    check(
        &format!(
            "{three} s got t p 1; s got t q 1; r got t q 1; r got t o 1; u got t o 1; u got t p 1"
        ),
        &[CommonOrder],
    );
    // Messages of different nodes have no common order.
    let origins = "s sub t; r sub t; p@m pub t 1; q pub t 1;";
    check(&format!("{origins} s got t p@m 1; s got t q 1; r got t q 1; r got t p@m 1"), &[]);
}

#[test]
fn duplicate_message_is_found() {
    check("s sub t; p pub t 1; s got t p 1; s got t p 1", &[NoDuplicates]);
    check(
        "s sub t; p pub t 1; p pub t 2; s got t p 1; s got t p 2; s got t p 1",
        &[PublisherOrder, CommonOrder, NoDuplicates],
    );
    // A client that moved may receive it once at each attachment.
    check("s sub t; s.1 sub t; p pub t 1; s got t p 1; s.1 got t p 1", &[]);
}

#[test]
fn loss_without_matching_gap_is_found() {
    let three = "s sub t; p pub t 1; p pub t 2; p pub t 3;";
    check(&format!("{three} s got t p 1; s got t p 3"), &[LossExplained]);
    check(&format!("{three} s got t p 1; s got t p 3; s end"), &[LossExplained]);
    check(&format!("{three} s got t p 1; s gap t 1; s got t p 3"), &[]);
    check(&format!("{three} s got t p 1; s maybe *; s got t p 3"), &[]);
    check(&format!("{three} s got t p 1; s gap t 2"), &[]);
    // Wrong position, wrong topic, wrong node.
    check(&format!("{three} s got t p 1; s got t p 3; s maybe *"), &[LossExplained]);
    check(&format!("{three} s got t p 1; s maybe u; s got t p 3"), &[LossExplained]);
    check(&format!("{three} s got t p 1; s maybe t m; s got t p 3"), &[LossExplained]);
}

#[test]
fn possible_gap_covers_earlier_messages_of_its_topic() {
    let begin =
        "s sub *; p pub t 1; s got t p 1; p pub t 2; p pub u 3; p pub t 4; p pub t 5; s got u p 3;";
    // Messages of other topics are not affected.
    check(&format!("{begin} s maybe t; s got t p 5"), &[]);
    check(&format!("{begin} s got t p 5; s maybe t"), &[LossExplained]);
    check(&format!("{begin} s maybe u; s got t p 5"), &[LossExplained]);
    // A certain gap must be directly at the missing messages.
    check(&format!("{begin} s gap t 2; s got t p 5"), &[LossExplained, GapFinal]);
}

#[test]
fn reconnect_gap_covers_losses_of_old_stream() {
    let moved = "s sub t; p pub t 1; s got t p 1; p pub t 2; p pub t 3; s end; s.1 sub t;";
    let next = "p pub t 4; s.1 got t p 4";
    check(&format!("{moved} {next}"), &[LossExplained]);
    check(&format!("{moved} s.1 back; {next}"), &[]);
    check(&format!("{moved} {next}; s.1 back"), &[LossExplained]);
    // On another path, older messages may arrive after the gap.
    check(&format!("{moved} s.1 back; s.1 got t p 2; {next}"), &[]);
    check(&format!("{moved} s.1 maybe *; s.1 got t p 2; {next}"), &[LossExplained]);
    // A gap in the old stream stays valid if an older message arrives in the new stream. A loss
    // without a gap stays a violation.
    let late = "s sub t; p pub t 1; p pub t 2; p pub t 3";
    let and_then = "s got t p 3; s end; s.1 try t; s.1 back; s.1 got t p 1";
    check(&format!("{late}; s maybe t; {and_then}"), &[]);
    check(&format!("{late}; {and_then}; s.1 maybe t"), &[LossExplained]);
    check(&format!("{late}; {and_then}"), &[LossExplained]);
    // If no later message has arrived, the gap may be in the new stream.
    check(&format!("{moved} s.1 maybe t; {next}"), &[]);
    // The gap does not cover later publishes.
    check(
        &format!(
            "{moved} s.1 back; s.1 got t p 2; s.1 got t p 3; p pub t 4; p pub t 5; s.1 got t p 5"
        ),
        &[LossExplained],
    );
}

#[test]
fn gap_with_wrong_count_is_found() {
    let four = "s sub t; p pub t 1; p pub t 2; p pub t 3; p pub t 4;";
    check(&format!("{four} s got t p 1; s gap t 2; s got t p 4"), &[]);
    check(&format!("{four} s got t p 1; s gap t 1; s got t p 4"), &[LossExplained]);
    check(&format!("{four} s got t p 1; s gap t 3; s got t p 4"), &[GapFinal]);
    // A message that was on its way from another node may be counted.
    check("p@m pub t 1; s sub t; p@m pub t 2; s gap t 1; s got t p@m 2", &[]);
    check("p@m pub t 1; s sub t; p@m pub t 2; s gap t 2; s got t p@m 2", &[GapFinal]);
    check("p pub t 1; s sub t; p pub t 2; s gap t 1; s got t p 2", &[GapFinal]);
    // Another subscriber on that node had received it before, so it was no longer on its way.
    check(
        "r sub t; p@m pub t 1; r got t p@m 1; s sub t; p@m pub t 2; s gap t 1; s got t p@m 2; r got t p@m 2",
        &[GapFinal],
    );
    // Messages that another attachment received are missing at this one.
    let moved = "s sub t; p@m pub t 1; s got t p@m 1; s.1@k sub t; p@m pub t 2; s got t p@m 2;";
    check(&format!("{moved} s.1@k gap t 1; p@m pub t 3; s.1@k got t p@m 3; s got t p@m 3"), &[]);
    check(&format!("{moved} s.1@k gap t 2; p@m pub t 3; s.1@k got t p@m 3; s got t p@m 3"), &[]);
    check(
        &format!("{moved} s.1@k gap t 3; p@m pub t 3; s.1@k got t p@m 3; s got t p@m 3"),
        &[GapFinal],
    );
    // Two gaps for one loss.
    check(&format!("{four} s got t p 1; s gap t 2; s gap t 2; s got t p 4"), &[GapFinal]);
    check(&format!("{four} s got t p 1; s gap t 1; s gap t 1; s got t p 4"), &[]);
    // Next to a possible gap, a certain gap may count less.
    check(&format!("{four} s got t p 1; s gap t 1; s maybe t; s got t p 4"), &[]);
    check("s sub t; p pub t 1; s got t p 1; s gap t 1", &[GapFinal]);
    check("s sub t; p pub t 1; s got t p 1; s maybe *", &[]);
}

#[test]
fn message_after_its_certain_gap_is_found() {
    check(
        "s sub t; p pub t 1; p pub t 2; p pub t 3; s got t p 1; s gap t 1; s got t p 2; s got t p 3",
        &[GapFinal],
    );
}

#[test]
fn message_after_its_possible_gap_is_found() {
    let begin = "s sub t; p pub t 1; q pub t 1;";
    // Messages of different publishers have one order at their node.
    check(&format!("{begin} s got t q 1; s maybe t; s got t p 1"), &[GapFinal]);
    check(&format!("{begin} s got t q 1; s maybe *; s got t p 1"), &[GapFinal]);
    // Another topic, another node or a concurrent publish: the message may have been on its way.
    check(&format!("{begin} s got t q 1; s maybe u; s got t p 1"), &[]);
    check(&format!("{begin} s got t q 1; s maybe t m; s got t p 1"), &[]);
    check("s sub t; p begin t 1; q pub t 1; p end t 1; s got t q 1; s maybe t; s got t p 1", &[]);
    check("s sub *; p pub t 1; q pub u 1; s got u q 1; s maybe *; s got t p 1", &[]);
    check("s sub t; p pub t 1; q@m pub t 1; s got t q@m 1; s maybe *; s got t p 1", &[]);
    // The gap is at another attachment.
    check(&format!("{begin} s.1 sub t; s got t q 1; s maybe t; s.1 got t q 1; s.1 got t p 1"), &[]);
}

#[test]
fn gap_covers_only_earlier_subscribed_messages() {
    // Published after the gap.
    check("s sub t; s maybe t; p pub t 1; s end", &[]);
    check("s sub t; s maybe t; p pub t 1; p pub t 2; s got t p 2", &[SubscribedMeansSubscribed]);
    check(
        "s sub t; p pub t 1; s got t p 1; s maybe *; p pub t 2; p pub t 3; s got t p 3",
        &[LossExplained],
    );
    check(
        "s sub t; p pub t 1; s got t p 1; s gap t 1; p pub t 2; p pub t 3; s got t p 3",
        &[LossExplained, GapFinal],
    );
    // The attachment with the gap had not subscribed to the topic.
    let moved = "s sub t; p pub t 1; s got t p 1; p pub t 2; p pub t 3; s.1 sub u;";
    check(&format!("{moved} s.1 maybe *"), &[LossExplained]);
    check(&format!("{moved} s.1 sub t; s.1 maybe *"), &[]);
}

#[test]
fn delivery_of_unpublished_message_is_found() {
    check("s sub t; p fail t 1", &[]);
    check("s sub t; p fail t 1; s got t p 1", &[OnlyWhatWasPublished]);
    check("s sub t; s got t p 1", &[OnlyWhatWasPublished]);
    check("s sub t; p pub t 1; s got t p 1; p pub u 2; s got u p 2", &[OnlyWhatWasPublished]);
    check("s sub t; p@m pub t 1; s got t p 1", &[OnlyWhatWasPublished]);
}

#[test]
fn counted_subscription_without_message_is_found() {
    // The subscribe had no reply yet when the publish counted it.
    check("s try t; p pub t 1; p counts t 1 1", &[CountedArrives]);
    check("s try t; p pub t 1; p counts t 1 1; s got t p 1", &[]);
    check("s try t; p pub t 1; p counts t 1 1; s maybe t", &[]);
    check("s try t; s maybe t; p pub t 1; p counts t 1 1", &[CountedArrives]);
    check("s try t; r try t; p pub t 1; p counts t 1 2; s got t p 1", &[CountedArrives]);
    check("p pub t 1; p counts t 1 1; s try t", &[CountedArrives]);
    check("p pub t 1; p counts t 1 0; s try t", &[]);
    // It may have been counted before its end.
    check("s try t; s unsub t; p pub t 1; p counts t 1 1", &[]);
    check("s try t; p pub t 1; p counts t 1 1; s end", &[]);
}

#[test]
fn gap_without_fault_is_a_violation() {
    let lost = "s sub t; p@m pub t 1; s maybe t m; p@m pub t 2; s got t p@m 2";
    check(&format!("x pub u 1; +20; {lost}"), &[SubscribedMeansSubscribed]);
    check(&format!("x pub u 1; +20; kill n; +1; start n; {lost}"), &[SubscribedMeansSubscribed]);
    let slow = "s sub t; p@m pub t 1; s gap t 1 m; p@m pub t 2; s got t p@m 2";
    check(&format!("x pub u 1; +20; {slow}"), &[]);
    // Another node died, or a connection broke, shortly before or after.
    check(&format!("x pub u 1; +20; kill m; +1; start m; {lost}"), &[]);
    check(&format!("x pub u 1; +20; cut n m; +5; {lost}"), &[]);
    check(&format!("x pub u 1; +20; cut n m; +11; {lost}"), &[SubscribedMeansSubscribed]);
    check(&format!("x pub u 1; +20; {lost}; +1; cut n m"), &[]);
    // The cluster may still be forming, or not every member has confirmed.
    check(lost, &[]);
    check(&format!("x pub u 1; +20; {}", lost.replace("sub", "half")), &[]);
}

#[test]
fn rare_situations_are_counted() {
    let story = "s@n try t; p pub t 1; p counts t 1 1; s@n sub t; p pub t 2; p counts t 2 1; \
                 kill n; start n; +1; s.1@n sub t; +2; s.2@n sub t";
    let met = met(&history(story));
    assert_eq!((met[COUNTED_EARLY], met[SUBSCRIBED_AT_ONCE], met[WATCHED_AT_ONCE]), (1, 1, 0));
}
