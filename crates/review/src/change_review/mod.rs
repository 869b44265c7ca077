//! The review of a whole change: all its plans, whatever their targets and environments.
//!
//! Each change of each plan becomes an [`object::ObjectChange`]. Deletions and creations that are
//! nearly equal become renames, equal changes become one row, and the headline sums up the rows.
//! The printers only lay out what is here.

mod assignments;
mod bulk;
mod comments;
mod describer;
mod doubtful_deletions;
mod edits;
mod file_diffs;
mod field_values;
mod findings;
mod headline;
mod headline_gaps;
mod headline_width;
mod hooks;
mod ignored_edits;
mod image_items;
mod markdown;
mod layout_edits;
mod moved_lines;
mod new_object;
mod new_versions;
mod noise;
mod object;
mod opening;
mod places;
mod plan_changes;
mod plan_status;
mod refusals;
mod releases;
mod renames;
mod repeated_texts;
mod repeated_values;
mod replaced_words;
mod row_values;
mod rows;
mod text;
mod totals;
mod undeployed;
mod unread;
mod variables;

use std::collections::{HashMap, HashSet};
use std::hash::Hash;

use countersign_core::document::source_edit::SourceEdit;
use countersign_project::custody::masked::Masker;

use self::edits::{Edit, ShownEdits};
pub(crate) use self::field_values::ShownField;
pub(crate) use self::findings::{PolicyFinding, Severity};
use self::headline::Headline;
pub use self::headline::Lead;
pub(crate) use self::object::{Mark, Part};
pub(crate) use self::places::Placed;
use self::places::Places;
use self::plan_changes::PlanChanges;
pub(crate) use self::plan_status::PlanStatus;
pub(crate) use self::rows::Row;
pub use self::undeployed::is_workflow;
pub use self::unread::{fails_without_download, further_definitions, is_only_unset_variables};
use crate::span::{Line, Span, comma_list};
use crate::text_diff::{DiffLine, FileDiff};
use crate::{Detail, Page};

/// Up to this many edited files are named.
const MAX_SOURCES: usize = 3;

/// What is known about a change beside its plans.
#[derive(Clone, Copy, Debug, Default)]
pub struct ChangeContext<'c> {
    /// What is reviewed, such as `the uncommitted edits`. Untrusted text.
    pub subject: &'c str,
    /// The message of the reviewed commit, without its subject. Untrusted text, which is masked already.
    pub commit_message: &'c str,
    /// The edited files that the plans come from.
    pub sources: &'c [String],
    /// The edits that may be deployed, and that no plan has.
    pub unplanned_edits: &'c [SourceEdit],
    /// Edits that are not deployed, and are shown last.
    pub undeployed_edits: &'c [SourceEdit],
    /// The edited files in which only comments and layout change, sorted.
    pub layout_edits: &'c [String],
    /// What programs said about a broken build. Untrusted text, which is masked already.
    pub renderer_messages: &'c [String],
    /// What programs said about the other parts that were not built, which `gaps` tell.
    pub build_notes: &'c [String],
    /// Where the charts and bases come from that `--download` would get. Untrusted text, which is masked already.
    pub missing_downloads: &'c [String],
    /// Whether some of them are only named because they may use a file that was not understood.
    pub downloads_may_explain_files: bool,
    /// What the plans do not show.
    pub gaps: &'c [Gap],
    /// A sentence for the first line, if the gaps may hide an effect: `1 file was not understood.`
    pub gap_summary: Option<&'c str>,
    /// The changed paths of which all readers were rendered, sorted.
    pub rendered_paths: &'c [String],
    /// How many manifests of plain directories the change makes unreadable.
    pub broken_files: usize,
    /// Whether `countersign plan` would refuse the change, whatever the policies say.
    pub is_refused_by_plan: bool,
    /// Whether no project names the environments, so that a plan may have a default one.
    pub environments_are_guessed: bool,
    /// The names of folders in the edited paths that are those of environments, such as `staging`.
    pub environment_folders: &'c [&'c str],
    /// Whether the repository deploys to several clusters, so that even a single one is named.
    pub has_several_clusters: bool,
    /// Whether noise, bulk and the bodies of deleted objects are shown.
    pub detail: Detail,
    /// Whether the diffs of all sources follow the rows, and not only those that no row explains.
    pub shows_sources: bool,
    /// Whether the rules behind classes and findings are named.
    pub is_verbose: bool,
    /// Whether the lines of diffs stay whole, because no terminal shows the text.
    pub keeps_long_lines: bool,
    /// Hides secrets, for a review that leaves the machine.
    pub masker: Option<&'c Masker>,
}

impl ChangeContext<'_> {
    fn is_layout_edit(&self, path: &String) -> bool {
        self.layout_edits.binary_search(path).is_ok()
    }
}

/// Something that the plans of a change do not show.
#[derive(Clone, Debug)]
pub struct Gap {
    /// What kind of gap it is, such as `Not understood`.
    pub lead: &'static str,
    /// Untrusted text, which is masked already.
    pub details: String,
    /// How to close the gap; may be empty. Backticks enclose what to type.
    pub advice: &'static str,
}

