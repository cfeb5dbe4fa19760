//! The packages that a solution needs, as `go list` finds them: in `vendor`, a GOPATH, or wherever `go.mod` says.

use std::collections::BTreeMap;
use std::path::PathBuf;

use serde::Deserialize;

/// The arguments of `go` that list a package and all its dependencies as JSON.
pub(crate) const LIST: [&str; 5] = ["list", "-e", "-deps", "-json", "."];

/// A package outside of the standard library.
#[derive(Debug, Default, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
pub(crate) struct Listed {
    /// The package's directory. It is empty if the package has not been downloaded.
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

    /// Returns the path by which the package is imported.
    pub(crate) fn import(&self) -> &str {
        let path = &self.import_path;
        path.rsplit("vendor/").next().filter(|_| self.module.is_none()).unwrap_or(path)
    }

    /// Returns the path of the package's module. In a GOPATH, each package counts as its own module.
    pub(crate) fn module(&self) -> &str {
        self.module.as_ref().map_or(self.import(), |it| &it.path)
    }

    /// Returns the Go version that the package's module declares, or an empty string.
    pub(crate) fn go_version(&self) -> &str {
        self.module.as_ref().and_then(|it| it.go_version.as_deref()).unwrap_or_default()
    }

    /// Returns the files that the build uses: Go, assembly, C, and embedded files.
    pub(crate) fn files(&self) -> impl Iterator<Item = &str> {
        let is_built = |key: &str| {
            key.ends_with("Files")
                && !["Test", "Ignored", "Invalid"].iter().any(|it| key.contains(it))
        };
        let lists = self.rest.iter().filter(move |(key, _)| is_built(key));
        lists.filter_map(|(_, names)| names.as_array()).flatten().filter_map(|it| it.as_str())
    }
}
