//! Translates `kubectl`. Source: `kubectl help` of version 1.34.

use countersign_manifest::{Limits, read};
use countersign_render::schema::kind_names;
use serde_json::{Value, json};

use super::flags::{Flags, Syntax, pair, pairs};
use super::{
    Call, ClusterChoice, Destination, ObjectChange, ShellState, TargetKind, Translation,
    kubectl_create,
};
use crate::steps::Change;

const FORMS: &str = "`kubectl apply`, `create`, `delete`, `patch`, `scale`, `set image|env|resources|serviceaccount`, `label`, `annotate` and `rollout restart|pause|resume` are translated; for anything else, give the manifest";

const SYNTAX: Syntax = Syntax {
    switches: &[
        "all",
        "all-namespaces",
        "cascade",
        "current",
        "disable-compression",
        "dry-run",
        "force",
        "force-conflicts",
        "help",
        "ignore-not-found",
        "insecure-skip-tls-verify",
        "list",
        "local",
        "match-server-version",
        "now",
        "overwrite",
        "prune",
        "record",
        "recursive",
        "rm",
        "save-config",
        "server-side",
        "stdin",
        "tty",
        "validate",
        "wait",
        "warnings-as-errors",
        "watch",
    ],
    short: &[
        ('A', "all-namespaces"),
        ('R', "recursive"),
        ('c', "containers"),
        ('e', "env"),
        ('f', "filename"),
        ('h', "help"),
        ('i', "stdin"),
        ('k', "kustomize"),
        ('l', "selector"),
        ('n', "namespace"),
        ('o', "output"),
        ('p', "patch"),
        ('s', "server"),
        ('t', "tty"),
    ],
    lists: &[],
    has_single_dash: false,
};

const READING: [&str; 19] = [
    "",
    "api-resources",
    "api-versions",
    "cluster-info",
    "completion",
    "config",
    "describe",
    "diff",
    "events",
    "explain",
    "get",
    "help",
    "logs",
    "options",
    "port-forward",
    "top",
    "tree",
    "version",
    "wait",
];
/// The further verbs of `oc` that write nothing to a cluster.
const READING_OF_OC: [&str; 7] =
    ["login", "logout", "process", "project", "projects", "status", "whoami"];
const HARMLESS: [&str; 9] = [
    "output",
    "record",
    "request-timeout",
    "save-config",
    "timeout",
    "v",
    "validate",
    "wait",
    "dry-run",
];

/// A `kubectl` command that writes.
#[derive(Clone, Debug)]
pub struct Kubectl {
    /// Its cluster and namespace.
    pub cluster: ClusterChoice,
    /// What it asks for.
    pub request: KubectlRequest,
}

/// What `kubectl` is asked to do.
#[derive(Clone, Debug)]
pub enum KubectlRequest {
    /// Change existing objects.
    Objects(Vec<Selection>, ObjectChange),
    /// Apply, create or delete what manifests describe.
    Manifests(ManifestVerb, Vec<ManifestInput>),
    /// `create job NAME --from=cronjob/SOURCE`.
    JobFromCronJob {
        /// The name of the Job.
        name: String,
        /// The name of the CronJob.
        source: String,
    },
}

/// Objects of one kind.
#[derive(Clone, Debug)]
pub struct Selection {
    /// The kind in any spelling of `kubectl`.
    pub kind: String,
    /// The name; `None` for all that have the labels.
    pub name: Option<String>,
    /// The labels that they must have.
    pub labels: Vec<(String, String)>,
}

/// What is done with manifests.
#[derive(Clone, Debug, PartialEq)]
pub enum ManifestVerb {
    /// Create or update.
    Apply,
    /// Create; the objects must not exist.
    Create,
    /// Change the objects that they name.
    Change(ObjectChange),
}

/// Where manifests come from.
#[derive(Clone, Debug)]
pub enum ManifestInput {
    /// The script itself.
    Text(String),
    /// A file or folder.
    File(String),
    /// What Kustomize builds from a folder.
    Kustomization(String),
}

