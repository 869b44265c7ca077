//! Finds the target that a command would write to. No cluster is contacted for that, and no
//! credential plugin of a kubeconfig runs, because the agent can write one.

use std::path::{Component, Path, PathBuf};

use countersign_commands::Session;
use countersign_commands::plan::modules::NamedTarget;
use countersign_commands::targets::reader::{TargetReader, has_objects, selected};
use countersign_core::document::ids::Label;
use countersign_manifest::document::json::text;
use countersign_manifest::object;
use countersign_project::config::Target;
use countersign_project::files;
use countersign_project::trusted::Trusted;
use countersign_project::workflow_error::WorkflowError;
use countersign_snippets::Change;
use countersign_snippets::command::{
    ClusterChoice, Destination, Effect, Invocation, Kubectl, KubectlRequest, ManifestInput,
    TargetKind,
};
use countersign_snippets::edit::yaml;
use countersign_target::evidence::{FoundObject, ObjectQuery};

use super::WorkingFolder;

/// Where to plan a command. Without a target, planning finds it or says why it cannot.
#[derive(Debug, Default)]
pub(super) struct Aim {
    pub(super) env: Option<Label>,
    pub(super) target: Option<Label>,
    pub(super) namespace: Option<Label>,
    /// The folder of a root module in which the command may or may not run. Nothing is planned then.
    pub(super) possible_module: Option<PathBuf>,
}

impl Aim {
    fn at(targets: &[NamedTarget<'_>], namespace: Option<&str>) -> Option<Self> {
        let ((env, target, _), rest) = targets.split_first()?;
        Some(Self {
            env: rest.iter().all(|other| other.0 == *env).then(|| (*env).clone()),
            target: rest.is_empty().then(|| (*target).clone()),
            namespace: namespace.and_then(|name| name.parse().ok()),
            possible_module: None,
        })
    }
}

/// Compares commands with the targets of a project.
pub(super) struct Finder<'f> {
    pub(super) project: &'f Path,
    pub(super) folder: &'f WorkingFolder,
    pub(super) trusted: &'f Trusted,
    /// The kubeconfig contexts whose commands pass.
    pub(super) allowed: &'f [String],
}

impl<'f> Finder<'f> {
    /// The aim of the first command that writes to a target; `None` if none does.
    pub(super) fn find(
        &self,
        invocations: &[Invocation],
        session: &mut Session<'_>,
    ) -> Result<Option<Aim>, WorkflowError> {
        for invocation in invocations {
            let aim = match &invocation.destination {
                None => None,
                Some(Destination::Unknown(kind)) => self.any_target(*kind),
                Some(Destination::Module(typed)) => self.module(invocation, Path::new(typed)),
                Some(Destination::Stack { name, region }) => {
                    self.stack(name.as_deref(), region.as_deref())
                }
                Some(Destination::Cluster(choice)) if self.is_kubeconfig_known(choice) => {
                    let cluster = Cluster::chosen(choice, &self.folder.path, session)?;
                    self.objects(invocation, choice, &cluster, session)?
                }
                Some(Destination::Cluster(choice) | Destination::AnyCluster(choice)) => {
                    // The kubeconfig also has the default namespace.
                    let is_confined = choice.is_confined && choice.namespace.is_some();
                    let choice = ClusterChoice { is_confined, ..choice.clone() };
                    self.objects(invocation, &choice, &Cluster::any(&choice), session)?
                }
            };
            if aim.is_some() {
                return Ok(aim);
            }
        }
        Ok(None)
    }

