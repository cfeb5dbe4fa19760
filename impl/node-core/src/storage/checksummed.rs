//! A stored value with its checksum: a byte for the format, a length of 8 bytes, a CRC-32, and the value in postcard's
//! encoding.

use std::io::{self, Read};

use serde::Serialize;
use serde::de::DeserializeOwned;

use super::directory::{Directory, read_small_file, replace_file};

pub(crate) const FORMAT: u8 = 1;

/// Encodes a value with its format and a checksum.
pub fn encode(value: &impl Serialize) -> io::Result<Vec<u8>> {
    encode_as(FORMAT, value)
}

/// A value of another format than [`FORMAT`] makes a release that does not know it stop.
pub(crate) fn encode_as(format: u8, value: &impl Serialize) -> io::Result<Vec<u8>> {
    let body = postcard::to_vec(value).map_err(io::Error::other)?;
    let (length, checksum) = (body.len() as u64, crc32fast::hash(&body));
    Ok([&[format][..], &length.to_le_bytes(), &checksum.to_le_bytes(), &body].concat())
}

/// Reads one value. `if_damaged` is the text of the error if the bytes are not those of such a value.
pub fn read<T: DeserializeOwned>(data: &mut dyn Read, if_damaged: &str) -> io::Result<T> {
    match read_body(data, if_damaged)? {
        (FORMAT, body) if let Ok(value) = postcard::from_bytes(&body) => Ok(value),
        _ => Err(io::Error::new(io::ErrorKind::InvalidData, if_damaged)),
    }
}

/// Reads the format and the bytes of one value.
pub(crate) fn read_body(data: &mut dyn Read, if_damaged: &str) -> io::Result<(u8, Vec<u8>)> {
    let damaged = || io::Error::new(io::ErrorKind::InvalidData, if_damaged);
    let (mut format, mut length, mut checksum, mut body) = ([0], [0; 8], [0; 4], Vec::new());
    for field in [&mut format[..], &mut length, &mut checksum] {
        data.read_exact(field)
            .map_err(|it| if it.kind() == io::ErrorKind::UnexpectedEof { damaged() } else { it })?;
    }
    let length = u64::from_le_bytes(length);
    let is_short = (data.take(length).read_to_end(&mut body)? as u64) < length;
    if is_short || body.is_empty() || crc32fast::hash(&body).to_le_bytes() != checksum {
        return Err(damaged());
    }
    Ok((format[0], body))
}

/// Reads the value in a small file, if the file exists.
pub fn read_file<T: DeserializeOwned>(
    directory: &dyn Directory,
    name: &str,
    if_damaged: &str,
) -> io::Result<Option<T>> {
    if !directory.contains(name)? {
        return Ok(None);
    }
    // The process that has renamed the file may have been killed before its sync.
    directory.sync()?;
    decode(&read_small_file(directory, name)?, if_damaged).map(Some)
}

/// Reads the contents of a file. An intact value of an unknown form is not damage.
pub fn decode<T: DeserializeOwned>(bytes: &[u8], if_damaged: &str) -> io::Result<T> {
    read::<()>(&mut &*bytes, if_damaged)?;
    let unknown =
        "the file has a format that this release does not know; run the release that wrote it";
    read(&mut &*bytes, unknown).map_err(|_| io::Error::new(io::ErrorKind::Unsupported, unknown))
}

/// Replaces the value in a file, atomically and durably.
pub fn write_file(directory: &dyn Directory, name: &str, value: &impl Serialize) -> io::Result<()> {
    replace_file(directory, name, encode(value)?)
}

/// Puts a checksum before lines that end in a server's id and a number. Releases up to 0.2.0 take it for one more such
/// line, if it begins with `kind`. When they rewrite the file they drop the plus sign, and the checksum no longer counts.
pub fn encode_lines(kind: &str, lines: &str) -> Vec<u8> {
    format!("{kind}+{} {}\n{lines}", u64::MAX, crc32fast::hash(lines.as_bytes())).into_bytes()
}

/// Returns the lines of a file with or without a checksum, or none if it is damaged.
pub fn decode_lines<'b>(kind: &str, bytes: &'b [u8]) -> Option<&'b str> {
    let text = std::str::from_utf8(bytes).ok()?;
    if !text.contains('+') {
        return (text.is_empty() || text.ends_with('\n')).then_some(text);
    }
    text.split_once('\n').map(|(_, lines)| lines).filter(|it| encode_lines(kind, it) == bytes)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_flipped_bit_is_damage() {
        let intact = encode(&"value").unwrap();
        for bit in 0..8 * intact.len() {
            let mut bytes = intact.clone();
            bytes[bit / 8] ^= 1 << (bit % 8);
            let kind = decode::<String>(&bytes, "damaged").map_err(|it| it.kind());
            assert_eq!(kind, Err(io::ErrorKind::InvalidData), "bit {bit}");
        }
    }
}
