//! Names where each plan of a change applies: its environment, or else its target.

use std::collections::BTreeSet;
use std::hash::Hash;

use countersign_core::document::ids::Label;
use countersign_manifest::document::edited_file::{self, OTHER_FILES_TARGET};
use countersign_manifest::object::is_manifest_name;
use countersign_project::config::is_production;
use countersign_project::environment_names::{environment_in, is_variant_folder};

use super::object::Part;
use super::{ChangeContext, group_by};
use crate::span::{Line, Span};
use crate::{DraftOf, Page, labels, may_be_of_other_environment};

/// The positions of some plans among those of a change.
pub(crate) type PlanSet = BTreeSet<usize>;

/// A sentence names up to this many places, and counts more.
const MAX_IN_SENTENCE: usize = 2;
/// A brief sentence counts its places if their names are longer together.
const MAX_BRIEF_BYTES: usize = 26;

/// Something that is said once for several plans.
#[derive(Clone, Debug)]
pub(crate) struct Placed<T> {
    pub(crate) item: T,
    /// Empty if it holds everywhere.
    pub(crate) places: Line,
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Place {
    name: String,
    /// `None` if nothing tells.
    environment: Option<Label>,
    /// Whether the name is that of the environment.
    is_environment: bool,
}

/// The place of each plan.
#[derive(Clone, Debug)]
pub(crate) struct Places {
    /// `None` for the edits that no target reads.
    of_plans: Vec<Option<Place>>,
    /// How many different places there are.
    count: usize,
    /// Whether even a single place tells the reader something.
    is_one_of_several: bool,
    /// Whether sentences only count the places with long names.
    pub(super) is_brief: bool,
}

impl Places {
    pub(crate) fn new(pages: &[Page<'_>], context: ChangeContext<'_>) -> Self {
        let of_plans: Vec<Option<Place>> = pages
            .iter()
            .map(|page| place_of(page, pages, context.environments_are_guessed))
            .collect();
        let has_cluster = pages.iter().any(|page| page.plan.effect.target.is_entry_point());
        // A target that is called `clusters` has the name of no cluster.
        let has_names = of_plans.iter().flatten().all(|place| !is_variant_folder(&place.name));
        Self {
            count: of_plans.iter().flatten().collect::<BTreeSet<_>>().len(),
            of_plans,
            is_one_of_several: context.has_several_clusters && has_cluster && has_names,
            is_brief: false,
        }
    }

    /// The same places, for a sentence that has no room for long names. The rows have those.
    pub(super) fn briefly(&self) -> Self {
        Self { is_brief: true, ..self.clone() }
    }

    fn of(&self, plans: &PlanSet) -> BTreeSet<&Place> {
        plans.iter().filter_map(|plan| self.of_plans.get(*plan)?.as_ref()).collect()
    }

    /// `dev, qa`; empty if the change has only one place.
    pub(crate) fn list(&self, plans: &PlanSet) -> Line {
        if self.count < 2 {
            return Line::new();
        }
        let names: Vec<Line> =
            self.of(plans).iter().map(|place| vec![Span::name(&place.name)]).collect();
        names.join(&Span::text(", "))
    }

    /// Whether a plan is known to be for the environment of this name.
    pub(crate) fn has_environment(&self, name: &str) -> bool {
        let mut known = self.of_plans.iter().flatten().flat_map(|place| &place.environment);
        known.any(|environment| environment.as_str() == name)
    }

    /// Whether one of the plans is known to be for production.
    pub(crate) fn reach_production(&self, plans: &PlanSet) -> bool {
        self.of(plans).iter().any(|place| place.environment.as_ref().is_some_and(is_production))
    }

    /// ` in prod`, ` in prod and 5 other environments`
    pub(crate) fn in_sentence(&self, plans: &PlanSet) -> Line {
        let names = self.describe(self.of(plans), &BTreeSet::new());
        if names.is_empty() { names } else { [vec![Span::text(" in ")], names].concat() }
    }

    /// Names the places of `plans` that a sentence about `told` leaves out; empty if there is none.
    pub(crate) fn besides(&self, plans: &PlanSet, told: &PlanSet) -> Line {
        self.describe(self.of(plans), &self.of(told))
    }

    /// Sentences name environments if there are several, even where rows must name targets.
    fn has_only_environments(&self) -> bool {
        let all = || self.of_plans.iter().flatten();
        let environments: BTreeSet<_> = all().map(|place| &place.environment).collect();
        all().all(|place| place.is_environment)
            || (environments.len() > 1 && !environments.contains(&None))
    }

    /// `prod and dev`, with production first.
    fn describe(&self, places: BTreeSet<&Place>, except: &BTreeSet<&Place>) -> Line {
        let by_environment = self.has_only_environments();
        // The name of the only target tells the reader nothing.
        if self.count < 2 && !by_environment && !self.is_one_of_several {
            return Line::new();
        }
        let name_of = |place: &Place| {
            let environment = place.environment.as_ref();
            let name = environment.filter(|_| by_environment).map(ToString::to_string);
            (!environment.is_some_and(is_production), name.unwrap_or_else(|| place.name.clone()))
        };
        let told: BTreeSet<_> = except.iter().map(|place| name_of(place)).collect();
        let all: BTreeSet<_> = places.into_iter().map(name_of).collect();
        let names = Vec::from_iter(all.difference(&told));
        let noun = if by_environment { "environment" } else { "target" };
        let fits = |bytes: usize| !self.is_brief || bytes <= MAX_BRIEF_BYTES;
        let counted = |count: usize, adjective: &str| {
            labels::count(count as u64, &format!("{adjective}{noun}"))
        };
        match names.as_slice() {
            few if few.len() <= MAX_IN_SENTENCE
                && fits(few.iter().map(|(_, name)| name.len()).sum()) =>
            {
                let names: Vec<Line> = few.iter().map(|(_, name)| vec![Span::name(name)]).collect();
                names.join(&Span::text(" and "))
            }
            [(false, name), (false, _), ..] if !fits(name.len()) => {
                vec![Span::text(counted(names.len(), "") + ", also production")]
            }
            [(false, name), others @ ..] => {
                let production =
                    if fits(name.len()) { Span::name(name) } else { Span::text("production") };
                let rest = format!(" and {}", counted(others.len(), "other "));
                [production]
                    .into_iter()
                    .chain((!others.is_empty()).then(|| Span::text(rest)))
                    .collect()
            }
            many => {
                vec![Span::text(counted(many.len(), if told.is_empty() { "" } else { "other " }))]
            }
        }
    }

    /// Like [`Self::list`], but empty for all plans.
    pub(crate) fn unless_all(&self, plans: &PlanSet) -> Line {
        if self.of(plans).len() == self.count { Line::new() } else { self.list(plans) }
    }

    /// Says once what several plans have. `of_each_plan` is in the order of the plans.
    pub(crate) fn merge<T: Hash + Eq>(
        &self,
        of_each_plan: impl Iterator<Item = Vec<T>>,
    ) -> Vec<Placed<T>> {
        let pairs = of_each_plan
            .enumerate()
            .flat_map(|(plan, items)| items.into_iter().map(move |item| (item, plan)));
        group_by(pairs)
            .into_iter()
            .map(|(item, plans)| Placed {
                item,
                places: self.unless_all(&PlanSet::from_iter(plans)),
            })
            .collect()
    }
}

fn place_of(page: &Page<'_>, all: &[Page<'_>], environments_are_guessed: bool) -> Option<Place> {
    // Environments with the same quorum share a plan of the rules, so its own would be too few.
    if page.plan.effect.target.is_rules() {
        return None;
    }
    let has_target = |page: &&Page<'_>| !page.plan.effect.target.is_edits();
    let proposal = &page.plan.proposal;
    if !has_target(&page) {
        // An entry point that no target declares has its name in place of a target's.
        let name = proposal.target.to_string();
        let is_entry_point = name != OTHER_FILES_TARGET;
        return is_entry_point.then_some(Place { name, environment: None, is_environment: false });
    }
    let (environment, target) = (proposal.environment.as_str(), proposal.target.as_str());
    let is_of_entry_point = |page: &&Page<'_>| {
        page.plan.proposal.target.as_str() != OTHER_FILES_TARGET
            && page.plan.effect.changes.iter().any(|change| change.id.group != edited_file::GROUP)
    };
    let deployed = || all.iter().filter(|page| has_target(page) || is_of_entry_point(page));
    let proposals = || deployed().map(|other| &other.plan.proposal);

