//! A loopback state server with locking, for the `http` backend of OpenTofu and Terraform. It can
//! be set to reject writes.

use std::net::{SocketAddr, TcpListener};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};
use std::thread;

use super::http::Connection;

/// Serves one state and its lock.
pub(crate) struct StateServer {
    address: SocketAddr,
    held: Arc<Storage>,
}

#[derive(Default)]
struct Storage {
    state: Mutex<Option<Vec<u8>>>,
    lock: Mutex<Option<Vec<u8>>>,
    refuses: AtomicBool,
}

impl StateServer {
    pub(crate) fn start() -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let address = listener.local_addr().unwrap();
        let held = Arc::new(Storage::default());
        let server = Arc::clone(&held);
        // It ends with the process.
        thread::spawn(move || {
            for stream in listener.incoming().flatten() {
                let held = Arc::clone(&server);
                thread::spawn(move || {
                    let Ok(mut connection) = Connection::from_tcp(&stream) else { return };
                    while let Ok(Some(request)) = connection.request() {
                        let (status, body) = held.respond(request.method(), &request.body);
                        let head = format!(
                            "HTTP/1.1 {status} x\r\ncontent-length: {}\r\n\r\n",
                            body.len()
                        );
                        if connection.send(&[head.into_bytes(), body].concat()).is_err() {
                            return;
                        }
                    }
                });
            }
        });
        Self { address, held }
    }

    /// The backend block that points a module to this server.
    pub(crate) fn backend(&self) -> String {
        let at = format!("http://{}/state", self.address);
        format!(
            "terraform {{\n  backend \"http\" {{\n    address        = \"{at}\"\n    lock_address   = \"{at}\"\n    unlock_address = \"{at}\"\n    retry_max      = 0\n  }}\n}}\n"
        )
    }

    /// Sets whether writes are rejected.
    pub(crate) fn set_reject_writes(&self, refuses: bool) {
        self.held.refuses.store(refuses, Ordering::SeqCst);
    }

    pub(crate) fn is_locked(&self) -> bool {
        self.held.lock.lock().unwrap().is_some()
    }

    /// Force-unlocks the state.
    pub(crate) fn unlock(&self) {
        *self.held.lock.lock().unwrap() = None;
    }

    /// Locks the state as another user.
    pub(crate) fn lock(&self) {
        let who = r#"{"ID":"0b1c","Operation":"OperationTypeApply","Who":"bob@laptop","Created":"2026-01-31T09:00:00Z"}"#;
        *self.held.lock.lock().unwrap() = Some(who.into());
    }
}

impl Storage {
    fn respond(&self, method: &str, body: &[u8]) -> (u16, Vec<u8>) {
        let mut lock = self.lock.lock().unwrap();
        match method {
            "GET" => {
                self.state.lock().unwrap().clone().map_or((404, Vec::new()), |state| (200, state))
            }
            "POST" if self.refuses.load(Ordering::SeqCst) => (500, b"refused".to_vec()),
            "POST" => {
                *self.state.lock().unwrap() = Some(body.to_vec());
                (200, Vec::new())
            }
            "LOCK" => match &*lock {
                Some(held) => (423, held.clone()),
                None => {
                    *lock = Some(body.to_vec());
                    (200, Vec::new())
                }
            },
            "UNLOCK" => {
                *lock = None;
                (200, Vec::new())
            }
            other => panic!("{other}"),
        }
    }
}
