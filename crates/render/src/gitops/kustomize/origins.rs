//! Asks Kustomize which file each object comes from.

use countersign_manifest::kustomization::patches;
use serde_json::Value;

use super::Overlay;
use super::names::follow;
use crate::gitops::engine::Engine;
use crate::gitops::failure::{Built, Failure};
use crate::gitops::output::{Object, parse_documents};
use crate::gitops::program::Tool;
use crate::gitops::tree::{Blob, Tree, join};
use crate::gitops::value::{Fields, parse};

const KUSTOMIZATION: &str = "kustomization.yaml";
const ORIGIN: &str = "config.kubernetes.io/origin";

impl Engine {
    /// The objects of an overlay, each with its `file`. This is a run of its own, so that the
    /// annotations which it asks for get into no plan.
    pub(in crate::gitops) fn objects_with_files(
        &self,
        overlay: &Overlay,
        tool: Tool,
    ) -> Built<Vec<Object>> {
        let mut kustomization = self.rewritten(overlay)?;
        kustomization.slot("buildMetadata").push("originAnnotations");
        let mut invocation = overlay.invocation(tool);
        invocation
            .files
            .insert(join(&overlay.name, KUSTOMIZATION), Blob::new(kustomization.to_string()));
        let printed =
            self.invoke(&invocation, "UTC").map_err(|error| self.failure_of(tool, error))?;

        let written_paths = overlay.origins();
        let mut objects = parse_documents("the output of Kustomize", &printed)?;
        for object in &mut objects {
            let origin = parse(ORIGIN, object.value.annotation(ORIGIN).as_bytes())?;
            let copy = origin.text_or("path", origin.text("configuredIn"));
            if let Some(written) = written_paths.get(copy) {
                object.file = follow(&overlay.folder, written);
            }
        }
        Ok(objects)
    }

    /// The file of an object, the patches that name it, and the kustomization of the overlay.
    pub(in crate::gitops) fn files_in_overlay(
        &self,
        overlay: &Overlay,
        object: &Object,
        tree: &Tree,
    ) -> Built<Vec<String>> {
        // A patch can name an object as its file does, or as it is called in the end.
        let kind = object.value.text("kind");
        let name = object.value.text("metadata/name");
        let mut names = self.names_in_file(tree, &object.file, kind);
        if names.iter().any(|written| written == name) {
            names.clear();
        }
        names.push(name.to_owned());

        let mut files = vec![object.file.clone()];
        for (layer, _) in overlay.with_bases() {
            let kustomization = self.rewritten(layer)?;
            for entry in patches(&kustomization).filter_map(|copy| layer.entries.get(copy)) {
                let path = follow(&layer.folder, entry);
                if self.names_in_file(tree, &path, kind).iter().any(|name| names.contains(name)) {
                    files.push(path);
                }
            }
        }
        files.extend(tree.kustomization(&overlay.folder));
        Ok(files)
    }

    fn names_in_file(&self, tree: &Tree, path: &str, kind: &str) -> Vec<String> {
        let bytes = tree.files.get(path).and_then(|blob| self.bytes(blob).ok());
        let objects = parse_documents(path, bytes.unwrap_or_default()).unwrap_or_default();
        let of_kind = objects.iter().filter(|object| object.value.text("kind") == kind);
        of_kind.map(|object| object.value.text("metadata/name").to_owned()).collect()
    }

    fn rewritten(&self, overlay: &Overlay) -> Built<Value> {
        let file =
            overlay.files.get(KUSTOMIZATION).ok_or_else(|| Failure::missing(KUSTOMIZATION))?;
        parse(KUSTOMIZATION, self.bytes(file)?)
    }
}
