//! What the output of `helm template` means for a release: definitions, objects and hooks. Compare
//! Helm, `pkg/release/v1/util/manifest_sorter.go`.

use std::collections::{BTreeMap, BTreeSet};

use countersign_core::document::ids::{Label, Pointer};
use countersign_manifest::document::operation::{ResourceRef, SECRET_REF_KEY};
use countersign_manifest::mask::{self, SECRET_DATA_FIELDS};
use countersign_manifest::object;
use serde_json::{Value, json};

use crate::MissingSettings;
use crate::RenderError;
use crate::gitops::parse_output;
use crate::objects::{ascii_json, resource_of};

/// The events of a release. Helm ignores a hook that names any other.
const EVENTS: &str = "pre-install post-install pre-upgrade post-upgrade pre-delete post-delete pre-rollback post-rollback test test-success";
/// The order of hooks with the same weight and name. Other kinds follow by name.
const KIND_ORDER: &str = "PriorityClass Namespace NetworkPolicy ResourceQuota LimitRange PodSecurityPolicy PodDisruptionBudget ServiceAccount Secret ConfigMap StorageClass PersistentVolume PersistentVolumeClaim CustomResourceDefinition ClusterRole ClusterRoleBinding Role RoleBinding Service DaemonSet Pod ReplicationController ReplicaSet Deployment HorizontalPodAutoscaler StatefulSet Job CronJob IngressClass Ingress APIService MutatingWebhookConfiguration ValidatingWebhookConfiguration";

/// A rendered chart.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Chart {
    /// The objects in `crds/`.
    pub crds: Vec<Value>,
    /// The objects of the release.
    pub objects: Vec<Value>,
    /// The hooks of the events that were asked for, in the order in which they run.
    pub hooks: Vec<ChartHook>,
    /// The number of other hooks, by their events.
    pub skipped_hooks: BTreeMap<String, u32>,
}

/// An object with the annotation `helm.sh/hook`.
#[derive(Clone, Debug, PartialEq)]
pub struct ChartHook {
    /// The object.
    pub object: Value,
    /// When it runs.
    pub events: BTreeSet<String>,
    /// Its `helm.sh/hook-delete-policy`.
    pub delete_policies: BTreeSet<String>,
}

/// The entries of `[secrets]` that take the place of a chart's values, by `Secret/NAMESPACE/NAME#POINTER`.
pub(super) type SecretPlaces = BTreeMap<String, Label>;

/// The text of an annotation.
pub fn annotation<'v>(object: &'v Value, name: &str) -> Option<&'v str> {
    object.get("metadata")?.get("annotations")?.get(name)?.as_str()
}

fn words(list: &str) -> BTreeSet<String> {
    list.split(',').map(|word| word.trim().to_lowercase()).filter(|word| !word.is_empty()).collect()
}

fn unsupported(what: String, hint: &'static str) -> RenderError {
    RenderError::Unsupported { what, hint }
}

impl Chart {
    /// Reads the output of `helm template --include-crds`. Keeps the hooks of the `wanted` events.
    /// Adds the values of Secrets that `secrets` does not supply to `missing`; the chart is then unusable.
    pub(super) fn parse(
        output: &[u8],
        wanted: &dyn Fn(&str) -> bool,
        (namespace, secrets): (&str, &SecretPlaces),
        missing: &mut MissingSettings,
    ) -> Result<Self, RenderError> {
        let (text, documents) = parse_output(output)?;
        let (mut chart, mut sources) = (Self::default(), source_comments(text).peekable());
        let (mut is_crd, mut has_templates) = (false, false);
        for document in documents {
            // Only the first document of a file in `crds/` has a comment, and these files come first.
            while let Some((_, path)) = sources.next_if(|(at, _)| *at < document.span.end) {
                has_templates |= path.contains("/templates/") && !is_in_crds(path);
                is_crd = !has_templates;
            }
            let events = annotation(&document.value, "helm.sh/hook").filter(|_| !is_crd).map(words);
            if let Some(events) = &events {
                let is_known =
                    events.iter().all(|event| EVENTS.split(' ').any(|known| known == event));
                if !is_known || !events.iter().any(|event| wanted(event)) {
                    *chart
                        .skipped_hooks
                        .entry(Vec::from_iter(events.clone()).join(","))
                        .or_default() += 1;
                    continue;
                }
            }
            for mut object in
                object::into_list_items(document.value).unwrap_or_else(|one| vec![one])
            {
                if let (None, Some(Value::String(start))) =
                    (object.pointer("/metadata/name"), object.pointer("/metadata/generateName"))
                {
                    return Err(unsupported(
                        format!("`generateName` ({start})"),
                        "a plan names its objects; give it a `metadata.name`",
                    ));
                }
                let resource = resource_of(&object, document.line)?;
                let literal = refer_to_secrets(&mut object, &resource, (namespace, secrets));
                missing.secret_values.extend(literal);
                match &events {
                    Some(events) => {
                        chart.hooks.push(ChartHook::new(object, &resource, events.clone())?)
                    }
                    None if is_crd => chart.crds.push(object),
                    None => chart.objects.push(object),
                }
            }
        }
        // Two subcharts may bring the same definition. Helm creates the first.
        let mut seen = BTreeSet::new();
        chart.crds.retain(|crd| seen.insert(ResourceRef::from_object(crd).map(|one| one.id())));
        chart.hooks.sort_by_cached_key(ChartHook::position);
        Ok(chart)
    }

