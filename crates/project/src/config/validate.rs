//! Semantic checks of countersign.toml: inconsistent settings, and targets inside reserved paths.

use countersign_core::document::canonical::MAX_DEPTH;
use countersign_core::document::ids::{Digest, Pointer};
use countersign_policy::input::PolicyInput;

use super::{
    Config, ConfigError, DeploymentMode, Limits, OnFailure, PolicyFolder, Secret, Target,
    TargetPath, model, render,
};

pub(super) fn check_settings(config: &Config) -> Result<(), ConfigError> {
    let wrong = |part: String, message: String| Err(ConfigError::Shape { part, message });
    for (name, secret) in &config.secrets {
        if let Err(message) = check_secret(config, secret) {
            return wrong(format!("secrets.{name}"), message);
        }
    }
    for (name, entry) in &config.models {
        if let Err(message) = model::validate_model(entry) {
            return wrong(format!("models.{name}"), message);
        }
    }
    if config.policy.folders().any(TargetPath::is_project) {
        let message = "the project root cannot be a policy directory".to_owned();
        return wrong("policy.bundles".to_owned(), message);
    }
    let whole =
        |bundle: &&PolicyFolder| bundle.input == PolicyInput::Plan && !bundle.namespaces.is_empty();
    if let Some(bundle) = config.policy.bundles.iter().find(whole) {
        let message = format!("{} has `namespaces` without `input = \"object\"`", bundle.path);
        return wrong("policy.bundles".to_owned(), message);
    }
    if let Err(message) = check_records(config) {
        return wrong("requests.records".to_owned(), message);
    }
    for (name, environment) in &config.environments {
        // Only there can a pull request without a plan be rejected.
        if environment.sign_from.is_some() && !config.keeps_records_in_refs() {
            let message = "it needs `records = \"ref\"` under `[requests]`, which `countersign ci setup` sets for a new pipeline";
            return wrong(format!("environments.{name}.sign-from"), message.to_owned());
        }
        if let Err(message) = super::order::validate_environment(config, name) {
            return wrong(format!("environments.{name}"), message);
        }
        if let Err(message) = environment.freezes.iter().try_for_each(super::Freeze::validate) {
            return wrong(format!("environments.{name}.freezes"), message);
        }
    }
    for (environment, name, target) in config.all_targets() {
        let part = format!("environments.{environment}.targets.{name}");
        let order = super::order::validate_target(config, environment, name);
        if let Err(message) = check_target(target).and(order) {
            return wrong(part, message);
        }
    }
    let ledgers = config.environments.iter().flat_map(|(name, environment)| {
        let own =
            environment.ledger.iter().map(move |l| (format!("environments.{name}.ledger"), l));
        own.chain(environment.targets.iter().filter_map(move |(target, entry)| {
            Some((format!("environments.{name}.targets.{target}.ledger"), entry.ledger()?))
        }))
    });
    for (part, ledger) in std::iter::once(("ledger".to_owned(), &config.ledger)).chain(ledgers) {
        if let Err(message) = super::ledger::validate_ledger(ledger) {
            return wrong(part, message);
        }
        if let Some(target) = super::ledger::find_covering_target(ledger, config) {
            let message = "its namespace is in the scope of target";
            return wrong(part, format!("{message} {target}, whose plans could change it"));
        }
    }
    super::pipeline::check(config)?;
    check_limits(&config.limits)
}

fn check_records(config: &Config) -> Result<(), String> {
    if config.keeps_records_in_refs() && !config.signs_changes() {
        return Err("`ref` needs `edition = 2`, without `sign-sources = false`".to_owned());
    }
    Ok(())
}

