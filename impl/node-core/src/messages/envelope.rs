//! The bytes around a command in the log, and around its answer.
//!
//! An entry is a byte for its format, an [`Envelope`] in postcard's encoding, in format 2 a `Retention`, and the command.
//! Logs outlive the program that wrote them, so fields and variants keep their order.
//!
//! A command with an idempotency key has format 2, unless an earlier release has written it.

use raft_core::{Bytes, Entry, Index, Payload};
use serde::{Deserialize, Serialize};

use crate::types::StateMachineError;
use crate::types::{CallError, MAX_CALL, Scratch};

const FORMAT: u8 = 1;
const FORMAT_WITH_RETENTION: u8 = 2;

/// Whose commands a session has.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum Client {
    /// The commands without an idempotency key at one server, from its start to its end. The number is random.
    Server(u64),
    /// Those of a client in a [`Name`](crate::Name).
    Named(String),
}

/// What tells a command from its repetitions.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Envelope {
    /// The client that has sent the command.
    pub client: Client,
    /// The number of the command in that client's session.
    pub serial: u64,
    /// The lowest live sequence number: the client waits for no command with a lower one.
    pub(crate) floor: u64,
    /// An index that was committed before the command was first sent. So every copy has a later one.
    pub(crate) since: Index,
    /// Whether the command has to be read exactly as it is written. That is false in the logs of releases up to 0.6.0. The
    /// flag is a needless last byte of `since`.
    #[serde(skip)]
    pub(crate) is_strict: bool,
    #[serde(skip)]
    pub(crate) retention: Option<Retention>,
}

/// What the sender of a command with an idempotency key tells the [key table](crate::decisions::key_table).
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Retention {
    /// Whether the key is a `(client, sequence)` pair.
    pub(crate) is_pair: bool,
    /// An index that was committed at least a [lifetime](crate::Bounds::key_lifetime) ago.
    pub(crate) expired: Index,
    /// The sender's [`max_keys`](crate::Bounds::max_keys). It is in the log, so that all servers refuse the same commands.
    pub(crate) capacity: usize,
}

/// What the session table decides about a command.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Verdict {
    /// It has to be applied.
    New,
    /// A command with its key was applied at this index.
    Repeated(Index),
    /// Its client no longer waits for it.
    Overtaken,
    /// It may have been applied, and has left the table.
    Forgotten,
    /// There is no capacity for its key. No copy of it was applied, or will be.
    Full,
    /// It would fit, but it may be a copy of the command that was refused at this index. No copy of it was applied, or
    /// will be, so its sender may put it into a new envelope.
    Late(Index),
}

impl Envelope {
    pub(crate) fn new(client: Client, serial: u64, floor: u64, since: Index) -> Envelope {
        Envelope { client, serial, floor, since, is_strict: true, retention: None }
    }

    pub(crate) fn around(&self, command: &[u8]) -> Bytes {
        const FITS: &str = "memory takes numbers and text";
        let mut bytes = Scratch::default();
        bytes.push(if self.retention.is_some() { FORMAT_WITH_RETENTION } else { FORMAT });
        postcard::to_extend(self, &mut *bytes).expect(FITS);
        if let (true, Some(last)) = (self.is_strict, bytes.last_mut()) {
            *last |= CONTINUED;
            bytes.push(0);
        }
        if let Some(retention) = &self.retention {
            postcard::to_extend(retention, &mut *bytes).expect(FITS);
        }
        bytes.extend_from_slice(command);
        bytes[..].into()
    }

    /// Returns the envelope and the command of an entry.
    pub fn open(entry: &[u8]) -> Option<(Envelope, &[u8])> {
        let (format, body) = entry.split_first()?;
        let (envelope, rest): (Envelope, _) = postcard::take_from_bytes(body).ok()?;
        let is_strict = matches!(body[..body.len() - rest.len()], [.., CONTINUED..=u8::MAX, 0]);
        let (retention, command) = match *format {
            FORMAT => (None, rest),
            FORMAT_WITH_RETENTION => {
                postcard::take_from_bytes(rest).map(|(it, rest)| (Some(it), rest)).ok()?
            }
            _ => return None,
        };
        Some((Envelope { is_strict, retention, ..envelope }, command))
    }
}

/// The bit that continues a number in postcard's encoding.
const CONTINUED: u8 = 0x80;

/// Returns the same entry, for a caller that also wants the index of its command.
///
/// The flag is that the variant of the [`Client`] takes two bytes for one. Postcard reads both forms alike, so a release
/// that does not know the flag still applies the entry.
pub(crate) fn asking_for_index(entry: &[u8]) -> Bytes {
    [&[entry[0], entry[1] | CONTINUED, 0], &entry[2..]].concat().into()
}

pub(crate) fn asks_for_index(entry: &[u8]) -> bool {
    entry.get(1).is_some_and(|variant| variant & CONTINUED != 0)
}

/// An answer travels as it is, unless it begins with this byte, which no value in MessagePack does. Then a tag follows.
const ESCAPE: u8 = 0xc1;

pub(crate) mod tag {
    pub(crate) const ANSWER: u8 = 0;
    pub(crate) const LOST: u8 = 1;
    pub(crate) const OVERTAKEN: u8 = 2;
    pub(crate) const FORGOTTEN: u8 = 3;
    /// An index in 8 bytes follows, and then the answer as it would travel alone.
    pub(crate) const INDEXED: u8 = 4;
    pub(crate) const FULL: u8 = 5;
    /// The index and the answer of the earlier command follow, as they travel.
    pub(crate) const REUSED: u8 = 6;
}

