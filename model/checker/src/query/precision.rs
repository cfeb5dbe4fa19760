//! Works out how exactly the response of a liveness property can observe terms and indexes, so that the search of fair
//! runs renumbers only what the response cannot see.
//!
//! A response sees the numbers up to its literals and the values of its variables. Above them it sees the order, and
//! distances up to its largest offset, as in `s term + 2`. Each nested quantifier doubles that distance, because its
//! variable can stand in the middle. This is the usual bound for first-order formulas over an order.

use std::mem::discriminant;

use super::formula::{Domain, Field, Formula, INDEXES, Liveness, Number, Operand, Place, Variable};
use crate::fair_runs::Precision;

/// Beyond this margin, renumbering saves nothing.
const MAX_MARGIN: u64 = 1 << 10;

/// No run counts up to a literal beyond this.
const MAX_FIXED: u64 = 1 << 32;

pub(super) fn precision(liveness: &Liveness, bindings: &[usize]) -> Precision {
    let mut survey =
        Survey { scope: liveness.variables.clone(), bound: bindings.len(), ..Survey::default() };
    survey.formula(&liveness.response);
    let numbers =
        liveness.variables.iter().zip(bindings).filter(|(it, _)| it.domain != Domain::Servers);
    let highest = numbers.map(|(_, value)| *value as u64).fold(survey.highest_literal, u64::max);
    let Survey { terms, indexes, mixes_domains, reads_entry_terms, .. } = survey;
    // Cutting an entry out widens the gap between the terms of its neighbours.
    let sees_cuts = reads_entry_terms && terms.margin() != Some(1);
    Precision {
        fixed: highest.saturating_add(terms.offset.max(indexes.offset)).min(MAX_FIXED),
        term_margin: terms.margin().filter(|_| !mixes_domains),
        index_margin: indexes.margin().filter(|_| !mixes_domains && !sees_cuts),
    }
}

/// How a formula uses the numbers of one domain.
#[derive(Clone, Copy, Default)]
struct Use {
    /// The largest sum of the offsets on the two sides of a comparison.
    offset: u64,
    /// The deepest nesting of quantifiers.
    depth: usize,
}

impl Use {
    fn margin(self) -> Option<u64> {
        Some(self.offset.saturating_add(1).saturating_mul(1 << self.depth))
            .filter(|it| *it <= MAX_MARGIN)
    }
}

#[derive(Default)]
struct Survey {
    scope: Vec<Variable>,
    /// The number of variables in `scope` that the leading `forall` binds. They are constants in a fair run.
    bound: usize,
    highest_literal: u64,
    terms: Use,
    indexes: Use,
    /// Whether a term is compared with an index, or either with a number of writes.
    mixes_domains: bool,
    reads_entry_terms: bool,
}

impl Survey {
    fn formula(&mut self, formula: &Formula) {
        match formula {
            Formula::Step(inner) | Formula::Not(inner) => self.formula(inner),
            Formula::And(parts) | Formula::Or(parts) => {
                for part in parts {
                    self.formula(part);
                }
            }
            Formula::Implies(parts, _) => parts.iter().for_each(|it| self.formula(it)),
            Formula::Quantified(_, variable, body) => {
                self.scope.push(variable.clone());
                let depth = self.scope[self.bound..]
                    .iter()
                    .filter(|it| is_same(it.domain, variable.domain))
                    .count();
                if variable.domain != Domain::Servers {
                    let usage = self.usage(variable.domain);
                    usage.depth = usage.depth.max(depth);
                }
                self.formula(body);
                self.scope.pop();
            }
            Formula::Is(_, _, term) => self.numbers(Some(Domain::Terms), term),
            Formula::Numbers(left, _, right) => {
                self.numbers(left.domain(&self.scope).or(right.domain(&self.scope)), [left, right]);
            }
            Formula::Filled(Place(_, index)) | Formula::OfKind(Place(_, index), _) => {
                self.numbers(Some(INDEXES), [index]);
            }
            Formula::Entries(Place(_, left), _, Operand::At(Place(_, right))) => {
                self.numbers(Some(INDEXES), [left, right]);
            }
            Formula::Entries(Place(_, index), _, Operand::Literal(entry)) => {
                self.highest_literal = self.highest_literal.max(entry.term.0);
                self.numbers(Some(INDEXES), [index]);
            }
            Formula::Member(..)
            | Formula::VotedFor(..)
            | Formula::Same(..)
            | Formula::ReadServed
            | Formula::StaleReadServed => {}
        }
    }

    fn usage(&mut self, domain: Domain) -> &mut Use {
        if domain == Domain::Terms { &mut self.terms } else { &mut self.indexes }
    }

    /// Notes numbers that are compared with each other, and that should belong to `domain`.
    fn numbers<'a>(
        &mut self,
        domain: Option<Domain>,
        numbers: impl IntoIterator<Item = &'a Number>,
    ) {
        let Some(domain) = domain else { return };
        let mut offset = 0u64;
        for mut number in numbers {
            self.mixes_domains |= number.domain(&self.scope).is_some_and(|it| !is_same(it, domain));
            while let Number::Plus(inner, amount) = number {
                (number, offset) = (inner, offset.saturating_add(amount.unsigned_abs()));
            }
            match number {
                Number::Literal(value) => self.highest_literal = self.highest_literal.max(*value),
                Number::Of(_, field) => self.mixes_domains |= *field == Field::Writes,
                Number::TermAt(_, index) => {
                    self.reads_entry_terms = true;
                    // Both sides of the comparison may have such an index.
                    self.numbers(Some(INDEXES), [&**index, &**index]);
                }
                Number::Variable(_) | Number::Plus(..) => {}
            }
        }
        let usage = self.usage(domain);
        usage.offset = usage.offset.max(offset);
    }
}

fn is_same(one: Domain, other: Domain) -> bool {
    discriminant(&one) == discriminant(&other)
}
