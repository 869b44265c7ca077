//! Finds the target that a command would write to. No cluster is contacted for that, and no
//! credential plugin of a kubeconfig runs, because the agent can write one.

use std::path::{Path, PathBuf};

use countersign_commands::workflow::Session;
use countersign_commands::workflow::plan::modules::NamedTarget;
use countersign_commands::workflow::target_reader::{TargetReader, has_objects, selected};
use countersign_core::document::ids::Label;
use countersign_core::document::json::text;
use countersign_plan::manifest::object;
use countersign_project::files;
use countersign_project::trusted::Trusted;
use countersign_project::workflow_error::WorkflowError;
use countersign_target::evidence::{FoundObject, ObjectQuery};

use crate::intake::Change;
use crate::intake::command::{
    ClusterChoice, Destination, Effect, Invocation, Kubectl, KubectlRequest, ManifestInput,
};
use crate::intake::edit::yaml;

/// Where to plan a command. Without a target, planning finds it or says why it cannot.
#[derive(Debug, Default)]
pub(super) struct Aim {
    pub(super) env: Option<Label>,
    pub(super) target: Option<Label>,
    pub(super) namespace: Option<Label>,
}

impl Aim {
    fn at(targets: &[NamedTarget<'_>], namespace: Option<&str>) -> Option<Self> {
        let ((env, target, _), rest) = targets.split_first()?;
        Some(Self {
            env: rest.iter().all(|other| other.0 == *env).then(|| (*env).clone()),
            target: rest.is_empty().then(|| (*target).clone()),
            namespace: namespace.and_then(|name| name.parse().ok()),
        })
    }
}

/// The aim of the first command that writes to a target; `None` if none does.
pub(super) fn find(
    invocations: &[Invocation],
    (project, folder): (&Path, &Path),
    trusted: &Trusted,
    allowed: &[String],
    session: &mut Session<'_>,
) -> Result<Option<Aim>, WorkflowError> {
    let targets = selected(&trusted.config, None, None);
    let real = |path: PathBuf| path.canonicalize().unwrap_or(path);
    for invocation in invocations {
        let aim = match &invocation.destination {
            None => None,
            Some(Destination::Unknown) => {
                let is_module =
                    !invocation.name.starts_with("kubectl") && !invocation.name.starts_with("helm");
                let can_be = |one: &NamedTarget<'_>| {
                    if is_module { one.2.as_module().is_some() } else { has_objects(one.2) }
                };
                targets.iter().any(can_be).then(Aim::default)
            }
            Some(Destination::Module(typed)) => {
                // Terragrunt also runs the modules below its folder.
                let (own, descends) =
                    (real(folder.join(typed)), invocation.name.starts_with("terragrunt"));
                let is_run = |path: PathBuf| path == own || (descends && path.starts_with(&own));
                let is_own = |one: &&NamedTarget<'_>| {
                    one.2
                        .as_module()
                        .is_some_and(|module| is_run(real(project.join(module.path.as_str()))))
                };
                Aim::at(&targets.iter().filter(is_own).copied().collect::<Vec<_>>(), None)
            }
            Some(Destination::Cluster(choice)) => {
                let place = Cluster::chosen(choice, folder, session)?;
                if allowed.contains(&place.context) {
                    continue;
                }
                let namespace = choice.namespace.clone().unwrap_or_else(|| place.namespace.clone());
                let touched = touched_namespaces(invocation, choice, &namespace, folder);
                let is_touched = |name: &str| {
                    touched.as_ref().is_none_or(|all| all.iter().any(|one| one == name))
                };
                let is_hit = |one: &NamedTarget<'_>| {
                    one.2.as_cluster().is_some_and(|own| {
                        own.namespaces.iter().any(|name| is_touched(name.as_str()))
                            && place.is_of(own, session)
                    })
                };
                let mut found: Vec<_> = targets.iter().copied().filter(is_hit).collect();
                // A folder does not say on which cluster it is deployed, so its namespaces stand for
                // it. An object that states none can be in any.
                let is_in_reach = |FoundObject { resource, .. }: &FoundObject| {
                    is_touched(&resource.namespace)
                        || (resource.namespace.is_empty()
                            && object::is_cluster_scoped(resource.group(), &resource.kind)
                                == Some(false))
                };
                let (mut reader, has_cluster) =
                    (TargetReader::new(project, trusted), !found.is_empty());
                for named in
                    targets.iter().filter(|one| one.2.as_directory().is_some() && !has_cluster)
                {
                    let objects = reader.objects(*named, &ObjectQuery::default(), session)?.objects;
                    found.extend(objects.iter().any(is_in_reach).then_some(*named));
                }
                Aim::at(&found, Some(&namespace))
            }
        };
        if aim.is_some() {
            return Ok(aim);
        }
    }
    Ok(None)
}

