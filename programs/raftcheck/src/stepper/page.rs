//! The page, as one file that needs nothing else, and the policy under which a browser runs it.

use std::sync::LazyLock;

use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;
use raft_support::html;
use raft_view::diagram::svg::{Theme, style_sheet};
use sha2::{Digest as _, Sha256};

use crate::drawing::page;

static SCRIPT: LazyLock<String> = LazyLock::new(|| page::script(include_str!("controls.js")));

/// The page for a run, with the controls that build one.
pub(crate) static PAGE: LazyLock<String> =
    LazyLock::new(|| page::html("raftcheck step-through", include_str!("controls.html"), &SCRIPT));

/// What the page may do: run its own script, use its own style and that of its picture, and ask this
/// server.
pub(crate) static POLICY: LazyLock<String> = LazyLock::new(|| {
    let (style, picture) =
        (hash(&html::style_sheet(&page::style())), hash(&style_sheet(Theme::Auto)));
    let script = hash(&SCRIPT);
    format!(
        "default-src 'none'; style-src {style} {picture}; script-src {script}; img-src data:; \
         connect-src 'self'; base-uri 'none'; form-action 'none'; frame-ancestors 'none'"
    )
});

/// Returns the source expression that allows a style or a script with this text.
fn hash(text: &str) -> String {
    format!("'sha256-{}'", BASE64_STANDARD.encode(Sha256::digest(text)))
}

#[cfg(test)]
mod tests {
    use super::{PAGE, POLICY, hash};

    #[test]
    fn the_page_is_one_file_and_needs_no_other_site() {
        assert!(PAGE.contains("--paper: #ffffff") && PAGE.contains("\"use strict\""));
        for part in ["http://", "https://", "src=", "@import", "url("] {
            assert!(!PAGE.contains(part), "{part}");
        }
    }

    #[test]
    fn the_policy_allows_the_style_and_the_script_of_the_page_and_no_other() {
        let between = |start: &str, end: &str| {
            let parts: Vec<&str> = PAGE.split(start).collect();
            let [_, after] = parts[..] else { panic!("{} times {start}", parts.len() - 1) };
            hash(after.split(end).next().unwrap_or_default())
        };
        let (style, script) = (between("<style>", "</style>"), between("<script>", "</script>"));
        assert!(POLICY.contains(&format!("script-src {script}; ")), "{}", *POLICY);
        assert!(POLICY.contains(&format!("style-src {style} ")), "{}", *POLICY);
        assert_eq!(POLICY.matches("'sha256-").count(), 3);
    }

    /// The only markup that is inserted is the picture, which the server makes and escapes.
    #[test]
    fn everything_but_the_picture_is_inserted_as_text() {
        let markup = ["innerHTML", "outerHTML", "insertAdjacentHTML", "document.write"];
        let count: usize = markup.iter().map(|name| PAGE.matches(name).count()).sum();
        assert_eq!(count, 1);
        assert!(PAGE.contains("innerHTML = run.picture"));
    }
}
