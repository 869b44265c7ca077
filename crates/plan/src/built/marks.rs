//! The annotations by which a build tells what happens to an object beyond its diff.

use std::borrow::Cow;

use countersign_core::document::ids::Pointer;
use countersign_manifest::emit;
use countersign_manifest::kustomization::first_document;
use countersign_risk::objects::object_fields::annotation;
use serde_json::{Value, json};

/// Marks an application or source whose objects are all in the plan. See [`Listed`].
pub const OBJECTS_LISTED: &str = "countersign.invalid/objects-listed";
/// Marks the old side of an object that a controller may delete. See [`Cause`].
pub const CAUSE: &str = "countersign.invalid/cause";
/// Beside a cause, the application that it is about, as `Kind namespace/name`. The new side has the
/// new owner. Without a cause, it names the HelmRelease that has run the object as a hook.
pub const OWNER: &str = "countersign.invalid/owner";
/// Marks a new object of a suspended application, which cannot take the place of a deleted one yet.
pub const WAITING: &str = "countersign.invalid/waiting";
/// All marks. A build renames annotations of these names that the manifests have themselves.
pub const ALL: [&str; 4] = [OBJECTS_LISTED, CAUSE, OWNER, WAITING];

/// Whether a field is a mark.
pub fn is_mark(path: &Pointer) -> bool {
    let name = path.as_str().strip_prefix("/metadata/annotations/");
    name.is_some_and(|name| ALL.contains(&name.replace("~1", "/").as_str()))
}

/// Takes annotations out of an object, and the map too if it had no others.
pub fn remove_annotations(object: &mut Value, names: &[&str]) {
    let Some(metadata) = object.get_mut("metadata").and_then(Value::as_object_mut) else { return };
    let Some(annotations) = metadata.get_mut("annotations").and_then(Value::as_object_mut) else {
        return;
    };
    annotations.retain(|name, _| !names.contains(&name.as_str()));
    if annotations.is_empty() {
        metadata.remove("annotations");
    }
}

/// A built manifest with the marks of its `planned` version. Marks come from the comparison of two builds,
/// so the build of one commit has none.
pub fn with_marks_of<'b>(built: &'b str, planned: &str) -> Cow<'b, str> {
    let marked = parse_marked(planned).and_then(|planned| {
        let mut object = first_document(built.as_bytes()).ok()??;
        let metadata = object.get_mut("metadata")?.as_object_mut()?;
        let own = metadata.get("annotations").and_then(Value::as_object);
        let mut annotations = own.cloned().unwrap_or_default();
        let of_plan = planned.pointer("/metadata/annotations")?;
        for name in ALL {
            annotations.extend(of_plan.get(name).map(|mark| (name.to_owned(), mark.clone())));
        }
        metadata.insert("annotations".to_owned(), json!(annotations));
        Some(emit::document(&object))
    });
    marked.map_or(Cow::Borrowed(built), Cow::Owned)
}

/// A manifest without marks. Empty annotations go too, since a marked manifest does not tell whether it had them.
pub fn without_marks(text: &str) -> Option<String> {
    let mut object = first_document(text.as_bytes()).ok()??;
    remove_annotations(&mut object, &ALL);
    let metadata = object.get_mut("metadata")?.as_object_mut()?;
    metadata.retain(|name, value| name != "annotations" || !value.is_null());
    Some(emit::document(&object))
}

/// `None` unless the manifest has a mark.
fn parse_marked(text: &str) -> Option<Value> {
    if !ALL.iter().any(|mark| text.contains(mark)) {
        return None;
    }
    let object = first_document(text.as_bytes()).ok()??;
    let annotations = object.pointer("/metadata/annotations")?;
    ALL.iter().any(|mark| annotations.get(mark).is_some()).then_some(object)
}

/// The application in an object's [`OWNER`] mark.
pub fn owner(object: &Value) -> &str {
    annotation(object, OWNER)
}

