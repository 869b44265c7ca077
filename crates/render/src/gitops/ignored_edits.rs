//! Finds the edits of objects that Flux or Argo CD does not apply.
//!
//! Sources: Flux documentation, "Kustomization", "Controlling the apply behavior of resources";
//! `ignoreNormalizer` in Argo CD, and its documentation, "Sync Options".

use std::collections::BTreeSet;

use countersign_core::document::ids::Pointer;
use countersign_manifest::document::effect::{PlanWarning, PlanWarningCause};
use countersign_manifest::document::json::without;
use countersign_manifest::hook;
use countersign_manifest::kustomization::first_document;
use serde_json::Value;

use super::application::{Application, Kind};
use super::discover::Node;
use super::flux::release;
use super::manifests::Layout;
use super::pattern::{Wildcard, glob};
use super::placement::Placed;
use super::prune::has_flux_mark;
use super::value::Fields;
use crate::will_not_apply::{BuildReport, subject};

const FLUX_PREFIX: &str = "kustomize.toolkit.fluxcd.io/";
/// The labels and annotations by which a Kustomization leaves an existing object as it is.
const FLUX_SETTINGS: [(&str, &str); 3] =
    [("ssa", "IfNotPresent"), ("ssa", "Ignore"), ("reconcile", "disabled")];

/// The edit of an object, of which some or all fields are not applied.
struct IgnoredEdit {
    warnings: Vec<PlanWarning>,
    /// The fields that no sync updates. The empty pointer stands for all.
    kept_fields: Vec<Pointer>,
    /// The Application that applies it all the same as soon as it syncs.
    waits_for: Option<String>,
}

/// Adds the warnings for each such object, and its kept fields.
pub(super) fn report(old: &Layout<'_>, new: &Layout<'_>, report: &mut BuildReport) {
    let mut ignored = Vec::new();
    let mut syncing = BTreeSet::new();
    for path in BTreeSet::from_iter(old.keys().chain(new.keys())) {
        let sides = [old.get(path), new.get(path)];
        if let [Some((old_file, old_owners)), Some((file, owners))] = sides {
            if old_file.text == file.text {
                continue;
            }
            if let ([old_owner], [owner]) = (old_owners.as_slice(), owners.as_slice())
                && let applications = [&old_owner.application, &owner.application]
                && let Some(edit) = ignored_edit(applications, [old_file, file])
            {
                let starts_sync = edit.warnings.iter().any(|one| one.ignored_field().is_some());
                ignored.push((path, edit));
                if !starts_sync {
                    continue;
                }
            }
        }
        let owners = sides.into_iter().flatten().flat_map(|(_, owners)| owners);
        syncing.extend(owners.map(|owner| owner.application.id()));
    }
    for (path, edit) in ignored {
        if edit.waits_for.is_none_or(|owner| !syncing.contains(&owner)) {
            report.warnings.extend(edit.warnings);
            report.kept_fields.insert(path.clone(), edit.kept_fields);
        }
    }
}

/// One warning for each changed application that is suspended, and was before.
pub(super) fn of_suspended(old: &[&Node], changed: &[&Node]) -> Vec<PlanWarning> {
    let suspended = |nodes: &[&Node]| {
        let all = nodes.iter().map(|node| &node.application);
        BTreeSet::from_iter(all.filter(|one| one.spec().is_true("suspend")).map(Application::id))
    };
    let warning = |subject: &String| PlanWarning {
        cause: PlanWarningCause::Suspended,
        subject: subject.clone(),
        message: "is suspended, so its changes take effect only when it is resumed".to_owned(),
    };
    suspended(old).intersection(&suspended(changed)).map(warning).collect()
}

/// Both arguments have the old and the new side.
fn ignored_edit(owners: [&Application; 2], files: [&Placed; 2]) -> Option<IgnoredEdit> {
    let [old_owner, owner] = owners;
    let texts = files.map(|file| &file.text);
    if owner.kind == Kind::HelmRelease {
        let [_, file] = files;
        return ignored_by_helm(old_owner, owner, file);
    }
    let is_flux =
        owner.kind == Kind::Kustomization && texts.iter().any(|text| text.contains(FLUX_PREFIX));
    if !is_flux && !old_owner.spec().has("ignoreDifferences") {
        return None;
    }
    let [before, after] = texts.map(|text| first_document(text.as_bytes()).ok().flatten());
    let (before, after) = before.zip(after)?;
    match is_flux {
        true => ignored_by_flux(&after),
        false if hook::is_made_anew(&after) => None,
        false => ignored_by_argo_cd(owners, before, after),
    }
}

