//! What a server does at an input, as others see it.

use std::fmt;

use raft_support::printable::printable_line;
use raft_view::properties::Property;
use serde::{Deserialize, Serialize};

use crate::interface::view::is_default;

/// What a server does at one input: the messages that it sends, the writes that it makes, and the reads that it
/// answers.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Output {
    /// The messages, in order.
    pub sent: Vec<Sent>,
    /// The number of writes to stable storage; 0 if the driver does not count them. Then a crash is possible
    /// only between inputs.
    #[serde(skip_serializing_if = "is_default")]
    pub writes: u64,
    /// The reads that were answered.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub reads: Vec<ReadAnswer>,
    /// The reads that were refused.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub refused_reads: Vec<u64>,
    /// A violation that the driver has seen, and that no view shows.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub broken: Option<Broken>,
}

/// A violation that a driver reports itself.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(try_from = "WrittenBroken", into = "WrittenBroken")]
#[non_exhaustive]
pub struct Broken {
    /// The property.
    pub property: Property,
    /// The name of the driver's own check, if that has failed.
    pub check: Option<String>,
    /// What happened, for people.
    pub text: String,
}

impl Broken {
    /// Returns the violation of a built-in property.
    pub fn new(property: Property, text: impl Into<String>) -> Broken {
        Broken { property, check: None, text: text.into() }
    }

    /// Returns the failure of a check that the driver names itself. Like a failed assertion, it breaks
    /// [`Property::NobodyHalts`]. A hunt lists it under its own name.
    pub fn of_check(name: &str, text: &str) -> Broken {
        Broken { check: Some(name.to_owned()), ..Broken::new(Property::NobodyHalts, text) }
    }
}

impl fmt::Display for Broken {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.check {
            Some(name) => write!(out, "The driver's check `{name}` fails: {}", self.text),
            None => out.write_str(&self.text),
        }
    }
}

/// A [`Broken`] in protocol 1, which names either a property or a check.
#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields, expecting = "struct Broken")]
struct WrittenBroken {
    #[serde(skip_serializing_if = "Option::is_none")]
    property: Option<Property>,
    #[serde(skip_serializing_if = "Option::is_none")]
    check: Option<String>,
    text: String,
}

impl From<Broken> for WrittenBroken {
    fn from(Broken { property, check, text }: Broken) -> WrittenBroken {
        WrittenBroken { property: check.is_none().then_some(property), check, text }
    }
}

impl TryFrom<WrittenBroken> for Broken {
    type Error = &'static str;

    fn try_from(written: WrittenBroken) -> Result<Broken, Self::Error> {
        match (written.property, written.check) {
            (Some(property), None) => Ok(Broken::new(property, written.text)),
            (None, Some(name)) => Ok(Broken::of_check(&name, &written.text)),
            _ => Err("expected either `property` or `check`"),
        }
    }
}

/// A message that leaves a server.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Sent {
    /// The receiver.
    pub to: u64,
    /// The message as the receiver's driver will get it.
    pub message: String,
    /// The request that it answers, if the receiver waits for it in a [`Call`](crate::Call). It arrives only
    /// while that call is open.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub answers: Option<String>,
    /// The term of the sender that the message names. The search is faster if it knows the term.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub term: Option<u64>,
    /// The message for people, in the words of the paper.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub text: String,
    /// How many writes of this input were done before the message left.
    #[serde(default, skip_serializing_if = "is_default")]
    pub after_writes: u64,
}

/// The answer to a read.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ReadAnswer {
    /// The number of the read.
    pub id: u64,
    /// The read was answered from a state that reflects the log up to here.
    pub index: u64,
}

impl Output {
    /// Sends a message. Add its term and a text for people if you can:
    ///
    /// ```
    /// # let (mut out, json) = (raft_driver::Output::default(), "{}");
    /// out.send(2, json).term(1).text("vote? t1 log start");
    /// ```
    pub fn send(&mut self, to: u64, message: impl Into<String>) -> &mut Sent {
        let message = message.into();
        self.sent.push(Sent { to, message, after_writes: self.writes, ..Sent::default() });
        let last = self.sent.len() - 1;
        &mut self.sent[last]
    }

    /// Counts a write to stable storage. Then a crash may lose this write and keep the ones before it.
    pub fn write(&mut self) {
        self.writes += 1;
    }

    /// Answers a read from a state that reflects the log up to an index.
    pub fn answer_read(&mut self, id: u64, index: u64) {
        self.reads.push(ReadAnswer { id, index });
    }

    /// Refuses a read.
    pub fn refuse_read(&mut self, id: u64) {
        self.refused_reads.push(id);
    }
}

impl Sent {
    /// Returns the message for people: its text, or else its content.
    pub fn words(&self) -> &str {
        if self.text.is_empty() { &self.message } else { &self.text }
    }

    /// Returns its words in one line that can be printed.
    pub(crate) fn line(&self) -> String {
        printable_line(self.words())
    }

    /// Says that the message answers the call with this request.
    pub fn answers(&mut self, request: impl Into<String>) -> &mut Sent {
        self.answers = Some(request.into());
        self
    }

    /// Says which term the message names.
    pub fn term(&mut self, term: u64) -> &mut Sent {
        self.term = Some(term);
        self
    }

    /// Says what the message is, in the words of the paper.
    pub fn text(&mut self, text: impl Into<String>) -> &mut Sent {
        self.text = text.into();
        self
    }
}
