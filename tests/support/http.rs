//! Minimal HTTP/1.1 for the test servers. Bodies are read according to their framing, so
//! connections can be reused.

use std::fmt::{self, Write as _};
use std::io::{self, BufRead, BufReader, Read, Write};
use std::net::TcpStream;

/// Maximum length of a header line, in bytes.
const MAX_LINE: u64 = 64 << 10;

/// The start line and headers of a message.
#[derive(Clone, Debug)]
pub(crate) struct Head {
    first: String,
    fields: Vec<(String, String)>,
}

impl Head {
    fn read(from: &mut impl BufRead) -> io::Result<Option<Self>> {
        let Some(first) = line(from)? else {
            return Ok(None);
        };
        let mut fields = Vec::new();
        loop {
            let field = line(from)?.ok_or(io::ErrorKind::UnexpectedEof)?;
            if field.is_empty() {
                return Ok(Some(Self { first, fields }));
            }
            let (name, value) = field.split_once(':').ok_or(io::ErrorKind::InvalidData)?;
            fields.push((name.to_owned(), value.trim().to_owned()));
        }
    }

    /// Looks up a header, ignoring case.
    pub(crate) fn field(&self, name: &str) -> Option<&str> {
        let same = |(found, _): &&(String, String)| found.eq_ignore_ascii_case(name);
        self.fields.iter().find(same).map(|(_, value)| value.as_str())
    }

    /// Word number `at` of the first line, from 0.
    fn word(&self, at: usize) -> &str {
        self.first.split(' ').nth(at).unwrap_or_default()
    }

    /// The bytes to forward, without the headers handled here.
    fn bytes(&self) -> Vec<u8> {
        let mut text = format!("{}\r\n", self.first);
        for (name, value) in &self.fields {
            if !name.eq_ignore_ascii_case("expect") {
                write!(text, "{name}: {value}\r\n").unwrap();
            }
        }
        text.push_str("\r\n");
        text.into_bytes()
    }

    fn framing(&self, otherwise: Framing) -> io::Result<Framing> {
        let chunked = self.field("transfer-encoding").is_some_and(|coding| coding != "identity");
        match self.field("content-length") {
            _ if chunked => Ok(Framing::Chunks),
            Some(length) => {
                length.parse().map(Framing::Length).map_err(|_| io::ErrorKind::InvalidData.into())
            }
            None => Ok(otherwise),
        }
    }
}

/// Where a body ends.
#[derive(Clone, Copy, Debug)]
enum Framing {
    Length(u64),
    Chunks,
    Close,
}

/// A whole request.
#[derive(Clone, Debug)]
pub(crate) struct Request {
    /// The request line and headers.
    pub(crate) head: Head,
    /// The body, with chunked encoding removed.
    pub(crate) body: Vec<u8>,
    /// The body as received.
    framed: Vec<u8>,
}

impl Request {
    /// `GET`, `POST`, ...
    pub(crate) fn method(&self) -> &str {
        self.head.word(0)
    }

    /// Path and query.
    pub(crate) fn target(&self) -> &str {
        self.head.word(1)
    }

    /// The bytes to forward.
    pub(crate) fn bytes(&self) -> Vec<u8> {
        [self.head.bytes(), self.framed.clone()].concat()
    }
}

/// A complete response.
#[derive(Clone, Debug)]
pub(crate) struct HttpResponse {
    /// Such as 200.
    pub(crate) status: u16,
    /// The status line and headers.
    pub(crate) head: Head,
    /// The decoded body.
    pub(crate) body: Vec<u8>,
    /// The whole response as received.
    pub(crate) bytes: Vec<u8>,
    /// Whether closing the connection ends the body.
    pub(crate) last: bool,
}

/// A socket, with or without TLS.
pub(crate) trait Stream: Read + Write + Send {}

impl<S: Read + Write + Send> Stream for S {}

/// One side of a connection.
pub(crate) struct Connection {
    from: BufReader<Box<dyn Stream>>,
}

impl fmt::Debug for Connection {
    fn fmt(&self, to: &mut fmt::Formatter<'_>) -> fmt::Result {
        to.debug_struct("Connection").finish_non_exhaustive()
    }
}

impl Connection {
    pub(crate) fn from_tcp(stream: &TcpStream) -> io::Result<Self> {
        Ok(Self::from_stream(stream.try_clone()?))
    }

    pub(crate) fn from_stream(stream: impl Stream + 'static) -> Self {
        Self { from: BufReader::new(Box::new(stream)) }
    }

    /// Sends bytes as they are.
    pub(crate) fn send(&mut self, bytes: &[u8]) -> io::Result<()> {
        self.from.get_mut().write_all(bytes)?;
        self.from.get_mut().flush()
    }

    /// The next request; a client that waits for `100 Continue` gets it. `None` after the last one.
    pub(crate) fn request(&mut self) -> io::Result<Option<Request>> {
        let Some(head) = Head::read(&mut self.from)? else {
            return Ok(None);
        };
        if head.field("expect").is_some() {
            self.send(b"HTTP/1.1 100 Continue\r\n\r\n")?;
        }
        let framing = head.framing(Framing::Length(0))?;
        let (body, framed) = self.read_body(framing, &mut |_| Ok(()))?;
        Ok(Some(Request { head, body, framed }))
    }

