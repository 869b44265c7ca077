//! The values that the rows of a review show, to tell which edited lines they account for.

use std::collections::{HashMap, HashSet};

use countersign_manifest::document::json::{all_strings, text};
use countersign_manifest::{Limits, read};
use countersign_plan::diff::{self, Segment, Side};
use countersign_risk::objects::class::generated_stem;
use serde_json::Value;

use super::assignments::{
    Assignment, assignments, blocks_on_one_side, edited_blocks, line_with_other_end,
    only_replacement, opened_block, replaced_values, unfold,
};
use super::bulk;
use super::comments::{comment_in, without_comment};
use super::rows::Entry;
use crate::text_diff::{DiffLine, texts_on};

/// The changed lines of one file for which the rows have a field.
#[derive(Default)]
pub(super) struct MatchedLines(HashSet<Assignment>);

impl MatchedLines {
    pub(super) fn add(&mut self, lines: &[DiffLine]) {
        self.0.extend(assignments(lines, ':'));
    }

    /// Whether a hunk only makes the same edits at another place.
    pub(super) fn are_repeated_by(&self, lines: &[DiffLine]) -> bool {
        let edits = assignments(lines, ':');
        !edits.is_empty() && edits.iter().all(|edit| self.0.contains(edit))
    }
}

/// The changed values of all rows.
#[derive(Default)]
pub(super) struct RowValues {
    /// How many lines each can still account for.
    assignments: HashMap<Assignment, usize>,
    /// The names and values of the lines that an edited text has on both sides.
    kept_lines: HashSet<[String; 2]>,
    /// The names and the values of the assignments.
    terms: HashSet<String>,
    /// Their words, and those in the names of the objects.
    words: HashSet<String>,
    /// The names of the fields that enclose them.
    blocks: HashSet<String>,
    /// The comments inside their texts.
    comments: HashSet<String>,
    /// The lines of their new texts, each with the next one.
    line_pairs: HashSet<[String; 2]>,
    /// The kinds and names of the objects.
    objects: HashSet<[String; 2]>,
    /// Whether one of them is a definition whose schema is edited.
    has_edited_schema: bool,
}

