//! The allocator, and the settings with which it keeps to a small memory budget.

use mimalloc::sys::{mi_option_allow_thp, mi_option_purge_delay};
use raft_kv::config::Settings;

/// The server often allocates and frees memory for entries and for pages of the store. The system's
/// allocator returns this memory to the operating system each time. With it, a start after a kill
/// takes a third longer.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

/// Below this budget, what mimalloc retains can be more than the half that the manual allows for it.
const SMALL_BUDGET_MIB: u64 = 2048;

/// Under a small budget, makes it return freed memory at once, and in small pages. That is slower, but a lesser harm than being
/// killed. The operator's own settings stay.
pub(crate) fn keep_to_budget(settings: &Settings) {
    let is_small = settings.serving.memory_mib.is_some_and(|mib| mib < SMALL_BUDGET_MIB);
    for (option, variable) in [
        (mi_option_purge_delay, "MIMALLOC_PURGE_DELAY"),
        (mi_option_allow_thp, "MIMALLOC_ALLOW_THP"),
    ] {
        if is_small && std::env::var_os(variable).is_none() {
            mimalloc::option_set(option, 0);
        }
    }
}
