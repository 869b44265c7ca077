//! An ssh-agent client that lists keys and requests Ed25519 signatures. Responses have size and
//! time limits, and signatures are verified. Protocol: draft-ietf-sshm-ssh-agent, sections 3.5
//! (list) and 3.6 (sign).

use std::io::{Read as _, Write as _};
use std::os::unix::net::UnixStream;
use std::path::{Path, PathBuf};
use std::time::Duration;

use countersign_core::trust::fingerprint::Fingerprint;
use countersign_core::trust::key::{ED25519, PublicKey};
use countersign_core::trust::sign::{Sign, SignError};
use countersign_core::trust::ssh_wire::{self, FramingError, WireReader, push_string};
use thiserror::Error;

use crate::clock::Deadline;
use crate::files::{self, FileError};

/// Maximum size of a request or response, in bytes (OpenSSH's `AGENT_MAX_LEN`).
const MAX_MESSAGE: u32 = 256 << 10;
/// Timeout for listing keys.
const LIST_TIMEOUT: Duration = Duration::from_secs(5);
/// Timeout for signing. The user may have to confirm the request (`ssh-add -c`).
const SIGN_TIMEOUT: Duration = Duration::from_secs(60);

const FAILURE: u8 = 5;
const REQUEST_IDENTITIES: u8 = 11;
const IDENTITIES_ANSWER: u8 = 12;
const SIGN_REQUEST: u8 = 13;
const SIGN_RESPONSE: u8 = 14;

/// An error communicating with ssh-agent.
#[derive(Debug, Error)]
pub enum AgentError {
    /// The socket is missing or insecure.
    #[error("the socket of the agent cannot be used")]
    Socket(#[source] FileError),
    /// The connection failed or was lost.
    #[error("the agent at {path} cannot be reached", path = .path.display())]
    Connection {
        /// The socket.
        path: PathBuf,
        /// The underlying error.
        source: std::io::Error,
    },
    /// The request timed out.
    #[error("the agent at {path} did not answer within {seconds} seconds", path = .path.display())]
    Timeout {
        /// The socket.
        path: PathBuf,
        /// The timeout.
        seconds: u64,
    },
    /// The response exceeds the size limit.
    #[error("the agent at {path} answers with {bytes} bytes; at most {MAX_MESSAGE} are read", path = .path.display())]
    TooLarge {
        /// The socket.
        path: PathBuf,
        /// The announced length.
        bytes: u32,
    },
    /// The request exceeds the agent's size limit.
    #[error(
        "{bytes} bytes are too many for an agent to sign, which reads {MAX_MESSAGE}; sign with a key file"
    )]
    MessageTooLarge {
        /// The request's size, including framing.
        bytes: usize,
    },
    /// The response is malformed or of the wrong type.
    #[error("the agent at {path} sent an invalid response", path = .path.display())]
    InvalidResponse {
        /// The socket.
        path: PathBuf,
    },
    /// The agent refused to list its keys.
    #[error("the agent at {path} refuses to list its keys; it may be locked (ssh-add -X)", path = .path.display())]
    ListRefused {
        /// The socket.
        path: PathBuf,
    },
    /// The agent has the key but refused to sign.
    #[error(
        "the agent refuses to sign with {key}: it was not confirmed, or may be used for some hosts only (ssh-add -h)"
    )]
    SignRefused {
        /// The key.
        key: Fingerprint,
    },
    /// The signature does not verify against the key and message.
    #[error("the agent gave a signature that is not by {key}")]
    WrongSignature {
        /// The key that was asked for.
        key: Fingerprint,
    },
    /// The agent does not have the key.
    #[error("the agent at {path} has no Ed25519 key {key}", path = .path.display())]
    NoKey {
        /// The socket.
        path: PathBuf,
        /// The key that was asked for.
        key: Fingerprint,
    },
}

/// An ssh-agent listening on a Unix socket.
#[derive(Clone, Debug)]
pub struct Agent {
    path: PathBuf,
    list: Duration,
    sign: Duration,
}

/// The keys loaded in an agent.
#[derive(Clone, Debug)]
pub struct AgentKeys {
    /// Usable keys in the agent's order, each with its untrusted comment. All but plain Ed25519
    /// keys sign through `ssh-keygen`.
    pub keys: Vec<(PublicKey, String)>,
    /// How many other keys it has.
    pub others: usize,
}

impl Agent {
    /// Creates a client for this socket without connecting.
    pub fn new(path: &Path) -> Self {
        Self { path: path.to_owned(), list: LIST_TIMEOUT, sign: SIGN_TIMEOUT }
    }

    /// Sets the timeout of all requests.
    #[must_use]
    pub fn with_timeout(self, timeout: Duration) -> Self {
        Self { path: self.path, list: timeout, sign: timeout }
    }

    /// Lists the agent's keys.
    ///
    /// # Errors
    /// [`AgentError`].
    pub fn keys(&self) -> Result<AgentKeys, AgentError> {
        let answer = self.send_request(&[REQUEST_IDENTITIES], self.list)?;
        let broken = |_: FramingError| AgentError::InvalidResponse { path: self.path.clone() };
        let mut wire = WireReader::new(&answer);
        match wire.byte().map_err(broken)? {
            IDENTITIES_ANSWER => {}
            FAILURE => return Err(AgentError::ListRefused { path: self.path.clone() }),
            _ => return Err(broken(FramingError)),
        }
        let mut holding = AgentKeys { keys: Vec::new(), others: 0 };
        for _ in 0..wire.uint32().map_err(broken)? {
            let blob = wire.string().map_err(broken)?;
            let comment = String::from_utf8_lossy(wire.string().map_err(broken)?).into_owned();
            match PublicKey::from_blob(blob) {
                Ok(key) => holding.keys.push((key, comment)),
                Err(_) => holding.others += 1,
            }
        }
        wire.end().map_err(broken)?;
        Ok(holding)
    }

