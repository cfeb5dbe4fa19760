//! Embeds files of the repository in the binary at compile time.

/// Pairs each name with the text of its file. The folder needs a link in `packaged`: see `build.rs`.
macro_rules! embedded {
    ($folder:literal, $extension:literal: $($name:literal),* $(,)?) => {
        [$((
            $name,
            include_str!(concat!(
                env!("CARGO_MANIFEST_DIR"), "/", env!("REPOSITORY"), "/", $folder, "/", $name, $extension
            )),
        )),*]
    };
}

pub(crate) use embedded;