    /// Names the objects of the release and its hooks, as the chart spells them.
    pub fn resources(&self) -> impl Iterator<Item = ResourceRef> {
        let hooks = self.hooks.iter().map(|hook| &hook.object);
        self.objects.iter().chain(hooks).filter_map(ResourceRef::from_object)
    }

    /// Compares this with another rendering of the same files.
    ///
    /// # Errors
    /// [`RenderError::Nondeterministic`] if they differ.
    pub fn ensure_same(&self, again: &Self) -> Result<(), RenderError> {
        let (first, again) = (self.files(), again.files());
        match first.keys().chain(again.keys()).find(|path| first.get(*path) != again.get(*path)) {
            Some(path) => Err(RenderError::Nondeterministic(path.clone())),
            None => Ok(()),
        }
    }

    /// The text of each object by a path of its own.
    pub fn files(&self) -> BTreeMap<String, String> {
        let mut files = BTreeMap::new();
        for object in
            self.crds.iter().chain(&self.objects).chain(self.hooks.iter().map(|hook| &hook.object))
        {
            let mut path = ResourceRef::from_object(object)
                .as_ref()
                .map(object::default_path)
                .unwrap_or_default();
            while files.contains_key(&path) {
                path = path.replace(".yaml", "+.yaml");
            }
            files.insert(path, ascii_json(object));
        }
        files
    }
}

/// The position and path of each `# Source:` comment that follows a document marker.
fn source_comments(text: &str) -> impl Iterator<Item = (usize, &str)> {
    const MARK: &str = "---\n# Source: ";
    let starts_line = |at: &usize| {
        text.get(..*at).is_some_and(|before| before.is_empty() || before.ends_with('\n'))
    };
    let found = text.match_indices(MARK).map(|(at, _)| at).filter(starts_line);
    found.filter_map(|at| Some((at + MARK.len(), text.get(at + MARK.len()..)?.lines().next()?)))
}

/// Whether a path is `CHART/crds/...`, also in a subchart.
fn is_in_crds(path: &str) -> bool {
    path.split('/').skip(1).step_by(2).find(|folder| *folder != "charts") == Some("crds")
}

/// Replaces the values of a Secret with references, so that none gets into a plan. Returns the places
/// of the values for which there is no reference.
fn refer_to_secrets(
    object: &mut Value,
    resource: &ResourceRef,
    (namespace, secrets): (&str, &SecretPlaces),
) -> Vec<String> {
    let namespace = if resource.namespace.is_empty() { namespace } else { &resource.namespace };
    let mut literal = Vec::new();
    for field in SECRET_DATA_FIELDS.into_iter().filter(|_| resource.is_secret()) {
        let values = object.get_mut(field).and_then(Value::as_object_mut).into_iter().flatten();
        for (key, value) in
            values.filter(|(_, value)| !value.is_null() && mask::reference(value).is_none())
        {
            let place = format!(
                "Secret/{namespace}/{}#{}",
                resource.name,
                Pointer::default().join(field).join(key)
            );
            match secrets.get(&place) {
                Some(name) => *value = json!({SECRET_REF_KEY: name}),
                None => literal.push(place),
            }
        }
    }
    literal
}

impl ChartHook {
    /// Whether Helm 4 applies it over the object that an earlier run left, because no policy deletes
    /// that. A Job or Pod is replaced all the same, or it would not run.
    pub fn is_updated_in_place(&self) -> bool {
        let kind = self.object.get("kind").and_then(Value::as_str);
        !matches!(kind, Some("Job" | "Pod")) && self.delete_policies.iter().eq(["hook-failed"])
    }

    fn new(
        object: Value,
        resource: &ResourceRef,
        events: BTreeSet<String>,
    ) -> Result<Self, RenderError> {
        let delete_policies =
            words(annotation(&object, "helm.sh/hook-delete-policy").unwrap_or_default());
        let is_known = |policy: &&String| {
            ["before-hook-creation", "hook-succeeded", "hook-failed"].contains(&policy.as_str())
        };
        if let Some(policy) = delete_policies.iter().find(|policy| !is_known(policy)) {
            let what =
                format!("the hook deletion policy {policy} ({} {})", resource.kind, resource.name);
            return Err(unsupported(
                what,
                "write before-hook-creation, hook-succeeded or hook-failed",
            ));
        }
        Ok(Self { object, events, delete_policies })
    }

    fn position(&self) -> (i64, String, usize, String) {
        let weight =
            annotation(&self.object, "helm.sh/hook-weight").and_then(|text| text.parse().ok());
        let (name, kind) = ResourceRef::from_object(&self.object)
            .map(|one| (one.name, one.kind))
            .unwrap_or_default();
        let rank = KIND_ORDER.split(' ').position(|known| known == kind).unwrap_or(usize::MAX);
        (weight.unwrap_or_default(), name, rank, kind)
    }
}
