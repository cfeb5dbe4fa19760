//! A state with values of many shapes, in memory and on a disk.
//!
//! The archives of the releases contain these types and values, so they must not change.

use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet, VecDeque};
use std::ffi::CString;
use std::io::{Read, Write};
use std::net::{IpAddr, Ipv6Addr, SocketAddr};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use checked_raft::disk::{
    Bytes, Directory, Entry, Index, Payload, SnapshotView, StateMachine, StateMachineError,
};
use checked_raft::{Replicated, State, decode, encode};
use serde::{Deserialize, Serialize};

#[derive(Clone, Debug, Serialize, Deserialize)]
#[expect(clippy::option_option, reason = "the encoding has to tell the levels apart")]
pub(crate) enum Shape {
    Unit,
    Newtype(String),
    Tuple(bool, char, ()),
    Struct {
        some: Option<u16>,
        none: Option<String>,
        twice: Option<Box<Option<u8>>>,
    },
    Integers(i8, i32, i64, u64, [i128; 2], [u128; 2]),
    Floats(Vec<f32>, Vec<f64>),
    Bytes(CString, Vec<u8>),
    Addresses(IpAddr, SocketAddr),
    Map(BTreeMap<(u8, String), Result<Duration, String>>),
    Collections(BTreeSet<i64>, VecDeque<u64>),
    Structs(Marker, Option<Marker>, Meters, Pair),
    Tagged(Vec<Tagged>),
    Nested(Vec<Option<Shape>>),
    /// `Some` of values that begin with nil, which need the extension of MessagePack that 0.2.0 introduced.
    Extended(Option<()>, Vec<Option<Option<Option<u8>>>>),
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Marker;

#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Meters(u64);

#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Pair(u8, i16);

#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(tag = "kind")]
pub(crate) enum Tagged {
    Empty,
    Flat {
        id: Option<u64>,
        #[serde(flatten)]
        rest: BTreeMap<String, Untagged>,
    },
}

#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(untagged)]
pub(crate) enum Untagged {
    Number(u64),
    Text(String),
}

const SHAPES: u64 = 13;

/// The archive of 0.1.3, which cannot store [`Shape::Extended`], has the numbers below this one.
const FIRST_EXTENDED: u64 = 156;

impl Shape {
    /// Returns the value that belongs to a number.
    pub(crate) fn of(number: u64) -> Shape {
        if number >= FIRST_EXTENDED && number.is_multiple_of(5) {
            let levels = vec![None, Some(None), Some(Some(None)), Some(Some(Some(0xc1)))];
            return Shape::Extended(Some(()), levels);
        }
        let text = format!("größe {number}");
        match number % SHAPES {
            0 => Shape::Unit,
            1 => Shape::Newtype(text),
            2 => Shape::Tuple(true, '√', ()),
            3 => Shape::Struct { some: Some(300), none: None, twice: Some(Box::new(Some(0))) },
            4 => Shape::Integers(-1, 7, i64::MIN, u64::MAX, [i128::MIN, -1], [u128::MAX, 1]),
            5 => Shape::Floats(vec![0.1, f32::INFINITY], vec![-0.0, 1.0, f64::NAN, -f64::NAN]),
            6 => Shape::Bytes(c"\xff\xc0".into(), vec![0, 0xc1, 0xff]),
            7 => Shape::Addresses([192, 0, 2, 1].into(), (Ipv6Addr::LOCALHOST, 80).into()),
            8 => Shape::Map(BTreeMap::from([
                ((1, text.clone()), Ok(Duration::from_millis(number))),
                ((2, String::new()), Err(text)),
            ])),
            9 => Shape::Collections([-5, 0, 5].into(), [number, 1, 2].into()),
            10 => Shape::Structs(Marker, None, Meters(number), Pair(1, -300)),
            11 => {
                let rest =
                    [("a".into(), Untagged::Number(number)), ("b".into(), Untagged::Text(text))];
                Shape::Tagged(vec![Tagged::Empty, Tagged::Flat { id: Some(1), rest: rest.into() }])
            }
            _ => Shape::Nested(vec![None, Some(Shape::Unit), Some(Shape::of(number - 1))]),
        }
    }
}

/// A command has a number and its value. Its answer has the position of the number, and the same value.
pub(crate) type Numbered = (u64, Shape);

/// The numbers of all commands in their order, and the latest values.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Ledger {
    pub(crate) numbers: Vec<u64>,
    latest: BTreeMap<u64, Shape>,
}

