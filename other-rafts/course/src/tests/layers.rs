//! The architecture of this crate's sources: its layers.

use std::fs;
use std::path::{Path, PathBuf};

/// The modules of `src`, from the top layer down. A module may import only itself and the layers below its own.
const LAYERS: [&[&str]; 8] = [
    &["check"],
    &["report"],
    &["kv", "tinykv"],
    &["explain"],
    &["search"],
    &["run"],
    &["build"],
    &["shared", "columns"],
];

/// The maximum number of files and directories directly in `src`.
const MAX_ENTRIES: usize = 12;

fn layer_of(module: &str) -> Option<usize> {
    LAYERS.iter().position(|layer| layer.contains(&module))
}

fn entries(directory: &Path) -> Vec<PathBuf> {
    fs::read_dir(directory).unwrap().map(|entry| entry.unwrap().path()).collect()
}

fn modules() -> Vec<PathBuf> {
    entries(&Path::new(env!("CARGO_MANIFEST_DIR")).join("src"))
}

fn stem(path: &Path) -> &str {
    path.file_stem().unwrap().to_str().unwrap()
}

/// Returns the files at or below a path, except those named `tests.rs`: a test may use any layer for its setup.
fn sources(path: &Path) -> Vec<PathBuf> {
    if path.is_dir() {
        entries(path).iter().flat_map(|entry| sources(entry)).collect()
    } else {
        Vec::from_iter((stem(path) != "tests").then(|| path.to_owned()))
    }
}

/// Returns the text of a file without comment lines.
fn code(file: &Path) -> String {
    let text = fs::read_to_string(file).unwrap();
    itertools::join(text.lines().map(str::trim).filter(|it| !it.starts_with("//")), "\n")
}

/// Returns the first segment of each path that starts at the crate's root, or of each member of a `{` group there.
fn imported(code: &str) -> Vec<&str> {
    let paths = code.split("crate::").skip(1).flat_map(|rest| match rest.strip_prefix('{') {
        Some(group) => group.split('}').next().unwrap().split(',').collect(),
        None => vec![rest],
    });
    let is_separator = |it: char| !it.is_alphanumeric() && it != '_';
    paths.filter_map(|path| path.trim().split(is_separator).next()).collect()
}

#[test]
fn the_sources_are_the_layers_the_root_and_the_tests() {
    let modules = modules();
    assert!(modules.len() <= MAX_ENTRIES, "{modules:?}");
    for name in modules.iter().map(|it| stem(it)) {
        assert!(
            layer_of(name).is_some() || ["lib", "tests"].contains(&name),
            "{name} is in no layer"
        );
    }
}

#[test]
fn a_module_imports_only_the_layers_below_it() {
    for entry in modules() {
        let module = stem(&entry);
        let Some(layer) = layer_of(module) else { continue };
        for file in sources(&entry) {
            let (code, shown) = (code(&file), file.display());
            // A name that is in no layer goes through the crate's re-exports, which would hide its layer.
            for used in imported(&code) {
                let is_below = layer_of(used).is_some_and(|it| it > layer);
                assert!(used == module || is_below, "{shown} imports crate::{used}");
            }
            assert!(!code.contains("super::super::"), "{shown} should use a path from `crate`");
        }
    }
}
