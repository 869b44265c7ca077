//! Unpacks archives in memory.

use std::io::{self, Read};

use countersign_plan::manifest::kustomization::resolve;
use flate2::read::GzDecoder;

use crate::gitops::tree::{Blob, Files};

/// The regular files of a `.tar.gz` that unpacks to at most `limit` bytes.
pub(in crate::gitops) fn unpack(bytes: &[u8], limit: u64) -> Result<Files, String> {
    let mut archive = tar::Archive::new(GzDecoder::new(bytes).take(limit));
    let files = read_files(&mut archive);
    if archive.into_inner().limit() == 0 {
        return Err(super::http::too_large(limit));
    }
    files.map_err(|error| format!("it is not a valid archive: {error}"))
}

fn read_files(archive: &mut tar::Archive<impl Read>) -> io::Result<Files> {
    let mut files = Files::new();
    for entry in archive.entries()? {
        let mut entry = entry?;
        let kind = entry.header().entry_type();
        if kind.is_dir() || kind.is_pax_global_extensions() {
            continue;
        }
        let path = resolve("", &String::from_utf8_lossy(&entry.path_bytes()));
        let path = path.filter(|path| kind.is_file() && !path.is_empty());
        let path =
            path.ok_or_else(|| io::Error::other("it has a link, or a path outside itself"))?;
        let mut bytes = Vec::new();
        entry.read_to_end(&mut bytes)?;
        if files.insert(path, Blob::new(bytes)).is_some() {
            return Err(io::Error::other("it has a file twice"));
        }
    }
    Ok(files)
}

/// Removes the folder that a packed chart has around its files, and `.helmignore`, which has no
/// effect in an archive.
pub(in crate::gitops) fn chart_root(files: Files) -> Files {
    let inner = |(path, blob): (String, Blob)| Some((path.split_once('/')?.1.to_owned(), blob));
    files.into_iter().filter_map(inner).filter(|(path, _)| path != ".helmignore").collect()
}
