//! Answers to clients.

use axum::Json;
use axum::body::Body;
use axum::response::{IntoResponse, Response};
use hyper::StatusCode;
use hyper::header::{
    CONNECTION, CONTENT_TYPE, ETAG, HeaderName, HeaderValue, LOCATION, RETRY_AFTER,
    X_CONTENT_TYPE_OPTIONS,
};
use raft_node::{MemberChangeError, NoSpace, ProposeError, ReadError, TransferError};
use serde::Serialize;

use crate::api::{Deleted, Failure, Outcome, Session, Written};
use crate::command::{Answer, MAX_VALUE};

/// The answer to a request that was not done, or whose outcome is unknown.
#[derive(Debug)]
pub(crate) struct Refusal(Box<Parts>);

#[derive(Debug)]
struct Parts {
    status: StatusCode,
    failure: Failure,
    headers: Vec<(HeaderName, HeaderValue)>,
}

impl Refusal {
    /// Creates the refusal of a request that was not done.
    pub(crate) fn new(status: StatusCode, error: &str, message: impl Into<String>) -> Refusal {
        let (error, message, outcome) = (error.to_owned(), message.into(), Outcome::NotDone);
        let failure = Failure { error, message, outcome };
        Refusal(Box::new(Parts { status, failure, headers: Vec::new() }))
    }

    pub(crate) fn bad_request(message: impl Into<String>) -> Refusal {
        Refusal::new(StatusCode::BAD_REQUEST, "bad_request", message)
    }

    pub(crate) fn overloaded(message: &str) -> Refusal {
        Refusal::new(StatusCode::SERVICE_UNAVAILABLE, "overloaded", message).in_a_second()
    }

    /// Creates the refusal of a request whose host is not a name of this server.
    pub(crate) fn misdirected(host: &str) -> Refusal {
        let message = format!(
            "unknown host \"{host}\"; to accept it, add it to `names` in the server's \
             configuration"
        );
        Refusal::new(StatusCode::MISDIRECTED_REQUEST, "not_this_host", message)
    }

    /// Creates the refusal of a request from a web page whose origin is not allowed.
    pub(crate) fn foreign_origin(origin: &str) -> Refusal {
        let message = format!(
            "origin {origin} is not allowed; to accept it, add it to `allowed_origins` in the \
             server's configuration"
        );
        Refusal::new(StatusCode::FORBIDDEN, "foreign_origin", message)
    }

    pub(crate) fn no_leader() -> Refusal {
        let message =
            "no leader is known to this server; retry, as elections usually take under a second";
        let refusal = Refusal::new(StatusCode::SERVICE_UNAVAILABLE, "no_leader", message);
        // Another server may know it already. The header counts whole seconds.
        refusal.with(RETRY_AFTER, HeaderValue::from_static("0"))
    }

    /// Creates the answer of a server that still reads its data. Another server can be asked at once.
    pub(crate) fn starting(progress: String) -> Refusal {
        Refusal::new(StatusCode::SERVICE_UNAVAILABLE, "starting", progress)
            .with(RETRY_AFTER, HeaderValue::from_static("0"))
    }

    pub(crate) fn no_space(reason: NoSpace) -> Refusal {
        Refusal::new(StatusCode::INSUFFICIENT_STORAGE, "no_space", reason.to_string())
    }

    pub(crate) fn too_large(what: &str, limit: usize) -> Refusal {
        let message = format!("{what} must be at most {limit} bytes long");
        Refusal::new(StatusCode::PAYLOAD_TOO_LARGE, "too_large", message)
    }

    /// Creates a redirection to the leader.
    pub(crate) fn elsewhere(location: &str) -> Refusal {
        let message = format!("this server is not the leader; retry at {location}");
        let refusal = Refusal::new(StatusCode::TEMPORARY_REDIRECT, "not_leader", message);
        match HeaderValue::from_str(location) {
            Ok(value) => refusal.with(LOCATION, value),
            Err(_) => Refusal::no_leader(),
        }
    }

    /// Creates the answer to a request whose outcome is unknown.
    pub(crate) fn unknown(message: &str) -> Refusal {
        Refusal::new(StatusCode::GATEWAY_TIMEOUT, "unknown", message).perhaps_done()
    }

    /// Returns the bytes of an HTTP answer with this refusal, after which the connection is closed.
    pub(crate) fn as_bytes(&self) -> Vec<u8> {
        let Parts { status, failure, headers } = &*self.0;
        let body = serde_json::to_vec(failure).unwrap_or_default();
        let mut bytes = format!(
            "HTTP/1.1 {status}\r\nconnection: close\r\ncontent-type: application/json\r\n\
             content-length: {}\r\n",
            body.len()
        )
        .into_bytes();
        for (name, value) in headers {
            bytes.extend([name.as_str().as_bytes(), b": ", value.as_bytes(), b"\r\n"].concat());
        }
        bytes.extend([b"\r\n", body.as_slice()].concat());
        bytes
    }

