//! A heuristic measure of how close a formula is to being true in a state, like the branch distance of search-based
//! testing. It guides the simulation, and no verdict depends on it.

use super::evaluation::State;
use super::formula::{Formula, Quantifier};

/// The maximum number of subformulas that are visited for one formula. Unlike Boolean evaluation, closeness cannot
/// short-circuit: it visits every value of every variable.
const MAX_STATEMENTS: u32 = 2000;

/// How close a formula is to being true, from 0 to 64. A true formula usually scores 64.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Closeness(u32);

/// The fixed-point representation of 1, the score of a satisfied formula during the computation.
const WHOLE: u32 = 1 << 16;

pub(super) fn closeness(state: &mut State<'_>, formula: &Formula) -> Closeness {
    Closeness(Measure { state, statements_left: MAX_STATEMENTS }.of(formula, true) * 64 / WHOLE)
}

struct Measure<'a, 's> {
    state: &'a mut State<'s>,
    statements_left: u32,
}

impl Measure<'_, '_> {
    /// Returns how close a formula is to the truth value `wanted`, from 0 to [`WHOLE`].
    fn of(&mut self, formula: &Formula, wanted: bool) -> u32 {
        let Some(left) = self.statements_left.checked_sub(1) else { return 0 };
        self.statements_left = left;
        match formula {
            Formula::Step(inner) => self.of(inner, wanted),
            Formula::Not(inner) => self.of(inner, !wanted),
            Formula::And(parts) => combine(wanted, parts.iter().map(|it| self.of(it, wanted))),
            Formula::Or(parts) => combine(!wanted, parts.iter().map(|it| self.of(it, wanted))),
            Formula::Implies(parts, _) => {
                let both = [self.of(&parts[0], !wanted), self.of(&parts[1], wanted)];
                combine(!wanted, both.into_iter())
            }
            Formula::Quantified(quantifier, variable, body) => {
                let needs_many = match quantifier {
                    Quantifier::All => wanted,
                    Quantifier::Any => !wanted,
                    Quantifier::Majority | Quantifier::AtLeast(_) | Quantifier::Quorum(_) => true,
                };
                let each = self.state.domain(variable.domain).map(|value| {
                    self.state.variables[variable.slot] = value;
                    self.of(body, wanted)
                });
                combine(needs_many, each)
            }
            _ if self.state.satisfies(formula) == wanted => WHOLE,
            Formula::Numbers(a, _, b) => {
                let distance = self.state.number(a).zip(self.state.number(b));
                let distance = distance.and_then(|(a, b)| u32::try_from(a.abs_diff(b)).ok());
                distance.map_or(0, |it| WHOLE / it.saturating_add(2))
            }
            _ => 0,
        }
    }
}

/// Combines the scores of subformulas: their mean if several must be satisfied, and their maximum if one is enough.
fn combine(needs_many: bool, parts: impl Iterator<Item = u32>) -> u32 {
    if !needs_many {
        return parts.max().unwrap_or(0);
    }
    let (sum, count) = parts.fold((0, 0), |(sum, count), part| (sum + part, count + 1));
    sum.checked_div(count).unwrap_or(WHOLE)
}
