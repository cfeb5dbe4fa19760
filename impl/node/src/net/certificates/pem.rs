//! Certificates and keys from PEM files, as they were saved or copied by people.

use std::io;

use rustls::pki_types::pem::{Error, PemObject};
use rustls::pki_types::{CertificateDer, PrivateKeyDer};

/// The first bytes of a certificate or a key that is not in PEM.
const DER: &[u8] = b"\x30\x82";

/// Reads all certificates of a file, at least one.
///
/// # Errors
///
/// The text is not PEM, or has no certificate.
pub fn certificates(text: &[u8]) -> Result<Vec<CertificateDer<'static>>, Error> {
    let found: Vec<_> = CertificateDer::pem_slice_iter(&tidied(text)?).collect::<Result<_, _>>()?;
    if found.is_empty() { Err(Error::NoItemsFound) } else { Ok(found) }
}

/// Reads the first private key of a file.
///
/// # Errors
///
/// The text is not PEM, or has no key without a passphrase.
pub fn private_key(text: &[u8]) -> Result<PrivateKeyDer<'static>, Error> {
    let bytes = tidied(text)?;
    let has_passphrase = || bytes.windows(9).any(|word| word == b"ENCRYPTED");
    match PrivateKeyDer::from_pem_slice(&bytes) {
        Err(Error::NoItemsFound) if has_passphrase() => {
            Err(unusable("the key has a passphrase; `openssl pkey -in FILE -out NEW` removes it"))
        }
        read => read,
    }
}

/// Removes what the parser does not expect, such as blanks around lines. It would skip such a certificate without a word.
fn tidied(bytes: &[u8]) -> Result<Vec<u8>, Error> {
    if bytes.starts_with(DER) {
        return Err(unusable("the file is in DER format; convert it to PEM with openssl"));
    }
    // PEM is ASCII. The other bytes are byte order marks and the rest of UTF-16, which joined files have anywhere.
    let text: String =
        bytes.iter().filter(|it| (1..0x80).contains(*it)).map(|it| char::from(*it)).collect();
    // The first of two joined files may lack its last line break.
    let text = text.replace("-----END CERTIFICATE-----", "-----END CERTIFICATE-----\n");
    let lines: Vec<&str> = text.lines().map(str::trim).collect();
    Ok(lines.join("\n").into_bytes())
}

fn unusable(reason: &str) -> Error {
    Error::Io(io::Error::new(io::ErrorKind::InvalidData, reason))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns a certificate and its key, in PEM.
    fn made() -> (String, String) {
        let made =
            rcgen::generate_simple_self_signed(["node-1".to_owned()]).expect("a certificate");
        (made.cert.pem(), made.signing_key.serialize_pem())
    }

    fn saved<T>(text: &[u8], read: fn(&[u8]) -> Result<T, Error>) -> Result<T, String> {
        read(text).map_err(|error| error.to_string())
    }

    fn forms(text: &str) -> [Vec<u8>; 5] {
        [
            text.replace('\n', "\r\n").into_bytes(),
            format!("\u{feff}{text}").into_bytes(),
            format!("    {}", text.replace('\n', " \n    ")).into_bytes(),
            text.trim_end().as_bytes().to_vec(),
            format!("\u{feff}{text}").encode_utf16().flat_map(u16::to_le_bytes).collect(),
        ]
    }

    #[test]
    fn a_certificate_and_a_key_are_the_same_however_they_were_saved() {
        let (certificate, key) = made();
        let certificates_of = |text: &[u8]| saved(text, certificates);
        let expected = certificates_of(certificate.as_bytes()).expect("it is one");
        let expected_key = saved(key.as_bytes(), private_key).expect("it is one");
        for form in forms(&certificate) {
            assert_eq!(certificates_of(&form).as_ref(), Ok(&expected));
        }
        for form in forms(&key) {
            assert_eq!(saved(&form, private_key).as_ref(), Ok(&expected_key));
        }
    }

    #[test]
    fn joined_files_keep_every_certificate_however_each_was_saved() {
        let (one, other) = (made().0, made().0);
        let expected = saved((one.clone() + &other).as_bytes(), certificates);
        assert_eq!(expected.as_ref().map(Vec::len), Ok(2));
        for first in forms(&one) {
            for second in forms(&other) {
                assert_eq!(saved(&[&first[..], &second].concat(), certificates), expected);
            }
        }
    }

    #[test]
    fn what_is_no_pem_is_refused_with_the_way_to_make_one() {
        let (certificate, key) = made();
        let der = saved(certificate.as_bytes(), certificates).expect("it is one").remove(0);
        assert!(saved(&der, certificates).expect_err("DER").contains("openssl"));
        let locked = key.replace("PRIVATE KEY", "ENCRYPTED PRIVATE KEY");
        assert!(saved(locked.as_bytes(), private_key).expect_err("locked").contains("passphrase"));
        assert!(saved(certificate.as_bytes(), private_key).is_err(), "a certificate is no key");
    }
}
