//! Tells whether a pod runs other code than it did, which matters where it has access to its node.

use countersign_manifest::document::json::to_text;
use countersign_manifest::kustomization::is_within;
use serde_json::{Value, json};

use crate::objects::class::net_effect::generations::generated_stem;
use crate::objects::object_fields::{containers, id, image_name, list, text};
use crate::rules::quote;

/// The members of a container that can run a command of their own.
const COMMAND_HOLDERS: [&str; 5] = [
    "/lifecycle/postStart",
    "/lifecycle/preStop",
    "/livenessProbe",
    "/readinessProbe",
    "/startupProbe",
];

/// How a pod runs another program than it did. A new tag, variable or option does not count.
pub(super) fn describe_other_code(before: &Value, after: &Value) -> Option<String> {
    let mut mounted = mounted_images(after);
    if let Some(image) = mounted.find(|new| !mounted_images(before).any(|old| old == *new)) {
        return Some(format!("mounts another image, {}", quote::name(image)));
    }
    containers(after).find_map(|new| describe_container(before, after, new))
}

/// The earlier version of a container. One with a new name has taken the place and the image repository
/// of a container that is gone.
pub(super) fn predecessor<'t>(before: &'t Value, after: &Value, name: &str) -> Option<&'t Value> {
    if let Some(same) = container(before, name) {
        return Some(same);
    }
    let lists = ["/spec/containers", "/spec/initContainers"].into_iter();
    let mut places =
        lists.flat_map(|pointer| list(before, pointer).iter().zip(list(after, pointer)));
    let (old, new) = places.find(|(_, new)| text(new, "/name") == name)?;
    let is_gone = container(after, text(old, "/name")).is_none();
    (is_gone && has_same_repository(old, new)).then_some(old)
}

fn container<'t>(template: &'t Value, name: &str) -> Option<&'t Value> {
    containers(template).find(|container| text(container, "/name") == name)
}

fn has_same_repository(old: &Value, new: &Value) -> bool {
    let repository = |container| without_default_registry(image_name(text(container, "/image")));
    repository(old) == repository(new)
}

fn mounted_images(template: &Value) -> impl Iterator<Item = &str> {
    let images = list(template, "/spec/volumes").iter().filter_map(|volume| volume.get("image"));
    images.map(|image| image_name(text(image, "/reference")))
}

fn describe_container(before: &Value, after: &Value, new: &Value) -> Option<String> {
    let name = quote::name(text(new, "/name"));
    let Some(old) = predecessor(before, after, text(new, "/name")) else {
        return Some(format!("adds the container {name}"));
    };
    if !has_same_repository(old, new) {
        let repository = image_name(text(new, "/image"));
        return Some(format!("container {name} runs another image, {}", quote::name(repository)));
    }
    let has_new_side_command = COMMAND_HOLDERS.iter().any(|holder| {
        let command = format!("{holder}/exec/command");
        new.pointer(&command).is_some() && new.pointer(&command) != old.pointer(&command)
    });
    let is_other_line = command_line(old) != command_line(new);
    if has_new_side_command || (is_other_line && old.get("command") != new.get("command")) {
        return Some(format!("container {name} runs another command"));
    }
    if is_other_line {
        return Some(format!("container {name} runs its command with other arguments"));
    }
    let file = command_line(new).into_iter().find(|word| {
        let source = source_of_file(after, new, word);
        source.is_some() && source != source_of_file(before, old, word)
    })?;
    Some(format!("container {name} takes {} from another volume", quote::name(&file)))
}

/// `nginx` for `docker.io/library/nginx`. A first part that could be a host keeps its registry.
fn without_default_registry(name: &str) -> &str {
    let short = name.strip_prefix("docker.io/").unwrap_or(name);
    match short.split_once('/') {
        Some(("library", official)) if !official.contains('/') => official,
        Some((first, _)) if first == "localhost" || first.contains(['.', ':']) => name,
        Some(_) | None => short,
    }
}

/// Where a container gets a file from, if that is a volume. Each generation of a generated ConfigMap or
/// Secret is the same source, as an edit of any other one is.
fn source_of_file(template: &Value, container: &Value, path: &str) -> Option<Value> {
    let path = path.strip_prefix('/')?;
    let mounts = list(container, "/volumeMounts").iter();
    let mount = mounts
        .filter(|mount| is_within(path, text(mount, "/mountPath").trim_matches('/')))
        .max_by_key(|mount| text(mount, "/mountPath").len())?;
    let mut volumes = list(template, "/spec/volumes").iter();
    let volume = volumes.find(|volume| volume.get("name") == mount.get("name"))?;
    for (kind, pointer) in [("ConfigMap", "/configMap/name"), ("Secret", "/secret/secretName")] {
        if let Some(name) = volume.pointer(pointer).and_then(Value::as_str) {
            let object = id("", kind, "", name);
            return Some(json!([kind, generated_stem(&object).unwrap_or(name)]));
        }
    }
    let (kind, settings) = volume.as_object()?.iter().find(|(member, _)| *member != "name")?;
    // Images are compared without their tags, and the others begin empty.
    let is_told_by_kind = matches!(kind.as_str(), "image" | "emptyDir");
    Some(if is_told_by_kind { json!([kind]) } else { json!([kind, settings]) })
}

