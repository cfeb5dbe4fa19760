//! Finds a solution, copies and instruments it, and builds the copy with the Go harness.
//!
//! | file | content |
//! | --- | --- |
//! | `solution` | finds the solutions in a folder |
//! | `sources` | copies a solution and the packages that it imports |
//! | `package_layout`, `go_list`, `go_imports` | resolves the solution's imports |
//! | `instrument`, `notes` | rewrites the copy: locks, timers, exits, and tracing of assignments |
//! | `embedded` | the Go sources of the harness |
//! | `build_folder` | the temporary folder in which the copy is built and tested |
//! | `go` | the Go toolchain, and resource limits for the programs that it builds |

pub(crate) mod build_folder;
pub(crate) mod embedded;
pub(crate) mod go;
pub(crate) mod go_imports;
mod go_list;
mod instrument;
pub(crate) mod notes;
mod package_layout;
pub(crate) mod solution;
pub(crate) mod sources;
