//! Injects network faults: a proxy for any HTTP/1.1 server that forwards each request over a new
//! connection and records it. For a server with TLS it terminates TLS and opens it again. Stops when
//! dropped.

use std::io;
use std::net::SocketAddr;
use std::sync::{Arc, Condvar, Mutex};
use std::time::Duration;

use super::http::{Connection, Request};
use super::tcp_server::{Listener, Peer, Port};
use super::tls::TlsProxy;

mod rule;

pub(crate) use rule::{Fault, RequestPattern, Rule, is_dry_run, writes};

/// A request that was received.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct RecordedRequest {
    /// `GET`, `POST`, ...
    pub(crate) method: String,
    /// Path and query.
    pub(crate) target: String,
    /// Whether it may have changed something in a cluster; see [`writes`].
    pub(crate) writes: bool,
    /// What was sent.
    pub(crate) body: Vec<u8>,
    /// The fault that was injected, if any.
    pub(crate) fault: Option<Fault>,
}

/// The proxy.
#[derive(Debug)]
pub(crate) struct Proxy {
    address: SocketAddr,
    upstream: Upstream,
    state: Arc<Mutex<State>>,
    gate: Arc<Gate>,
    endpoint: Mutex<Endpoint>,
}

/// Where requests are held.
#[derive(Debug, Default)]
struct Gate {
    state: Mutex<GateState>,
    changed: Condvar,
}

#[derive(Debug, Default)]
struct GateState {
    /// Requests that wait.
    waiting: usize,
    /// How often the gate was opened.
    opened: usize,
    /// Whether the last opening forwarded the waiting requests.
    forwards: bool,
    /// Whether requests are no longer held.
    closed: bool,
}

/// How long to wait for a request to arrive.
const TIMEOUT: Duration = Duration::from_secs(60);

impl Gate {
    /// Blocks until released, and returns whether to forward the request.
    fn wait(&self) -> bool {
        let mut state = self.state.lock().unwrap();
        state.waiting += 1;
        self.changed.notify_all();
        let opened = state.opened;
        let waits = |now: &mut GateState| now.opened == opened && !now.closed;
        let mut state = self.changed.wait_while(state, waits).unwrap();
        state.waiting -= 1;
        state.forwards && !state.closed
    }

    /// Disables or re-enables holding. Requests already held are disconnected.
    fn close(&self, closed: bool) {
        // Tolerate a poisoned lock: a second panic would hide the first.
        let mut state = self.state.lock().unwrap_or_else(std::sync::PoisonError::into_inner);
        state.closed = closed;
        drop(state);
        self.changed.notify_all();
    }

    fn open(&self, forwards: bool) {
        let mut state = self.state.lock().unwrap();
        state.opened += 1;
        state.forwards = forwards;
        self.changed.notify_all();
    }
}

/// The server that requests are forwarded to.
#[derive(Clone, Debug)]
struct Upstream {
    address: SocketAddr,
    tls: Option<TlsProxy>,
}

impl Upstream {
    fn client(&self, peer: &Peer) -> io::Result<Connection> {
        match &self.tls {
            Some(tls) => Ok(Connection::from_stream(tls.to_client(peer.stream.try_clone()?)?)),
            None => Connection::from_tcp(&peer.stream),
        }
    }

    fn server(&self, server: &Peer) -> io::Result<Connection> {
        match &self.tls {
            Some(tls) => Ok(Connection::from_stream(
                tls.to_server(self.address, server.stream.try_clone()?)?,
            )),
            None => Connection::from_tcp(&server.stream),
        }
    }
}

#[derive(Debug)]
enum Endpoint {
    Open(Listener),
    Closed(Port),
    /// Between the other two states; persists only after a panic.
    Moving,
}

#[derive(Debug, Default)]
struct State {
    rules: Vec<Rule>,
    seen: Vec<RecordedRequest>,
}

impl Proxy {
    /// Starts a proxy in front of `upstream`.
    pub(crate) fn new(upstream: SocketAddr) -> Self {
        Self::start(Upstream { address: upstream, tls: None })
    }

    /// Starts a proxy in front of a TLS server.
    pub(crate) fn with_tls(upstream: SocketAddr, tls: TlsProxy) -> Self {
        Self::start(Upstream { address: upstream, tls: Some(tls) })
    }

    fn start(upstream: Upstream) -> Self {
        let (state, gate) = (Arc::default(), Arc::default());
        let shared = (Arc::clone(&state), Arc::clone(&gate));
        let listening = start_forwarding(Port::free(), upstream.clone(), shared);
        let address = listening.address();
        Self { address, upstream, state, gate, endpoint: Mutex::new(Endpoint::Open(listening)) }
    }

    /// Where it listens.
    pub(crate) fn address(&self) -> SocketAddr {
        self.address
    }

    /// Adds a rule. The first matching rule wins.
    pub(crate) fn add(&self, rule: Rule) {
        self.state.lock().unwrap().rules.push(rule);
    }

