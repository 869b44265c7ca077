//! Matches paths against `.gitignore` patterns.
//!
//! This is our own code because the usual library brings a regular expression engine, which is far
//! larger than the whole verifier. A test compares the two.

use serde::{Deserialize, Serialize};
use thiserror::Error;

/// The most patterns that the braces of one pattern may stand for.
const MAX_ALTERNATIVES: usize = 1_000;
/// The longest pattern. Anybody can add standing terms, and their patterns are read before their
/// signatures.
const MAX_BYTES: usize = 1_000;
/// The most that a list of patterns may have once its braces are expanded.
const MAX_LIST_BYTES: usize = 256 << 10;

/// Patterns as in a `.gitignore`, with `{a,b}` for alternatives. They ignore the case of ASCII
/// letters, so that they mean the same on every file system.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(try_from = "Vec<String>", into = "Vec<String>")]
pub struct Patterns(Vec<Pattern>);

/// An invalid pattern.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
#[error("{pattern:?} is not a pattern as in a .gitignore: {fault}")]
pub struct PatternError {
    pattern: String,
    fault: Fault,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Error)]
enum Fault {
    #[error("it matches nothing")]
    Empty,
    #[error("it is relative to the directory of the target: `/a` is `a` in it")]
    Dots,
    #[error("it has a brace without its partner")]
    Braces,
    #[error("it has more than {MAX_ALTERNATIVES} alternatives")]
    TooManyAlternatives,
    #[error("it has more than {MAX_BYTES} bytes")]
    TooLong,
    #[error("with it, the list has more than {MAX_LIST_BYTES} bytes once its braces are expanded")]
    ListTooLong,
    #[error("it ends with a backslash")]
    Backslash,
    #[error("a range in it ends before it begins")]
    Range,
}

#[derive(Clone, Debug, PartialEq, Eq)]
struct Pattern {
    text: String,
    /// Whether it begins with `!`.
    is_exception: bool,
    /// Whether it ends with `/`.
    is_for_directories: bool,
    /// Each alternative has one step for each segment of a path.
    alternatives: Vec<Vec<Step<Name>>>,
}

/// A pattern for one segment of a path.
type Name = Vec<Step<ByteSet>>;

/// One step of a pattern over a sequence.
#[derive(Clone, Debug, PartialEq, Eq)]
enum Step<T> {
    /// `*` among bytes, and `**` among segments.
    AnyNumber,
    One(T),
}

/// A literal, `?` or `[...]`.
#[derive(Clone, Debug, PartialEq, Eq)]
struct ByteSet {
    is_negated: bool,
    ranges: Vec<(u8, u8)>,
}

impl Patterns {
    /// Whether there are no patterns.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Whether a path, or a directory above it, matches. The last matching pattern decides. As in
    /// Git, a `!` pattern makes no exception inside a directory that matches.
    pub fn matches(&self, path: &str, is_directory: bool) -> bool {
        let segments: Vec<&str> = path.split('/').collect();
        (1..=segments.len()).any(|count| {
            let (start, rest) = segments.split_at(count);
            let is_directory = is_directory || !rest.is_empty();
            let last = self.0.iter().rfind(|pattern| pattern.matches(start, is_directory));
            last.is_some_and(|pattern| !pattern.is_exception)
        })
    }
}

impl Pattern {
    /// `bytes_left` is what the list may still take.
    fn parse(text: &str, bytes_left: &mut usize) -> Result<Self, Fault> {
        if text.trim().is_empty() || text.starts_with('#') {
            return Err(Fault::Empty);
        }
        if text.len() > MAX_BYTES {
            return Err(Fault::TooLong);
        }
        if text.split('/').any(|segment| segment == "." || segment == "..") {
            return Err(Fault::Dots);
        }
        let line = if text.ends_with("\\ ") { text } else { text.trim_end() };
        let glob = line.strip_prefix('!').unwrap_or(line);
        let glob = glob.strip_suffix('/').unwrap_or(glob);
        // Without a slash, a pattern matches at any depth.
        let mut glob = match glob.strip_prefix('/') {
            Some(anchored) => anchored.to_owned(),
            None if glob.contains('/') => glob.to_owned(),
            None => format!("**/{glob}"),
        };
        // `a/**` is what is inside `a`, and not `a` itself.
        if glob.ends_with("/**") {
            glob.push_str("/*");
        }
        let mut alternatives = Vec::new();
        for alternative in expand_braces(glob)? {
            *bytes_left =
                bytes_left.checked_sub(alternative.len() + 1).ok_or(Fault::ListTooLong)?;
            alternatives.push(alternative.split('/').map(parse_segment).collect::<Result<_, _>>()?);
        }
        Ok(Self {
            text: text.to_owned(),
            is_exception: line.starts_with('!'),
            is_for_directories: line.ends_with('/'),
            alternatives,
        })
    }

    fn matches(&self, segments: &[&str], is_directory: bool) -> bool {
        (is_directory || !self.is_for_directories)
            && self.alternatives.iter().any(|steps| {
                matches_steps(steps, segments, |name, segment| {
                    matches_steps(name, segment.as_bytes(), ByteSet::contains)
                })
            })
    }
}

