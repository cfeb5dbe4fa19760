//! Plots of curves over time.

use raft_view::diagram::curve_plot::{Curve, Panel, svg};

#[test]
fn axes_end_at_round_numbers_above_all_values() {
    for (value, end) in [(0.0, 1), (1.2, 2), (3.0, 5), (7.0, 10), (861.6, 1000)] {
        let curves = vec![Curve { name: String::new(), points: vec![(value, 1.0)] }];
        let text = svg(&[Panel { title: String::new(), curves }]);
        let (to_last_label, _) = text.rsplit_once(" s</text>").unwrap();
        assert!(to_last_label.ends_with(&format!(">{end}")), "{value}: {text}");
    }
}

#[test]
fn every_curve_has_a_line_and_an_escaped_name() {
    let curve = |name: &str| Curve { name: name.to_owned(), points: vec![(0.0, 0.0), (1.0, 5e3)] };
    let panel = Panel { title: "a & b".to_owned(), curves: vec![curve("<x>"), curve("y")] };
    let text = svg(&[panel]);
    assert_eq!(text.matches("<polyline").count(), 2);
    assert!(text.contains("a &amp; b") && text.contains("&lt;x&gt;") && !text.contains("<x>"));
    // The highest value is at the top of the plot, the last moment at its right end.
    assert!(text.contains("570.0,40.0"), "{text}");
}
