//! Sets `REPOSITORY` to the way from this crate to the files that it embeds from other folders, and lists the files
//! of `raftcheck init` and the sources on which the claim of the proof depends.
//!
//! `cargo package` replaces the links in `packaged` by copies. A clone does not use the links, because git on
//! Windows does not make them.

use std::fmt::Write as _;
use std::io;
use std::path::{Path, PathBuf};

/// What `init` writes: the language, a file or folder of the repository, and its place in the new folder.
const STARTERS: [(&str, &str, &str); 12] = [
    ("Rust", "other-rafts/languages/rust/starter", ""),
    ("Rust", "other-rafts/languages/rust/raftdriver.rs", "src/raftdriver.rs"),
    ("Go", "other-rafts/languages/go/starter", ""),
    ("Go", "other-rafts/languages/go/raftdriver", "raftdriver"),
    ("Python", "other-rafts/languages/python/starter", ""),
    ("Python", "other-rafts/languages/python/example/raft.py", "raft.py"),
    ("Python", "other-rafts/languages/python/raftdriver", "raftdriver"),
    ("Java", "other-rafts/languages/java/starter", ""),
    ("Java", "other-rafts/languages/java/raftdriver", "src/main/java/raftdriver"),
    ("C", "other-rafts/languages/c/starter", ""),
    ("C", "other-rafts/languages/c/raftdriver.h", "raftdriver.h"),
    ("C", "other-rafts/languages/c/raftdriver_rest.h", "raftdriver_rest.h"),
];

/// The pages that `init` writes for every language, at their paths in the repository. Messages name them.
const PAGES: [&str; 8] = [
    "docs/driver-check.md",
    "docs/driver-host.md",
    "docs/driver-protocol.md",
    "docs/forgotten-vote.svg",
    "docs/hunt.md",
    "docs/notation.md",
    "docs/writing-a-driver.md",
    "docs/your-own-raft.md",
];

/// The endings of sources. Other files in those folders come from a build.
const SOURCES: [&str; 12] = [
    ".rs",
    ".in",
    ".go",
    "go.mod",
    ".py",
    ".typed",
    ".java",
    "pom.xml",
    ".c",
    ".h",
    "Makefile",
    ".gitignore",
];

fn main() -> io::Result<()> {
    // On Windows, git makes a short file in the place of a link.
    let link = std::fs::symlink_metadata("packaged/specs/baseline.toml");
    let repository = if link.is_ok_and(|link| link.is_file() && link.len() > 100) {
        "packaged"
    } else {
        "../.."
    };
    println!("cargo::rustc-env=REPOSITORY={repository}");
    println!("cargo::rerun-if-changed=build.rs");
    let mut list = String::new();
    for (language, from, to) in STARTERS {
        let from = std::path::absolute(Path::new(repository).join(from))?;
        println!("cargo::rerun-if-changed={}", from.display());
        for (file, name) in sources(from, to)? {
            let file = file.to_string_lossy().into_owned();
            let _ = writeln!(list, "(Language::{language}, {name:?}, include_str!({file:?})),");
        }
    }
    let out = PathBuf::from(std::env::var_os("OUT_DIR").unwrap_or_default());
    let mut pages = String::new();
    for page in PAGES {
        let file = std::path::absolute(Path::new(repository).join(page))?.display().to_string();
        let _ = writeln!(pages, "({page:?}, include_str!({file:?})),");
    }
    // A package has no sources of raft-core, so its program does not claim the proof.
    let checked = if repository == "packaged" { String::new() } else { checked_sources()? };
    std::fs::write(out.join("sources.rs"), format!("&[\n{checked}]"))?;
    std::fs::write(out.join("pages.rs"), format!("&[\n{pages}]"))?;
    std::fs::write(out.join("starters.rs"), format!("&[\n{list}]"))
}

/// Lists the files that `raft_verify::proof_record` reads.
fn checked_sources() -> io::Result<String> {
    let mut open =
        ["model/core/src", "specs/proof", "specs/checked-sources.txt"].map(String::from).to_vec();
    let mut list = Vec::new();
    while let Some(name) = open.pop() {
        let path = std::path::absolute(Path::new("../..").join(&name))?;
        if path.is_dir() {
            for entry in std::fs::read_dir(path)? {
                let inner = entry?.file_name().display().to_string();
                open.extend((!inner.starts_with('.')).then(|| format!("{name}/{inner}")));
            }
        } else if path.extension().is_some_and(|it| it == "rs" || it == "lean" || it == "txt") {
            // Not its folder, in which Lean builds. A new file counts only after an older one names it.
            let path = path.display().to_string();
            println!("cargo::rerun-if-changed={path}");
            list.push(format!("({name:?}, include_str!({path:?})),\n"));
        }
    }
    list.sort();
    Ok(list.concat())
}

/// Returns the sources at a path, sorted, each with its name in the new folder.
fn sources(path: PathBuf, name: &str) -> io::Result<Vec<(PathBuf, String)>> {
    if !path.metadata()?.is_dir() {
        // The Go package becomes a part of the new module, without its tests.
        let is_left_out = name.starts_with("raftdriver/")
            && (name.ends_with("_test.go") || name.ends_with("go.mod"));
        let is_wanted = SOURCES.iter().any(|ending| name.ends_with(ending)) && !is_left_out;
        // Cargo would take a folder with Cargo.toml for a package, and leave it out of this one.
        return Ok(Vec::from_iter(
            is_wanted.then(|| (path, name.trim_end_matches(".in").to_owned())),
        ));
    }
    let mut all = Vec::new();
    for entry in std::fs::read_dir(path)? {
        let entry = entry?;
        let inner = format!("{name}/{}", entry.file_name().display());
        if entry.file_name() != "target" {
            all.extend(sources(entry.path(), inner.trim_start_matches('/'))?);
        }
    }
    all.sort();
    Ok(all)
}
