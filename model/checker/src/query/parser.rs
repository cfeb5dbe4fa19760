//! Parses predicates by recursive descent.

use raft_core::{Bytes, Entry, NodeId, Payload, Term};

use super::formula::{
    Comparison, Domain, Field, Footprint, Formula, MOST_VARIABLES, Number, Operand, Place,
    Quantifier, Seat, Sequence, Server, Status, Variable,
};
use super::tokens::Tokens;
use crate::mistake::Mistake;

/// The deepest nesting. It bounds the recursion of everything that reads a formula.
const MOST_DEPTH: usize = 100;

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
const STATUSES: [&str; 9] =
    ["up", "down", "follower", "precandidate", "candidate", "leader", "voter", "learner", "joint"];
const COMPARISONS: [&str; 6] = ["=", "!=", "<", "<=", ">", ">="];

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

/// Returns the number in a server's name.
pub(crate) fn server_number(name: &str) -> Option<u64> {
    name.strip_prefix('n').filter(|number| !number.starts_with('+'))?.parse().ok()
}

pub(crate) struct Parser<'a> {
    pub(crate) tokens: Tokens<'a>,
    /// That of everything that was parsed.
    pub(super) footprint: Footprint,
    servers: u64,
    scope: Vec<Variable>,
    depth: usize,
}

type Parsed<T = Formula> = Result<T, Mistake>;

