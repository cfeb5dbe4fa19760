//! A course folder with the subject in it, and the programs that are run on it.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Command, Output};

use tempfile::TempDir;

use crate::mistakes::mistakes;

pub(crate) const RAFT: &str = "src/raft/raft.go";

/// Texts by their paths.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Course(BTreeMap<PathBuf, String>);

impl Course {
    /// Returns the correct subject in the layout of 2021 to 2024.
    pub(crate) fn correct() -> Course {
        let Course(files) =
            Course::read(&raft_testing::repository("other-rafts/course/tests/subjects/raft"));
        // A clone may have CRLF, and the edits have LF.
        let file =
            |(path, text): (PathBuf, String)| (Path::new("src").join(path), text.replace('\r', ""));
        Course(files.into_iter().map(file).collect())
    }

    pub(crate) fn with_mistake(name: &str) -> Course {
        let course = Course::correct();
        let files = mistakes()[name].files(&course.0[Path::new(RAFT)]).into_iter();
        files.fold(course, |course, (name, text)| course.with(&format!("src/raft/{name}"), &text))
    }

    pub(crate) fn read(folder: &Path) -> Course {
        let (mut files, mut open) = (BTreeMap::new(), vec![folder.to_owned()]);
        while let Some(path) = open.pop() {
            if let Ok(entries) = fs::read_dir(&path) {
                open.extend(entries.map(|it| it.expect("an entry").path()));
            } else {
                let text = fs::read_to_string(&path).expect("a text");
                files.insert(path.strip_prefix(folder).expect("it is inside").to_owned(), text);
            }
        }
        Course(files)
    }

    pub(crate) fn edit(mut self, path: &str, old: &str, new: &str) -> Course {
        let text = self.0.get_mut(Path::new(path)).expect("the file exists");
        assert!(text.contains(old), "{path} has no {old:?}");
        *text = text.replace(old, new);
        self
    }

    pub(crate) fn with(mut self, path: &str, text: &str) -> Course {
        self.0.insert(path.into(), text.to_owned());
        self
    }

    /// Returns one file alone, under another path.
    pub(crate) fn only(self, path: &str, to: &str) -> Course {
        Course(BTreeMap::new()).with(to, &self.0[Path::new(path)])
    }

    fn moved(mut self, from: &str, to: &str, package: &str) -> Course {
        let text = self.0.remove(Path::new(from)).expect("the file exists");
        self.with(to, &text.replace("package raft\n", &format!("package {package}\n")))
    }

    /// No module, and relative imports.
    pub(crate) fn of_2020(mut self) -> Course {
        self.0.remove(Path::new("src/go.mod"));
        self.edit(RAFT, "6.5840/", "../")
    }

    /// A GOPATH with `rpc`, `NewPeer`, `PutCommand` and `ApplyCommand`, as at CMU. The package is `src/cmu.edu/raft`.
    pub(crate) fn of_cmu(self) -> Course {
        let Course(files) = self
            .of_2020()
            .edit(RAFT, "../labrpc", "cmu.edu/labrpc")
            .edit(RAFT, "func Make(", "func NewPeer(")
            .edit(
                RAFT,
                "persister *Persister, applyCh chan ApplyMsg) *Raft {",
                "applyCh chan ApplyMsg) *Raft { persister := new(Persister)",
            )
            .edit(RAFT, ") Start(", ") PutCommand(")
            .edit(RAFT, ") Snapshot(", ") unused(")
            .edit(RAFT, "GetState() (int, bool)", "GetState() (int, int, bool)")
            .edit(RAFT, "return rf.currentTerm, rf.role", "return rf.me, rf.currentTerm, rf.role");
        let renamed =
            |text: &str| text.replace("labrpc", "rpc").replace("ApplyMsg", "ApplyCommand");
        let file = |(path, text): (PathBuf, String)| {
            (renamed(&path.to_string_lossy()).replace("src", "src/cmu.edu").into(), renamed(&text))
        };
        Course(files.into_iter().map(file).collect())
    }

