//! Rules for pods with persistent volumes: whether they still find their data, and can read it.

use countersign_manifest::document::effect::Flag;
use serde_json::Value;

use super::{ContainerEdit, PodEdit};
use crate::objects::class::aliases::{DATA_LOSS, OUTAGE, POSSIBLE};
use crate::objects::class::rule_context::{Findings, RuleContext};
use crate::objects::object_fields::{
    claim_templates, image_name, is_true_at, list, number, strings, text,
};
use crate::rules::compare::{tag, version};
use crate::rules::quote;

/// Programs whose first number is a major version even if the tag has no other.
const DATABASES: [&str; 10] = [
    "cassandra",
    "elasticsearch",
    "mariadb",
    "mongo",
    "mysql",
    "opensearch",
    "postgis",
    "postgres",
    "rabbitmq",
    "timescale",
];

/// A first number from here on is a year or the number of a build.
const LEAST_SERIAL_NUMBER: u64 = 100;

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

/// The variables and options of a container that are set to a path, by name.
fn path_settings(container: &Value) -> Vec<(&str, &str)> {
    let variables =
        list(container, "/env").iter().map(|one| (text(one, "/name"), text(one, "/value")));
    let arguments = strings(container, "/command").chain(strings(container, "/args"));
    let options = arguments.filter_map(|argument| argument.split_once('='));
    variables.chain(options).filter(|(_, value)| value.starts_with('/')).collect()
}

pub(super) fn check(context: &RuleContext<'_>, edit: &PodEdit<'_>, out: &mut Findings) {
    for container in &edit.containers {
        let old = mounts(context.before(), edit.before, container.before);
        if old.is_empty() {
            continue;
        }
        let new = mounts(context.after(), edit.after, container.after);
        check_mounts(container, &old, &new, out);
        check_data_settings(container, &old, &new, out);
        if old.iter().any(|mount| !mount.is_read_only) {
            check_major_version(container, out);
            check_owner(edit, container, out);
        }
    }
}

fn check_mounts(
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
        let moved = new.iter().find(|one| one.claim == mount.claim && one.folder == mount.folder);
        let says = match (moved, locate(new, mount.path)) {
            (Some(moved), _) if follows(&moved) => continue,
            (_, Some((other, _))) if other != mount.claim => {
                format!(
                    "{path} is claim {} instead of {claim}, so its pods start without their data",
                    quote::name(other)
                )
            }
            (_, Some((_, folder))) => {
                let folder = if folder.is_empty() { "the root" } else { quote::name(&folder) };
                format!(
                    "{path} is another folder of claim {claim} ({folder}), so its pods start without their data"
                )
            }
            (Some(moved), None) => {
                format!(
                    "claim {claim} moves from {path} to {}; what is written to the old path is lost at each restart",
                    quote::name(moved.path)
                )
            }
            (None, None) => format!(
                "{path} is no longer on claim {claim}; what is written there is lost at each restart"
            ),
        };
        let class = if mount.is_read_only { OUTAGE } else { DATA_LOSS };
        out.add_at(&at, class, POSSIBLE, "pod.claim-mount", says);
    }
}

/// Checks settings such as `PGDATA` and `--data-dir`, which say where on a claim the data is.
fn check_data_settings(
    container: &ContainerEdit<'_>,
    old: &[Mount<'_>],
    new: &[Mount<'_>],
    out: &mut Findings,
) {
    let old_settings = path_settings(container.before);
    for (name, value) in path_settings(container.after) {
        let lowercase = name.to_ascii_lowercase();
        if !["data", "dbpath", "storage"].iter().any(|word| lowercase.contains(word)) {
            continue;
        }
        let earlier =
            old_settings.iter().find(|(other, _)| *other == name).map(|(_, value)| *value);
        let default = (name == "PGDATA").then_some("/var/lib/postgresql/data");
        let Some(earlier) = earlier.or(default).filter(|earlier| *earlier != value) else {
            continue;
        };
        if locate(old, earlier).is_some_and(|place| Some(place) != locate(new, value)) {
            let [name, earlier, value] = [name, earlier, value].map(quote::name);
            let says = format!(
                "{name} moves from {earlier} to {value}, so its pods start without their data"
            );
            out.add_at(&container.at, DATA_LOSS, POSSIBLE, "pod.data-folder", says);
        }
    }
}

fn check_major_version(container: &ContainerEdit<'_>, out: &mut Findings) {
    let images = [container.before, container.after].map(|side| text(side, "/image"));
    let [old_program, program] =
        images.map(|image| image_name(image).rsplit('/').next().unwrap_or_default());
    // Without a tag, the numbers would be those of the name.
    let tagged = images.map(|image| {
        Some(image)
            .filter(|image| tag(image) != image_name(image).rsplit('/').next().unwrap_or_default())
    });
    let [Some(old), Some(new)] = tagged.map(|image| version(image?)) else { return };
    let is_database = DATABASES.iter().any(|name| program.starts_with(name));
    let is_version = |numbers: &[u64]| {
        (is_database || numbers.len() > 1)
            && numbers.first().is_some_and(|major| *major < LEAST_SERIAL_NUMBER)
    };
    if (old_program != program && !is_database)
        || old.first() == new.first()
        || !is_version(&old)
        || !is_version(&new)
    {
        return;
    }
    let [old, new] = images.map(|image| quote::name(tag(image)));
    let says = format!(
        "{} {old} to {new} is another major version, which may refuse or convert the stored data",
        quote::name(program)
    );
    out.add_at(&container.at.join("image"), OUTAGE, POSSIBLE, "pod.major-version", says);
    out.flags(&[Flag::Irreversible]);
}

/// Files belong to the user who wrote them, unless `fsGroup` hands them over.
fn check_owner(edit: &PodEdit<'_>, container: &ContainerEdit<'_>, out: &mut Findings) {
    let user = |pod, container| {
        number(container, "/securityContext/runAsUser")
            .or_else(|| number(pod, "/spec/securityContext/runAsUser"))
    };
    let (old, new) = (user(edit.before, container.before), user(edit.after, container.after));
    if let Some(user) = new.filter(|user| *user != 0 && old != new)
        && number(edit.after, "/spec/securityContext/fsGroup").is_none()
    {
        let says = format!("runs as user {user} without fsGroup, and may be refused its own files");
        out.add_at(&container.at.join("securityContext"), OUTAGE, POSSIBLE, "pod.file-owner", says);
    }
}
