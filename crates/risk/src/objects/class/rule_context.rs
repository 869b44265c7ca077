//! The input and output of a classification rule. A rule sees only one change, the plan's facts and
//! the other changes.

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};

use countersign_core::collect::CollectMap as _;
use countersign_core::document::ids::{Pointer, ResourceId};
use countersign_manifest::document::effect::{
    Certainty, Class, ContentFact, DeclaredFact, Edge, Facts, Flag, InstanceFact, Known,
    OwnerState, PreviewState, RoleFact, Selected, Selection, VolumeFact,
};
use serde_json::Value;

use super::change_kind::ChangeKind;
use super::field_diff::ChangedField;
use super::net_effect::NetEffect;
use crate::objects::assessment::{Assessment, ChangeView, Reason, UNCONFIRMED_RULE};
use crate::objects::facts::edge_types;
use crate::rules::Evaluation;
use crate::rules::pattern::specificity;

/// The facts of a plan, indexed by object.
pub(crate) struct FactIndex<'a> {
    incoming: BTreeMap<&'a ResourceId, Vec<&'a Edge>>,
    outgoing: BTreeMap<&'a ResourceId, Vec<&'a Edge>>,
    volumes: BTreeMap<&'a ResourceId, &'a VolumeFact>,
    roles: BTreeMap<&'a ResourceId, &'a RoleFact>,
    instances: BTreeMap<&'a ResourceId, &'a InstanceFact>,
    owners: BTreeMap<(&'a ResourceId, &'a str), OwnerState>,
    contents: BTreeMap<&'a str, &'a ContentFact>,
    declared: BTreeMap<&'a ResourceId, &'a DeclaredFact>,
    cases: BTreeMap<&'a ResourceId, &'a ChangeView<'a>>,
    /// By Service.
    selections: BTreeMap<&'a ResourceId, &'a Selection>,
    /// By workload. The Services of a selection are equivalent, so only the first is stored.
    selected: BTreeMap<&'a ResourceId, Vec<(&'a ResourceId, &'a Selected)>>,
    plan: NetEffect<'a>,
}

/// A Service and a workload that it selects.
#[derive(Clone, Copy)]
pub(crate) struct ServiceMatch<'a> {
    pub(crate) service: &'a ResourceId,
    pub(crate) workload: &'a ResourceId,
    pub(crate) by: &'a str,
    pub(crate) before: bool,
    pub(crate) after: bool,
}

impl<'a> ServiceMatch<'a> {
    fn new(service: &'a ResourceId, selected: &'a Selected) -> Self {
        let Selected { workload, by, before, after } = selected;
        Self { service, workload, by, before: *before, after: *after }
    }
}

impl<'a> From<&'a Edge> for ServiceMatch<'a> {
    fn from(edge: &'a Edge) -> Self {
        let Edge { from, to, by, optional: _, before, after } = edge;
        Self { service: from, workload: to, by, before: *before, after: *after }
    }
}

impl<'a> FactIndex<'a> {
    pub(crate) fn new(cases: &'a [ChangeView<'a>], facts: &'a Facts) -> Self {
        let Facts { edges, volumes, roles, instances, owners, contents, declared, selections } =
            facts;
        let mut into: BTreeMap<&ResourceId, Vec<&Edge>> = BTreeMap::new();
        let mut out: BTreeMap<&ResourceId, Vec<&Edge>> = BTreeMap::new();
        for edge in edges {
            into.entry(&edge.to).or_default().push(edge);
            out.entry(&edge.from).or_default().push(edge);
        }
        // A sentence names the first object, which must not depend on the order of the facts.
        into.values_mut().chain(out.values_mut()).for_each(|edges| edges.sort());
        let mut selected: BTreeMap<_, Vec<_>> = BTreeMap::new();
        for selection in selections {
            for one in selection.services.first().into_iter() {
                for to in &selection.selects {
                    selected.entry(&to.workload).or_default().push((one, to));
                }
            }
        }
        let by_service = |selection: &'a Selection| {
            selection.services.iter().map(move |service| (service, selection))
        };
        Self {
            selections: selections.iter().flat_map(by_service).collect_map(),
            selected,
            plan: NetEffect::new(cases, facts),
            incoming: into,
            outgoing: out,
            volumes: volumes.iter().map(|fact| (&fact.claim, fact)).collect_map(),
            roles: roles.iter().map(|fact| (&fact.role, fact)).collect_map(),
            instances: instances.iter().map(|fact| (&fact.crd, fact)).collect_map(),
            owners: owners
                .iter()
                .map(|fact| ((&fact.object, fact.uid.as_str()), fact.state))
                .collect_map(),
            contents: contents.iter().map(|fact| (fact.namespace.as_str(), fact)).collect_map(),
            declared: declared.iter().map(|fact| (&fact.workload, fact)).collect_map(),
            cases: cases.iter().map(|case| (&case.id, case)).collect_map(),
        }
    }
}

