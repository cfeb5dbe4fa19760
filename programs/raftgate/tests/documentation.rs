//! The pages of the repository: their links lead somewhere, and the manual has all of them.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Component, Path, PathBuf};

use pulldown_cmark::{Event, Options, Parser, Tag, TagEnd};
use raft_testing::repository;
use raft_view::properties::Property;

use crate::source_tree;

/// A page: the places that a link can name, and its links.
struct Page {
    anchors: BTreeSet<String>,
    links: Vec<String>,
}

/// Returns every page of the repository by its path.
fn pages() -> BTreeMap<PathBuf, Page> {
    let paths = source_tree::with_extension("md");
    paths.map(|path| (path.clone(), read(&repository(path)))).collect()
}

fn read(path: &Path) -> Page {
    let text = std::fs::read_to_string(path).unwrap();
    let mut page = Page { anchors: BTreeSet::new(), links: Vec::new() };
    let mut heading: Option<String> = None;
    for event in Parser::new_ext(&text, Options::ENABLE_TABLES) {
        match event {
            Event::Start(Tag::Heading { .. }) => heading = Some(String::new()),
            Event::End(TagEnd::Heading(_)) => {
                let anchor = anchor(&heading.take().unwrap_or_default());
                page.anchors.insert(anchor);
            }
            Event::Start(Tag::Link { dest_url, .. } | Tag::Image { dest_url, .. }) => {
                page.links.push(dest_url.into_string());
            }
            Event::Text(text) | Event::Code(text) => {
                if let Some(heading) = &mut heading {
                    heading.push_str(&text);
                }
            }
            _ => {}
        }
    }
    page
}

/// Returns the name that a heading has in links, as GitHub makes it.
fn anchor(heading: &str) -> String {
    let kept = heading.chars().filter(|c| c.is_alphanumeric() || " -_".contains(*c));
    kept.collect::<String>().to_lowercase().replace(' ', "-")
}

/// Returns the file to which a link of a page leads, and the place in it. Returns none for a link to
/// another site.
fn target(page: &Path, link: &str) -> Option<(PathBuf, Option<String>)> {
    if link.contains("://") || link.starts_with("mailto:") {
        return None;
    }
    let (file, place) =
        link.split_once('#').map_or((link, None), |(file, place)| (file, Some(place)));
    let mut path = PathBuf::new();
    let from = if file.is_empty() { page.to_owned() } else { page.parent()?.join(file) };
    for part in from.components() {
        match part {
            Component::ParentDir => assert!(path.pop(), "{link} leaves the repository"),
            Component::CurDir => {}
            part => path.push(part),
        }
    }
    Some((path, place.map(str::to_owned)))
}

#[test]
fn every_link_leads_to_a_file_and_to_a_heading_in_it() {
    let pages = pages();
    assert!(pages.len() > 10 && pages.values().map(|page| page.links.len()).sum::<usize>() > 100);
    let mut dead = Vec::new();
    for (path, page) in &pages {
        for link in &page.links {
            let Some((file, place)) = target(path, link) else { continue };
            let has_place =
                |place: String| pages.get(&file).is_some_and(|page| page.anchors.contains(&place));
            if !repository(&file).exists() || !place.is_none_or(has_place) {
                dead.push(format!("{}: {link}", path.display()));
            }
        }
    }
    assert!(dead.is_empty(), "these links lead nowhere:\n{}", dead.join("\n"));
}

#[test]
fn the_manual_has_every_page_once() {
    let (mut pages, summary) = (pages(), Path::new("docs/SUMMARY.md"));
    for link in pages.remove(summary).unwrap().links {
        let (file, _) = target(summary, &link).unwrap();
        assert!(pages.remove(&file).is_some(), "{link} is no page, or is listed twice");
    }
    assert!(pages.is_empty(), "docs/SUMMARY.md lacks {:?}", pages.keys());
}

#[test]
fn the_page_about_results_has_every_property_with_its_sentence() {
    let page = std::fs::read_to_string(repository("docs/results.md")).unwrap();
    for property in Property::ALL {
        let (name, witness) = (property.name(), property.witness().name());
        let row = format!("| `{name}` | {} | `{witness}` |", property.sentence());
        assert!(page.contains(&row), "docs/results.md lacks this row:\n{row}");
    }
}

#[test]
fn every_assumption_about_the_host_names_tests_that_exist() {
    assert_each_section_names_tests_that_exist(Path::new("specs/host.md"));
}

#[test]
fn every_model_of_the_host_names_tests_that_exist() {
    assert_each_section_names_tests_that_exist(Path::new("specs/host-models.md"));
}

fn assert_each_section_names_tests_that_exist(path: &Path) {
    let page = std::fs::read_to_string(repository(path)).unwrap();
    for section in page.split("\n## ").skip(1) {
        let links = section.split("[`").filter_map(|rest| rest.split_once(')'));
        let tests: Vec<_> = links.filter_map(|(link, _)| link.split_once("`](")).collect();
        assert!(!tests.is_empty(), "this section names no test:\n{section}");
        for (name, link) in tests {
            let (file, _) = target(path, link).unwrap();
            let source = std::fs::read_to_string(repository(file)).unwrap();
            let code: Vec<&str> = source.lines().collect();
            let is_test = |pair: &[&str]| {
                (pair[0].contains("#[test]") || pair[0].contains("#[tokio::test"))
                    && pair[1].contains(&format!("fn {name}("))
            };
            assert!(code.windows(2).any(is_test), "{link} has no test {name}, or ignores it");
        }
    }
}

