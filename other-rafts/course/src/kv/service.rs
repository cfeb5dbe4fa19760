//! Finds the package of a key/value service, and instruments its copy.

use itertools::Itertools as _;

use crate::build::embedded::embedded;
use crate::build::go_imports::GoHeader;
use crate::build::solution::{MAKE, Solution, go_files};
use crate::build::sources::Files;

/// The harness files that are copied into every generated test: the key/value harness's own, and those that it shares
/// with the Raft lab.
pub(super) const IN_TESTS: [&[(&str, &str)]; 2] = [
    embedded!("../../go/kv/"; "replay.go" "steps.go" "world.go" "clerk.go" "server.go" "network.go"),
    embedded!("../../go/"; "clock.go" "labrpc.go" "fields.go"),
];

pub(super) const REST_OF_HARNESS: [&[(&str, &str)]; 2] = [
    embedded!("../../go/kv/"; "main.go" "tap.go" "spin.go"),
    embedded!("../../go/"; "jobs.go" "message.go" "stacks.go"),
];

/// The prefix with which [`tapped`] renames Raft's own `Make` and `Start`.
pub(super) const RENAMED: &str = "raftcheckOwn";

/// Returns the service package next to a Raft package.
pub(super) fn beside(raft: &Solution) -> Option<Solution> {
    let mut names = ["kvraft", "kvraft1"];
    if raft.name().ends_with('1') {
        names.reverse();
    }
    let has_server = |package: &_| {
        let files = go_files(std::path::PathBuf::as_path(package));
        files.is_ok_and(|files| files.iter().any(|it| it.1.contains("\nfunc StartKVServer(")))
    };
    let package = names.into_iter().map(|name| raft.root.join(name)).find(has_server)?;
    Some(Solution { package, ..raft.clone() })
}

/// Replaces the course's tester (2025 and later) in the copy with stubs, because the tester depends on the library
/// porcupine.
pub(super) fn without_tester(files: &mut Files, service: &str) {
    if !files.contains_key("tester1/persister.go") {
        return;
    }
    files.insert(
        "tester1/stand_in.go".to_owned(),
        include_str!("../../go/kv/tester.go.txt").to_owned(),
    );
    files
        .retain(|path, text| !path.starts_with("kvtest1/") && !text.contains("type rsmSrv struct"));
    files.retain(|path, _| !path.ends_with("/rsm/proxy.go"));
    files.insert(
        "kvtest1/stand_in.go".to_owned(),
        include_str!("../../go/kv/kvtest.go.txt").to_owned(),
    );
    for (path, text) in files.iter_mut().filter(|it| it.0.ends_with("/test.go")) {
        let has_group = *path == format!("{service}/test.go") && text.contains("Gid =");
        let group = if has_group { "const Gid = 0\n" } else { "" };
        *text = format!("package {}\n{group}", GoHeader::of(text).package);
    }
}

/// Returns the files with a *tap*: wrappers that trace Raft's `Make` and `Start`; see `go/kv/tap.go`. Line numbers are
/// preserved.
pub(super) fn tapped(files: &Files) -> Files {
    let mut tapped = files.clone();
    let makers = files.iter().filter(|(_, text)| text.contains(MAKE) && text.contains("ClientEnd"));
    for (folder, makers) in makers.into_group_map_by(|(path, _)| folder_of(path)) {
        let package = GoHeader::of(makers[0].1).package;
        let mut tap = format!(
            "package {package}\nimport raftcheckTap \"harness/kv\"\nvar Make = raftcheckTap.Tapped({RENAMED}Make)\n"
        );
        let mut wrapper = None;
        for (_, text) in tapped.iter_mut().filter(|it| folder_of(it.0) == folder) {
            *text = text.replace(MAKE, &format!("\nfunc {RENAMED}Make("));
            if let Some(line) = text.lines().find(|it| is_start(it)) {
                *text =
                    text.replace(line, &line.replace(") Start(", &format!(") {RENAMED}Start(")));
                wrapper = Some(format!(
                    "func (rf *Raft) Start(command interface{{}}) (int, int, bool) {{\n\
                     index, term, leads := rf.{RENAMED}Start(command)\n\
                     raftcheckTap.Started(rf, command, index, leads)\nreturn index, term, leads\n}}\n"
                ));
            }
        }
        tap.extend(wrapper);
        tapped.insert(format!("{folder}/raftcheck_tap.go"), tap);
    }
    tapped
}

