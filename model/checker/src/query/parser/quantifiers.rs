//! Parses the quantifiers, and keeps the scope of their variables.

use super::{BEGINNINGS, CLAIMS, CONNECTIVES, FIELDS, Parsed, Parser};
use crate::query::footprint::{Aspect, Footprint};
use crate::query::formula::{
    Domain, Formula, INDEXES, MAX_VARIABLES, Quantifier, Server, Variable,
};
use crate::query::text_error::TextError;

impl<'a> Parser<'a> {
    pub(super) fn quantified(&mut self, quantifier: Quantifier) -> Parsed {
        let outer = self.scope.len();
        self.variables()?;
        self.nested(Self::predicate).map(|body| self.close(outer, quantifier, body))
    }

    /// Parses and declares the variables of a quantifier, up to and including its colon.
    pub(super) fn variables(&mut self) -> Parsed<()> {
        let advise = |it: TextError| {
            it.with_help("for example: `forall server s, t: ...` or `exists index i: ...`")
        };
        let domain = match self.tokens.one_of(&["server", "index", "term"]).map_err(advise)? {
            "server" => Domain::Servers,
            "index" => INDEXES,
            _ => Domain::Terms,
        };
        loop {
            let name = self.unused_name()?;
            self.declare(name, domain)?;
            self.tokens.accept(name);
            if self.tokens.one_of(&[",", ":"])? == ":" {
                return Ok(());
            }
        }
    }

    pub(super) fn quorum(&mut self) -> Parsed {
        let advise = |it: TextError| it.with_help("for example: `quorum v of n1: v last >= 1`");
        let (slot, name) = (self.scope.len(), self.unused_name().map_err(advise)?);
        self.tokens.accept(name);
        self.tokens.one_of(&["of"]).map_err(advise)?;
        let of = self.server()?;
        self.tokens.one_of(&[":"]).map_err(advise)?;
        self.declare(name, Domain::Servers)?;
        self.nested(Self::predicate).map(|body| self.close(slot, Quantifier::Quorum(of), body))
    }

    /// Parses the rest of `at least 2 servers s: P`, or of the same with `most`.
    pub(super) fn counted(&mut self) -> Parsed {
        let advise =
            |it: TextError| it.with_help("for example: `at least 2 servers s: s last >= 1`");
        let is_most = self.tokens.one_of(&["least", "most"]).map_err(advise)? == "most";
        // Any other number would decide the formula without looking at a server.
        let (lowest, highest) = (u64::from(!is_most), self.servers - u64::from(is_most));
        let fits = |it: &usize| (lowest..=highest).contains(&(*it as u64));
        let count = self.tokens.take(|it| it.parse().ok().filter(fits));
        let expected = || self.tokens.expected(&format!("a number from {lowest} to {highest}"));
        let quantifier = Quantifier::AtLeast(count.ok_or_else(expected)? + usize::from(is_most));
        self.tokens.one_of(&["servers", "server"]).map_err(advise)?;
        let (slot, name) = (self.scope.len(), self.unused_name().map_err(advise)?);
        self.tokens.accept(name);
        self.tokens.one_of(&[":"]).map_err(advise)?;
        self.declare(name, Domain::Servers)?;
        let at_least =
            self.nested(Self::predicate).map(|body| self.close(slot, quantifier, body))?;
        Ok(if is_most { at_least.negated() } else { at_least })
    }

    fn unused_name(&self) -> Parsed<&'a str> {
        let name = self.tokens.peek();
        let reserved = [&BEGINNINGS[..], &CLAIMS, &FIELDS, &CONNECTIVES, &["nobody"]].concat();
        let is_taken = reserved.contains(&name) || self.is_declared(name);
        if is_taken || name.is_empty() || !name.chars().all(char::is_alphabetic) {
            return Err(self.tokens.expected("an unused name of letters only, such as s or i"));
        }
        Ok(name)
    }

    pub(super) fn claim_of(&mut self, quantifier: Quantifier) -> Parsed {
        let slot = self.scope.len();
        self.declare("", Domain::Servers)?;
        self.claim(Server::variable(slot), self.tokens.span().start)
            .map(|body| self.close(slot, quantifier, body))
    }

    fn declare(&mut self, name: &str, domain: Domain) -> Parsed<()> {
        if self.scope.len() == MAX_VARIABLES {
            return Err(TextError::new(
                self.tokens.span(),
                format!("at most {MAX_VARIABLES} variables can be nested"),
            ));
        }
        self.scope.push(Variable { name: name.to_owned(), slot: self.scope.len(), domain });
        Ok(())
    }

    /// Ends the scope of the variables from `slot` on, and wraps `body` in one quantifier for each.
    pub(super) fn close(&mut self, slot: usize, quantifier: Quantifier, body: Formula) -> Formula {
        let footprint = Footprint::of([&body]);
        self.scope.split_off(slot).into_iter().rfold(body, |body, variable| {
            Formula::Quantified(quantifier, with_range(variable, &footprint), Box::new(body))
        })
    }
}

/// Gives a variable its final domain, which depends on what its scope reads.
pub(super) fn with_range(mut variable: Variable, scope: &Footprint) -> Variable {
    if variable.domain == INDEXES {
        variable.domain = Domain::Indexes { with_disks: scope.sees(Aspect::Disks) };
    }
    variable
}
