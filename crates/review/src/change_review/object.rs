//! What one plan does to one object, in the words of a review.

use std::cmp::Reverse;
use std::collections::BTreeSet;

use countersign_core::document::ids::ResourceId;
use countersign_manifest::document::edited_file;
use countersign_manifest::document::effect::{Certainty, Change, Class, Flag};
use countersign_plan::built::{BUILT_RULE, marks};
use countersign_risk::objects::assessment::{Assessment, Reason};

use super::noise::{Omission, Omitted};
use crate::built::Story;
use crate::change::ChangeItem;
use crate::field_change::FieldView;
use crate::span::{Line, Span};
use crate::verb::Verb;
use crate::view_model::Quote;
use crate::{change_notes, labels};

/// The explanations of these rules hold for a whole category of objects, whatever their change.
const GENERAL_RULES: [&str; 4] = ["unknown.", "custom.create", "custom.presumed", "system"];

/// Words with which an explanation admits that it is not certain.
const HEDGES: [&str; 8] = ["may", "can", "could", "if", "unless", "unknown", "known", "examined"];

/// What happens to an object, in the marks of Terraform.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) enum Mark {
    Create,
    Update,
    Delete,
    /// Deleted and created, under the same name or another.
    Replace,
}

impl Mark {
    pub(crate) fn of(item: &ChangeItem) -> Self {
        match (item.verb, item.action) {
            (Verb::Recreate | Verb::Replace, _) => Self::Replace,
            (Verb::Leave | Verb::Move | Verb::Unbuilt, _) => Self::Update,
            (_, Verb::Create) => Self::Create,
            (_, Verb::Delete) => Self::Delete,
            _ => Self::Update,
        }
    }

    pub(crate) fn sign(self) -> &'static str {
        match self {
            Self::Create => "+",
            Self::Update => "~",
            Self::Delete => "-",
            Self::Replace => "-/+",
        }
    }

    /// In the small type of a comment, `~` and `-` look alike.
    pub(crate) fn word(self) -> &'static str {
        match self {
            Self::Create => "add",
            Self::Update => "change",
            Self::Delete => "destroy",
            Self::Replace => "replace",
        }
    }
}

/// One thing that is told about a change.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) enum Part {
    Field(FieldView),
    Note(Line),
    /// Counts what only `--full` shows.
    Counted(Line),
    Quote(Quote),
}

impl Part {
    pub(super) fn field(&self) -> Option<&FieldView> {
        if let Self::Field(field) = self { Some(field) } else { None }
    }
}

/// How serious a change is.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Risk {
    pub(crate) class: Class,
    /// `DATA-LOSS` and the like, for an outage or worse.
    pub(crate) word: Option<&'static str>,
    /// Whether its outage or loss needs a later trigger.
    pub(crate) is_only_possible: bool,
    /// Whether its outage is no alarm, because nothing shows who suffers.
    pub(crate) is_precaution: bool,
    /// Whether the target refuses the change.
    pub(crate) is_blocked: bool,
    pub(crate) flags: BTreeSet<Flag>,
}

impl Risk {
    pub(crate) fn of(item: &ChangeItem, is_verbose: bool) -> Self {
        let is_routine = |flag: Flag| {
            // For an object, the gaps of the review say what was not built.
            matches!(flag, Flag::UnpinnedImage | Flag::System)
                || (flag == Flag::EffectUnknown && item.id.group != edited_file::GROUP)
                || (flag == Flag::Irreversible && item.class == Class::DataLoss)
        };
        let flags = item.flags.iter().copied().filter(|flag| is_verbose || !is_routine(*flag));
        Self {
            class: item.class,
            word: (is_verbose || item.class >= Class::Outage).then_some(item.class_word),
            is_only_possible: item.class >= Class::Outage && item.certainty == Certainty::Possible,
            is_precaution: item.is_precaution,
            is_blocked: item.is_blocked(),
            flags: flags.collect(),
        }
    }

    pub(crate) fn is_dangerous(&self) -> bool {
        self.class >= Class::Outage || self.is_alarm()
    }

    /// Whether it is dangerous, and not only a precaution.
    pub(super) fn is_alarm(&self) -> bool {
        self.alarming_class().is_some()
            || self.is_blocked
            || labels::grave_flag(&self.flags).is_some()
    }

    /// Its class, if that is reason enough for an alarm.
    pub(super) fn alarming_class(&self) -> Option<Class> {
        Some(self.class).filter(|class| *class >= Class::Outage && !self.is_precaution)
    }