    /// Makes this the last answer on its connection.
    pub(crate) fn closing(self) -> Refusal {
        self.with(CONNECTION, HeaderValue::from_static("close"))
    }

    fn perhaps_done(mut self) -> Refusal {
        self.0.failure.outcome = Outcome::Unknown;
        self
    }

    fn in_a_second(self) -> Refusal {
        self.with(RETRY_AFTER, HeaderValue::from_static("1"))
    }

    fn with(mut self, name: HeaderName, value: HeaderValue) -> Refusal {
        self.0.headers.push((name, value));
        self
    }
}

impl IntoResponse for Refusal {
    fn into_response(self) -> Response {
        let Parts { status, failure, headers } = *self.0;
        let outcome = failure.outcome;
        let mut response = (status, Json(failure)).into_response();
        response.headers_mut().extend(headers);
        // The metrics read the outcome from the extensions.
        response.extensions_mut().insert(outcome);
        response
    }
}

/// Returns the refusal for a command without a result. Callers handle [`ProposeError::NotLeader`]
/// before.
pub(crate) fn not_applied(error: ProposeError) -> Refusal {
    match error {
        ProposeError::NotLeader { .. } | ProposeError::Superseded => Refusal::no_leader(),
        ProposeError::Overloaded => Refusal::overloaded("too many requests in flight; retry later"),
        ProposeError::Stopped => Refusal::overloaded("the server is stopping"),
        ProposeError::TooLarge => Refusal::too_large("a value", MAX_VALUE),
        ProposeError::Failed(reason) => Refusal::overloaded(&reason.to_string()),
        _ => Refusal::unknown(
            "the server lost leadership or shut down; the write may still take effect",
        ),
    }
}

/// Returns the refusal for a read that was not served. Callers handle [`ReadError::NotLeader`]
/// before.
pub(crate) fn not_read(error: ReadError) -> Refusal {
    match error {
        ReadError::NotLeader { .. } => Refusal::no_leader(),
        ReadError::Overloaded => Refusal::overloaded(
            "too many reads in flight, or the leader was just elected; retry later",
        ),
        ReadError::TimedOut => Refusal::overloaded(
            "read timed out waiting for a majority to confirm leadership; retry",
        ),
        ReadError::Stopped => Refusal::overloaded("the server is stopping"),
        other => Refusal::overloaded(&other.to_string()),
    }
}

/// Returns the refusal for a failed leadership transfer. Callers handle
/// [`TransferError::NotLeader`] before.
pub(crate) fn not_transferred(error: TransferError) -> Refusal {
    match error {
        TransferError::NotLeader { .. } => Refusal::no_leader(),
        TransferError::Stopped => Refusal::overloaded("the server is stopping"),
        TransferError::BadTarget => Refusal::bad_request(error.to_string()),
        TransferError::TimedOut => not_transferred_yet(&error).perhaps_done(),
        TransferError::NobodyAnswers
        | TransferError::UnderWay { .. }
        | TransferError::OtherLeader { .. } => not_transferred_yet(&error),
        _ => Refusal::unknown(&error.to_string()),
    }
}

fn not_transferred_yet(error: &TransferError) -> Refusal {
    Refusal::new(StatusCode::CONFLICT, "not_transferred", error.to_string())
}

/// Returns the refusal for members that were not changed. Callers handle
/// [`MemberChangeError::NotLeader`] before.
pub(crate) fn not_changed(error: &MemberChangeError) -> Refusal {
    let message = error.to_string();
    let conflict = |code| Refusal::new(StatusCode::CONFLICT, code, message.clone());
    match error {
        MemberChangeError::NotLeader { .. } => Refusal::no_leader(),
        MemberChangeError::Behind(_) | MemberChangeError::Silent(_) => conflict("not_caught_up"),
        MemberChangeError::NotMember(_) => conflict("not_a_member"),
        MemberChangeError::NoMajority { .. } => conflict("no_majority"),
        MemberChangeError::NotThere { .. } => conflict("not_there"),
        MemberChangeError::WasRemoved(_)
        | MemberChangeError::LastVoter(_)
        | MemberChangeError::LongAddress
        | MemberChangeError::TooMany => conflict("bad_members"),
        MemberChangeError::UnderWay | MemberChangeError::NotNow | MemberChangeError::Stopped => {
            Refusal::overloaded(&message)
        }
        _ => Refusal::unknown(&message),
    }
}