    /// Waits until [`Fault::Gate`] holds `count` requests.
    pub(crate) fn wait_until_held(&self, count: usize) {
        let state = self.gate.state.lock().unwrap();
        let enough = |state: &mut GateState| state.waiting < count;
        let (state, time) = self.gate.changed.wait_timeout_while(state, TIMEOUT, enough).unwrap();
        assert!(!time.timed_out(), "{} requests are held, not {count}", state.waiting);
    }

    /// Whether a request is held.
    pub(crate) fn is_holding(&self) -> bool {
        self.gate.state.lock().unwrap().waiting > 0
    }

    /// Forwards the held requests.
    pub(crate) fn forward_held(&self) {
        self.gate.open(true);
    }

    /// Disconnects the held requests without forwarding them.
    pub(crate) fn cut_held(&self) {
        self.gate.open(false);
    }

    /// Refuses new connections and closes the open ones.
    pub(crate) fn refuse(&self) {
        self.gate.close(true);
        let mut endpoint = self.endpoint.lock().unwrap();
        *endpoint = match std::mem::replace(&mut *endpoint, Endpoint::Moving) {
            Endpoint::Open(listening) => Endpoint::Closed(listening.close()),
            closed @ (Endpoint::Closed(_) | Endpoint::Moving) => closed,
        };
    }

    /// Forwards everything again.
    pub(crate) fn heal(&self) {
        self.state.lock().unwrap().rules.clear();
        self.gate.close(false);
        let mut endpoint = self.endpoint.lock().unwrap();
        *endpoint = match std::mem::replace(&mut *endpoint, Endpoint::Moving) {
            Endpoint::Closed(port) => {
                let shared = (Arc::clone(&self.state), Arc::clone(&self.gate));
                Endpoint::Open(start_forwarding(port, self.upstream.clone(), shared))
            }
            open @ (Endpoint::Open(_) | Endpoint::Moving) => open,
        };
    }

    /// The requests since the last call, in the order they were fully received.
    pub(crate) fn take_requests(&self) -> Vec<RecordedRequest> {
        std::mem::take(&mut self.state.lock().unwrap().seen)
    }
}

impl Drop for Proxy {
    fn drop(&mut self) {
        self.gate.close(true);
    }
}

fn start_forwarding(
    port: Port,
    upstream: Upstream,
    (state, gate): (Arc<Mutex<State>>, Arc<Gate>),
) -> Listener {
    port.open(move |peer| {
        // Connections that end early are the purpose of this proxy.
        drop(forward(&peer, &upstream, &state, &gate));
    })
}

fn forward(peer: &Peer, upstream: &Upstream, state: &Mutex<State>, gate: &Gate) -> io::Result<()> {
    let mut client = upstream.client(peer)?;
    while let Some(request) = client.request()? {
        let fault = state.lock().unwrap().on_request(&request);
        let bytes = request.bytes();
        if let Some(answered) = fault.and_then(Fault::canned_response) {
            client.send(&answered)?;
            continue;
        }
        if fault == Some(Fault::Stall) {
            client.wait_for_close();
            return Ok(());
        }
        if let Some(Fault::Hold(time)) = fault {
            std::thread::sleep(time);
        }
        if fault == Some(Fault::Gate) && !gate.wait() {
            return Ok(());
        }
        // Kept until the answer is complete: dropping it closes the connection.
        let server = peer.connect(upstream.address)?;
        let mut server_side = upstream.server(&server)?;
        match fault {
            Some(Fault::CutHead) => return server_side.send(&bytes[..request.method().len() + 2]),
            Some(Fault::CutBody) => {
                return server_side.send(&bytes[..bytes.len() - 1 - request.body.len() / 2]);
            }
            _ => {}
        }
        server_side.send(&bytes)?;
        let as_it_comes = matches!(fault, None | Some(Fault::Hold(_) | Fault::Gate));
        let mut at_once = |bytes: &[u8]| if as_it_comes { client.send(bytes) } else { Ok(()) };
        let answer = server_side.read_response(request.method(), &mut at_once)?;
        match fault {
            Some(Fault::Delay(time)) => {
                std::thread::sleep(time);
                client.send(&answer.bytes)?;
            }
            Some(Fault::CutWithin) => {
                return client.send(&answer.bytes[..answer.bytes.len() / 2]);
            }
            Some(Fault::CutAfter) => return Ok(()),
            Some(Fault::StallAfter) => client.wait_for_close(),
            _ => {}
        }
        if answer.last {
            return Ok(());
        }
    }
    Ok(())
}

impl State {
    fn on_request(&mut self, request: &Request) -> Option<Fault> {
        // Every rule counts the request, also when an earlier one decides.
        let meet: Vec<_> = self.rules.iter_mut().map(|rule| rule.fault_for(request)).collect();
        let fault = meet.into_iter().flatten().next();
        self.seen.push(RecordedRequest {
            method: request.method().to_owned(),
            target: request.target().to_owned(),
            writes: writes(request),
            body: request.body.clone(),
            fault,
        });
        fault
    }
}
