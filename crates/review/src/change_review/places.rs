//! Names where each plan of a change applies: its environment, or else its target.

use std::collections::BTreeSet;
use std::hash::Hash;

use countersign_manifest::document::edited_file::{self, OTHER_FILES_TARGET};

use super::group_by;
use super::object::Part;
use crate::span::{Line, Span};
use crate::{DraftOf, Page};

/// The positions of some plans among those of a change.
pub(crate) type PlanSet = BTreeSet<usize>;

/// A sentence names up to this many places, and counts more.
const MAX_IN_SENTENCE: usize = 2;

/// Something that is said once for several plans.
#[derive(Clone, Debug)]
pub(crate) struct Placed<T> {
    pub(crate) item: T,
    /// Empty if it holds everywhere.
    pub(crate) places: Line,
}

#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Place {
    name: String,
    is_environment: bool,
}

/// The place of each plan.
#[derive(Debug)]
pub(crate) struct Places {
    /// `None` for the edits that no target reads.
    of_plans: Vec<Option<Place>>,
    /// How many different places there are.
    count: usize,
}

impl Places {
    pub(crate) fn new(pages: &[Page<'_>], environments_are_guessed: bool) -> Self {
        let of_plans: Vec<Option<Place>> =
            pages.iter().map(|page| place_of(page, pages, environments_are_guessed)).collect();
        Self { count: of_plans.iter().flatten().collect::<BTreeSet<_>>().len(), of_plans }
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

    /// ` in prod`, ` in 6 environments`
    pub(crate) fn in_sentence(&self, plans: &PlanSet) -> Line {
        let places = self.of(plans);
        // The name of the only target tells the reader nothing.
        if places.is_empty() || !(self.count > 1 || places.iter().all(|place| place.is_environment))
        {
            return Line::new();
        }
        if places.len() > MAX_IN_SENTENCE {
            let are_environments = places.iter().all(|place| place.is_environment);
            let noun = if are_environments { "environments" } else { "targets" };
            return vec![Span::text(format!(" in {} {noun}", places.len()))];
        }
        let names: Vec<Line> = places.iter().map(|place| vec![Span::name(&place.name)]).collect();
        [vec![Span::text(" in ")], names.join(&Span::text(" and "))].concat()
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
    let has_target = |page: &&Page<'_>| !page.plan.effect.target.is_edits();
    let proposal = &page.plan.proposal;
    if !has_target(&page) {
        // An entry point that no target declares has its name in place of a target's.
        let name = proposal.target.to_string();
        return (name != OTHER_FILES_TARGET).then_some(Place { name, is_environment: false });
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
        || folder.split('/').any(|name| name == environment);
    let is_alone =
        proposals().filter(|other| other.environment == proposal.environment).count() == 1;
    // Given files apply nowhere. Their environment is only what policies see.
    if is_known && is_alone && page.draft != Some(DraftOf::Input) {
        return Some(Place { name: environment.to_owned(), is_environment: true });
    }
    let is_ambiguous = proposals().filter(|other| other.target == proposal.target).count() > 1;
    let name = if is_ambiguous { format!("{environment}/{target}") } else { target.to_owned() };
    Some(Place { name, is_environment: false })
}

impl<T> Placed<T> {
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
