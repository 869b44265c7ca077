//! Unpacks archives in memory.

use std::io::{self, Read};

use countersign_core::collect::CollectMap as _;
use countersign_manifest::kustomization::resolve;
use flate2::read::GzDecoder;

use crate::gitops::tree::{Blob, Files};

const GZIP_START: [u8; 2] = [0x1f, 0x8b];
const LFS_POINTER_START: &[u8] = b"version https://git-lfs.";

/// What an archive has, by path.
#[derive(Default)]
pub(super) struct Content {
    pub(super) files: Files,
    /// Where each symlink points to.
    pub(super) links: Files,
}

impl Content {
    /// The files as Helm reads them, to which a symlink is an empty file.
    pub(super) fn into_files(mut self) -> Files {
        self.files.extend(self.links.into_keys().map(|path| (path, Blob::new(""))));
        self.files
    }
}

/// The files of a packed chart that unpacks to at most `limit` bytes.
pub(in crate::gitops) fn unpack(bytes: &[u8], limit: u64) -> Result<Files, String> {
    read(bytes, limit).map(Content::into_files)
}

/// Reads a `.tar.gz` or a `.tar` of at most `limit` bytes.
pub(super) fn read(bytes: &[u8], limit: u64) -> Result<Content, String> {
    if bytes.starts_with(LFS_POINTER_START) {
        return Err("Git has only a pointer of Git LFS, whose files are not fetched".to_owned());
    }
    let tar: Box<dyn Read> = if bytes.starts_with(&GZIP_START) {
        Box::new(GzDecoder::new(bytes))
    } else {
        Box::new(bytes)
    };
    let mut archive = tar::Archive::new(tar.take(limit));
    let content = read_entries(&mut archive);
    if archive.into_inner().limit() == 0 {
        return Err(super::http::too_large(limit));
    }
    content.map_err(|error| format!("it is not a valid archive: {error}"))
}

fn read_entries(archive: &mut tar::Archive<impl Read>) -> io::Result<Content> {
    let mut content = Content::default();
    for entry in archive.entries()? {
        let mut entry = entry?;
        let kind = entry.header().entry_type();
        if kind.is_dir() || kind.is_pax_global_extensions() {
            continue;
        }
        let path = resolve("", &String::from_utf8_lossy(&entry.path_bytes()));
        let path = path.filter(|path| (kind.is_file() || kind.is_symlink()) && !path.is_empty());
        let path = path
            .ok_or_else(|| io::Error::other("it has a special file, or a path outside itself"))?;
        if content.files.contains_key(&path) || content.links.contains_key(&path) {
            return Err(io::Error::other("it has a file twice"));
        }
        if kind.is_symlink() {
            content.links.insert(path, Blob::new(entry.link_name_bytes().unwrap_or_default()));
        } else {
            let mut bytes = Vec::new();
            entry.read_to_end(&mut bytes)?;
            content.files.insert(path, Blob::new(bytes));
        }
    }
    Ok(content)
}

/// Removes the folder that a packed chart has around its files, and `.helmignore`, which has no
/// effect in an archive.
pub(in crate::gitops) fn chart_root(files: Files) -> Files {
    let inner = |(path, blob): (String, Blob)| Some((path.split_once('/')?.1.to_owned(), blob));
    files.into_iter().filter_map(inner).filter(|(path, _)| path != ".helmignore").collect_map()
}
