//! Hard cases of history, step by step. `simulation/src/history/scenario.rs` explains the steps.

use std::process::Command;

use super::PROGRAM;

/// Defines a test for each scenario.
macro_rules! scenarios {
    ($($(#[$doc:meta])* $name:ident: $steps:literal,)*) => {
        $(
            $(#[$doc])*
            #[test]
            fn $name() {
                let output = Command::new(&*PROGRAM).args(["scenario", $steps]).output().unwrap();
                let error = String::from_utf8_lossy(&output.stderr);
                let repeat = format!("cargo xtask sim scenario --log '{}'", $steps);
                assert!(output.status.success(), "{error}\nrepeat it: {repeat}");
                assert_eq!(String::from_utf8_lossy(&output.stdout), "", "repeat it: {repeat}");
            }
        )*
    };
}

scenarios! {
    /// `paid` reaches Bob's node, but not the copy. Ann visits that node meanwhile.
    repeat_after_freeze_reaches_returning_client: "
        nodes 3
        join bob n2 log:0
        join ann n2 log:0
        publish n0 log:0 created
        leave ann
        hold n0 n1
        send n0 log:0 paid key
        freeze n0
        wait 10000
        join ann n2 log:0
        leave ann
        publish n1 log:0 paid key
        thaw n0
        recover 3
        publish n1 log:0 shipped
        join ann n2 log:0
        expect ann created paid shipped
        expect bob created paid shipped",

    connected_client_reads_again_after_thaw: "
        nodes 3
        join bob n2 log:0
        join ann n2 log:0
        leave ann
        hold n0 n1
        send n0 log:0 paid key
        freeze n0
        wait 10000
        join ann n2 log:0
        publish n1 log:0 other
        thaw n0
        recover 3
        publish n0 log:0 paid key
        expect ann other paid",

    repeat_after_restart_keeps_newer_value: "
        nodes 3 with disks
        publish n0 price:0 paid one
        publish n0 price:0 packed two
        publish n0 price:0 shipped three
        drain n2
        start n2
        recover 3
        publish n2 price:0 paid one
        join ann n1 price:0
        expect ann shipped",

    /// Only the keeper knows the key, and it does not know that the message is stored.
    repeat_after_kill_keeps_newer_value: "
        nodes 3 with disks
        drain n2
        recover 2
        publish n0 price:0 paid one
        kill n0
        start n2
        recover 2
        publish n1 price:0 shipped two
        publish n2 price:0 paid one
        publish n1 price:0 paid one
        join ann n2 price:0
        expect ann shipped",

    /// Only `n2` knows the key, and only the new keeper has a copy of the log.
    repeat_after_change_of_keeper_keeps_newer_value: "
        nodes 3
        publish n0 price:0 paid one
        publish n0 price:0 shipped
        kill n1
        start n1
        wait 320
        send n0 price:1 other two
        hold n0 n2
        wait 500
        kill n0
        publish n2 price:0 paid one
        join ann n2 price:0
        expect ann shipped",

    value_with_key_is_published_beside_frozen_node: "
        nodes 3
        freeze n0
        publish n1 price:0 paid one
        cut n2
        wait 10000
        send n2 price:1 alone two
        join ann n2 price:1
        expect ann alone",

    join_beside_frozen_node_skips_old_value: "
        nodes 3
        join bob n2 price:1
        publish n0 price:1 other
        wait 2000
        publish n0 price:0 old
        publish n1 price:0 new
        freeze n0
        join ann n2 price:0
        expect ann new",

    /// Ann's node has received neither `old` nor a marker behind it.
    join_during_cut_skips_old_value_afterwards: "
        nodes 3
        publish n0 price:0 old
        publish n2 price:0 new
        cut n2
        join ann n2 price:0
        heal n2
        recover 3
        expect ann !LINK new",

    /// The value is behind the last marker of its node.
    join_receives_value_with_its_reply: "
        nodes 3
        publish n1 price:0 old
        hold n0 n2
        publish n0 price:0 new
        freeze n0
        wait 1000
        join ann n2 price:0
        has ann new",

    /// Ann has `paid` from a replay, and no disk has it.
    replayed_message_arrives_once_after_power_cut: "
        nodes 3 with disks
        join ann n2 log:0
        publish n0 log:0 created
        leave ann
        wait 2000
        stall n0 n1 n2
        send n0 log:0 paid key
        join ann n2 log:0
        has ann created paid
        kill n0 n1 n2
        start n0 n1 n2
        recover 3
        publish n0 log:0 paid key
        publish n0 log:0 shipped
        join ann n2 log:0
        expect ann created paid shipped",

    /// Two nodes have `new` in memory, and no disk has it.
    unstored_value_hides_no_stored_one: "
        nodes 3 with disks
        publish n0 price:0 old
        stall n1 n2
        send n1 price:0 new
        wait 3000
        kill n0 n1 n2
        start n0 n1 n2
        recover 3
        join ann n2 price:0
        expect ann old",

    /// After the first kill, only copies in memory have `new`.
    unstored_copy_hides_no_stored_value: "
        nodes 4 with disks
        publish n0 price:0 old
        stall n1 n2 n3
        send n1 price:0 new
        kill n1
        wait 6000
        kill n0 n2 n3
        start n0 n1 n2 n3
        recover 4
        join ann n2 price:0
        expect ann old",

    /// `n1` announces `new` while `n3` joins, and `n3` then sends a spare copy with `old`.
    replaced_value_leaves_a_late_spare_copy: "
        nodes 4 with disks
        publish n3 price:0 old
        stall n3
        publish n1 price:0 new
        kill n0 n1 n2 n3
        start n0 n1 n2
        wait 4650
        start n3
        recover 4
        wait 13000
        read n1 price:0 new",

    /// The restored log continues behind the copy that Ann has read.
    restored_messages_arrive_without_eviction: "
        nodes 3 with disks
        join bob n2 log:0
        join ann n2 log:0
        publish n0 log:0 created
        leave ann
        hold n0 n1
        send n0 log:0 paid
        cut n0
        wait 10000
        publish n0 log:0 shipped
        kill n0
        release n0 n1
        heal n0
        wait 3000
        join ann n2 log:0
        leave ann
        start n0
        recover 3
        join ann n2 log:0
        expect ann created paid shipped",

    /// `n1` has announced its value long before `n0` restores the earlier one.
    restored_value_leaves_after_its_age: "
        nodes 2 with disks
        publish n1 price:1 other
        drain n1
        recover 1
        publish n0 price:0 old
        kill n0
        start n1
        wait 8000
        send n1 price:0 new
        wait 10000
        start n0
        recover 2
        wait 15000
        read n0 price:0 new",

    /// The copy on the disk of `n2` is longer than that of `n1`, by the deleted message.
    missed_deletion_spares_earlier_messages: "
        nodes 3 with disks
        publish n0 log:0 hello
        publish n0 log:0 spam
        drain n0
        recover 2
        wait 3000
        drain n2
        delete n1 log:0 spam
        kill n1
        start n1
        recover 1
        start n2
        recover 2
        read n1 log:0 hello",

    /// `n1` sends a spare copy to `n0` before it requests the notes.
    missed_deletion_reaches_spare_copy: "
        nodes 2 with disks
        publish n1 log:0 hello
        publish n1 log:0 spam
        wait 2000
        drain n1
        recover 1
        wait 7000
        delete n0 log:0 spam
        kill n0
        start n1
        recover 1
        wait 150
        start n0
        recover 2
        wait 4000
        read n1 log:0 hello
        kill n0 n1
        start n0 n1
        recover 2
        read n0 log:0 hello",

    /// `n2` becomes the keeper, but its answer does not reach `n0`.
    stored_copy_hides_no_message_confirmed_alone: "
        nodes 3 with disks
        publish n0 log:0 first
        signal n1
        wait 200
        mute n2 n0
        wait 100
        cut n2
        unmute n2 n0
        wait 25000
        publish n0 log:0 alone
        wait 2000
        kill n0 n2
        heal n2
        start n0 n1 n2
        wait 300
        read n0 log:0 first alone",

    /// Bob keeps his node draining.
    copy_on_last_draining_node_follows_deletion: "
        nodes 2
        publish n0 log:0 spam
        publish n0 log:0 hello
        join bob n1 log:1
        signal n1
        wait 500
        delete n0 log:0 spam
        kill n0
        read n1 log:0 hello",

    deleted_message_stays_deleted_after_repeat: "
        nodes 3
        publish n0 log:0 spam key
        delete n1 log:0 spam
        publish n2 log:0 spam key
        publish n2 log:0 hello
        read n0 log:0 hello",

    frozen_node_keeps_order_of_its_subscribers: "
        nodes 3
        join ann n2 log:0
        freeze n2
        wait 6000
        publish n0 log:0 1
        publish n1 log:0 2
        publish n0 log:0 3
        publish n1 log:0 4
        thaw n2
        expect ann 1 2 3 4",

    late_node_causes_report_for_its_messages: "
        nodes 3 with disks
        join ann n2 log:0
        leave ann
        publish n0 log:0 paid
        kill n0 n1 n2
        start n1 n2
        recover 2
        read n2 log:0 !unknown_start
        join ann n2 log:0
        has ann !unknown_start
        start n0
        recover 3
        read n2 log:0 paid",

    /// `n0` stores its copy while `n1` is frozen. `paid` is only in the next copy.
    outdated_stored_copy_causes_report: "
        nodes 2 with disks
        publish n1 log:0 created
        freeze n1
        wait 8000
        kill n0
        thaw n1
        start n0
        recover 2
        publish n1 log:0 paid
        kill n0 n1
        start n0
        wait 8000
        read n0 log:0 !no_answer created
        start n1
        recover 2
        read n0 log:0 created paid",

    /// `n0` removes its outdated copy from the store, and `n1` then continues that copy.
    continued_copy_is_stored_whole: "
        nodes 2 with disks
        publish n1 log:0 created
        freeze n1
        wait 8000
        kill n0
        thaw n1
        start n0
        recover 2
        publish n1 log:0 paid
        kill n0 n1
        start n0
        wait 8000
        start n1
        recover 2
        wait 5000
        kill n1
        wait 15000
        kill n0
        start n0
        wait 8000
        read n0 log:0 !no_answer created paid",

    /// `n2` restores a copy from the time of the freeze, and sends `n0` a spare one.
    outdated_spare_copy_hides_no_missing_value: "
        nodes 3 with disks
        publish n1 price:0 old
        freeze n1
        wait 8000
        kill n2
        thaw n1
        recover 2
        wait 3000
        publish n1 price:0 new
        kill n0 n1
        start n0 n2
        wait 90000
        join ann n0 price:0
        expect ann !MEMBER_LOST old",

    spare_copy_keeps_messages_after_deletion: "
        nodes 3
        publish n0 log:0 spam
        delete n0 log:0 spam
        publish n0 log:0 hello
        kill n0
        recover 2
        kill n1
        start n0
        recover 2
        read n2 log:0 hello",

    /// The new start of n3 knows the first start of n0 only as ended.
    new_node_misses_ended_starts_when_cut_off: "
        nodes 4
        publish n0 log:0 paid
        drain n0
        start n0
        recover 4
        drain n3
        start n3
        recover 4
        cut n3
        wait 15000
        read n3 log:0 !no_answer",

    kill_of_one_of_two_loses_nothing: "
        nodes 2 with disks
        join ann n0 log:0
        leave ann
        publish n0 log:0 paid
        send n0 other news
        wait 1500
        kill n0
        join ann n1 log:0
        expect ann paid",

    kill_during_change_of_keeper_loses_nothing: "
        nodes 4
        join ann n3 log:0
        publish n0 log:0 1
        drain n1
        publish n0 log:0 2
        kill n0
        recover 2
        expect ann 1 2",

    /// Ann reads the messages of both nodes together.
    subscriber_keeps_order_after_cut: "
        nodes 3
        join ann n2 log:0
        cut n2
        wait 6000
        publish n0 log:0 1
        publish n1 log:0 2
        publish n0 log:0 3
        unmute n0 n2
        unmute n2 n0
        wait 1000
        heal n2
        expect ann 1 2 3",

    /// The repeat comes from a start that the subscriber's position lacks.
    repeat_from_new_start_arrives_once: "
        nodes 3
        join ann n2 log:0
        leave ann
        publish n0 log:0 paid key
        drain n1
        start n1
        recover 3
        publish n1 log:0 paid key
        join ann n2 log:0
        expect ann paid",

    /// `paid` is evicted, and only copies that were made afterwards remain.
    repeat_of_evicted_message_arrives_once_after_restarts: "
        nodes 3
        join ann n2 short:0
        publish n0 short:0 paid key
        publish n0 short:0 a
        publish n0 short:0 b
        publish n0 short:0 c
        publish n0 short:0 d
        publish n0 short:0 e
        wait 3000
        publish n0 short:0 f other
        wait 3000
        drain n1
        start n1
        recover 3
        drain n0
        start n0
        recover 3
        leave ann
        join ann n0 short:0
        drain n2
        start n2
        recover 3
        drain n0
        start n0
        recover 3
        leave ann
        join ann n2 short:0
        send n1 short:0 paid key
        expect ann paid a b c d e f",

    /// n1's copy lacks the first message, so only the subscriber's position has its key.
    repeat_arrives_once_after_kill_without_keeper: "
        nodes 2
        join ann n0 log:0
        publish n0 log:0 first
        freeze n1
        wait 6000
        send n0 log:0 paid key
        wait 3000
        leave ann
        kill n0
        thaw n1
        send n1 log:0 paid key
        wait 6000
        join ann n1 log:0
        expect ann first paid",

    /// n3 has had no subscriber, so only Ann's position has the key when n0 is killed.
    repeat_arrives_once_after_move_and_kill: "
        nodes 4
        join ann n2 log:0
        publish n0 log:0 first
        hold n0 n1
        send n0 log:0 paid key
        wait 100
        leave ann
        join ann n3 log:0
        kill n0
        start n0
        wait 3000
        publish n1 log:0 paid key
        expect ann first paid",

    /// n0 has no keeper, because n2 drains. `shipped` tells n2 how far n0's log is copied.
    repeat_arrives_once_on_draining_node: "
        nodes 3
        join ann n2 log:0
        publish n0 log:0 first
        signal n2
        wait 300
        drain n1
        send n0 log:0 paid key
        wait 100
        send n0 log:0 shipped other
        wait 100
        signal n0
        wait 900
        send n2 log:0 paid key
        expect ann first paid shipped !MEMBER_LOST",

    /// n1 never hears that n2 has replaced it as n0's keeper. It offers n2 its outdated copy before
    /// n2 learns of n0's end.
    copy_gets_spare_despite_outdated_offer: "
        nodes 4
        publish n0 log:0 first
        mute n0 n1
        send n0 log:0 second
        wait 2500
        kill n0
        unmute n0 n1
        wait 200
        hold n0 n2
        start n0
        wait 1000
        release n0 n2
        recover 4
        kill n2
        start n2
        recover 4
        read n3 log:0 first second",

    message_stored_alone_arrives_after_cut: "
        nodes 3 with disks
        join ann n2 log:0
        leave ann
        cut n0
        wait 10000
        publish n0 log:0 alone
        join ann n2 log:0
        heal n0
        expect ann alone",

    /// n2 has replaced n1 as the keeper, but n1 has stored its copy without knowing that.
    later_copy_wins_when_restored_last: "
        nodes 3 with disks
        publish n0 log:0 paid
        hold n0 n1
        hold n1 n2
        wait 6000
        kill n0
        wait 6000
        kill n1 n2
        release n0 n1
        release n1 n2
        start n1
        wait 8000
        start n2
        recover 2
        read n1 log:0 paid
        read n2 log:0 paid",

    /// n2 begins to drain while it becomes the keeper, so its copy no longer follows the log.
    deletion_reaches_copy_of_former_keeper: "
        nodes 3 with disks
        join bob n1 other
        join cy n2 other
        publish n0 log:0 paid
        publish n0 log:0 secret
        signal n1
        wait 70
        signal n2
        wait 300
        delete n0 log:0 secret
        wait 1000
        kill n0
        wait 6000
        kill n1 n2
        start n0 n1 n2
        recover 3
        read n0 log:0 paid",

    /// The copy of `n1` is from before the freeze, and looks complete.
    node_without_witnesses_reports_no_answer: "
        nodes 2 with disks
        join ann n1 log:0
        publish n0 log:0 created
        publish n0 price:0 old
        leave ann
        freeze n0
        wait 8000
        kill n1
        thaw n0
        wait 8000
        publish n0 log:0 paid
        drain n0
        start n1
        wait 8000
        read n1 log:0 !no_answer created
        join bob n1 price:0
        has bob !LINK old
        join ann n1 log:0
        has ann created !no_answer
        start n0
        recover 2
        read n1 log:0 created paid
        expect ann created !no_answer paid",

    majority_has_witnesses_after_a_minute: "
        nodes 5 expecting 5
        kill n0 n1 n2 n3 n4
        start n0 n1
        wait 90000
        read n0 log:0 !no_answer
        start n2
        wait 50000
        read n0 log:0 !no_answer
        wait 20000
        read n0 log:0",

    /// `n1` is stopped during the second starts of the others.
    subscriber_receives_messages_of_unknown_start: "
        nodes 3 with disks
        join ann n1 log:0
        publish n0 log:0 created
        leave ann
        drain n0 n2 n1
        start n0 n2
        recover 2
        publish n0 log:0 paid
        publish n0 log:0 packed
        drain n0 n2
        start n1
        wait 8000
        join ann n1 log:0
        start n0 n2
        recover 3
        publish n2 log:0 shipped
        expect ann created !no_answer paid packed shipped",

    /// `n0` takes the start of `n1` for ended, and so does the position of its first reader.
    unstored_loss_of_unknown_start_causes_report: "
        nodes 3 with disks
        probe
        drain n0
        probe
        cut n0
        start n0
        probe
        heal n0
        probe
        kill n1
        probe
        kill n2
        probe
        meet",

    /// `n2` takes `n0` for dead, and hands it a copy of its own log.
    copy_of_own_log_replaces_no_stored_rows: "
        nodes 3 with disks
        probe
        cut n0
        probe
        kill n1
        probe
        heal n0
        probe
        drain n2
        probe
        kill n0
        probe
        meet",

    /// `n0` deletes a message while it is alone, and then becomes the keeper of its log.
    deletion_reaches_copy_from_absent_node: "
        nodes 3 with disks
        probe
        drain n0
        probe
        drain n1
        probe
        cut n0
        start n0
        probe
        heal n0
        probe
        drain n2
        probe
        meet",

    start_during_cut_reaches_subscriber: "
        nodes 3
        join ann n1 log:0
        publish n0 log:0 created
        cut n1
        wait 5000
        drain n0
        start n0
        wait 8000
        publish n0 log:0 paid
        drain n0
        heal n1
        recover 2
        wait 3000
        publish n2 log:0 shipped
        expect ann created paid shipped",

    /// `n2` has forgotten the start of `n0`, and the new start of `n1` has never heard of it.
    long_absence_causes_no_report: "
        nodes 3 with disks for values
        publish n0 price:0 old
        drain n0
        recover 2
        publish n1 price:0 new
        wait 1100000
        drain n1
        start n1
        recover 2
        join ann n1 price:0
        join bob n2 price:0
        start n0
        recover 3
        wait 15000
        expect ann new
        expect bob new",

    /// Only `n3` knows of `old`. Ann's node reaches it after she has received `new`.
    unknown_start_brings_no_earlier_value: "
        nodes 4
        join ann n1 price:0
        cut n1 n2
        wait 5000
        drain n0
        start n0
        wait 8000
        publish n0 price:0 old
        drain n0
        wait 2000
        heal n1 n2
        cut n3
        wait 10000
        publish n2 price:0 new
        expect ann new
        heal n3
        recover 3
        expect ann new !MEMBER_LOST",

    /// `n0` has begun and ended so long ago that positions omit its start.
    value_of_old_unknown_start_arrives: "
        nodes 3 for values
        drain n0
        join ann n1 price:0
        cut n1
        wait 5000
        start n0
        wait 8000
        publish n0 price:0 new
        drain n0
        wait 110000
        heal n1
        recover 2
        expect ann new",

    deletion_reaches_node_without_store: "
        nodes 3 with 2 disks
        publish n0 log:0 hello
        publish n0 log:0 spam
        wait 2000
        drain n0
        delete n1 log:0 spam
        drain n2 n1
        start n0
        wait 8000
        start n2
        wait 8000
        start n1
        recover 3
        wait 3000
        drain n0
        start n0
        recover 3
        read n1 log:0 hello",

    forgotten_deletion_reaches_new_disk: "
        nodes 3 with disks
        publish n0 log:0 spam
        wait 2000
        drain n0
        delete n1 log:0 spam
        purge n1 5100
        wait 2000
        drain n2 n1
        wipe n2
        start n0
        wait 8000
        stall n2
        start n2
        wait 8000
        start n1
        recover 3
        wait 3000
        read n1 log:0",

    /// The disk of `n0` lacks the generation of its last keeper.
    own_log_counts_after_change_of_keeper: "
        nodes 3 with disks
        publish n0 log:0 paid
        stall n0
        drain n1
        wait 1000
        kill n0 n2
        cut n0
        start n0 n1 n2
        wait 15000
        heal n0
        recover 3
        wait 3000
        read n1 log:0 paid
        drain n0
        start n0
        recover 3
        read n0 log:0 paid",

    /// The keeper's disk has `created`, but `paid` was on its way there.
    stored_copy_of_running_node_causes_report: "
        nodes 3 with disks
        publish n0 log:0 created
        wait 2000
        stall n1
        publish n0 log:0 paid
        kill n0 n1 n2
        start n1 n2
        recover 2
        wait 90000
        read n2 log:0 !unknown_start created
        drain n1
        start n1
        recover 2
        read n2 log:0 !unknown_start created
        start n0
        recover 3
        read n2 log:0 created paid",

    lost_disk_leaves_reports_only_for_its_values: "
        nodes 3 with disks for values
        publish n0 price:0 old
        wait 2000
        kill n0 n1 n2
        wipe n0
        start n0 n1 n2
        recover 3
        join ann n2 price:0
        has ann !MEMBER_LOST old
        wait 1100000
        join bob n2 price:0
        join cy n2 price:1
        expect bob !MEMBER_LOST old
        expect cy",

    /// `n1` restores its copy again when positions have long omitted the start.
    old_outdated_copy_replaces_no_stored_value: "
        nodes 3 with disks for values
        publish n0 price:0 old
        wait 3000
        stall n1
        publish n0 price:0 new
        kill n0 n1 n2
        start n1 n2
        wait 1100000
        drain n1
        start n1
        recover 2
        start n0
        recover 3
        join ann n2 price:0
        expect ann new",

    value_without_copy_arrives_after_long_absence: "
        nodes 3 with disks for values
        join ann n1 price:0
        cut n0
        wait 10000
        publish n0 price:0 alone
        kill n0
        heal n0
        wait 1100000
        start n0
        recover 3
        expect ann alone",

    deletion_reaches_disk_of_keeper: "
        nodes 3 with disks
        publish n0 log:0 hello
        publish n0 log:0 spam
        wait 2000
        delete n2 log:0 spam
        kill n0 n1 n2
        wipe n0
        start n0 n1 n2
        recover 3
        read n2 log:0 !unknown_start hello",

    lost_disk_loses_no_stored_message: "
        nodes 3 with disks
        probe
        wait 2000
        kill n0 n1 n2
        wipe n2
        meet",

    damaged_disk_loses_no_stored_message: "
        nodes 3 with disks
        probe
        wait 2000
        kill n0 n1 n2
        damage n2
        meet",

    outdated_disk_loses_no_stored_message: "
        nodes 3 with disks
        probe
        snapshot n2
        probe
        wait 2000
        kill n0 n1 n2
        rewind n2
        meet",

    disk_of_earlier_start_loses_nothing: "
        nodes 3 with disks
        probe
        snapshot n2
        drain n2
        start n2
        recover 3
        probe
        wait 2000
        kill n0 n1 n2
        rewind n2
        meet",

    kill_causes_no_report: "
        nodes 3 with disks
        probe
        kill n0
        probe
        start n0
        probe
        meet
        reports 0",

    rolling_restart_causes_no_report: "
        nodes 3 with disks
        probe
        drain n0
        start n0
        probe
        recover 3
        drain n1
        start n1
        probe
        recover 3
        drain n2
        start n2
        probe
        meet
        reports 0",

    lost_zone_causes_no_report: "
        nodes 5 with disks in 3 zones expecting 5
        probe
        kill n0 n3
        probe
        recover 3
        drain n1
        start n1
        probe
        meet
        reports 0",

    outdated_expect_causes_no_report: "
        nodes 5 with disks expecting 5
        probe
        drain n4
        recover 4
        drain n3
        recover 3
        probe
        drain n0
        start n0
        probe
        recover 3
        drain n1
        start n1
        probe
        recover 3
        drain n2
        start n2
        probe
        reports 0",

    /// `n0` to `n2` replace the other three, one after the other.
    replacement_without_disks_causes_no_report: "
        nodes 6 expecting 3
        drain n0 n1 n2
        recover 3
        probe
        start n0
        probe
        recover 4
        drain n3
        start n1
        probe
        recover 4
        drain n4
        start n2
        probe
        recover 4
        drain n5
        probe
        meet
        reports 0",

    wrong_clock_at_start_deletes_nothing: "
        nodes 3 with disks
        publish n0 log:0 paid
        wait 3000
        kill n0 n1 n2
        clock 25 n0
        start n0 n1 n2
        wait 15000
        clock 0 n0
        recover 3
        wait 15000
        read n1 log:0 paid
        kill n0
        wait 10000
        read n1 log:0 paid",

    wrong_clocks_hide_messages_through_two_starts: "
        nodes 3 with disks
        join ann n1 log:0
        leave ann
        publish n0 log:0 paid
        wait 3000
        kill n0 n1 n2
        clock 25 n0 n1 n2
        start n0 n1 n2
        recover 3
        join ann n1 log:0
        expect ann !evicted
        kill n0 n1 n2
        start n0 n1 n2
        recover 3
        clock 0 n0 n1 n2
        wait 15000
        read n1 log:0 paid
        kill n0
        wait 10000
        read n1 log:0 paid",

    restart_after_long_stop_keeps_new_messages: "
        nodes 1 with disks
        publish n0 log:0 expired
        kill n0
        clock 25 n0
        start n0
        recover 1
        publish n0 log:0 paid
        wait 2000
        kill n0
        start n0
        recover 1
        read n0 log:0 !evicted paid",

    messages_from_a_slow_clock_survive_its_correction: "
        nodes 1 with disks
        publish n0 log:0 created
        clock -25 n0
        wait 13000
        publish n0 log:0 paid
        clock 0 n0
        wait 13000
        kill n0
        start n0
        recover 1
        read n0 log:0 created paid",

    /// The starts without rules have stored no log, so the read reports them.
    start_without_rules_deletes_nothing: "
        nodes 3 with disks
        publish n0 log:0 paid
        wait 3000
        kill n0 n1 n2
        forget n0 n1 n2
        start n0 n1 n2
        wait 15000
        kill n0 n1 n2
        start n0 n1 n2
        wait 15000
        kill n0 n1 n2
        remember n0 n1 n2
        start n0 n1 n2
        recover 3
        read n1 log:0 !unknown_start paid",

    /// The clocks make the second start of `n0` look old, so positions omit it.
    replay_gets_behind_an_old_start: "
        nodes 2 with disks with pages
        join ann n1 log:0
        leave ann
        drain n0
        start n0
        recover 2
        publish n0 log:0 one
        publish n0 log:0 two
        drain n0
        start n0
        recover 2
        publish n1 log:0 three
        publish n1 log:0 four
        wait 3000
        kill n0 n1
        clock 25 n0 n1
        start n0 n1
        recover 2
        clock 0 n0 n1
        wait 5000
        join ann n1 log:0
        expect ann one two three four",

    value_from_a_slow_clock_replaces_an_earlier_one: "
        nodes 3 with disks
        kill n2
        publish n0 price:0 old
        kill n0 n1
        clock -25 n2
        start n0 n1 n2
        wait 8000
        send n2 price:0 new
        wait 1000
        clock 0 n2
        recover 3
        wait 3000
        join ann n1 price:0
        expect ann new",

    jump_of_a_clock_forgets_no_key: "
        nodes 3 with disks
        join ann n2 log:0
        publish n0 log:0 paid key
        clock 25 n1
        wait 1500
        send n1 log:0 paid key
        wait 5000
        clock 0 n1
        recover 3
        expect ann paid
        delete n0 log:0 paid
        read n1 log:0",

    /// The others refuse `n0` until they have forgotten it.
    forgotten_node_keeps_its_stored_messages: "
        nodes 3 with disks
        publish n0 log:0 created
        publish n0 log:0 deleted
        publish n0 log:0 paid
        clock 1 n0
        wait 700000
        delete n1 log:0 deleted
        clock 0 n0
        recover 3
        wait 15000
        read n0 log:0 created paid
        read n1 log:0 created paid",

    frozen_and_forgotten_node_applies_deletions: "
        nodes 3 with disks
        publish n0 log:0 deleted
        publish n0 log:0 paid
        freeze n0
        wait 700000
        delete n1 log:0 deleted
        thaw n0
        recover 3
        read n1 log:0 paid
        read n0 log:0 paid",

    read_only_disk_confirms_nothing: "
        nodes 3 with disks
        publish n0 log:0 created
        protect n0 n1 n2
        unconfirmed n0 log:0 paid",

    /// `short:0` keeps five messages. The first of the new ones is larger than the one it evicts.
    full_disk_stores_again_after_evictions: "
        nodes 1 with disks
        publish n0 short:0 one
        publish n0 short:0 the-second-message-is-the-largest-one-of-all
        publish n0 short:0 three
        publish n0 short:0 four
        publish n0 short:0 five
        wait 2000
        fill n0
        unconfirmed n0 short:0 the-sixth-message
        send n0 short:0 seven
        wait 2000
        publish n0 short:0 eight
        kill n0
        start n0
        recover 1
        read n0 short:0 four five the-sixth-message seven eight",

    /// Ann's position omits the second start of `n2`, which has used only another topic.
    omitted_start_costs_no_message: "
        nodes 3
        join ann n0 log:0
        publish n2 log:0 created
        expect ann created
        leave ann
        drain n2
        start n2
        recover 3
        publish n2 log:1 other
        kill n2
        start n2
        recover 3
        publish n2 log:0 paid
        drain n2
        start n2
        recover 3
        wait 5000
        join ann n1 log:0
        expect ann created paid
        leave ann
        publish n2 log:0 shipped
        join ann n2 log:0
        expect ann created paid shipped",
}