    /// `raftapi`, and a `tester1` that needs a module which is not there.
    pub(crate) fn of_2025(self) -> Course {
        self.edit(
            RAFT,
            "\"6.5840/labrpc\"",
            "\"6.5840/labrpc\"\n\"6.5840/raftapi\"\n\"6.5840/tester1\"",
        )
        .edit(RAFT, "*Persister", "*tester.Persister")
        .edit(
            RAFT,
            "ApplyMsg) *Raft {",
            "ApplyMsg) raftapi.Raft { tester.Annotate(\"\", \"\", \"\")",
        )
        .edit(RAFT, "ApplyMsg", "raftapi.ApplyMsg")
        .edit("src/go.mod", "go 1.23", "go 1.23\nrequire github.com/anishathalye/porcupine v1.0.3")
        .moved(RAFT, "src/raft1/raft.go", "raft")
        .moved("src/raft/stored.go", "src/raft1/stored.go", "raft")
        .moved("src/raft/api.go", "src/raftapi/api.go", "raftapi")
        .moved("src/raft/persister.go", "src/tester1/persister.go", "tester")
        .with(
            "src/raftapi/raft.go",
            "package raftapi\ntype Raft interface{ GetState() (int, bool) }\n",
        )
        .with(
            "src/tester1/annotation.go",
            "package tester\nimport _ \"github.com/anishathalye/porcupine\"\n",
        )
        .with("src/raft1/proxy.go", "package raft\nvar _ rfsrv // since 2026\n")
        .with(
            "src/raft1/server.go",
            "package raft\nimport \"6.5840/tester1\"\ntype rfsrv tester.Config\n",
        )
    }

    pub(crate) fn write_to(&self, folder: &Path) {
        for (path, text) in &self.0 {
            let path = folder.join(path);
            fs::create_dir_all(path.parent().expect("a folder")).expect("it can be made");
            fs::write(path, text).expect("it can be written");
        }
    }

    pub(crate) fn folder(&self) -> TempDir {
        let folder = TempDir::with_prefix("a course ").expect("a temporary folder");
        self.write_to(folder.path());
        folder
    }

    pub(crate) fn check(&self, args: &[&str]) -> Said {
        lab(self.folder().path(), args)
    }

    /// Expects INCOMPLETE with these texts. If the machine is too slow for the time limit, longer limits are tried.
    #[track_caller]
    pub(crate) fn is_incomplete(&self, args: &[&str], mut seconds: u32, parts: &[&str]) -> Said {
        loop {
            let limit = seconds.to_string();
            let said = self.check(&[args, &["--time-limit", limit.as_str()]].concat());
            let has_all = parts.iter().all(|part| said.text.contains(part));
            if has_all || said.code == Some(1) || seconds >= 60 {
                said.expect(6, parts);
                return said;
            }
            seconds *= 4;
        }
    }
}

/// Checks with longer and longer limits, until each stage that is checked has had so many random runs. So a slow machine
/// tries as much as a quick one. Expects no alarm at any limit.
#[track_caller]
pub(crate) fn without_alarm(folder: &Path, args: &[&str], runs: u64) -> String {
    for limit in ["1s", "3s", "10s", "40s", "10m"] {
        let text = lab(folder, &[args, &["--time-limit", limit]].concat()).text;
        for alarm in ["VIOLATED", "SUSPECTED", "cannot check", "A run ", "This happened"] {
            assert!(!text.contains(alarm), "{text}");
        }
        let last_word = |it: &str| it.rsplit(' ').next()?.replace(',', "").parse::<u64>().ok();
        if text.split(" random runs").filter_map(last_word).min() >= Some(runs) {
            return text;
        }
    }
    panic!("a stage has had fewer than {runs} random runs in ten minutes");
}

/// What a program has printed, with single spaces between its words.
pub(crate) struct Said {
    pub(crate) code: Option<i32>,
    pub(crate) text: String,
    /// Standard output as it is. `text` has standard error too, where a slow machine shows progress.
    pub(crate) stdout: String,
}

impl Said {
    pub(crate) fn by(command: &mut Command) -> Said {
        let Output { status, stdout, stderr } = command.output().expect("the program starts");
        let text = itertools::join(
            String::from_utf8_lossy(&[&stdout[..], &stderr].concat()).split_whitespace(),
            " ",
        );
        Said { code: status.code(), text, stdout: String::from_utf8_lossy(&stdout).into_owned() }
    }

    #[track_caller]
    pub(crate) fn expect(&self, code: i32, parts: &[&str]) {
        assert_eq!(self.code, Some(code), "{}", self.text);
        for part in parts {
            assert!(self.text.contains(part), "no {part:?} in: {}", self.text);
        }
    }
}

pub(crate) fn raftcheck(folder: &Path) -> Command {
    let mut command = raft_testing::program(env!("CARGO_BIN_EXE_raftcheck"));
    command.current_dir(folder).env("GOPROXY", "off");
    command
}

/// Without Go, what it says is that Go is not installed, and how to get it.
pub(crate) fn lab(folder: &Path, args: &[&str]) -> Said {
    Said::by(raftcheck(folder).args(["lab", ".", "--threads", "1"]).args(args))
}
