//! Prints the review of a change as a comment: one list, which also fits a narrow screen. Untrusted
//! text goes in code spans or fenced blocks, where it is not interpreted.

use countersign_manifest::document::effect::Class;

use super::field_values::ShownField;
use super::findings::PolicyFinding;
use super::image_items::{self, ImageItem};
use super::object::Part;
use super::plan_status::StatusLines;
use super::rows::Row;
use super::{ChangeReview, Gap};
use crate::comment::sentence;
use crate::escape::{code_span, longest_run};
use crate::excerpt::Excerpt;
use crate::field_change::FieldView;
use crate::sanitize::{TextKind, escape_workflow_command, sanitize};
use crate::span::{self, Line, Span};
use crate::text_diff::{DiffLine, FileDiff};
use crate::view_model::StatusSummary;
use crate::{Detail, labels};

/// GitHub allows 65,536 characters, and the poster may add some.
const MAX_COMMENT_BYTES: usize = 60_000;
/// What stands above the list may take this much, and so may each kind of thing below it.
const MAX_SECTION_BYTES: usize = 6_000;
/// The details of a harmless row beyond these fold. What a rule is about comes first.
const MAX_OPEN_DETAILS: usize = 8;
/// The diff of a text in a harmless row folds if it has more lines.
const MAX_OPEN_LINES: usize = 20;
/// A longer list follows the verdict of a check, so that the verdict stays on the first screen.
const MAX_LINES_ABOVE_VERDICT: usize = 8;
/// The details of a gap are cut at this width.
const MAX_GAP_COLUMNS: usize = 400;

/// An item of the list, with and without its details.
struct Item {
    brief: String,
    whole: String,
}

impl ChangeReview<'_> {
    /// The review as Markdown. Unless it is full, it fits a comment.
    pub fn markdown(&self) -> String {
        self.markdown_with(None)
    }

    /// With the `verdict` of a check, which is Markdown, the plans and their digests are folded.
    pub(crate) fn markdown_with(&self, verdict: Option<&str>) -> String {
        let printer = Printer { detail: self.context.detail };
        let alarm = self.headline.alarm.as_ref().map(|word| format!("⚠️ **{word}**"));
        let mut head = vec![alarm.unwrap_or_default() + &printer.line(&self.headline.line)];
        head.extend(self.headline.errors.iter().map(|error| printer.line(&error.line())));
        let head = printer.paragraphs(head);

        let mut findings = Vec::new();
        for finding in &self.findings {
            let PolicyFinding { severity, message, .. } = &finding.item;
            let mut text = format!("**{}**{}", severity.word(), printer.line(&finding.title()));
            if !message.is_empty() {
                text.push_str(&format!("<br>{}", printer.line(message)));
            }
            findings.push(text);
        }
        let mut notes: Vec<String> =
            self.omitted.iter().chain(&self.origin).map(|line| printer.line(line)).collect();
        notes.extend(self.notes.iter().filter_map(|note| printer.inline(&note.part())));
        let closing = self.closing.iter().map(|line| printer.line(line)).collect();
        let mut gaps: Vec<String> =
            self.unread.iter().map(|unread| printer.line(&unread.line())).collect();
        gaps.extend(self.context.gaps.iter().map(gap));
        let StatusLines { plans, common } = StatusLines::new(&self.statuses, false);
        let mut statuses: Vec<String> =
            plans.iter().map(|(summary, lines)| printer.status(summary, lines)).collect();
        statuses.extend(common.iter().map(|line| printer.line(line)));
        let mut statuses = printer.paragraphs(statuses);
        if verdict.is_some() {
            statuses = folded("Plans and digests", &statuses);
        }
        let verdict = verdict.unwrap_or_default();
        let foot = [findings, notes, closing, gaps].map(|section| printer.paragraphs(section));
        let foot = foot.concat() + &statuses;

        let taken = head.len() + verdict.len() + foot.len();
        let room = printer.detail.limit(MAX_COMMENT_BYTES.saturating_sub(taken));
        let sources =
            printer.sources(&self.sources, if self.rows.is_empty() { room } else { room / 2 });
        let list = printer.list(&self.rows, room.saturating_sub(sources.len()));
        let text = if list.lines().count() <= MAX_LINES_ABOVE_VERDICT {
            format!("{head}{list}{verdict}{sources}{foot}")
        } else {
            format!("{head}{verdict}{list}{sources}{foot}")
        };
        match self.context.masker {
            Some(masker) => masker.mask_rendered(&text).to_string(),
            None => text,
        }
    }
}

#[derive(Clone, Copy)]
struct Printer {
    detail: Detail,
}

impl Printer {
    fn line(self, line: &[Span]) -> String {
        let render = |span: &Span| match span.is_prose() {
            true => format!("“{}”", sentence(&span.sanitized(self.detail))),
            false => span::markdown(std::slice::from_ref(span), self.detail),
        };
        line.iter().map(render).collect()
    }

