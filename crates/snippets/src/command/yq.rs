//! Translates simple uses of `yq -i`: `PATH = VALUE`, `PATH += VALUE` and `del(PATH)`, joined by
//! `|`. A path can have `[]` and `select(PATH == VALUE)`. Source: the manual of mikefarah/yq 4.

use serde_json::{Value, json};

pub(super) const FORMS: &str = "of `yq -i`, `PATH = VALUE`, `PATH += VALUE` and `del(PATH)` with literal values are translated; for anything else, give a diff";

/// The parser recurses.
const MAX_PARENTHESES: usize = 16;
/// `yq` fills a list up to an index with nulls.
const MAX_INDEX: usize = 1000;

/// The statements of an expression, in order.
#[derive(Clone, Debug)]
pub struct YqExpression(Vec<(Vec<Segment>, Operation)>);

#[derive(Clone, Debug)]
enum Segment {
    Key(String),
    Index(usize),
    Each,
    /// The keys that lead to a value, and what it must be.
    Select(Vec<String>, Value),
}

#[derive(Clone, Debug)]
enum Operation {
    Set(Value),
    Add(Value),
    Delete,
}

impl YqExpression {
    /// `None` if the expression has anything else.
    pub(super) fn parse(text: &str) -> Option<Self> {
        if text.matches('(').count() > MAX_PARENTHESES {
            return None;
        }
        let mut parser = Parser { rest: text };
        let mut statements = vec![parser.statement()?];
        while parser.take("|") {
            statements.push(parser.statement()?);
        }
        parser.rest.trim().is_empty().then_some(Self(statements))
    }

    /// Changes one document. `yq` does the same to each of a file.
    ///
    /// # Errors
    /// A path or a value does not fit the document.
    pub fn apply(&self, document: &mut Value) -> Result<(), String> {
        for (path, operation) in &self.0 {
            if change(document, path, operation)? {
                return Err("deleting a whole document has no translation".to_owned());
            }
        }
        Ok(())
    }
}

/// Returns whether the value is to be deleted.
fn change(value: &mut Value, path: &[Segment], operation: &Operation) -> Result<bool, String> {
    let Some((segment, rest)) = path.split_first() else {
        match (operation, value) {
            (Operation::Delete, _) => return Ok(true),
            (Operation::Set(new), value) | (Operation::Add(new), value @ Value::Null) => {
                value.clone_from(new);
            }
            (Operation::Add(Value::Array(more)), Value::Array(items)) => items.extend(more.clone()),
            (Operation::Add(item), Value::Array(items)) => items.push(item.clone()),
            (Operation::Add(Value::Object(more)), Value::Object(own)) => own.extend(more.clone()),
            (Operation::Add(_), _) => {
                return Err("`+=` is translated for lists and maps".to_owned());
            }
        }
        return Ok(false);
    };
    let creates = !matches!(operation, Operation::Delete);
    if creates && value.is_null() {
        match segment {
            Segment::Key(_) => *value = json!({}),
            Segment::Index(_) | Segment::Each => *value = json!([]),
            Segment::Select(..) => {}
        }
    }
    match (segment, value) {
        (Segment::Select(keys, wanted), value) => {
            let found = keys.iter().try_fold(&*value, |inner, key| inner.get(key));
            // `yq` compares scalars by their text.
            let plain = |value: &Value| value.as_str().map_or(value.to_string(), str::to_owned);
            if found.is_some_and(|found| plain(found) == plain(wanted)) {
                return change(value, rest, operation);
            }
        }
        (Segment::Key(key), Value::Object(members)) => {
            if creates {
                members.entry(key).or_insert(Value::Null);
            }
            if let Some(member) = members.get_mut(key)
                && change(member, rest, operation)?
            {
                members.remove(key);
            }
        }
        (Segment::Index(index), Value::Array(items)) => {
            if creates && items.len() <= *index {
                items.resize(index + 1, Value::Null);
            }
            if let Some(item) = items.get_mut(*index)
                && change(item, rest, operation)?
            {
                items.remove(*index);
            }
        }
        (Segment::Each, Value::Array(items)) => {
            for mut item in std::mem::take(items) {
                if !change(&mut item, rest, operation)? {
                    items.push(item);
                }
            }
        }
        (_, Value::Null) => {}
        _ => return Err("its path does not fit the file".to_owned()),
    }
    Ok(false)
}

