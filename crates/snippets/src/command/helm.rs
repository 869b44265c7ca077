//! Translates `helm upgrade` into changes of values. Source: `helm help upgrade`, and "The Format
//! and Limitations of --set" in Helm's manual.

use serde_json::{Value, json};

use super::flags::{Flags, Syntax};
use super::{Call, ClusterChoice, Destination, TargetKind, Translation};
use crate::steps::Change;

const FORMS: &str = "`helm upgrade RELEASE CHART` with `-f`, `--set`, `--set-string` and `--set-json` is translated, for a release that a target renders; or give a diff of its values";

/// Guards against a list that `--set a[999999999]=x` would fill.
const MAX_INDEX: usize = 1_000;
const MAX_PATH: usize = 32;

const SYNTAX: Syntax = Syntax {
    switches: &[
        "all",
        "all-namespaces",
        "atomic",
        "cleanup-on-fail",
        "create-namespace",
        "debug",
        "dependency-update",
        "devel",
        "dry-run",
        "force",
        "help",
        "install",
        "kube-insecure-skip-tls-verify",
        "no-hooks",
        "reset-then-reuse-values",
        "reset-values",
        "reuse-values",
        "rollback-on-failure",
        "skip-crds",
        "wait",
        "wait-for-jobs",
    ],
    short: &[
        ('A', "all-namespaces"),
        ('f', "values"),
        ('h', "help"),
        ('i', "install"),
        ('n', "namespace"),
        ('o', "output"),
    ],
    lists: &[],
    has_single_dash: false,
};

/// Verbs that leave every cluster as it is.
const READING: [&str; 26] = [
    "",
    "completion",
    "create",
    "dep",
    "dependency",
    "diff",
    "env",
    "get",
    "help",
    "hist",
    "history",
    "inspect",
    "lint",
    "list",
    "ls",
    "package",
    "plugin",
    "pull",
    "push",
    "registry",
    "repo",
    "search",
    "show",
    "status",
    "template",
    "version",
];
const HARMLESS: [&str; 16] = [
    "atomic",
    "cleanup-on-fail",
    "create-namespace",
    "debug",
    "description",
    "dry-run",
    "history-max",
    "install",
    "kubeconfig",
    "output",
    "reset-then-reuse-values",
    "reuse-values",
    "rollback-on-failure",
    "timeout",
    "wait",
    "wait-for-jobs",
];

/// `helm upgrade`.
#[derive(Clone, Debug)]
pub struct HelmUpgrade {
    /// Its cluster and namespace.
    pub cluster: ClusterChoice,
    /// The name of the release.
    pub release: String,
    /// The path or name of the chart.
    pub chart: String,
    /// The files of values.
    pub values: Vec<String>,
    assignments: Vec<(Vec<Key>, Value)>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
enum Key {
    Name(String),
    Index(usize),
}

impl HelmUpgrade {
    /// Applies `--set` and its variants to values.
    pub fn set_values(&self, values: &mut Value) {
        for (path, value) in &self.assignments {
            if let Some(slot) = path.iter().try_fold(&mut *values, descend) {
                slot.clone_from(value);
            }
        }
    }
}

fn descend<'v>(value: &'v mut Value, key: &Key) -> Option<&'v mut Value> {
    match key {
        Key::Name(name) => {
            if !value.is_object() {
                *value = json!({});
            }
            Some(value.as_object_mut()?.entry(name).or_insert(Value::Null))
        }
        Key::Index(index) => {
            if !value.is_array() {
                *value = json!([]);
            }
            let items = value.as_array_mut()?;
            items.resize(items.len().max(index + 1), Value::Null);
            items.get_mut(*index)
        }
    }
}