pub(super) fn translate(call: Call<'_>, later: &mut ShellState) -> Translation {
    let mut flags = Flags::parse(call.arguments, &SYNTAX);
    let (first, second) = (flags.word(0).to_owned(), flags.word(1).to_owned());
    let has_subcommand = matches!(first.as_str(), "set" | "rollout" | "auth" | "config");
    let verb = if has_subcommand { format!("{first} {second}") } else { first.clone() };
    let is_literal = call.arguments.iter().all(|word| word.is_literal);
    // What is set in another kubeconfig may or may not reach the later commands.
    let can_follow = is_literal
        && flags.last("kubeconfig").is_none()
        && call.state.kubeconfig == later.kubeconfig
        && !call.state.is_aim_lost
        && !call.state.has_hidden_variables;
    match verb.as_str() {
        "config use-context" | "config use" if can_follow => {
            (later.context, later.namespace) = (Some(flags.word(2).to_owned()), None);
        }
        "config set-context" if can_follow && sets_only_namespace(&flags) => {
            later.namespace = flags.last("namespace").map(str::to_owned);
        }
        "config use-context" | "config use" | "login" | "ctx" | "ns" => later.is_aim_lost = true,
        "project" => later.is_aim_lost |= !second.is_empty(),
        _ => later.is_aim_lost |= verb.starts_with("config set"),
    }
    if first == "kustomize" {
        let folder = call.state.path(if second.is_empty() { "." } else { &second });
        return Translation::reads(&verb, Some(ManifestInput::Kustomization(folder)));
    }
    let is_dry = flags.is_dry_run();
    if is_dry && first == "create" && flags.last("filename").is_none() {
        let namespace = flags.take("namespace").ok().flatten();
        let made = kubectl_create::generate(&mut flags, namespace.as_deref())
            .and_then(|object| flags.finish(&HARMLESS).map(|()| object));
        return Translation::reads(
            &verb,
            made.ok().map(|object| ManifestInput::Text(object.to_string())),
        );
    }
    if is_dry
        || ["help", "local", "list"].iter().any(|name| flags.last(name) == Some("true"))
        || READING.contains(&first.as_str())
        || READING_OF_OC.contains(&first.as_str())
        || matches!(
            verb.as_str(),
            "rollout status" | "rollout history" | "auth can-i" | "auth whoami"
        )
        || (first == "apply" && second == "view-last-applied")
    {
        return Translation::reads(&verb, None);
    }
    let is_confined = is_confined(&flags, usize::from(has_subcommand) + 1);
    let cluster = call.cluster(&flags, "context", is_confined);
    let is_redirected = ["server", "cluster", "raw"].iter().any(|name| flags.last(name).is_some());
    let destination = if is_redirected {
        Destination::Unknown(TargetKind::Objects)
    } else {
        Destination::Cluster(cluster.clone())
    };
    let request = parse_request(&verb, &mut flags, call).and_then(|request| {
        ["namespace", "context", "kubeconfig"]
            .iter()
            .try_for_each(|name| flags.take(name).map(drop))?;
        flags.finish(&HARMLESS).map(|()| request)
    });
    let change = request.map(|request| Change::Kubectl(Kubectl { cluster, request }));
    Translation { destination: Some(destination), ..Translation::writes(&verb, change, FORMS) }
}

/// Whether the flags are those of `config set-context --current --namespace NAME`.
fn sets_only_namespace(flags: &Flags) -> bool {
    ["current", "namespace"].iter().all(|name| flags.last(name).is_some())
        && flags.clone().finish(&["current", "namespace"]).is_ok()
}

/// Whether a command names only kinds that have a namespace. Manifests can name any.
fn is_confined(flags: &Flags, start: usize) -> bool {
    let rest = flags.positional.get(start..).unwrap_or_default();
    let kinds = rest
        .iter()
        .enumerate()
        .filter(|(at, word)| !word.contains('=') && (*at == 0 || word.contains('/')));
    let mut kinds = kinds
        .flat_map(|(_, word)| word.split('/').next().unwrap_or_default().split(','))
        .peekable();
    ["all-namespaces", "filename", "kustomize"].iter().all(|name| flags.last(name).is_none())
        && (matches!(flags.word(0), "exec" | "attach" | "run" | "expose")
            || (kinds.peek().is_some() && kinds.all(kind_names::is_known_namespaced)))
}

