//! The allocator, and the settings with which it keeps to a small memory budget.

use std::os::unix::process::CommandExt as _;
use std::path::Path;
use std::process::Command;

use raft_kv::config::Settings;

/// The server often allocates and frees memory for entries and for pages of the store. The system's
/// allocator returns this memory to the operating system each time. With it, a start after a kill
/// takes a third longer.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

/// Below this budget, what mimalloc retains can be more than the half that the manual allows for it.
const SMALL_BUDGET_MIB: u64 = 2048;

/// These make it return freed memory at once, and in small pages. That is slower, but a lesser harm than being killed.
const FRUGAL: [(&str, &str); 2] = [("MIMALLOC_PURGE_DELAY", "0"), ("MIMALLOC_ALLOW_THP", "0")];

/// Replaces the program by itself with the frugal settings, if a configuration needs them. mimalloc reads its settings before
/// `main`, and has no safe function to change them. The process id stays, and so do the operator's own settings.
pub(crate) fn keep_to_budget(config: &Path) {
    let missing: Vec<_> =
        FRUGAL.into_iter().filter(|it| std::env::var_os(it.0).is_none()).collect();
    let is_small = |it: Settings| it.serving.memory_mib.is_some_and(|mib| mib < SMALL_BUDGET_MIB);
    // A pipe can be read only once.
    if missing.is_empty() || !config.is_file() || !Settings::read(config).is_ok_and(is_small) {
        return;
    }
    let arguments = std::env::args_os().skip(1);
    let restart = |program| Command::new(program).args(arguments).envs(missing).exec();
    let error = std::env::current_exe().map_or_else(|error| error, restart);
    tracing::warn!(%error, "cannot apply memory_mib to the allocator; set {FRUGAL:?} in the environment");
}
