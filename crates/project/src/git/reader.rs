//! Reads objects through one `git cat-file`, which runs as long as its repository is open. A command
//! reads many small files, and starting a process takes much longer than reading one.

use std::sync::PoisonError;

use super::run::GitCommand;
use super::{GitError, ObjectId, Repository};

/// What Git adds to an object: a line with its id, type and size, and a last newline.
const FRAME_BYTES: u64 = 128;
const MAX_COMMIT_BYTES: u64 = 64 << 20;

/// An object in Git's answer.
struct Object<'a> {
    id: &'a str,
    kind: &'a str,
    content: &'a [u8],
}

impl Repository {
    /// Reads blobs in the given order, up to `limit` bytes in total. An entry is `None` if the
    /// object is missing or is not a blob.
    ///
    /// # Errors
    /// [`GitError`]; [`GitError::TooLarge`] if the limit is exceeded.
    pub fn blobs(&self, ids: &[ObjectId], limit: u64) -> Result<Vec<Option<Vec<u8>>>, GitError> {
        let names = Vec::from_iter(ids.iter().map(ObjectId::as_str));
        self.read_objects(&names, limit, |name, object| {
            (object.id == name && object.kind == "blob").then(|| object.content.to_vec())
        })
    }

    /// The commit that `HEAD` or the full id of a commit or tag stands for.
    pub(super) fn read_commit_id(&self, name: &str) -> Result<Option<ObjectId>, GitError> {
        let name = format!("{name}^{{commit}}");
        let ids =
            self.read_objects(&[&name], MAX_COMMIT_BYTES, |_, object| Some(object.id.parse()));
        ids?.pop().flatten().transpose()
    }

    /// Calls `take` for each of the named objects that exists.
    fn read_objects<T>(
        &self,
        names: &[&str],
        limit: u64,
        take: impl Fn(&str, Object<'_>) -> Option<T>,
    ) -> Result<Vec<Option<T>>, GitError> {
        if names.is_empty() {
            return Ok(Vec::new());
        }
        let lines: String = names.iter().flat_map(|name| [name, "\n"]).collect();
        let frames = (names.len() as u64).saturating_mul(FRAME_BYTES);
        let call = GitCommand::new("git cat-file", &["cat-file", "--batch"]);
        let call = call.stdin(lines.into()).max_output(limit.saturating_add(frames));

        let (mut found, mut position) = (Vec::new(), 0);
        let mut has_all = |output: &[u8]| {
            while let Some(name) = names.get(found.len())
                && let Some((object, length)) = output.get(position..).and_then(parse_entry)
            {
                found.push(object.and_then(|object| take(name, object)));
                position += length;
            }
            found.len() == names.len()
        };
        let mut reader = self.reader.lock().unwrap_or_else(PoisonError::into_inner);
        let call = self.with_own_objects(call);
        let answer = call.ask(&mut reader, &self.folder, &self.environment, &mut has_all)?;
        let is_whole = found.len() == names.len() && position == answer.stdout.len();
        if !is_whole {
            // The rest of this answer would pass for the next one.
            *reader = None;
        }
        answer.parse(|_| is_whole.then_some(found))
    }
}

/// Parses `<id> <type> <size>\n<content>\n`, or a line such as `<name> missing`, and returns its length.
/// `None` if it is not complete yet.
fn parse_entry(output: &[u8]) -> Option<(Option<Object<'_>>, usize)> {
    let start = output.iter().position(|byte| *byte == b'\n')? + 1;
    let head = str::from_utf8(output.get(..start)?).ok()?;
    let [id, kind, size] = *Vec::from_iter(head.split_whitespace()) else {
        return Some((None, start));
    };
    let end = start.checked_add(size.parse().ok()?)?;
    let content = output.get(start..end)?;
    (output.get(end) == Some(&b'\n')).then_some((Some(Object { id, kind, content }), end + 1))
}
