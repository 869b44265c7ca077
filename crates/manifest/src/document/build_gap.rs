//! Decodes the record that a plan has for a part that cannot be built.
//!
//! The record has its application and its cause in one text, `APPLICATION: REASON; REASON`. The check
//! compares stored plans with new builds, so that format is fixed.

use std::cmp::Ordering;

use countersign_core::document::ids::ResourceId;
use serde_json::Value;

use super::effect::{Change, TargetIdentity};
use super::json::text;
use crate::kustomization::{is_within, split};
use crate::object::{is_kustomization_name, is_manifest_name};

/// Follows the name of a download in the reason of a gap, if nobody has consented to that download.
pub const NOT_DOWNLOADED: &str = " is not downloaded";

/// Begins the reason of an overlay or chart that builds only after the change.
pub const ONLY_BEFORE: &str = "before this change, ";

/// A part of a target whose effect is unknown.
#[derive(Clone, Copy, Debug)]
pub struct BuildGap<'r> {
    /// `Kind namespace/name`, or `the entry point`. Untrusted text.
    pub application: &'r str,
    /// Why it cannot be built. Untrusted text.
    pub reason: &'r str,
    /// `None` for a reason of another kind.
    pub cause: Option<GapCause>,
    /// The digests of its inputs, by path or name.
    inputs: Option<&'r Value>,
}

/// Why there is a gap. Of several causes, the earliest here counts, since it may lead to the others.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum GapCause {
    /// One object is deployed in several versions or clusters, and a plan can hold only one.
    Conflict,
    /// A download is not allowed.
    SourceNotAllowed,
    /// A download fails.
    DownloadFailed,
    /// Plugins are never run.
    Plugin,
    /// A source or a value exists only in the cluster.
    NotInGit,
    /// A variable of Flux has no value.
    UnsetVariable,
    /// A file or folder does not exist.
    MissingFile,
    /// A file does not parse.
    InvalidYaml,
    /// Kustomize or Helm fails.
    RendererFailed,
}

impl<'r> BuildGap<'r> {
    /// Decodes the two sides of an `UnknownEffect`. The new side counts, if there is one.
    pub fn of(before: &'r Value, after: &'r Value) -> Self {
        Self::of_side(if after.is_null() { before } else { after })
    }

    /// Decodes one side of an `UnknownEffect`.
    pub fn of_side(record: &'r Value) -> Self {
        let stored = text(record, "/reason");
        let (application, reason) = stored.split_once(": ").unwrap_or(("", stored));
        let cause = reason.split("; ").filter_map(GapCause::of).min();
        Self { application, reason, cause, inputs: record.get("sources") }
    }

    /// Decodes why a whole overlay or chart cannot be built; `None` if it can.
    pub fn of_target(target: &'r TargetIdentity) -> Option<Self> {
        let reason = target.unbuilt_reason();
        (!reason.is_empty()).then_some(Self { application: "", reason, cause: None, inputs: None })
    }

    /// What `--download` would get: each a URL, and then perhaps a chart and a version.
    pub fn missing_downloads(&self) -> Vec<&'r str> {
        self.reason.split("; ").filter_map(missing_download).collect()
    }

    /// Whether `--download` would build more of it.
    pub fn awaits_download(&self) -> bool {
        !self.missing_downloads().is_empty()
    }

    /// Whether the files are at fault, so that no controller can build it either.
    pub fn is_mistake(&self) -> bool {
        matches!(
            self.cause,
            Some(GapCause::MissingFile | GapCause::InvalidYaml | GapCause::RendererFailed)
        )
    }

    /// Whether it is the gap of an overlay or chart that builds after the change.
    pub fn is_only_before(&self) -> bool {
        self.reason.starts_with(ONLY_BEFORE)
    }

    /// How many things keep the part from being built.
    fn reason_count(&self) -> usize {
        self.reason.split_terminator("; ").count()
    }

    /// Whether more or fewer things keep a part from being built after the change of its record.
    pub fn trend(record: &Change) -> Ordering {
        let [before, after] = [&record.before, &record.after].map(|side| BuildGap::of_side(side));
        after.reason_count().cmp(&before.reason_count())
    }

    /// Whether each reason is a missing YAML or JSON file that defines no chart or kustomization.
    pub fn only_lacks_manifests(&self) -> bool {
        self.reason.split("; ").all(|reason| {
            reason.strip_suffix(" does not exist").is_some_and(|path| {
                let (_, name) = split(path);
                is_manifest_name(name) && !is_kustomization_name(name) && name != "Chart.yaml"
            })
        })
    }

    /// Whether, beside downloads, it only lacks ConfigMaps or Secrets, which a build can do without.
    pub fn only_lacks_values(&self) -> bool {
        self.reasons_beyond(&[]).into_iter().all(|reason| {
            GapCause::of(reason) == Some(GapCause::NotInGit)
                && ["ConfigMap ", "Secret "].iter().any(|kind| reason.starts_with(kind))
        })
    }

    /// Whether it is a gap of this application, in whichever cluster.
    pub fn is_about(&self, application: &ResourceId) -> bool {
        let name = format!("{}/{}", application.namespace, application.name);
        self.application.split(' ').take(2).eq([application.kind.as_str(), name.as_str()])
    }

    /// The reasons beside missing downloads that none of the `notes` of a build tells with its details.
    pub fn reasons_beyond(&self, notes: &[String]) -> Vec<&'r str> {
        let is_told = |reason: &&str| {
            let start = self.start_of_note(reason);
            notes.iter().any(|note| note.starts_with(&start))
        };
        let reasons = self.reason.split("; ");
        reasons.filter(|reason| !is_told(reason) && missing_download(reason).is_none()).collect()
    }

    /// Whether a note of a build gives the details of one of its reasons.
    pub fn has_note(&self, note: &str) -> bool {
        self.reason.split("; ").any(|reason| note.starts_with(&self.start_of_note(reason)))
    }

    fn start_of_note(&self, reason: &str) -> String {
        format!("{}: {reason}: ", self.application)
    }

    /// Whether each of its reasons has this cause.
    pub fn has_only(&self, cause: GapCause) -> bool {
        self.reason.split("; ").all(|reason| GapCause::of(reason) == Some(cause))
    }

    /// Whether nothing limits the files that the part reads.
    pub fn may_read_any_file(&self) -> bool {
        self.inputs.is_some_and(|inputs| inputs.get(".").is_some())
    }

    /// Whether the part may read a path, which is given from the repository root.
    pub fn reads(&self, path: &str) -> bool {
        let mut inputs = self.inputs.and_then(Value::as_object).into_iter().flatten();
        inputs.any(|(input, _)| input == "." || is_within(path, input))
    }
}

