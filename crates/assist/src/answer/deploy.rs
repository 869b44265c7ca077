//! Resolves the commands that deploy files: `kubectl apply -f` and `-k`, `helm upgrade`, `tofu apply`
//! and `aws cloudformation deploy`.

use countersign_change::proposal::Source;
use countersign_commands::plan::modules::NamedTarget;
use countersign_commands::targets::reader::display;
use countersign_core::document::ids::{Label, Pointer};
use countersign_manifest::document::effect::Renderer;
use countersign_manifest::kustomization::{is_within, resolve, split};
use countersign_manifest::{Limits, emit, object, read};
use countersign_project::files;
use countersign_project::secrets::{Detector, Field};
use countersign_project::workflow_error::WorkflowError;
use countersign_snippets::command::{
    ClusterChoice, HelmUpgrade, ManifestInput, ManifestVerb, ModuleCommand, StackCommand,
};
use countersign_snippets::edit::yaml;
use countersign_target::editor;
use serde_json::{Value, json};

use super::Resolver;
use super::file_steps::NAME_THE_FILE;
use super::paths::{list_some, prefer};

/// A target that a command deploys as a whole.
pub(super) struct Deployment {
    pub(super) place: (Label, Label),
    pub(super) kind: DeploymentKind,
    line: u32,
}

pub(super) enum DeploymentKind {
    /// What its files say.
    Files,
    /// A root module, with the body of its operation.
    Module(Value),
    /// A stack, with the text of its template.
    Stack(StackCommand, Option<String>),
}

