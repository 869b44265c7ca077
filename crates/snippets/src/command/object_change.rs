//! What `kubectl`'s imperative verbs do to an object.

use countersign_core::instant::Instant;
use countersign_manifest::document::json::text;
use countersign_manifest::document::operation::{Action, Patch, PatchBody, ResourceRef};
use countersign_plan::check::directory::{PatchBudget, evaluate_action};
use countersign_render::schema::strategic;
use serde_json::{Value, json};

/// Keys with their new values; `None` removes.
type Entries = Vec<(String, Option<String>)>;

/// A change of an existing object.
#[derive(Clone, Debug, PartialEq)]
pub enum ObjectChange {
    /// `delete`.
    Delete {
        /// As in a Proposal.
        propagation: &'static str,
        /// `--ignore-not-found`.
        may_be_missing: bool,
    },
    /// `patch`.
    Strategic(Value),
    /// `patch --type merge`.
    Merge(Value),
    /// `patch --type json`.
    Json(Value),
    /// `scale`.
    Scale {
        /// The new number.
        replicas: u32,
        /// The number that it must have now.
        current: Option<u32>,
    },
    /// `label` and `annotate`.
    Metadata {
        /// `labels` or `annotations`.
        field: &'static str,
        /// What is set and removed.
        entries: Entries,
        /// Whether an existing value may change.
        overwrites: bool,
    },
    /// `set image`, by container.
    Images(Entries),
    /// `set env`.
    Variables {
        /// A name, which may have `*`.
        containers: String,
        /// What is set and removed.
        entries: Entries,
    },
    /// `set resources`.
    Resources {
        /// A name, which may have `*`.
        containers: String,
        /// Limits and requests.
        resources: Value,
    },
    /// `set serviceaccount`.
    ServiceAccount(String),
    /// `rollout restart`.
    Restart,
}

impl ObjectChange {
    /// The object after the change; null if it is deleted.
    ///
    /// # Errors
    /// A message if `kubectl` would refuse. It has no value of the object.
    pub fn apply(&self, before: &Value, now: Instant) -> Result<Value, String> {
        let mut object = before.clone();
        match self {
            Self::Delete { .. } => return Ok(Value::Null),
            Self::Strategic(patch) => return strategic::merge(before, patch),
            Self::Merge(patch) => json_patch::merge(&mut object, patch),
            Self::Json(steps) => {
                let resource = ResourceRef::from_object(before).ok_or("it is no object")?;
                let action =
                    Action::Patch(PatchBody { resource, patch: Patch::Operations(steps.clone()) });
                return evaluate_action(
                    &action,
                    before,
                    "default".parse().ok().as_ref(),
                    &mut PatchBudget::default(),
                );
            }
            Self::Scale { replicas, current } => {
                let found = before.pointer("/spec/replicas").and_then(Value::as_u64);
                if found.is_none()
                    && !matches!(text(before, "/kind"), "Deployment" | "StatefulSet" | "ReplicaSet")
                {
                    return Err("it has no replicas".to_owned());
                }
                if let Some(current) =
                    current.filter(|current| u64::from(*current) != found.unwrap_or(1))
                {
                    return Err(format!("it does not have {current} replicas"));
                }
                json_patch::merge(&mut object, &json!({"spec": {"replicas": replicas}}));
            }
            Self::Metadata { field, entries, overwrites } => {
                for (key, value) in entries {
                    let old = before
                        .get("metadata")
                        .and_then(|metadata| metadata.get(field)?.get(key)?.as_str());
                    if !overwrites && value.is_some() && old.is_some() && old != value.as_deref() {
                        return Err(format!("{key} has another value, and --overwrite is missing"));
                    }
                    if old.is_some() || value.is_some() {
                        json_patch::merge(
                            &mut object,
                            &json!({"metadata": {*field: {key: value}}}),
                        );
                    }
                }
            }
            Self::Images(images) => {
                for (name, image) in images {
                    let patch =
                        json!({"image": image.as_ref().ok_or("an image cannot be removed")?});
                    containers(&mut object, name)?
                        .into_iter()
                        .for_each(|one| json_patch::merge(one, &patch));
                }
            }
            Self::Variables { containers: name, entries } => {
                containers(&mut object, name)?
                    .into_iter()
                    .for_each(|one| set_variables(one, entries));
            }
            Self::Resources { containers: name, resources } => {
                let patch = json!({"resources": resources});
                containers(&mut object, name)?
                    .into_iter()
                    .for_each(|one| json_patch::merge(one, &patch));
            }
            Self::ServiceAccount(name) => {
                json_patch::merge(pod(&mut object)?, &json!({"spec": {"serviceAccountName": name}}))
            }
            Self::Restart
                if !matches!(text(before, "/kind"), "Deployment" | "StatefulSet" | "DaemonSet") =>
            {
                return Err("this kind cannot be restarted".to_owned());
            }
            Self::Restart => {
                let annotations = json!({"kubectl.kubernetes.io/restartedAt": now.to_string()});
                json_patch::merge(
                    pod(&mut object)?,
                    &json!({"metadata": {"annotations": annotations}}),
                );
            }
        }
        Ok(object)
    }
}

/// The pod, or the template of the pods.
fn pod(object: &mut Value) -> Result<&mut Value, String> {
    let mut places = ["", "/spec/template", "/spec/jobTemplate/spec/template"].into_iter();
    let place = places.find(|place| object.pointer(&format!("{place}/spec/containers")).is_some());
    place
        .and_then(|place| object.pointer_mut(place))
        .ok_or_else(|| "it has no containers".to_owned())
}

/// The containers whose name matches. There must be one.
fn containers<'o>(object: &'o mut Value, pattern: &str) -> Result<Vec<&'o mut Value>, String> {
    let members = pod(object)?.get_mut("spec").and_then(Value::as_object_mut).into_iter().flatten();
    let lists =
        members.filter(|(name, _)| matches!(name.as_str(), "containers" | "initContainers"));
    let all: Vec<&mut Value> =
        lists.filter_map(|(_, list)| list.as_array_mut()).flatten().collect();
    let names = all.iter().map(|one| text(one, "/name")).collect::<Vec<_>>().join(", ");
    let matcher = globset::Glob::new(pattern)
        .map_err(|_| "that is no name of a container")?
        .compile_matcher();
    let found: Vec<_> =
        all.into_iter().filter(|one| matcher.is_match(text(one, "/name"))).collect();
    if found.is_empty() {
        Err(format!("it has no container {pattern}, only {names}"))
    } else {
        Ok(found)
    }
}

fn set_variables(container: &mut Value, entries: &Entries) {
    let mut all = container.get("env").and_then(Value::as_array).cloned().unwrap_or_default();
    for (name, value) in entries {
        let Some(value) = value else {
            all.retain(|one| text(one, "/name") != name);
            continue;
        };
        let new = if value.is_empty() {
            json!({"name": name})
        } else {
            json!({"name": name, "value": value})
        };
        match all.iter_mut().find(|one| text(one, "/name") == name) {
            Some(old) => *old = new,
            None => all.push(new),
        }
    }
    json_patch::merge(container, &json!({"env": Some(all).filter(|all| !all.is_empty())}));
}
