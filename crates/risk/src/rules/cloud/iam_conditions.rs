//! Compares the patterns and conditions of IAM statements by the requests that they match.
//!
//! Source: IAM User Guide, "IAM JSON policy elements: Condition operators".

use serde_json::Value;

use crate::rules::pattern::{items, to_text};

/// Operators that hold if the request has any one of the listed values.
const ANY_OF: [&str; 4] = ["ArnEquals", "ArnLike", "StringEquals", "StringLike"];

/// Whether every request that meets `narrow` also meets `wide`. Both are JSON, or empty.
pub(super) fn covers(wide: &str, narrow: &str) -> bool {
    if wide.is_empty() || wide == narrow {
        return true;
    }
    let [Ok(Value::Object(wide)), Ok(narrow)] = [wide, narrow].map(serde_json::from_str::<Value>)
    else {
        return false;
    };
    wide.iter().all(|(operator, keys)| {
        keys.as_object().is_some_and(|keys| {
            keys.iter().all(|(key, values)| is_implied(operator, key, values, &narrow))
        })
    })
}

/// Whether `condition` requires at least as much of `key` as this test does.
fn is_implied(operator: &str, key: &str, values: &Value, condition: &Value) -> bool {
    let required = |operator: &str| condition.get(operator)?.get(key).map(items);
    if !ANY_OF.contains(&operator) {
        return required(operator) == Some(items(values));
    }
    let admits = |value: &Value| {
        items(values).iter().any(|own| match operator {
            "StringEquals" => own == value,
            _ => pattern_covers(&to_text(own), &to_text(value)),
        })
    };
    // An exact value is also a pattern.
    [operator, "StringEquals"].into_iter().filter_map(required).any(|all| all.iter().all(admits))
}

/// Whether a pattern with `*` and `?` matches everything that `text`, itself possibly a pattern,
/// does. An intrinsic function matches only itself.
pub(super) fn pattern_covers(pattern: &str, text: &str) -> bool {
    if pattern == text || pattern == "*" {
        return true;
    }
    if pattern.starts_with('{') || text.starts_with('{') {
        return false;
    }
    let (pattern, text) = (pattern.as_bytes(), text.as_bytes());
    let (mut at, mut place, mut back) = (0, 0, None);
    while let Some(byte) = text.get(place) {
        match pattern.get(at) {
            Some(b'*') => {
                back = Some((at, place));
                at += 1;
            }
            Some(one) if one == byte || (*one == b'?' && *byte != b'*') => {
                at += 1;
                place += 1;
            }
            _ => {
                let Some((star, from)) = back else { return false };
                back = Some((star, from + 1));
                (at, place) = (star + 1, from + 1);
            }
        }
    }
    pattern.get(at..).is_some_and(|rest| rest.iter().all(|byte| *byte == b'*'))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_pattern_covers_what_it_stands_for_and_no_more() {
        for (pattern, text, wanted) in [
            ("*", "s3:*", true),
            ("s3:*", "s3:getobject", true),
            ("s3:get*", "s3:*", false),
            ("s3:get*", "s3:getobject*", true),
            ("s3:?et", "s3:get", true),
            ("s3:?et", "s3:*et", false),
            ("arn:*:b/*", "arn:aws:s3:::b/x/y", true),
            ("arn:*:b/*c", "arn:aws:s3:::b/x/y", false),
            ("a*b*c", "a-b-b-c", true),
            ("*", "{\"Ref\":\"A\"}", true),
            ("{\"Ref\":\"*\"}", "{\"Ref\":\"A\"}", false),
        ] {
            assert_eq!(pattern_covers(pattern, text), wanted, "{pattern} {text}");
        }
    }

    #[test]
    fn a_condition_with_more_values_or_fewer_keys_covers_the_other() {
        let main = r#"{"StringEquals":{"aud":"sts","sub":"repo:a/b:main"}}"#;
        for wide in [
            r#"{"StringEquals":{"aud":"sts"}}"#,
            r#"{"StringEquals":{"aud":["sts"],"sub":["repo:a/b:main","repo:a/b:next"]}}"#,
            r#"{"StringEquals":{"aud":"sts"},"StringLike":{"sub":"repo:a/b:*"}}"#,
        ] {
            assert!(covers(wide, main) && !covers(main, wide), "{wide}");
        }
        let [one, two] =
            [r#"{"StringNotEquals":{"k":"a"}}"#, r#"{"StringNotEquals":{"k":["a","b"]}}"#];
        assert!(!covers(two, one));
    }
}