/// A stored reason as people read it. Git may well have a missing object, in another namespace or target.
pub fn explain_reason(reason: &str) -> String {
    match reason.strip_suffix(" is not in Git").filter(|object| object.split(' ').count() == 2) {
        Some(object) => {
            format!(
                "{object} is not among the rendered objects of this target, in the namespace where it is looked for"
            )
        }
        // Each application has records of its build, which are named after it.
        None if reason.contains(".countersign.invalid-")
            && reason.contains(" is deployed twice, ") =>
        {
            "two different applications have this name".to_owned()
        }
        // One of the two may be in an application that does not build.
        None => doubt_dependencies(&shorten_failure(reason))
            .replace(" is deployed twice, ", " is defined twice, "),
    }
}

/// A plan blames the missing dependencies of a chart that fails. Its own templates may be at fault just as well.
pub fn doubt_dependencies(message: &str) -> String {
    message.replace(
        "does not render without its dependencies",
        "does not render; it has an error, or needs its dependencies",
    )
}

/// The message of a renderer without what hides its cause. Kustomize tells of each directory on its way,
/// and Helm suggests an option that Countersign does not have.
pub fn shorten_failure(message: &str) -> String {
    if let Some((start, way)) = message.split_once("accumulating resources: ")
        && let Some((_, cause)) = way.rsplit_once("recursed accumulation of path ")
    {
        return format!("{start}in {cause}");
    }
    message.replace(" Use --debug flag to render out invalid YAML", "")
}

fn missing_download(reason: &str) -> Option<&str> {
    reason.split_once(NOT_DOWNLOADED).map(|(name, _)| name)
}

impl GapCause {
    /// A reason quotes names and paths, so only its fixed beginning and end tell its cause.
    fn of(reason: &str) -> Option<Self> {
        const FORMS: [(&str, &str, GapCause); 13] = [
            ("", " is deployed twice, with different content", GapCause::Conflict),
            ("", " goes to several clusters", GapCause::Conflict),
            ("", " is not an allowed source", GapCause::SourceNotAllowed),
            ("", " cannot be downloaded", GapCause::DownloadFailed),
            ("it needs the Helm plugin ", "", GapCause::Plugin),
            ("it needs the Kustomize plugin ", "", GapCause::Plugin),
            ("it needs a plugin of Argo CD", "", GapCause::Plugin),
            ("it passes ", " to its plugin", GapCause::Plugin),
            ("", " is not in Git", GapCause::NotInGit),
            ("the variable ", " apply nothing", GapCause::UnsetVariable),
            ("", " does not exist", GapCause::MissingFile),
            ("", " is not valid YAML", GapCause::InvalidYaml),
            ("", " cannot build it", GapCause::RendererFailed),
        ];
        let mut forms = FORMS.into_iter();
        let form = forms.find(|(start, end, _)| reason.starts_with(start) && reason.ends_with(end));
        form.map(|(.., cause)| cause)
    }

    /// The cause in our own words.
    pub fn describe(self) -> &'static str {
        match self {
            Self::Conflict => "one object is deployed in several versions or clusters",
            Self::SourceNotAllowed => "a source is not allowed",
            Self::DownloadFailed => "a download fails",
            Self::Plugin => "it needs a plugin",
            Self::NotInGit => "it uses something that is not in Git",
            Self::UnsetVariable => "a variable is not set",
            Self::MissingFile => "a file is missing",
            Self::InvalidYaml => "a file is not valid YAML",
            Self::RendererFailed => "Kustomize or Helm fails",
        }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn names_and_paths_do_not_choose_the_cause() {
        for name in ["device-agent", "device-plugin", "is not in Git"] {
            let reason = format!("Application argocd/{name}: apps/{name}/a.yaml does not exist");
            let record = json!({"reason": reason});
            let gap = BuildGap::of(&Value::Null, &record);
            assert_eq!(gap.cause, Some(GapCause::MissingFile), "{name}");
            assert_eq!(gap.application, format!("Application argocd/{name}"));
        }
    }

    #[test]
    fn a_gap_reads_what_is_in_its_inputs() {
        let record = json!({"reason": "the entry point: x", "sources": {"apps/web": "sha256:1"}});
        let gap = BuildGap::of(&record, &Value::Null);
        assert!(gap.reads("apps/web/a.yaml") && !gap.reads("apps/website/a.yaml"));
    }
}
