//! The headers of requests that change what a write does: conditions, and the ids of sessions.

use hyper::HeaderMap;
use hyper::header::{
    CONTENT_RANGE, HeaderValue, IF_MATCH, IF_NONE_MATCH, RANGE, TRANSFER_ENCODING,
};

use super::reply::Refusal;
use crate::api::{CLIENT_HEADER, SERIAL_HEADER};
use crate::command::{ClientId, RequestId};

/// Refuses a request with a condition, because only compare-and-set supports conditions. A server
/// that ignored the condition could overwrite the value that the condition protects.
pub(crate) fn unconditional(headers: &HeaderMap) -> Result<(), Refusal> {
    if headers.contains_key(IF_MATCH) || headers.contains_key(IF_NONE_MATCH) {
        let message = "If-Match and If-None-Match are only supported by POST /v1/kv/{key}/cas";
        return Err(Refusal::bad_request(message));
    }
    Ok(())
}

/// Refuses a write whose body of `length` bytes is not the whole value (RFC 9110, section 14.5), as that of a resumed upload.
pub(crate) fn whole_value(headers: &HeaderMap, length: usize) -> Result<(), Refusal> {
    let is_whole = |range: &str| length > 0 && range == format!("bytes 0-{}/{length}", length - 1);
    if headers.contains_key(RANGE) || !header(headers, CONTENT_RANGE.as_str())?.is_none_or(is_whole)
    {
        return Err(Refusal::bad_request(
            "partial writes are not supported; send the whole value, without Content-Range or Range",
        ));
    }
    if header(headers, TRANSFER_ENCODING.as_str())?
        .is_some_and(|it| !it.eq_ignore_ascii_case("chunked"))
    {
        return Err(Refusal::bad_request("the only supported Transfer-Encoding is chunked"));
    }
    Ok(())
}

/// Returns the value of a header. A repeated header is refused: to obey one of its values would ignore the
/// others.
fn header<'h>(headers: &'h HeaderMap, name: &str) -> Result<Option<&'h str>, Refusal> {
    let mut values = headers.get_all(name).iter();
    match (values.next().map(HeaderValue::to_str), values.next()) {
        (None, _) => Ok(None),
        (Some(Ok(value)), None) => Ok(Some(value.trim())),
        (Some(Err(_)), None) => {
            Err(Refusal::bad_request(format!("the {name} header must be ASCII text")))
        }
        (_, Some(_)) => Err(Refusal::bad_request(format!("duplicate {name} header"))),
    }
}

/// Returns the id of the request, if it has one. The id is needed to apply a retried request
/// exactly once. A client that sends an idempotency key instead relies on the same, so it is refused.
pub(crate) fn request_id(headers: &HeaderMap) -> Result<Option<RequestId>, Refusal> {
    let has_key =
        ["idempotency-key", "x-idempotency-key"].iter().any(|it| headers.contains_key(*it));
    let number = |name: &str| -> Result<Option<u64>, Refusal> {
        let Some(value) = header(headers, name)? else { return Ok(None) };
        let wrong = |_| Refusal::bad_request(format!("the {name} header must be a number"));
        value.parse().map_err(wrong).map(Some)
    };
    match (number(CLIENT_HEADER)?, number(SERIAL_HEADER)?) {
        (None, None) if has_key => Err(Refusal::bad_request(format!(
            "Idempotency-Key is not supported; to apply a write once, open a session with POST \
             /v1/sessions, and send the {CLIENT_HEADER} and {SERIAL_HEADER} headers"
        ))),
        (None, None) => Ok(None),
        (Some(client), Some(serial)) => Ok(Some(RequestId { client: ClientId(client), serial })),
        _ => {
            let message =
                format!("the {CLIENT_HEADER} and {SERIAL_HEADER} headers must be sent together");
            Err(Refusal::bad_request(message))
        }
    }
}

/// Returns the version that a compare-and-set expects. A proxy that compresses an answer writes `W/` in
/// front of its tag; the version is the same.
pub(crate) fn expected_version(headers: &HeaderMap) -> Result<Option<u64>, Refusal> {
    match (header(headers, IF_MATCH.as_str())?, header(headers, IF_NONE_MATCH.as_str())?) {
        (None, Some("*" | "\"*\"")) => Ok(None),
        (Some(tag), None) => {
            let version = tag.strip_prefix("W/").unwrap_or(tag).trim_matches('"').trim().parse();
            let wrong = |_| Refusal::bad_request("If-Match must be a version from an ETag header");
            version.map_err(wrong).map(Some)
        }
        _ => Err(Refusal::bad_request(
            "compare-and-set needs either `If-Match: \"<version>\"` or `If-None-Match: *`",
        )),
    }
}

#[cfg(test)]
mod tests {
    use hyper::header::HeaderName;

    use super::*;

    fn headers(lines: &[(&'static str, &'static str)]) -> HeaderMap {
        let parse = |(name, value): &(&'static str, &'static str)| {
            (HeaderName::from_static(name), HeaderValue::from_static(value))
        };
        lines.iter().map(parse).collect()
    }

    /// Returns the expected version, or `Err` if the request is refused.
    fn expected(lines: &[(&'static str, &'static str)]) -> Result<Option<u64>, ()> {
        expected_version(&headers(lines)).map_err(drop)
    }

    #[test]
    fn a_version_is_the_same_in_every_usual_spelling() {
        for tag in ["\"5\"", "5", " \"5\" ", "W/\"5\""] {
            assert_eq!(expected(&[("if-match", tag)]), Ok(Some(5)), "{tag}");
        }
        for tag in ["*", "\"*\""] {
            assert_eq!(expected(&[("if-none-match", tag)]), Ok(None), "{tag}");
        }
        for tag in ["", "five", "\"5\", \"6\"", "*"] {
            assert_eq!(expected(&[("if-match", tag)]), Err(()), "{tag}");
        }
    }

    #[test]
    fn of_two_values_none_is_obeyed() {
        assert_eq!(expected(&[("if-match", "5"), ("if-match", "6")]), Err(()));
        assert_eq!(expected(&[("if-match", "5"), ("if-none-match", "*")]), Err(()));
        let id = |lines: &[_]| request_id(&headers(lines)).map_err(drop);
        let whole = [("raft-client", "1"), ("raft-serial", "2")];
        assert_eq!(id(&whole), Ok(Some(RequestId { client: ClientId(1), serial: 2 })));
        assert_eq!(id(&[whole[0], whole[1], ("raft-serial", "3")]), Err(()));
        assert_eq!(id(&[whole[0]]), Err(()));
    }
}