    /// `OUTAGE`, `BLOCKED`, `[privilege]`
    pub(crate) fn tags(&self) -> Vec<String> {
        let words = self.word.into_iter().chain(self.is_blocked.then_some("BLOCKED"));
        let flags = self.flags.iter().map(|flag| format!("[{}]", labels::flag_name(*flag)));
        words.map(str::to_owned).chain(flags).collect()
    }

    /// A sort key that puts the worst first.
    pub(crate) fn rank(&self) -> impl Ord + use<> {
        let grave_class = self.alarming_class();
        let is_known = self.word != Some(labels::UNEXAMINED_DELETION);
        let flag = self.flags.iter().map(|flag| labels::gravity(*flag)).max().unwrap_or_default();
        let is_sure = grave_class.is_none() || !self.is_only_possible;
        Reverse((grave_class, is_known, self.is_blocked, is_sure, flag, self.class))
    }
}

/// What the pods of a workload go through.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) enum Restart {
    None,
    Rolling,
    /// It has one pod, which is down meanwhile.
    OnlyPod,
}

impl Restart {
    pub(crate) fn of(assessment: Option<&Assessment>) -> Self {
        match assessment {
            Some(assessment) if assessment.stops_only_pod() => Self::OnlyPod,
            Some(assessment) if assessment.restarts_pods() => Self::Rolling,
            Some(_) | None => Self::None,
        }
    }
}

/// All that is told about a change, except where it happens. Equal ones share a row.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Description {
    pub(crate) mark: Mark,
    /// As in [`ChangeItem::verb`].
    pub(crate) verb: Verb,
    pub(crate) risk: Risk,
    pub(crate) restart: Restart,
    /// Whether it is about a file that holds no object.
    pub(crate) is_file: bool,
    /// What the rules say that it does, the worst first.
    pub(crate) effects: Vec<Line>,
    pub(crate) parts: Vec<Part>,
}

/// The change of one object in one plan.
#[derive(Clone, Debug)]
pub(crate) struct ObjectChange {
    pub(crate) id: ResourceId,
    /// Its [`ChangeItem::number`]; a rename has two.
    pub(crate) numbers: Vec<usize>,
    /// The new id of a renamed object.
    pub(crate) renamed_to: Option<ResourceId>,
    pub(crate) description: Description,
    pub(crate) omitted: Omitted,
    /// What a build knows beyond the diff.
    pub(crate) story: Option<Story>,
    /// Whether no rule knows the type or a changed field.
    pub(crate) is_unexamined: bool,
    /// Whether the cluster will refuse it.
    pub(crate) is_refused: bool,
    /// Whether it may not happen at all.
    pub(crate) is_conditional: bool,
    /// Whether its controller leaves it as it is.
    pub(super) is_skipped: bool,
    /// Whether it leaves the hooks of a release. Nothing deletes what its last run has left.
    pub(super) is_dropped_hook: bool,
    /// Whether it has values that are random, and so differ between any two builds.
    pub(crate) has_varying_values: bool,
    /// The change as it may be shown: masked, and without the marks of a build.
    pub(crate) change: Change,
}

impl ObjectChange {
    /// Says that its harm depends on a `condition` which no plan shows.
    pub(super) fn make_conditional(&mut self, condition: &'static str) {
        let description = &mut self.description;
        if description.is_file || description.risk.class < Class::Outage {
            return;
        }
        self.change.certainty = Certainty::Possible;
        description.risk.is_only_possible = true;
        description.effects.push(vec![Span::text(condition)]);
        self.is_conditional = true;
    }

    /// Whether an object is known to change, if only by noise. A default that is spelt out is no change.
    pub(crate) fn has_effect(&self) -> bool {
        let is_respelled =
            self.description.parts.is_empty() && self.omitted.keys().eq([&Omission::Default]);
        !self.description.is_file
            && !is_respelled
            && (!self.description.is_silent() || !self.omitted.is_empty())
    }
}

impl Description {
    /// Takes out what would only follow if the cluster took the object. A loss of data stays, because
    /// it follows once somebody forces the change.
    pub(crate) fn drop_effects(&mut self) {
        self.effects = vec![vec![Span::text("will be refused")]];
        self.restart = Restart::None;
        if self.risk.class < Class::DataLoss {
            self.risk.class = self.risk.class.min(Class::Mutating);
            self.risk.word = None;
        } else {
            self.effects.push(vec![Span::text("may lose data once it is corrected or forced")]);
        }
    }

