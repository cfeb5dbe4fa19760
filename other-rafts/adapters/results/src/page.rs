//! The last section of a library's page. It has no times and no numbers of states, because those differ from run
//! to run.

use itertools::Itertools;

use crate::cases::{Case, Finding, Library, Outcome};

const HEADING: &str = "\n## Searches\n";

/// Returns a page whose last section has the texts of these cases.
pub(crate) fn with_searches(page: &str, cases: &[(&Case, String)]) -> String {
    let [rows, found] = [false, true].map(|found| {
        cases
            .iter()
            .filter(|(case, _)| case.finding.is_some() == found)
            .map(|(_, text)| text)
            .join("")
    });
    let head =
        "| case | flags | explored to the end, and holds | tested |\n| --- | --- | --- | --- |\n";
    let before = page.split_once(HEADING).map_or(page, |(before, _)| before);
    format!("{before}{HEADING}\n{head}{rows}{found}")
}

/// Returns the row of a case that holds, or the subsection of a finding.
pub(crate) fn case(library: &Library, case: &Case, outcome: &Outcome) -> String {
    let Case { name, flags, .. } = case;
    let (run, origin, tested) = match outcome {
        Outcome::Searched(it) => (it.run.as_ref(), it.claim(), &*it.summary.properties_tested),
        Outcome::Replayed(run) => {
            let file = case.trace.as_deref().unwrap_or_default();
            (Some(run), format!("a replay of [a trace](../adapters/{file})"), &[][..])
        }
    };
    let Some((finding, run)) = case.finding.as_ref().zip(run) else {
        let flags = if flags.is_empty() { String::new() } else { format!("`{flags}`") };
        let tested = tested.iter().map(|property| property.name()).join(", ");
        return format!("| `{name}` | {flags} | {origin} | {tested} |\n");
    };
    let (Finding { title, text, report, .. }, command) =
        (finding, format!("{} {flags}", library.driver));
    format!(
        "\n### {title}\n\n{text}\n- Report: {}.\n- Case `{name}`, with `{}`: {origin}.\n\n```text\n{}\n```\n",
        report.as_deref().unwrap_or("none found"),
        command.trim_end(),
        run.to_string().trim_end()
    )
}
