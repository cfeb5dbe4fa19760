//! The copy of a solution: its package and those that it imports, as a module with the name `course`.
//!
//! Every line keeps its number. The years differ in their modules, and 2020 has none; the copies do not differ.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;
use std::fs;

use itertools::Itertools as _;

use crate::error::Error;
use crate::folder::{Solution, go_files};

/// The package of the tester since 2025. A solution needs only its `Persister`.
const TESTER: &str = "tester1";

/// Texts by their paths.
pub(crate) type Files = BTreeMap<String, String>;

/// The copy of a solution.
pub(crate) struct Sources {
    pub(crate) files: Files,
    /// What the solution's own imports have before `labrpc`: `6.5840/`, or `../`.
    pub(crate) prefix: String,
    /// The name in the `package` clause.
    pub(crate) package: String,
}

impl Sources {
    pub(crate) fn read(solution: &Solution) -> Result<Sources, Error> {
        let own = go_files(&solution.package)?;
        let lines = || own.iter().flat_map(|(_, text)| text.lines());
        let prefix = lines().filter_map(import).find_map(|path| path.strip_suffix("labrpc"));
        let package = lines().find_map(|it| it.strip_prefix("package ")?.split_whitespace().next());
        let mut sources = Sources {
            files: module_files(solution),
            prefix: prefix.unwrap_or_default().to_owned(),
            package: package.unwrap_or("raft").to_owned(),
        };
        let (mut open, mut copied) = (vec![solution.name()], BTreeSet::new());
        while let Some(package) = open.pop() {
            if copied.insert(package.clone()) {
                open.extend(sources.copy(solution, &package)?);
            }
        }
        if copied.contains(TESTER) {
            sources.files.insert(format!("{TESTER}/annotations.go"), sources.annotations());
        }
        Ok(sources)
    }

    /// Copies a package, and returns the course's packages that it imports.
    fn copy(&mut self, solution: &Solution, package: &str) -> Result<Vec<String>, Error> {
        let mut imported = Vec::new();
        for (name, text) in go_files(&solution.root.join(package))? {
            let is_tester = match name.as_str() {
                name if package == TESTER => name != "persister.go",
                "test.go" | "server.go" | "proxy.go" => text.contains("rfsrv"),
                _ => false,
            };
            if is_tester {
                continue;
            }
            let text = with_imports(&text, |path| {
                let local = path.strip_prefix(&self.prefix).or(path.strip_prefix("../"))?;
                let is_inside = local.split('/').all(|part| !["", ".", ".."].contains(&part));
                (is_inside && solution.root.join(local).is_dir()).then(|| {
                    imported.push(local.to_owned());
                    format!("course/{local}")
                })
            });
            self.files.insert(format!("{package}/{name}"), text);
        }
        Ok(imported)
    }

    /// Returns a file in which each function of the tester that the solution calls does nothing.
    fn annotations(&self) -> String {
        let mut file = include_str!("../go/annotations.go.txt").to_owned();
        let uses = self.files.values().flat_map(|text| text.split("tester.").skip(1));
        for name in uses.filter_map(|rest| Some(rest.split_once('(')?.0)).sorted().dedup() {
            let only_shows = ["Annotat", "Print"].iter().any(|it| name.contains(it));
            if only_shows && name.chars().all(char::is_alphanumeric) && !name.starts_with("Get") {
                let first = if name.ends_with("Printf") { "string, " } else { "" };
                let _ = writeln!(file, "func {name}({first}...any) {{}}");
            }
        }
        file
    }

    /// Returns whether the student's own files use the time. The skeleton of 2021 does not, and has a busy loop.
    pub(crate) fn has_timers(&self) -> bool {
        let is_own = |path: &str| !path.ends_with("/config.go") && !path.starts_with("labrpc/");
        let own = self.files.iter().filter(|(path, _)| is_own(path));
        own.flat_map(|(_, text)| text.lines()).any(|line| import(line) == Some("time"))
    }

