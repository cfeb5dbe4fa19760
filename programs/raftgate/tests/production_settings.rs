//! The configurations that claim the settings of production have them.

#[test]
fn the_production_configurations_have_the_default_settings_of_the_node() {
    let (id, listen) = (raft_core::NodeId(1), ([127, 0, 0, 1], 0).into());
    let node = raft_node::Options::new("cluster", id, [].into(), listen, "data".into());
    let catalog = raft_checker::config::Catalog::embedded().unwrap();
    let all: Vec<_> =
        catalog.all().iter().filter(|it| it.name.starts_with("production-")).collect();
    assert!(!all.is_empty());
    for config in all {
        let (limits, stability) = (config.settings.limits, config.settings.stability);
        let of_node = (node.limits.batch, node.limits.window, node.stability);
        assert_eq!((limits.batch, limits.window, stability), of_node, "{}", config.name);
    }
}
