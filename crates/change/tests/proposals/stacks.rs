//! Templates: as a body or as a file, with their short forms, their parameters in each shape, and what
//! is refused.

use countersign_change::proposal::read;
use countersign_change::proposal::{Defaults, Intake, IntakeError, Source, StackOptions};
use countersign_manifest::diagnostic::Problem;
use countersign_manifest::document::operation::{Action, Consent, StackBody};
use countersign_project::config::Limits;
use serde_json::{Value, json};

use super::{filled, problems, proposal, source, take};

const TEMPLATE: &str = "\
AWSTemplateFormatVersion: 2010-09-09
Parameters:
  Size: {Type: Number, Default: 1}
  Word: {Type: String, NoEcho: true}
Conditions:
  Big: !Not [!Equals [!Ref Size, 1]]
  Both: !And [!Condition Big, !Condition Big]
Resources:
  Topic:
    Type: AWS::SNS::Topic
  Queue:
    Type: AWS::SQS::Queue
    Properties:
      QueueName: !Sub '${AWS::StackName}-jobs'
      Tags:
      - {Key: topic, Value: !GetAtt Topic.TopicArn}
      - !If [Big, {Key: big, Value: !Join ['-', [a, !Ref Size]]}, !Ref AWS::NoValue]
  Policy:
    Type: AWS::SQS::QueuePolicy
    Properties:
      PolicyDocument: {Version: 2012-10-17, Statement: []}
      Queues: [!Ref Queue]
";

fn as_stack(parameters: Option<&str>) -> StackOptions {
    let parameters = parameters
        .map(|text| Source { name: "parameters.json".to_owned(), bytes: text.as_bytes().to_vec() });
    let capabilities = vec!["CAPABILITY_IAM".to_owned()];
    let name = "shop-edge".to_owned();
    let tags = Default::default();
    StackOptions { name, parameters, tags, capabilities, replace: Consent::Allowed }
}

fn given(template: &str, stack: StackOptions) -> Result<Intake, IntakeError> {
    read(&[source(template)], &Defaults { stack: Some(stack), ..filled() }, &Limits::default())
}

fn body(intake: &Intake) -> StackBody {
    let [operation] = intake.proposal.operations.as_slice() else { panic!("{intake:?}") };
    let Action::Stack(body) = &operation.action else { panic!("{operation:?}") };
    body.clone()
}

#[test]
fn short_forms_become_long_ones() {
    let intake = given(TEMPLATE, as_stack(None)).unwrap();
    assert_eq!(intake.proposal.operations[0].replace, Consent::Allowed);
    let StackBody { name, template, capabilities, .. } = body(&intake);
    assert_eq!((name.as_str(), capabilities.len()), ("shop-edge", 1));
    let tags = &template["Resources"]["Queue"]["Properties"]["Tags"];
    for (found, wanted) in [
        (&template["AWSTemplateFormatVersion"], json!("2010-09-09")),
        (
            &template["Conditions"]["Big"],
            json!({"Fn::Not": [{"Fn::Equals": [{"Ref": "Size"}, 1]}]}),
        ),
        (
            &template["Conditions"]["Both"],
            json!({"Fn::And": [{"Condition": "Big"}, {"Condition": "Big"}]}),
        ),
        (
            &template["Resources"]["Queue"]["Properties"]["QueueName"],
            json!({"Fn::Sub": "${AWS::StackName}-jobs"}),
        ),
        (&tags[0]["Value"], json!({"Fn::GetAtt": ["Topic", "TopicArn"]})),
        (
            &tags[1],
            json!({"Fn::If": ["Big", {"Key": "big", "Value": {"Fn::Join": ["-", ["a", {"Ref": "Size"}]]}},
                {"Ref": "AWS::NoValue"}]}),
        ),
        (
            &template["Resources"]["Policy"]["Properties"]["PolicyDocument"]["Version"],
            json!("2012-10-17"),
        ),
    ] {
        assert_eq!(*found, wanted);
    }
}

