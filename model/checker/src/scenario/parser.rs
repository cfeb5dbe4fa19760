//! The language of questions, parsed by recursive descent.
//!
//! ```text
//! question  = ("can" | "never" | "always") predicate
//!           | "fate" "of" ENTRY "at" INDEX ["if" predicate]
//! predicate = all {"or" all}
//! all       = one {"and" one}
//! one       = "not" one | "(" predicate ")"
//!           | who claim | "committed" place | ["stale"] "read" "served"
//! who       = SERVER | "anybody" | "majority" | "everybody"
//! claim     = "leads" ["in" TERM] | "campaigns" ["in" TERM] | "voted" "for" SERVER
//!           | "is" ("up" | "down") | ("at" | "committed" | "applied") place
//!           | ("term" | "commit" | "applied" | "last") ("=" | "!=" | "<" | "<=" | ">" | ">=") NUMBER
//! place     = INDEX [("=" | "!=") ENTRY]
//! ```

use std::ops::Range;

use raft_cli::options::{did_you_mean, similar};
use raft_core::{Bytes, Entry, Index, NodeId, Payload, Term};

use super::mistake::Mistake;
use super::predicate::{Claim, Comparison, Number, Place, Predicate, Wanted, Who};
use super::question::Question;

/// Parses a question about a cluster with this many servers.
///
/// # Errors
///
/// The first mistake, with its place in the text.
pub fn question(text: &str, servers: u64) -> Result<Question, Mistake> {
    let mut parser = Parser { tokens: tokens(text)?, next: 0, end: text.len(), servers };
    let question = parser.question()?;
    match parser.peek() {
        None => Ok(question),
        Some(_) => Err(parser.unexpected(&["and", "or"])),
    }
}

/// Parses an entry: its command in small letters, or `-` for a leader's blank entry, and its term.
///
/// # Errors
///
/// The mistake, if it is something else.
pub fn entry(text: &str) -> Result<Entry, String> {
    let command = text.trim_end_matches(|letter: char| letter.is_ascii_digit());
    let is_command = command == "-"
        || !command.is_empty() && command.bytes().all(|letter| letter.is_ascii_lowercase());
    match text[command.len()..].parse() {
        Ok(term) if is_command => {
            let payload = match command {
                "-" => Payload::Noop,
                command => Payload::Command(Bytes::from(command)),
            };
            Ok(Entry { term: Term(term), payload })
        }
        _ => Err(format!("{text:?} is not an entry, such as x2 or -2")),
    }
}

/// A word, number or sign of a question, with its place.
#[derive(Clone, Debug)]
struct Token<'a> {
    text: &'a str,
    span: Range<usize>,
}

/// Splits a question into its tokens.
fn tokens(text: &str) -> Result<Vec<Token<'_>>, Mistake> {
    let mut tokens = Vec::new();
    let mut start = 0;
    while let Some(first) = text[start..].chars().next() {
        let rest = &text[start..];
        let is_word = |letter: char| letter.is_alphanumeric() || letter == '-';
        let length = match first {
            '(' | ')' | '=' => 1,
            '<' | '>' | '!' => 1 + usize::from(rest[1..].starts_with('=')),
            _ if first.is_whitespace() => first.len_utf8(),
            _ => rest.find(|letter| !is_word(letter)).unwrap_or(rest.len()),
        };
        let span = start..start + length.max(first.len_utf8());
        if length == 0 || rest[..length] == *"!" {
            return Err(Mistake::new(span, format!("{first:?} is not part of the language")));
        }
        start = span.end;
        if !first.is_whitespace() {
            tokens.push(Token { text: &text[span.clone()], span });
        }
    }
    Ok(tokens)
}

struct Parser<'a> {
    tokens: Vec<Token<'a>>,
    /// The number of tokens that were taken.
    next: usize,
    /// The length of the text.
    end: usize,
    servers: u64,
}