fn check_secret(config: &Config, secret: &Secret) -> Result<(), String> {
    let Secret { env, file, command, targets, pointers } = secret;
    let sources =
        usize::from(env.is_some()) + usize::from(file.is_some()) + usize::from(command.is_some());
    if sources != 1 {
        return Err("needs exactly one source; give `env`, `file` or `command`".to_owned());
    }
    if command.as_ref().is_some_and(Vec::is_empty) {
        return Err("its command is empty".to_owned());
    }
    for target in targets {
        let mut found =
            config.environments.values().filter_map(|e| e.targets.get(target)).peekable();
        if found.peek().is_none() {
            return Err(format!("names target {target}, which no environment has"));
        }
        if !found.any(Target::accepts_secrets) {
            return Err(format!(
                "names target {target}, a directory of manifests, which takes no secrets"
            ));
        }
    }
    let good = |place: &&String| {
        place.split_once('#').is_some_and(|(object, pointer)| {
            !object.is_empty() && pointer.len() > 1 && pointer.parse::<Pointer>().is_ok()
        })
    };
    match pointers.iter().find(|place| !good(place)) {
        Some(place) => Err(format!("{place:?} is not of the form `Secret/shop/db#/data/password`")),
        None => Ok(()),
    }
}

/// Fields that identify an object and cannot be ignored.
const IDENTITY_FIELDS: [&str; 4] =
    ["/apiVersion", "/kind", "/metadata/name", "/metadata/namespace"];

fn check_target(target: &Target) -> Result<(), String> {
    match target {
        Target::Directory(target) if target.helm.offline || target.helm.upgrade_crds => {
            Err("`helm.offline` and `helm.upgrade-crds` apply only to clusters".to_owned())
        }
        Target::Directory(target) => render::validate_options(target.render, &target.helm, true),
        Target::Kubernetes(target) => {
            render::validate_options(target.render, &target.helm, target.source.is_some())?;
            check_cluster_pin(&target.context, &target.cluster, &target.ca)?;
            if let Some(name) =
                target.namespace.as_ref().filter(|name| !target.namespaces.contains(name))
            {
                return Err(format!("`namespace` is {name}, which is not in `namespaces`"));
            }
            let mut all = target.ignore.values().flatten();
            let around = |pointer: &&Pointer| {
                let mut parts =
                    IDENTITY_FIELDS.iter().filter_map(|part| part.parse::<Pointer>().ok());
                parts.any(|part| part.is_within(pointer))
            };
            if let Some(pointer) = all.find(around) {
                return Err(format!("ignore names {pointer:?}, which identifies the object"));
            }
            match target.ignore.keys().find(|key| !is_kind(key)) {
                Some(key) => Err(format!(
                    "ignore names {key:?}, which is not a kind: write `ConfigMap` or `apps/Deployment`, without a version"
                )),
                None => Ok(()),
            }
        }
        Target::Opentofu(target) => super::opentofu::validate_target(target),
        Target::Cloudformation(target) => {
            if target.account.len() != 12 || !target.account.bytes().all(|c| c.is_ascii_digit()) {
                return Err(format!("account {:?} is not twelve digits", target.account));
            }
            if target.rollback.as_ref().is_some_and(|rollback| rollback.minutes > 180) {
                return Err("rollback watches for more than 180 minutes".to_owned());
            }
            if (target.deployment_mode, target.on_failure)
                == (DeploymentMode::Express, OnFailure::Delete)
            {
                return Err(
                    "deployment-mode \"express\" takes on-failure \"rollback\" or \"do-nothing\""
                        .to_owned(),
                );
            }
            if let Some(endpoint) = &target.endpoint {
                check_endpoint(endpoint)?;
            }
            target.validate_source()?;
            let inner = |stack: &&String| stack.strip_suffix('*').unwrap_or(stack).contains('*');
            match target.stacks.iter().find(inner) {
                Some(stack) => Err(format!("stack {stack:?} has `*` before its end")),
                None => Ok(()),
            }
        }
    }
}

