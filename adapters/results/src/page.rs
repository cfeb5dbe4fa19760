//! The page in Markdown. It has no times and no numbers of states, because those differ from run to run.

use itertools::Itertools;

use crate::cases::{Case, Finding, Library, Outcome};

/// A library with the text of each case that was run.
pub(crate) struct Section<'c> {
    /// The name and the version, as the driver says them.
    pub(crate) name: String,
    pub(crate) library: &'c Library,
    pub(crate) cases: Vec<(&'c Case, String)>,
}

pub(crate) fn page(introduction: &str, sections: &[Section]) -> String {
    let rows = sections.iter().flat_map(|Section { name, cases, .. }| {
        cases.iter().filter_map(|(case, _)| case.finding.as_ref()).map(move |finding| {
            let (title, property) = (&finding.title, finding.breaks.name());
            format!("| {name} | {title} | {property} | {} |\n", report(finding))
        })
    });
    let head = "| library | finding | breaks | report |\n| --- | --- | --- | --- |\n";
    let (rows, sections) = (rows.format(""), sections.iter().map(section).format(""));
    format!("{introduction}\n{head}{rows}{sections}")
}

fn section(Section { name, library, cases }: &Section) -> String {
    let [rows, found] = [false, true].map(|found| {
        cases
            .iter()
            .filter(|(case, _)| case.finding.is_some() == found)
            .map(|(_, text)| text)
            .join("")
    });
    let head =
        "| case | flags | explored to the end, and holds | tested |\n| --- | --- | --- | --- |\n";
    format!("\n## {name}\n\n{}\n{head}{rows}{found}", library.text)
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
    let (Finding { title, text, .. }, command) = (finding, format!("{} {flags}", library.driver));
    format!(
        "\n### {title}\n\n{text}\n- Report: {}.\n- Case `{name}`, with `{}`: {origin}.\n\n```text\n{}\n```\n",
        report(finding),
        command.trim_end(),
        run.to_string().trim_end()
    )
}

fn report(finding: &Finding) -> &str {
    finding.report.as_deref().unwrap_or("none found")
}