impl Ledger {
    pub(crate) fn record(&mut self, (number, shape): Numbered) -> Numbered {
        let position = self.numbers.len() as u64;
        self.numbers.push(number);
        self.latest.insert(number % 256, shape.clone());
        (position, shape)
    }
}

/// The ledger, beside collections whose order differs from server to server.
#[derive(Debug, Default, Serialize, Deserialize)]
pub(crate) struct InMemory {
    ledger: Ledger,
    by_shape: HashMap<u64, HashSet<u64>>,
}

impl State for InMemory {
    type Command = Numbered;
    type Answer = Numbered;
    type Query = ();
    type Reply = Ledger;

    fn apply(&mut self, command: Numbered) -> Numbered {
        self.by_shape.entry(command.0 % SHAPES).or_default().insert(command.0);
        self.ledger.record(command)
    }

    fn query(&self, (): ()) -> Ledger {
        let is_known = |number: &u64| self.by_shape[&(number % SHAPES)].contains(number);
        assert!(self.ledger.numbers.iter().all(is_known), "a set has lost a number");
        self.ledger.clone()
    }
}

/// The ledger in one file, which each sync replaces.
pub(crate) struct OnDisk {
    directory: Arc<dyn Directory>,
    ledger: Arc<Mutex<Ledger>>,
    applied: Index,
}

impl Replicated for OnDisk {
    type Command = Numbered;
    type Answer = Numbered;
    type Query = ();
    type Reply = Ledger;
    type Reader = Arc<Mutex<Ledger>>;

    fn open(
        directory: Arc<dyn Directory>,
    ) -> Result<(Box<dyn StateMachine>, Self::Reader), StateMachineError> {
        let file = directory.open_alone("ledger")?;
        let mut bytes = vec![0; file.len()?.try_into()?];
        file.read(0, &mut bytes)?;
        let (applied, ledger) =
            if bytes.is_empty() { (0, Ledger::default()) } else { decode(&bytes)? };
        let ledger = Arc::new(Mutex::new(ledger));
        let machine = OnDisk { directory, ledger: ledger.clone(), applied: Index(applied) };
        Ok((Box::new(machine), ledger))
    }

    fn read(ledger: &Self::Reader, (): ()) -> Result<Ledger, StateMachineError> {
        Ok(ledger.lock().unwrap().clone())
    }
}

impl StateMachine for OnDisk {
    fn applied(&self) -> Index {
        self.applied
    }

    fn apply(&mut self, first: Index, entries: &[Entry]) -> Result<Vec<Bytes>, StateMachineError> {
        self.applied = first.prev().plus(entries.len());
        let mut ledger = self.ledger.lock().unwrap();
        let answer = |entry: &Entry| match &entry.payload {
            Payload::Command(command) => Ok(encode(&ledger.record(decode(command.as_slice())?))?),
            _ => Ok(Bytes::empty()),
        };
        entries.iter().map(answer).collect()
    }

    fn snapshot(&self) -> Result<Box<dyn SnapshotView>, StateMachineError> {
        Ok(Box::new(View(self.applied, encode(&*self.ledger.lock().unwrap())?)))
    }

    fn restore(&mut self, index: Index, data: &mut dyn Read) -> Result<(), StateMachineError> {
        let mut bytes = Vec::new();
        data.read_to_end(&mut bytes)?;
        *self.ledger.lock().unwrap() = decode(&bytes)?;
        self.applied = index;
        Ok(())
    }

    fn sync(&mut self) -> Result<(), StateMachineError> {
        let bytes = encode(&(self.applied.0, &*self.ledger.lock().unwrap()))?;
        let file = self.directory.open_alone("ledger-new")?;
        file.set_len(0)?;
        file.write(0, bytes.as_slice())?;
        file.sync_data()?;
        self.directory.rename("ledger-new", "ledger")?;
        Ok(self.directory.sync()?)
    }
}

/// The consistency check compares these bytes, so it notices if two releases encode one value differently.
struct View(Index, Bytes);

impl SnapshotView for View {
    fn index(&self) -> Index {
        self.0
    }

    fn write_to(&self, out: &mut dyn Write) -> Result<(), StateMachineError> {
        Ok(out.write_all(self.1.as_slice())?)
    }
}