    /// Returns the files with the harness's locks, and with a short way through labrpc.
    pub(crate) fn instrumented(&self) -> Files {
        const END: &str = "type ClientEnd struct {";
        const CALL: &str = "func (e *ClientEnd) Call(";
        let instrument = |(path, text): (&String, &String)| {
            let text = if text.contains(END) && text.contains(CALL) {
                let signature = "method string, args, reply interface{}) bool";
                let call =
                    format!("{CALL}{signature} {{ return e.Shortcut(method, args, reply) }}");
                text.replace(END, &format!("{END} Shortcut func({signature};"))
                    .replace(CALL, &format!("{call}; func (e *ClientEnd) _("))
            } else if path.starts_with("labgob/") {
                text.clone()
            } else {
                with_imports(&without_ties(text), |path| {
                    (path == "sync").then(|| "harness/locks".to_owned())
                })
            };
            (path.clone(), text)
        };
        self.files.iter().map(instrument).collect()
    }
}

/// Makes each sleep longer by the number of its line, in nanoseconds. Timers that run out together do so in a random
/// order, and a search needs the same one every time.
fn without_ties(text: &str) -> String {
    let lines = text.split_inclusive('\n').enumerate();
    lines
        .map(|(number, line)| line.replace("time.Sleep(", &format!("time.Sleep({number} + ")))
        .collect()
}

/// Returns `go.mod` and `go.sum`, with the modules that the solution requires.
fn module_files(solution: &Solution) -> Files {
    let folder = solution.package.ancestors().take(4).find(|it| it.join("go.mod").is_file());
    let read =
        |name| folder.and_then(|it| fs::read_to_string(it.join(name)).ok()).unwrap_or_default();
    let original = read("go.mod");
    let minor = original
        .lines()
        .find_map(|line| line.trim().strip_prefix("go 1.")?.split('.').next()?.parse::<u32>().ok());
    // Since Go 1.22, each turn of a loop has its own variables. A solution keeps the meaning that it has.
    let version = if minor >= Some(22) { "1.25" } else { "1.21" };
    let mut module = format!("module course\n\ngo {version}\n");
    for line in original.lines().filter(|it| !it.contains("porcupine") && !it.contains("=>")) {
        let words = line.split_whitespace().skip_while(|word| *word == "require");
        if let Some((name, version)) = words.take(2).collect_tuple()
            && name.contains('.')
            && version.starts_with('v')
        {
            let _ = writeln!(module, "require {name} {version}");
        }
    }
    Files::from([("go.mod".to_owned(), module), ("go.sum".to_owned(), read("go.sum"))])
}

/// Returns the path that a line imports, if the line comes before the declarations of its file.
fn import(line: &str) -> Option<&str> {
    let (before, path, _) = line.splitn(3, '"').collect_tuple()?;
    (!before.contains("//")).then_some(path)
}

/// Returns a file with some of its imports replaced.
fn with_imports(text: &str, mut replace: impl FnMut(&str) -> Option<String>) -> String {
    let (mut has_begun, mut has_ended) = (false, false);
    let line = |line: &str| {
        has_begun |= line.starts_with("import");
        has_ended |=
            has_begun && ["func", "type", "var", "const"].iter().any(|it| line.starts_with(it));
        let path = import(line).filter(|_| has_begun && !has_ended);
        match path.and_then(|old| Some((old, replace(old)?))) {
            Some((old, new)) => line.replacen(&format!("\"{old}\""), &format!("\"{new}\""), 1),
            None => line.to_owned(),
        }
    };
    text.split_inclusive('\n').map(line).collect()
}

#[cfg(test)]
mod tests {
    use super::with_imports;

    #[test]
    fn only_imports_are_replaced() {
        let file = |it| {
            format!("import \"{it}\"\nimport (\n\t// \"a\"\n\ta \"{it}\"\r\n)\nvar x = \"a\"\n")
        };
        assert_eq!(with_imports(&file("a"), |_| Some("b".to_owned())), file("b"));
    }
}
