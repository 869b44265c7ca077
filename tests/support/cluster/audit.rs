//! Reads the API server's audit log, which records all requests except reads.

use std::collections::BTreeMap;
use std::io::{Read as _, Seek as _, SeekFrom};
use std::time::{Duration, Instant};

use serde_json::{Value, json};

use super::Cluster;

/// How long to wait for an in-flight request.
const TIMEOUT: Duration = Duration::from_secs(70);

/// A byte offset in the audit log.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Mark(u64);

/// A completed request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Event {
    /// `create`, `update`, `patch`, `delete`, `deletecollection`.
    pub(crate) verb: String,
    /// Path and query.
    pub(crate) uri: String,
    /// The response status; 0 if there was no response.
    pub(crate) code: u16,
    /// Such as `deployments`; empty for a request that is not about an object.
    pub(crate) resource: String,
    /// Such as `status`, or empty.
    pub(crate) subresource: String,
    /// Empty for cluster-scoped requests.
    pub(crate) namespace: String,
    /// Empty for a create request that has the name only in its body.
    pub(crate) name: String,
    /// Whether the request was a dry run.
    pub(crate) dry_run: bool,
}

impl Event {
    fn from_log_line(line: &Value) -> Self {
        let text = |value: &Value| value.as_str().unwrap_or_default().to_owned();
        let object = &line["objectRef"];
        let uri = text(&line["requestURI"]);
        let query = uri.split_once('?').map_or("", |(_, query)| query);
        // The API server ignores the query of a deletion that has a body.
        let dry_run = match &line["requestObject"] {
            Value::Object(options) => options.get("dryRun") == Some(&json!(["All"])),
            _ => query.split('&').any(|pair| pair == "dryRun=All"),
        };
        Self {
            verb: text(&line["verb"]),
            code: line["responseStatus"]["code"].as_u64().map_or(0, |code| code as u16),
            resource: text(&object["resource"]),
            subresource: text(&object["subresource"]),
            namespace: text(&object["namespace"]),
            name: text(&object["name"]),
            dry_run,
            uri,
        }
    }

    /// Whether the request tried to change something. Access reviews store nothing.
    pub(crate) fn is_write(&self) -> bool {
        let asks = ["selfsubjectaccessreviews", "selfsubjectrulesreviews", "selfsubjectreviews"];
        !self.dry_run && !asks.contains(&self.resource.as_str())
    }
}

impl Cluster {
    /// The current end of the audit log.
    pub(crate) fn mark(&self) -> Mark {
        Mark(self.log().metadata().unwrap().len())
    }

    /// The user's non-read requests after `since`, in completion order. Waits for in-flight
    /// requests.
    pub(crate) fn audit(&self, user: &str, since: Mark) -> Vec<Event> {
        let begun = Instant::now();
        loop {
            let (events, under_way) = self.read_since(user, since);
            if under_way.is_empty() {
                return events;
            }
            assert!(begun.elapsed() < TIMEOUT, "not answered: {under_way:?}");
            std::thread::sleep(Duration::from_millis(5));
        }
    }

    /// Like [`Cluster::audit`], but only the writes.
    pub(crate) fn writes(&self, user: &str, since: Mark) -> Vec<Event> {
        self.audit(user, since).into_iter().filter(Event::is_write).collect()
    }

    fn log(&self) -> std::fs::File {
        std::fs::File::open(self.folder().join("audit.log")).unwrap()
    }

    /// Returns the completed events and the requests still in flight.
    fn read_since(&self, user: &str, Mark(since): Mark) -> (Vec<Event>, Vec<String>) {
        let mut log = self.log();
        log.seek(SeekFrom::Start(since.saturating_sub(1))).unwrap();
        let mut bytes = Vec::new();
        log.read_to_end(&mut bytes).unwrap();
        // Either end may split a UTF-8 character.
        let text = String::from_utf8_lossy(&bytes);
        let mut events = Vec::new();
        let mut under_way = BTreeMap::new();
        // The last piece is empty, or a line that is being written.
        let whole = text.rfind('\n').map_or(0, |end| end + 1);
        // The mark may also split a line; that line predates it.
        let first = if since == 0 { 0 } else { text.find('\n').map_or(whole, |end| end + 1) };
        // Skip other users' lines without parsing them.
        for line in text[first..whole].lines().filter(|line| line.contains(user)) {
            let line: Value = serde_json::from_str(line).unwrap();
            if line["user"]["username"] != user {
                continue;
            }
            let id = line["auditID"].as_str().unwrap().to_owned();
            match line["stage"].as_str().unwrap() {
                "RequestReceived" => {
                    under_way.insert(id, line["requestURI"].to_string());
                }
                // Ignore requests received before the mark.
                "ResponseComplete" | "Panic" if under_way.remove(&id).is_some() => {
                    events.push(Event::from_log_line(&line));
                }
                _ => {}
            }
        }
        (events, under_way.into_values().collect())
    }
}
