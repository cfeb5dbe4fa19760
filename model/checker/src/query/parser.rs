//! A recursive descent parser for predicates. `docs/query-language.md` has the grammar.
//!
//! It also resolves variables to slots, and rejects unknown servers and variables used in the wrong domain. The evaluator
//! relies on the server ids and slots being in range.

mod quantifiers;

use std::collections::BTreeSet;
use std::ops::Range;

use raft_core::{Entry, NodeId};

use self::quantifiers::with_range;
use super::footprint::{Aspect, Footprint};
use super::formula::{
    Comparison, Domain, EntryKind, Field, Formula, INDEXES, Liveness, MemberKind, Number, Operand,
    Place, Quantifier, Sequence, Server, Status, Variable,
};
use super::notation;
use super::ranges::blind_spot;
use super::tokens::Tokens;
use crate::query::text_error::TextError;

/// The maximum nesting depth. It bounds the recursion of every function that walks a formula.
const MAX_DEPTH: usize = 100;

pub(crate) const CONNECTIVES: [&str; 3] = ["and", "or", "implies"];
const BEGINNINGS: [&str; 10] = [
    "not",
    "(",
    "forall",
    "exists",
    "anybody",
    "majority",
    "everybody",
    "committed",
    "read",
    "stale",
];
const CLAIMS: [&str; 8] = ["leads", "campaigns", "voted", "is", "at", "committed", "=", "!="];
const FIELDS: [&str; 7] = ["term", "commit", "applied", "last", "snapshot", "match", "next"];
/// Keywords that remain valid as variable names, because queries written for earlier releases may use them that way.
const UNRESERVED_BEGINNINGS: [&str; 2] = ["old", "quorum"];
const UNRESERVED_FIELDS: [&str; 2] = ["disk", "writes"];
const ON_DISK: [&str; 5] = ["term", "last", "snapshot", "voted", "at"];
const STATUSES: [&str; 11] = [
    "up",
    "down",
    "follower",
    "precandidate",
    "pre-candidate",
    "candidate",
    "leader",
    "voter",
    "learner",
    "joint",
    "storing",
];
const COMPARISONS: [&str; 6] = ["=", "!=", "<", "<=", ">", ">="];

/// Parses a server's name: returns 2 for `n2`.
pub(crate) fn server_number(name: &str) -> Option<u64> {
    name.strip_prefix('n').filter(|number| !number.starts_with('+'))?.parse().ok()
}

pub(crate) struct Parser<'a> {
    pub(crate) tokens: Tokens<'a>,
    /// A warning for each comparison with a value that may lie outside the range of the variable it is compared with.
    pub(crate) blind_spots: BTreeSet<String>,
    servers: u64,
    scope: Vec<Variable>,
    depth: usize,
    /// The span of the most recent `old`, for error messages.
    last_old: Range<usize>,
}

type Parsed<T = Formula> = Result<T, TextError>;

