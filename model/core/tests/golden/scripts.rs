//! The list of the scripts, with a test for each.

use std::path::PathBuf;

use itertools::Itertools;

use super::{Outcome, Runner};

/// Returns the directory of the scripts.
fn scripts() -> PathBuf {
    raft_testing::repository("model/core/tests/scripts")
}

fn run(topic: &str, sentence: &str) -> Outcome {
    let script = scripts().join(topic).join(sentence);
    if std::env::var_os("BLESS").is_some() {
        let commands = std::fs::read_to_string(&script)?;
        std::fs::write(&script, goldenscript::generate(&mut Runner::default(), &commands)?)?;
    }
    Ok(goldenscript::run(&mut Runner::default(), script)?)
}

/// Defines one test per script, and the list of all scripts.
macro_rules! scripts {
    ($($topic:ident: $($sentence:ident)+;)+) => {
        $(mod $topic {
            $(#[test]
            fn $sentence() -> super::Outcome {
                super::run(stringify!($topic), stringify!($sentence))
            })+
        })+

        const SCRIPTS: &[(&str, &[&str])] =
            &[$((stringify!($topic), &[$(stringify!($sentence)),+]),)+];
    };
}

scripts! {
    election:
        a_candidate_wins_with_the_votes_of_a_majority
        a_candidate_with_a_stale_log_gets_no_vote
        a_candidate_yields_to_the_leader_of_its_term
        a_higher_term_deposes_a_leader
        a_server_alone_elects_itself_when_its_vote_is_durable
        a_server_votes_for_one_candidate_in_a_term
        a_stale_candidate_is_refused_and_learns_the_newer_term
        a_vote_for_an_earlier_candidacy_does_not_count
        a_vote_survives_a_crash
        a_vote_that_was_lost_in_a_crash_was_never_cast
        after_a_split_vote_the_next_candidate_wins
        of_two_logs_of_the_same_last_term_the_longer_is_more_up_to_date
        request_vote_leaves_only_when_its_term_and_log_are_durable
        the_election_timer_is_of_no_concern_to_a_leader
        who_votes_for_the_leader_of_figure_7;
    replication:
        a_command_is_replicated_then_committed_then_applied
        a_conflicting_suffix_is_replaced
        a_heartbeat_that_overtakes_the_probe_repeats_one_batch
        a_late_acknowledgement_does_not_lower_match_index
        a_late_append_entries_does_not_truncate
        a_late_refusal_is_ignored
        a_leader_probes_before_it_sends_ahead
        a_lost_batch_is_found_by_the_next_heartbeat
        a_proposal_is_refused_where_nobody_leads
        a_repeated_append_entries_changes_nothing
        a_stale_leader_is_refused_and_steps_down
        batches_that_overtake_each_other_are_sorted_out
        each_log_of_figure_7_is_repaired_after_at_most_one_refusal
        entries_travel_in_batches_within_a_window
        next_index_does_not_go_back_behind_match_index;
    commitment:
        a_state_machine_may_report_an_index_again
        a_committed_entry_is_applied_when_it_is_durable_here
        a_committed_entry_is_applied_when_the_term_is_durable_too
        a_durable_write_does_not_vouch_for_an_entry_that_replaced_its_own
        a_follower_commits_no_further_than_the_last_entry_of_the_request
        a_leader_does_not_commit_an_older_terms_entry_by_counting_replicas_figure_8
        a_leader_with_a_new_term_commits_nothing_until_its_blank_entry_is_replicated
        a_leaders_own_entry_counts_when_it_is_on_its_disk
        a_refused_append_entries_commits_nothing
        an_entry_may_be_committed_before_it_is_on_the_leaders_own_disk
        an_entry_of_the_leaders_own_term_commits_all_before_it_figure_8_e
        two_of_five_servers_are_no_majority;
    persistence:
        entries_before_an_overwritten_one_still_wait_for_their_write
        a_crash_takes_only_what_was_not_durable
        a_repeated_append_is_answered_at_once_and_confirms_only_what_is_durable
        a_repeated_request_vote_is_answered_only_when_the_vote_is_durable
        a_restarted_server_remembers_term_vote_and_log
        one_answer_of_the_disk_may_finish_several_writes
        what_a_state_machine_has_kept_is_committed;
    snapshots:
        a_follower_whose_next_entry_was_compacted_gets_one_snapshot
        a_snapshot_refused_for_its_old_term_is_not_taken_for_installed
        a_follower_that_lags_behind_is_sent_the_snapshot
        a_heartbeat_repeats_a_snapshot_that_was_lost
        a_leader_does_not_forget_the_term_of_its_last_included_entry
        a_log_that_has_the_last_included_entry_keeps_what_follows_it
        a_log_without_the_last_included_entry_is_discarded
        a_server_compacts_its_log_behind_a_snapshot
        a_snapshot_covers_only_what_was_applied
        a_snapshot_is_acknowledged_and_restored_when_it_is_durable
        a_snapshot_that_was_overtaken_does_not_move_the_base_back
        a_stale_snapshot_changes_nothing
        a_write_before_a_snapshot_vouches_for_nothing_of_it
        append_entries_may_reach_into_the_compacted_prefix;
    reads:
        an_answer_to_an_earlier_leadership_proves_nothing_for_a_later_one
        a_read_during_a_transfer_waits_for_what_is_committed
        a_read_is_served_after_a_round_of_heartbeats
        a_read_needs_a_majority_of_all_servers
        a_read_waits_until_its_index_is_applied
        a_server_that_does_not_lead_refuses_reads
        answers_to_an_earlier_round_do_not_count
        any_answer_of_a_later_round_proves_leadership
        a_learner_does_not_confirm_a_read
        a_snapshot_confirms_only_reads_that_began_before_it
        no_read_before_an_entry_of_the_own_term_is_committed
        waiting_reads_are_refused_when_the_leader_steps_down;
    wrong_inputs:
        timeout_now_of_a_second_leader_is_rejected
        a_leader_that_lacks_what_is_committed_is_rejected
        a_message_that_contradicts_itself_is_rejected
        a_second_leader_of_a_term_is_rejected
        a_server_does_not_start_from_what_contradicts_itself
        a_server_halts_rather_than_contradict_itself
        a_message_of_the_server_itself_is_rejected
        an_acknowledgement_of_what_was_never_sent_is_rejected;
    pre_vote:
        a_late_pre_vote_does_not_disturb_the_leader
        a_pre_candidate_that_grants_a_vote_follows
        a_pre_vote_changes_nothing_at_the_server_that_gives_it
        a_pre_vote_needs_a_log_that_is_up_to_date
        a_refusal_brings_the_pre_candidate_to_the_newer_term
        a_server_alone_needs_nobody_elses_pre_vote
        a_server_asks_before_it_enters_a_new_term
        a_server_that_has_lost_its_leader_gives_a_pre_vote
        a_server_that_was_cut_off_does_not_depose_the_leader
        pre_votes_count_only_for_the_term_in_which_they_were_asked;
    check_quorum:
        a_leader_hears_a_follower_that_receives_a_snapshot
        a_leader_that_hears_no_majority_steps_down
        a_leader_that_is_heard_and_hears_nobody_gives_way
        a_server_in_contact_with_its_leader_grants_no_vote
        an_answer_of_an_earlier_term_proves_no_contact;
    leadership_transfer:
        a_leader_hands_over_to_a_server_that_has_everything
        a_leader_that_hands_over_refuses_proposals_until_the_attempt_ends
        a_transfer_is_refused_with_its_reason
        the_target_is_brought_up_to_date_first
        timeout_now_of_an_earlier_term_is_ignored;
    membership:
        a_candidate_asks_no_learner
        a_joint_configuration_is_left_only_when_both_majorities_have_it
        a_learner_that_never_answered_has_not_caught_up
        a_learner_whose_log_is_committed_starts_no_election
        a_learner_with_an_uncommitted_entry_campaigns_until_it_has_committed
        a_removed_server_starts_no_election_for_its_uncommitted_entries
        a_change_of_learners_is_under_way_until_it_is_committed
        a_server_that_is_no_member_starts_no_election
        a_change_is_refused_with_its_reason
        a_configuration_that_is_overwritten_is_not_in_force_any_more
        a_leader_that_is_removed_steps_down_when_that_is_committed
        a_new_server_learns_first_and_votes_later
        a_server_that_is_removed_may_be_needed_once_more
        members_that_are_overwritten_behind_other_entries_are_not_in_force_any_more
        the_new_voters_alone_commit_nothing_in_a_joint_configuration
        the_next_leader_finishes_a_change;
}

/// Every script file is in the list above, because a script that no test runs shows nothing.
#[test]
fn every_script_is_run() -> Outcome {
    let listed = SCRIPTS.iter().flat_map(|(topic, sentences)| {
        sentences.iter().map(move |sentence| scripts().join(topic).join(sentence))
    });
    let mut present = Vec::new();
    for topic in std::fs::read_dir(scripts())? {
        for script in std::fs::read_dir(topic?.path())? {
            present.push(script?.path());
        }
    }
    assert_eq!(present.into_iter().sorted().collect_vec(), listed.sorted().collect_vec());
    Ok(())
}