/// Whether the steps match all of the items. The time is at most the product of their lengths: after
/// a mismatch, only the latest [`Step::AnyNumber`] needs to take one more item.
fn matches_steps<T, I>(steps: &[Step<T>], items: &[I], fits: impl Fn(&T, &I) -> bool) -> bool {
    let mut rest = (steps, items);
    let mut retry = None;
    loop {
        rest = match rest {
            ([], []) => return true,
            ([Step::AnyNumber, steps @ ..], items) => *retry.insert((steps, items)),
            ([Step::One(step), steps @ ..], [item, items @ ..]) if fits(step, item) => {
                (steps, items)
            }
            _ => match retry {
                Some((steps, [_, items @ ..])) => *retry.insert((steps, items)),
                Some((_, [])) | None => return false,
            },
        };
    }
}

/// Turns `a.{b,c}` into `a.b` and `a.c`.
fn expand_braces(glob: String) -> Result<Vec<String>, Fault> {
    let mut waiting = vec![glob];
    let mut expanded = Vec::new();
    while let Some(glob) = waiting.pop() {
        let Some((open, close)) = find_innermost_braces(&glob)? else {
            expanded.push(glob);
            continue;
        };
        let part = |start: usize, end: usize| glob.get(start..end).unwrap_or_default();
        let mut choices: Vec<&str> = part(open + 1, close).split(',').collect();
        // As in the `ignore` crate, an empty choice counts only if there is no other.
        if choices.iter().any(|choice| !choice.is_empty()) {
            choices.retain(|choice| !choice.is_empty());
        }
        for choice in choices {
            waiting.push([part(0, open), choice, part(close + 1, glob.len())].concat());
        }
        if waiting.len() + expanded.len() > MAX_ALTERNATIVES {
            return Err(Fault::TooManyAlternatives);
        }
    }
    Ok(expanded)
}

fn find_innermost_braces(glob: &str) -> Result<Option<(usize, usize)>, Fault> {
    let mut open = None;
    let mut bytes = glob.bytes().enumerate();
    while let Some((position, byte)) = bytes.next() {
        match byte {
            b'\\' => _ = bytes.next(),
            b'{' => open = Some(position),
            b'}' => return Ok(Some((open.ok_or(Fault::Braces)?, position))),
            _ => {}
        }
    }
    if open.is_some() { Err(Fault::Braces) } else { Ok(None) }
}

fn parse_segment(segment: &str) -> Result<Step<Name>, Fault> {
    if segment == "**" {
        return Ok(Step::AnyNumber);
    }
    let mut name = Name::new();
    let mut rest = segment.as_bytes();
    loop {
        let (step, after) = match rest {
            [] => return Ok(Step::One(name)),
            [b'\\'] => return Err(Fault::Backslash),
            [b'*', after @ ..] => (Step::AnyNumber, after),
            [b'?', after @ ..] => (Step::One(ByteSet { is_negated: true, ranges: vec![] }), after),
            [b'[', after @ ..] => {
                // A bracket that is never closed stands for itself.
                let (set, after) = parse_class(after)?.unwrap_or((ByteSet::of(b'['), after));
                (Step::One(set), after)
            }
            [b'\\', byte, after @ ..] | [byte, after @ ..] => {
                (Step::One(ByteSet::of(*byte)), after)
            }
        };
        name.push(step);
        rest = after;
    }
}

/// Reads a class from behind its `[`, and returns it with what follows its `]`.
fn parse_class(text: &[u8]) -> Result<Option<(ByteSet, &[u8])>, Fault> {
    let negated = text.strip_prefix(b"!").or_else(|| text.strip_prefix(b"^"));
    let mut set = ByteSet { is_negated: negated.is_some(), ranges: Vec::new() };
    let mut rest = negated.unwrap_or(text);
    loop {
        let (range, after) = match rest {
            [] => return Ok(None),
            // As the first member, `]` stands for itself.
            [b']', after @ ..] if !set.ranges.is_empty() => return Ok(Some((set, after))),
            [low, b'-', high, after @ ..] if *high != b']' => ((*low, *high), after),
            [byte, after @ ..] => ((*byte, *byte), after),
        };
        if range.0 > range.1 {
            return Err(Fault::Range);
        }
        set.ranges.push(range);
        rest = after;
    }
}

impl ByteSet {
    fn of(byte: u8) -> Self {
        Self { is_negated: false, ranges: vec![(byte, byte)] }
    }

    fn contains(&self, byte: &u8) -> bool {
        let is_listed = [byte.to_ascii_lowercase(), byte.to_ascii_uppercase()]
            .iter()
            .any(|form| self.ranges.iter().any(|(low, high)| (low..=high).contains(&form)));
        is_listed != self.is_negated
    }
}

impl TryFrom<Vec<String>> for Patterns {
    type Error = PatternError;

    fn try_from(texts: Vec<String>) -> Result<Self, PatternError> {
        let mut patterns = Vec::new();
        let mut bytes_left = MAX_LIST_BYTES;
        for pattern in texts {
            let parsed = Pattern::parse(&pattern, &mut bytes_left);
            patterns.push(parsed.map_err(|fault| PatternError { pattern, fault })?);
        }
        Ok(Self(patterns))
    }
}

impl From<Patterns> for Vec<String> {
    fn from(patterns: Patterns) -> Self {
        patterns.0.into_iter().map(|pattern| pattern.text).collect()
    }
}
