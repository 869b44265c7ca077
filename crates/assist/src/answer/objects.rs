//! Resolves `kubectl` commands and manifests into changes of the objects of one target.

use countersign_change::proposal::{ensure_complete, steps_between};
use countersign_commands::plan::modules::NamedTarget;
use countersign_commands::targets::reader::{display, has_objects, qualified_kind};
use countersign_core::document::ids::Label;
use countersign_manifest::document::json::text;
use countersign_manifest::document::operation::{Action, Patch, ResourceRef};
use countersign_manifest::kustomization::split;
use countersign_manifest::{bookkeeping, object};
use countersign_project::workflow_error::WorkflowError;
use countersign_render::schema;
use countersign_snippets::command::{
    ClusterChoice, Kubectl, KubectlRequest, ManifestVerb, ObjectChange, Selection,
};
use countersign_snippets::edit::yaml;
use countersign_target::evidence::{FoundObject, ObjectQuery};
use serde_json::{Value, json};

use super::Resolver;
use super::paths::{list_some, prefer};

/// An object that the answer changes.
#[derive(Clone)]
pub(super) struct PendingObject {
    pub(super) place: (Label, Label),
    /// As the target has it; null if it is new.
    pub(super) found: FoundObject,
    /// Null if it is deleted.
    pub(super) after: Value,
    /// Whether `after` is a manifest to apply, and not the result of patches.
    pub(super) is_manifest: bool,
    /// Whether that manifest is a block, which may be meant as a part of the live object.
    pub(super) is_block: bool,
    pub(super) propagation: &'static str,
    pub(super) line: u32,
}

impl PendingObject {
    /// An object that no step has changed yet.
    fn new(place: (Label, Label), found: FoundObject, line: u32) -> Self {
        let (after, propagation) = (found.value.clone(), "Background");
        Self { place, found, after, is_manifest: false, is_block: false, propagation, line }
    }
}

impl<'a> Resolver<'a, '_, '_> {
    pub(super) fn add_kubectl(
        &mut self,
        Kubectl { cluster, request }: &Kubectl,
    ) -> Result<(), WorkflowError> {
        match request {
            KubectlRequest::Objects(selections, change) => {
                selections.iter().try_for_each(|one| self.change_objects(one, change, cluster))
            }
            KubectlRequest::Manifests(verb, inputs) => {
                for input in inputs {
                    for (text, is_block) in self.manifest_texts(input, verb, cluster)? {
                        self.add_manifests(&text, verb, cluster, is_block)?;
                    }
                }
                Ok(())
            }
            KubectlRequest::JobFromCronJob { name, source } => {
                self.add_job_from(name, source, cluster)
            }
        }
    }

    /// Adds an operation of a Proposal.
    pub(super) fn add_operation(&mut self, action: &Action) -> Result<(), WorkflowError> {
        let anywhere = ClusterChoice::default();
        let change = match action {
            Action::Apply(object) => {
                return self.add_manifest(object.clone(), &ManifestVerb::Apply, &anywhere, false);
            }
            Action::Patch(body) => match &body.patch {
                Patch::Merge(patch) => ObjectChange::Merge(patch.clone()),
                Patch::Operations(steps) => ObjectChange::Json(steps.clone()),
            },
            Action::Delete(_) => {
                ObjectChange::Delete { propagation: "Background", may_be_missing: false }
            }
            Action::Stack(_) | Action::Module(_) | Action::Edit(_) => return Ok(()),
        };
        action
            .resource()
            .map_or(Ok(()), |resource| self.change_named(&resource, &change, &anywhere))
    }

    /// Applies the blocks of manifests that no file and no command has taken.
    pub(super) fn apply_loose_files(&mut self) -> Result<(), WorkflowError> {
        // The files of a new overlay are patches, which must not change the objects of other targets.
        let mut folders = self.loose.iter().filter_map(|file| Some(split(file.name.as_ref()?)));
        if let Some((folder, _)) =
            folders.find(|(folder, name)| !folder.is_empty() && object::is_kustomization_name(name))
        {
            let message = format!("no target is made from the new overlay {folder}");
            self.line = 0;
            return Err(self.refuse(message, "save its files, add it to countersign.toml with `render = \"kustomize\"`, and run `countersign plan`"));
        }
        for file in std::mem::take(&mut self.loose).into_iter().filter(|file| !file.is_used) {
            self.line = file.line;
            if file.text.contains("AWS::") && !file.text.contains("apiVersion") {
                let hint = "give `--stack NAME`, or add `aws cloudformation deploy --stack-name NAME --template-file FILE`";
                return Err(
                    self.refuse("a CloudFormation template needs a stack name".to_owned(), hint)
                );
            }
            if !yaml::parse(&file.text).is_some_and(|all| all.iter().all(yaml::has_identity)) {
                let name = file.name.unwrap_or_else(|| "this block".to_owned());
                return Err(self.refuse(
                    format!("no target is made from {name}"),
                    "name the file by its path in the project",
                ));
            }
            self.add_manifests(&file.text, &ManifestVerb::Apply, &ClusterChoice::default(), true)?;
        }
        Ok(())
    }

