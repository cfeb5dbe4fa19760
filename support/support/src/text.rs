//! Texts that people have saved, in whatever form their system writes them.
//!
//! All programs read the files of their users through this module: configurations, scenarios, traces,
//! logs, lists, certificates. The result is always UTF-8 without a byte order mark. What cannot be
//! text is refused, with the reason and what to do. Data whose bytes count, such as the value of a key
//! or the files of a server, are not read here.

use std::fs::File;
use std::io::{self, BufRead, BufReader, Cursor, Read};
use std::path::Path;

use encoding_rs_io::DecodeReaderBytesBuilder;

pub use crate::printable::{printable, printable_line};

/// The name that stands for standard input.
pub(crate) const STDIN: &str = "-";

/// The size of the buffer through which a text is read.
const BUFFER: usize = 256 << 10;

/// The most bytes of a file that people write by hand: a configuration, a scenario, bounds, a list, a certificate.
/// A parser of TOML needs up to a hundred times as much memory.
const SETTINGS_BYTES: u64 = 1 << 20;

/// The most bytes of a file that a program has written, and that is read whole: a trace, results.
const RESULTS_BYTES: u64 = 64 << 20;

/// The most bytes of a line in a text that is read piece by piece. A line of a server's log may have a whole message.
const LINE_BYTES: usize = 256 << 20;

/// A text that is read piece by piece.
pub type Text = Box<dyn BufRead + Send>;

/// Opens a text. `-` is standard input.
///
/// # Errors
///
/// The file cannot be opened, or it is a folder or no text. The message has advice, and does not
/// name the file.
pub fn open(path: &Path) -> io::Result<Text> {
    if path == Path::new(STDIN) {
        return decode(io::stdin());
    }
    let file = File::open(path)?;
    if file.metadata()?.is_dir() {
        return Err(unusable("expected a file, but found a directory"));
    }
    decode(file)
}

/// Reads a whole text of at most 64 MiB, whose lines end with `\n` then. `-` is standard input.
///
/// # Errors
///
/// As for [`open`]; or it is too long, or no text. The message does not name the file.
pub fn read(path: &Path) -> io::Result<String> {
    read_at_most(path, RESULTS_BYTES)
}

/// Does what [`read`] does, for a file that people write, of at most 1 MiB.
///
/// # Errors
///
/// As for [`read`].
pub fn read_settings(path: &Path) -> io::Result<String> {
    read_at_most(path, SETTINGS_BYTES)
}

/// Does what [`read`] does, for a text of at most so many bytes, which are whole MiB.
///
/// # Errors
///
/// As for [`read`].
pub fn read_at_most(path: &Path, max: u64) -> io::Result<String> {
    let text = String::from_utf8(bytes_at_most(path, max)?).map_err(|error| {
        let (place, bytes) = (error.utf8_error().valid_up_to(), error.as_bytes());
        let line = bytes[..place].split(|byte| *byte == b'\n').count();
        let byte = bytes[place];
        unusable(format!(
            "line {line} has the byte 0x{byte:02x}, which is not UTF-8; save it as UTF-8"
        ))
    })?;
    Ok(if text.contains('\r') { text.replace("\r\n", "\n").replace('\r', "\n") } else { text })
}

/// Does what [`read_settings`] does, for a text of which parts may be in any encoding. Its line ends stay.
///
/// # Errors
///
/// As for [`open`]; or it is too long.
pub fn read_settings_as_bytes(path: &Path) -> io::Result<Vec<u8>> {
    bytes_at_most(path, SETTINGS_BYTES)
}

fn bytes_at_most(path: &Path, max: u64) -> io::Result<Vec<u8>> {
    let mut bytes = Vec::new();
    if open(path)?.take(max + 1).read_to_end(&mut bytes)? as u64 > max {
        return Err(unusable(format!(
            "the file is longer than {} MiB, the limit for this kind of file; check the path",
            max >> 20
        )));
    }
    Ok(bytes)
}

/// Returns whether a file's name ends with an extension, in small or capital letters.
pub fn has_extension(path: &Path, wanted: &str) -> bool {
    path.extension().is_some_and(|found| found.eq_ignore_ascii_case(wanted))
}

/// Returns the name of what a file contains: that of the file, without its extension.
pub fn name(path: &Path) -> String {
    match path.file_stem() {
        Some(stem) if stem != STDIN => printable_line(&stem.to_string_lossy()),
        _ => "stdin".to_owned(),
    }
}

fn decode(source: impl Read + Send + 'static) -> io::Result<Text> {
    let source = DecodeReaderBytesBuilder::new().utf8_passthru(true).strip_bom(true).build(source);
    let (mut source, mut head) = (ShortLines { source, max: LINE_BYTES, length: 0 }, Vec::new());
    source.by_ref().take(8).read_to_end(&mut head)?;
    // Zeros are valid UTF-8, so a parser would blame something else. Later ones are damage, which the reader of a log reports.
    if head.contains(&0) || is_compressed(&head) {
        return Err(unusable(
            "the file does not begin with text; unpack it if it is compressed, or save it as UTF-8",
        ));
    }
    Ok(Box::new(BufReader::with_capacity(BUFFER, Cursor::new(head).chain(source))))
}

/// Recognises gzip, zstd, lz4 and bzip2, whose first bytes need not have a zero. Those of xz and zip have one.
fn is_compressed(head: &[u8]) -> bool {
    matches!(
        head,
        [0x1f, 0x8b, ..]
            | [0x28, 0xb5, 0x2f, 0xfd, ..]
            | [0x04, 0x22, 0x4d, 0x18, ..]
            | [b'B', b'Z', b'h', _, b'1', b'A', b'Y', ..]
    )
}

