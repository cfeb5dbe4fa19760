//! The requests of a client, and the evaluation of the answers.

use bytes::Bytes;
use hyper::header::{ETAG, HeaderName, HeaderValue, IF_MATCH, IF_NONE_MATCH};
use hyper::{Method, StatusCode};
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, percent_encode};
use serde::de::DeserializeOwned;

use super::retry::{Answer, Call};
use super::{Client, Error, Expected, Found, Session, Swapped};
use crate::api::{
    self, CLIENT_HEADER, ComparisonStarted, Deleted, Drained, LeadershipTransferred, Members,
    NewMember, Outcome, SERIAL_HEADER, SnapshotStarted, Status, StoredSnapshot, Written,
};

/// The characters that are percent-encoded in a path. A dot is one of them, because `.` and `..`
/// are valid keys.
const ESCAPED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'_').remove(b'~');

/// Returns the path of a key.
pub fn key_path(key: &[u8]) -> String {
    format!("/v1/kv/{}", percent_encode(key, ESCAPED))
}

impl Client {
    /// Reads the value of a key, linearizably.
    ///
    /// # Errors
    ///
    /// No server answered in time, or a server refused the request.
    pub async fn get(&mut self, key: &[u8]) -> Result<Option<Found>, Error> {
        let answer = self.ask(&Call::read(Method::GET, path(key)?)).await?;
        match answer.reply.status {
            StatusCode::OK => {
                let version = answer.version()?.ok_or_else(|| answer.odd("missing ETag header"))?;
                Ok(Some(Found { value: answer.reply.body, version }))
            }
            StatusCode::NOT_FOUND if answer.is_not_found() => Ok(None),
            _ => Err(answer.into_error()),
        }
    }

    /// Writes the value of a key.
    ///
    /// # Errors
    ///
    /// The write was not done, or its outcome is unknown: see [`Error::outcome`].
    pub async fn put(&mut self, key: &[u8], value: impl Into<Bytes>) -> Result<Written, Error> {
        let call = self.write(Method::PUT, path(key)?, value.into());
        self.ask(&call).await?.json(StatusCode::OK)
    }

    /// Appends to the value of a key. Creates the key if it does not exist.
    ///
    /// # Errors
    ///
    /// The write was not done, or its outcome is unknown: see [`Error::outcome`].
    pub async fn append(&mut self, key: &[u8], suffix: impl Into<Bytes>) -> Result<Written, Error> {
        let call = self.write(Method::POST, path(key)? + "/append", suffix.into());
        self.ask(&call).await?.json(StatusCode::OK)
    }

    /// Deletes a key.
    ///
    /// # Errors
    ///
    /// The write was not done, or its outcome is unknown: see [`Error::outcome`].
    pub async fn delete(&mut self, key: &[u8]) -> Result<Deleted, Error> {
        let call = self.write(Method::DELETE, path(key)?, Bytes::new());
        self.ask(&call).await?.json(StatusCode::OK)
    }

    /// Writes the value of a key if the key is as expected: absent, or with the expected version.
    ///
    /// # Errors
    ///
    /// The write was not done, or its outcome is unknown: see [`Error::outcome`].
    pub async fn compare_and_set(
        &mut self,
        key: &[u8],
        expected: Expected,
        value: impl Into<Bytes>,
    ) -> Result<Swapped, Error> {
        let mut call = self.write(Method::POST, path(key)? + "/cas", value.into());
        call.headers.push(match expected {
            Expected::Absent => (IF_NONE_MATCH, HeaderValue::from_static("*")),
            Expected::Version(version) => (IF_MATCH, etag(version)),
        });
        let answer = self.ask(&call).await?;
        if answer.reply.status == StatusCode::PRECONDITION_FAILED {
            return Ok(Swapped::Conflict { present: answer.version()? });
        }
        answer.json(StatusCode::OK).map(Swapped::Written)
    }

    /// Opens a session and returns its id. From then on, a write is done only once, even if it has
    /// to be sent several times.
    ///
    /// # Errors
    ///
    /// No server answered in time, or a server refused the request.
    pub async fn open_session(&mut self) -> Result<u64, Error> {
        // This request is repeated like a read, because an unused session does no harm.
        let call = Call::read(Method::POST, "/v1/sessions".to_owned());
        let session: api::Session = self.ask(&call).await?.json(StatusCode::CREATED)?;
        self.session = Some(Session { client: session.client, serial: 0 });
        Ok(session.client)
    }

