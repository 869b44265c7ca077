//! What the record keeps of an object of a cluster, and how a plan changes that.

use std::fmt;

use countersign_core::document::ids::Pointer;
use countersign_manifest::document::effect::{Change, PreviewState, Step};
use countersign_manifest::document::operation::{Action, Patch, ResourceRef, SECRET_REF_KEY};
use countersign_manifest::document::tracking::Tracking;
use countersign_manifest::mask;
use countersign_plan::live_text;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::{FieldPath, differences};

/// The label that shows which set an object is in.
pub const SET_LABEL: &str = "countersign/set";

/// An object as plans left it.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct AppliedObject {
    /// Its name, with the version that it was written in.
    pub resource: ResourceRef,
    /// Its uid; null if an earlier version created it.
    pub uid: Option<String>,
    /// The set or release that it is a member of.
    pub group: Option<Group>,
    /// Whether no plan has said which group it is in, because an earlier version applied it.
    pub inherited: bool,
    /// The body of its last `apply`; null if it was only patched.
    pub body: Value,
    /// Fields that plans set or removed since. `result` has their values.
    pub patched: Vec<FieldPath>,
    /// The whole object, normalized and masked, without what others changed between plans.
    pub result: Value,
    /// Whether `result` came from the cluster. Otherwise it lacks defaults and generated fields.
    pub exact: bool,
    /// The id of the key of its masks.
    pub masking: String,
}

/// What only the apply knows about an object that it wrote.
#[derive(Clone, Debug, PartialEq)]
pub struct WrittenObject {
    /// Its uid.
    pub uid: String,
    /// The normalized and masked result, if the plan could not show all of it.
    pub result: Option<Value>,
}

/// Objects that are applied and pruned together.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum Group {
    /// A set, by name.
    Set(String),
    /// A Helm release.
    Release {
        /// Its namespace.
        namespace: String,
        /// Its name.
        name: String,
    },
}

impl Group {
    /// The group whose members a plan lists.
    pub fn of_plan(tracking: &Tracking) -> Option<Self> {
        let release = tracking.release.as_ref().map(|release| Self::Release {
            namespace: release.namespace.to_string(),
            name: release.name.clone(),
        });
        release.or_else(|| tracking.set.as_ref().map(|set| Self::Set(set.to_string())))
    }

    /// The groups that an object's label and annotations name. They prove no membership.
    pub fn named_by(object: &Value) -> impl Iterator<Item = Self> {
        let text = |map: &str, key: &str| {
            Some(object.get("metadata")?.get(map)?.get(key)?.as_str()?.to_owned())
        };
        let name = text("annotations", "meta.helm.sh/release-name");
        let release = name.zip(text("annotations", "meta.helm.sh/release-namespace"));
        let release = release.map(|(name, namespace)| Self::Release { namespace, name });
        text("labels", SET_LABEL).map(Self::Set).into_iter().chain(release)
    }

    /// Whether an object's label or annotations name this group.
    pub fn is_named_by(&self, object: &Value) -> bool {
        Self::named_by(object).any(|named| named == *self)
    }
}

impl fmt::Display for Group {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Set(name) => write!(f, "set {name}"),
            Self::Release { namespace, name } => write!(f, "release {namespace}/{name}"),
        }
    }
}

/// One change of a plan that was applied.
pub(super) struct AppliedChange<'p> {
    pub(super) change: &'p Change,
    pub(super) action: &'p Action,
    pub(super) tracking: &'p Tracking,
    pub(super) masking: &'p str,
    pub(super) written: Option<&'p WrittenObject>,
    /// Whether it is derived from a receipt, and not recorded by its own apply.
    pub(super) is_replayed: bool,
}

impl AppliedObject {
    /// Whether a plan set or removed this field.
    pub fn sets(&self, path: &FieldPath) -> bool {
        body_sets(&self.body, path) || self.patched.iter().any(|patched| patched.overlaps(path))
    }

    /// The value that a proposal needs to set a field of `object` as it is there; `None` if the value
    /// is hidden.
    pub fn proposable(path: &FieldPath, object: &Value) -> Option<Option<Value>> {
        let Some(value) = path.get(object) else { return Some(None) };
        match value.get(SECRET_REF_KEY).and_then(|secret| secret.get("name")) {
            Some(name) => Some(Some(json!({SECRET_REF_KEY: name}))),
            None => (!mask::is_incomplete(value)).then(|| Some(value.clone())),
        }
    }

    /// The last body, with the later values of its own fields and of those that are `wanted`.
    pub fn body_with(&self, wanted: impl Fn(&FieldPath) -> bool) -> Value {
        let mut body = self.body.clone();
        for path in self.patched.iter().filter(|path| body_sets(&self.body, path) || wanted(path)) {
            if let Some(value) = Self::proposable(path, &self.result) {
                path.set(value, &self.result, &mut body);
            }
        }
        body
    }

