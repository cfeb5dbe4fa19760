//! Keeps a report short, however large its values and however long its run.

/// The number of characters of a value that are shown.
const WIDTH: usize = 160;

/// The number of lines that are shown of each end of a long run.
const ENDS: usize = 8;

pub(super) fn excerpt(text: &str) -> String {
    window(text, 0, WIDTH)
}

/// Returns the parts of two texts in which they begin to differ.
pub(super) fn excerpts(one: &str, other: &str) -> [String; 2] {
    let common = one.chars().zip(other.chars()).take_while(|(one, other)| one == other).count();
    let start = if common < WIDTH { 0 } else { common - WIDTH / 2 };
    [one, other].map(|text| window(text, start, WIDTH))
}

pub(super) fn window(text: &str, start: usize, width: usize) -> String {
    let mut letters = text.chars().skip(start);
    let shown: String = letters.by_ref().take(width).collect();
    let dots = |is_cut| if is_cut { "..." } else { "" };
    format!("{}{shown}{}", dots(start > 0), dots(letters.next().is_some()))
}

/// Numbers the steps. A repeated step gets one line, and the middle of a long run is left out.
pub(super) fn numbered_steps(steps: &[String]) -> Vec<String> {
    let (mut lines, mut numbers, mut number) = (Vec::new(), Vec::new(), 1);
    for equal in steps.chunk_by(PartialEq::eq) {
        let times =
            if equal.len() > 1 { format!(" ({} times)", equal.len()) } else { String::new() };
        lines.push(format!("{number:>3}. {}{times}", excerpt(&equal[0])));
        numbers.push(number);
        number += equal.len();
    }
    if lines.len() > 3 * ENDS {
        let end = lines.len() - ENDS;
        lines.splice(ENDS..end, [format!("     ... {} more steps", numbers[end] - numbers[ENDS])]);
    }
    lines
}