impl<'a> Parser<'a> {
    pub(crate) fn new(text: &'a str, servers: u64) -> Parsed<Parser<'a>> {
        Ok(Parser {
            tokens: Tokens::of(text)?,
            blind_spots: BTreeSet::new(),
            servers,
            scope: Vec::new(),
            depth: 0,
            last_old: 0..0,
        })
    }

    /// Parses a top-level predicate. If it uses `old`, it becomes an action property, which relates the states before
    /// and after a step.
    pub(crate) fn whole_predicate(&mut self) -> Parsed {
        let formula = self.predicate()?;
        let is_action = Footprint::of([&formula]).sees(Aspect::Steps);
        Ok(if is_action { Formula::Step(Box::new(formula)) } else { formula })
    }

    /// Parses a liveness property. Also returns the state predicate "the trigger implies the response", which is true
    /// where no response is outstanding.
    pub(super) fn liveness(&mut self) -> Parsed<(Liveness, Formula)> {
        let advise = |it: TextError| it.with_help("write `eventually P`, or `P leads to Q`");
        while self.tokens.accept("forall") {
            self.variables()?;
        }
        let (start, mut trigger) = (self.tokens.span().start, None);
        if !self.keyword("eventually") {
            trigger = Some((self.predicate()?, self.tokens.since(start)));
            for word in ["leads", "to"] {
                self.tokens.one_of(&[word]).map_err(advise)?;
            }
        }
        let start = self.tokens.span().start;
        let (response, response_text) = (self.predicate()?, self.tokens.since(start));
        let body = match trigger.clone() {
            Some((premise, text)) => Formula::Implies(Box::new([premise, response.clone()]), text),
            None => response.clone(),
        };
        let footprint = Footprint::of([&body]);
        if footprint.sees(Aspect::Steps) {
            let message = "a liveness property is about states, so it cannot have `old`";
            return Err(TextError::new(self.tokens.span_since(0), message));
        }
        let variables = self.scope.iter().map(|it| with_range(it.clone(), &footprint)).collect();
        let (trigger, named) = (trigger.map(|(it, _)| it), footprint.named);
        let liveness = Liveness { variables, trigger, response, response_text, named };
        Ok((liveness, self.close(0, Quantifier::All, body)))
    }

    fn predicate(&mut self) -> Parsed {
        let start = self.tokens.span().start;
        let premise =
            self.joined("or", Formula::Or, |it| it.joined("and", Formula::And, Self::simple))?;
        let text = self.tokens.since(start);
        if !self.tokens.accept("implies") {
            return Ok(premise);
        }
        Ok(Formula::Implies(Box::new([premise, self.nested(Self::predicate)?]), text))
    }

    fn joined(
        &mut self,
        word: &str,
        join: fn(Vec<Formula>) -> Formula,
        part: fn(&mut Self) -> Parsed,
    ) -> Parsed {
        let mut parts = vec![part(self)?];
        while self.tokens.accept(word) {
            parts.push(part(self)?);
        }
        Ok(if parts.len() == 1 { parts.remove(0) } else { join(parts) })
    }

    fn nested<T>(&mut self, parse: fn(&mut Self) -> Parsed<T>) -> Parsed<T> {
        if self.depth == MAX_DEPTH {
            return Err(TextError::new(
                self.tokens.span(),
                format!("the query is nested more than {MAX_DEPTH} levels deep"),
            ));
        }
        self.depth += 1;
        parse(self).inspect(|_| self.depth -= 1)
    }

    fn simple(&mut self) -> Parsed {
        let start = self.tokens.span().start;
        if self.server_follows() {
            return self.server().and_then(|it| self.claim(it, start));
        }
        if self.tokens.peek().parse::<u64>().is_ok() || self.number_variable().is_some() {
            return self.number().and_then(|it| self.comparison(it, start));
        }
        if let Some(sequence) = self.decided() {
            return self.entries(sequence);
        }
        match self
            .tokens
            .one_of(&[&["n1"][..], &BEGINNINGS, &UNRESERVED_BEGINNINGS, &["at"]].concat())?
        {
            "not" => self.nested(Self::simple).map(Formula::negated),
            "(" => {
                let inside = self.nested(Self::predicate)?;
                self.tokens.one_of(&[&[")"][..], &CONNECTIVES].concat()).map(|_| inside)
            }
            "forall" => self.quantified(Quantifier::All),
            "exists" => self.quantified(Quantifier::Any),
            "anybody" => self.claim_of(Quantifier::Any),
            "majority" => self.claim_of(Quantifier::Majority),
            "everybody" => self.claim_of(Quantifier::All),
            "quorum" => self.quorum(),
            "at" => self.counted(),
            "old" => Err(self.tokens.expected("a server or `committed`, which must follow `old`")),
            word => {
                let is_stale = word == "stale";
                if is_stale {
                    self.tokens.one_of(&["read"])?;
                }
                self.tokens.one_of(&["served"])?;
                Ok(if is_stale { Formula::StaleReadServed } else { Formula::ReadServed })
            }
        }
    }

    /// Consumes one of `words` after a server. After `disk`, it consumes a second word, and the returned server refers
    /// to the disk.
    fn word_about(&mut self, server: Server, words: &[&str]) -> Parsed<(Server, &'a str)> {
        let word = self.tokens.one_of(words)?;
        if word != "disk" {
            return Ok((server, word));
        }
        let on_disk: Vec<_> = ON_DISK.into_iter().filter(|it| words.contains(it)).collect();
        Ok((Server { is_disk: true, ..server }, self.tokens.one_of(&on_disk)?))
    }

    fn claim(&mut self, server: Server, start: usize) -> Parsed {
        let words = [&CLAIMS[..], &FIELDS, &UNRESERVED_FIELDS].concat();
        let (server, word) = self.word_about(server, &words)?;
        let is_number = self.tokens.peek().starts_with(['=', '!', '<', '>', '+', '-']);
        match word {
            "leads" => self.status(server, "leader"),
            "campaigns" => self.status(server, "candidate"),
            "is" => self.possibly_negated(|it| match notation::role_and_term(&mut it.tokens) {
                Some((role, term)) => it.whole_state(server, role, term),
                None => it.tokens.one_of(&STATUSES).and_then(|word| it.status(server, word)),
            }),
            "voted" => {
                self.tokens.one_of(&["for"])?;
                let has_voted = !self.tokens.accept("nobody");
                let candidate = has_voted.then(|| self.server_known_to(server)).transpose()?;
                Ok(Formula::VotedFor(server, candidate))
            }
            "=" | "!=" => {
                let other = self.server()?;
                if server.is_old || other.is_old {
                    return Err(self.idle_old("a server is the same one before and after a step"));
                }
                let same = Formula::Same(server, other);
                Ok(if word == "=" { same } else { same.negated() })
            }
            "at" | "committed" | "applied" if word != "applied" || !is_number => {
                self.entries(sequence(server, word))
            }
            _ => self
                .field(server, word)
                .and_then(|it| self.offset(it))
                .and_then(|it| self.comparison(it, start)),
        }
    }

    fn possibly_negated(&mut self, parse: impl FnOnce(&mut Self) -> Parsed) -> Parsed {
        if self.tokens.accept("not") { parse(self).map(Formula::negated) } else { parse(self) }
    }

    /// Parses the rest of a state such as `L2 v1 [-1 a1] c1`.
    fn whole_state(&mut self, server: Server, role: Status, term: u64) -> Parsed {
        let mut claims = vec![Formula::Is(server, role, Some(Number::Literal(term)))];
        let span = self.tokens.span();
        if let Some(candidate) = notation::vote(&mut self.tokens) {
            claims.push(Formula::VotedFor(server, Some(self.numbered_server(candidate, span)?)));
        }
        claims.extend(notation::log_and_progress(&mut self.tokens, server)?);
        Ok(Formula::And(claims))
    }

    fn status(&mut self, server: Server, word: &str) -> Parsed {
        let is_qualified = self.tokens.accept("in");
        let status = match word {
            "up" => Status::Up,
            "down" => Status::Down,
            "follower" => Status::Follower,
            "precandidate" | "pre-candidate" => Status::PreCandidate,
            "candidate" => Status::Candidate,
            "leader" => Status::Leader,
            "joint" => Status::Joint,
            "storing" => Status::Storing,
            _ => {
                let kind = if word == "voter" { MemberKind::Voter } else { MemberKind::Learner };
                let owner = if is_qualified { self.server()? } else { server };
                if server.is_old && !owner.is_old {
                    return Err(self.idle_old("the membership is that of the server after `in`"));
                }
                return Ok(Formula::Member(server, kind, owner));
            }
        };
        let term = is_qualified.then(|| self.number_in(Domain::Terms));
        Ok(Formula::Is(server, status, term.transpose()?))
    }

    /// Consumes `committed` or `old committed`, if it comes next.
    fn decided(&mut self) -> Option<Sequence> {
        let is_old = self.tokens.peek_second() == "committed" && self.old();
        let sequence = if is_old { Sequence::OldDecided } else { Sequence::Decided };
        self.tokens.accept("committed").then_some(sequence)
    }

    fn entries(&mut self, own: Sequence) -> Parsed {
        let place = Place(own, self.index()?);
        if self.tokens.accept("is") {
            return self.possibly_negated(|it| Ok(Formula::OfKind(place, it.entry_kind()?)));
        }
        let are_equal = self.tokens.accept("=");
        if !are_equal && !self.tokens.accept("!=") {
            return Ok(Formula::Filled(place));
        }
        if self.keyword("nothing") {
            return Ok(is_nothing(place, are_equal));
        }
        // `n2` is ambiguous. At the end of an atom it is an entry (the command `n` in term 2), and otherwise a server.
        let is_last =
            ["", ")"].iter().chain(&CONNECTIVES).any(|it| *it == self.tokens.peek_second());
        let other = if let Some(decided) = self.decided() {
            decided
        } else if self.server_follows() && !is_last {
            let server = self.server()?;
            let (server, word) =
                self.word_about(server, &["at", "committed", "applied", "disk"])?;
            sequence(server, word)
        } else {
            return Ok(Formula::Entries(place, are_equal, Operand::Literal(self.entry()?)));
        };
        Ok(Formula::Entries(place, are_equal, Operand::At(Place(other, self.index()?))))
    }

    fn entry_kind(&mut self) -> Parsed<EntryKind> {
        Ok(match self.tokens.one_of(&["no-op", "command", "membership", "joint"])? {
            "no-op" => EntryKind::Noop,
            "command" => EntryKind::Command,
            "membership" => EntryKind::Membership,
            _ => EntryKind::Joint,
        })
    }

    pub(crate) fn entry(&mut self) -> Parsed<Entry> {
        notation::any_entry(&mut self.tokens)
    }

    /// Parses the operator and the right-hand side of a comparison. `start` is the byte offset of `left` in the text.
    fn comparison(&mut self, left: Number, start: usize) -> Parsed {
        let comparison = match self.tokens.one_of(&COMPARISONS)? {
            "=" => Comparison::Equal,
            "!=" => Comparison::Different,
            "<" => Comparison::Less,
            "<=" => Comparison::AtMost,
            ">" => Comparison::Greater,
            _ => Comparison::AtLeast,
        };
        if let (Number::TermAt(server, index), Comparison::Equal | Comparison::Different) =
            (&left, comparison)
            && self.keyword("nothing")
        {
            let place = Place(Sequence::Log(*server), (**index).clone());
            return Ok(is_nothing(place, comparison == Comparison::Equal));
        }
        let right = self.number()?;
        for (number, other) in [(&left, &right), (&right, &left)] {
            // `s term at i <= i` compares a term with an index on purpose, so it is exempt from the domain check.
            let is_own_index =
                matches!(other.base(), Number::TermAt(_, it) if it.base() == number.base());
            if let Some(domain) = other.domain(&self.scope).filter(|_| !is_own_index) {
                self.check_domain(number, domain, self.tokens.span_since(start))?;
            }
        }
        let warning =
            blind_spot((&left, comparison, &right), &self.scope, &self.tokens.since(start));
        self.blind_spots.extend(warning);
        Ok(Formula::Numbers(left, comparison, right))
    }

    /// Rejects an index variable used as a term, and vice versa. It would range over the wrong numbers, which could
    /// make an invariant hold by accident.
    fn check_domain(&self, number: &Number, wanted: Domain, span: Range<usize>) -> Parsed<()> {
        let Number::Variable(slot) = number.base() else { return Ok(()) };
        let Variable { name, domain, .. } = &self.scope[*slot];
        let (is, used_as, word) = match (*domain, wanted) {
            (INDEXES, Domain::Terms) => ("an index", "a term", "term"),
            (Domain::Terms, INDEXES) => ("a term", "an index", "index"),
            _ => return Ok(()),
        };
        Err(TextError::new(span, format!("`{name}` is {is}, but is used as {used_as}"))
            .with_help(format!("declare it with `forall {word} {name}` or `exists {word} {name}`")))
    }

    fn index(&mut self) -> Parsed<Number> {
        if self.tokens.peek().parse() == Ok(0_u64) {
            return Err(self.tokens.expected("an index of 1 or more"));
        }
        self.number_in(INDEXES)
    }

    fn number_in(&mut self, domain: Domain) -> Parsed<Number> {
        let start = self.tokens.span().start;
        let number = self.nested(Self::number)?;
        self.check_domain(&number, domain, self.tokens.span_since(start)).map(|()| number)
    }

    fn number(&mut self) -> Parsed<Number> {
        let number = if self.server_follows() {
            let server = self.server()?;
            let (server, word) =
                self.word_about(server, &[&FIELDS[..], &UNRESERVED_FIELDS].concat())?;
            self.field(server, word)?
        } else {
            let variable = self.number_variable().map(Number::Variable);
            let number = self.tokens.take(|it| it.parse().ok().map(Number::Literal).or(variable));
            number.ok_or_else(|| self.tokens.expected("a number"))?
        };
        self.offset(number)
    }

    fn field(&mut self, server: Server, word: &str) -> Parsed<Number> {
        let field = match word {
            "term" if self.tokens.accept("at") => {
                return Ok(Number::TermAt(server, Box::new(self.index()?)));
            }
            "term" => Field::Term,
            "commit" => Field::Commit,
            "applied" => Field::Applied,
            "last" => Field::Last,
            "snapshot" => Field::Snapshot,
            "writes" => Field::Writes,
            "match" => Field::Match(self.server_known_to(server)?),
            _ => Field::Next(self.server_known_to(server)?),
        };
        Ok(Number::Of(server, field))
    }

    fn offset(&mut self, number: Number) -> Parsed<Number> {
        if !self.tokens.peek().starts_with(['+', '-']) {
            return Ok(number);
        }
        // The lexer makes `-1` a single token, because it is also the notation for a no-op log entry of term 1. So the
        // sign may be part of the number's token.
        let sign = if !self.tokens.accept("+") && self.tokens.accept("-") { -1 } else { 1 };
        let amount = self
            .tokens
            .take(|it| it.parse::<i32>().ok())
            .ok_or_else(|| self.tokens.expected("a constant"))?;
        Ok(Number::Plus(Box::new(number), sign * i64::from(amount)))
    }

    /// Consumes a keyword, unless a variable of that name shadows it.
    fn keyword(&mut self, word: &str) -> bool {
        !self.is_declared(word) && self.tokens.accept(word)
    }

    fn old(&mut self) -> bool {
        let (span, is_old) = (self.tokens.span(), self.keyword("old"));
        if is_old {
            self.last_old = span;
        }
        is_old
    }

    fn server_follows(&self) -> bool {
        let is_old = self.tokens.peek() == "old" && !self.is_declared("old");
        let word = if is_old { self.tokens.peek_second() } else { self.tokens.peek() };
        server_number(word).is_some() || self.variable(word, Domain::Servers).is_some()
    }

    fn server(&mut self) -> Parsed<Server> {
        let is_old = self.old();
        let span = self.tokens.span();
        let variable = self.variable(self.tokens.peek(), Domain::Servers);
        let server = if let Some(slot) = self.tokens.take(|_| variable) {
            Server::variable(slot)
        } else if let Some(number) = self.tokens.take(server_number) {
            self.numbered_server(number, span)?
        } else {
            return Err(self.tokens.expected(&format!("a server, n1 to n{}", self.servers)));
        };
        Ok(Server { is_old, ..server })
    }

    /// Parses a server that serves only as an id within the state of `owner`, such as `t` in `s match t`.
    fn server_known_to(&mut self, owner: Server) -> Parsed<Server> {
        let server = self.server()?;
        if server.is_old && !owner.is_old {
            return Err(self.idle_old("this is a part of the first server's state"));
        }
        Ok(server)
    }

    /// Returns the error for an `old` that has no effect. Accepting it would make the query mean something other than
    /// it appears to.
    fn idle_old(&self, reason: &str) -> TextError {
        TextError::new(self.last_old.clone(), format!("this `old` changes nothing: {reason}"))
            .with_help(
                "write `old` before the server whose state is read, as in `s is voter in old t`",
            )
    }

    fn numbered_server(&self, number: u64, span: Range<usize>) -> Parsed<Server> {
        if !(1..=self.servers).contains(&number) {
            return Err(TextError::new(span, "there is no such server")
                .with_help(format!("the servers are n1 to n{}", self.servers)));
        }
        Ok(Server::named(NodeId(number)))
    }

    fn is_declared(&self, name: &str) -> bool {
        self.scope.iter().any(|it| it.name == name)
    }

    /// Returns the slot of a variable: the position at which the evaluator stores its value.
    fn variable(&self, name: &str, domain: Domain) -> Option<usize> {
        self.scope.iter().position(|it| !name.is_empty() && it.name == name && it.domain == domain)
    }

    /// Returns the slot of the index or term variable that the next token names.
    fn number_variable(&self) -> Option<usize> {
        [INDEXES, Domain::Terms].into_iter().find_map(|it| self.variable(self.tokens.peek(), it))
    }
}

fn sequence(server: Server, word: &str) -> Sequence {
    match word {
        "at" => Sequence::Log(server),
        "committed" => Sequence::Committed(server),
        _ => Sequence::Applied(server),
    }
}

fn is_nothing(place: Place, is_so: bool) -> Formula {
    if is_so { Formula::Filled(place).negated() } else { Formula::Filled(place) }
}
