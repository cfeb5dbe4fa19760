//! Pictures: sequence diagrams of a run, as SVG for viewers and as Mermaid for documents, and curves
//! over time.
//!
//! ```text
//! Run --labels--> texts and logs at each step --layout--> Picture --svg--> text
//! ```
//!
//! [`layout`] computes coordinates and does not depend on SVG. [`mod@svg`] writes the coordinates
//! down and computes none. Tests check the coordinates.

pub mod curve_plot;
mod labels;
pub mod layout;
pub mod mermaid;
pub mod svg;

pub use mermaid::mermaid;
pub use svg::{Theme, svg};
