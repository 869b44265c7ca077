//! Finds the files that a rendered object comes from, by what the renderers say.

use countersign_manifest::document::operation::ResourceRef;
use countersign_project::git::ObjectId;

use super::RenderError;
use super::discover::{Deployment, Node};
use super::engine::Engine;
use super::failure::Built;
use super::folder::{Content, FolderJob};
use super::inputs::Inputs;
use super::manifests::Destinations;
use super::output::{Object, parse_documents};
use super::program::Tool;
use super::tree::{Tree, join};
use super::value::Fields;

impl Engine {
    /// The files of an object that Flux or Argo CD deploys, and then those of its application.
    pub(crate) fn files_in_deployment(
        &self,
        deployment: &Deployment,
        destinations: &Destinations,
        wanted: &ResourceRef,
    ) -> Result<Vec<String>, RenderError> {
        // An application takes over the objects of the entry point, which comes first.
        for node in deployment.select(destinations).into_iter().rev() {
            let Some(mut files) =
                self.conclude(self.files_in_application(node, wanted, &deployment.tree))?
            else {
                continue;
            };
            if let Some(parent) = node.application.parent.and_then(|at| deployment.nodes.get(at))
                && let Some(application) = ResourceRef::from_object(&node.application.object)
            {
                let of_application = self.conclude(self.files_in_application(
                    parent,
                    &application,
                    &deployment.tree,
                ))?;
                files.extend(of_application.into_iter().flatten().take(1));
            }
            return Ok(existing_files(files, &deployment.tree));
        }
        Ok(Vec::new())
    }

    /// The files of an object of a single kustomization or chart.
    pub(crate) fn files_in_folder(
        &self,
        job: &FolderJob,
        commit: &ObjectId,
        wanted: &ResourceRef,
    ) -> Result<Vec<String>, RenderError> {
        let sources = self.collect(job, commit)?;
        let tree = self.conclude(self.local_tree(commit))?;
        let content = sources.content()?;
        let objects = self.conclude(match content {
            Content::Kustomization(overlay) => self.objects_with_files(overlay, Tool::Kustomize),
            Content::Chart(..) | Content::Absent => {
                parse_documents("the output of Helm", &self.print(&sources)?)
            }
        })?;
        let Some(object) =
            objects.iter().find(|object| is_wanted(object, wanted, &wanted.namespace))
        else {
            return Ok(Vec::new());
        };
        let files = match content {
            Content::Kustomization(overlay) => {
                self.conclude(self.files_in_overlay(overlay, object, &tree))?
            }
            Content::Chart(..) | Content::Absent => files_in_chart(object, &sources.inputs),
        };
        Ok(existing_files(files, &tree))
    }

    /// `None` if the application does not deploy the object.
    fn files_in_application(
        &self,
        node: &Node,
        wanted: &ResourceRef,
        tree: &Tree,
    ) -> Built<Option<Vec<String>>> {
        let Some(output) = &node.output else { return Ok(None) };
        let namespace = node.application.default_namespace();
        let deployed = self.objects(output)?;
        let Some((position, object)) =
            deployed.iter().enumerate().find(|(_, object)| is_wanted(object, wanted, namespace))
        else {
            return Ok(None);
        };
        if tree.files.contains_key(&object.file) {
            return Ok(Some(vec![object.file.clone()]));
        }
        if !object.template.is_empty() {
            return Ok(Some(files_in_chart(object, &node.inputs)));
        }
        for overlay in &node.inputs.overlays {
            let built = self.objects_with_files(overlay, Tool::StandaloneKustomize)?;
            // Flux substitutes variables afterwards. That can change names, but not the order.
            let by_position = built.get(position).filter(|_| built.len() == deployed.len());
            let by_name = built.iter().find(|object| is_wanted(object, wanted, namespace));
            if let Some(object) = by_name.or(by_position) {
                return self.files_in_overlay(overlay, object, tree).map(Some);
            }
        }
        Ok(Some(Vec::new()))
    }
}

fn is_wanted(object: &Object, wanted: &ResourceRef, default_namespace: &str) -> bool {
    let namespace = object.value.text_or("metadata/namespace", default_namespace);
    object.value.group_kind() == (wanted.group(), &wanted.kind)
        && object.value.text("metadata/name") == wanted.name
        && (wanted.namespace.is_empty() || wanted.namespace == namespace)
}

/// The template and the values. A release reads its chart as a folder, and its values as files.
fn files_in_chart(object: &Object, inputs: &Inputs) -> Vec<String> {
    let templates = inputs.paths.iter().map(|folder| join(folder, &object.template));
    templates.chain(inputs.paths.iter().cloned()).collect()
}

/// Each path once, without folders and downloaded files.
fn existing_files(paths: Vec<String>, tree: &Tree) -> Vec<String> {
    let mut files = Vec::new();
    for path in paths {
        if tree.files.contains_key(&path) && !files.contains(&path) {
            files.push(path);
        }
    }
    files
}
