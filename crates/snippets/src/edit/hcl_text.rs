//! Writes edits of the tree of an HCL file into its text. All other text stays as it is.

use std::ops::Range;

use super::compare::Edit;
use super::hcl::{parse, written_entries};
use super::node::{Node, Shape};
use super::readings::Format;
use super::{EditError, indent, line_start, reindent};

/// An HCL file that a snippet is applied to.
pub(super) struct HclFile<'f> {
    pub(super) text: &'f str,
    pub(super) snippet: &'f str,
    pub(super) root: &'f Node,
}

/// A child of a block, object or array after the edits.
enum Entry<'n> {
    Kept(&'n Node),
    Removed(&'n Node),
    New(&'n Node),
}

impl Format for HclFile<'_> {
    fn original(&self) -> &str {
        self.text
    }

    fn render(&self, edits: &[Edit<'_>]) -> Result<String, EditError> {
        let text = self.write(self.root, edits);
        match parse(&text) {
            Some(_) => Ok(text),
            None => Err(EditError::Unclear("the result would not be valid HCL".to_owned())),
        }
    }

    fn faults(&self, edits: &[Edit<'_>]) -> Vec<String> {
        let body = parse(&self.write(self.root, edits)).unwrap_or_default();
        let mut found = Vec::new();
        for block in body.blocks() {
            let has = |name: &str| block.body.has_attribute(name);
            if has("count") && has("for_each") {
                found.push("`count` excludes `for_each`".to_owned());
            }
            for (kind, name) in [("module", "source"), ("output", "value")] {
                if block.has_ident(kind) && !has(name) {
                    found.push(format!("`{kind}` needs `{name}`"));
                }
            }
        }
        found
    }
}

impl HclFile<'_> {
    fn slice(&self, range: Range<usize>) -> &str {
        self.text.get(range).unwrap_or_default()
    }

    /// The indentation of the line of the file that has this offset.
    fn indent_at(&self, offset: usize) -> usize {
        indent(self.slice(line_start(self.text, offset)..offset))
    }

    /// Text of the snippet, for a line with this indentation.
    fn copy(&self, range: &Range<usize>, column: usize) -> String {
        let start = line_start(self.snippet, range.start);
        let from = indent(self.snippet.get(start..range.start).unwrap_or_default());
        let text = self.snippet.get(range.clone()).unwrap_or_default();
        // Indentation is a part of the value of `<<EOT`, unlike that of `<<-EOT`.
        let is_literal = text.contains("<<") && !text.contains("<<-");
        let lines = text.lines().enumerate().map(|(index, line)| {
            if index == 0 || is_literal { line.to_owned() } else { reindent(line, from, column) }
        });
        lines.filter(|line| line.trim() != "# ...").collect::<Vec<_>>().join("\n")
    }

    /// The text of a node's value after the edits.
    fn write(&self, node: &Node, edits: &[Edit<'_>]) -> String {
        for edit in edits {
            if let Edit::Replace { old, new } = edit
                && old.is(node)
            {
                return self.copy(&new.span, self.indent_at(old.span.start));
            }
        }
        let entries = entries(node, edits);
        let is_reshaped = entries.iter().any(|entry| !matches!(entry, Entry::Kept(_)));
        if is_reshaped && !self.has_line_per_child(node) {
            return self.write_anew(node, &entries, edits);
        }

        let (mut out, mut done) = (String::new(), node.span.start);
        for entry in &entries {
            match entry {
                Entry::Kept(child) => {
                    out.extend([self.slice(done..child.span.start), &self.write(child, edits)]);
                    done = child.span.end;
                    if is_reshaped {
                        let rest = self.slice(done..self.line_end(done));
                        let lacks_comma = node.is_list() && !rest.trim_start().starts_with(',');
                        out.extend([if lacks_comma { "," } else { "" }, rest]);
                        done = self.line_end(done);
                    }
                }
                Entry::Removed(child) => {
                    let before = self.slice(done..line_start(self.text, child.entry.start));
                    // The empty line that set it apart goes with it.
                    out.push_str(before.strip_prefix('\n').unwrap_or(before));
                    done = self.line_end(child.entry.end);
                }
                Entry::New(new) => {
                    if done == node.span.start && !node.is(self.root) {
                        done = self.line_end(done);
                        out.push_str(self.slice(node.span.start..done));
                    }
                    self.write_new_entry(node, new, &mut out);
                }
            }
        }
        out + self.slice(done..node.span.end)
    }

    fn write_new_entry(&self, parent: &Node, new: &Node, out: &mut String) {
        if !out.is_empty() && !out.ends_with('\n') {
            out.push('\n');
        }
        let is_block = new.shape == Shape::Map && new.span == new.entry && !parent.is_list();
        if is_block && !out.is_empty() {
            out.push('\n');
        }
        let comma = if parent.is_list() { "," } else { "" };
        let text = self.copy(&new.entry, parent.column);
        out.extend([&" ".repeat(parent.column), &text, comma, "\n"]);
    }

    /// Lays out a node that is empty, or has children on the line of a bracket or of each other.
    fn write_anew(&self, node: &Node, entries: &[Entry<'_>], edits: &[Edit<'_>]) -> String {
        let column = self.indent_at(node.span.start);
        let entry = |entry: &Entry<'_>| match entry {
            Entry::Kept(child) => Some(
                self.slice(child.entry.start..child.span.start).to_owned()
                    + &self.write(child, edits),
            ),
            Entry::New(new) => Some(self.copy(&new.entry, column + 2)),
            Entry::Removed(_) => None,
        };
        let texts: Vec<String> = entries.iter().filter_map(entry).collect();
        if node.is_list() {
            return format!("[{}]", texts.join(", "));
        }
        // Before the brace, a block has its type and labels.
        let header = self.slice(node.span.clone()).split('{').next().unwrap_or_default();
        let margin = " ".repeat(column);
        let lines: String = texts.iter().flat_map(|text| [&margin, "  ", text, "\n"]).collect();
        format!("{header}{{\n{lines}{margin}}}")
    }

    /// The offset after the line feed that follows an offset.
    fn line_end(&self, offset: usize) -> usize {
        self.slice(offset..self.text.len()).find('\n').map_or(self.text.len(), |at| offset + at + 1)
    }

    fn has_line_per_child(&self, node: &Node) -> bool {
        let has_own_lines = |child: &Node| {
            let before = self.slice(line_start(self.text, child.entry.start)..child.entry.start);
            before.trim().is_empty() && self.line_end(child.entry.end) < node.span.end
        };
        node.is(self.root)
            || (!node.children.is_empty()
                && node.children.iter().flat_map(written_entries).all(has_own_lines))
    }
}

/// The old and new children of a node, in the order of the text.
fn entries<'n>(node: &'n Node, edits: &[Edit<'n>]) -> Vec<Entry<'n>> {
    let is_removed =
        |child: &Node| edits.iter().any(|edit| matches!(edit, Edit::Remove(old) if old.is(child)));
    // Each with the offset that it is at. A new one comes before an old one with the same offset.
    let mut found: Vec<(usize, bool, Entry<'n>)> = Vec::new();
    for member in &node.children {
        for child in written_entries(member) {
            let is_gone = is_removed(member) || is_removed(child);
            let entry = if is_gone { Entry::Removed(child) } else { Entry::Kept(child) };
            found.push((child.entry.start, true, entry));
        }
    }
    for edit in edits {
        let Edit::Insert { parent, before, new } = edit else { continue };
        let is_own_blocks =
            parent.shape == Shape::Blocks && node.children.iter().any(|own| own.is(parent));
        if !parent.is(node) && !is_own_blocks {
            continue;
        }
        let next = before.and_then(|next| written_entries(next).first().map(|own| own.entry.start));
        let last_block = parent.children.last().filter(|_| is_own_blocks).map(|own| own.entry.end);
        let offset = next.or(last_block).unwrap_or(usize::MAX);
        found.extend(written_entries(new).into_iter().map(|new| (offset, false, Entry::New(new))));
    }
    found.sort_by_key(|(offset, is_old, _)| (*offset, *is_old));
    found.into_iter().map(|(.., entry)| entry).collect()
}
