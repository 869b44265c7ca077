//! The reader and the editor of YAML.

use countersign_manifest::cloudformation_tags::Dialect;
use countersign_manifest::{Limits, emit, read};
use countersign_target::editor::{self, EditError};
use serde_json::{Map, Value, json};

use super::{Random, Target, fuzz};

const YAML: &[&str] = &[
    "\n",
    "\n  ",
    "\n    ",
    "\r\n",
    " ",
    "\t",
    "- ",
    "-",
    "? ",
    ": ",
    ":",
    ", ",
    "[",
    "]",
    "{",
    "}",
    "#",
    " # note",
    "&a ",
    "*a",
    "<<: *a",
    "!!str ",
    "!!int ",
    "!x ",
    "|",
    "|-\n",
    "|+2\n",
    ">",
    ">-\n",
    "'",
    "''",
    "\"",
    "\\",
    "\\n",
    "\\x41",
    "\\u00e9",
    "---\n",
    "--- ",
    "...\n",
    "%YAML 1.1\n",
    "@",
    "`",
    "~",
    "0644",
    "1_0",
    "yes",
    "n",
    "1.0",
    ".inf",
    "null",
    "\u{feff}",
    "\u{85}",
    "\u{2028}",
    "\u{e9}",
    "\u{1f602}",
    "a: b\n",
    "a",
    "b: ",
];

const SEEDS: [&str; 6] = [
    "apiVersion: v1\nkind: ConfigMap\nmetadata:\n  name: a   # why\n  labels: {x: y, \"z\": 'w'}\ndata:\n  text: |\n    one\n\n      two\n  folded: >-\n    three\n    four\n",
    "# head\na: 1\nb:\n- c\n- d: e\n  f: [1, 2,\n    3]\n---\n# second\n\"g\": {h: null, i: true}\n",
    "base: &base\n  a: 1\n  b: [x]\nuse:\n  <<: *base\n  c: *base\n",
    "a:\n  - b\n  -   c: 1\n      d: 'it''s'\n  - - e\n    - f\n",
    "{\"a\": [1, {\"b\": \"c\\n\"}], \"d\": -0.5}\n",
    "a: plain text\n  that goes on\nb: \"double\n  quoted\"\r\nc: x\r\n",
];

fn seeds() -> Vec<Vec<u8>> {
    SEEDS.map(|seed| seed.as_bytes().to_vec()).to_vec()
}

#[test]
fn what_is_read_is_written_so_that_it_reads_the_same() {
    fuzz(&yaml_reader());
}

pub(crate) fn yaml_reader() -> Target {
    Target::new(seeds(), YAML, 500, |input, _| {
        let Ok(text) = std::str::from_utf8(input) else { return false };
        for dialect in [Dialect::Strict, Dialect::Proposal, Dialect::Template, Dialect::Deployed] {
            read::parse_as(text, &Limits::default(), dialect);
        }
        let Ok(documents) = read::documents(text, &Limits::default()) else { return false };
        for document in &documents {
            assert!(text.get(document.span.clone()).is_some());
            let written = emit::document(&document.value);
            let again = read::documents(&written, &Limits::default());
            let again = again.unwrap_or_else(|problems| panic!("{problems:?} in {written:?}"));
            let again: Vec<&Value> = again.iter().map(|document| &document.value).collect();
            assert_eq!(again, [&document.value], "{written:?}");
        }
        true
    })
}

#[test]
fn an_edited_text_means_what_was_wanted_and_keeps_what_was_not_edited() {
    fuzz(&yaml_editor());
}

pub(crate) fn yaml_editor() -> Target {
    Target::new(seeds(), YAML, 500, |input, random| {
        let Ok(text) = std::str::from_utf8(input) else { return false };
        let Ok(documents) = read::documents(text, &Limits::default()) else { return false };
        // Manifests are objects.
        if documents.is_empty() || !documents.iter().all(|document| document.value.is_object()) {
            return false;
        }
        let mut values: Vec<Value> =
            documents.iter().map(|document| document.value.clone()).collect();
        let same = editor::edit_values(text, &values, false).unwrap();
        assert_eq!(same.as_deref(), Some(text), "nothing was edited");
        let at = random.below(values.len());
        change(&mut values[at], random);
        let edited = editor::edit_values(text, &values, false);
        let edited = match edited {
            // It is refused, and said why.
            Err(EditError::CarriageReturn { .. }) => return false,
            edited => edited.unwrap_or_else(|error| panic!("{error} for {values:?}")),
        };
        let edited = edited.unwrap();
        let again = read::documents(&edited, &Limits::default()).unwrap();
        let again: Vec<&Value> = again.iter().map(|document| &document.value).collect();
        assert_eq!(again, values.iter().collect::<Vec<_>>(), "{edited:?}");
        true
    })
}

/// Changes one place of a value.
fn change(value: &mut Value, random: &mut Random) {
    let deeper = random.below(3) > 0;
    match value {
        Value::Object(members) if deeper && !members.is_empty() => {
            let at = random.below(members.len());
            if let Some(member) = members.values_mut().nth(at) {
                return change(member, random);
            }
        }
        Value::Array(items) if deeper && !items.is_empty() => {
            let at = random.below(items.len());
            return change(&mut items[at], random);
        }
        _ => {}
    }
    let new = some(random);
    match value {
        Value::Object(members) if random.below(2) == 0 => {
            members.insert(random.pick(&["a", "new", "x y", "yes", "#"]).to_string(), new);
        }
        Value::Object(members) if !members.is_empty() => {
            let at = random.below(members.len());
            let name = members.keys().nth(at).cloned().unwrap();
            members.remove(&name);
        }
        Value::Array(items) if random.below(2) == 0 => {
            let at = random.below(items.len() + 1);
            items.insert(at, new);
        }
        Value::Array(items) if !items.is_empty() => drop(items.remove(random.below(items.len()))),
        // A document stays an object.
        Value::Object(_) => {
            drop(std::mem::replace(value, Value::Object(Map::from_iter([("a".to_owned(), new)]))))
        }
        _ => *value = new,
    }
}

fn some(random: &mut Random) -> Value {
    let values = [
        json!(null),
        json!(true),
        json!(7),
        json!(-1.5),
        json!(""),
        json!(" "),
        json!("text"),
        json!("yes"),
        json!("0644"),
        json!("1.0"),
        json!("a: b"),
        json!("# c"),
        json!("- d"),
        json!("one\ntwo\n"),
        json!("one\n\n  two"),
        json!("\ttab"),
        json!("end \n"),
        json!("\r"),
        json!("'\""),
        json!("\u{feff}"),
        json!("\u{2028}"),
        json!("é"),
        json!({}),
        json!([]),
        json!({"b": ["c", {"d": "e\nf"}]}),
        json!([["g"], {}]),
        json!("---"),
        json!("|"),
    ];
    random.pick(&values).clone()
}