impl RowValues {
    pub(super) fn new<'e>(entries: impl IntoIterator<Item = &'e Entry<'e>>) -> Self {
        let mut values = Self::default();
        for entry in entries.into_iter().filter(|entry| entry.first.has_effect()) {
            let change = &entry.first.change;
            values.words.extend(words(&change.id.name).map(str::to_owned));
            for id in entry.first.renamed_to.iter().chain([&entry.id]) {
                values.objects.insert([id.kind.clone(), id.name.clone()]);
            }
            // Its successor has no row, so nothing shows which of its lines go.
            if change.after.is_null() && generated_stem(&change.id).is_some() {
                values.words.extend(all_strings(&change.before).flat_map(words).map(str::to_owned));
                continue;
            }
            let mut edited_texts = HashSet::new();
            for difference in diff::structural(&change.before, &change.after) {
                values.has_edited_schema |= bulk::is_definition(change)
                    && difference.path.as_str().starts_with("/spec/versions");
                values.blocks.extend(difference.path.segments());
                // A document inside a text has many differences, all with the path of that text.
                let texts = [&change.before, &change.after]
                    .map(|side| text(side, difference.path.as_str()));
                if texts.iter().all(|text| text.trim_end().contains('\n')) {
                    values.terms.extend(difference.path.segments().last());
                    if edited_texts.insert(difference.path.clone()) {
                        values.add_edited_text(texts);
                    }
                    continue;
                }
                let name = match difference.segments.last() {
                    Some(Segment::Member(name)) => name.as_str(),
                    Some(Segment::Item(_) | Segment::OnlyItem(_)) | None => "",
                };
                for (is_new, side) in [(false, &difference.before), (true, &difference.after)] {
                    side.iter().for_each(|value| values.add(is_new, name, value));
                }
            }
        }
        values
    }

    fn add_edited_text(&mut self, [before, after]: [&str; 2]) {
        let lines = diff::hunks(before, after).into_iter().flat_map(|hunk| hunk.lines);
        for line in lines.filter(|line| line.side != Side::Both) {
            self.add_line(line.side == Side::After, line.text);
        }
        self.blocks.extend(after.lines().filter_map(opened_block).map(str::to_owned));
        let old_lines: HashSet<&str> = before.lines().collect();
        let kept = after.lines().filter(|line| old_lines.contains(line));
        let kept = kept.filter_map(|line| Assignment::parse(true, line, ':'));
        self.kept_lines.extend(kept.map(|line| [line.name, line.value]));
    }

    fn add_line(&mut self, is_new: bool, line: &str) {
        self.words.extend(words(line).map(str::to_owned));
        self.comments.extend(comment_in(line).map(str::to_owned));
        if let Some(assignment) = Assignment::parse(is_new, line, ':') {
            *self.assignments.entry(assignment).or_default() += 1;
        }
    }

    fn add(&mut self, is_new: bool, name: &str, value: &Value) {
        self.terms.insert(name.to_owned());
        self.words.extend(words(name).map(str::to_owned));
        let value = match value {
            Value::Object(members) => {
                return members.iter().for_each(|(name, member)| self.add(is_new, name, member));
            }
            Value::Array(items) => return items.iter().for_each(|item| self.add(is_new, "", item)),
            Value::String(text) => text.clone(),
            Value::Null | Value::Bool(_) | Value::Number(_) => value.to_string(),
        };
        self.words.extend(words(&value).map(str::to_owned));
        self.terms.insert(value.clone());
        if value.contains('\n') {
            value.lines().for_each(|line| self.add_line(is_new, line));
            self.line_pairs.extend(pairs_of_lines(&value).filter(|_| is_new));
        }
        // A diff may have it as a folded text.
        let folded = unfold(value.lines());
        if folded != value {
            *self.assignments.entry(Assignment::new(is_new, name, &folded)).or_default() += 1;
        }
        let assignment = Assignment::new(is_new, name, &value);
        *self.assignments.entry(assignment).or_default() += 1;
    }

    /// Whether the rows have a word that a diff adds or removes, and all the values that it replaces.
    pub(super) fn reflect(&self, lines: &[DiffLine]) -> bool {
        let replaced = replaced_values(lines);
        let mut shared = changed_words(lines).into_iter().filter(|word| self.words.contains(*word));
        shared.any(|word| !replaced.is_empty() || !is_common(word))
            && replaced.iter().all(|line| self.have_value(line))
    }

    /// Whether a diff adds or removes words, and the rows do not reflect that.
    pub(super) fn leave_out(&self, lines: &[DiffLine]) -> bool {
        !changed_words(lines).is_empty() && !self.reflect(lines)
    }

    /// Whether a diff changes several fields, and the rows lack a value that it replaces.
    pub(super) fn lack_one_setting_of(&self, lines: &[DiffLine]) -> bool {
        let replaced = replaced_values(lines);
        assignments(lines, ':').len() > 2 && !replaced.iter().all(|line| self.have_value(line))
    }

    /// Whether a diff gives a field a value that no row has. A switch or a count needs a field of its name.
    pub(super) fn lack_new_text_of(&self, lines: &[DiffLine]) -> bool {
        let all: HashSet<Assignment> = assignments(lines, ':').into_iter().collect();
        all.iter().any(|line| {
            let is_switch_of_row = is_common(&line.value) && self.terms.contains(&line.name);
            line.is_new
                && !line.name.is_empty()
                && !is_switch_of_row
                && !line.value.starts_with(['{', '[', '('])
                && !all.contains(&Assignment::new(false, &line.name, &line.value))
                && !self.have_value(line)
        })
    }

    /// Whether a diff removes a setting, and no row has its name.
    pub(super) fn lack_removed_setting_of(&self, lines: &[DiffLine]) -> bool {
        let all = assignments(lines, ':');
        let kept: HashSet<&str> =
            all.iter().filter(|line| line.is_new).map(|line| line.name.as_str()).collect();
        all.iter().any(|line| {
            !kept.contains(line.name.as_str())
                && !words(&line.name).all(|word| self.words.contains(word))
        })
    }

    /// A build may give a value another name, or put it into a longer text.
    fn have_value(&self, line: &Assignment) -> bool {
        if self.assignments.contains_key(line) {
            return true;
        }
        let mut fields = self.assignments.keys().filter(|field| field.is_new == line.is_new);
        if is_common(&line.value) {
            let tag = format!(":{}", line.value);
            return line.name.to_lowercase().ends_with("tag")
                && fields.any(|field| field.value.ends_with(&tag));
        }
        fields.any(|field| field.value.contains(&line.value))
    }

    /// Whether a diff replaces one value, and the rows have both as the tags of images.
    pub(super) fn have_replacement(&self, lines: &[DiffLine]) -> bool {
        only_replacement(lines).is_some_and(|[_, old, new]| {
            let tags = [old, new].map(|tag| format!(":{tag}"));
            tags.iter().all(|tag| self.terms.iter().any(|term| term.ends_with(tag.as_str())))
        })
    }

    /// Whether a hunk lies in the manifest of an object that has a row, and the rows have all its new and
    /// lost words. The other lines are then only indented or ordered anew.
    pub(super) fn have_object(&self, lines: &[DiffLine]) -> bool {
        let texts = Vec::from_iter(texts_on(Side::Both, lines).chain(texts_on(Side::After, lines)));
        let words = changed_words(lines);
        self.objects.contains(&kind_and_name(&texts).map(str::to_owned))
            && !texts.contains(&"---")
            && !words.is_empty()
            && words.iter().all(|word| self.words.contains(*word))
    }

    /// Whether a diff adds or removes an object that has no row. Any two manifests share some words.
    pub(super) fn lack_object_of(&self, lines: &[DiffLine]) -> bool {
        [Side::Before, Side::After].into_iter().any(|side| {
            let texts = Vec::from_iter(texts_on(side, lines));
            let mut declared = texts.split(|text| *text == "---").map(kind_and_name);
            declared.any(|[kind, name]| {
                !matches!(kind, "" | "Kustomization" | "Component") && !self.may_have(kind, name)
            })
        })
    }

    /// Whether a hunk edits a block in the `spec` of a manifest that no row has, as where a patch replaces
    /// that block. Another object may get the same value by chance.
    pub(super) fn lack_block_of(&self, hunk: &[DiffLine]) -> bool {
        self.lack_any_of(&edited_blocks(hunk), hunk)
    }

    /// The same for a block that comes or goes, beside which the hunk may have an edit that a row shows.
    pub(super) fn lack_whole_block_of(&self, hunk: &[DiffLine]) -> bool {
        self.lack_any_of(&blocks_on_one_side(hunk), hunk)
    }

    fn lack_any_of(&self, blocks: &[&str], hunk: &[DiffLine]) -> bool {
        let is_in_spec = hunk.iter().any(|line| match line {
            DiffLine::Text(_, _, text) => text == "spec:",
            DiffLine::Meta(place) => place.starts_with("@@ spec"),
        });
        let is_known = |block: &str| {
            self.blocks.contains(block) || words(block).all(|word| self.words.contains(word))
        };
        is_in_spec && !blocks.iter().copied().all(is_known)
    }

    /// A build may extend a name, or fill it in.
    fn may_have(&self, kind: &str, name: &str) -> bool {
        let fixed_part = name.split(['{', '$', '&', '(', ' ']).next().unwrap_or_default();
        self.objects
            .iter()
            .any(|[own_kind, own_name]| own_kind == kind && own_name.contains(fixed_part))
    }

    /// Whether a hunk lies in the schema of a definition, and the rows reflect it.
    pub(super) fn have_schema(&self, hunk: &[DiffLine]) -> bool {
        let is_in_schema = matches!(hunk.first(), Some(DiffLine::Meta(place)) if place.contains("> openAPIV3Schema"));
        is_in_schema && self.has_edited_schema && !self.leave_out(hunk)
    }

    /// Whether a new text of a row has these two lines, one after the other.
    pub(super) fn have_lines(&self, lines: [&str; 2]) -> bool {
        self.line_pairs.contains(&lines.map(|line| line.trim().to_owned()))
    }

    /// Whether a comment is part of a text that a row shows.
    pub(super) fn have_comment(&self, comment: &str) -> bool {
        self.comments.contains(comment)
    }

    /// Whether each changed line is a field of a row, with the same value. A field counts only once.
    pub(super) fn take_fields(&mut self, lines: &[DiffLine]) -> bool {
        let assignments = assignments(lines, ':');
        let mut has_all = !assignments.is_empty();
        let all: HashSet<Assignment> = assignments.iter().cloned().collect();
        let last_line = line_with_other_end(lines);
        for assignment in assignments {
            // The diff of a file may remove and add its last line, or one that the diff of its text keeps.
            let line = [assignment.name.clone(), assignment.value.clone()];
            let is_realigned = all
                .contains(&Assignment { is_new: !assignment.is_new, ..assignment.clone() })
                && (last_line.as_ref() == Some(&line) || self.kept_lines.contains(&line));
            // A build prints the number `1.0` as `1`.
            let whole = assignment
                .value
                .strip_suffix(".0")
                .map(|whole| Assignment::new(assignment.is_new, &assignment.name, whole));
            if !self.take(&assignment)
                && !is_realigned
                && !whole.is_some_and(|whole| self.take(&whole))
            {
                let parts = parts_of(&assignment);
                has_all &= !parts.is_empty() && parts.iter().all(|part| self.take(part));
            }
        }
        has_all
    }

    fn take(&mut self, assignment: &Assignment) -> bool {
        let Some(count @ 1..) = self.assignments.get_mut(assignment) else { return false };
        *count -= 1;
        true
    }

    /// Whether each changed line of HCL sets an attribute or a value that a row has. Its expression
    /// rarely equals the value.
    pub(super) fn have_attributes(&self, lines: &[DiffLine]) -> bool {
        let is_shown = |term: &String| !term.is_empty() && self.terms.contains(term);
        // Some row has `true` or `1` by chance.
        let is_distinct =
            |value: &str| value.len() > "false".len() && value.parse::<f64>().is_err();
        let assignments = assignments(lines, '=');
        !assignments.is_empty()
            && assignments.iter().all(|line| {
                is_shown(&line.name) || (is_distinct(&line.value) && is_shown(&line.value))
            })
    }
}

