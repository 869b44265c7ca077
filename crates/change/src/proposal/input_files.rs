//! Reads the inputs given on the command line, up to the size limit. Folders are read recursively,
//! in path order.

use std::fs::File;
use std::io::Read;
use std::path::{Path, PathBuf};

use countersign_manifest::object;
use countersign_project::config::Limits;
use countersign_project::files::{self, FileError, Folder};
use thiserror::Error;

use super::Source;

/// An argument of `-f`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Input {
    /// `-`.
    Stdin,
    /// A file, or a folder of manifests.
    Path(PathBuf),
}

impl From<&str> for Input {
    fn from(text: &str) -> Self {
        if text == "-" { Self::Stdin } else { Self::Path(text.into()) }
    }
}

/// Why the input cannot be read.
#[derive(Debug, Error)]
pub enum GatherError {
    /// A file or folder is missing, too large, or not a plain file or folder.
    #[error("the input cannot be read")]
    Files(#[from] FileError),
    /// Standard input failed.
    #[error("standard input cannot be read")]
    Stdin(#[source] std::io::Error),
    /// The combined input exceeds the size limit.
    #[error("the input is larger than {most} bytes, the most that is read (`max-bytes`)")]
    TooLarge {
        /// The limit, in bytes.
        most: usize,
    },
    /// A folder without a manifest.
    #[error("{path} holds no manifest (.yaml, .yml or .json)", path = .path.display())]
    Empty {
        /// The folder.
        path: PathBuf,
    },
    /// Folders are nested too deeply.
    #[error("{path} is nested too deeply", path = .path.display())]
    Depth {
        /// The folder.
        path: PathBuf,
    },
    /// `-` was given twice.
    #[error("standard input is named twice")]
    DuplicateStdin,
    /// Several inputs failed.
    #[error("{} inputs cannot be read", .0.len())]
    Several(Vec<GatherError>),
}

/// Reads all inputs in order.
///
/// # Errors
/// [`GatherError`].
pub fn gather(
    inputs: &[Input],
    standard: &mut dyn Read,
    limits: &Limits,
) -> Result<Vec<Source>, GatherError> {
    if inputs.iter().filter(|input| **input == Input::Stdin).count() > 1 {
        return Err(GatherError::DuplicateStdin);
    }
    let mut gathered = InputReader { sources: Vec::new(), remaining: limits.max_bytes, limits };
    let mut wrong = Vec::new();
    for input in inputs {
        let taken = match input {
            Input::Stdin => gathered.read_stream("-".to_owned(), standard),
            Input::Path(path) if is_descriptor(path) => gathered.read_descriptor(path),
            Input::Path(path) => gathered.read_path(path),
        };
        match taken {
            Ok(()) => {}
            Err(error @ GatherError::TooLarge { .. }) => return Err(error),
            Err(error) => wrong.push(error),
        }
    }
    if wrong.len() > 1 {
        return Err(GatherError::Several(wrong));
    }
    wrong.pop().map_or(Ok(gathered.sources), Err)
}

/// Whether the path names an open file of this process, as a shell writes it for `<(command)`.
/// Other pipes stay refused, because one in a repository could block forever.
fn is_descriptor(path: &Path) -> bool {
    let is_in = |folder: &str| path.parent() == Some(Path::new(folder));
    path == Path::new("/dev/stdin") || is_in("/dev/fd") || is_in("/proc/self/fd")
}

struct InputReader<'l> {
    sources: Vec<Source>,
    remaining: usize,
    limits: &'l Limits,
}

impl InputReader<'_> {
    fn remaining(&self) -> u64 {
        u64::try_from(self.remaining).unwrap_or(u64::MAX)
    }

    /// Reports a file that exceeds the remaining budget as exceeding the total limit.
    fn map_size_error(&self, read: Result<Vec<u8>, FileError>) -> Result<Vec<u8>, GatherError> {
        match read {
            Ok(bytes) => Ok(bytes),
            Err(FileError::TooLarge { .. }) => {
                Err(GatherError::TooLarge { most: self.limits.max_bytes })
            }
            Err(error) => Err(error.into()),
        }
    }

    fn push(&mut self, name: String, bytes: Vec<u8>) {
        self.remaining = self.remaining.saturating_sub(bytes.len());
        self.sources.push(Source { name, bytes });
    }

    fn read_path(&mut self, path: &Path) -> Result<(), GatherError> {
        match files::open_folder(path) {
            Ok(root) => self.read_folder(path, &root),
            // Not a folder: `read_path` reads it or reports what it is.
            Err(FileError::Unsupported { .. }) => {
                let bytes = self.map_size_error(files::read_path(path, self.remaining()))?;
                self.push(path.display().to_string(), bytes);
                Ok(())
            }
            Err(error) => Err(error.into()),
        }
    }

    fn read_descriptor(&mut self, path: &Path) -> Result<(), GatherError> {
        let failed = |source| FileError::System { path: path.to_owned(), verb: "opened", source };
        self.read_stream(path.display().to_string(), &mut File::open(path).map_err(failed)?)
    }

    fn read_stream(&mut self, name: String, stream: &mut dyn Read) -> Result<(), GatherError> {
        let mut bytes = Vec::new();
        let most = self.remaining().saturating_add(1);
        stream.take(most).read_to_end(&mut bytes).map_err(GatherError::Stdin)?;
        if bytes.len() > self.remaining {
            return Err(GatherError::TooLarge { most: self.limits.max_bytes });
        }
        self.push(name, bytes);
        Ok(())
    }

    fn read_folder(&mut self, path: &Path, root: &Folder) -> Result<(), GatherError> {
        let mut found = Vec::new();
        collect_manifest_paths(root, "", 0, self.limits.max_depth, &mut found)?;
        if found.is_empty() {
            return Err(GatherError::Empty { path: path.to_owned() });
        }
        // Sort full paths, so that the order does not depend on the traversal.
        found.sort();
        for name in found {
            let (inner, file) = name.rsplit_once('/').unwrap_or(("", &name));
            let bytes = self.map_size_error(root.folder(inner)?.read(file, self.remaining()))?;
            self.push(path.join(&name).display().to_string(), bytes);
        }
        Ok(())
    }
}

fn collect_manifest_paths(
    folder: &Folder,
    prefix: &str,
    depth: usize,
    limit: usize,
    found: &mut Vec<String>,
) -> Result<(), GatherError> {
    if depth > limit {
        return Err(GatherError::Depth { path: folder.path().to_owned() });
    }
    for entry in folder.entries()? {
        if entry.name.starts_with('.') {
            continue;
        }
        let name = format!("{prefix}{}", entry.name);
        if entry.folder {
            let inner = folder.folder(&entry.name)?;
            collect_manifest_paths(&inner, &format!("{name}/"), depth + 1, limit, found)?;
        } else if object::is_manifest_name(&entry.name)
            || object::is_kustomization_name(&entry.name)
        {
            found.push(name);
        }
    }
    Ok(())
}
