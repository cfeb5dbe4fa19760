//! The heads of the answers to a benchmark.

/// The head of an answer.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Head {
    pub(super) status: u16,
    /// The length of the head and the body together, in bytes.
    pub(super) length: usize,
    /// The position of the first byte of the body.
    pub(super) body: usize,
    /// Whether the connection ends with this answer.
    pub(super) close: bool,
    pub(super) location: Option<String>,
}

/// Parses a head. Returns `None` if the end of the head has not arrived yet.
pub(super) fn parse(bytes: &[u8]) -> Result<Option<Head>, &'static str> {
    let mut headers = [httparse::EMPTY_HEADER; 64];
    let mut response = httparse::Response::new(&mut headers);
    let parsed = response.parse(bytes).map_err(|_| "the response is not HTTP/1.1")?;
    let httparse::Status::Complete(body) = parsed else { return Ok(None) };
    let status = response
        .code
        .filter(|_| response.version == Some(1))
        .ok_or("the response is not HTTP/1.1")?;
    let header = |name| {
        let found =
            response.headers.iter().find(|header| header.name.eq_ignore_ascii_case(name))?;
        std::str::from_utf8(found.value).ok()
    };
    if header("transfer-encoding").is_some() {
        return Err("chunked responses are not supported");
    }
    let content = header("content-length").and_then(|length| length.parse::<usize>().ok());
    let length = body + content.ok_or("the response has no valid Content-Length")?;
    let close = header("connection").is_some_and(|value| value.eq_ignore_ascii_case("close"));
    Ok(Some(Head { status, length, body, close, location: header("location").map(str::to_owned) }))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reads_heads() {
        let text = b"HTTP/1.1 307 Temporary Redirect\r\nLocation:  http://a:1/v1/kv/k \r\n\
            Content-Length: 3\r\nDate: x\r\n\r\nabc";
        let head = parse(text).expect("a head").expect("a whole one");
        assert_eq!((head.status, head.length, head.body), (307, text.len(), text.len() - 3));
        assert_eq!(head.location.as_deref(), Some("http://a:1/v1/kv/k"));
        assert!(!head.close);
        let text = b"HTTP/1.1 200 OK\r\nconnection: Close\r\ncontent-length: 0\r\n\r\n";
        assert!(parse(text).expect("a head").expect("a whole one").close);
    }

    #[test]
    fn waits_for_the_end() {
        let text = b"HTTP/1.1 200 OK\r\ncontent-length: 0\r\n\r\n";
        for end in 0..text.len() {
            assert_eq!(parse(&text[..end]), Ok(None), "{end}");
        }
    }

    #[test]
    fn refuses_what_it_does_not_know() {
        let cases: [&[u8]; 5] = [
            b"HTTP/1.1 200 OK\r\ntransfer-encoding: chunked\r\n\r\n",
            b"HTTP/1.1 200 OK\r\n\r\n",
            b"HTTP/1.1 200 OK\r\ncontent-length: -1\r\n\r\n",
            b"HTTP/1.1 20\r\ncontent-length: 0\r\n\r\n",
            b"SSH-2.0\r\n\r\n",
        ];
        for text in cases {
            assert!(parse(text).is_err(), "{}", String::from_utf8_lossy(text));
        }
    }
}