/// Returns a key's version as the value of an `ETag` header.
pub(crate) fn etag(version: u64) -> HeaderValue {
    HeaderValue::from_str(&format!("\"{version}\"")).expect("digits are fine in a header")
}

/// Converts an answer of the state machine to an HTTP answer.
pub(crate) fn applied(answer: Answer) -> Result<Response, Refusal> {
    match answer {
        Answer::Written { version, length } => {
            let mut response = json(StatusCode::OK, &Written { version, length });
            response.headers_mut().insert(ETAG, etag(version));
            Ok(response)
        }
        Answer::Deleted { existed } => Ok(json(StatusCode::OK, &Deleted { existed })),
        Answer::SessionOpened { client } => {
            Ok(json(StatusCode::CREATED, &Session { client: client.0 }))
        }
        Answer::Conflict { present } => {
            let message = match present {
                Some(version) => format!("version mismatch: the key's version is {version}"),
                None => "the key does not exist".to_owned(),
            };
            let refusal = Refusal::new(StatusCode::PRECONDITION_FAILED, "conflict", message);
            Err(match present {
                Some(version) => refusal.with(ETAG, etag(version)),
                None => refusal,
            })
        }
        Answer::UnknownSession => Err(Refusal::new(
            StatusCode::GONE,
            "unknown_session",
            "the session was never opened or has been evicted; open a new session. This \
             attempt was not applied, but an earlier attempt may have been",
        )
        .perhaps_done()),
        Answer::StaleSerial => Err(Refusal::new(
            StatusCode::CONFLICT,
            "stale_serial",
            "the session has already used a higher serial number. This attempt was not \
             applied, but an earlier attempt may have been",
        )
        .perhaps_done()),
        Answer::ReusedSerial => Err(Refusal::new(
            StatusCode::UNPROCESSABLE_ENTITY,
            "reused_serial",
            "the session has used this serial number for another request. That request took \
             effect, and this one did not; send it with a higher serial number",
        )),
        Answer::TooLarge => Err(Refusal::too_large("a value", MAX_VALUE)),
        Answer::BadCommand => {
            Err(Refusal::bad_request("the state machine rejected the command as invalid"))
        }
    }
}

/// Returns an answer with a JSON body.
pub(crate) fn json(status: StatusCode, value: &impl Serialize) -> Response {
    (status, Json(value)).into_response()
}

/// Returns an answer with bytes that clients have stored. A browser must not take them for a page or a script.
pub(crate) fn stored(bytes: Vec<u8>) -> Response {
    let mut response = Response::new(Body::from(bytes));
    let headers = response.headers_mut();
    headers.insert(CONTENT_TYPE, HeaderValue::from_static("application/octet-stream"));
    headers.insert(X_CONTENT_TYPE_OPTIONS, HeaderValue::from_static("nosniff"));
    response
}

/// Returns an answer with a value as raw bytes and its version.
pub(crate) fn value(version: u64, value: Vec<u8>) -> Response {
    let mut response = stored(value);
    response.headers_mut().insert(ETAG, etag(version));
    response
}

#[cfg(test)]
mod tests {
    use super::*;
    use raft_core::NodeId;

    fn outcome(refusal: &Refusal) -> Outcome {
        refusal.0.failure.outcome
    }

    #[test]
    fn what_may_still_take_effect_is_not_said_to_be_not_done() {
        assert_eq!(outcome(&not_applied(ProposeError::Unknown)), Outcome::Unknown);
        assert_eq!(outcome(&not_changed(&MemberChangeError::Unknown)), Outcome::Unknown);
        for error in [TransferError::TimedOut, TransferError::NoLeader] {
            assert_eq!(outcome(&not_transferred(error)), Outcome::Unknown, "{error}");
        }
    }

    #[test]
    fn what_was_refused_is_said_to_be_not_done() {
        let leader = Some(NodeId(2));
        for error in [ProposeError::Overloaded, ProposeError::Stopped, ProposeError::Superseded] {
            assert_eq!(outcome(&not_applied(error.clone())), Outcome::NotDone, "{error}");
        }
        for error in [MemberChangeError::UnderWay, MemberChangeError::Behind(NodeId(4))] {
            assert_eq!(outcome(&not_changed(&error)), Outcome::NotDone, "{error}");
        }
        for error in [TransferError::NotLeader { leader }, TransferError::NobodyAnswers] {
            assert_eq!(outcome(&not_transferred(error)), Outcome::NotDone, "{error}");
        }
    }
}
