//! Rules for pods with persistent volumes: whether they still find their data, and can write it.

use countersign_manifest::kustomization::is_within;
use serde_json::Value;

use super::{ContainerEdit, PodEdit};
use crate::objects::class::aliases::{DATA_LOSS, DISRUPTIVE, OUTAGE, POSSIBLE};
use crate::objects::class::rule_context::{Findings, RuleContext};
use crate::objects::object_fields::{claim_templates, has_text, is_true_at, list, strings, text};
use crate::rules::quote;

/// A folder of a claim, as a container sees it.
struct Mount<'a> {
    claim: &'a str,
    /// The folder within the claim; empty for its root.
    folder: &'a str,
    path: &'a str,
    is_read_only: bool,
}

fn mounts<'a>(object: &'a Value, pod: &'a Value, container: &'a Value) -> Vec<Mount<'a>> {
    let mount = |mount: &'a Value| {
        let name = text(mount, "/name");
        let volume = list(pod, "/spec/volumes").iter().find(|volume| text(volume, "/name") == name);
        let named =
            volume.and_then(|volume| volume.pointer("/persistentVolumeClaim/claimName")?.as_str());
        let folder = mount.get("subPath").or(mount.get("subPathExpr")).and_then(Value::as_str);
        Some(Mount {
            claim: claim_templates(object).find(|own| *own == name).or(named)?,
            folder: folder.unwrap_or_default().trim_matches('/'),
            path: text(mount, "/mountPath").trim_end_matches('/'),
            is_read_only: is_true_at(mount, "/readOnly")
                || volume
                    .is_some_and(|volume| is_true_at(volume, "/persistentVolumeClaim/readOnly")),
        })
    };
    list(container, "/volumeMounts").iter().filter_map(mount).collect()
}

/// The claim and the folder in it that a path of the container leads to.
fn locate<'a>(mounts: &[Mount<'a>], path: &str) -> Option<(&'a str, String)> {
    let inside = mounts.iter().filter_map(|mount| {
        let rest = path.trim_end_matches('/').strip_prefix(mount.path)?;
        (rest.is_empty() || rest.starts_with('/')).then_some((mount, rest))
    });
    let (mount, rest) = inside.min_by_key(|(_, rest)| rest.len())?;
    Some((mount.claim, format!("{}{rest}", mount.folder).trim_matches('/').to_owned()))
}

/// The innermost mount of a container that has a path.
fn mount_of<'c>(container: &'c Value, path: &str) -> Option<&'c Value> {
    let mounts = list(container, "/volumeMounts").iter();
    mounts
        .filter(|mount| is_within(path, text(mount, "/mountPath").trim_end_matches('/')))
        .max_by_key(|mount| text(mount, "/mountPath").len())
}

/// Whether a path is in a mount that outlives the pod, such as one of the host or of NFS.
fn is_on_lasting_volume(pod: &Value, container: &Value, path: &str) -> bool {
    let mount = mount_of(container, path);
    list(pod, "/spec/volumes").iter().any(|volume| {
        mount.is_some_and(|mount| mount.get("name") == volume.get("name"))
            && volume.get("emptyDir").or(volume.get("ephemeral")).is_none()
    })
}

/// The variables and options of a container that are set to a path, by name.
fn path_settings(container: &Value) -> Vec<(&str, &str)> {
    let variables =
        list(container, "/env").iter().map(|one| (text(one, "/name"), text(one, "/value")));
    let arguments = strings(container, "/command").chain(strings(container, "/args"));
    let options = arguments.filter_map(|argument| argument.split_once('='));
    variables.chain(options).filter(|(_, value)| value.starts_with('/')).collect()
}

/// Whether the command or the script of a container has a path in a mount.
fn has_path_in(container: &Value, mount: &Mount<'_>) -> bool {
    let arguments = strings(container, "/command").chain(strings(container, "/args"));
    let ends_word = |letter: char| letter.is_whitespace() || "=;<>()'\"".contains(letter);
    let mut words = arguments.flat_map(|argument| argument.split(ends_word));
    words.any(|word| word.starts_with('/') && locate(std::slice::from_ref(mount), word).is_some())
}

pub(super) fn check(context: &RuleContext<'_>, edit: &PodEdit<'_>, out: &mut Findings) {
    for container in &edit.containers {
        let old = mounts(context.before(), edit.before, container.before);
        if old.is_empty() {
            continue;
        }
        let new = mounts(context.after(), edit.after, container.after);
        check_mounts(edit.after, container, &old, &new, out);
    }
}

