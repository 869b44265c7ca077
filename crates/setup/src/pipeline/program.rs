//! Where jobs get Countersign, as the install script records it.

use super::files::script_variable;
use super::template::Values;

/// Followed by its SHA-256, the ref of a program that is stored in the repository.
pub(crate) const PROGRAM_REFS: &str = "refs/countersign-program/";

/// Where jobs get Countersign.
pub(crate) enum Program {
    /// From the repository, by its SHA-256.
    Stored(String),
    /// From the releases at an address, optionally with the SHA-256 of the archive.
    Release(String, Option<String>),
    /// They build a commit of the Git repository at a URL, until people pin the SHA-256 of the `build`
    /// that the job `program` has stored.
    Source { url: String, commit: String, build: Option<String> },
}

impl Program {
    /// The program of an earlier install script, if that is for this version.
    pub(crate) fn of_script(script: &str) -> Option<Self> {
        let variable = |name: &str| script_variable(script, name).map(str::to_owned);
        if variable("countersign_version")? != env!("CARGO_PKG_VERSION") {
            return None;
        }
        if let Some(address) = variable("releases") {
            return Some(Self::Release(address, variable("archive_sha256")));
        }
        if let Some(url) = variable("source") {
            return Some(Self::Source {
                url,
                commit: variable("commit")?,
                build: variable("sha256"),
            });
        }
        variable("sha256").map(Self::Stored)
    }

    /// Whether each job without a cache has to build it.
    pub(crate) fn is_built_by_jobs(&self) -> bool {
        matches!(self, Self::Source { build: None, .. })
    }

    pub(super) fn set_values(&self, values: &mut Values) {
        values.set("PROGRAM_REFS", PROGRAM_REFS);
        match self {
            Self::Stored(digest) => {
                values.flags.insert("stored");
                values.set("SHA256", digest);
            }
            Self::Release(address, digest) => {
                values.flags.extend(["releases", "downloads"]);
                values.set("RELEASES", address);
                if let Some(digest) = digest {
                    values.flags.insert("pinned");
                    values.set("SHA256", digest);
                }
            }
            Self::Source { url, commit, build } => {
                values.flags.insert("compiler");
                if let Some(digest) = build {
                    values.flags.insert("stored");
                    values.set("SHA256", digest);
                } else {
                    values.flags.insert("source");
                }
                values.set("SOURCE", url);
                values.set("COMMIT", commit);
                values.set("RUST_VERSION", env!("CARGO_PKG_RUST_VERSION"));
            }
        }
    }

    /// The image of GitLab's jobs, unless the project names one. That of Rust is built on the other.
    pub(super) fn default_image(&self) -> String {
        match self {
            Self::Source { .. } => format!("rust:{}-trixie", env!("CARGO_PKG_RUST_VERSION")),
            Self::Stored(_) | Self::Release(..) => "buildpack-deps:trixie".to_owned(),
        }
    }
}