    /// The object after a change. `old` is what was recorded before.
    pub(super) fn after(old: Option<Self>, applied: &AppliedChange<'_>) -> Self {
        let AppliedChange { change, action, tracking, written, .. } = *applied;
        let is_new = change.actions.contains(&Step::Create);
        let seen = written.and_then(|written| written.result.clone());
        let is_previewed =
            change.preview.state == PreviewState::Server && change.unknown.is_empty();
        let kept_uid = change.guard.get("uid").filter(|_| !is_new);
        let (group, inherited) = membership(old.as_ref(), applied);
        let mut new = Self {
            resource: change.resource.clone(),
            uid: written.map(|written| &written.uid).or(kept_uid).cloned(),
            group,
            inherited,
            body: old.as_ref().map(|old| old.body.clone()).unwrap_or_default(),
            patched: old.as_ref().map(|old| old.patched.clone()).unwrap_or_default(),
            exact: seen.is_some() || is_previewed,
            result: seen.unwrap_or_else(|| Value::clone(&change.after)),
            masking: applied.masking.to_owned(),
        };
        let changed = if is_new { Vec::new() } else { differences(&change.before, &change.after) };
        let is_changed = |path: &FieldPath| changed.iter().any(|other| other.overlaps(path));
        // An undo repeats current values only so that they stay, which approves nothing.
        let is_asked = |path: &FieldPath| tracking.undoes.is_none() && asks(action, path, change);
        let mut is_whole = false;
        if let Action::Apply(body) = action {
            if !tracking.restores || new.body.is_null() {
                new.body = body.clone();
                new.patched.retain(|path| !is_new && !is_changed(path) && !is_asked(path));
                is_whole = tracking.undoes.is_none();
            }
        } else if !tracking.restores {
            new.patched.retain(|path| !changed.contains(path));
            new.patched.extend(changed.iter().cloned());
        }
        let is_same = |old: &Self| {
            !is_new && old.resource == new.resource && (old.uid.is_none() || old.uid == new.uid)
        };
        let Some(old) = old.filter(|old| old.exact && is_same(old)) else { return new };
        // What others changed stays drift, unless this plan decides about it.
        for path in differences(&old.result, &change.before) {
            let is_decided =
                is_changed(&path) || is_asked(&path) || (is_whole && body_sets(&old.body, &path));
            // Each plan has its own masks, so they cannot be compared.
            let mut sides = [&old.result, &*change.before].into_iter();
            if is_decided || sides.any(|side| path.get(side).is_some_and(mask::occurs_in)) {
                let is_overruled = !is_whole && is_decided && !is_changed(&path);
                if is_overruled && !tracking.restores && !new.patched.contains(&path) {
                    new.patched.push(path);
                }
                continue;
            }
            path.copy(&old.result, &mut new.result);
            // A later plan that leaves a text alone says nothing about it.
            let is_withheld = path.get(&change.before).is_some_and(live_text::occurs_in);
            if old.sets(&path) && !is_withheld && !new.patched.contains(&path) {
                new.patched.push(path);
            }
        }
        new
    }

    /// Whether this says something else than `old` about the same unchanged object.
    pub(super) fn differs_from(&self, old: &Self) -> bool {
        let is_visible = |path: &FieldPath| {
            ![self, old].iter().any(|side| path.get(&side.result).is_some_and(mask::occurs_in))
        };
        (old.uid.is_some() && old.uid != self.uid)
            || (!old.inherited && old.group != self.group)
            || (old.exact && differences(&old.result, &self.result).iter().any(is_visible))
    }
}

/// An object's group after a change, and whether that is still undecided.
fn membership(old: Option<&AppliedObject>, applied: &AppliedChange<'_>) -> (Option<Group>, bool) {
    let AppliedChange { change, action, tracking, is_replayed, .. } = *applied;
    if let Some(group) = Group::of_plan(tracking).filter(|group| group.is_named_by(&change.after)) {
        return (Some(group), false);
    }
    let (group, inherited) = old.map_or((None, false), |old| (old.group.clone(), old.inherited));
    let [was, is] = [&change.before, &change.after].map(|side| Group::named_by(side).next());
    let moves = matches!(action, Action::Patch(_)) && !tracking.restores && group.is_some();
    match was != is && (moves || tracking.undoes.is_some()) {
        true => (is, false),
        false => (group.clone(), group.is_none() && (inherited || is_replayed)),
    }
}

/// Whether a body has a field. The server stores the `stringData` of a Secret as `data`.
fn body_sets(body: &Value, path: &FieldPath) -> bool {
    let in_string_data = |data: &Value| path.get(&json!({"data": data})).is_some();
    path.get(body).is_some() || body.get("stringData").is_some_and(in_string_data)
}

/// Whether an operation asks for a value of this field.
fn asks(action: &Action, path: &FieldPath, change: &Change) -> bool {
    let writes = |step: &Value| {
        let at = step.get("path").and_then(Value::as_str).and_then(|at| at.parse::<Pointer>().ok());
        let is_within = |(field, at): (Pointer, Pointer)| field.is_within(&at);
        step.get("op").is_some_and(|op| op != "test")
            && path.pointer(&change.after).zip(at).is_some_and(is_within)
    };
    match action {
        Action::Apply(body) => body_sets(body, path),
        Action::Patch(body) => match &body.patch {
            Patch::Merge(patch) => body_sets(patch, path),
            Patch::Operations(steps) => steps.as_array().into_iter().flatten().any(writes),
        },
        Action::Delete(_) | Action::Stack(_) | Action::Module(_) | Action::Edit(_) => false,
    }
}
