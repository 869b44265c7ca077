//! A scripted model provider that records its requests.

use std::collections::VecDeque;
use std::sync::{Arc, Mutex};

use serde_json::Value;

use crate::support::http::Connection;
use crate::support::tcp_server::{Listener, Port};

/// What is answered to one request.
#[derive(Clone, Debug)]
pub(super) enum Reply {
    /// These bytes, whole; then the connection ends.
    Bytes(Vec<u8>),
    /// The same in so many pieces of each byte string.
    Endless(Vec<u8>),
}

impl Reply {
    pub(super) fn json(status: u16, body: &Value) -> Self {
        Self::with(status, "", &body.to_string())
    }

    /// With further fields, each with its line end.
    pub(super) fn with(status: u16, fields: &str, body: &str) -> Self {
        let length = body.len();
        Self::Bytes(
            format!(
                "HTTP/1.1 {status} Scripted\r\nContent-Type: application/json\r\nContent-Length: {length}\r\nConnection: close\r\n{fields}\r\n{body}"
            )
            .into_bytes(),
        )
    }
}

/// A request as it came.
#[derive(Clone, Debug)]
pub(super) struct Heard {
    pub(super) path: String,
    pub(super) keys: Vec<String>,
    pub(super) bytes: Vec<u8>,
    pub(super) body: Value,
}

pub(crate) struct Server {
    listener: Listener,
    heard: Arc<Mutex<Vec<Heard>>>,
}

impl Server {
    /// One that answers these texts, one after the other, in the chat format.
    pub(crate) fn answering<'t>(texts: impl IntoIterator<Item = &'t str>) -> Self {
        Self::replying(texts.into_iter().map(super::chat))
    }

    /// One that answers once and does not count tokens, so that a request can have any size.
    pub(crate) fn without_usage(text: &str) -> Self {
        Self::without_usage_of(&[text.to_owned()])
    }

    /// The same for several answers.
    pub(crate) fn without_usage_of(texts: &[String]) -> Self {
        Self::replying(texts.iter().map(|text| {
            let choice = serde_json::json!({"message": {"content": text}, "finish_reason": "stop"});
            Reply::json(200, &serde_json::json!({"choices": [choice]}))
        }))
    }

    pub(super) fn replying(replies: impl IntoIterator<Item = Reply>) -> Self {
        let replies: Mutex<VecDeque<Reply>> = Mutex::new(replies.into_iter().collect());
        let heard = Arc::new(Mutex::new(Vec::new()));
        let kept = Arc::clone(&heard);
        let listener = Port::free().open(move |peer| {
            let mut connection = Connection::from_tcp(&peer.stream).unwrap();
            // One request for each connection.
            if let Ok(Some(request)) = connection.request() {
                let keys = ["authorization", "x-api-key", "api-key"];
                let keys = keys.iter().filter_map(|name| request.head.field(name));
                kept.lock().unwrap().push(Heard {
                    path: request.target().to_owned(),
                    keys: keys.map(str::to_owned).collect(),
                    bytes: request.bytes(),
                    body: serde_json::from_slice(&request.body).unwrap_or_default(),
                });
                let reply = replies.lock().unwrap().pop_front();
                match reply {
                    Some(Reply::Bytes(bytes)) => drop(connection.send(&bytes)),
                    Some(Reply::Endless(bytes)) => {
                        let head = b"HTTP/1.1 200 OK\r\nConnection: close\r\n\r\n";
                        drop(connection.send(head));
                        while connection.send(&bytes).is_ok() {}
                    }
                    None => {}
                }
            }
        });
        Self { listener, heard }
    }

    pub(crate) fn url(&self) -> String {
        format!("http://{}", self.listener.address())
    }

    pub(super) fn heard(&self) -> Vec<Heard> {
        self.heard.lock().unwrap().clone()
    }

    /// The bodies of all requests.
    pub(crate) fn requests(&self) -> Vec<Value> {
        self.heard().into_iter().map(|one| one.body).collect()
    }
}
