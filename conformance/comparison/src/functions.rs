//! The functions of raft-core and of the model, read from their texts, and which are twins.
//!
//! Both are formatted in one way, so lines and their indentation are enough to find a function. Twins have the same
//! name, in snake case and in camel case.

use std::fmt;
use std::io;
use std::ops::Range;
use std::path::Path;

use itertools::Itertools as _;

/// The folder of the Rust, below the root of the repository.
pub const RUST: &str = "model/core/src";

/// The folder of the model.
pub const MODEL: &str = "specs/proof/Core";

/// A function in Rust, or a definition in Lean.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Function {
    /// Its name, without a type or a namespace.
    pub name: String,
    /// Its file, from the root of the repository.
    pub file: String,
    /// The numbers of its lines, from 1 on.
    pub lines: Range<usize>,
    /// Its code, without comments, in one line.
    pub code: String,
    /// The line that begins the last `impl` before it.
    owner: String,
}

/// The functions of both languages.
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct Functions {
    /// Those of raft-core.
    pub rust: Vec<Function>,
    /// Those of the model.
    pub model: Vec<Function>,
}

impl fmt::Display for Function {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "{} in {}:{}", self.name, self.file, self.lines.start)
    }
}

impl Function {
    /// Returns the topic that its file or its folder is named after, in camel case.
    fn topic(&self) -> String {
        let below = [RUST, MODEL].iter().find_map(|folder| self.file.strip_prefix(folder));
        camel_case(words(below.unwrap_or_default()).next().unwrap_or_default())
    }

    /// Returns whether a Rust function takes `self`.
    fn is_method(&self) -> bool {
        let parameters = self.code.split_once("fn ").and_then(|(_, it)| it.split_once('('));
        let (_, parameters) = parameters.unwrap_or_default();
        words(parameters).find(|word| *word != "mut") == Some("self")
    }

    /// Returns whether a Rust function may call another. A call of a method counts for all of that name.
    fn calls(&self, other: &Function) -> bool {
        let (_, body) = self.code.split_once('{').unwrap_or_default();
        body.match_indices(&other.name).any(|(place, name)| {
            let (before, after) = (&body[..place], &body[place + name.len()..]);
            let is_word = !before.ends_with(is_of_a_word) && !after.starts_with(is_of_a_word);
            let is_call = after.starts_with('(') && before.ends_with('.') == other.is_method();
            let Some(path) = before.strip_suffix("::").and_then(|it| words(it).next_back()) else {
                return is_word && is_call;
            };
            let is_module = path.starts_with(char::is_lowercase);
            is_word && (is_module || path == "Self" || words(&other.owner).any(|it| it == path))
        })
    }
}

impl Functions {
    /// Reads the functions in a clone of the repository.
    ///
    /// # Errors
    ///
    /// If a folder or a file cannot be read.
    pub fn read(root: &Path) -> io::Result<Functions> {
        let (mut functions, mut open) = (Functions::default(), vec![MODEL.into(), RUST.to_owned()]);
        while let Some(path) = open.pop() {
            if root.join(&path).is_dir() {
                let names = std::fs::read_dir(root.join(&path))?.map_ok(|entry| entry.file_name());
                let names: Vec<_> = names.try_collect()?;
                open.extend(
                    names.iter().sorted().rev().map(|it| format!("{path}/{}", it.display())),
                );
            } else if Path::new(&path).extension().is_some_and(|it| it == "rs" || it == "lean") {
                functions.add(&path, &std::fs::read_to_string(root.join(&path))?);
            }
        }
        Ok(functions)
    }

    /// Adds the functions in the text of a file.
    pub fn add(&mut self, file: &str, text: &str) {
        let is_rust = file.starts_with(RUST);
        let (comment, all) = if is_rust { ("//", &mut self.rust) } else { ("--", &mut self.model) };
        // An `abbrev` without parameters names a type.
        let begins = |word: &str, line: &str| match word {
            "fn" => is_rust,
            "def" => !is_rust,
            "abbrev" => !is_rust && line.contains('('),
            _ => false,
        };
        let lines: Vec<_> = text.lines().map(|it| it.split(comment).next().unwrap_or(it)).collect();
        let indentation = |line: &str| line.len() - line.trim_start().len();
        for (place, first) in lines.iter().enumerate() {
            let mut tokens = first.split_whitespace().skip_while(|it| !begins(it, first)).skip(1);
            let Some(path) = tokens.next().and_then(|it| it.split(['(', '<']).next()) else {
                continue;
            };
            let goes_on = |line: &&&str| {
                let continues = [")", "where"].iter().any(|it| line.trim_start().starts_with(it));
                line.trim().is_empty() || indentation(line) > indentation(first) || continues
            };
            let body = lines[place + 1..].iter().take_while(goes_on);
            let owner = lines[..place].iter().rfind(|line| line.starts_with("impl"));
            all.push(Function {
                owner: owner.copied().unwrap_or_default().to_owned(),
                name: path.rsplit('.').next().unwrap_or(path).to_owned(),
                file: file.to_owned(),
                lines: place + 1..place + 2 + body.clone().count(),
                code: [first]
                    .into_iter()
                    .chain(body)
                    .flat_map(|it| it.split_whitespace())
                    .join(" "),
            });
        }
    }

    /// Returns the function of the other language with the same name. One of the same topic is preferred.
    pub fn twin(&self, function: &Function) -> Option<&Function> {
        let others = if function.file.starts_with(RUST) { &self.model } else { &self.rust };
        let named = others.iter().filter(|it| camel_case(&it.name) == camel_case(&function.name));
        named.min_by_key(|it| it.topic() != function.topic())
    }

    /// Returns the Rust functions that some others may lead to, these included. Each comes after its caller, whose
    /// place in the list it has beside it.
    pub(crate) fn reached<'f>(
        &'f self,
        first: &[&'f Function],
    ) -> Vec<(&'f Function, Option<usize>)> {
        let mut reached: Vec<_> = first.iter().map(|it| (*it, None)).collect();
        let mut place = 0;
        while let Some((caller, _)) = reached.get(place).copied() {
            for called in self.rust.iter().filter(|it| caller.calls(it)) {
                if reached.iter().all(|(known, _)| *known != called) {
                    reached.push((called, Some(place)));
                }
            }
            place += 1;
        }
        reached
    }

    /// Returns the Rust functions that a step, a restart or a write may use.
    pub fn compared(&self) -> Vec<&Function> {
        let first: Vec<_> =
            ["step", "restart", "write"].iter().filter_map(|it| self.named(it)).collect();
        self.reached(&first).into_iter().map(|(function, _)| function).collect()
    }

    /// Returns the Rust method of a name, or else the function.
    pub(crate) fn named(&self, name: &str) -> Option<&Function> {
        self.rust.iter().filter(|it| it.name == name).min_by_key(|it| !it.is_method())
    }
}

fn is_of_a_word(letter: char) -> bool {
    letter.is_alphanumeric() || letter == '_'
}

pub(crate) fn words(text: &str) -> impl DoubleEndedIterator<Item = &str> {
    text.split(|letter| !is_of_a_word(letter)).filter(|word| !word.is_empty())
}

/// Converts `commit_index` or `CommitIndex` to `commitIndex`.
pub(crate) fn camel_case(name: &str) -> String {
    let part = |(place, part): (usize, &str)| {
        let (first, rest) = part.split_at_checked(1).unwrap_or((part, ""));
        (if place == 0 { first.to_lowercase() } else { first.to_uppercase() }) + rest
    };
    name.split('_').enumerate().map(part).collect()
}