#[test]
fn a_template_is_the_same_in_yaml_in_json_and_in_a_proposal() {
    let from_yaml = body(&given(TEMPLATE, as_stack(None)).unwrap());
    let text = serde_json::to_string_pretty(&from_yaml.template).unwrap();
    assert_eq!(body(&given(&text, as_stack(None)).unwrap()), from_yaml);
    let lines: String = TEMPLATE.lines().map(|line| format!("      {line}\n")).collect();
    let whole = proposal(&format!(
        "- stack:\n    name: shop-edge\n    capabilities: [CAPABILITY_IAM]\n    template:\n{lines}"
    ));
    assert_eq!(body(&take(whole, &filled()).unwrap()), from_yaml);
}

#[test]
fn parameters_are_read_in_each_shape_that_people_have() {
    let secret = json!({"$secret": "word"});
    for (text, size, tags) in [
        (
            json!([{"ParameterKey": "Size", "ParameterValue": "3"},
                {"ParameterKey": "Word", "ParameterValue": secret}]),
            json!("3"),
            0,
        ),
        (
            json!([{"ParameterKey": "Size", "UsePreviousValue": true},
                {"ParameterKey": "Word", "ParameterValue": secret}]),
            Value::Null,
            0,
        ),
        (
            json!({"Parameters": {"Size": 3, "Word": secret}, "Tags": {"team": "shop"}}),
            json!("3"),
            1,
        ),
    ] {
        let text = text.to_string();
        let found = body(&given(TEMPLATE, as_stack(Some(&text))).unwrap());
        assert_eq!(
            (&found.parameters["Size"], &found.parameters["Word"]),
            (&size, &secret),
            "{text}"
        );
        assert_eq!(found.tags.len(), tags, "{text}");
    }
    let found = body(&given(TEMPLATE, as_stack(Some("[\"Size=3\"]"))).unwrap());
    assert_eq!(found.parameters["Size"], "3");
}

#[test]
fn parameters_that_cannot_be_used_are_refused_in_their_file() {
    for (text, message) in [
        (
            json!([{"ParameterKey": "Sise", "ParameterValue": "3"}]),
            "declares no parameter \"Sise\"",
        ),
        (json!([{"ParameterKey": "Word", "ParameterValue": "hunter2"}]), "a literal secret value"),
        (json!([{"ParameterKey": "Size"}]), "has no value"),
        (
            json!([{"ParameterKey": "Size", "ParameterValue": "1", "UsePreviousValue": true}]),
            "a value and `UsePreviousValue`",
        ),
        (json!(["Size=1", "Size=2"]), "appears twice"),
        (json!({"Parameters": {}, "StackPolicy": {}}), "a stack policy"),
        (json!({"Size": "3"}), "unknown member"),
        (json!("Size=3"), "where parameters are expected"),
    ] {
        let error = given(TEMPLATE, as_stack(Some(&text.to_string()))).unwrap_err();
        let found: Vec<String> = error.problems.iter().map(Problem::to_string_with_hint).collect();
        assert!(found.iter().any(|one| one.contains(message)), "{text}: {found:?}");
        assert!(
            found.iter().all(|one| one.starts_with("parameters.json") && !one.contains("hunter2")),
            "{found:?}"
        );
        assert!(!error.floats);
    }
}

#[test]
fn a_parameter_file_that_sets_nothing_is_reported() {
    for text in ["", "\n", "# later\n", "null"] {
        let error = given(TEMPLATE, as_stack(Some(text))).unwrap_err();
        let found: Vec<String> = error.problems.iter().map(Problem::to_string_with_hint).collect();
        let said = "parameters.json: line 1, column 1: the parameters file is empty (leave `--parameters` out, or name the correct file)";
        assert!(found.iter().any(|one| one == said), "{text:?}: {found:?}");
    }
    let plain = "Resources:\n  Q: {Type: AWS::SQS::Queue}\n";
    for text in ["[]", "{}", "{\"Parameters\": {}}"] {
        let found = given(plain, as_stack(Some(text))).unwrap();
        assert_eq!(found.notes, ["parameters.json sets no parameter and no tag"], "{text}");
    }
}

#[test]
fn deploy_time_values_are_distinguished_from_errors() {
    let macros = "Transform: [Mine]\nResources:\n  Q: {Type: AWS::SQS::Queue}\n";
    let error = given(macros, as_stack(None)).unwrap_err();
    assert!(error.floats, "{error}");
    assert_eq!((error.problems[0].line, error.problems[0].pointer.as_str()), (1, "/Transform"));
    let both = "Transform: [Mine]\nResources:\n  Q: {Type: AWS::SNS::Topic, Properties: {Password: hunter2}}\n";
    let error = given(both, as_stack(None)).unwrap_err();
    assert!(!error.floats && error.problems.len() == 2, "{error:?}");
    assert!(!format!("{error:?}").contains("hunter2"));
}

