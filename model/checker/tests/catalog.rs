//! The configurations that the library embeds.

use std::collections::BTreeSet;

use raft_checker::config::{Catalog, Tier};
use raft_view::properties::PropertySet;

#[test]
fn every_file_of_specs_configs_is_embedded() {
    let folder = raft_testing::repository("specs/configs");
    let files = std::fs::read_dir(folder).expect("the folder is there");
    let names: BTreeSet<String> = files
        .map(|file| file.expect("a file").path().with_extension(""))
        .filter_map(|path| Some(path.file_name()?.to_str()?.to_owned()))
        .collect();
    let embedded: BTreeSet<String> =
        Catalog::embedded().unwrap().all().iter().map(|config| config.name.clone()).collect();
    assert_eq!(embedded, names);
}

#[test]
fn each_embedded_configuration_says_what_it_is_for_and_the_default_ones_are_for_everything() {
    let catalog = Catalog::embedded().expect("they are valid");
    let mut smoke = PropertySet::default();
    for config in catalog.all() {
        let properties = config.properties.unwrap_or_default();
        assert!(!properties.is_empty(), "{} is for nothing", config.name);
        if config.tier == Tier::Smoke {
            smoke.extend(properties);
        }
    }
    assert_eq!(smoke, PropertySet::all());
}
