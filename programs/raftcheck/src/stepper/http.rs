//! Requests and answers of HTTP, and the check of who has sent a request.
//!
//! Every other site that the user visits can send requests to a server on the user's machine. A site
//! that makes its own name point to this machine could even read the answers. So the `Host` of a request
//! has to be an address or `localhost`, which no site can have as its name, and the `Origin`, if there is
//! one, has to be this page.

use std::net::IpAddr;

use serde_json::{Value, json};

/// The most bytes of a body.
pub(crate) const MAX_BYTES: usize = 1 << 20;

/// A request.
pub(crate) struct Request<'a> {
    pub(crate) method: &'a str,
    pub(crate) path: &'a str,
    pub(crate) host: Option<&'a str>,
    pub(crate) origin: Option<&'a str>,
    pub(crate) body: &'a [u8],
}

/// An answer.
#[derive(Debug)]
pub(crate) struct Answer {
    pub(crate) status: u16,
    pub(crate) content_type: &'static str,
    pub(crate) body: String,
}

/// A request that cannot be answered, and why.
#[derive(Debug)]
pub(crate) struct Refused(pub(crate) u16, pub(crate) String);

impl<E: std::error::Error> From<E> for Refused {
    fn from(error: E) -> Refused {
        Refused::bad(&error.to_string())
    }
}

impl Refused {
    pub(crate) fn bad(reason: &str) -> Refused {
        Refused(400, reason.to_owned())
    }
}

impl Answer {
    /// Returns an answer that says what is wrong.
    pub(crate) fn error(status: u16, reason: &str) -> Answer {
        Answer::json(status, &json!({ "error": reason }))
    }

    pub(crate) fn json(status: u16, value: &Value) -> Answer {
        Answer { status, content_type: "application/json", body: value.to_string() }
    }
}

/// Refuses the requests of other sites.
pub(crate) fn check_sender(request: &Request<'_>) -> Result<(), Refused> {
    let host = request.host.unwrap_or_default();
    let name = match host.rsplit_once(':') {
        Some((name, port)) if port.bytes().all(|letter| letter.is_ascii_digit()) => name,
        _ => host,
    };
    let address = name.strip_circumfix('[', ']').unwrap_or(name);
    if !name.eq_ignore_ascii_case("localhost") && address.parse::<IpAddr>().is_err() {
        return Err(Refused(
            403,
            "host name not allowed; open the page by IP address or as localhost".to_owned(),
        ));
    }
    if request.origin.is_some_and(|origin| origin != format!("http://{host}")) {
        return Err(Refused(403, "cross-origin requests are not allowed".to_owned()));
    }
    Ok(())
}