impl<'a> Parser<'a> {
    pub(crate) fn new(text: &'a str, servers: u64) -> Parsed<Parser<'a>> {
        Ok(Parser {
            tokens: Tokens::of(text)?,
            footprint: Footprint::default(),
            servers,
            scope: Vec::new(),
            depth: 0,
        })
    }

    pub(crate) fn predicate(&mut self) -> Parsed {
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
        if self.depth == MOST_DEPTH {
            return Err(Mistake::new(
                self.tokens.span(),
                format!("the query is nested more than {MOST_DEPTH} levels deep"),
            ));
        }
        self.depth += 1;
        parse(self).inspect(|_| self.depth -= 1)
    }

    fn simple(&mut self) -> Parsed {
        if self.server_follows() {
            return self.server().and_then(|it| self.claim(it));
        }
        if self.tokens.peek().parse::<u64>().is_ok() || self.variable(Domain::Indexes).is_some() {
            return self.number().and_then(|it| self.comparison(it));
        }
        match self.tokens.one_of(&[&["n1"][..], &BEGINNINGS].concat())? {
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
            "committed" => self.entries(Sequence::Decided),
            word => {
                self.footprint.sees_reads = true;
                let is_stale = word == "stale";
                if is_stale {
                    self.tokens.one_of(&["read"])?;
                }
                self.tokens.one_of(&["served"])?;
                Ok(if is_stale { Formula::StaleReadServed } else { Formula::ReadServed })
            }
        }
    }

    fn quantified(&mut self, quantifier: Quantifier) -> Parsed {
        let advise = |it: Mistake| {
            it.with_help("for example: `forall server s, t: ...` or `exists index i: ...`")
        };
        let domain = match self.tokens.one_of(&["server", "index"]).map_err(advise)? {
            "server" => Domain::Servers,
            _ => Domain::Indexes,
        };
        let outer = self.scope.len();
        loop {
            let name = self.tokens.peek();
            let is_taken = [&BEGINNINGS[..], &CLAIMS, &FIELDS, &CONNECTIVES, &["nobody"]]
                .concat()
                .contains(&name)
                || self.scope.iter().any(|it| it.name == name);
            if is_taken || name.is_empty() || !name.chars().all(char::is_alphabetic) {
                return Err(self.tokens.expected("an unused name of letters only, such as s or i"));
            }
            self.declare(name, domain)?;
            self.tokens.accept(name);
            if self.tokens.one_of(&[",", ":"])? == ":" {
                return self
                    .nested(Self::predicate)
                    .map(|body| self.close(outer, quantifier, body));
            }
        }
    }

    fn claim_of(&mut self, quantifier: Quantifier) -> Parsed {
        let slot = self.scope.len();
        self.declare("", Domain::Servers)?;
        self.claim(Server::Variable(slot)).map(|body| self.close(slot, quantifier, body))
    }

    fn declare(&mut self, name: &str, domain: Domain) -> Parsed<()> {
        if self.scope.len() == MOST_VARIABLES {
            return Err(Mistake::new(
                self.tokens.span(),
                format!("at most {MOST_VARIABLES} variables can be nested"),
            ));
        }
        self.scope.push(Variable { name: name.to_owned(), slot: self.scope.len(), domain });
        Ok(())
    }

    /// Ends the scope of the variables from this slot on.
    fn close(&mut self, slot: usize, quantifier: Quantifier, body: Formula) -> Formula {
        self.scope
            .drain(slot..)
            .rfold(body, |body, it| Formula::Quantified(quantifier, it, Box::new(body)))
    }

    fn claim(&mut self, server: Server) -> Parsed {
        let word = self.tokens.one_of(&[&CLAIMS[..], &FIELDS].concat())?;
        let is_number = self.tokens.peek().starts_with(['=', '!', '<', '>', '+', '-']);
        match word {
            "leads" => self.status(server, "leader"),
            "campaigns" => self.status(server, "candidate"),
            "is" => self.tokens.one_of(&STATUSES).and_then(|it| self.status(server, it)),
            "voted" => {
                self.tokens.one_of(&["for"])?;
                let has_voted = !self.tokens.accept("nobody");
                Ok(Formula::VotedFor(server, has_voted.then(|| self.server()).transpose()?))
            }
            "=" => Ok(Formula::Same(server, self.server()?)),
            "!=" => Ok(Formula::Same(server, self.server()?).negated()),
            "at" | "committed" | "applied" if word != "applied" || !is_number => {
                let sequence = self.sequence(server, word);
                self.entries(sequence)
            }
            _ => self
                .field(server, word)
                .and_then(|it| self.offset(it))
                .and_then(|it| self.comparison(it)),
        }
    }

    fn status(&mut self, server: Server, word: &str) -> Parsed {
        self.footprint.sees_restarts |= !matches!(word, "leader" | "candidate" | "precandidate");
        let is_qualified = self.tokens.accept("in");
        let status = match word {
            "up" => Status::Up,
            "down" => Status::Down,
            "follower" => Status::Follower,
            "precandidate" => Status::PreCandidate,
            "candidate" => Status::Candidate,
            "leader" => Status::Leader,
            "joint" => Status::Joint,
            _ => {
                let seat = if word == "voter" { Seat::Voter } else { Seat::Learner };
                return Ok(Formula::Member(
                    server,
                    seat,
                    if is_qualified { self.server()? } else { server },
                ));
            }
        };
        Ok(Formula::Is(server, status, is_qualified.then(|| self.number()).transpose()?))
    }

    fn sequence(&mut self, server: Server, word: &str) -> Sequence {
        self.footprint.sees_restarts |= word != "at";
        match word {
            "at" => Sequence::Log(server),
            "committed" => Sequence::Committed(server),
            _ => Sequence::Applied(server),
        }
    }

    fn entries(&mut self, sequence: Sequence) -> Parsed {
        let place = Place(sequence, self.index()?);
        let are_equal = self.tokens.accept("=");
        if !are_equal && !self.tokens.accept("!=") {
            return Ok(Formula::Filled(place));
        }
        // Alone, `n2` is the command `n` of term 2.
        let is_last =
            ["", ")"].iter().chain(&CONNECTIVES).any(|it| *it == self.tokens.peek_second());
        let sequence = if self.tokens.accept("committed") {
            Sequence::Decided
        } else if self.server_follows() && !is_last {
            let (server, word) =
                (self.server()?, self.tokens.one_of(&["at", "committed", "applied"])?);
            self.sequence(server, word)
        } else {
            return Ok(Formula::Entries(place, are_equal, Operand::Literal(self.entry()?)));
        };
        Ok(Formula::Entries(place, are_equal, Operand::At(Place(sequence, self.index()?))))
    }

    pub(crate) fn entry(&mut self) -> Parsed<Entry> {
        self.tokens
            .take(|it| entry(it).ok())
            .ok_or_else(|| self.tokens.expected("an entry, such as x2 or -2"))
    }

    fn comparison(&mut self, left: Number) -> Parsed {
        let comparison = match self.tokens.one_of(&COMPARISONS)? {
            "=" => Comparison::Equal,
            "!=" => Comparison::Different,
            "<" => Comparison::Less,
            "<=" => Comparison::AtMost,
            ">" => Comparison::Greater,
            _ => Comparison::AtLeast,
        };
        Ok(Formula::Numbers(left, comparison, self.number()?))
    }

    fn index(&mut self) -> Parsed<Number> {
        if self.tokens.peek().parse() == Ok(0_u64) {
            return Err(self.tokens.expected("an index of 1 or more"));
        }
        self.nested(Self::number)
    }

    fn number(&mut self) -> Parsed<Number> {
        let number = if self.server_follows() {
            let (server, word) = (self.server()?, self.tokens.one_of(&FIELDS)?);
            self.field(server, word)?
        } else {
            let variable = self.variable(Domain::Indexes).map(Number::Variable);
            let number = self.tokens.take(|it| it.parse().ok().map(Number::Literal).or(variable));
            number.ok_or_else(|| self.tokens.expected("a number"))?
        };
        self.offset(number)
    }

    fn field(&mut self, server: Server, word: &str) -> Parsed<Number> {
        self.footprint.sees_restarts |= matches!(word, "commit" | "applied");
        let field = match word {
            "term" if self.tokens.accept("at") => {
                return Ok(Number::TermAt(server, Box::new(self.index()?)));
            }
            "term" => Field::Term,
            "commit" => Field::Commit,
            "applied" => Field::Applied,
            "last" => Field::Last,
            "snapshot" => Field::Snapshot,
            "match" => Field::Match(self.server()?),
            _ => Field::Next(self.server()?),
        };
        Ok(Number::Of(server, field))
    }

    fn offset(&mut self, number: Number) -> Parsed<Number> {
        if !self.tokens.peek().starts_with(['+', '-']) {
            return Ok(number);
        }
        // `-1` is one token, because it can also be an entry.
        let sign = if !self.tokens.accept("+") && self.tokens.accept("-") { -1 } else { 1 };
        let amount = self
            .tokens
            .take(|it| it.parse::<i32>().ok())
            .ok_or_else(|| self.tokens.expected("a constant"))?;
        Ok(Number::Plus(Box::new(number), sign * i64::from(amount)))
    }

    fn server_follows(&self) -> bool {
        server_number(self.tokens.peek()).is_some() || self.variable(Domain::Servers).is_some()
    }

    fn server(&mut self) -> Parsed<Server> {
        let (variable, span, servers) =
            (self.variable(Domain::Servers), self.tokens.span(), self.servers);
        if let Some(slot) = self.tokens.take(|_| variable) {
            return Ok(Server::Variable(slot));
        }
        match self.tokens.take(server_number) {
            Some(number) if (1..=servers).contains(&number) => {
                self.footprint.named.insert(NodeId(number));
                Ok(Server::Named(NodeId(number)))
            }
            Some(_) => Err(Mistake::new(span, "there is no such server")
                .with_help(format!("the servers are n1 to n{servers}"))),
            None => Err(self.tokens.expected(&format!("a server, n1 to n{servers}"))),
        }
    }

    /// Returns the slot of the variable that the next token names.
    fn variable(&self, domain: Domain) -> Option<usize> {
        let name = Some(self.tokens.peek()).filter(|it| !it.is_empty())?;
        self.scope.iter().position(|it| it.name == name && it.domain == domain)
    }
}
