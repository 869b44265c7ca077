//! The files of standing approvals on the trusted side. The gate verifies them.

use crate::attestations::Attestations;
use crate::files::Folder;
use crate::files::line_endings::crlf_to_lf;

pub use countersign_verify::records::{STANDING_APPROVALS as FOLDER, TERMS_FILE};

const MAX_TERMS_SIZE: u64 = 1 << 20;

/// The unverified files of a standing approval.
#[derive(Clone, Debug, Default)]
pub struct StandingFolder {
    /// The folder's name.
    pub name: String,
    /// The bytes of `standing.json`.
    pub terms: Vec<u8>,
    /// The signatures.
    pub attestations: Attestations,
}

impl StandingFolder {
    /// Reads a project's standing approvals. What cannot be read allows nothing, and is no error:
    /// anybody can merge such a file, which must not stop every later check.
    pub fn read_all(project: &Folder) -> Vec<Self> {
        let Ok(all) = project.folder(FOLDER) else { return Vec::new() };
        let read = |name: String| {
            let folder = all.folder(&name).ok()?;
            let terms = crlf_to_lf(folder.read(TERMS_FILE, MAX_TERMS_SIZE).unwrap_or_default());
            Some(Self {
                name,
                terms,
                attestations: Attestations::read(&folder).unwrap_or_default(),
            })
        };
        all.raw_entries().unwrap_or_default().into_iter().filter_map(|one| read(one.name)).collect()
    }
}
