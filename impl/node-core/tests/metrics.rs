//! The series of a node, their page, and the alert rules.

use std::time::Duration;

use metrics_exporter_prometheus::PrometheusBuilder;
use raft_core::{Index, LeaderStability, Membership, NodeId};
use raft_node_core::metrics::{METRICS, Metric, ServiceScope};
use raft_node_core::{Alarm, Bounds};

use crate::replica::Server;

fn page(path: &str) -> String {
    std::fs::read_to_string(raft_testing::repository(path)).unwrap()
}

/// Returns the series that the work on this thread has published.
fn series_of(work: impl FnOnce()) -> String {
    let recorder = PrometheusBuilder::new().build_recorder();
    metrics::with_local_recorder(&recorder, work);
    recorder.handle().render()
}

#[test]
fn the_page_has_the_row_of_every_metric_and_no_other() {
    let row = |Metric { name, kind, unit, labels, help }: &Metric| {
        let labels: Vec<_> = labels.iter().map(|label| format!("`{label}`")).collect();
        format!(
            "| `{name}` | {} | {} | {} | {help} |",
            kind.name(),
            unit.as_str(),
            labels.join(", ")
        )
    };
    let page = page("impl/checked-raft/METRICS.md");
    let rows: Vec<_> = page.lines().filter(|line| line.starts_with("| `")).collect();
    assert_eq!(rows, METRICS.iter().map(row).collect::<Vec<_>>());
}

#[test]
fn the_alert_rules_use_only_metrics_that_exist() {
    let rules = page("impl/checked-raft/alerts.yml");
    let words = rules.split(|it: char| !it.is_alphanumeric() && it != '_');
    let used: Vec<_> = words.filter(|word| word.starts_with("raft_")).collect();
    assert!(
        !used.is_empty() && used.iter().all(|name| METRICS.iter().any(|it| it.name == *name)),
        "{used:?}"
    );
}

#[test]
fn two_services_have_series_of_their_own_and_a_node_outside_any_has_no_such_label() {
    let follower = || drop(Server::starts(LeaderStability::off(), Bounds::default()));
    let series = series_of(|| {
        ServiceScope::new("alpha").run(|| Server::leads().advance(Duration::from_secs(2)));
        ServiceScope::new("omega").run(follower);
        follower();
    });
    let mut leads: Vec<_> = series.lines().filter(|it| it.starts_with("raft_is_leader")).collect();
    leads.sort_unstable();
    let wanted = [
        "raft_is_leader 0",
        r#"raft_is_leader{service="alpha"} 1"#,
        r#"raft_is_leader{service="omega"} 0"#,
    ];
    assert_eq!(leads, wanted);
}

#[test]
fn a_counter_returns_after_the_exporter_has_forgotten_it() {
    let mut server = Server::leads();
    let series = series_of(|| {
        server.replica.propose(Duration::from_secs(1), "command".into()).unwrap();
        server.advance(Duration::from_secs(2));
    });
    assert!(series.contains("raft_proposals_total 1\n"), "{series}");
}

#[test]
fn a_member_that_is_added_later_has_a_lag_gauge() {
    let series = series_of(|| {
        let (mut server, now) = (Server::leads(), Duration::from_secs(2));
        let members = Membership::clone(&server.replica.stepper().node().membership);
        server
            .replica
            .change_members(now, Membership { learners: [NodeId(9)].into(), ..members })
            .unwrap();
        server.advance(now);
    });
    assert!(series.contains("raft_follower_lag_entries{peer=\"9\"} 2\n"), "{series}");
}

#[test]
fn an_alarm_is_serialized_with_its_kind_and_read_back() {
    let expires = Alarm::CertificateExpires { source: "ca.pem".to_owned(), left: Duration::ZERO };
    for alarm in [Alarm::WentBack, Alarm::Differs(Index(7)), expires] {
        let json = serde_json::to_value(&alarm).unwrap();
        assert_eq!(
            json.as_str().or(json.as_object().and_then(|it| Some(it.keys().next()?.as_str()))),
            Some(alarm.kind().name())
        );
        assert_eq!(serde_json::from_value::<Alarm>(json).unwrap(), alarm);
        assert_eq!(postcard::from_bytes(&postcard::to_vec(&alarm).unwrap()), Ok(alarm));
    }
}