#[test]
fn tags_are_read_in_templates_alone() {
    let tagged = "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: a, namespace: b}\ndata: {a: !Ref Queue}\n";
    assert!(problems(tagged)[0].message.contains("a tag"));
    let beside = proposal(
        "- reason: !Ref Queue\n  stack: {name: edge, template: {Resources: {Q: {Type: AWS::SQS::Queue}}}}\n",
    );
    assert!(problems(beside)[0].message.contains("a tag"));
    for (text, message) in [
        ("Resources: {Q: {Type: !!binary x}}\n", "a tag"),
        ("Resources: {Q: {Type: !Exec x}}\n", "is not a CloudFormation function"),
        ("Resources: {Q: {Type: AWS::SQS::Queue, Properties: {A: 0755}}}\n", "octal"),
        ("Resources: {}\n", "without `Resources`"),
        ("[]\n", "where a template is expected"),
    ] {
        let found = given(text, as_stack(None)).unwrap_err();
        assert!(found.to_string().contains(message), "{text}: {found}");
    }
}

#[test]
fn a_template_without_a_stack_and_a_stack_without_a_template_say_what_is_missing() {
    assert!(problems(TEMPLATE)[0].to_string_with_hint().contains("give `--stack NAME`"));
    let json = json!({"Resources": {"Q": {"Type": "AWS::SQS::Queue"}}}).to_string();
    assert!(problems(json.as_str())[0].to_string_with_hint().contains("give `--stack NAME`"));
    let manifest = "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: a, namespace: b}\n";
    let found = given(manifest, as_stack(None)).unwrap_err();
    assert!(found.to_string().contains("leave `--stack` out"), "{found}");
    let error = given(
        "Resources: {Q: {Type: AWS::SQS::Queue}}\n",
        StackOptions { name: "-a".to_owned(), ..as_stack(None) },
    );
    assert!(error.unwrap_err().to_string().contains("is not the name of a stack"));
}

#[test]
fn a_secret_parameter_may_keep_its_value() {
    let text = json!([{"ParameterKey": "Word", "UsePreviousValue": true}]).to_string();
    let found = body(&given(TEMPLATE, as_stack(Some(&text))).unwrap());
    assert_eq!(found.parameters["Word"], Value::Null);
}

#[test]
fn what_is_said_of_a_literal_secret_fits_its_place() {
    let hints = |template: &str, not_secret: &[&str]| -> Vec<String> {
        let not_secret = not_secret.iter().map(|name| (*name).to_owned()).collect();
        let defaults = Defaults { stack: Some(as_stack(None)), not_secret, ..filled() };
        match read(&[source(template)], &defaults, &Limits::default()) {
            Ok(_) => Vec::new(),
            Err(error) => error.problems.into_iter().map(|one| one.hint).collect(),
        }
    };
    let default = "Parameters: {Pw: {Type: String, NoEcho: true, Default: a}}\nResources: {Q: {Type: AWS::SQS::Queue}}\n";
    let [hint] = hints(default, &[]).try_into().unwrap();
    assert!(hint.starts_with("take the default out"), "{hint}");
    let named = "Resources: {Q: {Type: AWS::X::Y, Properties: {Env: {SESSION_TOKEN: kind-a}}}}\n";
    let [hint] = hints(named, &[]).try_into().unwrap();
    assert!(hint.contains("list SESSION_TOKEN in `not-secret`"), "{hint}");
    assert_eq!(hints(named, &["SESSION_TOKEN"]), Vec::<String>::new());
}

#[test]
fn a_number_is_sent_as_it_is_written() {
    let template = "Resources:\n  Db:\n    Type: AWS::RDS::DBInstance\n    Properties:\n\
        \x20     {EngineVersion: 8.0, Cluster: 1.30, Port: 5432}\n";
    let found = body(&given(template, as_stack(None)).unwrap()).template;
    let wanted = json!({"EngineVersion": "8.0", "Cluster": "1.30", "Port": 5432});
    assert_eq!(found["Resources"]["Db"]["Properties"], wanted);
}