/// One change and the facts available to its rules.
pub(crate) struct RuleContext<'a> {
    pub(crate) case: &'a ChangeView<'a>,
    pub(crate) verb: ChangeKind,
    index: &'a FactIndex<'a>,
}

impl<'a> RuleContext<'a> {
    pub(crate) fn new(case: &'a ChangeView<'a>, index: &'a FactIndex<'a>) -> Self {
        Self { case, verb: ChangeKind::from_steps(case.actions), index }
    }

    /// The changed fields. Empty unless the object exists on both sides.
    pub(crate) fn changed(&self) -> &'a [ChangedField<'a>] {
        &self.case.difference.changed
    }

    pub(crate) fn before(&self) -> &'a Value {
        self.case.before
    }

    pub(crate) fn after(&self) -> &'a Value {
        self.case.after
    }

    /// The object after the change, or before it for a deletion.
    pub(crate) fn object(&self) -> &'a Value {
        if self.case.after.is_null() { self.case.before } else { self.case.after }
    }

    pub(crate) fn group(&self) -> &'a str {
        &self.case.id.group
    }

    pub(crate) fn kind(&self) -> &'a str {
        &self.case.id.kind
    }

    /// Whether a field at or below `pattern` is changed.
    pub(crate) fn touches(&self, pattern: &str) -> bool {
        self.changed().iter().any(|changed| specificity(pattern, &changed.segments).is_some())
    }

    /// Same as [`ChangeView::differs`].
    pub(crate) fn differs(&self, pointer: &str) -> bool {
        self.case.differs(pointer)
    }

    /// The edges of one type that end at this object.
    pub(crate) fn incoming(&self, row: &'static str) -> impl Iterator<Item = &'a Edge> + use<'a> {
        let edges = self.index.incoming.get(&self.case.id).into_iter().flatten().copied();
        edges.filter(move |edge| edge_types::type_of(&edge.by) == row)
    }

    /// The edges of one type that start at this object.
    pub(crate) fn outgoing(&self, row: &'static str) -> impl Iterator<Item = &'a Edge> + use<'a> {
        let edges = self.index.outgoing.get(&self.case.id).into_iter().flatten().copied();
        edges.filter(move |edge| edge_types::type_of(&edge.by) == row)
    }

    /// The workloads that `service` selects through edges of one type.
    pub(crate) fn selects(
        &self,
        service: &ResourceId,
        row: &'static str,
    ) -> impl Iterator<Item = ServiceMatch<'a>> + use<'a> {
        let edges =
            self.index.outgoing.get(service).into_iter().flatten().copied().map(ServiceMatch::from);
        let selection = self.index.selections.get_key_value(service).into_iter();
        let selected = selection.flat_map(|(service, selection)| {
            selection.selects.iter().map(|selected| ServiceMatch::new(service, selected))
        });
        edges.chain(selected).filter(move |one| edge_types::type_of(one.by) == row)
    }

    /// The Services that select this workload. A group of equivalent ones yields only its first.
    pub(crate) fn selected_by(
        &self,
        row: &'static str,
    ) -> impl Iterator<Item = ServiceMatch<'a>> + use<'a> {
        let edges = self.index.incoming.get(&self.case.id).into_iter().flatten().copied();
        let selected = self.index.selected.get(&self.case.id).into_iter().flatten();
        let selected = selected.map(|(service, selected)| ServiceMatch::new(service, selected));
        edges
            .map(ServiceMatch::from)
            .chain(selected)
            .filter(move |one| edge_types::type_of(one.by) == row)
    }

    /// What the changes of the plan do together.
    pub(super) fn plan(&self) -> &'a NetEffect<'a> {
        &self.index.plan
    }

    /// The plan's change to an object, if any.
    pub(crate) fn change_for(&self, id: &ResourceId) -> Option<&'a ChangeView<'a>> {
        self.index.cases.get(id).copied()
    }

    /// Whether an object that this one refers to exists after the plan is applied.
    pub(crate) fn exists_after(&self, row: &'static str, to: &ResourceId) -> Known {
        if let Some(case) = self.change_for(to) {
            return if case.after.is_null() { Known::No } else { Known::Yes };
        }
        if self.outgoing(row).any(|edge| edge.to == *to) {
            return Known::Yes;
        }
        let absent = format!("{row}-absent");
        let edges = self.index.outgoing.get(&self.case.id).into_iter().flatten();
        if edges.into_iter().any(|edge| edge.to == *to && edge.by == absent) {
            Known::No
        } else {
            Known::Unread
        }
    }

    pub(crate) fn volume(&self, claim: &ResourceId) -> Option<&'a VolumeFact> {
        self.index.volumes.get(claim).copied()
    }

    pub(crate) fn role(&self, role: &ResourceId) -> Option<&'a RoleFact> {
        self.index.roles.get(role).copied()
    }

    pub(crate) fn instances(&self) -> Known {
        self.index.instances.get(&self.case.id).map_or(Known::Unread, |fact| fact.some)
    }

    pub(crate) fn owner(&self, uid: &str) -> OwnerState {
        let state = self.index.owners.get(&(&self.case.id, uid));
        state.copied().unwrap_or(OwnerState::Unread)
    }

    pub(crate) fn contents(&self, namespace: &str) -> Option<&'a ContentFact> {
        self.index.contents.get(namespace).copied()
    }

    pub(crate) fn declared(&self) -> Option<&'a DeclaredFact> {
        self.index.declared.get(&self.case.id).copied()
    }

    /// Whether the preview came from a cluster and so includes server-generated fields.
    pub(crate) fn has_server_preview(&self) -> bool {
        self.case.preview.state == PreviewState::Server
    }
}