fn parse_request(verb: &str, flags: &mut Flags, call: Call<'_>) -> Result<KubectlRequest, String> {
    let inputs = manifest_inputs(flags, call)?;
    let mut words = flags.positional.get(verb.split(' ').count()..).unwrap_or_default().to_vec();
    let assigns = matches!(verb, "label" | "annotate" | "set image" | "set env");
    let assignments: Vec<String> = words
        .extract_if(.., |word| assigns && (word.contains('=') || word.ends_with('-')))
        .collect();
    let containers = |flags: &mut Flags| {
        flags.take("containers").map(|names| names.unwrap_or_else(|| "*".to_owned()))
    };
    let change = match verb {
        "apply" | "create" if !inputs.is_empty() && words.is_empty() => {
            flags.take_pairs(&["server-side", "force-conflicts"]);
            return Ok(KubectlRequest::Manifests(
                if verb == "apply" { ManifestVerb::Apply } else { ManifestVerb::Create },
                inputs,
            ));
        }
        "create" if inputs.is_empty() && flags.last("from").is_some() => {
            return parse_job_from(&words, &flags.require("from")?);
        }
        "create" if inputs.is_empty() => {
            let object = kubectl_create::generate(flags, None)?;
            return Ok(KubectlRequest::Manifests(
                ManifestVerb::Create,
                vec![ManifestInput::Text(object.to_string())],
            ));
        }
        "apply" => return Err("it needs -f or -k, and nothing else".to_owned()),
        "delete" => {
            let propagation = match flags.take("cascade")?.as_deref() {
                None | Some("background" | "true") => "Background",
                Some("foreground") => "Foreground",
                Some("orphan" | "false") => "Orphan",
                Some(_) => {
                    return Err("--cascade is none of background, foreground and orphan".to_owned());
                }
            };
            ObjectChange::Delete {
                propagation,
                may_be_missing: flags.take_switch("ignore-not-found")?,
            }
        }
        "patch" => parse_patch(flags)?,
        "scale" => {
            let replicas = flags.take_number("replicas")?.ok_or("--replicas is missing")?;
            ObjectChange::Scale { replicas, current: flags.take_number("current-replicas")? }
        }
        "label" | "annotate" => {
            let field = if verb == "label" { "labels" } else { "annotations" };
            ObjectChange::Metadata {
                field,
                entries: parse_entries(&assignments)?,
                overwrites: flags.take_switch("overwrite")?,
            }
        }
        "set image" => ObjectChange::Images(parse_entries(&assignments)?),
        "set env" => {
            let entries = parse_entries(&[flags.take_all("env"), assignments].concat())?;
            ObjectChange::Variables { containers: containers(flags)?, entries }
        }
        "set resources" => {
            let given = flags.take_pairs(&["limits", "requests"]).into_iter();
            let resources = given
                .map(|(name, text)| Ok((name, pairs(&text)?)))
                .collect::<Result<_, String>>()?;
            ObjectChange::Resources {
                containers: containers(flags)?,
                resources: Value::Object(resources),
            }
        }
        "set serviceaccount" | "set sa" => {
            ObjectChange::ServiceAccount(words.pop().ok_or("the account is missing")?)
        }
        "rollout restart" => ObjectChange::Restart,
        "rollout pause" => ObjectChange::Merge(json!({"spec": {"paused": true}})),
        "rollout resume" => ObjectChange::Merge(json!({"spec": {"paused": null}})),
        _ => return Err("this verb has no translation".to_owned()),
    };
    if !inputs.is_empty() && words.is_empty() {
        return Ok(KubectlRequest::Manifests(ManifestVerb::Change(change), inputs));
    }
    let selections = parse_selections(&words, verb == "rollout restart", flags)?;
    match inputs.is_empty() {
        true => Ok(KubectlRequest::Objects(selections, change)),
        false => Err("it names both files and objects".to_owned()),
    }
}

fn parse_job_from(words: &[String], from: &str) -> Result<KubectlRequest, String> {
    match (words, from.split_once('/')) {
        (
            [kind, name],
            Some(("cj" | "cronjob" | "cronjobs" | "cronjob.batch" | "cronjobs.batch", source)),
        ) if kind == "job" => {
            Ok(KubectlRequest::JobFromCronJob { name: name.clone(), source: source.to_owned() })
        }
        _ => Err("--from is translated only in `create job NAME --from=cronjob/NAME`".to_owned()),
    }
}

