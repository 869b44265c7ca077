//! Intercepts the API server's outgoing connections to webhooks, APIServices, nodes and pods.
//! `tests/tools/kubernetes/serve.py` routes them all to a socket in the cluster's folder. Without an
//! [`Egress`], nothing listens there.

use std::io::{self, BufRead as _, BufReader, Write as _};
use std::net::{Shutdown, SocketAddr, TcpStream};
use std::os::unix::net::{UnixListener, UnixStream};
use std::path::PathBuf;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};
use std::thread::JoinHandle;

use super::Cluster;

/// As in `serve.py`.
const SOCKET: &str = "egress.sock";

/// Serves a cluster's egress socket. Connects to loopback addresses and refuses all others.
#[derive(Debug)]
pub(crate) struct Egress {
    socket: PathBuf,
    shared: Arc<Shared>,
    accepting: Option<JoinHandle<()>>,
}

#[derive(Debug, Default)]
struct Shared {
    closed: AtomicBool,
    requested: Mutex<Vec<String>>,
}

impl Egress {
    pub(crate) fn open(cluster: &Cluster) -> Self {
        let socket = cluster.folder().join(SOCKET);
        let listener = UnixListener::bind(&socket).unwrap();
        let shared = Arc::new(Shared::default());
        let accepting = std::thread::spawn({
            let shared = Arc::clone(&shared);
            move || accept(&listener, &shared)
        });
        Self { socket, shared, accepting: Some(accepting) }
    }

    /// Every address that the API server wanted to connect to so far, as `HOST:PORT`.
    pub(crate) fn requested(&self) -> Vec<String> {
        self.shared.requested.lock().unwrap().clone()
    }
}

impl Drop for Egress {
    fn drop(&mut self) {
        self.shared.closed.store(true, Ordering::SeqCst);
        // The thread reads the flag after it accepted a connection.
        drop(UnixStream::connect(&self.socket));
        drop(self.accepting.take().map(JoinHandle::join));
        // The cluster may have removed its folder already.
        drop(std::fs::remove_file(&self.socket));
    }
}

fn accept(listener: &UnixListener, shared: &Arc<Shared>) {
    for stream in listener.incoming() {
        if shared.closed.load(Ordering::SeqCst) {
            return;
        }
        let (Ok(stream), shared) = (stream, Arc::clone(shared)) else { continue };
        // The thread exits when the connection closes, at the latest with the API server.
        std::thread::spawn(move || serve(stream, &shared));
    }
}

fn serve(mut api_server: UnixStream, shared: &Shared) -> io::Result<()> {
    let mut reader = BufReader::new(api_server.try_clone()?);
    let mut request = String::new();
    reader.read_line(&mut request)?;
    let mut line = String::new();
    while reader.read_line(&mut line)? > 2 {
        line.clear();
    }
    let mut words = request.split(' ');
    let (Some("CONNECT"), Some(address)) = (words.next(), words.next()) else {
        return Err(io::ErrorKind::InvalidData.into());
    };
    shared.requested.lock().unwrap().push(address.to_owned());
    let local = address.parse().ok().filter(|address: &SocketAddr| address.ip().is_loopback());
    let Some(Ok(mut server)) = local.map(TcpStream::connect) else {
        return api_server.write_all(b"HTTP/1.1 502 Bad Gateway\r\nContent-Length: 0\r\n\r\n");
    };
    api_server.write_all(b"HTTP/1.1 200 OK\r\n\r\n")?;
    let (mut responses, mut back) = (server.try_clone()?, api_server);
    std::thread::spawn(move || {
        drop(io::copy(&mut responses, &mut back));
        drop(back.shutdown(Shutdown::Both));
    });
    io::copy(&mut reader, &mut server)?;
    server.shutdown(Shutdown::Both)
}
