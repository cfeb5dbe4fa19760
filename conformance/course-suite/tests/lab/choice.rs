//! Tests are chosen by name.

use raft_lab::{ALL, Level, select};

#[test]
fn both_tables_of_the_suite_are_there() {
    let all = select(&[]).expect("all");
    let of = |level| all.iter().filter(|test| test.level == level).count();
    assert_eq!(of(Level::Raft), 28);
    assert_eq!(of(Level::Service), 23);
    assert!(all.iter().all(|test| test.about.ends_with('.') && test.about.len() <= 80));
}

#[test]
fn a_pattern_chooses_from_both() {
    let chosen = select(&["snapshot*".to_owned()]).expect("some");
    assert!(chosen.iter().any(|test| test.level == Level::Raft));
    assert!(chosen.iter().any(|test| test.level == Level::Service));
}

fn names(wanted: &[&str]) -> Vec<&'static str> {
    let wanted: Vec<String> = wanted.iter().map(ToString::to_string).collect();
    select(&wanted).expect("known").iter().map(|test| test.name).collect()
}

#[test]
fn a_whole_name_is_that_test_and_no_other() {
    assert_eq!(names(&["unreliable"]), ["Unreliable"]);
    assert_eq!(names(&["figure8"]), ["Figure8"]);
}

#[test]
fn a_beginning_and_a_pattern_are_all_that_fit() {
    assert_eq!(
        names(&["persist1", "rejo", "*CHURN"]),
        ["Rejoin", "Persist1", "ReliableChurn", "UnreliableChurn"]
    );
    assert_eq!(names(&["persist?"]), ["Persist1", "Persist2", "Persist3"]);
    assert_eq!(names(&["*elect*s"]), ["ManyElections"]);
}

#[test]
fn no_name_means_all_and_names_are_unique() {
    let all = names(&[]);
    assert_eq!(all.len(), ALL.len());
    let unique: std::collections::BTreeSet<&str> = all.iter().copied().collect();
    assert_eq!(unique.len(), ALL.len());
}

#[test]
fn an_unknown_name_is_told_with_its_neighbours() {
    let unknown = select(&["Rejion".to_owned()]).expect_err("unknown");
    assert_eq!(unknown.nearest[0], "Rejoin");
    assert!(select(&[String::new()]).is_err());
    assert!(select(&["*nothing*".to_owned()]).is_err());
}
