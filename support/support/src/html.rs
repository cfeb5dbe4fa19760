//! The frame of an HTML page that needs no other file: its head, the style that all pages share, and escaping.

/// The rules with which the style sheet of every page begins.
const COMMON_STYLE: &str = include_str!("html.css");

/// Returns a page. The title is text; the other parts are inserted as they are. `style` adds to the common rules.
pub fn page(title: &str, style: &str, body: &str, script: &str) -> String {
    let (title, style) = (escape(title), style_sheet(style));
    let script = if script.is_empty() { "" } else { &format!("<script>{script}</script>\n") };
    format!(
        r#"<!DOCTYPE html>
<html lang="en">
<head>
<meta charset="utf-8">
<meta name="viewport" content="width=device-width, initial-scale=1">
<title>{title}</title>
<link rel="icon" href="data:,">
<style>{style}</style>
</head>
<body>
{body}{script}</body>
</html>
"#
    )
}

/// Returns the whole style sheet of a [`page`] with this style. A content security policy needs its hash.
pub fn style_sheet(style: &str) -> String {
    [COMMON_STYLE, style].concat()
}

/// Escapes a text for an element of HTML or SVG, or for an attribute in double quotes. XML has no way to write
/// the last two characters of the first plane, so they are replaced.
pub fn escape(text: &str) -> String {
    let text = text.replace(['\u{fffe}', '\u{ffff}'], "\u{fffd}");
    text.replace('&', "&amp;").replace('<', "&lt;").replace('>', "&gt;").replace('"', "&quot;")
}

/// Returns a value as the content of a `script` element of the type `application/json`.
pub fn script_data(value: &serde_json::Value) -> String {
    // The element ends at the first `</script`, also within a string.
    value.to_string().replace('<', "\\u003c")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_title_of_a_page_is_escaped() {
        let page = page("<&\">", "a > b {}", "<p>", "1 < 2");
        for part in ["<title>&lt;&amp;&quot;&gt;<", "a > b {}</style>", "<p><script>1 < 2<"] {
            assert!(page.contains(part), "{part}");
        }
    }

    #[test]
    fn the_frame_needs_no_network() {
        let page = page("", "", "", "");
        for part in ["http://", "https://", "src=", "@import", "url(", "<script"] {
            assert!(!page.contains(part), "{part}");
        }
    }

    #[test]
    fn data_keeps_its_value_and_cannot_end_its_element() {
        let value = serde_json::json!(["</script>"]);
        let data = script_data(&value);
        assert!(!data.contains('<'), "{data}");
        assert_eq!(serde_json::from_str::<serde_json::Value>(&data).unwrap(), value);
    }
}
