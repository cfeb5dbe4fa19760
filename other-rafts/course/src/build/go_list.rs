//! The packages that a solution needs, as `go list` finds them: in `vendor`, a GOPATH, or wherever `go.mod` says.

use std::collections::BTreeMap;
use std::path::PathBuf;

use serde::Deserialize;

/// The arguments of the command.
pub(crate) const LIST: [&str; 5] = ["list", "-e", "-deps", "-json", "."];

/// A package outside of the standard library.
#[derive(Debug, Default, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
pub(crate) struct Listed {
    /// Empty if it is not on this machine.
    pub(crate) dir: PathBuf,
    import_path: String,
    standard: bool,
    module: Option<Module>,
    #[serde(flatten)]
    rest: BTreeMap<String, serde_json::Value>,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
struct Module {
    path: String,
    go_version: Option<String>,
}

impl Listed {
    pub(crate) fn parse(json: impl std::io::Read) -> Vec<Listed> {
        let all = serde_json::Deserializer::from_reader(json).into_iter::<Listed>();
        all.map_while(Result::ok).filter(|it| !it.standard).collect()
    }

    /// Returns the path by which it is imported.
    pub(crate) fn import(&self) -> &str {
        let path = &self.import_path;
        path.rsplit("vendor/").next().filter(|_| self.module.is_none()).unwrap_or(path)
    }

    /// Returns its module. In a GOPATH, each package counts as one.
    pub(crate) fn module(&self) -> &str {
        self.module.as_ref().map_or(self.import(), |it| &it.path)
    }

    /// Returns the version of the language that it is written in; nothing if it has none.
    pub(crate) fn go_version(&self) -> &str {
        self.module.as_ref().and_then(|it| it.go_version.as_deref()).unwrap_or_default()
    }

    /// Returns the files that are built: Go, assembly, C, and what is embedded.
    pub(crate) fn files(&self) -> impl Iterator<Item = &str> {
        let is_built = |key: &str| {
            key.ends_with("Files")
                && !["Test", "Ignored", "Invalid"].iter().any(|it| key.contains(it))
        };
        let lists = self.rest.iter().filter(move |(key, _)| is_built(key));
        lists.filter_map(|(_, names)| names.as_array()).flatten().filter_map(|it| it.as_str())
    }
}
