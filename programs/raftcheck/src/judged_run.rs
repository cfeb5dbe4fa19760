//! The verdict on a run of raft-core or of a mutant. `raftcheck replay`, its page and the stepper all show this one.

use raft_checker::evidence::damage::protocol;
use raft_checker::evidence::mutants::Mutant;
use raft_checker::fair_runs::Fairness;
use raft_checker::query::{Kind, Query};
use raft_checker::runs::cause::Cause;
use raft_checker::runs::explanation;
use raft_checker::runs::lasso::Lasso;
use raft_checker::runs::replay::{Replay, ReplayError};
use raft_cli::text::printable;
use raft_core::{Index, NodeId};
use raft_support::quantity::counted;
use raft_support::text_width::wrap;
use raft_trace::{ClusterTrace, LassoMarks, Subject};
use raft_verify_clusters::counterexample::ExplainedRun;
use raft_verify_clusters::{liveness, queries};
use raft_view::ending::title;
use raft_view::properties::{Property, PropertySet};
use raft_view::protocol::Protocol;
use raft_view::run::Run;

/// A run with its verdict.
pub(crate) struct JudgedRun {
    /// The run. If it cannot recover, it goes on to the end of its loop.
    pub(crate) trace: ClusterTrace,
    /// What a file needs besides, so that its replay has the same verdict.
    pub(crate) subject: Subject,
    pub(crate) replay: Replay,
    /// The run for tables and diagrams, with its marks.
    pub(crate) run: Run,
    /// The name of the violated property or query, if there is one.
    pub(crate) violated: Option<String>,
    /// Whole lines about the mutant, and about marks of the file that are wrong.
    pub(crate) notes: String,
    pub(crate) explanation: String,
    /// The rules that the violating step of a built-in property evaluates, as whole lines.
    pub(crate) rules: String,
    /// The places in the logs that violate the user's invariant in the violating step.
    pub(crate) violating: Vec<(NodeId, Index)>,
}

impl JudgedRun {
    /// Judges a run by the built-in properties of its steps alone. It need not begin with empty disks.
    pub(crate) fn of_steps(trace: ClusterTrace, replay: Replay, width: usize) -> JudgedRun {
        JudgedRun {
            subject: Subject::default(),
            run: Run::from(&replay),
            violated: replay
                .violation()
                .and_then(|it| it.1.iter().next())
                .map(|it| title(it).to_owned()),
            notes: String::new(),
            explanation: explanation::explain_violation(&replay, width),
            rules: String::new(),
            violating: Vec::new(),
            trace,
            replay,
        }
    }

    /// A run may show harm that no property names, such as a needless step-down. Its wrong steps must not look healthy.
    fn mark_wrong_steps(&mut self, protocol: &dyn Protocol) {
        if self.violated.is_none()
            && let Some(cause) = Cause::of(&self.trace, protocol)
            && let Some(sentence) = cause.sentence_without_failure()
        {
            self.run.also_wrong = cause.wrong_steps;
            self.explanation += &line(&format!("> {sentence}"));
        }
    }

    /// Returns the verdict in one sentence.
    pub(crate) fn verdict(&self) -> String {
        let steps = counted(self.replay.steps.len() as u64, "step");
        match &self.violated {
            Some(name) => format!("VIOLATED: {name}."),
            None if self.run.also_wrong.is_empty() => format!("{steps}, and nothing is violated."),
            None => format!("{steps}: no property is violated so far, but a step is wrong."),
        }
    }
}

/// What runs are judged by, beside the built-in properties.
pub(crate) struct Judge<'a> {
    pub(crate) mutant: Option<&'a Mutant>,
    /// A lasso is about the first of them, or without any about `can-recover`.
    pub(crate) queries: &'a [Query],
    /// The columns of the explanation.
    pub(crate) width: usize,
}