    fn status(self, summary: &StatusSummary, own_lines: &[Line]) -> String {
        let mut title = format!("Plan {} for {}", code_span(&summary.name), summary.environment);
        title.extend(summary.states.iter().map(|state| format!(" **{}**", state.word())));
        let mut lines = vec![title];
        lines.extend(own_lines.iter().map(|line| self.line(line)));
        lines.push(format!("`sha256 {}`", summary.digest));
        lines.join("<br>")
    }

    /// As many as fit a section, and the count of the others.
    fn paragraphs(self, paragraphs: Vec<String>) -> String {
        let mut text = String::new();
        let mut left_out = 0;
        for paragraph in paragraphs {
            if text.len() + paragraph.len() > self.detail.limit(MAX_SECTION_BYTES) {
                left_out += 1;
            } else {
                text.push_str(&format!("{}\n\n", escape_workflow_command(&paragraph)));
            }
        }
        if left_out > 0 {
            text.push_str(&cut_notice(&labels::count(left_out, "more paragraph")));
        }
        text
    }

    /// The diffs that fit `room`, and the count of the others.
    fn sources(self, diffs: &[FileDiff], room: usize) -> String {
        let mut text = String::new();
        let mut left_out = 0;
        for diff in diffs {
            let block = format!("{}\n{}\n", self.line(&diff.title), fenced(diff));
            if text.len() + block.len() > room {
                left_out += 1;
            } else {
                text.push_str(&block);
            }
        }
        if left_out > 0 {
            text.push_str(&cut_notice(&labels::count(left_out, "more diff")));
        }
        text
    }

    /// The list in at most `room` bytes. The least serious rows lose their details first, and then go.
    fn list(self, rows: &[Row], room: usize) -> String {
        if rows.is_empty() {
            return String::new();
        }
        let items = self.items(rows);

        // Half of the room is kept for the details of the worst rows.
        let mut left = room;
        let fits_whole = items.iter().map(|item| item.whole.len()).sum::<usize>() <= room;
        let reserved = if fits_whole { 0 } else { room / 2 };
        let mut listed = Vec::new();
        for item in &items {
            let rest = left.checked_sub(item.brief.len()).filter(|rest| *rest >= reserved);
            if rest.is_none() && !fits_whole {
                break;
            }
            left = rest.unwrap_or_default();
            listed.push(item);
        }
        let mut list = String::new();
        for item in &listed {
            let more = item.whole.len().saturating_sub(item.brief.len());
            if fits_whole || more <= left {
                left = left.saturating_sub(more);
                list.push_str(&item.whole);
            } else {
                list.push_str(&item.brief);
            }
        }
        list.push('\n');
        if let left_out @ 1.. = items.len() - listed.len() {
            list.push_str(&cut_notice(&labels::count(left_out as u64, "less serious row")));
        }
        list
    }

    /// An item for each row, or for all rows of one image in the place of the first.
    fn items(self, rows: &[Row]) -> Vec<Item> {
        let images = image_items::find(rows);
        let mut items = Vec::new();
        let mut has_heading = false;
        for (position, row) in rows.iter().enumerate() {
            let image = images.iter().find(|image| image.rows.contains(&position));
            if !row.is_nested {
                has_heading = image.is_none();
            }
            let item = match image {
                Some(image) if image.rows.first() == Some(&position) => {
                    self.image_item(image, rows)
                }
                Some(_) => continue,
                None => self.item(row),
            };
            let depth = if row.is_nested && has_heading { 2 } else { 0 };
            items.push(Item {
                brief: indent(&item.brief, depth),
                whole: indent(&item.whole, depth),
            });
        }
        items
    }

    /// `- image: web: 1.4 -> 1.5 in Deployment shop/web (prod): restarts its pods; CronJob …`
    fn image_item(self, image: &ImageItem<'_>, rows: &[Row]) -> Item {
        let named = FieldView { label: "image".to_owned(), ..image.field.clone() };
        let head = format!("- change {}", self.inline(&Part::Field(named)).unwrap_or_default());
        let mut users = Vec::new();
        for row in image.rows.iter().filter_map(|position| rows.get(*position)) {
            let mut user =
                self.line(if row.members.is_empty() { &row.subject } else { &row.members });
            let places = (!row.places.is_empty()).then_some(&row.places);
            let remarks = Vec::from_iter(
                places.into_iter().chain(&row.description.effects).map(|line| self.line(line)),
            );
            if !remarks.is_empty() {
                user.push_str(&format!(" ({})", remarks.join("; ")));
            }
            users.push(user);
        }
        Item {
            brief: format!("{head} (details cut)\n"),
            whole: format!("{head} in {}\n", users.join("; in ")),
        }
    }