#[test]
fn the_manual_claims_the_steps_that_the_comparison_has() {
    let read = |path: &str| std::fs::read_to_string(repository(path)).unwrap();
    let page = read("specs/proof.md");
    let row = page.lines().find(|line| line.starts_with("| all |")).unwrap();
    let steps: u64 = row.split('|').nth_back(1).unwrap().trim().replace(',', "").parse().unwrap();
    let claim = format!("on {} million steps", steps / 1_000_000);
    assert!(
        read("docs/verification.md").contains(&claim),
        "docs/verification.md should say: {claim}"
    );
}

#[test]
fn the_change_that_contributors_are_shown_fits_the_sources() {
    let page = std::fs::read_to_string(repository("CONTRIBUTING.md")).unwrap();
    let diffs: Vec<_> =
        page.split("```diff\n--- ").skip(1).filter_map(|it| it.split_once("```")).collect();
    assert!(!diffs.is_empty());
    for (diff, _) in diffs {
        let (path, lines) = diff.split_once('\n').unwrap();
        let old: Vec<_> = lines.lines().filter_map(|it| it.strip_prefix([' ', '-'])).collect();
        let source = std::fs::read_to_string(repository(path)).unwrap();
        assert!(source.contains(&old.join("\n")), "{path} does not have these lines:\n{lines}");
    }
}

/// Returns the variants of a public enum, given its source below `impl`.
fn variants(file: &str, name: &str) -> Vec<String> {
    let source = std::fs::read_to_string(repository(format!("impl/{file}"))).unwrap();
    let (_, body) = source.split_once(&format!("pub enum {name} {{")).unwrap();
    let lines = body.lines().take_while(|it| *it != "}").filter_map(|it| it.strip_prefix("    "));
    let lines = lines.filter(|line| line.starts_with(char::is_uppercase));
    lines.map(|line| line.chars().take_while(|c| c.is_alphanumeric()).collect()).collect()
}

#[test]
fn the_troubleshooting_page_has_a_row_for_each_alarm_and_library_error() {
    let page = std::fs::read_to_string(repository("docs/troubleshooting.md")).unwrap();
    let without_case = |name: &str| name.replace('_', "").to_lowercase();
    for (file, name) in [
        ("checked-raft/src/encoding/error.rs", "EncodingError"),
        ("checked-raft/src/error.rs", "ServiceError"),
        ("node-core/src/apply/applier.rs", "ApplyError"),
        ("node-core/src/types/call.rs", "CallError"),
        ("node/src/offline/disaster_recovery/backup.rs", "BackupError"),
        ("node-core/src/error.rs", "NodeError"),
        ("node-core/src/types/request_errors.rs", "TransferError"),
        ("node-core/src/types/alarm.rs", "Alarm"),
        ("node-core/src/types/membership/member_change.rs", "MemberChangeError"),
        ("node-core/src/storage/log_store/error.rs", "LogStoreError"),
        ("node-core/src/types/snapshot_name.rs", "SnapshotError"),
    ] {
        let section = page.split("\n## ").find(|it| it.starts_with(&format!("`{name}`"))).unwrap();
        let rows = section.lines().filter_map(|row| row.strip_prefix("| `")?.split('`').next());
        let listed: BTreeSet<_> = rows.map(without_case).collect();
        assert_eq!(
            listed,
            variants(file, name).iter().map(|it| without_case(it)).collect(),
            "{name}"
        );
    }
}

#[test]
fn the_readme_and_the_guarantees_say_in_the_same_words_what_is_proved_and_trusted() {
    let read = |path: &str| std::fs::read_to_string(repository(path)).unwrap();
    let (readme, guarantees) = (read("README.md"), read("docs/guarantees.md"));
    for start in ["- **Proved", "- **Trusted"] {
        let claim = readme.lines().find(|line| line.starts_with(start)).unwrap();
        assert!(guarantees.contains(claim), "docs/guarantees.md should say: {claim}");
    }
}

#[test]
fn the_search_times_of_the_readme_are_the_measured_ones() {
    let read = |path: &str| std::fs::read_to_string(repository(path)).unwrap();
    let (readme, measurements) = (read("README.md"), read("specs/measurements.md"));
    let summary = |row: &str| {
        let cells: Vec<_> = row.split('|').map(str::trim).collect();
        let [_, servers, terms, commands, _, _, _, _, seconds, _, _] = cells[..] else {
            return None;
        };
        let seconds: f64 = seconds.parse().ok()?;
        Some(format!("| {servers}, {terms}, {commands} | {seconds:.0} s, one core |"))
    };
    let section = measurements.split("\n## ").find(|it| it.starts_with("The layered search"));
    let measured: Vec<_> = section.unwrap().lines().filter_map(summary).collect();
    let shown: Vec<_> = readme.lines().filter(|row| row.ends_with(" one core |")).collect();
    assert!(!shown.is_empty());
    for row in shown {
        assert!(measured.iter().any(|it| row.ends_with(it)), "{row} is not among {measured:#?}");
    }
}

fn words(page: impl AsRef<Path>) -> usize {
    std::fs::read_to_string(repository(page)).unwrap().split_whitespace().count()
}

#[test]
fn the_readme_has_at_most_750_words() {
    assert!(words("README.md") <= 750, "move reference material to the manual");
}

#[test]
fn each_of_the_nine_tutorials_has_at_most_1200_words() {
    let summary = std::fs::read_to_string(repository("docs/SUMMARY.md")).unwrap();
    let tutorials = summary.lines().filter(|line| line.starts_with("- [Tutorial"));
    let links: Vec<_> = tutorials.filter_map(|line| line.split(['(', ')']).nth(1)).collect();
    assert_eq!(links.len(), 9);
    for link in links {
        assert!(words(Path::new("docs").join(link)) <= 1200, "{link} is too long");
    }
}