/// Checks that a URL is safe to send secrets to: HTTPS, or HTTP to localhost.
pub(super) fn check_endpoint(endpoint: &str) -> Result<(), String> {
    let here = |rest: &str| {
        let host = rest.split(['/', '?', '#']).next().unwrap_or_default();
        // Only a port may follow: in `localhost:80@example.com` the host is example.com.
        let is_port =
            |rest: &str| rest.strip_prefix(':').is_some_and(|port| port.parse::<u16>().is_ok());
        ["127.0.0.1", "localhost", "[::1]"]
            .iter()
            .filter_map(|name| host.strip_prefix(name))
            .any(|rest| rest.is_empty() || is_port(rest))
    };
    match (endpoint.strip_prefix("https://"), endpoint.strip_prefix("http://")) {
        (Some(rest), _) if !rest.is_empty() => Ok(()),
        (_, Some(rest)) if here(rest) => Ok(()),
        _ => Err(format!("endpoint {endpoint:?} must use `https://` or point to localhost")),
    }
}

/// Whether this is `Kind` or `group/Kind`. A key with a version would never match.
fn is_kind(key: &str) -> bool {
    let (group, kind) = key.split_once('/').unwrap_or(("", key));
    let version =
        group.strip_prefix('v').is_some_and(|rest| rest.starts_with(|c: char| c.is_ascii_digit()));
    let good = kind.starts_with(|c: char| c.is_ascii_uppercase()) && !kind.contains('/');
    good && (!version || group.contains('.'))
}

/// Checks that the context, the cluster UID and the pin of the server are set. An empty value would pin
/// nothing.
pub(super) fn check_cluster_pin(context: &str, cluster: &str, ca: &str) -> Result<(), String> {
    let init = "`countersign init --context NAME` prints the lines of a cluster";
    if context.is_empty() {
        return Err("context is empty".to_owned());
    }
    if cluster.is_empty() || cluster.chars().any(|c| c.is_whitespace() || c.is_control()) {
        return Err(format!("cluster {cluster:?} is not the uid of a namespace; {init}"));
    }
    if let Some(address) = ca.strip_prefix(super::PUBLIC_PIN_PREFIX)
        && !address.is_empty()
        && address.bytes().all(|byte| byte.is_ascii_graphic())
    {
        return Ok(());
    }
    match ca.strip_prefix("sha256:").map(str::parse::<Digest>) {
        Some(Ok(_)) => Ok(()),
        Some(Err(_)) | None => Err(format!(
            "ca {ca:?} is not `sha256:` and 64 hexadecimal digits in lower case, nor `public:` and an address; {init}"
        )),
    }
}

fn check_limits(limits: &Limits) -> Result<(), ConfigError> {
    let Limits { max_bytes, max_depth, max_operations, max_tree_bytes, max_plan_bytes } = *limits;
    let none = [max_bytes, max_depth, max_operations, max_tree_bytes, max_plan_bytes].contains(&0);
    let message = if none {
        "a limit of 0 lets nothing through".to_owned()
    } else if max_depth > MAX_DEPTH {
        format!("max-depth is at most {MAX_DEPTH}, which a plan can hold")
    } else {
        return Ok(());
    };
    Err(ConfigError::Shape { part: "limits".to_owned(), message })
}

/// Checks that no target is inside a reserved path or a policy folder. A target may contain such
/// paths; they are then excluded from it.
pub(super) fn check_reserved_paths(config: &Config) -> Result<(), ConfigError> {
    for (environment, name, target) in config.all_targets() {
        let Some(path) = target.folder() else { continue };
        let bundle = config.policy.folders().find(|one| path.relative_to(one).is_some());
        let met = path.reserved().map(str::to_owned).or(bundle.map(ToString::to_string));
        if let Some(reserved) = met {
            let target = format!("{environment}/{name}");
            return Err(ConfigError::Reserved { target, path: path.clone(), reserved });
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn plain_http_is_accepted_only_for_loopback() {
        for url in
            ["http://localhost", "http://127.0.0.1:11434/v1", "http://[::1]/", "http://[::1]:80"]
        {
            assert_eq!(check_endpoint(url), Ok(()), "{url}");
        }
        for url in [
            "http://localhost:80@a.example/",
            "http://localhost@a.example",
            "http://127.0.0.1.a.example",
        ] {
            assert!(check_endpoint(url).is_err(), "{url}");
        }
    }
}
