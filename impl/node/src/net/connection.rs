//! A stream that carries frames. Its two directions are separate, so that a blocked write does not keep it from reading.

use raft_node_core::Scratch;
use raft_node_core::messages::flow_control::Reassembly;
use raft_node_core::messages::wire::{self, Frame, HEADER, Header, WireError};
use tokio::io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader, ReadHalf, WriteHalf};

use super::stream::Stream;
use super::{LARGE, MAX_HANDSHAKE_FRAME, NetError};

/// A single byte from the server that has accepted a connection. No frame begins with one of these.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Signal {
    /// The answer to a [ping](Frame::Ping).
    Pong = 0,
    /// A [progress byte](super::progress).
    Progress = 0xff,
}

/// A connection that carries frames.
pub(crate) struct Connection {
    pub(super) reader: Reader,
    pub(super) writer: Writer,
}

pub(super) struct Reader {
    /// Header and body of a short frame are read with one system call.
    stream: BufReader<ReadHalf<Box<dyn Stream>>>,
    /// The body of the latest frame.
    pub(super) body: Vec<u8>,
}

pub(super) struct Writer {
    stream: WriteHalf<Box<dyn Stream>>,
    buffer: Vec<u8>,
}

impl Connection {
    pub(super) fn new(stream: Box<dyn Stream>) -> Connection {
        let (reading, writing) = tokio::io::split(stream);
        Connection {
            reader: Reader { stream: BufReader::new(reading), body: Vec::new() },
            writer: Writer { stream: writing, buffer: Vec::new() },
        }
    }

    pub(super) fn into_stream(self) -> Box<dyn Stream> {
        Box::new(tokio::io::join(self.reader.stream, self.writer.stream))
    }

    /// Sends one frame.
    pub(super) async fn send(&mut self, frame: &Frame) -> Result<(), NetError> {
        self.writer.send(frame).await
    }

    /// Receives one frame, whose body is at most `limit` bytes long.
    pub(super) async fn receive(&mut self, limit: usize) -> Result<Frame, NetError> {
        self.reader.receive(limit).await
    }

    /// Ends the sending direction, and waits until the other side closes the connection or has sent as
    /// much as a handshake takes. If this side closed it with bytes unread, the other side could lose the
    /// last frame.
    pub(super) async fn finish(&mut self) {
        // A connection that is broken already is finished as well.
        let _ = self.writer.stream.shutdown().await;
        let mut rest = (&mut self.reader.stream).take(MAX_HANDSHAKE_FRAME as u64);
        let _ = tokio::io::copy(&mut rest, &mut tokio::io::sink()).await;
    }
}

impl Writer {
    /// Sends one frame.
    pub(super) async fn send(&mut self, frame: &Frame) -> Result<(), NetError> {
        self.send_other(|out| wire::encode(frame, out)).await
    }

    pub(super) async fn send_signal(&mut self, signal: Signal) -> Result<(), NetError> {
        self.send_other(|out| out.push(signal as u8)).await
    }

    /// Sends the bytes that `encode` writes.
    pub(super) async fn send_other(
        &mut self,
        encode: impl FnOnce(&mut Vec<u8>),
    ) -> Result<(), NetError> {
        self.buffer.clear();
        encode(&mut self.buffer);
        self.stream.write_all(&self.buffer).await?;
        self.stream.flush().await?;
        // The memory for a large batch must not be kept forever.
        self.buffer.clear();
        self.buffer.shrink_to(2 * LARGE);
        Ok(())
    }
}

impl Reader {
    /// Waits for the next byte, and takes it if it is a signal. Cancelling this loses nothing.
    pub(super) async fn receive_signal(&mut self) -> Result<Option<Signal>, NetError> {
        let next = self.stream.fill_buf().await?.first().copied();
        let byte = next.ok_or(NetError::Io(std::io::ErrorKind::UnexpectedEof.into()))?;
        let signal = [Signal::Pong, Signal::Progress].into_iter().find(|it| *it as u8 == byte);
        self.stream.consume(usize::from(signal.is_some()));
        Ok(signal)
    }

    /// Receives one frame, whose body is at most `limit` bytes long.
    pub(super) async fn receive(&mut self, limit: usize) -> Result<Frame, NetError> {
        let mut header = [0; HEADER];
        self.stream.read_exact(&mut header).await?;
        let header = Header::decode(header)?;
        if header.length > limit {
            let announced = u32::try_from(header.length).unwrap_or(u32::MAX);
            return Err(WireError::TooLong(announced).into());
        }
        self.body.resize(header.length, 0);
        self.stream.read_exact(&mut self.body).await?;
        let frame = header.decode_body(&self.body)?;
        self.body.shrink_to(LARGE);
        if header.length >= LARGE {
            tokio::task::yield_now().await;
        }
        Ok(frame)
    }

    /// Receives one frame, whole or in fragments. A body that is no [`Frame`] is left in [`body`](Self::body).
    pub(super) async fn receive_whole(
        &mut self,
        fragments: &mut Reassembly,
    ) -> Result<Option<Frame>, NetError> {
        loop {
            let mut received = self.receive(wire::MAX_BODY).await;
            if matches!(received, Err(NetError::Wire(WireError::Body)))
                && Reassembly::is_fragment(&self.body)
            {
                let Some((header, frame)) = fragments.add(&self.body)? else { continue };
                let frame = Scratch::from(frame);
                received = header.decode_body(&frame[HEADER..]).map_err(NetError::Wire);
                if received.is_err() {
                    frame[HEADER..].clone_into(&mut self.body);
                }
                tokio::task::yield_now().await;
            }
            return match received {
                Err(NetError::Wire(WireError::Body)) => Ok(None),
                received => received.map(Some),
            };
        }
    }
}