/// The review of a change, ready to be printed.
#[derive(Debug)]
pub struct ChangeReview<'c> {
    pub(crate) context: ChangeContext<'c>,
    pub(crate) headline: Headline,
    /// The worst first.
    pub(crate) rows: Vec<Row>,
    /// Counts what only `--full` shows.
    pub(crate) omitted: Option<Line>,
    /// Which edits cause the change.
    pub(crate) origin: Option<Line>,
    /// Denials first.
    pub(crate) findings: Vec<Placed<PolicyFinding>>,
    /// What concerns a whole plan.
    pub(crate) notes: Vec<Placed<Part>>,
    /// How a denial can be accepted, and the line that begins with `Plan:`.
    pub(crate) closing: Vec<Line>,
    /// The diffs of the sources that are shown, each once.
    pub(crate) sources: Vec<FileDiff>,
    /// One for each saved plan.
    pub(crate) statuses: Vec<PlanStatus>,
    /// The parts of the plans that could not be built.
    pub(crate) unread: Vec<Placed<Line>>,
}

impl<'c> ChangeReview<'c> {
    /// Reviews the plans of one change.
    pub fn new(pages: &[Page<'_>], context: ChangeContext<'c>) -> Self {
        let places = Places::new(pages, context);
        let mut plans: Vec<PlanChanges<'_>> =
            pages.iter().map(|page| PlanChanges::new(page, context)).collect();
        drop_repeated_edits(&mut plans);
        doubtful_deletions::add_conditions(&mut plans, context);
        doubtful_deletions::doubt_creations(&mut plans, context);
        let mut statuses: Vec<PlanStatus> =
            plans.iter_mut().filter_map(|plan| plan.status.take()).collect();
        if statuses.len() > 1 {
            statuses.iter_mut().for_each(PlanStatus::approve_together);
        }
        let entries = rows::merge_places(&plans, &places);
        let mut rows = releases::nest(rows::rows(&entries, &places, context.detail));
        if context.detail == Detail::Folded {
            repeated_values::drop_from_sets(&mut rows);
            repeated_values::drop_from_releases(&mut rows);
        }
        let all_edits = || plans.iter().flat_map(|plan| &plan.edits);
        let ShownEdits { mut edits, comments } = edits::unexplained(all_edits(), &entries, context);
        let unplanned = edits::unplanned(context.unplanned_edits, context);
        let shown_anew: HashSet<&String> = unplanned.iter().map(|edit| &edit.path).collect();
        edits.retain(|edit| !shown_anew.contains(&edit.path));
        edits.extend(unplanned);
        layout_edits::shorten(&mut edits, context);
        let mut sources = distinct_sources(&plans);
        let (moved, not_deployed) = undeployed::split_off_moves(&edits, context);
        sources.extend(file_diffs::arrange(&edits, all_edits().chain(&moved), context));
        sources.extend(undeployed::diffs(not_deployed, context));
        let mut unread = places.merge(plans.iter().map(|plan| plan.unread.clone()));
        unread.extend(unread::missing_downloads(&plans, context).map(Placed::everywhere));

        let message = comments::message_note(&edits, context);
        let mut notes = Vec::from_iter(message.into_iter().chain(comments).map(Placed::everywhere));
        notes.extend(places.merge(plans.iter().map(|plan| plan.notes.clone())));
        notes.extend(totals::cost(&plans, &places, context));
        notes.extend(places.merge(plans.iter().map(|plan| plan.closing_notes.clone())));
        if context.masker.is_some() && hides_secret(&rows, &sources) {
            let text = "What looks like a secret is hidden here.";
            notes.push(Placed::everywhere(Part::Note(vec![Span::text(text)])));
        }
        let findings = findings::merge(&plans, &places);
        // The next step of a saved plan says how to accept its denials.
        let how_to_accept = findings::how_to_accept(&findings).filter(|_| statuses.is_empty());
        Self {
            context,
            headline: headline::headline(&plans, &entries, &edits, &places, context),
            rows,
            omitted: noise::omitted_line(&entries),
            origin: origin(&edits, context)
                .filter(|_| !pages.is_empty() || context.gap_summary.is_some()),
            findings,
            notes,
            closing: how_to_accept.into_iter().chain(totals::line(&plans, context)).collect(),
            sources,
            statuses,
            unread,
        }
    }

    /// Whether `--full` would show no more of what changes.
    pub(crate) fn is_complete(&self) -> bool {
        let is_whole = |part: &Part| match part {
            Part::Field(field) => ShownField::new(field, self.context.detail).is_whole(),
            Part::Quote(quote) => quote.more == 0,
            Part::Counted(_) => false,
            Part::Note(_) => true,
        };
        self.omitted.is_none()
            && self.sources.iter().all(|diff| !diff.cut)
            && self.rows.iter().flat_map(|row| &row.description.parts).all(is_whole)
    }
}

/// Edits that no target binds have a plan in every environment, and may be those of a base that a
/// target builds. Their objects are told once, and a note says that no build has them.
fn drop_repeated_edits(plans: &mut [PlanChanges<'_>]) {
    let mut built = HashSet::new();
    if plans.iter().any(PlanChanges::is_as_written) {
        for object in
            plans.iter().filter(|plan| !plan.is_as_written()).flat_map(|plan| &plan.objects)
        {
            built.insert((object.id.clone(), object.description.clone()));
            // A base often leaves the namespace to its overlays.
            built.insert((rows::without_namespace(&object.id), object.description.clone()));
        }
    }
    let mut told = HashSet::new();
    for plan in plans.iter_mut().filter(|plan| plan.page.plan.effect.target.is_edits()) {
        let target = &plan.page.plan.proposal.target;
        let is_of_files = plan.is_as_written();
        plan.objects.retain(|object| {
            let is_built =
                is_of_files && built.contains(&(object.id.clone(), object.description.clone()));
            !is_built && told.insert((target, object.id.clone(), object.description.clone()))
        });
        if is_of_files {
            for object in &mut plan.objects {
                object.make_conditional("only if its file is deployed as it is written");
            }
        }
        let as_written = Vec::from_iter(plan.objects.iter().filter(|object| object.has_effect()));
        if is_of_files && !as_written.is_empty() {
            let start = vec![Span::text(
                "Read from files without a build, so perhaps not deployed like this: ",
            )];
            let names =
                comma_list(&as_written, Detail::Folded, |object| Span::Object(object.id.clone()));
            plan.notes.push(Part::Note([start, names].concat()));
        }
    }
}

/// Whether a field or a line of a diff has a masker's placeholder.
fn hides_secret(rows: &[Row], sources: &[FileDiff]) -> bool {
    let fields = rows.iter().flat_map(|row| row.description.fields());
    let values = fields.flat_map(|field| [&field.before, &field.after]).flatten();
    let lines = sources.iter().flat_map(|diff| &diff.lines).map(|line| match line {
        DiffLine::Meta(text) | DiffLine::Text(_, _, text) => text,
    });
    values.chain(lines).any(|text| text.contains("<hidden "))
}

/// Several plans may bind the same edit.
fn distinct_sources(plans: &[PlanChanges<'_>]) -> Vec<FileDiff> {
    let diffs = plans.iter().flat_map(|plan| &plan.sources);
    let mut distinct = Vec::new();
    for (_, mut of_one_file) in group_by(diffs.map(|diff| (&diff.title, diff))) {
        of_one_file.dedup();
        distinct.extend(of_one_file.into_iter().cloned());
    }
    distinct
}

/// `From base/web.yaml, in the uncommitted edits.` If all files have diffs, those name them.
fn origin(shown: &[Edit], context: ChangeContext<'_>) -> Option<Line> {
    let mut line = vec![Span::text("From ")];
    let has_diff: HashSet<&String> = shown.iter().map(|edit| &edit.path).collect();
    if !shown.is_empty() && context.sources.iter().all(|path| has_diff.contains(path)) {
        line.push(subject(context));
        return (!context.subject.is_empty()).then_some(line);
    }
    match context.sources {
        [] => return None,
        few if few.len() <= MAX_SOURCES => {
            let names: Vec<Line> = few.iter().map(|path| vec![Span::name(path)]).collect();
            line.extend(names.join(&Span::text(", ")));
        }
        many => {
            line.push(Span::text(format!("{} files", many.len())));
            if let Some(folder) = common_folder(many) {
                line.extend([Span::text(" under "), Span::name(folder)]);
            }
        }
    }
    if !context.subject.is_empty() {
        line.extend([Span::text(", in "), subject(context)]);
    }
    Some(line)
}

/// Git hosts and editors put typographic marks into the subjects of commits. As lookalikes of ASCII,
/// they would be escaped.
fn subject(context: ChangeContext<'_>) -> Span {
    let words = Vec::from_iter(context.subject.split(' ').filter(|word| !word.is_empty()));
    let text = words.join(" ").replace('…', "...").replace(['‘', '’'], "'");
    let text = text.replace('（', "(").replace('）', ")");
    Span::explanation(&text.replace(['“', '”'], "\"").replace('–', "-"))
}

/// The deepest folder that has all the paths, with its slash.
fn common_folder(paths: &[String]) -> Option<&str> {
    let first = paths.first()?;
    let mut folders = first.rmatch_indices('/').filter_map(|(slash, _)| first.get(..=slash));
    folders.find(|folder| paths.iter().all(|path| path.starts_with(folder)))
}

/// Groups the values that have equal keys, in the order in which each key first occurs.
fn group_by<K: Hash + Eq, V>(pairs: impl IntoIterator<Item = (K, V)>) -> Vec<(K, Vec<V>)> {
    let mut groups = HashMap::new();
    for (position, (key, value)) in pairs.into_iter().enumerate() {
        groups.entry(key).or_insert_with(|| (position, Vec::new())).1.push(value);
    }
    let mut groups = Vec::from_iter(groups);
    groups.sort_by_key(|(_, (first_position, _))| *first_position);
    groups.into_iter().map(|(key, (_, values))| (key, values)).collect()
}
