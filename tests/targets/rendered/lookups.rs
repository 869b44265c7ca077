//! A chart that fails because `lookup` finds nothing is not broken. One that fails beside a lookup is.

use super::diff::{with_programs, without_project};
use super::nothing_invented::{CHART, SIZE, application};

const LOOKUP: &str = "{{ $found := lookup \"v1\" \"Secret\" \"shop\" \"db\" }}\n";

#[test]
fn only_a_template_that_has_asked_the_cluster_is_excused() {
    let helper = format!(
        "{{{{ define \"copy\" }}}}{LOOKUP}{{{{ $found.data.password }}}}{{{{ end }}}}
{{{{ define \"search\" }}}}{LOOKUP}{{{{ if not $found.items }}}}{{{{ fail \"no controller\" }}}}{{{{ end }}}}{{{{ end }}}}"
    );
    for (template, is_broken) in [
        (format!("{LOOKUP}{{{{ $found.data.password }}}}"), false),
        (
            format!(
                "{LOOKUP}{{{{ if not $found }}}}{{{{ fail \"install db first\" }}}}{{{{ end }}}}"
            ),
            false,
        ),
        ("{{ include \"copy\" . }}".to_owned(), false),
        (format!("{LOOKUP}{{{{ .Values.typo.size }}}}"), true),
        (format!("{LOOKUP}{{{{ required \"set it\" .Values.host }}}}"), true),
        (format!("{LOOKUP}{{{{ if }}}}"), true),
        (format!("{LOOKUP}{{{{ index $found.data \"key\" | b64dec }}}}"), false),
        ("{{ include \"search\" . }}".to_owned(), false),
        (format!("{LOOKUP}{{{{ include \"tpyo\" . }}}}"), true),
        (
            format!("{LOOKUP}{{{{ if .Values.size }}}}{{{{ fail \"too small\" }}}}{{{{ end }}}}"),
            true,
        ),
        (
            format!("{LOOKUP}{{{{ required \"no user\" ($found.data | default dict).user }}}}"),
            false,
        ),
        (
            format!("{LOOKUP}{{{{ if not $found.items }}}}\n{{{{ fail \"none\" }}}}{{{{ end }}}}"),
            false,
        ),
        (format!("{LOOKUP}{{{{ if not $found }}}}{{{{ .Values.typo.id }}}}{{{{ end }}}}"), true),
        ("{{ fail \"never\" }}".to_owned(), true),
    ] {
        let root = application("path: chart");
        let files = [
            ("chart/Chart.yaml", CHART),
            ("chart/values.yaml", "size: small\n"),
            ("chart/templates/_helpers.tpl", &helper),
            ("chart/templates/size.yaml", &format!("{LOOKUP}{SIZE}")),
            ("root/app.yaml", &root),
        ];
        for files in [&files[..4], &files[..]] {
            let team = without_project(files);
            team.write("chart/templates/new.yaml", &template);
            let (code, text) = team.run(&with_programs("cs -q diff --fail-on data-loss"));
            let words =
                Vec::from_iter(text.split_whitespace().filter(|word| *word != ">")).join(" ");
            assert_eq!(text.starts_with("BROKEN"), is_broken, "{text}");
            assert_eq!(words.contains("may need a cluster"), !is_broken, "{text}");
            assert_ne!(code, 0, "{text}");
        }
    }
}
