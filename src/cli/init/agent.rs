//! `countersign init --agent`: generates permissions that let an agent read and propose, but not
//! write.

use std::path::Path;

use serde_json::{Value, json};

use super::super::session::Session;
use crate::config::{CloudformationTarget, Config, KubernetesTarget, Target};
use crate::document::exit_code::Code;
use crate::document::ids::Label;
use crate::files::{self, Folder, Mode};
use crate::review;
use crate::workflow::WorkflowError;
use crate::workflow::plan_folder::file_error;

/// The output folder, relative to the project.
const FOLDER: &str = "agent";
/// Templates that allow planning on a cluster and restrict writes to dry runs. They use the
/// namespace `shop` and the user `planner`.
const ROLE: &str = include_str!("../../../fixtures/kubernetes/target-role.yaml");
const DRY_RUNS: &str = include_str!("../../../fixtures/kubernetes/dry-runs-only.yaml");

/// The permissions for one target.
struct PermissionsFile {
    /// Name of the file.
    file: String,
    text: String,
    /// The command that grants them.
    grant: String,
}

/// Writes permission files for cluster and stack targets. Does not connect or grant anything.
pub(super) fn write(
    user: &Label,
    path: &Path,
    session: &mut Session<'_, '_>,
) -> Result<Code, WorkflowError> {
    let root = files::open_folder(path).map_err(|error| file_error(&error))?;
    let text = root.read("countersign.toml", 1 << 20).map_err(|error| file_error(&error))?;
    let config = Config::parse(&String::from_utf8_lossy(&text))
        .map_err(|error| WorkflowError::from_error(Code::TrustInvalid, &error))?;
    let targets = config.environments.iter().flat_map(|(environment, one)| {
        one.targets.iter().map(move |(name, target)| (format!("{environment}-{name}"), target))
    });
    let rights: Vec<PermissionsFile> = targets
        .filter_map(|(name, target)| match target {
            // The permissions of a module depend on its providers.
            Target::Directory(_) | Target::Opentofu(_) => None,
            Target::Kubernetes(cluster) => Some(cluster_permissions(&name, cluster, user)),
            Target::Cloudformation(stacks) => Some(stack_permissions(&name, stacks, user)),
        })
        .collect();
    for one in &rights {
        create_file(&root, one)?;
    }
    if session.json() {
        let list = rights
            .iter()
            .map(|one| json!({"file": format!("{FOLDER}/{}", one.file), "grant": one.grant}));
        session.print_json(&json!({"user": user, "rights": list.collect::<Vec<_>>()}));
        return Ok(Code::Ok);
    }
    if rights.is_empty() {
        session.print("Every target is a folder of this project: an agent only needs access to its own clone.\n");
    } else {
        session.print(&format!(
            "Wrote permissions that let {user} read and propose, but change nothing:\n"
        ));
        for one in &rights {
            session.print(&format!("  {FOLDER}/{}\n", one.file));
        }
        session.print("Next: read them, and grant them as an administrator:\n");
        for one in &rights {
            session.print(&format!("  {}\n", one.grant));
        }
    }
    session.note(
        "Keep approval keys where the agent cannot read them: see Countersign's docs/agents.md.",
    );
    Ok(Code::Ok)
}

/// Creates the file. Never overwrites, because it may have been edited.
fn create_file(root: &Folder, rights: &PermissionsFile) -> Result<(), WorkflowError> {
    let folder = root.ensure_folder(FOLDER).map_err(|error| file_error(&error))?;
    let found = folder.read_if_exists(&rights.file, 1 << 20).map_err(|error| file_error(&error))?;
    match found {
        Some(found) if found == rights.text.as_bytes() => Ok(()),
        Some(_) => Err(WorkflowError::new(
            Code::Error,
            format!("{FOLDER}/{} already exists with different contents", rights.file),
        )
        .hint("remove it to have it written again")),
        None => folder
            .create(&rights.file, rights.text.as_bytes(), Mode::Open)
            .map_err(|error| file_error(&error)),
    }
}

