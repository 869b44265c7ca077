//! Knows the commands of `flux` and `argocd` that change a cluster past Git. Syncing what is merged is
//! none of them. Sources: the command references of Flux and Argo CD.

use super::flags::{Flags, Syntax};
use super::{Call, Destination, TargetKind, Translation};

const FORMS: &str = "edit the object in Git instead, such as `spec.suspend` or the values of an Application, and give that diff";

/// The switches that may come before a verb.
const SYNTAX: Syntax = Syntax {
    switches: &[
        "core",
        "disable-compression",
        "grpc-web",
        "insecure",
        "insecure-skip-tls-verify",
        "plaintext",
        "port-forward",
        "prompts-enabled",
        "verbose",
    ],
    short: &[('n', "namespace")],
    lists: &[],
    has_single_dash: false,
};

const FLUX_WRITERS: [&str; 8] =
    ["bootstrap", "create", "delete", "install", "migrate", "resume", "suspend", "uninstall"];

/// What Argo CD's commands manage, other than logins and settings of this machine.
const ARGO_SUBJECTS: [&str; 9] =
    ["admin", "app", "appset", "cert", "cluster", "gpg", "proj", "repo", "repocreds"];
/// How the verbs begin that change one of those.
const ARGO_WRITERS: [&str; 20] = [
    "add",
    "allow-",
    "confirm-deletion",
    "create",
    "delete",
    "deny-",
    "disable-",
    "edit",
    "enable-",
    "import",
    "patch",
    "remove",
    "rename",
    "rm",
    "rollback",
    "rotate-auth",
    "run",
    "set",
    "unset",
    "update",
];
/// Argo CD's commands that have verbs of their own: `argocd app actions run`.
const ARGO_GROUPS: [&str; 3] = ["actions", "role", "windows"];
/// With these, a sync deploys something else than what is merged, or deletes objects to do so.
const ARGO_SYNC_OVERRIDES: [&str; 5] =
    ["--force", "--local", "--replace", "--revision", "--revisions"];

/// `None` unless this is such a command.
pub(super) fn translate_write(program: &str, call: &Call<'_>) -> Option<Translation> {
    if !matches!(program, "argocd" | "flux") {
        return None;
    }
    let flags = Flags::parse(call.arguments, &SYNTAX);
    // Any word could be a flag, because it is not known of each whether it takes a value.
    let has = |options: &[&str]| {
        let names = call.arguments.iter().filter(|word| !word.text.ends_with("=false"));
        names.filter_map(|word| word.text.split('=').next()).any(|name| options.contains(&name))
    };
    if has(&["-h", "--help", "--dry-run", "--export"]) {
        return None;
    }
    let (verb, destination) = if program == "flux" {
        // With a path, `migrate` rewrites files.
        let writes = FLUX_WRITERS.contains(&flags.word(0))
            && !(flags.word(0) == "migrate" && has(&["-f", "--path"]));
        // An object of Flux deploys to any namespace.
        let cluster = writes.then(|| call.cluster(&flags, "context", false))?;
        (flags.word(0).to_owned(), Destination::Cluster(cluster))
    } else {
        let verb = flags.word(if ARGO_GROUPS.contains(&flags.word(1)) { 2 } else { 1 });
        let writes = (ARGO_WRITERS.iter().any(|start| verb.starts_with(start))
            && verb != "settings")
            || (verb == "sync" && has(&ARGO_SYNC_OVERRIDES));
        if !writes || !ARGO_SUBJECTS.contains(&flags.word(0)) {
            return None;
        }
        (format!("{} {verb}", flags.word(0)), Destination::Unknown(TargetKind::Objects))
    };
    let refusal = Err("it changes the cluster without a change in Git".to_owned());
    Some(Translation {
        destination: Some(destination),
        ..Translation::writes(&verb, refusal, FORMS)
    })
}