/// The arguments count only after a command, where they may be a script. Plain settings cannot be one.
fn command_line(container: &Value) -> Vec<String> {
    let command = list(container, "/command");
    let arguments = if command.is_empty() { &[] } else { list(container, "/args") };
    let arguments = arguments.iter().filter(|word| !word.as_str().is_some_and(is_plain_setting));
    command.iter().chain(arguments).map(|word| without_version(&to_text(word)).to_owned()).collect()
}

/// Whether an argument only tunes a program, as `--workers=4` does. Other numbers may choose a process or a user.
fn is_plain_setting(argument: &str) -> bool {
    const NAMES: [&str; 4] = ["debug", "log-level", "log.level", "v"];
    const LAST_WORDS: [&str; 9] = [
        "burst",
        "concurrency",
        "interval",
        "period",
        "qps",
        "retries",
        "threads",
        "timeout",
        "workers",
    ];
    let Some((name, value)) = argument.strip_prefix("--").and_then(|option| option.split_once('='))
    else {
        return false;
    };
    let separators = ['-', '_', '.'];
    let last_word = name.rsplit(separators).next().unwrap_or_default();
    let number = value.trim_end_matches(['h', 'm', 's']);
    let is_count_or_switch = (NAMES.contains(&name) || LAST_WORDS.contains(&last_word))
        && (number.parse::<u64>().is_ok() || value.parse::<bool>().is_ok());
    name.chars().all(|letter| letter.is_ascii_alphanumeric() || separators.contains(&letter))
        && is_count_or_switch
}

/// `--version=` for `--version=v1.2.3`, and `team/engine:` for `team/engine:v1.2.3`. Those are no more of a
/// change than a new tag. Any other argument stays whole, so that neither a script nor an address can change unseen.
fn without_version(argument: &str) -> &str {
    let (start, value) = argument.split_at(argument.rfind(['=', ':']).map_or(0, |at| at + 1));
    let numbers: Vec<&str> = value.strip_prefix('v').unwrap_or(value).split('.').collect();
    let is_version = numbers.len() == 3 && numbers.iter().all(|one| one.parse::<u32>().is_ok());
    let is_option = start.strip_suffix("version=").is_some_and(|name| !name.contains('='));
    let is_image = start
        .strip_suffix(':')
        .is_some_and(|name| name.contains('/') && !name.contains([' ', ':']));
    match (is_version, is_image) {
        (true, true) => without_default_registry(start),
        (true, false) if is_option => start,
        _ => argument,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_count_or_a_switch_among_the_arguments_is_no_other_command() {
        let without = command_line(&json!({"command": ["agent"]}));
        for (argument, is_routine) in [
            ("--workers=4", true),
            ("--log.timeout=30s", true),
            ("--debug=true", true),
            ("--wipe-device-regexp=^(.*)$", false),
            ("--plugin=/tmp/a", false),
            ("--a;b-workers=1", false),
            ("--target=1", false),
            ("--security-level=0", false),
            ("--anonymous-auth=true", false),
            ("--exec=sh", false),
            ("4", false),
        ] {
            let with = command_line(&json!({"command": ["agent"], "args": [argument]}));
            assert_eq!(with == without, is_routine, "{argument}");
        }
    }

    #[test]
    fn only_a_version_in_a_privileged_command_is_routine() {
        let command = |argument| command_line(&json!({"command": ["install", argument]}));
        for (old, new, is_routine) in [
            ("--version=v1.19.4", "--version=v1.20.0", true),
            ("--chart-version=1.2.3", "--chart-version=2.0.0", true),
            ("--version=v1.19.4", "--version=v1.20.0;id", false),
            ("team/engine:v1.2.3", "team/engine:v1.3.0", true),
            ("team/engine:v1.2.3", "docker.io/team/engine:v1.3.0", true),
            ("evil.example/engine:v1.2.3", "docker.io/evil.example/engine:v1.3.0", false),
            ("team/engine:v1.2.3", "other/engine:v1.3.0", false),
            ("--server=10.0.1", "--server=10.0.2", false),
            ("--version=v1.19.4", "--kernel-version=v1.19.4", false),
        ] {
            assert_eq!(command(old) == command(new), is_routine, "{new}");
        }
    }
}