/// What the rules found in one change.
#[derive(Default)]
pub struct Findings {
    /// One reason per rule and outcome, with the pointer that sorts first.
    reasons: BTreeMap<(String, Class, Certainty, Cow<'static, str>), Pointer>,
    flags: BTreeSet<Flag>,
    unexamined: bool,
    /// Fields that no table or rule file examined.
    open: Vec<Pointer>,
    /// Fields that code examined, with all below them.
    examined: BTreeSet<Pointer>,
}

impl Findings {
    /// Adds a finding for the object as a whole.
    pub fn add(
        &mut self,
        class: Class,
        certainty: Certainty,
        rule: &str,
        says: impl Into<Cow<'static, str>>,
    ) {
        self.add_at(&Pointer::default(), class, certainty, rule, says);
    }

    /// Adds a finding for one field.
    pub fn add_at(
        &mut self,
        path: &Pointer,
        class: Class,
        certainty: Certainty,
        rule: &str,
        says: impl Into<Cow<'static, str>>,
    ) {
        let key = (rule.to_owned(), class, certainty, says.into());
        let first = self.reasons.entry(key).or_insert_with(|| path.clone());
        if path < first {
            *first = path.clone();
        }
    }

    /// Adds what the rule files say.
    pub fn add_matches(&mut self, evaluation: &Evaluation<'_>) {
        for one in &evaluation.matches {
            self.add_at(&one.path, one.class, one.certainty, &one.rule, one.says.to_string());
            self.flags(one.flags);
        }
    }