/// The words that can begin a claim about a server.
const CLAIMS: [&str; 10] =
    ["leads", "campaigns", "voted", "is", "at", "committed", "applied", "term", "commit", "last"];

const COMPARISONS: [&str; 6] = ["=", "!=", "<", "<=", ">", ">="];

/// The words that can begin a predicate; n1 stands for any server.
const BEGINNINGS: [&str; 9] =
    ["n1", "not", "(", "anybody", "majority", "everybody", "committed", "read", "stale"];

impl<'a> Parser<'a> {
    fn question(&mut self) -> Result<Question, Mistake> {
        match self.one_of(&["can", "never", "always", "fate"])? {
            "can" => self.predicate().map(Question::Can),
            "never" => self.predicate().map(Question::Never),
            "always" => self.predicate().map(Question::Always),
            _ => self.fate(),
        }
    }

    fn fate(&mut self) -> Result<Question, Mistake> {
        self.one_of(&["of"])?;
        let entry = self.entry()?;
        self.one_of(&["at"])?;
        let index = self.index()?;
        let has_condition = self.accept("if");
        let condition = has_condition.then(|| self.predicate()).transpose()?;
        Ok(Question::Fate { entry, index, below: None, condition })
    }

    fn predicate(&mut self) -> Result<Predicate, Mistake> {
        let mut all = self.conjunction()?;
        while self.accept("or") {
            all = Predicate::Or(Box::new(all), Box::new(self.conjunction()?));
        }
        Ok(all)
    }

    fn conjunction(&mut self) -> Result<Predicate, Mistake> {
        let mut all = self.simple()?;
        while self.accept("and") {
            all = Predicate::And(Box::new(all), Box::new(self.simple()?));
        }
        Ok(all)
    }

    fn simple(&mut self) -> Result<Predicate, Mistake> {
        if self.peek().and_then(server_number).is_some() {
            let server = self.server()?;
            return self.claim(Who::One(server));
        }
        match self.one_of(&BEGINNINGS)? {
            "anybody" => self.claim(Who::Anybody),
            "majority" => self.claim(Who::Majority),
            "everybody" => self.claim(Who::Everybody),
            "not" => Ok(Predicate::Not(Box::new(self.simple()?))),
            "(" => {
                let inside = self.predicate()?;
                if self.accept(")") {
                    Ok(inside)
                } else {
                    Err(self.unexpected(&[")", "and", "or"]))
                }
            }
            "committed" => self.place().map(Predicate::Committed),
            "read" => self.one_of(&["served"]).map(|_| Predicate::ReadServed),
            _ => {
                self.one_of(&["read"])?;
                self.one_of(&["served"]).map(|_| Predicate::StaleReadServed)
            }
        }
    }

    fn claim(&mut self, who: Who) -> Result<Predicate, Mistake> {
        let claim = match self.one_of(&CLAIMS)? {
            "leads" => Claim::Leads(self.in_term()?),
            "campaigns" => Claim::Campaigns(self.in_term()?),
            "voted" => {
                self.one_of(&["for"])?;
                Claim::VotedFor(self.server()?)
            }
            "is" => match self.one_of(&["up", "down"])? {
                "up" => Claim::IsUp,
                _ => Claim::IsDown,
            },
            "at" => Claim::At(self.place()?),
            "committed" => Claim::Committed(self.place()?),
            "applied" if !self.comparison_follows() => Claim::Applied(self.place()?),
            word => {
                let number = match word {
                    "term" => Number::Term,
                    "commit" => Number::Commit,
                    "applied" => Number::Applied,
                    _ => Number::Last,
                };
                Claim::Number(number, self.comparison()?, self.number()?)
            }
        };
        Ok(Predicate::Servers(who, claim))
    }

    fn in_term(&mut self) -> Result<Option<Term>, Mistake> {
        let has_term = self.accept("in");
        has_term.then(|| self.number().map(Term)).transpose()
    }

