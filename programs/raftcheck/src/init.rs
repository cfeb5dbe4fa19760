//! `raftcheck init`: writes a driver with a toy Raft, the library of its language, a test, and the manual.

use raft_cli::file::{FileError, write_new};
use raft_cli::options::shell_word;
use raft_support::printable::printable_line;
use raft_view::exit_code::Exit;

use crate::args::{InitArgs, Language};
use crate::failure::{Failure, print};

/// Each file: its language, its name, and its content. `build.rs` has their sources.
const FILES: &[(Language, &str, &str)] = include!(concat!(env!("OUT_DIR"), "/starters.rs"));

/// The pages of the manual, each with its name. Who has installed only the program has no other copy.
const PAGES: &[(&str, &str)] = include!(concat!(env!("OUT_DIR"), "/pages.rs"));

/// What a user needs to know of the files of a language.
struct Starter {
    toy: &'static str,
    driver: &'static str,
    library: &'static str,
    test: &'static str,
    hunt: &'static str,
}

fn starter(language: Language) -> Starter {
    let [toy, driver, library, test, hunt] = match language {
        Language::Rust => [
            "src/raft.rs",
            "src/main.rs",
            "src/raftdriver.rs",
            "cargo test",
            "cargo build && raftcheck hunt target/debug/driver",
        ],
        Language::Go => {
            ["raft.go", "driver.go", "raftdriver", "go test", "go build && raftcheck hunt ./driver"]
        }
        Language::Python => {
            ["raft.py", "driver.py", "raftdriver", "pytest", "raftcheck hunt \"python3 driver.py\""]
        }
        Language::Java => [
            "src/main/java/Raft.java",
            "src/main/java/Driver.java",
            "src/main/java/raftdriver",
            "mvn -q test",
            "raftcheck hunt \"java @target/driver.args\"",
        ],
        Language::C => {
            ["raft.c", "driver.c", "raftdriver.h", "make test", "make && raftcheck hunt ./driver"]
        }
    };
    Starter { toy, driver, library, test, hunt }
}

pub(crate) fn run(args: &InitArgs) -> Result<Exit, Failure> {
    let overview = overview(args.language);
    let readme = format!(
        "# A Raft under raftcheck\n\n{overview}\n\
         Begin with [the guide](docs/your-own-raft.md). Links of the manual that leave `docs` lead into the repository\n\
         of checked-raft. The files that `raftcheck init` has written are under the MIT licence or Apache-2.0, as you like.\n"
    );
    let sources = FILES.iter().filter(|it| it.0 == args.language).map(|it| (it.1, it.2));
    // Within a project of the user's, its own .gitignore and its own pages stay.
    let is_there = |path: &std::path::Path| path.symlink_metadata().is_ok();
    let pages = PAGES.iter().copied().chain([("README.md", readme.as_str())]);
    let files = sources.map(|it| (it, it.0 == ".gitignore")).chain(pages.map(|it| (it, true)));
    let files = files.map(|((name, text), gives_way)| (args.folder.join(name), text, gives_way));
    let files = files.filter(|(path, _, gives_way)| !(*gives_way && is_there(path)));
    let files: Vec<_> = files.map(|(path, text, _)| (path, text)).collect();
    let folders = files.iter().flat_map(|(path, _)| path.ancestors().skip(1));
    let mut needed =
        files.iter().map(|(path, _)| path.as_path()).chain(folders.filter(|it| !it.is_dir()));
    if let Some(path) = needed.find(|path| is_there(path)) {
        return Err(Failure::NotEmpty { path: path.to_owned() });
    }
    for (path, text) in &files {
        let folder = path.parent().unwrap_or(&args.folder);
        std::fs::create_dir_all(folder)
            .map_err(|source| FileError::Write { path: folder.to_owned(), source })?;
        write_new(path, text.as_bytes())?;
    }
    let folder = printable_line(&shell_word(&args.folder.to_string_lossy()));
    let test = starter(args.language).test;
    print(&format!(
        "Written to {folder}:\n\n{overview}\nBegin with:\n\n    cd {folder} && {test}\n"
    ))
}

/// Returns what the files are for. It reads well in a terminal and as Markdown.
fn overview(language: Language) -> String {
    let Starter { toy, driver, library, test, hunt } = starter(language);
    let width = [toy, driver, library].map(str::len).into_iter().max().unwrap_or(0);
    format!(
        "    \
    {toy:width$}  a small Raft; put yours in its place
    {driver:width$}  its driver
    {library:width$}  the library for drivers
    {docs:width$}  the manual

Its test, `{test}`, is a short hunt for bugs.
To see it fail, delete the line with \"before the vote leaves\" in {toy}.
A whole hunt takes a minute:

    {hunt}
",
        docs = "docs"
    )
}

#[cfg(test)]
mod tests {
    use clap::ValueEnum as _;

    use super::*;

    #[test]
    fn each_language_has_the_files_and_the_line_that_its_text_names() {
        for language in Language::value_variants() {
            let Starter { toy, driver, library, .. } = starter(*language);
            let file = |name| FILES.iter().find(|it| it.0 == *language && it.1.starts_with(name));
            assert!(file(driver).is_some() && file(library).is_some(), "{language:?}");
            assert!(
                file(toy).is_some_and(|it| it.2.contains("before the vote leaves")),
                "{language:?}"
            );
        }
    }
}