impl<'a> Resolver<'a, '_, '_> {
    fn only_target(
        &self,
        found: Vec<NamedTarget<'a>>,
        what: &str,
        hint: &str,
    ) -> Result<NamedTarget<'a>, WorkflowError> {
        match found.as_slice() {
            [only] => Ok(*only),
            [] => Err(self.refuse(format!("no target is {what}"), hint)),
            several => {
                let names: Vec<String> = several.iter().map(|one| display(*one)).collect();
                Err(self.refuse(
                    format!("several targets are {what}: {}", list_some(&names)),
                    "name one with `--env` and `--target`",
                ))
            }
        }
    }

    /// The targets whose folder a path names.
    fn targets_at(&self, among: Vec<NamedTarget<'a>>, typed: &str) -> Vec<NamedTarget<'a>> {
        let folder = |one: &NamedTarget<'_>| {
            one.2.source_folder().map(|folder| folder.prefix().trim_end_matches('/').to_owned())
        };
        let is_exact = |one: &NamedTarget<'_>| {
            folder(one).is_some_and(|own| self.exact_paths(typed).contains(&own))
        };
        let mut found = prefer(among, is_exact);
        found.retain(|one| {
            is_exact(one) || folder(one).is_some_and(|own| self.ends_with(&own, typed))
        });
        found
    }

    fn deploy(
        &mut self,
        (environment, name, _): NamedTarget<'_>,
        kind: DeploymentKind,
    ) -> Result<(), WorkflowError> {
        let is_files = |kind: &DeploymentKind| matches!(kind, DeploymentKind::Files);
        // Every target that the edits affect gets a plan anyway.
        if is_files(&kind) && self.files.edits().next().is_some() {
            return Ok(());
        }
        if let Some(earlier) = &self.deployment {
            return Err(self.refuse(
                format!("it deploys twice, here and at line {}", earlier.line),
                "plan each part by itself",
            ));
        }
        if self.files.edits().next().is_none() {
            self.record(&if let DeploymentKind::Stack(stack, _) = &kind {
                stack.name.clone()
            } else {
                name.to_string()
            });
        }
        self.deployment =
            Some(Deployment { place: (environment.clone(), name.clone()), kind, line: self.line });
        Ok(())
    }

    /// The text of a file that a command reads, and whether it is a block of the answer.
    fn read_input(&mut self, typed: &str) -> Result<(String, bool), WorkflowError> {
        let name = typed.trim_start_matches("./");
        let existing = self.existing_files(typed);
        let is_only_unnamed = existing.is_empty()
            && self.loose.iter().filter(|file| file.name.is_none()).count() == 1;
        if let Some(file) = self
            .loose
            .iter_mut()
            .find(|file| file.name.as_deref().map_or(is_only_unnamed, |own| own == name))
        {
            file.is_used = true;
            return Ok((file.text.clone(), true));
        }
        let deleted =
            self.exact_paths(typed).into_iter().find_map(|path| self.files.original(&path));
        let text = match existing.as_slice() {
            [path] => self.files.read(path).inspect(|_| _ = self.consumed.insert(path.clone())),
            // The agent was about to read that file itself.
            [] if self.args.is_intercepted() && self.exact_paths(typed).is_empty() => {
                let bytes = files::read_path(&self.session.path(typed.as_ref()), 16 << 20).ok();
                self.inputs
                    .extend(bytes.clone().map(|bytes| Source { name: typed.to_owned(), bytes }));
                bytes.and_then(|bytes| String::from_utf8(bytes).ok())
            }
            [] => deleted,
            several => {
                return Err(
                    self.refuse(format!("{typed} can be {}", list_some(several)), NAME_THE_FILE)
                );
            }
        };
        let hint =
            "give its text in the answer, or name a file of the project that Git does not ignore";
        Ok((text.ok_or_else(|| self.refuse(format!("{typed} cannot be read"), hint))?, false))
    }

    /// The manifests that `kubectl` would read. None if they are the files of a target.
    pub(super) fn manifest_texts(
        &mut self,
        input: &ManifestInput,
        verb: &ManifestVerb,
        cluster: &ClusterChoice,
    ) -> Result<Vec<(String, bool)>, WorkflowError> {
        let applies = !matches!(verb, ManifestVerb::Change(_));
        let typed = match input {
            ManifestInput::Text(text) => return Ok(vec![(text.clone(), false)]),
            ManifestInput::Kustomization(_) if !applies => {
                return Err(self.refuse(
                    "-k is translated only for `kubectl apply`".to_owned(),
                    "name the objects",
                ));
            }
            ManifestInput::Kustomization(typed) => {
                let is_edited =
                    |folder: &String| self.files.edits().any(|file| is_within(&file.path, folder));
                let found = self.targets_at(self.candidates(cluster)?, typed);
                // A base or a placeholder: the targets that are built from the edits get the plans.
                if found.is_empty() && self.exact_paths(typed).iter().any(is_edited) {
                    return Ok(Vec::new());
                }
                let named = self.only_target(
                    found,
                    &format!("rendered from {typed}"),
                    "add it to countersign.toml, with `render = \"kustomize\"`",
                )?;
                return self.deploy(named, DeploymentKind::Files).map(|()| Vec::new());
            }
            ManifestInput::File(typed) => typed,
        };
        let is_loose = self
            .loose
            .iter()
            .any(|file| file.name.as_deref() == Some(typed.trim_start_matches("./")));
        let mut paths = if is_loose { Vec::new() } else { self.existing_files(typed) };
        let in_folder = |path: &&String| {
            object::is_manifest_name(path)
                && self.exact_paths(typed).iter().any(|folder| split(path).0 == folder)
        };
        let listed: Vec<String> = self.files.paths().filter(in_folder).cloned().collect();
        paths.extend(listed.iter().cloned());
        if applies
            && paths.iter().any(|path| {
                self.files.edits().any(|file| {
                    file.path == *path && (file.before.is_none() || self.sources.contains(path))
                })
            })
        {
            return Ok(Vec::new());
        }
        let mut owners = self.candidates(cluster)?;
        owners.retain(|one| {
            one.2.as_directory().is_some()
                && paths.iter().any(|path| self.files.sources(one.2).contains(path))
        });
        if applies && !owners.is_empty() {
            let named = self.only_target(owners, &format!("made from {typed}"), "")?;
            return self.deploy(named, DeploymentKind::Files).map(|()| Vec::new());
        }
        match listed.is_empty() {
            true => Ok(vec![self.read_input(typed)?]),
            false => listed
                .iter()
                .map(|path| self.read_input(&self.project.join(path).to_string_lossy()))
                .collect(),
        }
    }

    pub(super) fn add_release(&mut self, command: &HelmUpgrade) -> Result<(), WorkflowError> {
        let is_release = |(_, name, target): &NamedTarget<'_>| {
            target.render_settings().is_some_and(|own| {
                own.renderer == Renderer::Helm
                    && own.helm.release.as_deref().unwrap_or(name.as_str()) == command.release
                    && own
                        .namespace
                        .zip(command.cluster.namespace.as_ref())
                        .is_none_or(|(own, given)| own.as_str() == given)
            })
        };
        let found: Vec<_> =
            self.candidates(&command.cluster)?.into_iter().filter(is_release).collect();
        let is_given = |file: &String| {
            command.values.iter().any(|typed| self.existing_files(typed).contains(file))
        };
        let found = prefer(found, |one| {
            one.2.render_settings().is_some_and(|own| own.helm.values.iter().any(is_given))
        });
        let hint = "add it to countersign.toml with `render = \"helm\"`; for a release of Flux or Argo CD, give a diff of its values";
        let named = self.only_target(found, &format!("the release {}", command.release), hint)?;
        let Some(settings) = named.2.render_settings() else { return Ok(()) };
        if self.targets_at(vec![named], &command.chart).is_empty() {
            let message = format!(
                "the release {} is rendered from the chart in {}, and the command names another",
                command.release, settings.folder
            );
            return Err(self.refuse(message, "name that directory as the chart"));
        }
        let last = settings
            .helm
            .values
            .last()
            .cloned()
            .unwrap_or_else(|| format!("{}values.yaml", settings.folder.prefix()));
        let (path, inner) = last.split_once('#').unwrap_or((&last, ""));
        let path = resolve("", path).unwrap_or_default();
        let current = self.files.read(&path).unwrap_or_default();
        let documents = read::documents(&current, &Limits::default())
            .map_err(|_| self.refuse(format!("{path} is not valid YAML"), "mend it first"))?;
        let mut documents: Vec<Value> =
            documents.into_iter().map(|document| document.value).collect();
        let (count, before) = (documents.len(), documents.clone());
        documents.extend((count == 0).then(|| json!({})));
        let pointer = inner.parse::<Pointer>().unwrap_or_default();
        let values =
            documents.iter_mut().find_map(|document| document.pointer_mut(pointer.as_str()));
        let values = values.ok_or_else(|| {
            self.refuse(format!("{path} has no values at {inner}"), "give a diff of it")
        })?;
        for typed in &command.values {
            let own = self.existing_files(typed);
            if !own.iter().any(|file| {
                settings.helm.values.contains(file)
                    || *file == format!("{}values.yaml", settings.folder.prefix())
            }) {
                let more = yaml::parse(&self.read_input(typed)?.0).ok_or_else(|| {
                    self.refuse(format!("{typed} is not valid YAML"), "mend it first")
                })?;
                more.iter().for_each(|more| merge_values(values, more));
            }
        }
        command.set_values(values);
        self.ensure_no_new_secret(&documents, &current)?;
        if documents != before && documents != [json!({})] {
            let edited = match count {
                0 => Some(documents.iter().fold(current, |text, one| text + &emit::document(one))),
                _ => editor::edit_values(&current, &documents, path.ends_with(".json")).map_err(
                    |error| self.refuse(format!("{path}: {error}"), "give a diff of it"),
                )?,
            };
            self.note(&format!("the values are set in {path}; the release keeps its other values"));
            self.edit_file(&path, edited)?;
        }
        self.deploy(named, DeploymentKind::Files)
    }

    /// A command line is where people pass a password so that it stays out of Git.
    fn ensure_no_new_secret(&self, documents: &[Value], old: &str) -> Result<(), WorkflowError> {
        let (not_secret, mut found) = (self.config.not_secret(), None);
        for values in documents {
            Detector::new(&not_secret).for_each_secret(&Field::ROOT, values, |field, secret| {
                if !secret.lines().all(|line| old.contains(line)) {
                    found = Some(field.name().to_owned());
                }
            });
        }
        found.map_or(Ok(()), |name| {
            Err(self.refuse(
                format!("the value {name} looks like a secret, and values are kept in Git"),
                "let the chart refer to an existing Secret; if it is no secret, edit the file of values and run `countersign plan`",
            ))
        })
    }

    pub(super) fn add_module(&mut self, command: &ModuleCommand) -> Result<(), WorkflowError> {
        let modules: Vec<_> =
            self.targets.iter().copied().filter(|one| one.2.as_module().is_some()).collect();
        let mut found = self.targets_at(modules.clone(), &command.folder);
        // An answer rarely says in which folder to run it.
        if found.is_empty() && command.folder.is_empty() {
            found = prefer(modules, |one| {
                self.files.edits().any(|file| self.files.sources(one.2).contains(&file.path))
            });
        }
        let has_files = |one: &NamedTarget<'_>| {
            let Some(module) = one.2.as_module() else { return false };
            let is_own = |typed: &String| {
                module.variable_files.iter().any(|own| {
                    resolve(&module.path.prefix(), typed).as_deref() == Some(own.as_str())
                })
            };
            command.variable_files.iter().all(is_own)
        };
        let named = self.only_target(
            prefer(found, has_files),
            "that root module",
            "run it in the directory of a target, or add the module to countersign.toml",
        )?;
        if !has_files(&named) {
            return Err(self.refuse(
                "-var-file names a file that the target does not have".to_owned(),
                "add it to `variable-files` in countersign.toml, or use -var",
            ));
        }
        self.deploy(named, DeploymentKind::Module(command.options.clone()))
    }

    pub(super) fn add_stack(&mut self, command: &StackCommand) -> Result<(), WorkflowError> {
        let has_stack = |one: &NamedTarget<'_>| {
            one.2.as_stacks().is_some_and(|own| {
                own.covers_stack(&command.name)
                    && command.region.as_ref().is_none_or(|region| *region == own.region)
                    && (command.profile.is_none() || command.profile == own.profile)
            })
        };
        let found = self.targets.iter().copied().filter(has_stack).collect();
        let named = self.only_target(found, &format!("for the stack {} in that region and profile", command.name), "add the stack to `stacks` in countersign.toml, and leave `--region` and `--profile` out")?;
        let template = command.template.as_ref().map(|typed| self.read_input(typed)).transpose()?;
        self.deploy(named, DeploymentKind::Stack(command.clone(), template.map(|(text, _)| text)))
    }
}

/// Merges as Helm merges files of values, in which a null is a value.
fn merge_values(values: &mut Value, more: &Value) {
    match (values, more) {
        (Value::Object(own), Value::Object(more)) => more
            .iter()
            .for_each(|(name, one)| merge_values(own.entry(name).or_insert(Value::Null), one)),
        (values, more) => values.clone_from(more),
    }
}
