//! Compares what a pull request does with what somebody has signed earlier: first its objects, then the
//! lines that it edits. The result is an aid to reading, and the signature is of the whole review.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use countersign_core::document::ids::{Label, ResourceId};
use countersign_core::document::source_edit::{SourceEdit, SourceLine};
use countersign_gate::OfflineChecks;
use countersign_manifest::document::edited_file;
use countersign_manifest::document::effect::{Change as ObjectChange, FileChange};
use countersign_manifest::document::plan::PlanDocument;
use countersign_manifest::object::display_id;
use countersign_plan::diff::{self, FieldChange, Side};
use countersign_plan::{Plan, check};
use countersign_risk::objects::class::change_kind::ChangeKind;
use countersign_verify::change::Change;
use serde_json::Value;

/// Beyond this, the whole review is as quick to read.
const MAX_LINES: usize = 60;
/// One large file must not push the others out.
const MAX_DETAILS: usize = 12;
/// The review has longer values in full.
const MAX_VALUE_CHARACTERS: usize = 100;

/// What one version of a pull request does.
#[derive(Default)]
pub(super) struct Edits {
    /// By environment, target and object.
    objects: BTreeMap<(Label, Label, ResourceId), ObjectChange>,
    /// By path.
    files: BTreeMap<String, FileEdit>,
}

#[derive(Default, PartialEq)]
struct FileEdit {
    /// The added and removed lines.
    lines: Vec<SourceLine>,
    /// Also has their places, and what has no lines. Empty if a plan has the whole texts instead.
    diffs: Vec<SourceEdit>,
}

/// How two versions differ. All of it is untrusted text.
pub(super) struct Differences {
    objects: Vec<Difference>,
    files: Vec<Difference>,
}

struct Difference {
    /// The object or the file.
    subject: String,
    title: String,
    details: Vec<String>,
}

impl Edits {
    pub(super) fn of_checks(plans: &[&OfflineChecks]) -> Self {
        let change = plans.iter().find_map(|checks| checks.change());
        let plans = Vec::from_iter(plans.iter().map(|checks| checks.plan()));
        Self::new(&plans, change.map(AsRef::as_ref))
    }

    /// A `change` has the diffs of all its plans.
    pub(super) fn new(plans: &[&Plan], change: Option<&Change>) -> Self {
        let mut edits = Self::default();
        for PlanDocument { proposal, effect, .. } in plans.iter().map(|plan| plan.document()) {
            let objects = effect.changes.iter().filter(|of| edited_file::path_of(&of.id).is_none());
            for object in objects {
                let key =
                    (proposal.environment.clone(), proposal.target.clone(), object.id.clone());
                edits.objects.insert(key, object.clone());
            }
        }
        match change {
            Some(change) => change.content().sources.iter().for_each(|edit| edits.add_diff(edit)),
            None => plans.iter().for_each(|plan| edits.add_files_of(plan.document())),
        }
        edits
    }

    fn add_diff(&mut self, edit: &SourceEdit) {
        let file = self.files.entry(edit.path.clone()).or_default();
        let edit = edit.written_out();
        // Several plans may bind the same edit.
        if !file.diffs.contains(&edit) {
            let lines = edit.hunks().into_iter().flatten().flat_map(|hunk| hunk.lines);
            file.lines.extend(lines.filter(|line| line.is_old() != line.is_new()).cloned());
            file.diffs.push(edit);
        }
    }

    fn add_files_of(&mut self, PlanDocument { proposal, effect, .. }: &PlanDocument) {
        proposal.sources.iter().for_each(|edit| self.add_diff(edit));
        if check::of(&effect.target).has_built_files(&effect.target) {
            return;
        }
        for file in effect.files() {
            let path = effect.target.path_in_project(&file.path);
            let edit = FileEdit { lines: edited_lines(file), diffs: Vec::new() };
            self.files.entry(path).or_insert(edit);
        }
    }