    /// Returns a signer for the key with this fingerprint.
    ///
    /// # Errors
    /// [`AgentError::NoKey`] if the agent does not have it.
    pub fn signer(&self, fingerprint: &Fingerprint) -> Result<AgentSigner, AgentError> {
        let found =
            self.keys()?.keys.into_iter().find(|(key, _)| key.fingerprint() == *fingerprint);
        match found {
            Some((public, _)) => Ok(AgentSigner { agent: self.clone(), public }),
            None => Err(AgentError::NoKey { path: self.path.clone(), key: fingerprint.clone() }),
        }
    }

    fn request_signature(&self, key: &PublicKey, message: &[u8]) -> Result<[u8; 64], AgentError> {
        let mut request = vec![SIGN_REQUEST];
        push_string(&mut request, &key.to_blob());
        push_string(&mut request, message);
        request.extend_from_slice(&0_u32.to_be_bytes());
        let answer = self.send_request(&request, self.sign)?;
        let broken = |_: FramingError| AgentError::InvalidResponse { path: self.path.clone() };
        let mut wire = WireReader::new(&answer);
        match wire.byte().map_err(broken)? {
            SIGN_RESPONSE => {}
            FAILURE => return Err(AgentError::SignRefused { key: key.fingerprint() }),
            _ => return Err(broken(FramingError)),
        }
        let blob = wire.string().map_err(broken)?;
        wire.end().map_err(broken)?;
        let (kind, signature) = ssh_wire::read_string_pair(blob).map_err(broken)?;
        let wrong = || AgentError::WrongSignature { key: key.fingerprint() };
        let signature: [u8; 64] = signature.try_into().map_err(|_| wrong())?;
        if kind == ED25519.as_bytes() && key.verify(message, &signature) {
            Ok(signature)
        } else {
            Err(wrong())
        }
    }

    /// Sends one request on a new connection and reads the response.
    fn send_request(&self, request: &[u8], timeout: Duration) -> Result<Vec<u8>, AgentError> {
        if request.len() > usize::try_from(MAX_MESSAGE).unwrap_or_default() {
            return Err(AgentError::MessageTooLarge { bytes: request.len() });
        }
        files::check_socket(&self.path).map_err(AgentError::Socket)?;
        let deadline = Deadline::after(timeout);
        let silent = || AgentError::Timeout { path: self.path.clone(), seconds: timeout.as_secs() };
        let failed = |source: std::io::Error| {
            use std::io::ErrorKind::{TimedOut, WouldBlock};
            match [TimedOut, WouldBlock].contains(&source.kind()) {
                true => silent(),
                false => AgentError::Connection { path: self.path.clone(), source },
            }
        };
        let mut stream = UnixStream::connect(&self.path).map_err(failed)?;
        stream.set_write_timeout(Some(timeout)).map_err(failed)?;
        let mut framed = Vec::new();
        push_string(&mut framed, request);
        stream.write_all(&framed).map_err(failed)?;

        // Recompute the timeout before each read, so that a trickle of bytes cannot extend the
        // deadline.
        let mut fill = |buffer: &mut [u8]| {
            let mut rest = buffer;
            while !rest.is_empty() {
                let left = deadline.remaining().ok_or_else(silent)?;
                match stream.set_read_timeout(Some(left)) {
                    // macOS refuses once the agent has closed its end. The answer is still there, and
                    // reading it cannot block.
                    Err(error) if error.kind() == std::io::ErrorKind::InvalidInput => {}
                    set => set.map_err(failed)?,
                }
                match stream.read(rest) {
                    Ok(0) => return Err(failed(std::io::ErrorKind::UnexpectedEof.into())),
                    Ok(count) => rest = rest.get_mut(count..).unwrap_or_default(),
                    Err(error) if error.kind() == std::io::ErrorKind::Interrupted => {}
                    Err(error) => return Err(failed(error)),
                }
            }
            Ok(())
        };
        let mut length = [0; 4];
        fill(&mut length)?;
        let bytes = u32::from_be_bytes(length);
        if bytes > MAX_MESSAGE {
            return Err(AgentError::TooLarge { path: self.path.clone(), bytes });
        }
        let mut answer = vec![0; usize::try_from(bytes).unwrap_or_default()];
        fill(&mut answer)?;
        Ok(answer)
    }
}

/// Signs with one of an agent's keys.
#[derive(Clone, Debug)]
pub struct AgentSigner {
    agent: Agent,
    public: PublicKey,
}

impl Sign for AgentSigner {
    fn public(&self) -> &PublicKey {
        &self.public
    }

    fn sign(&self, message: &[u8]) -> Result<[u8; 64], SignError> {
        self.agent
            .request_signature(&self.public, message)
            .map_err(|error| SignError { key: self.public.fingerprint(), source: Box::new(error) })
    }
}
