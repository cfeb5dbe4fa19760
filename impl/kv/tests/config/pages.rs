//! Pages that are generated from the code. `BLESS=1 cargo test-crate raft-kv config::pages`
//! writes them.

use raft_testing::assert_golden;

#[test]
fn the_page_about_the_configuration_is_up_to_date() {
    assert_golden("impl/kv/CONFIGURATION.md", &raft_kv::config::page());
}

#[test]
fn the_page_about_metrics_is_up_to_date() {
    assert_golden("impl/kv/METRICS.md", &raft_kv::server::metrics::page());
}

#[test]
fn the_manual_names_only_metrics_that_exist() {
    let pages = [
        include_str!("../../../../docs/operate/clusters.md"),
        include_str!("../../../../docs/operate/disks.md"),
        include_str!("../../../../docs/operate/monitoring.md"),
        include_str!("../../../../docs/operate/slowness.md"),
        include_str!("../../../../docs/operate/tls.md"),
    ]
    .concat();
    let words = pages.split(|c: char| !c.is_ascii_alphanumeric() && c != '_');
    let prefixes = ["raft_", "raftd_", "http_", "process_"];
    let named: Vec<&str> =
        words.filter(|word| prefixes.iter().any(|prefix| word.starts_with(prefix))).collect();
    assert!(named.len() > 5);
    for name in named {
        let part = ["_bucket", "_count", "_sum"].iter().find_map(|part| name.strip_suffix(part));
        let known = raft_kv::server::metrics::all()
            .any(|metric| metric.name == name || part == Some(metric.name));
        assert!(known, "there is no metric {name}");
    }
}