    /// How this differs from the `signed` version.
    pub(super) fn compare_with(&self, signed: &Self) -> Differences {
        let mut objects = Vec::new();
        let keys = BTreeSet::from_iter(self.objects.keys().chain(signed.objects.keys()));
        let mut keys = Vec::from_iter(keys);
        // The worst come first, so that no limit cuts them off.
        keys.sort_by_key(|key| Reverse(self.objects.get(*key).map(|object| object.class)));
        for key in keys {
            let (environment, _, id) = key;
            let details = compare_objects(signed.objects.get(key), self.objects.get(key));
            if !details.is_empty() {
                let subject = display_id(id);
                let title = format!("{subject} in {environment}");
                objects.push(Difference { subject, title, details });
            }
        }
        let mut files = Vec::new();
        for path in BTreeSet::from_iter(self.files.keys().chain(signed.files.keys())) {
            let details = compare_files(signed.files.get(path), self.files.get(path));
            if !details.is_empty() {
                files.push(Difference { subject: path.clone(), title: path.clone(), details });
            }
        }
        Differences { objects, files }
    }
}

impl Differences {
    /// `Deployment shop/web and 2 more`. Files are named only if no object differs.
    pub(super) fn subjects(&self) -> Option<String> {
        let all = if self.objects.is_empty() { &self.files } else { &self.objects };
        let subjects = BTreeSet::from_iter(all.iter().map(|difference| &difference.subject));
        let first = &all.first()?.subject;
        Some(match subjects.len() - 1 {
            0 => first.clone(),
            more => format!("{first} and {more} more"),
        })
    }

    /// Each object and file, with its details indented below it.
    pub(super) fn lines(&self) -> Vec<String> {
        let mut lines = Vec::new();
        for Difference { title, details, .. } in self.objects.iter().chain(&self.files) {
            lines.push(title.clone());
            lines.extend(details.iter().take(MAX_DETAILS).map(|detail| format!("  {detail}")));
            if let more @ 1.. = details.len().saturating_sub(MAX_DETAILS) {
                lines.push(format!("  and {more} more"));
            }
        }
        if let more @ 1.. = lines.len().saturating_sub(MAX_LINES) {
            lines.truncate(MAX_LINES);
            lines.push(format!("and {more} more lines"));
        }
        lines
    }
}

fn compare_objects(signed: Option<&ObjectChange>, current: Option<&ObjectChange>) -> Vec<String> {
    let Some(current) = current else {
        return Vec::from_iter(signed.map(|signed| format!("is no longer {}", action(signed))));
    };
    let Some(signed) = signed else {
        let mut details = vec![format!("is now {} too", action(current))];
        if !current.before.is_null() && !current.after.is_null() {
            let fields = diff::fields(&current.before, &current.after);
            details.extend(fields.iter().map(|FieldChange { path, before, after }| {
                format!("{path}: {} -> {}", value(before.as_ref()), value(after.as_ref()))
            }));
        }
        return details;
    };

    let mut details = Vec::new();
    if signed.actions != current.actions {
        details.push(format!("is now {}, and not {}", action(current), action(signed)));
    }
    if signed.class != current.class {
        details.push(format!("its class is now {}, and was {}", current.class, signed.class));
    }
    let new_flags = current.flags.difference(&signed.flags);
    details.extend(new_flags.map(|flag| format!("its change now has the flag {flag}")));
    if !signed.after.is_null() && !current.after.is_null() {
        // What other merges have changed is on both sides, and is not this pull request's doing.
        let by_others = diff::fields(&signed.before, &current.before);
        for field in diff::fields(&signed.after, &current.after) {
            if !by_others.contains(&field) {
                let [old, new] = [&field.before, &field.after].map(|side| value(side.as_ref()));
                details.push(format!("{}: you signed {old}, now {new}", field.path));
            }
        }
    }
    details
}

fn action(change: &ObjectChange) -> &'static str {
    match ChangeKind::from_steps(&change.actions) {
        ChangeKind::NoOp => "affected",
        ChangeKind::Create => "created",
        ChangeKind::Update => "changed",
        ChangeKind::Delete => "deleted",
        ChangeKind::Replace => "replaced",
    }
}