struct Parser<'t> {
    rest: &'t str,
}

impl<'t> Parser<'t> {
    /// Consumes a token if it comes next.
    fn take(&mut self, token: &str) -> bool {
        self.rest.trim_start().strip_prefix(token).inspect(|rest| self.rest = rest).is_some()
    }

    fn expect(&mut self, token: &str) -> Option<()> {
        self.take(token).then_some(())
    }

    fn take_while(&mut self, is_part: fn(char) -> bool) -> &'t str {
        let end = self.rest.find(|letter| !is_part(letter)).unwrap_or(self.rest.len());
        let taken;
        (taken, self.rest) = self.rest.split_at(end);
        taken
    }

    fn statement(&mut self) -> Option<(Vec<Segment>, Operation)> {
        if self.take("del(") {
            return Some((self.piped_path()?, Operation::Delete));
        }
        let path = self.path()?;
        if self.take("+=") {
            return Some((path, Operation::Add(self.value()?)));
        }
        (self.take("=") || self.take("|=")).then_some(())?;
        Some((path, Operation::Set(self.value()?)))
    }

    /// Paths that are joined by `|`, and the closing parenthesis.
    fn piped_path(&mut self) -> Option<Vec<Segment>> {
        let mut segments = self.path()?;
        while self.take("|") {
            segments.extend(self.path()?);
        }
        self.expect(")").map(|()| segments)
    }

    fn path(&mut self) -> Option<Vec<Segment>> {
        let (mut segments, start) = (Vec::new(), self.rest.len());
        if self.take("select(") {
            segments.push(self.condition()?);
        } else if self.take("(") {
            segments = self.piped_path()?;
        }
        loop {
            if self.take("[") {
                segments.push(self.subscript()?);
            } else if !self.take(".") {
                return (self.rest.len() < start).then_some(segments);
            } else if self.rest.starts_with('.') {
                // `..` descends into everything.
                return None;
            } else if self.rest.starts_with('"') {
                segments.push(Segment::Key(self.value()?.as_str()?.to_owned()));
            } else {
                let key = self.take_while(|c| c.is_alphanumeric() || "_-/".contains(c));
                segments.extend((!key.is_empty()).then(|| Segment::Key(key.to_owned())));
            }
        }
    }

    fn subscript(&mut self) -> Option<Segment> {
        if self.take("]") {
            return Some(Segment::Each);
        }
        let segment = match self.value()? {
            Value::String(key) => Segment::Key(key),
            Value::Number(index) => {
                Segment::Index(usize::try_from(index.as_u64()?).ok().filter(|at| *at < MAX_INDEX)?)
            }
            Value::Null | Value::Bool(_) | Value::Array(_) | Value::Object(_) => return None,
        };
        self.expect("]").map(|()| segment)
    }

    fn condition(&mut self) -> Option<Segment> {
        let key = |segment| if let Segment::Key(key) = segment { Some(key) } else { None };
        let keys = self.path()?.into_iter().map(key).collect::<Option<_>>()?;
        self.expect("==")?;
        // In a comparison, `*` is a wildcard.
        let wanted = self.value().filter(|value| !value.to_string().contains('*'))?;
        self.expect(")").map(|()| Segment::Select(keys, wanted))
    }

    /// A literal in JSON.
    fn value(&mut self) -> Option<Value> {
        self.rest = self.rest.trim_start();
        if !self.rest.starts_with(['"', '[', '{']) {
            let word = self.take_while(|c| c.is_alphanumeric() || "-.".contains(c));
            return serde_json::from_str(word).ok();
        }
        let mut values = serde_json::Deserializer::from_str(self.rest).into_iter::<Value>();
        let value = values.next()?.ok()?;
        self.rest = self.rest.get(values.byte_offset()..)?;
        Some(value)
    }
}
