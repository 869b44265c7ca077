//! Names the files that an object comes from.

use countersign_manifest::document::operation::ResourceRef;
use countersign_manifest::kustomization::{resolve, split};
use countersign_manifest::{Limits, read};
use countersign_plan::check::opentofu::strip_instance_keys;
use countersign_project::workflow_error::WorkflowError;
use countersign_render::modules::is_code;
use countersign_target::evidence::{FoundObject, ReadFailure};

use super::Inspector;
use crate::Session;
use crate::plan::modules::NamedTarget;
use crate::session::{builds, checkout};

impl Inspector<'_> {
    /// The files that define or change an object, the definition first.
    pub(super) fn files_of(
        &mut self,
        named @ (.., target): NamedTarget<'_>,
        object: &FoundObject,
        session: &mut Session<'_>,
    ) -> Vec<String> {
        if let Some(file) = &object.file {
            return vec![file.clone()];
        }
        if let Some(module) = target.as_module() {
            return self.files_of_resource(
                module.path.prefix().trim_end_matches('/'),
                &object.resource.name,
            );
        }
        if target.render_settings().is_none() {
            let sources = self.files.sources(target).into_iter();
            return sources.filter(|path| self.has_manifest(path, &object.resource)).collect();
        }
        self.ask_renderer(named, &object.resource, session).unwrap_or_else(|error| {
            let what = format!("the files of {} {}", object.resource.kind, object.resource.name);
            self.record_unread(named, [ReadFailure { what, because: error.message().to_owned() }]);
            Vec::new()
        })
    }

    fn ask_renderer(
        &self,
        (environment, name, _): NamedTarget<'_>,
        object: &ResourceRef,
        session: &mut Session<'_>,
    ) -> Result<Vec<String>, WorkflowError> {
        let config = &self.trusted.config;
        let tree = checkout::snapshot(&checkout::open(checkout::LOCAL_TIMEOUT, session)?, session)?;
        let files =
            builds::builds(config, session)?.files_of(config, environment, name, &tree, object);
        files.map_err(|error| error.of_target(name))
    }

    /// A cluster without a renderer gets its manifests as they are written.
    fn has_manifest(&self, path: &str, wanted: &ResourceRef) -> bool {
        let text =
            self.files.read(path).filter(|text| text.contains(&wanted.name)).unwrap_or_default();
        let documents = read::documents(&text, &Limits::default()).unwrap_or_default();
        documents.iter().filter_map(|document| ResourceRef::from_object(&document.value)).any(
            |mut written| {
                if written.namespace.is_empty() {
                    written.namespace.clone_from(&wanted.namespace);
                }
                written.id() == wanted.id()
            },
        )
    }

    /// Follows an address such as `module.app.aws_instance.web` from the root module to its block.
    /// It ends early at a module that is not in this repository.
    fn files_of_resource(&self, root: &str, address: &str) -> Vec<String> {
        let address = strip_instance_keys(address);
        let parts: Vec<&str> = address.split('.').collect();
        let mut folder = root.to_owned();
        let mut files = Vec::new();
        for [kind, name] in parts.as_chunks().0 {
            let header = match *kind {
                "module" => format!("module \"{name}\""),
                _ => format!("resource \"{kind}\" \"{name}\""),
            };
            let Some((path, source)) = self.find_block(&folder, &header) else { break };
            files.insert(0, path);
            let Some(inner) = resolve(&folder, &source).filter(|_| source.starts_with('.')) else {
                break;
            };
            folder = inner;
        }
        files
    }

    /// The file of a module that has a block, and the `source` of the block.
    fn find_block(&self, folder: &str, header: &str) -> Option<(String, String)> {
        let mut code = self.files.paths().filter(|path| split(path).0 == folder && is_code(path));
        code.find_map(|path| {
            let text = self.files.read(path)?;
            let mut lines =
                text.lines().map(str::trim).skip_while(|line| !line.starts_with(header)).peekable();
            lines.peek()?;
            let source = lines.find_map(|line| {
                line.split_once("source")?.1.trim_start().strip_prefix('=')?.split('"').nth(1)
            });
            Some((path.clone(), source.unwrap_or_default().to_owned()))
        })
    }
}