pub(super) fn translate(call: &Call<'_>) -> Translation {
    let mut flags = Flags::parse(call.arguments, &SYNTAX);
    let verb = flags.word(0).to_owned();
    if flags.is_dry_run() || flags.last("help").is_some() || READING.contains(&verb.as_str()) {
        return Translation::reads(&verb, None);
    }
    let cluster = call.cluster(&flags, "kube-context", true);
    let destination = if flags.last("kube-apiserver").is_some() {
        Destination::Unknown(TargetKind::Objects)
    } else {
        Destination::Cluster(cluster.clone())
    };
    let upgrade = parse_upgrade(&mut flags, cluster, call)
        .and_then(|upgrade| flags.finish(&HARMLESS).map(|()| Change::Helm(upgrade)));
    Translation { destination: Some(destination), ..Translation::writes(&verb, upgrade, FORMS) }
}

fn parse_upgrade(
    flags: &mut Flags,
    cluster: ClusterChoice,
    call: &Call<'_>,
) -> Result<HelmUpgrade, String> {
    let ("upgrade", [_, release, chart]) = (flags.word(0), flags.positional.as_slice()) else {
        return Err("this form has no translation".to_owned());
    };
    let (release, chart) = (release.clone(), call.state.path(chart));
    ["namespace", "kube-context"].iter().try_for_each(|name| flags.take(name).map(drop))?;
    let mut assignments = Vec::new();
    // Helm applies them in this order, wherever they are on the command line.
    for flag in ["set-json", "set", "set-string"] {
        for text in flags.take_all(flag) {
            assignments.extend(
                parse_assignments(flag, &text)
                    .ok_or_else(|| format!("--{flag} is not KEY=VALUE"))?,
            );
        }
    }
    let values = flags
        .take_all("values")
        .iter()
        .flat_map(|files| files.split(','))
        .map(|file| call.state.path(file))
        .collect();
    Ok(HelmUpgrade { cluster, release, chart, values, assignments })
}

/// Takes text up to one of the `ends` that has no backslash before it, and returns that end too.
fn take_until(text: &mut &str, ends: &[char]) -> (String, Option<char>) {
    let (mut taken, mut letters) = (String::new(), text.chars());
    let end = loop {
        match letters.next() {
            Some('\\') => taken.extend(letters.next()),
            Some(letter) if !ends.contains(&letter) => taken.push(letter),
            end => break end,
        }
    };
    *text = letters.as_str();
    (taken, end)
}

fn parse_assignments(flag: &str, mut text: &str) -> Option<Vec<(Vec<Key>, Value)>> {
    let typed = |value: String| match value.to_ascii_lowercase().as_str() {
        _ if flag == "set-string" => Value::String(value),
        "true" => true.into(),
        "false" => false.into(),
        "null" => Value::Null,
        digits => digits
            .parse::<i64>()
            .ok()
            .filter(|_| digits == "0" || !digits.starts_with('0'))
            .map_or(Value::String(value), Value::from),
    };
    let mut found = Vec::new();
    while !text.is_empty() {
        let mut path = Vec::new();
        loop {
            let (name, end) = take_until(&mut text, &['.', '[', '=', ',']);
            path.extend((!name.is_empty()).then_some(Key::Name(name)));
            match end.filter(|_| !path.is_empty() && path.len() < MAX_PATH)? {
                '=' => break,
                '[' => path.push(Key::Index(
                    take_until(&mut text, &[']'])
                        .0
                        .parse()
                        .ok()
                        .filter(|index| *index <= MAX_INDEX)?,
                )),
                '.' => {}
                _ => return None,
            }
        }
        let value = if flag == "set-json" {
            let mut stream = serde_json::Deserializer::from_str(text).into_iter::<Value>();
            let value = stream.next()?.ok()?;
            text = text.get(stream.byte_offset()..)?.trim_start_matches(',');
            value
        } else if let Some(rest) = text.strip_prefix('{') {
            let mut items = Vec::new();
            text = rest;
            loop {
                let (item, end) = take_until(&mut text, &[',', '}']);
                items.push(typed(item));
                if end? == '}' {
                    break;
                }
            }
            text = text.trim_start_matches(',');
            Value::Array(items)
        } else {
            typed(take_until(&mut text, &[',']).0)
        };
        found.push((path, value));
    }
    Some(found)
}