    /// Returns a server's view of itself and of its cluster. Intended for a client that knows only
    /// one server.
    ///
    /// # Errors
    ///
    /// The server did not answer in time.
    pub async fn status(&mut self) -> Result<Status, Error> {
        let call = Call::read(Method::GET, "/v1/status".to_owned());
        self.ask(&call).await?.json(StatusCode::OK)
    }

    /// Makes the leader begin to compare the states of all servers. It is the [target](Client::target) then, and its
    /// [status](Client::status) shows the result.
    ///
    /// # Errors
    ///
    /// No server answered in time, or the leader is of a release without consistency checks.
    pub async fn compare_states(&mut self) -> Result<ComparisonStarted, Error> {
        self.ask(&Call::read(Method::POST, "/v1/verify".to_owned()))
            .await?
            .json(StatusCode::ACCEPTED)
    }

    /// Makes a server take a snapshot. Intended for a client that knows only one server.
    ///
    /// # Errors
    ///
    /// The server did not answer in time, or refused the request. See [`Error::outcome`].
    pub async fn snapshot(&mut self) -> Result<SnapshotStarted, Error> {
        let call = Call { writes: true, ..Call::read(Method::POST, "/v1/snapshot".to_owned()) };
        self.ask(&call).await?.json(StatusCode::ACCEPTED)
    }

    /// Returns the latest snapshot on the disk of a server. Intended for a client that knows only one server.
    ///
    /// # Errors
    ///
    /// The server did not answer in time, or has no snapshot.
    pub async fn latest_snapshot(&mut self) -> Result<StoredSnapshot, Error> {
        self.ask(&Call::read(Method::GET, "/v1/snapshot".to_owned())).await?.json(StatusCode::OK)
    }

    /// Returns a part of a snapshot's file, from an offset on; an empty one at the end of the file. Intended
    /// for a client that knows only one server.
    ///
    /// # Errors
    ///
    /// The server did not answer in time, or has replaced the snapshot by a later one.
    pub async fn part_of_snapshot(&mut self, name: &str, offset: u64) -> Result<Bytes, Error> {
        let call = Call::read(Method::GET, format!("/v1/snapshot/{name}/{offset}"));
        let answer = self.ask(&call).await?;
        match answer.reply.status {
            StatusCode::OK => Ok(answer.reply.body),
            _ => Err(answer.into_error()),
        }
    }

    /// Transfers leadership to server `to`, or to the server that can take over soonest. Returns
    /// the server that leads then.
    ///
    /// # Errors
    ///
    /// No server answered in time, or leadership was not transferred. It may still be: see
    /// [`Error::outcome`].
    pub async fn transfer(&mut self, to: Option<u64>) -> Result<LeadershipTransferred, Error> {
        let path = to.map_or_else(|| "/v1/transfer".to_owned(), |to| format!("/v1/transfer/{to}"));
        self.operate(Method::POST, path, Bytes::new()).await
    }

    /// Makes a server receive the log, without a vote. If it is a member already, its addresses change.
    ///
    /// # Errors
    ///
    /// No server answered in time, or the server cannot join. See [`Error::outcome`].
    pub async fn add_member(&mut self, server: u64, new: &NewMember) -> Result<Members, Error> {
        let body = serde_json::to_vec(new).unwrap_or_default().into();
        self.operate(Method::POST, self.member_path(&server.to_string()), body).await
    }

    /// Makes a member vote, in the place of server `replaces` if one is named.
    ///
    /// # Errors
    ///
    /// No server answered in time, or the server is not a member, or has not caught up yet. See
    /// [`Error::outcome`].
    pub async fn promote_member(
        &mut self,
        server: u64,
        replaces: Option<u64>,
    ) -> Result<Members, Error> {
        let path = match replaces {
            Some(old) => self.member_path(&format!("{server}/replace/{old}")),
            None => self.member_path(&format!("{server}/promote")),
        };
        self.operate(Method::POST, path, Bytes::new()).await
    }

    /// Removes a member.
    ///
    /// # Errors
    ///
    /// No server answered in time, or the server cannot be removed. See [`Error::outcome`].
    pub async fn remove_member(&mut self, server: u64) -> Result<Members, Error> {
        self.operate(Method::DELETE, self.member_path(&server.to_string()), Bytes::new()).await
    }

