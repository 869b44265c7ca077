//! A TCP server on the loopback interface with a thread for each connection. Dropping it ends them.

use std::io;
use std::net::{Ipv4Addr, Shutdown, SocketAddr, TcpListener, TcpStream};
use std::os::fd::OwnedFd;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

use rustix::io::{Errno, FdFlags, fcntl_setfd};
use rustix::net::{AddressFamily, SocketType, bind, getsockname, listen, socket, sockopt};

/// Maximum number of connections waiting to be accepted.
const BACKLOG: i32 = 64;
/// How long clients have to notice that a connection ended, before it is cut.
const CLOSE_GRACE_PERIOD: Duration = Duration::from_secs(2);

/// A bound port that refuses every connection; no other process can take it.
#[derive(Debug)]
pub(crate) struct Port {
    socket: OwnedFd,
    address: SocketAddr,
}

impl Port {
    /// Binds a free port.
    pub(crate) fn free() -> Self {
        Self::bind(SocketAddr::from((Ipv4Addr::LOCALHOST, 0)))
    }

    fn bind(address: SocketAddr) -> Self {
        let socket = socket(AddressFamily::INET, SocketType::STREAM, None).unwrap();
        fcntl_setfd(&socket, FdFlags::CLOEXEC).unwrap();
        // Otherwise recently closed connections would block the port for a while.
        sockopt::set_socket_reuseaddr(&socket, true).unwrap();
        // A forked child shares the old socket until it calls exec.
        let bound = (0..1000).any(|_| match bind(&socket, &address) {
            Err(Errno::ADDRINUSE) => {
                std::thread::sleep(Duration::from_millis(2));
                false
            }
            other => other.map(|()| true).unwrap(),
        });
        assert!(bound, "{address} stays in use");
        let address = SocketAddr::try_from(getsockname(&socket).unwrap()).unwrap();
        Self { socket, address }
    }

    /// Accepts connections, and runs `serve` for each in a thread of its own.
    pub(crate) fn open(self, serve: impl Fn(Peer) + Send + Sync + 'static) -> Listener {
        listen(&self.socket, BACKLOG).unwrap();
        let listener = TcpListener::from(self.socket);
        let peers = Arc::new(Peers::default());
        let accepting = {
            let peers = Arc::clone(&peers);
            let serve = Arc::new(serve);
            std::thread::spawn(move || {
                for stream in listener.incoming() {
                    if peers.stopping.load(Ordering::SeqCst) {
                        return;
                    }
                    let Ok(stream) = stream else { continue };
                    peers.accept(stream, Arc::clone(&serve));
                }
            })
        };
        Listener { address: self.address, peers, accepting: Some(accepting) }
    }
}

/// A port that accepts connections.
#[derive(Debug)]
pub(crate) struct Listener {
    address: SocketAddr,
    peers: Arc<Peers>,
    accepting: Option<JoinHandle<()>>,
}

impl Listener {
    /// Its address.
    pub(crate) fn address(&self) -> SocketAddr {
        self.address
    }

    /// Refuses new connections and closes the open ones. Gives clients time to notice, because a
    /// request sent on a just-closed connection has an unknown outcome.
    pub(crate) fn close(mut self) -> Port {
        let address = self.address;
        self.stop_accepting();
        for stream in self.peers.streams.lock().unwrap().iter() {
            drop(stream.shutdown(Shutdown::Write));
        }
        let begun = Instant::now();
        while self.peers.any_connected() && begun.elapsed() < CLOSE_GRACE_PERIOD {
            std::thread::sleep(Duration::from_millis(1));
        }
        drop(self);
        Port::bind(address)
    }

    fn stop_accepting(&mut self) {
        let Some(accepting) = self.accepting.take() else { return };
        self.peers.stopping.store(true, Ordering::SeqCst);
        // The thread reads the flag after it accepted a connection.
        drop(TcpStream::connect(self.address));
        accepting.join().unwrap();
    }
}

impl Drop for Listener {
    fn drop(&mut self) {
        self.stop_accepting();
        for stream in self.peers.streams.lock().unwrap().drain(..) {
            // It may already be closed.
            drop(stream.shutdown(Shutdown::Both));
        }
        let threads: Vec<_> = self.peers.threads.lock().unwrap().drain(..).collect();
        for thread in threads {
            // Any panic was already printed; the test sees a dropped connection.
            drop(thread.join());
        }
    }
}

/// The open connections, to close them.
#[derive(Debug, Default)]
struct Peers {
    stopping: AtomicBool,
    streams: Mutex<Vec<TcpStream>>,
    threads: Mutex<Vec<JoinHandle<()>>>,
}

impl Peers {
    fn accept(
        self: &Arc<Self>,
        stream: TcpStream,
        serve: Arc<impl Fn(Peer) + Send + Sync + 'static>,
    ) {
        self.track(&stream);
        let peer = Peer { stream, peers: Arc::clone(self) };
        let mut threads = self.threads.lock().unwrap();
        threads.retain(|thread| !thread.is_finished());
        threads.push(std::thread::spawn(move || serve(peer)));
    }

    fn any_connected(&self) -> bool {
        self.threads.lock().unwrap().iter().any(|thread| !thread.is_finished())
    }

    fn track(&self, stream: &TcpStream) {
        // Nagle's algorithm would delay a response made of several writes.
        stream.set_nodelay(true).unwrap();
        let mut streams = self.streams.lock().unwrap();
        // Dropping the ended ones frees their descriptors.
        streams.retain(|stream| stream.peer_addr().is_ok());
        streams.push(stream.try_clone().unwrap());
    }
}

/// One connection; dropping it ends it.
#[derive(Debug)]
pub(crate) struct Peer {
    /// The socket to the peer.
    pub(crate) stream: TcpStream,
    peers: Arc<Peers>,
}

impl Peer {
    /// Connects to another server for this peer; ends with the listener.
    pub(crate) fn connect(&self, to: SocketAddr) -> io::Result<Self> {
        let stream = TcpStream::connect(to)?;
        self.peers.track(&stream);
        let peer = Self { stream, peers: Arc::clone(&self.peers) };
        // The listener may have closed its connections before this one was tracked.
        let stopping = self.peers.stopping.load(Ordering::SeqCst);
        if stopping { Err(io::ErrorKind::Interrupted.into()) } else { Ok(peer) }
    }
}

impl Drop for Peer {
    fn drop(&mut self) {
        // The tracked clone would keep the connection open.
        drop(self.stream.shutdown(Shutdown::Both));
    }
}
