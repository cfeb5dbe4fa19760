//! Whether another answer of a rule would change a result.

use raft_checker::evidence::decisive_answers::{ChangedAnswer, RuleAnswers, ask};
use raft_core::{Rule, Rules as _};

#[test]
fn an_answer_is_decisive_if_another_one_changes_the_result() {
    let run = |rules: &ChangedAnswer| {
        let vote = rules.holds(Rule::OneVotePerTerm, true);
        // Its answer matters only if there is no vote.
        let other = rules.holds(Rule::CandidateUpToDate, false);
        (vote || other, rules.value(Rule::FollowerCommit, 0).min(1))
    };
    let answers = |yes, no, decisive| RuleAnswers { yes, no, decisive };
    let expected = vec![
        (Rule::OneVotePerTerm, answers(1, 0, 1)),
        (Rule::CandidateUpToDate, answers(0, 1, 0)),
        (Rule::FollowerCommit, answers(1, 0, 1)),
    ];
    assert_eq!(ask(run), ((true, 0), expected));
}