fn value(value: Option<&Value>) -> String {
    let text = value.map_or_else(|| "nothing".to_owned(), Value::to_string);
    if text.chars().count() <= MAX_VALUE_CHARACTERS {
        return text;
    }
    text.chars().take(MAX_VALUE_CHARACTERS).chain("…".chars()).collect()
}

fn compare_files(signed: Option<&FileEdit>, current: Option<&FileEdit>) -> Vec<String> {
    let Some(current) = current else { return vec!["is no longer edited".to_owned()] };
    let signed_lines = signed.map_or(&[][..], |signed| signed.lines.as_slice());
    let mut details = Vec::from_iter(signed.is_none().then(|| "is now edited too".to_owned()));
    for line in lines_beyond(signed_lines, &current.lines) {
        let verb = if line.is_new() { "adds" } else { "removes" };
        details.push(format!("no longer {verb}: {}", readable(line)));
    }
    for line in lines_beyond(&current.lines, signed_lines) {
        let verb = if line.is_new() { "adds" } else { "removes" };
        details.push(format!("now {verb}: {}", readable(line)));
    }
    if details.is_empty() && signed != Some(current) {
        details.push("is edited in another way or place, which the review shows".to_owned());
    }
    details
}

/// The `lines` that are left when each of the `others` has cancelled an equal one.
fn lines_beyond<'l>(lines: &'l [SourceLine], others: &[SourceLine]) -> Vec<&'l SourceLine> {
    let key = |line: &SourceLine| match line {
        SourceLine::Shown(text) => (text.clone(), None),
        SourceLine::Hidden { start, sha256 } => (start.clone(), Some(*sha256)),
    };
    let mut unused: BTreeMap<_, usize> = BTreeMap::new();
    for line in others {
        *unused.entry(key(line)).or_default() += 1;
    }
    let mut left = Vec::new();
    for line in lines {
        match unused.get_mut(&key(line)).filter(|count| **count > 0) {
            Some(count) => *count -= 1,
            None => left.push(line),
        }
    }
    left
}

fn readable(line: &SourceLine) -> String {
    let text = line.visible().unwrap_or_default().trim_end_matches(['\r', '\n']);
    match line {
        SourceLine::Shown(_) => text.to_owned(),
        SourceLine::Hidden { .. } => format!("{text}(hidden)"),
    }
}

fn edited_lines(file: &FileChange) -> Vec<SourceLine> {
    let [before, after] =
        [&file.before, &file.after].map(|text| text.as_deref().unwrap_or_default());
    let lines = diff::hunks(before, after).into_iter().flat_map(|hunk| hunk.lines);
    let edited = lines.filter(|line| line.side != Side::Both);
    edited.map(|line| SourceLine::Shown(format!("{}{}\n", line.side.sign(), line.text))).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn edit(lines: &[&str]) -> FileEdit {
        let lines = lines.iter().map(|line| SourceLine::Shown(format!("{line}\n"))).collect();
        FileEdit { lines, diffs: Vec::new() }
    }

    #[test]
    fn no_other_edit_of_a_file_passes_for_the_signed_one() {
        let signed = edit(&["-a", "+b", "+c"]);
        for (current, told) in [
            (&["-a", "+b", "+c"][..], ""),
            (&["-a", "+b", "+d"], "no longer adds: c; now adds: d"),
            (&["-a", "+b", "+c", "+c"], "now adds: c"),
            (&["-a", "-b", "+c"], "no longer adds: b; now removes: b"),
            (&["-a", "+c", "+b"], "is edited in another way or place, which the review shows"),
        ] {
            assert_eq!(compare_files(Some(&signed), Some(&edit(current))).join("; "), told);
        }
        assert_eq!(compare_files(Some(&signed), None), ["is no longer edited"]);
        assert_eq!(compare_files(None, Some(&edit(&[]))), ["is now edited too"]);
    }
}