    /// `- **OUTAGE** destroy Service shop/web in prod: its clients …`, and its details below it.
    fn item(self, row: &Row) -> Item {
        let description = &row.description;
        let tags: String =
            description.risk.tags().iter().map(|tag| format!("**{tag}** ")).collect();
        let mut head = format!("- {tags}{} {}", description.mark.word(), self.line(&row.subject));
        if !row.places.is_empty() {
            head.push_str(&format!(" in {}", self.line(&row.places)));
        }
        let mut summary = Vec::from_iter(description.effects.iter().map(|line| self.line(line)));
        let is_harmless = !description.risk.is_dangerous() && description.risk.flags.is_empty();
        // Any field may be the cause of a higher class, or of a flag.
        let may_fold = is_harmless && description.risk.class < Class::Disruptive;
        let (mut details, mut rest) = (Vec::new(), Vec::new());
        for (position, part) in description.parts.iter().enumerate() {
            let may_fold = may_fold && !part.field().is_some_and(FieldView::is_essential);
            let side =
                if may_fold && position >= MAX_OPEN_DETAILS { &mut rest } else { &mut details };
            side.extend(self.detail(part, may_fold));
        }
        // The only field stands beside its object, so that a new image is one line.
        if let [part] = description.parts.as_slice()
            && let Some(field) = part.field().and_then(|_| self.inline(part))
            && is_harmless
        {
            summary.insert(0, field);
            details.clear();
        }
        let with_summary = |summary: &[String]| match summary {
            [] => head.clone(),
            summary => format!("{head}: {}", summary.join("; ")),
        };

        let mut body = String::new();
        if !row.members.is_empty() {
            body.push_str(&format!("- {}\n", self.line(&row.members)));
        }
        body.push_str(&details.concat());
        if !rest.is_empty() {
            body.push_str(&folded(&format!("{} more", rest.len()), &rest.concat()));
        }

        let whole = format!("{}\n{}", with_summary(&summary), indent(&body, 2));
        let notice = if body.is_empty() { "" } else { " (details cut)" };
        let brief = format!("{}{notice}\n", with_summary(&summary));
        Item { brief, whole }
    }

    /// A part as an item of a list.
    fn detail(self, part: &Part, may_fold: bool) -> Option<String> {
        if let Some(text) = self.inline(part) {
            return Some(format!("- {text}\n"));
        }
        let ShownField::Lines(diff) = ShownField::new(part.field()?, self.detail) else {
            return None;
        };
        let title = if diff.title.is_empty() { "text".to_owned() } else { self.line(&diff.title) };
        let mut block = fenced(&diff);
        if may_fold && diff.lines.len() > MAX_OPEN_LINES {
            block = folded(&format!("{} lines", diff.lines.len()), &block);
        }
        Some(format!("- {title}:\n{}", indent(&block, 2)))
    }

    /// A part on one line; `None` for a text that is compared by line.
    fn inline(self, part: &Part) -> Option<String> {
        match part {
            Part::Note(line) | Part::Counted(line) => Some(self.line(line)),
            Part::Quote(quote) => {
                let mut lines: Vec<String> = quote
                    .lines
                    .iter()
                    .map(|line| self.line(&[Span::Untrusted(line.clone())]))
                    .collect();
                if quote.more > 0 {
                    lines.push(format!("and {}", labels::count(quote.more as u64, "more line")));
                }
                Some(format!("{}: {}", quote.by, lines.join(" / ")))
            }
            Part::Field(view) if view.is_text => None,
            Part::Field(view) => match ShownField::new(view, self.detail) {
                ShownField::Values(label, values) => Some(field(&label, &values)),
                ShownField::Lines(_) => None,
            },
        }
    }
}

fn folded(summary: &str, body: &str) -> String {
    format!("<details><summary>{summary}</summary>\n\n{body}\n</details>\n\n")
}

/// Makes lines a part of the item above them.
fn indent(text: &str, columns: usize) -> String {
    let indented = |line: &str| match line {
        "" => "\n".to_owned(),
        line => format!("{:columns$}{line}\n", ""),
    };
    text.lines().map(indented).collect()
}

fn cut_notice(what: &str) -> String {
    format!("This comment has no room for {what}. The review in a terminal has everything.\n\n")
}

fn gap(Gap { lead, details, advice }: &Gap) -> String {
    let details = sanitize(details, TextKind::Prose, MAX_GAP_COLUMNS);
    let details = code_span(&span::with_cluster_parameter(details));
    format!("**{lead}:** {details}. {advice}").trim_end().to_owned()
}

fn field(label: &str, values: &[Option<Excerpt>; 2]) -> String {
    let shown = values.iter().flatten().map(|Excerpt { text, whole }| {
        code_span(text) + &whole.as_ref().map(|whole| format!(" ({whole})")).unwrap_or_default()
    });
    let word = match values {
        [None, _] => "adds ",
        [_, None] => "removes ",
        [Some(_), Some(_)] => "",
    };
    format!("{word}{}: {}", code_span(label), shown.collect::<Vec<_>>().join(" -> "))
}

fn fenced(diff: &FileDiff) -> String {
    if diff.lines.is_empty() {
        return String::new();
    }
    let line = |line: &DiffLine| {
        let line = match line {
            DiffLine::Meta(text) => text.clone(),
            DiffLine::Text(side, _, text) => format!("{}{text}", side.sign()),
        };
        format!("{}\n", escape_workflow_command(&line))
    };
    let body: String = diff.lines.iter().map(line).collect();
    // CommonMark 4.5: a block ends at a fence that is at least as long.
    let fence = "`".repeat((longest_run(&body, '`') + 1).max(3));
    format!("{fence}diff\n{body}{fence}\n")
}
