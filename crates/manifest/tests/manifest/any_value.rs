//! Generates values that are easily mistaken for others in YAML.

use proptest::prelude::*;
use serde_json::Value;

fn any_value() -> impl Strategy<Value = Value> {
    let leaf = prop_oneof![
        Just(Value::Null),
        any::<bool>().prop_map(Value::from),
        (-9_007_199_254_740_991_i64..=9_007_199_254_740_991).prop_map(Value::from),
        (-1.0e6..1.0e6_f64).prop_filter("integral", |f| f.fract() != 0.0).prop_map(Value::from),
        prop::sample::select(vec![
            "no",
            "0755",
            "1e3",
            "",
            " x",
            "a: b",
            "a #b",
            "- a",
            "x\n",
            "x\n\n",
            "\nx",
            "a\nb",
            "\t",
            "'",
            "\"",
            "é",
            "\u{85}",
            "\u{2028}",
            "=",
            "<<",
            "#",
            "a:",
            "|",
            "2001-01-01",
            "...",
            "---",
            "\u{feff}x",
            "?",
            "a\n b \n"
        ])
        .prop_map(Value::from),
        "\\PC*".prop_map(Value::from),
        "[ -~\n]*".prop_map(Value::from),
    ];
    leaf.prop_recursive(4, 40, 6, |inner| {
        prop_oneof![
            prop::collection::vec(inner.clone(), 0..5).prop_map(Value::from),
            prop::collection::btree_map("[a-zA-Z0-9 .:#/-]*", inner, 0..5)
                .prop_map(|map| Value::Object(map.into_iter().collect())),
        ]
    })
}

pub(super) fn object() -> impl Strategy<Value = Value> {
    prop::collection::btree_map("[a-z]{1,4}", any_value(), 1..5)
        .prop_map(|map| Value::Object(map.into_iter().collect()))
}