    // An environment that the repository does not name is a default, and may well be wrong.
    let folder = page.plan.effect.target.folder().unwrap_or_default();
    let is_known = !environments_are_guessed
        || target == environment
        || folder.split('/').any(|name| name == environment)
        || (is_manifest_name(folder)
            && folder.split(['/', '-', '_', '.']).any(|word| word == environment));
    let is_alone =
        proposals().filter(|other| other.environment == proposal.environment).count() == 1;
    // Given files apply nowhere. Their environment is only what policies see.
    let is_deployed = page.draft != Some(DraftOf::Input);
    let is_mixed = may_be_of_other_environment(page.plan, deployed().map(|other| other.plan));
    let known = (is_known && is_deployed && !is_mixed).then(|| proposal.environment.clone());
    if known.is_some() && is_alone {
        return Some(Place {
            name: environment.to_owned(),
            environment: known,
            is_environment: true,
        });
    }
    let is_ambiguous = proposals().filter(|other| other.target == proposal.target).count() > 1;
    let is_plain = page.plan.effect.target.unrendered_folder().is_some();
    let is_named_by_path = (is_plain && folder != ".")
        || (!page.plan.effect.target.is_entry_point() && is_inside_application(folder, target));
    let name = if environments_are_guessed && is_deployed && is_named_by_path {
        // Nobody has chosen the name of such a target, and it would read as that of an environment.
        format!("{folder}/")
    } else if is_ambiguous {
        format!("{environment}/{target}")
    } else {
        target.to_owned()
    };
    Some(Place { name, environment: known, is_environment: false })
}

/// Whether a target has only the last name of a path such as `apps/web/config`, which does not tell whose it is.
/// The names in `apps/` or `overlays/` do.
fn is_inside_application(folder: &str, target: &str) -> bool {
    match *Vec::from_iter(folder.split('/')).as_slice() {
        [_, .., parent, name] => {
            name == target && !is_variant_folder(parent) && environment_in(name).is_none()
        }
        _ => false,
    }
}

impl<T> Placed<T> {
    pub(super) fn everywhere(item: T) -> Self {
        Self { item, places: Line::new() }
    }

    /// `line`, after the places if it does not hold everywhere.
    fn with_places(&self, line: &Line) -> Line {
        if self.places.is_empty() {
            return line.clone();
        }
        [vec![Span::text("In ")], self.places.clone(), vec![Span::text(": ")], line.clone()]
            .concat()
    }
}

impl Placed<Line> {
    pub(crate) fn line(&self) -> Line {
        self.with_places(&self.item)
    }
}

impl Placed<Part> {
    pub(crate) fn part(&self) -> Part {
        match &self.item {
            Part::Note(line) => Part::Note(self.with_places(line)),
            Part::Field(_) | Part::Counted(_) | Part::Quote(_) => self.item.clone(),
        }
    }
}