/// The values inside `[a, b]` or `{a: b}`; empty for a scalar.
fn parts_of(line: &Assignment) -> Vec<Assignment> {
    if !line.value.starts_with(['[', '{']) {
        return Vec::new();
    }
    let mut values = RowValues::default();
    for document in read::documents(&line.value, &Limits::default()).unwrap_or_default() {
        values.add(line.is_new, &line.name, &document.value);
    }
    values.assignments.into_keys().collect()
}

fn pairs_of_lines(text: &str) -> impl Iterator<Item = [String; 2]> {
    let lines = text.lines().map(|line| line.trim().to_owned());
    lines.clone().zip(lines.skip(1)).map(<[String; 2]>::from)
}

/// What the lines of one manifest say; empty where they do not.
fn kind_and_name<'t>(lines: &[&'t str]) -> [&'t str; 2] {
    ["kind: ", "  name: "].map(|key| {
        let value = lines.iter().find_map(|line| line.strip_prefix(key));
        value.unwrap_or_default().trim_matches(['"', '\''])
    })
}

fn words(text: &str) -> impl Iterator<Item = &str> {
    text.split(|c: char| !c.is_alphanumeric()).filter(|word| !word.is_empty())
}

/// Whether some row may have this word by chance.
fn is_common(word: &str) -> bool {
    matches!(word, "true" | "false") || word.bytes().all(|byte| byte.is_ascii_digit())
}

