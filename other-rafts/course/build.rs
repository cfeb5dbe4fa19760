//! Sets `REPOSITORY` to the way from this crate to the files that it embeds from other folders.
//!
//! `cargo package` replaces the links in `packaged` by copies. A clone does not use the links, because git on
//! Windows does not make them.

fn main() {
    let link = std::fs::symlink_metadata("packaged/other-rafts/languages/go/raftdriver");
    let repository = if link.is_ok_and(|link| link.is_dir()) { "packaged" } else { "../.." };
    println!("cargo::rustc-env=REPOSITORY={repository}");
    println!("cargo::rerun-if-changed=build.rs");
}
