//! Selects the checks and test suites that a change can affect. When in doubt, it selects everything.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use super::plan::{Check, Plan};
use crate::repository::PLAN;

/// The files and directories that define how everything is built and checked.
const GLOBAL: [&str; 5] = ["Cargo.toml", "Cargo.lock", ".cargo", ".ci", PLAN];

/// A change whose effect is limited to the checks that read its files.
pub(crate) struct LocalChange {
    root: PathBuf,
    /// Canonical paths, because crates reach some of their inputs through symbolic links.
    files: Vec<PathBuf>,
}

impl LocalChange {
    /// Returns `None` if the change may affect any check.
    pub(crate) fn new(root: &Path, changed: &[String], plan: &Plan) -> Option<LocalChange> {
        let declared: BTreeSet<_> = plan.checks.iter().flat_map(Check::inputs).collect();
        let declared: Vec<_> =
            declared.iter().flat_map(|it| root.join(it).canonicalize()).collect();
        let local = |name: &String| {
            let is_global = GLOBAL.iter().any(|global| Path::new(name).starts_with(global));
            // Inputs are listed from today's tree, which does not show who used a deleted file or an old link.
            let is_regular = root.join(name).symlink_metadata().ok()?.is_file();
            let file = root.join(name).canonicalize().ok()?;
            // The check of the pages declares no inputs, so it always runs.
            let is_known = file.extension().is_some_and(|it| it == "md")
                || declared.iter().any(|input| file.starts_with(input));
            // Cargo unifies features, so one manifest can change the dependencies of other crates.
            let is_manifest = file.ends_with("Cargo.toml");
            (is_regular && is_known && !is_global && !is_manifest).then_some(file)
        };
        let files = changed.iter().map(local).collect::<Option<_>>()?;
        Some(LocalChange { root: root.to_owned(), files })
    }

    /// Returns the check without its unaffected test suites, or `None` if nothing of it is affected.
    pub(crate) fn narrow(&self, mut check: Check) -> Option<Check> {
        if check.inputs().next().is_none() || self.touches(&check.reads) {
            return Some(check);
        }
        check.tests.retain(|_, inputs| self.touches(inputs));
        (!check.tests.is_empty()).then_some(check)
    }

    fn touches(&self, inputs: &BTreeSet<PathBuf>) -> bool {
        let mut inputs = inputs.iter().flat_map(|input| self.root.join(input).canonicalize());
        inputs.any(|input| self.files.iter().any(|file| file.starts_with(&input)))
    }
}

#[cfg(test)]
mod tests {
    use raft_testing::repository;

    use super::*;
    use crate::run::plan::ours;

    fn change(file: &str) -> Option<LocalChange> {
        LocalChange::new(&repository(""), &[file.to_owned()], ours())
    }

    fn narrowed(check: &str, file: &str) -> Option<Check> {
        let check = ours().checks.iter().find(|it| it.name == check).unwrap();
        change(file).expect("the change is local").narrow(check.clone())
    }

    fn tested_after(file: &str) -> Vec<String> {
        let tested = narrowed("tests", file).into_iter().flat_map(|it| it.tests.into_keys());
        // It depends on every crate, and has no tests.
        tested.filter(|it| it != "workspace-hack").collect()
    }

    #[test]
    fn a_change_tests_its_crate_and_the_dependants() {
        assert_eq!(tested_after("other-rafts/course/src/lib.rs"), ["raft-course", "raftcheck"]);
        let library = tested_after("impl/checked-raft/src/feed.rs");
        assert_eq!(library, ["checked-raft", "raft-chaos", "raft-gate", "raft-host-models"]);
    }

    #[test]
    fn a_changed_test_does_not_affect_dependants() {
        assert_eq!(tested_after("impl/node/tests/startup.rs"), ["raft-node"]);
    }

    #[test]
    fn a_file_that_is_embedded_through_a_link_affects_the_checks_of_that_crate() {
        assert!(narrowed("smoke configurations", "specs/configs/figure-3.toml").is_some());
    }

    #[test]
    fn the_proof_is_affected_by_the_core_and_not_by_the_library() {
        assert!(narrowed("proof", "model/core/src/commit.rs").is_some());
        assert!(narrowed("proof", "impl/checked-raft/src/feed.rs").is_none());
    }

    #[test]
    fn the_host_models_are_affected_by_the_node_and_not_by_the_checker() {
        for model in ["lifecycle model", "log model", "requests model"] {
            assert!(narrowed(model, "impl/node-core/src/lib.rs").is_some(), "{model}");
            assert!(narrowed(model, "programs/raftgate/src/model.rs").is_some(), "{model}");
            assert!(narrowed(model, "model/checker/src/lib.rs").is_none(), "{model}");
        }
    }

    #[test]
    fn a_change_of_the_library_or_raftctl_runs_chaos() {
        for file in ["impl/checked-raft/src/feed.rs", "impl/kv/src/bin/raftctl/backup.rs"] {
            assert!(narrowed("chaos", file).is_some(), "{file}");
        }
    }

    #[test]
    fn a_check_without_declared_inputs_is_always_affected() {
        assert!(narrowed("pages and layout", "docs/glossary.md").is_some());
    }

    #[test]
    fn build_settings_and_deleted_linked_or_undeclared_files_affect_everything() {
        let settings = ["Cargo.lock", ".ci/check", "impl/kv/Cargo.toml"];
        for file in settings.into_iter().chain(["impl/kv/src/gone.rs", "adapters", "clippy.toml"]) {
            assert!(change(file).is_none(), "{file}");
        }
    }
}
