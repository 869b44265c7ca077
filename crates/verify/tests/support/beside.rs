//! Moves the records of a history into refs, and from there to the records branch.

use std::collections::BTreeMap;

use countersign_core::document::source_edit::SourceEdit;
use countersign_core::document::statement::Statement;
use countersign_core::trust::envelope::{self, Envelope};
use countersign_verify::beside::{EntryFormat, MergeEntry, request_subject};
use serde::{Deserialize, Serialize};
use serde_json::json;

use super::git::TestRepository;
use super::history::History;
use super::people::{Key, label};
use super::records::Record;

/// Regular files, by their paths.
pub(crate) type Texts = BTreeMap<String, String>;

#[derive(Clone, Default, PartialEq, Serialize, Deserialize)]
pub(crate) struct Beside {
    /// The id of each commit of the branch, as far as entries name them.
    pub(crate) ids: Vec<String>,
    /// The commits of the records branch.
    pub(crate) records: Vec<Texts>,
    /// The refs of pull requests.
    pub(crate) refs: Vec<Texts>,
}

impl Beside {
    pub(crate) fn is_empty(&self) -> bool {
        *self == Self::default()
    }
}

impl History {
    /// Begins anew, with the machine `applier` enrolled.
    pub(crate) fn enrol_applier(&mut self) {
        self.add_applier();
        self.pin();
    }

    /// Edits trust.json, and commits nothing.
    pub(crate) fn add_applier(&mut self) -> SourceEdit {
        let keys = [Key::of("applier").public.to_openssh()];
        let applier = json!({"id": "applier", "keys": keys, "machine": true, "owner": "alice", "roles": ["applier"]});
        self.edit_trust(|trust| trust["principals"].as_array_mut().unwrap().push(applier))
    }

    /// Takes out the records that are not committed yet.
    pub(crate) fn take_records(&mut self) -> Texts {
        let staged = self
            .staged
            .extract_if(.., |path, _| path.contains("plans/") || path.contains("requests/"));
        let records: Texts = staged.map(|(path, file)| (path, file.unwrap().text)).collect();
        self.files.retain(|path, _| !records.contains_key(path));
        records
    }

    /// Writes a rejection of the pull request `number` among the records of pull request 1.
    pub(crate) fn reject_request(&mut self, number: &str, person: &str) {
        let digest = request_subject(&label("shop"), number);
        let directory = format!("{}requests/1/", self.prefix);
        self.reject(&Record { directory, file: "change.json", digest }, person);
    }

    /// Records the last `commits` as one merge.
    pub(crate) fn record_merge(&mut self, commits: usize, records: &Texts) {
        self.record_merge_as("applier", commits, records, |_| {});
    }

    pub(crate) fn record_merge_as(
        &mut self,
        signer: &str,
        commits: usize,
        records: &Texts,
        adjust: impl FnOnce(&mut MergeEntry),
    ) {
        self.beside.ids = TestRepository::of(&self.commits).ids;
        let last = self.commits.len() - 1;
        self.add_entry(signer, [last - commits, last], records, adjust);
    }

    /// Records the merge between two commits whose ids are known.
    pub(crate) fn add_entry(
        &mut self,
        signer: &str,
        [base, last]: [usize; 2],
        records: &Texts,
        adjust: impl FnOnce(&mut MergeEntry),
    ) {
        let approvals = records.values().filter_map(|text| {
            let envelope = Envelope::parse(text.as_bytes()).ok()?;
            let (_, statement) =
                Statement::from_bytes_with_purpose(envelope.claimed_payload()).ok()?;
            Some(statement.predicate.approval_id)
        });
        let mut entry = MergeEntry {
            format: EntryFormat::First,
            project: label("shop"),
            base: self.beside.ids[base].clone(),
            last: self.beside.ids[last].clone(),
            time: self.now,
            requests: ["1".to_owned()].into(),
            approvals: approvals.collect(),
        };
        adjust(&mut entry);
        let sealed =
            envelope::seal(&serde_json::to_vec(&entry).unwrap(), &Key::of(signer)).unwrap();
        let mut files = records.clone();
        files.insert(format!("{}merge.json", self.prefix), String::from_utf8(sealed).unwrap());
        self.beside.records.push(files);
    }
}

impl TestRepository {
    pub(crate) fn with(self, beside: &Beside) -> Self {
        let records = beside
            .records
            .iter()
            .map(|files| ("remotes/origin/countersign-records".to_owned(), files));
        let refs = (1..).map(|number| format!("countersign-requests/{number}")).zip(&beside.refs);
        let mut stream = String::new();
        for (name, files) in records.chain(refs) {
            stream += &format!(
                "commit refs/{name}\ncommitter test <test@example.invalid> 1 +0000\ndata 0\ndeleteall\n"
            );
            for (path, text) in files {
                stream += &format!("M 100644 inline {path}\ndata {}\n{text}\n", text.len());
            }
        }
        if !stream.is_empty() {
            self.git_with_input(&["fast-import", "--quiet"], stream.as_bytes());
        }
        self
    }
}