    fn member_path(&self, change: &str) -> String {
        format!("/v1/members/{change}{}", if self.force { "?force=true" } else { "" })
    }

    /// Makes a server leave the leadership to others until it is restarted, or ends that. Intended for
    /// a client that knows only one server.
    ///
    /// # Errors
    ///
    /// The server did not answer in time, or could not transfer its leadership. See [`Error::outcome`].
    pub async fn drain(&mut self, draining: bool) -> Result<Drained, Error> {
        let method = if draining { Method::POST } else { Method::DELETE };
        self.operate(method, "/v1/drain".to_owned(), Bytes::new()).await
    }

    /// Sends a request of an operator. It names the state that it wants, so it is repeated like a read. A
    /// refusal keeps its reason also if an earlier attempt may have been done: some reasons pass.
    async fn operate<T: DeserializeOwned>(
        &mut self,
        method: Method,
        path: String,
        body: Bytes,
    ) -> Result<T, Error> {
        let call = Call { body, writes: true, ..Call::read(method, path) };
        let answer = self.ask(&call).await?;
        let Some(failure) = answer.failure() else { return answer.json(StatusCode::OK) };
        let status = answer.reply.status.as_u16();
        let refused = Error::Refused { server: answer.server, status, failure };
        Err(if answer.doubt { refused.in_doubt() } else { refused })
    }

    /// Creates a write request. It gets its serial number here, and no other write gets the same
    /// number, even if this one fails.
    fn write(&mut self, method: Method, path: String, body: Bytes) -> Call {
        let repeatable = self.session.is_some();
        let mut call = Call { method, path, headers: Vec::new(), body, writes: true, repeatable };
        if let Some(session) = &mut self.session {
            session.serial += 1;
            let header = |name, value: u64| (HeaderName::from_static(name), value.into());
            call.headers.push(header(CLIENT_HEADER, session.client));
            call.headers.push(header(SERIAL_HEADER, session.serial));
        }
        call
    }
}

impl Answer {
    /// Parses the body of an answer that should have this status.
    fn json<T: DeserializeOwned>(self, status: StatusCode) -> Result<T, Error> {
        if self.reply.status != status {
            return Err(self.into_error());
        }
        serde_json::from_slice(&self.reply.body).map_err(|error| self.odd(&error.to_string()))
    }

    /// Returns the version in the `ETag` header, if there is one.
    fn version(&self) -> Result<Option<u64>, Error> {
        let Some(value) = self.reply.headers.get(ETAG) else { return Ok(None) };
        let text = value.to_str().unwrap_or_default();
        let digits = text.strip_circumfix('"', '"');
        let version = digits.and_then(|digits| digits.parse().ok());
        version.map(Some).ok_or_else(|| self.odd(&format!("invalid ETag {value:?}")))
    }

    fn is_not_found(&self) -> bool {
        self.failure().is_some_and(|failure| failure.error == "not_found")
    }

    /// Converts the answer to an error.
    fn into_error(self) -> Error {
        let status = self.reply.status;
        let Some(failure) = self.failure() else {
            return self.odd(&format!("HTTP status {status}"));
        };
        if self.doubt || failure.outcome == Outcome::Unknown && self.writes {
            return Error::Unknown { reason: format!("{}: {}", self.server, failure.message) };
        }
        Error::Refused { server: self.server, status: status.as_u16(), failure }
    }

    fn odd(&self, reason: &str) -> Error {
        Error::Protocol { server: self.server.clone(), reason: reason.to_owned() }
    }
}

fn path(key: &[u8]) -> Result<String, Error> {
    if key.is_empty() { Err(Error::EmptyKey) } else { Ok(key_path(key)) }
}

fn etag(version: u64) -> HeaderValue {
    // Digits in quotes are always a valid value of a header.
    HeaderValue::try_from(format!("\"{version}\"")).unwrap_or_else(|_| HeaderValue::from(version))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn paths_are_unambiguous() {
        assert_eq!(key_path(b"a-b_c~1"), "/v1/kv/a-b_c~1");
        assert_eq!(key_path(b"a/b c"), "/v1/kv/a%2Fb%20c");
        assert_eq!(key_path(b".."), "/v1/kv/%2E%2E");
        assert_eq!(key_path(&[0, 255, b'%']), "/v1/kv/%00%FF%25");
    }
}