    /// Gives the findings of some rules a lower class and another sentence. Flags stay.
    pub(crate) fn lower(&mut self, rules: &[&str], class: Class, says: &str) {
        for (reason, path) in std::mem::take(&mut self.reasons) {
            let (rule, own_class, ..) = &reason;
            if *own_class >= Class::Disruptive && rules.contains(&rule.as_str()) {
                self.add_at(&path, class, Certainty::Possible, rule, says.to_owned());
            } else {
                self.reasons.insert(reason, path);
            }
        }
    }

    /// Whether a rule has found something.
    pub(crate) fn has(&self, rule: &str) -> bool {
        self.reasons.keys().any(|(own, ..)| own == rule)
    }

    /// Whether there is a flag, or at least a possible outage.
    pub(crate) fn raises_alarm(&self) -> bool {
        !self.flags.is_empty() || self.worst().is_some_and(|(class, _)| class >= Class::Outage)
    }

    /// Records that an alarm was dropped without proof that the change is harmless, so people must sign.
    pub(crate) fn leave_to_people(&mut self) {
        self.add(Class::None, Certainty::Possible, UNCONFIRMED_RULE, "");
    }

    /// Takes back the findings of some rules, and the flags that they set.
    pub(crate) fn withdraw(&mut self, rules: &[&str], flags: &[Flag]) {
        self.reasons.retain(|(rule, ..), _| !rules.contains(&rule.as_str()));
        self.flags.retain(|flag| !flags.contains(flag));
    }

    /// Records that no rule examined the change, or one of its fields.
    pub fn mark_unexamined(&mut self) {
        self.unexamined = true;
    }

    /// Records a field that counts as not examined unless code examines it.
    pub(crate) fn leave_open(&mut self, field: Pointer) {
        self.open.push(field);
    }

    /// Records that code examined a field and all below it.
    pub(crate) fn mark_examined(&mut self, field: Pointer) {
        self.examined.insert(field);
    }

    fn is_unexamined(&self) -> bool {
        let is_examined = |field: &Pointer| self.examined.iter().any(|at| field.is_within(at));
        self.unexamined || !self.open.iter().all(is_examined)
    }

    /// Sets a flag and records the rule that set it.
    pub fn flag(&mut self, flag: Flag, rule: &str, says: impl Into<Cow<'static, str>>) {
        self.flags.insert(flag);
        self.add(Class::None, Certainty::Certain, rule, says);
    }

    /// Adds the finding and the flag for a protection that is removed or loosened.
    pub(crate) fn loosens(&mut self, rule: &str, says: impl Into<Cow<'static, str>>) {
        let says = says.into();
        self.add(Class::Mutating, Certainty::Certain, rule, says.clone());
        self.flag(Flag::GuardRemoved, rule, says);
    }

    /// Sets the flags of a table row whose reason is recorded separately.
    pub fn flags(&mut self, flags: &[Flag]) {
        self.flags.extend(flags);
    }

    /// Merges in other findings. Unless `premise` is certain, it replaces their certainty.
    pub(crate) fn merge(&mut self, other: Self, premise: Certainty) {
        self.unexamined |= other.is_unexamined();
        self.flags.extend(other.flags);
        for ((rule, class, certainty, says), path) in other.reasons {
            let certainty = if premise == Certainty::Certain { certainty } else { premise };
            self.add_at(&path, class, certainty, &rule, says);
        }
    }

    /// The worst class with its highest certainty: certain, then unknown, then possible.
    pub fn worst(&self) -> Option<(Class, Certainty)> {
        self.reasons.keys().map(|(_, class, certainty, _)| (*class, *certainty)).max()
    }

    /// Returns an assessment with these flags and reasons, most severe first.
    pub fn into_assessment(self, class: Class, certainty: Certainty) -> Assessment {
        let unexamined = self.is_unexamined();
        let mut reasons: Vec<Reason> = self
            .reasons
            .into_iter()
            .map(|((rule, class, certainty, says), path)| Reason {
                rule,
                class,
                certainty,
                path,
                says: says.into_owned(),
            })
            .collect();
        reasons.sort_by(|a, b| {
            (b.class, b.certainty).cmp(&(a.class, a.certainty)).then_with(|| a.cmp(b))
        });
        Assessment { class, certainty, flags: self.flags, reasons, unexamined }
    }
}