    fn targets(&self, is_wanted: impl Fn(&Target) -> bool) -> Vec<NamedTarget<'f>> {
        let mut targets = selected(&self.trusted.config, None, None);
        targets.retain(|(_, _, target)| is_wanted(target));
        targets
    }

    fn any_target(&self, kind: TargetKind) -> Option<Aim> {
        let targets = self.targets(|target| match kind {
            TargetKind::Objects => has_objects(target),
            TargetKind::Module => target.as_module().is_some(),
            TargetKind::Stacks => target.as_stacks().is_some(),
        });
        (!targets.is_empty()).then(Aim::default)
    }

    /// Any profile may lead to the target's account, so that is not compared.
    fn stack(&self, name: Option<&str>, region: Option<&str>) -> Option<Aim> {
        let has_stack = |target: &Target| {
            target.as_stacks().is_some_and(|own| {
                name.is_none_or(|name| own.covers_stack(name))
                    && region.is_none_or(|region| region == own.region)
            })
        };
        Aim::at(&self.targets(has_stack), None)
    }

    fn module(&self, invocation: &Invocation, typed: &Path) -> Option<Aim> {
        let folder_of =
            |target: &Target| Some(real_path(self.project.join(target.as_module()?.path.as_str())));
        // Terragrunt also runs the modules below its folder.
        let descends = invocation.name.starts_with("terragrunt");
        let own = real_path(self.folder.path.join(typed));
        let is_run = |path: PathBuf| path == own || (descends && path.starts_with(&own));
        let aim = Aim::at(&self.targets(|target| folder_of(target).is_some_and(is_run)), None);
        if aim.is_some() || self.folder.is_certain || typed.is_absolute() {
            return aim;
        }
        // From some other folder, the path leads to each module whose own path ends like it.
        let end = names_at_end(typed);
        let is_reached = |path: &PathBuf| {
            path.ends_with(&end) || (descends && path.ancestors().any(|one| one.ends_with(&end)))
        };
        let mut folders = self.targets(|_| true).into_iter().filter_map(|one| folder_of(one.2));
        Some(Aim { possible_module: Some(folders.find(is_reached)?), ..Aim::default() })
    }

    fn is_kubeconfig_known(&self, choice: &ClusterChoice) -> bool {
        let mut files = choice.kubeconfig.iter().flat_map(|files| files.split(':'));
        self.folder.is_certain || files.all(|file| Path::new(file).is_absolute())
    }

    fn objects(
        &self,
        invocation: &Invocation,
        choice: &ClusterChoice,
        cluster: &Cluster,
        session: &mut Session<'_>,
    ) -> Result<Option<Aim>, WorkflowError> {
        let may_stay_in_current = choice.is_switched && !cluster.is_in_kubeconfig;
        if self.allowed.contains(&cluster.context) && !may_stay_in_current {
            return Ok(None);
        }
        let namespace = choice.namespace.as_deref().or(cluster.namespace.as_deref());
        let touched = namespace
            .and_then(|default| touched_namespaces(invocation, choice, default, self.folder));
        let is_touched =
            |name: &str| touched.as_ref().is_none_or(|all| all.iter().any(|one| one == name));
        let mut found = self.targets(|target| target.as_cluster().is_some());
        found.retain(|(_, _, target)| {
            target.as_cluster().is_some_and(|own| {
                own.namespaces.iter().any(|name| is_touched(name.as_str()))
                    && cluster.is_of(own, session)
            })
        });
        if !found.is_empty() {
            return Ok(Aim::at(&found, namespace));
        }
        // A folder does not say on which cluster it is deployed, so its namespaces stand for it. An
        // object that states none can be in any.
        let is_in_reach = |FoundObject { resource, .. }: &FoundObject| {
            is_touched(&resource.namespace)
                || (resource.namespace.is_empty()
                    && object::is_cluster_scoped(resource.group(), &resource.kind) == Some(false))
        };
        let mut reader = TargetReader::new(self.project, self.trusted);
        for named in self.targets(|target| target.as_directory().is_some()) {
            let objects = reader.objects(named, &ObjectQuery::default(), session)?.objects;
            found.extend(objects.iter().any(is_in_reach).then_some(named));
        }
        Ok(Aim::at(&found, namespace))
    }
}

fn real_path(path: PathBuf) -> PathBuf {
    path.canonicalize().unwrap_or(path)
}

/// What a relative path says about the end of its result: `b/c` for `../a/../b/c`.
fn names_at_end(typed: &Path) -> PathBuf {
    let mut end = PathBuf::new();
    for part in typed.components() {
        if let Component::Normal(name) = part {
            end.push(name);
        } else if part == Component::ParentDir {
            end.pop();
        }
    }
    end
}

/// The namespaces that a command writes to; `None` if it could reach any, or the whole cluster.
fn touched_namespaces(
    invocation: &Invocation,
    choice: &ClusterChoice,
    default: &str,
    folder: &WorkingFolder,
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
            ManifestInput::File(path) if folder.is_certain || Path::new(path).is_absolute() => {
                String::from_utf8(files::read_path(&folder.path.join(path), 16 << 20).ok()?).ok()?
            }
            ManifestInput::File(_) | ManifestInput::Kustomization(_) => return None,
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
    is_in_kubeconfig: bool,
    /// The default one, if that is known.
    namespace: Option<String>,
    #[cfg(feature = "kubernetes")]
    address: Option<countersign_remote::kubernetes::ContextAddress>,
}

impl Cluster {
    /// One from a kubeconfig that cannot be read here.
    fn any(choice: &ClusterChoice) -> Self {
        Self {
            context: choice.context.clone().unwrap_or_default(),
            is_in_kubeconfig: false,
            namespace: None,
            #[cfg(feature = "kubernetes")]
            address: None,
        }
    }
}

#[cfg(feature = "kubernetes")]
impl Cluster {
    fn chosen(
        choice: &ClusterChoice,
        folder: &Path,
        session: &mut Session<'_>,
    ) -> Result<Self, WorkflowError> {
        let mut config = countersign_commands::targets::connect::cluster_access(
            choice.context.as_deref().unwrap_or_default(),
            session,
        );
        if let Some(files) = &choice.kubeconfig {
            config.kubeconfig = files.split(':').map(|file| folder.join(file)).collect();
        }
        let address = config.address().map_err(WorkflowError::general)?;
        let namespace = address.as_ref().and_then(|own| own.namespace.clone());
        Ok(Self {
            context: address.as_ref().map_or(config.context, |own| own.context.clone()),
            is_in_kubeconfig: address.is_some(),
            namespace: Some(namespace.unwrap_or_else(|| "default".to_owned())),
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
        let own = countersign_commands::targets::connect::cluster_access(&target.context, session)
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
        Ok(Self { namespace: Some("default".to_owned()), ..Self::any(choice) })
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
