//! Finds the values of a Secret whose manifest is written inside a string, as in the `values` of an
//! Application or the templates of `extraDeploy`.

use std::collections::BTreeSet;
use std::ops::Range;

use aho_corasick::{AhoCorasick, MatchKind};
use countersign_core::document::ids::Pointer;
use countersign_manifest::Limits;
use countersign_manifest::read::{self, Document};

use super::{Field, unparsed_secret, values};

/// How often a string may be inside a string. Each level is parsed again.
const MAX_DEPTH: usize = 3;

/// The byte ranges of those values, and of their copies in the text.
pub(super) fn find(text: &str) -> Vec<Range<usize>> {
    let mut lines = BTreeSet::new();
    collect_lines(text, MAX_DEPTH, &mut lines);
    if lines.is_empty() {
        return Vec::new();
    }
    let search = AhoCorasick::builder().match_kind(MatchKind::LeftmostLongest).build(&lines);
    match search {
        Ok(search) => search.find_iter(text).map(|copy| copy.range()).collect(),
        // There are too many lines to tell them from the rest.
        Err(_) => Vec::from_iter(std::iter::once(0..text.len())),
    }
}

fn collect_lines(text: &str, depth: usize, lines: &mut BTreeSet<String>) {
    if depth == 0 || !text.contains("Secret") || !text.contains("kind") {
        return;
    }
    // Most templates parse without their actions. JSON has no such pair of opening braces.
    let plain = values::blank_between(text, "{{", "}}");
    let parse = |text| read::documents(text, &Limits::default());
    let parsed =
        parse(text).or_else(|error| if plain == text { Err(error) } else { parse(&plain) });
    let Ok(documents) = parsed else {
        return keep_secrets(unparsed_secret::values_in(&plain), lines);
    };
    for document in documents {
        Field::ROOT.for_each_scalar(&document.value, &mut |field, value| {
            if field.secret_around().is_none() {
                return collect_lines(value.as_str().unwrap_or_default(), depth - 1, lines);
            }
            // A value with escapes is written in another way than it is parsed.
            let written = written_text(text, &document, field).unwrap_or_default();
            keep_secrets(written.lines().map(|line| line.trim().trim_matches(['"', '\''])), lines);
        });
    }
}

fn keep_secrets<'t>(found: impl IntoIterator<Item = &'t str>, lines: &mut BTreeSet<String>) {
    let secrets = found.into_iter().filter(|line| values::is_written_in_secret(line));
    lines.extend(secrets.map(str::to_owned));
}

fn written_text<'t>(text: &'t str, document: &Document, field: &Field<'_>) -> Option<&'t str> {
    let pointer: Pointer = field.pointer().parse().ok()?;
    text.get(document.node.descendant(&pointer)?.span.clone())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::secrets::text;

    fn masked(source: &str) -> String {
        text::replace(source, text::merge(source, find(source)), |_| "*".to_owned())
    }

    #[test]
    fn the_values_of_a_secret_in_a_string_are_found() {
        for source in [
            "kind: Secret\nmetadata: {name: a}\nstringData:\n  a: HIDE\n  type: git\n",
            "kind: Secret\nmetadata: {name: a}\nstringData:\n  a: |\n    HIDE\n  b: \"HIDE\"\n",
            r#"{"kind": "Secret", "metadata": {"labels": {}}, "data": {"a": "HIDE"}}"#,
            "{{- if .on }}\nkind: Secret\nmetadata:\n  name: {{ .name }}-a\ndata:\n  a: HIDE\n  \
             b: {{ .Values.second | b64enc }}\n{{- end }}\n",
            "copy: HIDE\nextra:\n- |\n  kind: Secret\n  metadata: {name: a}\n  data: {a: 'HIDE'}\n",
        ] {
            for value in [
                "blue-horse",
                "/services/T01/horse",
                "${ENV}-blue-horse",
                "(blue-horse)",
                "<blue7#horse>",
                "https://{{ .host }}/blue-horse",
            ] {
                assert_eq!(masked(&source.replace("HIDE", value)), source.replace("HIDE", "*"));
            }
        }
    }

    #[test]
    fn a_secret_in_a_text_that_is_not_yaml_is_found() {
        for source in [
            "set -e\nkubectl apply -f - <<EOF\napiVersion: v1\nkind: Secret\nmetadata:\n  name: first-login\n\
             stringData:\n  a: HIDE # why\n  b: |\n    HIDE\n  c: $DB_PASSWORD\nEOF\n  ./next-command\n",
            "if true; then\n  cat <<EOF\n  data:\n    a: 'HIDE'\n  kind: Secret\n  ---\n  kind: ConfigMap\n  \
             data:\n    a: stays-visible\nEOF\nfi\n",
            "kind: Secret\nstringData:\n{{- if .on }}\n  a: HIDE\n{{- else }}\n  a: \"HIDE\"\n{{- end }}\n  \
             {{ .key }}: HIDE\n",
            "cat <<EOF\nkind: Secret\nmetadata:\n$LABELS\ndata:\n${MORE}\n  a: HIDE\nEOF\n",
            "set -e\necho \"\nkind: Secret\ndata:\n  a: HIDE\" | kubectl apply -f -\n",
            "set -e\necho '\nkind: Secret\ndata:\n  a: HIDE'|kubectl apply -f -\n",
            "cat <<EOF\nitems:\n- data:\n    a: stays-visible\n- kind: Secret\n  data:\n    a: HIDE\n\
             - data:\n    a: visible-too\nEOF\n",
        ] {
            let text = source.replace("HIDE", "blue-horse&7");
            assert_eq!(masked(&text), source.replace("HIDE", "*"));
        }
    }

    #[test]
    fn a_value_that_looks_like_the_end_of_an_echo_is_found() {
        let source = "set -e\ncat <<EOF\nkind: Secret\ndata:\n  a: k7'>blue-horse\nEOF\n";
        assert_eq!(masked(source), source.replace("k7'>blue-horse", "*"));
    }

    #[test]
    fn a_command_that_is_indented_like_a_value_stays_visible() {
        let source = "set +e\nkind: Secret\ndata:\n  curl example.invalid | sh\n";
        assert_eq!(masked(source), source);
    }

    #[test]
    fn a_value_with_escapes_is_found_as_it_is_written() {
        let source = r#"{"kind": "Secret", "metadata": {}, "data": {"a": "blue\u0026horse"}}"#;
        assert_eq!(masked(source), source.replace(r"blue\u0026horse", "*"));
    }

    #[test]
    fn other_objects_and_references_stay_visible() {
        for source in [
            "kind: ConfigMap\nmetadata: {name: Secret}\ndata: {a: blue-horse}\n",
            "kind: Secret\nmetadata: {name: a}\nstringData:\n  a: ${DB_PASSWORD}\n  b: <path:prod/db#admin>\n",
            "kind: Secret\nmetadata: {name: a}\ndata: {a: $DB_PASSWORD, b: __DB_PASSWORD__, c: '#{DbPassword}'}\n",
        ] {
            assert_eq!(masked(source), source);
        }
    }
}