/// Returns the answer of the state machine as it travels.
pub(crate) fn wrap_answer(answer: Bytes) -> Bytes {
    match answer.as_slice() {
        bytes if bytes.len() > MAX_CALL => without_answer(tag::LOST),
        bytes @ [ESCAPE, ..] => [&[ESCAPE, tag::ANSWER], bytes].concat().into(),
        _ => answer,
    }
}

pub(crate) fn with_index(index: Index, wrapped: &Bytes) -> Bytes {
    [&[ESCAPE, tag::INDEXED][..], &index.0.to_le_bytes(), wrapped.as_slice()].concat().into()
}

pub(crate) fn split_index(wrapped: &Bytes) -> Option<(Index, Bytes)> {
    let (index, rest) =
        wrapped.as_slice().strip_prefix(&[ESCAPE, tag::INDEXED])?.split_first_chunk()?;
    Some((Index(u64::from_le_bytes(*index)), rest.into()))
}

/// Returns the answer to a command whose key another command has used, at this index and with this answer.
pub(crate) fn reused(first: Index, wrapped: &Bytes) -> Bytes {
    [&[ESCAPE, tag::REUSED], with_index(first, wrapped).as_slice()].concat().into()
}

/// Returns the answer to a command that is [late](Verdict::Late) for an index, or else was refused for lack of capacity.
/// Release 0.7.0 takes both for a refusal, and sends the tag alone.
pub(crate) fn not_admitted(late_for: Option<Index>) -> Bytes {
    with_index(late_for.unwrap_or(Index::ZERO), &without_answer(tag::FULL))
}

/// Returns the verdict in an answer of [`not_admitted`].
pub(crate) fn why_not_admitted(wrapped: &Bytes) -> Option<Verdict> {
    let (index, _) = split_index(wrapped).filter(|it| it.1.as_slice() == [ESCAPE, tag::FULL])?;
    Some(if index == Index::ZERO { Verdict::Full } else { Verdict::Late(index) })
}

pub(crate) fn without_answer(tag: u8) -> Bytes {
    Bytes::from([ESCAPE, tag].as_slice())
}

pub(crate) fn unwrap_answer(wrapped: Bytes) -> Result<Bytes, CallError> {
    match wrapped.as_slice() {
        [ESCAPE, tag::ANSWER, answer @ ..] => Ok(answer.into()),
        [ESCAPE, tag::LOST] => Err(CallError::AnswerLost),
        [ESCAPE, tag::OVERTAKEN] => Err(CallError::Overtaken),
        [ESCAPE, tag::FULL] => Err(CallError::Overloaded),
        [ESCAPE, tag::REUSED, first @ ..] if let Some((index, it)) = split_index(&first.into()) => {
            Err(CallError::KeyReused { index, answer: unwrap_answer(it).ok() })
        }
        [ESCAPE, ..] => Err(CallError::Unknown),
        _ => Ok(wrapped),
    }
}

/// Returns the envelope and the command of an entry, if it has a command.
pub fn open_entry(
    index: Index,
    entry: &Entry,
) -> Result<Option<(Envelope, &[u8])>, StateMachineError> {
    let Payload::Command(bytes) = &entry.payload else { return Ok(None) };
    let unknown = || {
        format!(
            "the entry at index {index} has no client session header that this release knows; upgrade it, or check that this \
             application wrote the log"
        )
    };
    Ok(Some(Envelope::open(bytes.as_slice()).ok_or_else(unknown)?))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_answer_comes_back_as_it_was_also_if_it_looks_like_a_tag() {
        for answer in
            [&[][..], &[tag::LOST], &[ESCAPE], &[ESCAPE, tag::LOST], &[ESCAPE, tag::ANSWER, 7]]
        {
            assert_eq!(unwrap_answer(wrap_answer(answer.into())), Ok(answer.into()));
        }
    }

    #[test]
    fn an_entry_that_asks_for_its_index_has_the_same_envelope_and_command() {
        for client in [Client::Server(u64::MAX), Client::Named("n".to_owned())] {
            let plain = Envelope::new(client, 1, 1, Index(3)).around(b"x");
            let asking = asking_for_index(plain.as_slice());
            assert_eq!([&plain, &asking].map(|it| asks_for_index(it.as_slice())), [false, true]);
            assert_eq!(Envelope::open(asking.as_slice()), Envelope::open(plain.as_slice()));
        }
    }

    /// Logs of this release have to be read by every later one.
    #[test]
    fn the_bytes_of_an_entry_never_change() {
        let strict = |client| Envelope::new(client, 300, 2, Index(3));
        let lenient = |client| Envelope { is_strict: false, ..strict(client) };
        let named = || Client::Named("n".to_owned());
        let retention = Some(Retention { is_pair: true, expired: Index(1), capacity: 7 });
        for (envelope, bytes) in [
            (lenient(Client::Server(9)), &[1, 0, 9, 172, 2, 2, 3][..]),
            (lenient(named()), &[1, 1, 1, b'n', 172, 2, 2, 3]),
            (Envelope { since: Index::ZERO, ..lenient(named()) }, &[1, 1, 1, b'n', 172, 2, 2, 0]),
            (strict(Client::Server(9)), &[1, 0, 9, 172, 2, 2, 131, 0]),
            (
                Envelope { retention, ..strict(named()) },
                &[2, 1, 1, b'n', 172, 2, 2, 131, 0, 1, 1, 7],
            ),
        ] {
            let entry = [bytes, b"x"].concat();
            assert_eq!(envelope.around(b"x").as_slice(), entry);
            assert_eq!(Envelope::open(&entry), Some((envelope, &b"x"[..])));
        }
    }
}