impl Judge<'_> {
    /// Judges a run. `marks` is the claim of its file that it is a lasso.
    pub(crate) fn judge(
        &self,
        trace: &ClusterTrace,
        marks: Option<LassoMarks>,
    ) -> Result<JudgedRun, ReplayError> {
        let replay = queries::replay(trace, self.mutant)?;
        let mut notes = self.mutant.map_or_default(|it| {
            line(&format!("The servers run the mutant {}: {}.", it.id, it.wrong))
        });
        let mut judged = match marks.map(|it| self.check_lasso(trace, &replay, it)) {
            Some(Ok(lasso)) => self.of_lasso(&lasso, self.queries.first())?,
            wrong_marks => {
                notes.extend(
                    wrong_marks
                        .and_then(Result::err)
                        .map(|it| line(&format!("{it}. It is replayed as an ordinary trace."))),
                );
                self.without_marks(trace, replay)?
            }
        };
        judged.subject.mutant = self.mutant.map(|it| it.id.clone());
        Ok(JudgedRun { notes, ..judged })
    }

    fn without_marks(
        &self,
        trace: &ClusterTrace,
        replay: Replay,
    ) -> Result<JudgedRun, ReplayError> {
        let protocol = protocol(self.mutant);
        let mut claims = self.queries.iter().filter(|it| it.kind != Kind::Reachable);
        let first_subject = claims.clone().next().map_or_default(Query::subject);
        let Some((query, evidence)) =
            claims.find_map(|it| Some((it, it.first_evidence(trace, protocol)?)))
        else {
            let explained = ExplainedRun::new(trace, &replay, protocol, None);
            if let Some(lasso) = explained.lasso() {
                return self.of_lasso(lasso, None);
            }
            let mut judged = self.of_built_in(&explained, trace, &replay, replay.clone());
            judged.mark_wrong_steps(protocol);
            return Ok(JudgedRun { subject: first_subject, ..judged });
        };
        let is_liveness = query.kind == Kind::Liveness;
        let stem =
            ClusterTrace { actions: trace.actions[..evidence.step].to_vec(), ..trace.clone() };
        // The whole run comes first, so that a user who steps on from a violation keeps those steps.
        let mut lassos = [trace, &stem].into_iter().filter(|_| is_liveness);
        if let Some(lasso) = lassos.find_map(|it| {
            Lasso::find(it, Some(query), protocol, Fairness::default())
                .filter(|it| it.marks.is_violation)
        }) {
            return self.of_lasso(&lasso, Some(query));
        }
        let what = if is_liveness { "liveness property" } else { "invariant" };
        let mut judged = JudgedRun::of_steps(trace.clone(), replay, self.width);
        judged.run.violation = evidence.step.checked_sub(1).map(|it| (it, PropertySet::default()));
        judged.run.contradicted = None;
        let headline = line(&format!("The {what} `{}` is VIOLATED.", query.text));
        Ok(JudgedRun {
            subject: query.subject(),
            violated: Some(queries::name(query)),
            explanation: headline + &queries::values(evidence.step, &evidence.values),
            violating: evidence.entries,
            ..judged
        })
    }

    /// `stem` is the replay that `explained` is about, and `whole` that of `trace`, which may go on to a loop.
    fn of_built_in(
        &self,
        explained: &ExplainedRun<'_>,
        trace: &ClusterTrace,
        stem: &Replay,
        whole: Replay,
    ) -> JudgedRun {
        JudgedRun {
            run: explained.run(),
            violated: explained.violated().map(|it| title(it).to_owned()),
            explanation: explained.explanation(self.width),
            // The last step before the faults end says nothing about the cause of a loop.
            rules: explained.lasso().map_or_else(
                || explanation::explain_asked_rules(stem, self.width),
                |_| String::new(),
            ),
            ..JudgedRun::of_steps(trace.clone(), whole, self.width)
        }
    }

    /// Checks the claim of a file's marks. The error is a sentence without a full stop.
    fn check_lasso(
        &self,
        trace: &ClusterTrace,
        replay: &Replay,
        marks: LassoMarks,
    ) -> Result<Lasso, String> {
        const NO_LASSO: &str = "The trace is not, or is no longer, a fair lasso";
        let (query, protocol) = (self.queries.first(), protocol(self.mutant));
        if query.is_some_and(|it| it.kind != Kind::Liveness) {
            return Err(format!("{NO_LASSO}: it is about an invariant"));
        }
        let lasso = Lasso::check(trace.clone(), marks, query, protocol)
            .map_err(|error| format!("{NO_LASSO}: {}", printable(&error.to_string())))?;
        // The check of a query with a mutant skips the built-in properties.
        let has_built_in = self.mutant.is_none() || query.is_none();
        let is_violated = || {
            has_built_in
                && (replay.violation().is_some() || !replay.broken_in_last_state().is_empty())
                || query.is_some_and(|it| it.first_evidence(trace, protocol).is_some())
        };
        if !lasso.marks.is_violation && is_violated() {
            let reason = "The trace is marked as harmless, but it violates a property under the default fairness";
            return Err(reason.to_owned());
        }
        Ok(lasso)
    }

    /// Explains a lasso of a liveness query, or of `can-recover` if there is no query.
    fn of_lasso(&self, lasso: &Lasso, query: Option<&Query>) -> Result<JudgedRun, ReplayError> {
        let (protocol, stem, is_violation) =
            (protocol(self.mutant), liveness::stem(lasso), lasso.marks.is_violation);
        let whole = queries::replay(&lasso.trace, self.mutant)?;
        let mut subject = query.map_or_default(Query::subject);
        subject.lasso = Some(lasso.marks);
        if query.is_none() && is_violation {
            let replay = queries::replay(&stem, self.mutant)?;
            let explained = ExplainedRun::new(&stem, &replay, protocol, Some(lasso));
            return Ok(JudgedRun {
                subject,
                ..self.of_built_in(&explained, &lasso.trace, &replay, whole)
            });
        }
        let name = query.map_or(Property::CanRecover.name().to_owned(), queries::name);
        let property =
            query.map_or(name.clone(), |it| format!("The liveness property `{}`", it.text));
        let result = if is_violation {
            "is VIOLATED"
        } else {
            "holds with probability 1 only: not in this fair run"
        };
        let evidence =
            query.filter(|_| is_violation).and_then(|it| it.first_evidence(&stem, protocol));
        let values = evidence.map_or_default(|it| queries::values(it.step, &it.values));
        Ok(JudgedRun {
            subject,
            run: lasso.run(protocol),
            violated: is_violation.then_some(name),
            explanation: line(&format!("{property} {result}."))
                + &values
                + &lasso.explain(self.width),
            ..JudgedRun::of_steps(lasso.trace.clone(), whole, self.width)
        })
    }
}

fn line(text: &str) -> String {
    wrap(text, "") + "\n"
}