/// How much of an application's effect the other changes of a plan show.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Listed {
    /// Also all that goes if the application is deleted.
    WithDescendants,
    /// All that an edit of the application changes.
    Changes,
    /// The edit changes no rendered object, but the chart may render others in a cluster.
    Conditional,
}

impl Listed {
    /// The value of the annotation.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::WithDescendants => "true",
            Self::Changes => "changes",
            Self::Conditional => "conditional",
        }
    }

    pub(super) fn of(object: &Value) -> Option<Self> {
        let all = [Self::WithDescendants, Self::Changes, Self::Conditional];
        all.into_iter().find(|listed| listed.as_str() == annotation(object, OBJECTS_LISTED))
    }
}

/// Why a controller may delete an object, where the diff does not tell.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Cause {
    /// It leaves an owner that prunes, for another one.
    Moved,
    /// It leaves an owner that prunes, and another one has deployed it too.
    Shared,
    /// Its owner may be deleted and created again.
    OwnerRecreated,
    /// Its release gets another name or namespace.
    Reinstalled,
    /// The chart of its release gets another name.
    ChartRenamed,
    /// Its owner deploys to another cluster.
    OtherCluster,
    /// The setting that would keep it comes with its removal.
    GuardTooLate,
    /// The controller's root is pointed at a place that lacks it.
    RootSwitched,
    /// The folder that the controller's root points at is removed, so the controller stops.
    RootMissing,
    /// Only the old side can be built.
    Unbuilt,
}

impl Cause {
    const ALL: [Self; 10] = [
        Self::Moved,
        Self::Shared,
        Self::OwnerRecreated,
        Self::Reinstalled,
        Self::ChartRenamed,
        Self::OtherCluster,
        Self::GuardTooLate,
        Self::RootSwitched,
        Self::RootMissing,
        Self::Unbuilt,
    ];

    /// The value of the annotation.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Moved => "moved",
            Self::Shared => "shared",
            Self::OwnerRecreated => "owner-recreated",
            Self::Reinstalled => "reinstalled",
            Self::ChartRenamed => "chart-renamed",
            Self::OtherCluster => "other-cluster",
            Self::GuardTooLate => "guard-too-late",
            Self::RootSwitched => "root-switched",
            Self::RootMissing => "root-missing",
            Self::Unbuilt => "unbuilt",
        }
    }

    /// The cause that the old side of a change is marked with.
    pub fn of(before: &Value) -> Option<Self> {
        let written = annotation(before, CAUSE);
        Self::ALL.into_iter().find(|cause| cause.as_str() == written)
    }

    /// Whether the object is only missing from the new build, so that its deletion is no fact.
    pub fn lacks_build(self) -> bool {
        matches!(self, Self::Unbuilt | Self::RootMissing)
    }

    /// Whether the controller creates the object anew, and does not update it.
    pub fn creates_anew(self) -> bool {
        matches!(self, Self::Reinstalled | Self::ChartRenamed | Self::OtherCluster)
    }

    pub(super) fn rule(self) -> String {
        format!("gitops.{}", self.as_str())
    }

    /// What may happen to the object.
    pub fn says(self) -> &'static str {
        match self {
            Self::Moved => "the old owner may delete it before the new one takes it over",
            Self::Shared => {
                "one of its owners drops it, and may delete it before the other creates it again"
            }
            Self::OwnerRecreated => "that owner may be deleted and created again",
            Self::Reinstalled => "Flux uninstalls a release that gets another name or namespace",
            Self::ChartRenamed => "Flux uninstalls a release whose chart gets another name",
            Self::OtherCluster => "it is created anew in another cluster, without its data",
            Self::GuardTooLate => "its owner may see this commit before it stops pruning",
            Self::RootSwitched => "the root is pointed at a directory or source that lacks it",
            Self::RootMissing => {
                "a root that is then set by hand prunes whatever its directory lacks"
            }
            Self::Unbuilt => {
                "no deletion is known: its application cannot be built, so it may or may not stay"
            }
        }
    }
}