    pub(crate) fn fields(&self) -> impl Iterator<Item = &FieldView> {
        self.parts.iter().filter_map(Part::field)
    }

    /// Whether the two are equal, or are harmless updates of the same fields with different effects.
    pub(crate) fn is_same_edit(&self, other: &Self) -> bool {
        let are_routine =
            [self, other].iter().all(|side| side.verb == Verb::Update && !side.risk.is_dangerous());
        self == other || (are_routine && !self.parts.is_empty() && self.parts == other.parts)
    }

    /// Whether the two are equally dangerous updates of the same fields, whoever uses their objects.
    pub(super) fn is_same_danger(&self, other: &Self) -> bool {
        [self, other].iter().all(|side| side.verb == Verb::Update)
            && self.risk.is_dangerous()
            && self.risk == other.risk
            && self.fields().next().is_some()
            && self.new_values().eq(other.new_values())
    }

    fn new_values(&self) -> impl Iterator<Item = (&String, &Option<String>)> {
        self.fields().map(|field| (&field.label, &field.after))
    }

    /// Whether there is nothing to say about it.
    pub(crate) fn is_silent(&self) -> bool {
        let is_plain =
            self.effects.is_empty() && self.risk.flags.is_empty() && !self.risk.is_dangerous();
        is_plain
            && (self.verb == Verb::Keep || (self.verb == Verb::Update && self.parts.is_empty()))
    }
}

/// What the rules say about this very object, the worst first.
pub(crate) fn effects(assessment: &Assessment, shown: &[Part]) -> Vec<Line> {
    let mut effects = Vec::new();
    let reasons = assessment.reasons.iter().filter(|reason| is_about_object(reason));
    for (_, alike) in super::group_by(reasons.map(|reason| (without_field(reason), reason))) {
        let Some(reason) = alike.first() else { continue };
        // What holds for several fields is said once, and the row lists the fields.
        let has_several_fields = alike.iter().any(|other| other.says != reason.says);
        let says = if has_several_fields || repeats_long_values(reason, shown) {
            without_field(reason)
        } else {
            without_revisions(reason, shown)
        };
        let mut words = reason.says.split(|c: char| !c.is_alphabetic());
        let is_hedged = words.any(|word| HEDGES.contains(&word));
        let mut effect = vec![Span::explanation(says)];
        if reason.certainty != Certainty::Certain && !is_hedged {
            effect.insert(0, Span::text("possibly: "));
        }
        if !effects.contains(&effect) {
            effects.push(effect);
        }
    }
    effects
}

/// The explanation of a rule, without the `(field: value)` that is appended for the rule of a field.
fn without_field(reason: &Reason) -> &str {
    let parts = reason.says.strip_suffix(')').and_then(|says| says.rsplit_once(" ("));
    parts
        .filter(|(_, cause)| cause.contains(": ") && !reason.path.as_str().is_empty())
        .map_or(&reason.says, |(says, _)| says)
}

/// Whether the explanation of a rule ends with long values that a field shows anyway.
fn repeats_long_values(reason: &Reason, shown: &[Part]) -> bool {
    const MAX_REPEATED_BYTES: usize = 80;
    let mut fields = shown.iter().filter_map(Part::field);
    reason.says.len() - without_field(reason).len() > MAX_REPEATED_BYTES
        && fields.any(|field| field.touches(std::slice::from_ref(&reason.path)))
}

/// The explanation of a rule, without the two versions of a chart or source that a field shows anyway.
fn without_revisions<'r>(reason: &'r Reason, shown: &[Part]) -> &'r str {
    let shorter = shown.iter().filter_map(Part::field).find_map(|field| {
        let name = field
            .path
            .segments()
            .last()
            .filter(|name| name == "targetRevision" || name == "version")?;
        let (old, new) = field.before.as_ref().zip(field.after.as_ref())?;
        reason.says.strip_suffix(&format!(" ({name}: {old} to {new})"))
    });
    shorter.unwrap_or(&reason.says)
}

fn is_about_object(reason: &Reason) -> bool {
    let is_general = reason.class < Class::Outage
        && GENERAL_RULES.iter().any(|start| reason.rule.starts_with(start));
    // The rows of its objects say that better.
    let is_of_build = reason.rule == BUILT_RULE || marks::is_mark(&reason.path);
    change_notes::is_effect(reason) && !is_general && !is_of_build
}
