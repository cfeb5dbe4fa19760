//! Counts and sizes as text.

/// Formats a number with separators between thousands.
pub fn count(number: u64) -> String {
    let digits = number.to_string();
    let mut out = String::new();
    for (place, digit) in digits.chars().enumerate() {
        if place > 0 && (digits.len() - place).is_multiple_of(3) {
            out.push(',');
        }
        out.push(digit);
    }
    out
}

/// Formats a number with a noun whose plural ends in `s`, as in `1 step` and `2 steps`.
pub fn counted(number: u64, noun: &str) -> String {
    counted_as(number, noun, &format!("{noun}s"))
}

/// Formats a number with the words for one or for many, as in `1 crash` and `2 crashes`.
pub fn counted_as(number: u64, one: &str, many: &str) -> String {
    format!("{number} {}", if number == 1 { one } else { many })
}

/// Formats a size in bytes with a decimal unit, rounded to a tenth of the unit.
pub fn bytes(size: u64) -> String {
    bytesize::ByteSize(size).display().si().to_string()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn counts_have_separators() {
        assert_eq!([0, 999, 1000, 1_234_567].map(count), ["0", "999", "1,000", "1,234,567"]);
    }

    #[test]
    fn only_one_is_singular() {
        assert_eq!(
            [0, 1, 2].map(|number| counted(number, "step")),
            ["0 steps", "1 step", "2 steps"]
        );
    }

    #[test]
    fn sizes_have_decimal_units_and_are_rounded() {
        assert_eq!(
            [999, 1000, 1960, 20_000_000].map(bytes),
            ["999 B", "1.0 kB", "2.0 kB", "20.0 MB"]
        );
    }
}
