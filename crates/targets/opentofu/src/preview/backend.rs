//! Locates the state. Local state stays in the original module folder, although the program runs
//! in a copy.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use countersign_core::collect::CollectMap as _;
use countersign_manifest::document::root_module::Backend;
use countersign_project::files;
use serde_json::{Map, Value};

/// Settings that appear in a plan. All others are omitted, because they may contain credentials.
pub(super) const PUBLIC_SETTINGS: [&str; 22] = [
    "address",
    "bucket",
    "container_name",
    "endpoint",
    "key",
    "lock_address",
    "name",
    "namespace",
    "path",
    "prefix",
    "region",
    "resource_group_name",
    "schema_name",
    "secret_suffix",
    "storage_account_name",
    "subscription_id",
    "tenant_id",
    "unlock_address",
    "workspace_dir",
    "workspace_key_prefix",
    "workspaces",
    "hostname",
];

/// The type and settings of a backend; `None` if the module has none.
pub(super) type BackendConfig = Option<(String, Map<String, Value>)>;

/// Backends that run operations remotely.
pub(super) const REMOTE: [&str; 2] = ["cloud", "remote"];

/// Reads the backend type and settings that `init` saved; `None` if the module has no backend.
pub(super) fn read_config(data: &Path) -> Option<(String, Map<String, Value>)> {
    let bytes = files::read_path(&data.join("terraform.tfstate"), 16 << 20).ok()?;
    let noted: Value = serde_json::from_slice(&bytes).ok()?;
    let backend = noted.get("backend")?;
    let kind = backend.get("type")?.as_str()?.to_owned();
    let settings = backend.get("config").and_then(Value::as_object).cloned();
    Some((kind, settings.unwrap_or_default()))
}

/// Returns the configured state file and workspace folder; `None` if the backend is not local.
pub(super) fn local_state_paths(
    noted: Option<&(String, Map<String, Value>)>,
) -> Option<[PathBuf; 2]> {
    let path = |name: &str, default: &str| {
        PathBuf::from(
            noted.and_then(|(_, settings)| settings.get(name)?.as_str()).unwrap_or(default),
        )
    };
    noted
        .is_none_or(|(kind, _)| kind == "local")
        .then(|| [path("path", "terraform.tfstate"), path("workspace_dir", "terraform.tfstate.d")])
}

/// Describes the backend for a plan. A local state's path is machine-specific, so it is omitted.
pub(super) fn describe(noted: Option<&(String, Map<String, Value>)>) -> Backend {
    let Some((kind, settings)) = noted.filter(|(kind, _)| kind != "local") else {
        return Backend { kind: "local".to_owned(), settings: BTreeMap::new() };
    };
    let plain = settings
        .iter()
        .filter(|(name, value)| PUBLIC_SETTINGS.contains(&name.as_str()) && !value.is_null());
    let without_login = |value: &Value| match value.as_str() {
        Some(text) => Value::from(strip_credentials(text)),
        None => value.clone(),
    };
    let settings = plain.map(|(name, value)| (name.clone(), without_login(value))).collect_map();
    Backend { kind: kind.clone(), settings }
}

/// Removes the user, password and query from a URL.
pub(super) fn strip_credentials(text: &str) -> String {
    let Some((scheme, rest)) = text.split_once("://") else { return text.to_owned() };
    let rest = rest.split(['?', '#']).next().unwrap_or_default();
    let (host, path) = rest.split_once('/').map_or((rest, None), |(host, path)| (host, Some(path)));
    let host = host.rsplit('@').next().unwrap_or_default();
    let path = path.map(|path| format!("/{path}")).unwrap_or_default();
    format!("{scheme}://{host}{path}")
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    #[test]
    fn no_credential_of_a_backend_is_shown() {
        let settings = json!({
            "address": "https://user:hunter2@state.example/shop?token=a", "password": "hunter2",
            "username": "user", "conn_str": "postgres://a:b@c/d", "lock_address": null,
        });
        let noted = ("http".to_owned(), settings.as_object().unwrap().clone());
        let shown = serde_json::to_value(super::describe(Some(&noted))).unwrap();
        assert_eq!(
            shown,
            json!({"kind": "http", "settings": {"address": "https://state.example/shop"}})
        );
    }
}
