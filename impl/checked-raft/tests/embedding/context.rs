//! A state in memory with a context, in a service and in its check.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use checked_raft::{Cause, Check, InMemory, Index, Service, StateWithContext};
use serde::{Deserialize, Serialize};

use crate::support::Site;

struct Settings {
    capacity: usize,
    gauge: Arc<AtomicUsize>,
}

/// The fencing token of each name.
#[derive(Debug, Serialize, Deserialize)]
struct Registry(BTreeMap<String, Index>);

impl StateWithContext for Registry {
    type Context = Settings;
    type Command = String;
    type Answer = Option<Index>;
    type Query = String;
    type Reply = Option<Index>;

    fn new(_: &Settings) -> Registry {
        Registry(BTreeMap::new())
    }

    fn apply(&mut self, settings: &Settings, index: Index, name: String) -> Option<Index> {
        if self.0.len() >= settings.capacity {
            return None;
        }
        self.0.insert(name, index);
        settings.gauge.store(self.0.len(), Ordering::Relaxed);
        Some(index)
    }

    fn query(&self, _: &Settings, name: String) -> Option<Index> {
        self.0.get(&name).copied()
    }

    fn restored(&mut self, settings: &Settings) {
        settings.gauge.store(self.0.len(), Ordering::Relaxed);
    }
}

#[tokio::test]
async fn the_context_follows_commands_and_snapshots() -> Result<(), Box<dyn std::error::Error>> {
    let (site, restored, gauge) =
        (Site::initialized(1), Site::of(1), Arc::new(AtomicUsize::new(0)));
    let config = site.config(1);
    let settings = Settings { capacity: 1000, gauge: gauge.clone() };
    let service = Service::<InMemory<Registry>>::open_with(config, settings).await?;
    let (index, token) = service.submit_indexed(None, "a".into()).await?;
    assert_eq!((token, gauge.swap(0, Ordering::Relaxed)), (Some(index), 1));

    let (_, backup) = service.backup(Vec::new()).await?;
    Service::<InMemory<Registry>>::restore(restored.config(1), std::io::Cursor::new(backup))
        .await?;
    let settings = Settings { capacity: 1000, gauge: gauge.clone() };
    Service::<InMemory<Registry>>::open_with(restored.config(1), settings).await?;
    assert_eq!(gauge.load(Ordering::Relaxed), 1);
    Ok(())
}

#[test]
fn a_start_without_the_context_says_which_call_takes_one() {
    let error = Service::<InMemory<Registry>>::start(Site::of(1).config(1)).unwrap_err();
    assert!(error.to_string().contains("Service::open_with"), "{error}");
}

#[ignore = "merge: a check of the default size"]
#[test]
fn the_registry_is_the_same_on_every_server() {
    checked_raft::check_with::<InMemory<Registry>>(
        |_server, _directory| Settings { capacity: 3, gauge: Arc::default() },
        "[a-e]",
        "[a-e]",
    );
}

#[test]
fn the_check_blames_the_context_if_a_setting_of_any_one_server_changes_an_answer() {
    for odd in 0..=3 {
        let capacity = move |server| if server == odd { 2 } else { 3 };
        let check = Check::<InMemory<Registry>>::with_context(
            move |server, _| Settings { capacity: capacity(server), gauge: Arc::default() },
            "[a-e]",
            "[a-e]",
        );
        let found =
            check.seed(1).runs_alone(20).longest_run(40).cluster_runs(3).regressions(None).run();
        assert_eq!(
            found.err().map(|it| it.cause),
            (odd > 0).then_some(Cause::Context),
            "server {odd}"
        );
    }
}