    fn place(&mut self) -> Result<Place, Mistake> {
        let index = self.index()?;
        let entry = if self.accept("=") {
            Wanted::This(self.entry()?)
        } else if self.accept("!=") {
            Wanted::Other(self.entry()?)
        } else {
            Wanted::Any
        };
        Ok(Place { index, entry })
    }

    fn entry(&mut self) -> Result<Entry, Mistake> {
        let entry = entry(self.peek().unwrap_or_default());
        entry.map(|entry| self.take(entry)).map_err(|_| self.expected("an entry, such as x2 or -2"))
    }

    fn index(&mut self) -> Result<Index, Mistake> {
        match self.peek().and_then(|word| word.parse().ok()) {
            Some(index) if index > 0 => Ok(self.take(Index(index))),
            _ => Err(self.expected("an index, from 1 on")),
        }
    }

    fn number(&mut self) -> Result<u64, Mistake> {
        let number = self.peek().and_then(|word| word.parse().ok());
        number.map(|number| self.take(number)).ok_or_else(|| self.expected("a number"))
    }

    fn server(&mut self) -> Result<NodeId, Mistake> {
        let servers = self.servers;
        match self.peek().and_then(server_number) {
            Some(number) if (1..=servers).contains(&number) => Ok(self.take(NodeId(number))),
            Some(_) => Err(Mistake::new(self.span(), "there is no such server")
                .with_help(format!("the servers are n1 to n{servers}"))),
            None => Err(self.expected(&format!("a server, n1 to n{servers}"))),
        }
    }

    fn comparison(&mut self) -> Result<Comparison, Mistake> {
        Ok(match self.one_of(&COMPARISONS)? {
            "=" => Comparison::Equal,
            "!=" => Comparison::Different,
            "<" => Comparison::Less,
            "<=" => Comparison::AtMost,
            ">" => Comparison::Greater,
            _ => Comparison::AtLeast,
        })
    }

    fn comparison_follows(&self) -> bool {
        self.peek().is_some_and(|word| COMPARISONS.contains(&word))
    }

    /// Takes the next word, which must be one of these.
    fn one_of(&mut self, words: &[&'static str]) -> Result<&'static str, Mistake> {
        let found = words.iter().find(|word| self.peek() == Some(**word));
        found.map(|word| self.take(*word)).ok_or_else(|| self.unexpected(words))
    }

    fn accept(&mut self, word: &str) -> bool {
        let is_next = self.peek() == Some(word);
        self.next += usize::from(is_next);
        is_next
    }

    fn take<T>(&mut self, value: T) -> T {
        self.next += 1;
        value
    }

    fn peek(&self) -> Option<&'a str> {
        self.tokens.get(self.next).map(|token| token.text)
    }

    /// Returns the place of the next word, or of the end of the text.
    fn span(&self) -> Range<usize> {
        self.tokens.get(self.next).map_or(self.end..self.end, |token| token.span.clone())
    }

    fn expected(&self, what: &str) -> Mistake {
        match self.peek() {
            Some(found) => Mistake::new(self.span(), format!("{found:?} is not {what}")),
            None => Mistake::new(self.span(), format!("the question ends before {what}")),
        }
    }

    /// Returns the mistake of a word that is none of these.
    fn unexpected(&self, words: &[&str]) -> Mistake {
        let all = match words {
            [word] => (*word).to_owned(),
            [words @ .., last] => format!("{} or {last}", words.join(", ")),
            [] => String::new(),
        };
        match self.peek() {
            Some(found) => {
                let similar = similar(found, words.iter().copied());
                let help = did_you_mean(&similar, &format!("possible here: {all}"));
                Mistake::new(self.span(), format!("{found:?} is not possible here")).with_help(help)
            }
            None => Mistake::new(self.span(), "the question ends too early")
                .with_help(format!("it goes on with {all}")),
        }
    }
}

/// Returns the number in a server's name.
pub(super) fn server_number(name: &str) -> Option<u64> {
    name.strip_prefix('n').filter(|number| !number.starts_with('+'))?.parse().ok()
}
