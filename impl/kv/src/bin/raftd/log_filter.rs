//! The filter in `RAFTD_LOG`.
//!
//! `tracing` takes any unknown word for a target, and logs nothing of the targets that a filter does not name. So `warning`
//! would silence the log. Here, only an explicit level hides warnings.

use tracing::level_filters::LevelFilter;
use tracing_subscriber::EnvFilter;
use tracing_subscriber::filter::Directive;

/// Returns the filter, and its directives that are probably mistyped.
pub(crate) fn parse(text: &str) -> (EnvFilter, Vec<String>) {
    let directives = || text.split(',').map(str::trim).filter(|it| !it.is_empty());
    let is_known = |it: &&str| {
        let has_target = it.starts_with("raft") || it.contains(['=', ':', '[']);
        it.parse::<LevelFilter>().is_ok() || has_target && it.parse::<Directive>().is_ok()
    };
    let (known, unknown): (Vec<_>, Vec<_>) = directives().partition(is_known);
    let default = if known.is_empty() || !unknown.is_empty() { "info" } else { "warn" };
    // A later level replaces the default.
    let filter = directives()
        .filter_map(|it| it.parse().ok())
        .fold(EnvFilter::new(default), EnvFilter::add_directive);
    (filter, unknown.into_iter().map(str::to_owned).collect())
}

#[cfg(test)]
mod tests {
    #[test]
    fn only_an_explicit_level_hides_warnings() {
        for (text, level, unknown) in [
            ("", "info", 0),
            ("warning", "info", 1),
            ("raft_node=verbose", "info", 1),
            ("raft_nod=debug", "warn", 0),
            (" DEBUG ", "debug", 0),
            ("error,raft_kv=info", "error", 0),
            ("off", "off", 0),
        ] {
            let (filter, found) = super::parse(text);
            assert_eq!(
                (filter.to_string().rsplit(',').next(), found.len()),
                (Some(level), unknown),
                "{text}"
            );
        }
    }
}