/// The words that are on one side only, outside comments.
fn changed_words(lines: &[DiffLine]) -> Vec<&str> {
    let [old, new] = [Side::Before, Side::After].map(|side| -> HashSet<&str> {
        texts_on(side, lines).map(without_comment).flat_map(words).collect()
    });
    old.symmetric_difference(&new).copied().collect()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_line_that_only_the_diff_of_the_file_moves_needs_no_field() {
        let explains = |moved: &str| {
            let mut values = RowValues::default();
            values.add_edited_text(["a: 1\nkept: 2\n", "kept: 2\na: 3\n"]);
            let lines = [
                (Side::Before, "a: 1"),
                (Side::Before, moved),
                (Side::After, moved),
                (Side::After, "a: 3"),
            ];
            values.take_fields(&lines.map(|(side, text)| DiffLine::Text(side, 0, text.to_owned())))
        };
        assert!(explains("kept: 2") && !explains("elsewhere: 2"));
    }

    #[test]
    fn a_line_of_a_module_is_not_explained_by_a_common_value() {
        let mut values = RowValues::default();
        values.add(true, "", &json!({"enabled": true, "size": 1, "zone": "eu-north"}));
        let is_explained =
            |line: &str| values.have_attributes(&[DiffLine::Text(Side::After, 0, line.to_owned())]);
        assert!(is_explained("size = var.size") && is_explained("place = \"eu-north\""));
        assert!(!is_explained("prevent_destroy = true") && !is_explained("retries = 1"));
    }
}