/// Fails at a line that does not end, before its reader runs out of memory.
struct ShortLines<R> {
    source: R,
    max: usize,
    /// The bytes since the last end of a line.
    length: usize,
}

impl<R: Read> Read for ShortLines<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let read = self.source.read(buffer)?;
        let after_end = buffer[..read].iter().rev().position(|byte| matches!(byte, b'\n' | b'\r'));
        self.length = after_end.unwrap_or(self.length + read);
        if self.length > self.max {
            return Err(unusable(format!(
                "a line is longer than {} MiB; check that this is a text file",
                self.max >> 20
            )));
        }
        Ok(read)
    }
}

fn unusable(reason: impl Into<String>) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, reason.into())
}

/// Returns a path as one word of a shell command. The path is quoted if it contains characters that
/// a shell might interpret.
pub fn shell_word(path: &str) -> String {
    // Only a zero byte cannot be quoted, and no path has one.
    shlex::try_quote(path).unwrap_or_default().into_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    const TEXT: &str = "tier = \"smoke\"\n# für alle\n";

    /// Reads a file with these bytes.
    fn saved(name: &str, bytes: &[u8]) -> Result<String, String> {
        let folder = tempfile::tempdir().expect("a folder");
        let path = folder.path().join(name);
        std::fs::write(&path, bytes).expect("the folder is ours");
        read(&path).map_err(|error| error.to_string())
    }

    fn utf16(text: &str, bytes: fn(u16) -> [u8; 2]) -> Vec<u8> {
        text.encode_utf16().flat_map(bytes).collect()
    }

    #[test]
    fn a_text_is_the_same_in_every_encoding_that_editors_write() {
        let marked = format!("\u{feff}{TEXT}");
        let forms = [
            TEXT.as_bytes().to_vec(),
            marked.as_bytes().to_vec(),
            utf16(&marked, u16::to_le_bytes),
            utf16(&marked, u16::to_be_bytes),
        ];
        for bytes in forms {
            assert_eq!(saved("a.toml", &bytes).as_deref(), Ok(TEXT), "{bytes:?}");
        }
    }

    #[test]
    fn lines_end_alike_on_all_systems() {
        for end in ["\r\n", "\r"] {
            assert_eq!(saved("a.toml", TEXT.replace('\n', end).as_bytes()).as_deref(), Ok(TEXT));
        }
    }

    #[test]
    fn a_byte_that_is_not_utf_8_is_named_with_its_line() {
        let latin = saved("a.toml", b"tier = \"smoke\"\n# f\xfcr alle\n").expect_err("Latin-1");
        assert_eq!(latin, "line 2 has the byte 0xfc, which is not UTF-8; save it as UTF-8");
    }

    #[test]
    fn a_compressed_file_and_utf_16_without_its_mark_are_refused_with_advice() {
        let compressed: [&[u8]; 7] = [
            b"\x1f\x8b\x08\x00\x00\x00\x00\x00", // gzip in a pipe
            b"\x1f\x8b\x08\x08\x01\xd2\x49\x6b", // gzip, with the file's name and time
            b"\x28\xb5\x2f\xfd\x24\x3e\xa5\x01", // zstd
            b"\x04\x22\x4d\x18\x64\x40\xa7\x3e", // lz4
            b"BZh91AY&SY",                       // bzip2
            b"\xfd7zXZ\x00\x00\x04",             // xz
            b"PK\x03\x04\x14\x00\x00\x00",       // zip
        ];
        let unmarked = [utf16(TEXT, u16::to_le_bytes), utf16(TEXT, u16::to_be_bytes)];
        for bytes in compressed.map(<[u8]>::to_vec).into_iter().chain(unmarked) {
            let refused = saved("a", &bytes).expect_err("no text");
            assert!(refused.contains("unpack it") && refused.contains("UTF-8"), "{refused}");
        }
    }

    #[test]
    fn a_text_is_read_up_to_its_limit_and_refused_beyond() {
        let folder = tempfile::tempdir().expect("a folder");
        let read = |length: usize| {
            let path = folder.path().join("a.toml");
            std::fs::write(&path, "#".repeat(length)).expect("the folder is ours");
            read_settings(&path).map(|text| text.len()).map_err(|error| error.to_string())
        };
        assert_eq!(read(1 << 20), Ok(1 << 20));
        assert!(
            read((1 << 20) + 1)
                .is_err_and(|text| text.starts_with("the file is longer than 1 MiB"))
        );
    }

    #[test]
    fn a_line_has_a_limit_and_a_stream_has_none() {
        let read = |text: String| {
            let mut lines = ShortLines { source: text.as_bytes(), max: 100, length: 0 };
            io::copy(&mut lines, &mut io::sink())
        };
        assert_eq!(read("line\n".repeat(100)).ok(), Some(500));
        assert!(read("line ".repeat(100)).is_err());
    }

    #[test]
    fn a_folder_is_refused_as_such() {
        let folder = tempfile::tempdir().expect("a folder");
        let refused = read(folder.path()).expect_err("a folder").to_string();
        assert_eq!(refused, "expected a file, but found a directory");
    }

    #[test]
    fn standard_input_has_a_name_that_can_be_a_file() {
        assert_eq!(name(Path::new("specs/My run.TOML")), "My run");
        assert_eq!(name(Path::new("-")), "stdin");
    }

    #[test]
    fn a_path_with_a_blank_is_quoted() {
        assert_eq!(shell_word("traces/a-1.jsonl"), "traces/a-1.jsonl");
        assert_eq!(shell_word("my traces/a"), "'my traces/a'");
        assert_eq!(shell_word("it's"), "\"it's\"");
    }
}
