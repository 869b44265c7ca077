//! Adds .gitattributes rules that keep plans, trust.json and policies identical in every checkout.

use countersign_project::files::{Folder, Mode};
use countersign_project::workflow_error::WorkflowError;

const FILE: &str = ".gitattributes";
/// The size limit for .gitattributes, which is the same as Git's.
const MAX_FILE_BYTES: u64 = 100 << 20;

/// The current .gitattributes and the lines it lacks.
pub(super) struct Attributes {
    before: Option<Vec<u8>>,
    missing: Vec<String>,
}

impl Attributes {
    /// Reads the current file. `policies` is the name of the policy folder.
    pub(super) fn find(root: &Folder, policies: &str) -> Result<Self, WorkflowError> {
        let before = root.read_if_exists(FILE, MAX_FILE_BYTES)?;
        let text = String::from_utf8_lossy(before.as_deref().unwrap_or_default()).into_owned();
        let there = |wanted: &String| {
            let words = |line: &str| line.split_whitespace().map(str::to_owned).collect::<Vec<_>>();
            text.lines().any(|line| words(line) == words(wanted))
        };
        let wanted = [
            "plans/** -text".to_owned(),
            "trust.json -text".to_owned(),
            format!("{policies}/** text eol=lf"),
        ];
        Ok(Self { before, missing: wanted.into_iter().filter(|line| !there(line)).collect() })
    }

    /// Appends the missing lines, so that they override earlier ones. Keeps everything else.
    pub(super) fn write(&self, root: &Folder) -> Result<(), WorkflowError> {
        if self.missing.is_empty() {
            return Ok(());
        }
        let before = self.before.as_deref().unwrap_or_default();
        let end = if before.windows(2).any(|pair| pair == b"\r\n") { "\r\n" } else { "\n" };
        let mut text = before.to_vec();
        if !before.is_empty() && !before.ends_with(b"\n") {
            text.extend_from_slice(end.as_bytes());
        }
        text.extend(self.missing.iter().flat_map(|line| [line.as_str(), end]).flat_map(str::bytes));
        let written = match &self.before {
            None => root.create(FILE, &text, Mode::Open),
            Some(before) => root.replace_if(FILE, &text, MAX_FILE_BYTES, &|found| found == before),
        };
        written.map_err(WorkflowError::from)
    }

    /// Summarizes the result for display.
    pub(super) fn describe(&self) -> String {
        match (&self.before, self.missing.len()) {
            (None, _) => "stops Git from changing the line endings of signed files".to_owned(),
            (Some(_), 0) => "existed already, and needs no change".to_owned(),
            (Some(_), added) => {
                let lines = if added == 1 { "line" } else { "lines" };
                format!(
                    "existed already; {added} {lines} added, so that Git does not change signed files"
                )
            }
        }
    }
}