fn cluster_permissions(name: &str, target: &KubernetesTarget, user: &Label) -> PermissionsFile {
    let mut documents = ROLE.split("---\n");
    let mut text = format!(
        "# Lets the user `{user}` plan changes of this target. Kubernetes requires the same right for a dry run as\n\
         # for the write; the admission policy at the end refuses every real write.\n",
    );
    let in_namespaces: Vec<&str> = documents.by_ref().take(2).collect();
    for namespace in &target.namespaces {
        for document in &in_namespaces {
            let document = without_comment(document);
            text.push_str(&document.replace("namespace: shop", &format!("namespace: {namespace}")));
            text.push_str("---\n");
        }
    }
    let names: Vec<&str> = target.namespaces.iter().map(Label::as_str).collect();
    let names = format!("[kube-system, {}]", names.join(", "));
    for document in documents {
        text.push_str(&document.replace("[kube-system, shop]", &names));
        text.push_str("---\n");
    }
    if target.cluster_scoped {
        text.push_str(
            "# Plans of this target may also change objects without a namespace. Add their kinds to the\n\
             # ClusterRole above, with the verbs get, list, create, patch and delete.\n",
        );
    }
    text.push_str(without_comment(DRY_RUNS));
    let text = text
        .replace("- apiGroup: rbac.authorization.k8s.io\n  kind: User\n  name: applier\n", "")
        .replace("name: planner\n", &format!("name: {user}\n"))
        .replace("\"planner\"", &format!("\"{user}\""))
        .replace("countersign-", &format!("countersign-{user}-"));
    let file = format!("{name}.yaml");
    let context = review::shell_quote(&target.context);
    let grant = format!("kubectl --context {context} apply -f {FOLDER}/{file}");
    PermissionsFile { file, text, grant }
}

/// Strips a manifest's leading comment, which describes its use as a fixture.
fn without_comment(text: &str) -> &str {
    text.find("apiVersion:").and_then(|start| text.get(start..)).unwrap_or(text)
}

fn stack_permissions(name: &str, target: &CloudformationTarget, user: &Label) -> PermissionsFile {
    let CloudformationTarget { account, region, bucket, role, .. } = target;
    let partition = partition(region);
    let stacks: Vec<String> = target
        .stacks
        .iter()
        .map(|stack| format!("arn:{partition}:cloudformation:{region}:{account}:stack/{stack}/*"))
        .collect();
    let allow = |actions: &[&str], resource: Value, condition: Value| json!({"Effect": "Allow", "Action": actions, "Resource": resource, "Condition": condition});
    let always = || json!({});
    let mut statements = vec![
        allow(
            &[
                "cloudformation:DescribeChangeSet",
                "cloudformation:DescribeStacks",
                "cloudformation:GetTemplate",
                "cloudformation:ListChangeSets",
                "cloudformation:ListStackResources",
            ],
            json!(stacks),
            always(),
        ),
        allow(&["cloudformation:ListImports"], json!("*"), always()),
        allow(
            &["cloudformation:CreateChangeSet", "cloudformation:DeleteChangeSet"],
            json!(stacks),
            json!({"StringLike": {"cloudformation:ChangeSetName": "countersign-*"}}),
        ),
    ];
    if let Some(bucket) = bucket {
        let objects = json!(format!("arn:{partition}:s3:::{bucket}/countersign/*"));
        statements.push(allow(&["s3:GetObjectVersion", "s3:PutObject"], objects, always()));
    }
    if let Some(role) = role {
        let service = json!({"iam:PassedToService": "cloudformation.amazonaws.com"});
        let condition = json!({"StringEquals": service});
        statements.push(allow(&["iam:PassRole"], json!(role), condition));
    }
    let policy = json!({"Version": "2012-10-17", "Statement": statements});
    let file = format!("{name}.json");
    let grant = format!(
        "aws iam put-user-policy --user-name {user} --policy-name countersign-{name} --policy-document file://{FOLDER}/{file}"
    );
    PermissionsFile { file, text: format!("{policy:#}\n"), grant }
}

/// The ARN partition of a region.
fn partition(region: &str) -> &'static str {
    match region {
        _ if region.starts_with("cn-") => "aws-cn",
        _ if region.starts_with("us-gov-") => "aws-us-gov",
        _ if region.starts_with("eusc-") => "aws-eusc",
        _ if region.starts_with("us-iso-") => "aws-iso",
        _ if region.starts_with("us-isob-") => "aws-iso-b",
        _ => "aws",
    }
}