/// Source: `applyCRDs` in helm-controller.
fn ignored_by_helm(
    old_owner: &Application,
    owner: &Application,
    file: &Placed,
) -> Option<IgnoredEdit> {
    let replaces = |action: &str| owner.spec().at(action).text("crds") == "CreateReplace";
    let is_installed_anew =
        old_owner.id() != owner.id() || release::name(old_owner) != release::name(owner);
    if !file.is_chart_crd || replaces("upgrade") || (is_installed_anew && replaces("install")) {
        return None;
    }
    let definition = first_document(file.text.as_bytes()).ok()??;
    let message = "Flux does not update it without `upgrade.crds: CreateReplace`".to_owned();
    let warnings = vec![warning(&definition, message)];
    Some(IgnoredEdit { warnings, kept_fields: vec![Pointer::default()], waits_for: None })
}

fn ignored_by_flux(object: &Value) -> Option<IgnoredEdit> {
    let is_set = |(name, value): &(&str, &str)| {
        has_flux_mark(object, &format!("{FLUX_PREFIX}{name}"), value)
    };
    let (name, value) = FLUX_SETTINGS.into_iter().find(is_set)?;
    let message = format!("Flux does not update it, because of `{name}: {value}`");
    let warnings = vec![warning(object, message)];
    Some(IgnoredEdit { warnings, kept_fields: vec![Pointer::default()], waits_for: None })
}

fn ignored_by_argo_cd(
    owners: [&Application; 2],
    before: Value,
    after: Value,
) -> Option<IgnoredEdit> {
    let [old_fields, new_fields] = owners.map(|owner| ignored_fields(owner, &after));
    let mut fields = Vec::from_iter(old_fields.intersection(&new_fields).cloned());
    fields.retain(|field| before.pointer(field.as_str()) != after.pointer(field.as_str()));
    let is_respected = owners.iter().all(|side| respects_ignored_fields(side));
    let is_all = without(&before, &fields) == without(&after, &fields);
    let warnings = match (is_all, is_respected) {
        _ if fields.is_empty() => return None,
        (false, false) => return None,
        (false, true) => {
            let of_field =
                |field: &Pointer| PlanWarning::for_ignored_field(subject(&after), field.as_str());
            fields.iter().map(of_field).collect()
        }
        (true, true) => {
            let message = "Argo CD does not update it, because of `ignoreDifferences`";
            vec![warning(&after, message.to_owned())]
        }
        (true, false) => {
            let message = "Argo CD updates it only in a later sync, because of `ignoreDifferences`";
            let [_, owner] = owners;
            let warnings = vec![warning(&after, message.to_owned())];
            return Some(IgnoredEdit {
                warnings,
                kept_fields: Vec::new(),
                waits_for: Some(owner.id()),
            });
        }
    };
    Some(IgnoredEdit { warnings, kept_fields: fields, waits_for: None })
}

pub(super) fn warning(object: &Value, message: String) -> PlanWarning {
    PlanWarning { cause: PlanWarningCause::IgnoredEdit, subject: subject(object), message }
}

fn respects_ignored_fields(owner: &Application) -> bool {
    owner.spec().texts("syncPolicy/syncOptions").contains(&"RespectIgnoreDifferences=true")
}

/// The fields of an object that its Application ignores, as far as they are named by plain paths.
fn ignored_fields(owner: &Application, object: &Value) -> BTreeSet<Pointer> {
    let mut fields = BTreeSet::new();
    for rule in owner.spec().list("ignoreDifferences").iter().filter(|rule| selects(rule, object)) {
        fields.extend(rule.texts("jsonPointers").into_iter().filter_map(|text| text.parse().ok()));
        fields.extend(rule.texts("jqPathExpressions").into_iter().filter_map(plain_jq_path));
    }
    fields
}

/// Reads `.spec.replicas`, and no expression that needs jq.
fn plain_jq_path(expression: &str) -> Option<Pointer> {
    let mut names = expression.strip_prefix('.')?.split('.');
    names.try_fold(Pointer::default(), |outer, name| {
        let is_plain = !name.is_empty() && name.bytes().all(|byte| byte.is_ascii_alphabetic());
        is_plain.then(|| outer.join(name))
    })
}

fn selects(rule: &Value, object: &Value) -> bool {
    let (group, kind) = object.group_kind();
    let [_, namespace, name] = object.identity();
    let matches = |field, value: &str| {
        glob(rule.text(field), Wildcard::AcrossFolders).is_ok_and(|pattern| pattern.is_match(value))
    };
    rule.text_or("name", name) == name
        && rule.text_or("namespace", namespace) == namespace
        && matches("group", group)
        && matches("kind", kind)
}
