//! Searches output, files and the process list for secret values.

use std::collections::BTreeSet;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::JoinHandle;
use std::time::Duration;

use base64::Engine as _;
use base64::engine::general_purpose::{STANDARD, URL_SAFE};

/// Secret values in every encoding in which they could leak.
pub(crate) struct Canary(Vec<String>);

impl Canary {
    /// Values may end with `>~?`, which encodes differently in each base64 alphabet. The value
    /// without that suffix also counts as a leak.
    pub(crate) fn new(values: &[&str]) -> Self {
        let spelled = |value: &&str| {
            let hexadecimal = value.bytes().map(|byte| format!("{byte:02x}")).collect();
            let plain = value.trim_end_matches(">~?").to_owned();
            [plain, STANDARD.encode(value), URL_SAFE.encode(value), hexadecimal]
        };
        Self(values.iter().flat_map(spelled).collect())
    }

    /// The first encoded secret found in `bytes`.
    pub(crate) fn find_in(&self, bytes: &[u8]) -> Option<&str> {
        let found = |spelling: &&String| {
            bytes.windows(spelling.len()).any(|part| part == spelling.as_bytes())
        };
        self.0.iter().find(found).map(String::as_str)
    }

    /// Returns the files under `folder` that contain a secret, and the number of files scanned.
    pub(crate) fn scan_files(&self, folder: &Path) -> (BTreeSet<String>, usize) {
        let (mut files, mut seen) = (BTreeSet::new(), 0);
        for entry in std::fs::read_dir(folder).unwrap() {
            let path = entry.unwrap().path();
            if path.is_dir() {
                let (more, looked) = self.scan_files(&path);
                files.extend(more);
                seen += looked;
            } else if let Ok(bytes) = std::fs::read(&path) {
                seen += 1;
                if self.find_in(&bytes).is_some() {
                    files.insert(path.file_name().unwrap().to_string_lossy().into_owned());
                }
            }
        }
        (files, seen)
    }
}

/// Polls the processes that start after it, until it is stopped or dropped.
pub(crate) struct ProcessWatcher {
    over: Arc<AtomicBool>,
    lines: Option<JoinHandle<BTreeSet<String>>>,
}

impl ProcessWatcher {
    /// Starts polling at this interval.
    pub(crate) fn every(pause: Duration) -> Self {
        let over = Arc::new(AtomicBool::new(false));
        let ended = Arc::clone(&over);
        // Reading the older ones again and again, such as the kernel's, would keep a core busy.
        let older = list_processes();
        let lines = std::thread::spawn(move || {
            let mut lines = BTreeSet::new();
            while !ended.load(Ordering::SeqCst) {
                for process in list_processes().difference(&older) {
                    // The process may have just exited.
                    let line =
                        std::fs::read(format!("/proc/{process}/cmdline")).unwrap_or_default();
                    lines.insert(String::from_utf8_lossy(&line).replace('\0', " "));
                }
                std::thread::sleep(pause);
            }
            lines
        });
        Self { over, lines: Some(lines) }
    }

    /// Stops polling and returns the command lines seen.
    pub(crate) fn stop(mut self) -> BTreeSet<String> {
        self.over.store(true, Ordering::SeqCst);
        self.lines.take().unwrap().join().unwrap()
    }
}

fn list_processes() -> BTreeSet<u32> {
    let entries = std::fs::read_dir("/proc").unwrap().flatten();
    entries.filter_map(|entry| entry.file_name().to_str()?.parse().ok()).collect()
}

impl Drop for ProcessWatcher {
    fn drop(&mut self) {
        self.over.store(true, Ordering::SeqCst);
    }
}

/// Runs `work` and collects the command lines of all processes seen meanwhile.
pub(crate) fn watch_processes<T>(work: impl FnOnce() -> T) -> (T, BTreeSet<String>) {
    let watch = ProcessWatcher::every(Duration::from_millis(2));
    (work(), watch.stop())
}