fn manifest_inputs(flags: &mut Flags, call: Call<'_>) -> Result<Vec<ManifestInput>, String> {
    let Call { mut input, state, .. } = call;
    let mut found = Vec::new();
    for file in flags.take_all("filename").iter().flat_map(|files| files.split(',')) {
        found.push(match file {
            "-" => input.take().ok_or("only running a shell would tell what its input is (for a here-document, write <<'EOF')")?,
            _ if file.contains("://") => return Err("manifests are not downloaded".to_owned()),
            _ => ManifestInput::File(state.path(file)),
        });
    }
    found.extend(
        flags.take("kustomize")?.map(|folder| ManifestInput::Kustomization(state.path(&folder))),
    );
    Ok(found)
}

fn parse_patch(flags: &mut Flags) -> Result<ObjectChange, String> {
    let documents = read::parse_strict(&flags.require("patch")?, &Limits::default()).into_result();
    let Some([document]) = documents.ok().and_then(|all| <[_; 1]>::try_from(all).ok()) else {
        return Err("its patch is neither JSON nor YAML".to_owned());
    };
    let copies = |steps: &[Value]| steps.iter().any(|step| step.get("from").is_some());
    match (flags.take("type")?.as_deref(), document.value) {
        (None | Some("strategic"), patch @ Value::Object(_)) => Ok(ObjectChange::Strategic(patch)),
        (Some("merge"), patch @ Value::Object(_)) => Ok(ObjectChange::Merge(patch)),
        // They could bring a hidden value into the plan's proposal.
        (Some("json"), Value::Array(steps)) if copies(&steps) => {
            Err("`copy` and `move` are not allowed; use `add`".to_owned())
        }
        (Some("json"), patch @ Value::Array(_)) => Ok(ObjectChange::Json(patch)),
        _ => Err("its patch does not fit its --type".to_owned()),
    }
}

/// `KEY=VALUE` sets, and `KEY-` removes.
fn parse_entries(words: &[String]) -> Result<Vec<(String, Option<String>)>, String> {
    let entry = |word: &String| match word
        .strip_suffix('-')
        .filter(|key| !key.is_empty() && !key.contains('='))
    {
        Some(key) => Ok((key.to_owned(), None)),
        None => pair(word).map(|(key, value)| (key, Some(value))),
    };
    if words.is_empty() {
        Err("it sets nothing".to_owned())
    } else {
        words.iter().map(entry).collect()
    }
}

/// `KIND NAME...`, `KIND/NAME...`, or `KIND` with `-l` or `--all`.
fn parse_selections(
    words: &[String],
    is_all: bool,
    flags: &mut Flags,
) -> Result<Vec<Selection>, String> {
    let named = |kind: &str, name: &str| Selection {
        kind: kind.to_owned(),
        name: Some(name.to_owned()),
        labels: Vec::new(),
    };
    match words {
        [] => Err("it names no object".to_owned()),
        [first, ..] if first.contains('/') => words
            .iter()
            .map(|word| {
                word.split_once('/')
                    .map(|(kind, name)| named(kind, name))
                    .ok_or_else(|| "it mixes KIND/NAME with other words".to_owned())
            })
            .collect(),
        [kinds] => {
            let labels = match (flags.take("selector")?, flags.take_switch("all")? || is_all) {
                (Some(selector), _) if !selector.contains(['!', '(']) => {
                    selector.replace("==", "=").split(',').map(pair).collect::<Result<_, _>>()?
                }
                (None, true) => Vec::new(),
                _ => {
                    return Err(
                        "it needs a name, --all, or a selector of the form KEY=VALUE".to_owned()
                    );
                }
            };
            Ok(kinds
                .split(',')
                .map(|kind| Selection { kind: kind.to_owned(), name: None, labels: labels.clone() })
                .collect())
        }
        [kinds, names @ ..] => Ok(kinds
            .split(',')
            .flat_map(|kind| names.iter().map(move |name| named(kind, name)))
            .collect()),
    }
}
