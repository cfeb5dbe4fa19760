//! Warns about comparisons with a value outside a variable's range. Index and term variables range only over the values
//! that exist in a state. So `forall index i: s next t = i implies ..` skips the most common next index, which is one
//! past the end of the log.

use super::formula::{Comparison, Domain, Field, Number, Variable};

/// Returns a warning if one side of a comparison is a variable, and the other side can lie outside its range.
pub(super) fn blind_spot(
    (left, comparison, right): (&Number, Comparison, &Number),
    scope: &[Variable],
    text: &str,
) -> Option<String> {
    let is_below = [comparison == Comparison::Less, comparison == Comparison::Greater];
    [(left, right), (right, left)].into_iter().zip(is_below).find_map(|((own, other), is_below)| {
        let Number::Variable(slot) = own.base() else { return None };
        let Variable { name, domain, .. } = &scope[*slot];
        let is_term = *domain == Domain::Terms;
        let misses = match other.base() {
            Number::Literal(value) => {
                let wanted = i128::from(*value) + i128::from(offset(other) - offset(own));
                comparison == Comparison::Equal && wanted < i128::from(!is_term)
            }
            // Comparing two variables is usually deliberate, as with the adjacent indexes in `j = i + 1`.
            Number::Variable(_) => false,
            base => {
                let is_next = matches!(base, Number::Of(_, Field::Next(_)));
                offset(other) - offset(own) + i64::from(is_next) > i64::from(is_below)
            }
        };
        let range = if is_term { "0 to the highest term" } else { "1 to the end of the longest log" };
        misses.then(|| {
            format!(
                "Warning: `{name}` ranges only from {range}, but `{text}` compares it with a value that can be \
                 outside. Such states are not checked; write that value in the place of `{name}`."
            )
        })
    })
}

fn offset(number: &Number) -> i64 {
    if let Number::Plus(inner, amount) = number { offset(inner) + amount } else { 0 }
}