/// The namespaces that a command writes to; `None` if it could reach any, or the whole cluster.
fn touched_namespaces(
    invocation: &Invocation,
    choice: &ClusterChoice,
    default: &str,
    folder: &Path,
) -> Option<Vec<String>> {
    let Effect::Changes(changes) = &invocation.effect else {
        return choice.is_confined.then(|| vec![default.to_owned()]);
    };
    let [Change::Kubectl(Kubectl { request: KubectlRequest::Manifests(_, inputs), .. })] =
        changes.as_slice()
    else {
        return choice.is_confined.then(|| vec![default.to_owned()]);
    };
    let mut found = Vec::new();
    for input in inputs {
        let source = match input {
            ManifestInput::Text(source) => source.clone(),
            ManifestInput::File(path) => {
                String::from_utf8(files::read_path(&folder.join(path), 16 << 20).ok()?).ok()?
            }
            ManifestInput::Kustomization(_) => return None,
        };
        for manifest in yaml::parse(&source)? {
            let group =
                text(&manifest, "/apiVersion").rsplit_once('/').map_or("", |(group, _)| group);
            let own = match text(&manifest, "/kind") {
                "Namespace" => text(&manifest, "/metadata/name"),
                kind if object::is_cluster_scoped(group, kind) == Some(false) => {
                    text(&manifest, "/metadata/namespace")
                }
                _ => return None,
            };
            found.push(if own.is_empty() { default } else { own }.to_owned());
        }
    }
    Some(found)
}

/// The cluster that a command would connect to.
struct Cluster {
    context: String,
    namespace: String,
    #[cfg(feature = "kubernetes")]
    address: Option<countersign_remote::kubernetes::ContextAddress>,
}

#[cfg(feature = "kubernetes")]
impl Cluster {
    fn chosen(
        choice: &ClusterChoice,
        folder: &Path,
        session: &mut Session<'_>,
    ) -> Result<Self, WorkflowError> {
        let mut config = countersign_commands::workflow::connect::cluster_access(
            choice.context.as_deref().unwrap_or_default(),
            session,
        );
        if let Some(files) = &choice.kubeconfig {
            config.kubeconfig = files.split(':').map(|file| folder.join(file)).collect();
        }
        let address = config.address().map_err(WorkflowError::general)?;
        Ok(Self {
            context: address.as_ref().map_or(config.context, |own| own.context.clone()),
            namespace: address
                .as_ref()
                .and_then(|own| own.namespace.clone())
                .unwrap_or_else(|| "default".to_owned()),
            address,
        })
    }

    /// A context is only a name: the same server or the pinned authority is the same cluster. One
    /// that no kubeconfig describes could be any.
    fn is_of(
        &self,
        target: &countersign_project::config::KubernetesTarget,
        session: &mut Session<'_>,
    ) -> bool {
        let Some(address) = &self.address else { return true };
        let own = countersign_commands::workflow::connect::cluster_access(&target.context, session)
            .address()
            .ok()
            .flatten();
        address.authorities.contains(&target.ca)
            || own.is_some_and(|own| own.server == address.server)
    }
}

#[cfg(not(feature = "kubernetes"))]
impl Cluster {
    fn chosen(
        choice: &ClusterChoice,
        _: &Path,
        _: &mut Session<'_>,
    ) -> Result<Self, WorkflowError> {
        Ok(Self {
            context: choice.context.clone().unwrap_or_default(),
            namespace: "default".to_owned(),
        })
    }

    /// Without a client, no kubeconfig is read.
    fn is_of(
        &self,
        _: &countersign_project::config::KubernetesTarget,
        _: &mut Session<'_>,
    ) -> bool {
        true
    }
}
