//! Describes `kube` errors without anything that may be a credential: kubeconfig contents, URLs
//! with a password, or the output of a credential plugin.

use kube::Error as KubeError;
use kube::client::AuthError;
use kube::config::KubeconfigError;

/// Describes a kubeconfig error without quoting the file, which may contain credentials.
pub(super) fn describe_kubeconfig_error(error: &KubeconfigError) -> String {
    match error {
        KubeconfigError::Parse(error) => match error.location() {
            Some(at) => format!("it is not the YAML of one, line {}", at.line()),
            None => "it is not the YAML of one".to_owned(),
        },
        KubeconfigError::ReadConfig(error, _) => error.to_string(),
        KubeconfigError::KindMismatch | KubeconfigError::ApiVersionMismatch => {
            "it is of another kind or version than the files before it".to_owned()
        }
        KubeconfigError::ParseClusterUrl(_) => "the server's address is none".to_owned(),
        KubeconfigError::ParseProxyUrl(_) => "the proxy's address is none".to_owned(),
        KubeconfigError::ParseNoProxy(_) => "the variable NO_PROXY cannot be read".to_owned(),
        KubeconfigError::LoadCertificateAuthority(_) => {
            "its certificate authority cannot be read: a file of PEM, or that in base64".to_owned()
        }
        KubeconfigError::LoadClientCertificate(_) => {
            "the user's certificate cannot be read: a file of PEM, or that in base64".to_owned()
        }
        KubeconfigError::LoadClientKey(_) => {
            "the user's key cannot be read: a file of PEM, or that in base64".to_owned()
        }
        KubeconfigError::ParseCertificates(_) => {
            "its certificate authority is no PEM certificate".to_owned()
        }
        KubeconfigError::CurrentContextNotSet
        | KubeconfigError::LoadContext(_)
        | KubeconfigError::LoadClusterOfContext(_)
        | KubeconfigError::FindPath
        | KubeconfigError::MissingClusterUrl => "it is not complete".to_owned(),
    }
}

/// Describes a failure to build or authenticate a client, without any plugin output.
pub(super) fn describe_client_error(error: &KubeError, plugin: Option<&str>) -> String {
    if let KubeError::Auth(error) = error {
        return describe_auth_error(error, plugin);
    }
    if let KubeError::InferKubeconfig(error) = error {
        return describe_kubeconfig_error(error);
    }
    if let KubeError::RustlsTls(_) = error {
        return "the user's certificate and key cannot be used for TLS".to_owned();
    }
    "no client can be made of it".to_owned()
}

/// Describes a failure to get credentials. Plugin output may contain them and is never shown.
pub(super) fn describe_auth_error(error: &AuthError, plugin: Option<&str>) -> String {
    let plugin = match plugin {
        Some(plugin) => format!("credential plugin {plugin:?}"),
        None => "the credentials".to_owned(),
    };
    match error {
        AuthError::AuthExecStart(error) => format!("{plugin} cannot be started: {error}"),
        AuthError::AuthExecRun { out, .. } => {
            format!("{plugin} failed with {}; run it by hand to see why", out.status)
        }
        AuthError::AuthExecParse(_)
        | AuthError::ExecPluginFailed
        | AuthError::MalformedTokenExpirationDate(_)
        | AuthError::UnrefreshableTokenResponse => {
            format!("{plugin} printed no ExecCredential that can be used")
        }
        AuthError::ReadTokenFile(error, path) => {
            format!("the token file {} cannot be read: {error}", path.display())
        }
        AuthError::InvalidBearerToken(_) | AuthError::InvalidBasicAuth(_) => {
            "the token holds characters that no header can have".to_owned()
        }
        AuthError::MissingCommand => "its credential plugin names no command".to_owned(),
        AuthError::ExecMissingClusterInfo
        | AuthError::AuthExecSerialize(_)
        | AuthError::AuthExec(_)
        | AuthError::ParseTokenKey(_)
        | AuthError::NoValidNativeRootCA(_) => format!("{plugin} could not be had"),
    }
}