    /// The targets that a command can be aimed at.
    pub(super) fn candidates(
        &self,
        cluster: &ClusterChoice,
    ) -> Result<Vec<NamedTarget<'a>>, WorkflowError> {
        let mut found: Vec<_> =
            self.targets.iter().copied().filter(|one| has_objects(one.2)).collect();
        // The hook has compared the clusters themselves.
        if !self.args.is_intercepted() {
            if cluster.kubeconfig.is_some() {
                return Err(self.refuse(
                    "a command cannot choose the kubeconfig".to_owned(),
                    "leave it out; countersign.toml says how a target is reached",
                ));
            }
            if let Some(context) = cluster.context.as_deref() {
                found.retain(|(environment, name, target)| match target.as_cluster() {
                    Some(own) => own.context == context,
                    None => {
                        self.args.target.is_some()
                            || [environment.as_str(), name.as_str()].contains(&context)
                    }
                });
            }
        }
        match found.is_empty() {
            true => Err(self.refuse(
                "no target is that cluster, or has Kubernetes objects".to_owned(),
                "leave `--context` out, or name the target with `--target`",
            )),
            false => Ok(found),
        }
    }

    pub(super) fn namespace(&self, cluster: &ClusterChoice) -> Option<String> {
        cluster.namespace.clone().or_else(|| self.args.namespace.as_ref().map(ToString::to_string))
    }

    /// The objects that match, as the steps so far have left them, and what could not be read.
    pub(super) fn find(
        &mut self,
        query: &ObjectQuery,
        cluster: &ClusterChoice,
    ) -> Result<(Vec<PendingObject>, Vec<String>), WorkflowError> {
        let mut found: Vec<PendingObject> =
            self.objects.iter().filter(|one| query.matches(&one.found.resource)).cloned().collect();
        let mut unread = Vec::new();
        for named in self.candidates(cluster)? {
            let (place, inventory) = (
                (named.0.clone(), named.1.clone()),
                self.reader.objects(named, query, self.session)?,
            );
            if named.2.as_directory().is_none() {
                unread.extend(
                    inventory.unread.iter().map(|one| format!("{}: {}", one.what, one.because)),
                );
            }
            for object in inventory.objects {
                if !found.iter().any(|one| {
                    one.place == place && one.found.resource.id() == object.resource.id()
                }) {
                    found.push(PendingObject::new(place.clone(), object, self.line));
                }
            }
        }
        let mut places: Vec<String> = found
            .iter()
            .map(|one| {
                format!("{}/{} {}", one.place.0, one.place.1, one.found.resource.namespace)
                    .trim()
                    .to_owned()
            })
            .collect();
        places.dedup();
        if places.len() > 1 {
            let message = format!(
                "such objects are in several targets or namespaces: {}",
                list_some(&places)
            );
            return Err(
                self.refuse(message, "give the namespace, or name the target with `--target`")
            );
        }
        Ok((found, unread))
    }

    fn change_named(
        &mut self,
        resource: &ResourceRef,
        change: &ObjectChange,
        cluster: &ClusterChoice,
    ) -> Result<(), WorkflowError> {
        let namespace = Some(resource.namespace.clone())
            .filter(|own| !own.is_empty())
            .or_else(|| cluster.namespace.clone());
        let selection = Selection {
            kind: qualified_kind(resource),
            name: Some(resource.name.clone()),
            labels: Vec::new(),
        };
        self.change_objects(&selection, change, &ClusterChoice { namespace, ..cluster.clone() })
    }

    fn change_objects(
        &mut self,
        Selection { kind, name, labels }: &Selection,
        change: &ObjectChange,
        cluster: &ClusterChoice,
    ) -> Result<(), WorkflowError> {
        let query = ObjectQuery {
            kind: Some(kind.clone()),
            namespace: self.namespace(cluster),
            name: name.clone(),
        };
        let (mut found, unread) = self.find(&query, cluster)?;
        found.retain(|one| {
            labels.iter().all(|(key, value)| {
                one.after
                    .pointer("/metadata/labels")
                    .and_then(|all| all.get(key))
                    .is_some_and(|own| own == value)
            })
        });
        let is_optional = matches!(change, ObjectChange::Delete { may_be_missing: true, .. });
        if (found.is_empty() || name.is_none()) && !unread.is_empty() {
            return Err(self.refuse(
                format!("{kind} cannot be read: {}", list_some(&unread)),
                "check the target's `namespaces` and this user's permissions",
            ));
        }
        if found.is_empty() && !is_optional {
            let place = query
                .namespace
                .map(|namespace| format!(" in namespace {namespace}"))
                .unwrap_or_default();
            return Err(self.refuse(
                format!(
                    "no target has {kind} {}{place}",
                    name.as_deref().unwrap_or("objects of that selection")
                ),
                "check kind, name and namespace",
            ));
        }
        if found.is_empty() {
            self.note(&format!("this step changes nothing: no target has such a {kind}"));
        }
        for mut object in found {
            let shown = object::display_id(&object.found.resource.id());
            if object.after.is_null() {
                return Err(self.alternatives(object.line, self.line));
            }
            let now = self.session.now();
            let edited = self.edited_definition(&object.found);
            let is_done = |own: &Value| change.apply(own, now).is_ok_and(|after| after == *own);
            if edited.as_ref().is_some_and(is_done) {
                self.note("the edits already have this change");
                continue;
            }
            let after = change.apply(&object.after, now).map_err(|why| {
                self.refuse(format!("{shown}: {why}"), "`kubectl` would refuse it too")
            })?;
            if after == object.after && edited.is_some() {
                self.warnings.push(format!(
                    "{}: left out the step at line {}: it would undo the edits of {shown}",
                    self.input_name, self.line
                ));
            } else if after == object.after {
                self.note(&format!("this step changes nothing: {shown} has it already"));
            }
            if let ObjectChange::Delete { propagation, .. } = change {
                object.propagation = propagation;
            }
            self.update_object(object, after, &shown)?;
        }
        Ok(())
    }

    /// Refuses to change a field again that an earlier step has changed.
    fn update_object(
        &mut self,
        mut object: PendingObject,
        after: Value,
        shown: &str,
    ) -> Result<(), WorkflowError> {
        let paths = |before: &Value, after: &Value, ops: &[&str]| -> Vec<String> {
            steps_between(before, after)
                .iter()
                .filter(|step| ops.contains(&text(step, "/op")))
                .map(|step| format!("{}/", text(step, "/path")))
                .collect()
        };
        let (earlier, now) = (
            paths(&object.found.value, &object.after, &["add", "replace"]),
            paths(&object.after, &after, &["replace", "remove"]),
        );
        if !object.is_manifest
            && now.iter().any(|path| {
                earlier.iter().any(|other| path.starts_with(other) || other.starts_with(path))
            })
        {
            return Err(self.alternatives(object.line, self.line));
        }
        if after != object.after || self.objects.is_empty() {
            self.record(&format!("{} {}", object.found.resource.kind, object.found.resource.name));
        }
        if let Some(wrong) = schema::pods::introduced(&object.after, &after)
            .first()
            .filter(|_| !object.after.is_null())
        {
            return Err(self.refuse(
                format!("{shown}: {}: {}", wrong.pointer, wrong.message),
                "a merge patch replaces a list whole; leave `--type merge` out",
            ));
        }
        object.after = after;
        match self.objects.iter_mut().find(|one| {
            one.place == object.place && one.found.resource.id() == object.found.resource.id()
        }) {
            Some(known) => *known = object,
            None => self.objects.push(object),
        }
        Ok(())
    }

    fn add_manifests(
        &mut self,
        source: &str,
        verb: &ManifestVerb,
        cluster: &ClusterChoice,
        is_block: bool,
    ) -> Result<(), WorkflowError> {
        ensure_complete(source, self.line + 1, "").map_err(|problem| self.problem(problem))?;
        let documents = yaml::parse(source).ok_or_else(|| {
            self.refuse(
                "its manifests are not valid YAML".to_owned(),
                "`countersign plan -f FILE` says where",
            )
        })?;
        let mut objects = documents
            .into_iter()
            .flat_map(|value| object::into_list_items(value).unwrap_or_else(|one| vec![one]));
        objects.try_for_each(|object| self.add_manifest(object, verb, cluster, is_block))
    }

    pub(super) fn add_manifest(
        &mut self,
        mut body: Value,
        verb: &ManifestVerb,
        cluster: &ClusterChoice,
        is_block: bool,
    ) -> Result<(), WorkflowError> {
        bookkeeping::remove_all(&mut body);
        let mut resource = ResourceRef::from_object(&body).ok_or_else(|| {
            self.refuse(
                "a manifest lacks `apiVersion`, `kind` or `metadata.name`".to_owned(),
                "every object needs them",
            )
        })?;
        let shown = object::display_id(&resource.id());
        if cluster
            .namespace
            .as_ref()
            .is_some_and(|given| !resource.namespace.is_empty() && *given != resource.namespace)
        {
            return Err(self.refuse(
                format!("{shown} is not in the namespace of `-n`"),
                "`kubectl` would refuse it too",
            ));
        }
        if let ManifestVerb::Change(change) = verb {
            return self.change_named(&resource, change, cluster);
        }
        let is_namespaced = !object::is_cluster_scoped(resource.group(), &resource.kind)
            .unwrap_or_else(|| resource.kind.starts_with("Cluster"));
        let namespace = Some(resource.namespace.clone())
            .filter(|own| !own.is_empty())
            .or_else(|| self.namespace(cluster))
            .filter(|_| is_namespaced);
        let query = ObjectQuery {
            kind: Some(qualified_kind(&resource)),
            namespace: namespace.clone(),
            name: Some(resource.name.clone()),
        };
        let existing = self.find(&query, cluster)?.0.pop();
        resource.namespace = existing
            .as_ref()
            .map(|one| one.found.resource.namespace.clone())
            .or(namespace)
            .unwrap_or_default();
        if !resource.namespace.is_empty() {
            json_patch::merge(&mut body, &json!({"metadata": {"namespace": resource.namespace}}));
        }
        let object = match existing {
            Some(known) if known.after != known.found.value && known.after != body => {
                return Err(self.alternatives(known.line, self.line));
            }
            Some(_) if *verb == ManifestVerb::Create => {
                return Err(self.refuse(format!("{shown} exists already"), "use `kubectl apply`"));
            }
            Some(known) => known,
            None => {
                let place = self.place_of_new(&resource, cluster)?;
                let found = FoundObject { resource, value: Value::Null, file: None };
                PendingObject { is_manifest: true, ..PendingObject::new(place, found, self.line) }
            }
        };
        let is_block = is_block && !object.after.is_null();
        // A live object has defaults, so only a dry run tells what a complete manifest leaves out.
        let is_live = self
            .config
            .target(&object.place.0, &object.place.1)
            .is_ok_and(|one| one.as_cluster().is_some());
        if is_block && !(is_live && yaml::is_complete(&body)) {
            let after = self.read_as_part(&object.after, &body, &shown)?;
            return self.update_object(object, after, &shown);
        }
        self.update_object(PendingObject { is_manifest: true, is_block, ..object }, body, &shown)
    }

    /// The target of a new object: the one that covers it, or else the one that uses its namespace.
    fn place_of_new(
        &mut self,
        resource: &ResourceRef,
        cluster: &ClusterChoice,
    ) -> Result<(Label, Label), WorkflowError> {
        let mut ranked = Vec::new();
        let found = prefer(self.candidates(cluster)?, |one| one.2.covers(&resource.id()));
        let found = prefer(found, |one| {
            self.objects.iter().any(|other| (&other.place.0, &other.place.1) == (one.0, one.1))
        });
        for named in &found {
            let query = ObjectQuery {
                namespace: Some(resource.namespace.clone()),
                ..ObjectQuery::default()
            };
            let is_at_home = found.len() == 1
                || named.2.as_directory().is_none()
                || self
                    .reader
                    .objects(*named, &query, self.session)?
                    .objects
                    .iter()
                    .any(|one| !one.resource.namespace.is_empty());
            ranked.push((*named, is_at_home));
        }
        match prefer(ranked, |(_, is_at_home)| *is_at_home).as_slice() {
            [((environment, name, _), _)] => Ok(((*environment).clone(), (*name).clone())),
            several => {
                let names: Vec<String> = several.iter().map(|(one, _)| display(*one)).collect();
                Err(self.refuse(
                    format!(
                        "{} could belong to {}",
                        object::display_id(&resource.id()),
                        list_some(&names)
                    ),
                    "name its file or its namespace, or the target with `--target`",
                ))
            }
        }
    }
}