fn check_mounts(
    pod: &Value,
    container: &ContainerEdit<'_>,
    old: &[Mount<'_>],
    new: &[Mount<'_>],
    out: &mut Findings,
) {
    let at = container.at.join("volumeMounts");
    let [old_settings, new_settings] = [container.before, container.after].map(path_settings);
    for mount in old {
        let (claim, path) = (quote::name(mount.claim), quote::name(mount.path));
        let place = Some((mount.claim, mount.folder.to_owned()));
        if locate(new, mount.path) == place {
            if !mount.is_read_only
                && new.iter().any(|one| one.path == mount.path && one.is_read_only)
            {
                let says = format!("its pods can no longer write to claim {claim}");
                out.add_at(&at, OUTAGE, POSSIBLE, "pod.claim-read-only", says);
            }
            continue;
        }
        // The program is told the new place of the same folder.
        let follows = |moved: &&Mount<'_>| {
            let mut changed = new_settings.iter().filter(|setting| !old_settings.contains(setting));
            changed.any(|(_, value)| locate(std::slice::from_ref(*moved), value).is_some())
        };
        let names_mount = |settings: &[(&str, &str)]| {
            settings.iter().any(|(_, value)| locate(std::slice::from_ref(mount), value).is_some())
        };
        let leaves_with_command = has_path_in(container.before, mount)
            && new.iter().all(|other| other.claim != mount.claim)
            && locate(new, mount.path).is_none()
            && !has_text(container.after, &|text| text.contains(mount.path));
        let leaves_with_settings = names_mount(&old_settings) && !names_mount(&new_settings);
        // A read-only mount may go together with what points to it.
        if mount.is_read_only && (leaves_with_settings || leaves_with_command) {
            let says = format!("its pods no longer read claim {claim} at {path}");
            out.add_at(&at, DISRUPTIVE, POSSIBLE, "pod.claim-mount", says);
            out.leave_to_people();
            continue;
        }
        let moved = new.iter().find(|one| one.claim == mount.claim && one.folder == mount.folder);
        let says = match (moved, locate(new, mount.path)) {
            (Some(moved), _) if follows(&moved) => continue,
            // A script may do anything with a path, so that is only a sign.
            (Some(moved), None)
                if has_path_in(container.before, mount)
                    && !has_path_in(container.after, mount)
                    && !names_mount(&new_settings)
                    && has_path_in(container.after, moved) =>
            {
                let new_path = quote::name(moved.path);
                let says =
                    format!("claim {claim} moves from {path} to {new_path}, as does its command");
                out.add_at(&at, DISRUPTIVE, POSSIBLE, "pod.claim-mount", says);
                out.leave_to_people();
                continue;
            }
            (_, Some((other, _))) if other != mount.claim => {
                format!(
                    "{path} is claim {} instead of {claim}, so its pods start without their data",
                    quote::name(other)
                )
            }
            (_, Some((_, folder))) => {
                let folder = if folder.is_empty() { "the root" } else { quote::name(&folder) };
                format!(
                    "{path} is another directory of claim {claim} ({folder}), so its pods start without their data"
                )
            }
            (_, None) if is_on_lasting_volume(pod, container.after, mount.path) => {
                format!(
                    "{path} is no longer on claim {claim}, and its new volume may lack the data"
                )
            }
            (Some(moved), None) => {
                format!(
                    "claim {claim} moves from {path} to {}, so its pods may not find their data",
                    quote::name(moved.path)
                )
            }
            (None, None)
                if mount.is_read_only || is_on_read_only_root(container.after, mount.path) =>
            {
                format!("{path} is no longer on claim {claim}, so its pods may not find their data")
            }
            (None, None) => format!(
                "{path} is no longer on claim {claim}; what is written there is lost at each restart"
            ),
        };
        // Another container of the pod may keep the data.
        let says = match list(pod, "/spec/containers") {
            [] | [_] => says,
            [..] => format!("in container {}, {says}", quote::name(text(container.after, "/name"))),
        };
        let class = if mount.is_read_only { OUTAGE } else { DATA_LOSS };
        out.add_at(&at, class, POSSIBLE, "pod.claim-mount", says);
    }
}

/// Whether nothing can be written at a path.
fn is_on_read_only_root(container: &Value, path: &str) -> bool {
    container.pointer("/securityContext/readOnlyRootFilesystem") == Some(&Value::Bool(true))
        && mount_of(container, path).is_none()
}