    /// Reads a response, passing its bytes to the callback as they arrive.
    pub(crate) fn read_response(
        &mut self,
        method: &str,
        on: &mut dyn FnMut(&[u8]) -> io::Result<()>,
    ) -> io::Result<HttpResponse> {
        let mut bytes = Vec::new();
        loop {
            let head = Head::read(&mut self.from)?.ok_or(io::ErrorKind::UnexpectedEof)?;
            on(&head.bytes())?;
            bytes.extend(head.bytes());
            let status = head.word(1).parse().map_err(|_| io::ErrorKind::InvalidData)?;
            if status < 200 {
                continue;
            }
            let empty = method == "HEAD" || status == 204 || status == 304;
            let framing = if empty { Framing::Length(0) } else { head.framing(Framing::Close)? };
            let (body, framed) = self.read_body(framing, on)?;
            bytes.extend(framed);
            let closes = head.field("connection").is_some_and(|value| value == "close");
            let last = closes || matches!(framing, Framing::Close);
            return Ok(HttpResponse { status, head, body, bytes, last });
        }
    }

    /// Waits until the peer closes the connection.
    pub(crate) fn wait_for_close(&mut self) {
        // An error also means that it is closed.
        drop(io::copy(&mut self.from, &mut io::sink()));
    }

    fn read_body(
        &mut self,
        framing: Framing,
        on: &mut dyn FnMut(&[u8]) -> io::Result<()>,
    ) -> io::Result<(Vec<u8>, Vec<u8>)> {
        let mut body = Vec::new();
        match framing {
            Framing::Length(length) => {
                self.copy_exact(length, &mut body, on)?;
                Ok((body.clone(), body))
            }
            Framing::Close => {
                while self.copy_available(u64::MAX, &mut body, on)? > 0 {}
                Ok((body.clone(), body))
            }
            Framing::Chunks => {
                let mut framed = Vec::new();
                loop {
                    let start = line(&mut self.from)?.ok_or(io::ErrorKind::UnexpectedEof)?;
                    let digits = start.split(';').next().unwrap_or_default().trim();
                    let length = u64::from_str_radix(digits, 16)
                        .map_err(|_| io::Error::from(io::ErrorKind::InvalidData))?;
                    let size = format!("{start}\r\n");
                    on(size.as_bytes())?;
                    framed.extend(size.as_bytes());
                    let before = body.len();
                    self.copy_exact(length, &mut body, on)?;
                    framed.extend(&body[before..]);
                    // The line break after a chunk; trailers may follow the last chunk.
                    loop {
                        let after = line(&mut self.from)?.ok_or(io::ErrorKind::UnexpectedEof)?;
                        let after = format!("{after}\r\n");
                        on(after.as_bytes())?;
                        framed.extend(after.as_bytes());
                        if after == "\r\n" {
                            break;
                        }
                    }
                    if length == 0 {
                        return Ok((body, framed));
                    }
                }
            }
        }
    }

    fn copy_exact(
        &mut self,
        length: u64,
        to: &mut Vec<u8>,
        on: &mut dyn FnMut(&[u8]) -> io::Result<()>,
    ) -> io::Result<()> {
        let mut left = length;
        while left > 0 {
            match self.copy_available(left, to, on)? {
                0 => return Err(io::ErrorKind::UnexpectedEof.into()),
                read => left -= read,
            }
        }
        Ok(())
    }

    fn copy_available(
        &mut self,
        most: u64,
        to: &mut Vec<u8>,
        on: &mut dyn FnMut(&[u8]) -> io::Result<()>,
    ) -> io::Result<u64> {
        let here = self.from.fill_buf()?;
        let here = &here[..here.len().min(usize::try_from(most).unwrap_or(usize::MAX))];
        on(here)?;
        to.extend(here);
        let read = here.len();
        self.from.consume(read);
        Ok(read as u64)
    }
}

/// Reads a line without its terminator; `None` at the end of the stream.
fn line(from: &mut impl BufRead) -> io::Result<Option<String>> {
    let mut bytes = Vec::new();
    from.take(MAX_LINE).read_until(b'\n', &mut bytes)?;
    if bytes.is_empty() {
        return Ok(None);
    }
    if bytes.pop() != Some(b'\n') {
        return Err(io::ErrorKind::UnexpectedEof.into());
    }
    if bytes.last() == Some(&b'\r') {
        bytes.pop();
    }
    String::from_utf8(bytes).map(Some).map_err(|_| io::ErrorKind::InvalidData.into())
}

/// Builds a response with a `Content-Length`. `fields` are complete header lines.
pub(crate) fn build_response(status: &str, fields: &str, body: &[u8]) -> Vec<u8> {
    let head = format!("HTTP/1.1 {status}\r\n{fields}Content-Length: {}\r\n\r\n", body.len());
    [head.as_bytes(), body].concat()
}