/// Returns the files with a call that detects busy loops, inserted into each loop that has neither a counter nor a
/// range; see `go/kv/spin.go`.
pub(super) fn with_turns(files: &Files) -> Files {
    let (mut changed, mut loops) = (Files::new(), 0);
    for (path, text) in files {
        let before = loops;
        let lines = text.split_inclusive('\n').map(|line| {
            let code = line.split("//").next().unwrap_or_default().trim_end();
            let is_loop = code.trim_start().starts_with("for ") && code.ends_with('{');
            if !is_loop || code.contains(';') || code.contains("range ") {
                return line.to_owned();
            }
            loops += 1;
            format!("{code} raftcheckTurn({loops});{}", &line[code.len()..])
        });
        changed.insert(path.clone(), lines.collect());
        // A file that is excluded from the build may declare a different package.
        if loops > before && !text.contains("build ignore") {
            let import = format!(
                "package {}\nimport raftcheckSpin \"harness/kv\"",
                GoHeader::of(text).package
            );
            let turn = format!(
                "{import}\nfunc raftcheckTurn(number int) {{ raftcheckSpin.Turn(number) }}\n"
            );
            changed.insert(format!("{}/raftcheck_turn.go", folder_of(path)), turn);
        }
    }
    changed
}

fn folder_of(path: &str) -> &str {
    path.rsplit_once('/').map_or("", |it| it.0)
}

/// Returns whether `Start` has a signature that the tap can wrap.
pub(super) fn has_tapped_start(files: &Files) -> bool {
    files.values().any(|text| text.lines().any(is_start))
}

/// Returns whether a line declares `Start` with the course's signature, with or without named results.
fn is_start(line: &str) -> bool {
    let Some((_, rest)) = line.split_once(" *Raft) Start(").filter(|_| line.starts_with("func ("))
    else {
        return false;
    };
    let Some((parameter, results)) = rest.split_once(") (") else { return false };
    let results = results.split(')').next().unwrap_or_default().split(',');
    let types = results.filter_map(|it| it.split_whitespace().last()).collect_vec();
    [" interface{}", " any"].iter().any(|it| parameter.ends_with(it))
        && !parameter.contains(',')
        && matches!(types[..], [first, "int", "bool"] if !first.contains("int") || first == "int")
}

/// Returns whether a service is still the course's skeleton, which sends no RPC and never calls `Start`. This check
/// needs no build.
pub(super) fn is_skeleton(files: &Files, package: &str) -> bool {
    let is_own = |path: &str| {
        path.strip_prefix(package).is_some_and(|it| it.starts_with('/') && it != "/config.go")
    };
    let lines = files.iter().filter(|it| is_own(it.0)).flat_map(|it| it.1.lines());
    let mut code = lines.map(|line| line.split("//").next().unwrap_or_default().to_lowercase());
    !code.any(|it| it.contains(".call(") || it.contains(".start("))
}

#[cfg(test)]
mod tests {
    use super::is_start;

    #[test]
    fn only_a_start_with_the_types_of_the_course_gets_a_tap() {
        let is_tapped = |rest| is_start(&format!("func (rf *Raft) Start({rest} {{"));
        assert!(is_tapped("command interface{}) (int, int, bool)"));
        assert!(is_tapped("c any) (index, term int , isLeader bool)"));
        assert!(!is_tapped("c any) (int64, int, bool)"));
        assert!(!is_tapped("c any, wait any) (int, int, bool)"));
        assert!(!is_tapped("c Op) (int, int, bool)"));
    }
}
