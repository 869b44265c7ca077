//! Finds the files that git-crypt has encrypted. A controller may have the key, so such a file is a
//! gap and no mistake, and the files beside it are built.

use countersign_manifest::text::GIT_CRYPT_HEADER;

use super::engine::Engine;
use super::failure::{Built, Failure};
use super::inputs::Inputs;
use super::tree::{Blob, Files, Tree, join};
use crate::discovery::repository::ancestors_and_root;

/// Ends the reason of the gap for such a file.
const IS_ENCRYPTED: &str = " is encrypted by git-crypt";

pub(super) fn is_cause_of(gap: &Failure) -> bool {
    gap.reason.ends_with(IS_ENCRYPTED)
}

impl Engine {
    /// Finds and records a file that a renderer can read.
    pub(super) fn plain_file(&self, tree: &Tree, path: &str, inputs: &mut Inputs) -> Built<Blob> {
        let blob = inputs.file(tree, path)?;
        self.refuse_ciphertext(tree, path, &blob)?;
        Ok(blob)
    }

    /// Takes the encrypted templates out of the chart in `folder`. Without its values, a chart would
    /// render other objects than the cluster has, so those stay and fail.
    pub(super) fn drop_encrypted_templates(
        &self,
        tree: &Tree,
        folder: &str,
        files: &mut Files,
        inputs: &mut Inputs,
    ) {
        files.retain(|path, blob| {
            !path.starts_with("templates/")
                || inputs
                    .tolerate(self.refuse_ciphertext(tree, &join(folder, path), blob))
                    .is_some()
        });
    }

    fn refuse_ciphertext(&self, tree: &Tree, path: &str, blob: &Blob) -> Built<()> {
        // The attributes come first, because most files need not be read from Git at all.
        let is_encrypted = self.setup.reads_more
            && self.may_be_encrypted(tree, path)
            && self.bytes(blob)?.starts_with(GIT_CRYPT_HEADER);
        if is_encrypted {
            return Err(Failure::external(format!("{path}{IS_ENCRYPTED}")));
        }
        Ok(())
    }

    fn may_be_encrypted(&self, tree: &Tree, path: &str) -> bool {
        let attributes = ancestors_and_root(path)
            .filter_map(|folder| tree.files.get(&join(folder, ".gitattributes")));
        let mut texts = attributes.filter_map(|blob| self.bytes(blob).ok());
        texts.any(|text| String::from_utf8_lossy(text).contains("filter=git-crypt"))
    }
}
