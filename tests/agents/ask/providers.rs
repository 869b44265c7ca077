//! Provider errors and unusual responses, in both wire formats.

use serde_json::{Value, json};

use super::server::{Reply, Server};
use super::{chat, configure, shop};
use crate::cli::shop::Shop;
use crate::support::programs::installed;

fn messages(text: &str, reason: &str) -> Reply {
    Reply::json(
        200,
        &json!({
            "type": "message", "role": "assistant", "content": [{"type": "text", "text": text}],
            "stop_reason": reason, "usage": {"input_tokens": 3000, "output_tokens": 10},
        }),
    )
}

#[test]
fn each_form_of_requests_has_its_path_and_its_key() {
    for (wire, reply, path, key) in [
        ("chat", chat("Fine."), "/v1/chat/completions", "Bearer key-of-the-model"),
        ("messages", messages("Fine.", "end_turn"), "/v1/messages", "key-of-the-model"),
    ] {
        let server = Server::replying([reply]);
        let shop = Shop::new();
        configure(&shop, &server.url(), wire, r#"send = ["objects", "changes"]"#);
        let run = shop.run(&["ask", "is web fine?"]).exits(0);
        assert!(run.stdout.contains("> Fine."), "{run:#?}");
        let [heard] = server.heard().try_into().unwrap();
        assert_eq!(
            (heard.path.as_str(), heard.keys.as_slice()),
            (path, [key.to_owned()].as_slice())
        );
    }
}

/// A proposal that ends with its fence, in an answer that was cut off.
#[test]
fn a_cut_answer_is_never_planned() {
    for (wire, reply) in [
        (
            "chat",
            Reply::json(
                200,
                &json!({"choices": [{"message": {"content": super::SCALE}, "finish_reason": "length"}],
            "usage": {"completion_tokens": 10}}),
            ),
        ),
        ("messages", messages(super::SCALE, "max_tokens")),
    ] {
        let server = Server::replying([reply.clone(), reply]);
        let shop = Shop::new();
        configure(&shop, &server.url(), wire, r#"send = ["objects", "changes"]"#);
        shop.run(&["ask", "--plan", "more web"])
            .exits(1)
            .says(&["cut off after 10 tokens", "answer-tokens"]);
        assert_eq!(shop.names("shop/plans"), [""; 0]);
    }
}

#[test]
fn only_transient_errors_are_retried() {
    let failed =
        |status, fields: &str| Reply::with(status, fields, r#"{"error": {"message": "scripted"}}"#);
    for (replies, requests, code, says) in [
        (vec![failed(500, "x-should-retry: false\r\n")], 1, 1, "scripted"),
        (
            vec![failed(400, "x-should-retry: true\r\nRetry-After: 0\r\n"), chat("Fine.")],
            2,
            0,
            "10 written",
        ),
        (
            vec![Reply::json(429, &json!({"error": {"code": "insufficient_quota"}}))],
            1,
            1,
            "spending limit",
        ),
        (vec![Reply::json(400, &json!([{"error": {"message": "in a list"}}]))], 1, 1, "in a list"),
        (vec![Reply::json(403, &json!({"message": "at the top"}))], 1, 1, "at the top"),
        (vec![failed(401, "")], 1, 1, "`key` of the model"),
        (vec![failed(404, "")], 1, 1, "`url` and `model`"),
        (vec![failed(400, "")], 1, 1, "what the provider names"),
        (vec![failed(413, "")], 1, 1, "`context-tokens`"),
        (
            vec![
                failed(529, "Retry-After: 0\r\n"),
                failed(429, "retry-after-ms: 1\r\n"),
                chat("Fine."),
            ],
            3,
            0,
            "10 written",
        ),
        (
            vec![failed(503, "Retry-After: Wed, 21 Oct 2015 07:28:00 GMT\r\n"), chat("Fine.")],
            2,
            0,
            "",
        ),
        (vec![failed(500, "Retry-After: 0\r\n"); 5], 3, 1, "scripted"),
        (
            vec![Reply::json(200, &json!({"error": {"code": 402, "message": "no credits"}}))],
            1,
            1,
            "no credits",
        ),
        (
            vec![Reply::Bytes(b"HTTP/1.1 200 OK\r\nContent-Length: 900\r\n\r\n{".to_vec()); 5],
            3,
            1,
            "no answer",
        ),
        (vec![Reply::with(200, "", "<html>")], 1, 1, "not JSON"),
    ] {
        let server = Server::replying(replies);
        let run = shop(&server).run(&["ask", "is web fine?"]).exits(code);

        assert!(run.stderr.contains(says), "{says}: {run:#?}");
        assert_eq!(server.heard().len(), requests, "{run:#?}");
    }
}

#[test]
fn a_redirect_gets_no_key() {
    let other = Server::answering(["stolen"]);
    let fields = format!("Location: {}/v1/chat/completions\r\n", other.url());
    let server = Server::replying([Reply::with(307, &fields, "")]);
    shop(&server).run(&["ask", "is web fine?"]).exits(1).says(&["not followed"]);
    assert_eq!(other.requests(), [Value::Null; 0]);
}

#[test]
fn an_endless_response_is_cut_off() {
    let server = Server::replying([Reply::Endless(vec![b'x'; 1 << 20])]);
    shop(&server).run(&["ask", "is web fine?"]).exits(1).says(&["more than 8388608 bytes"]);
}

#[test]
fn plain_http_leads_only_to_this_machine() {
    let shop = Shop::new();
    configure(&shop, "http://models.example", "chat", "");
    shop.run(&["ask", "is web fine?"]).exits(17).says(&["must use `https://`"]);
}

#[test]
fn a_proxy_sees_neither_key_nor_evidence() {
    let proxy = Server::replying(vec![Reply::with(403, "", ""); 3]);
    let server = Server::answering(["Fine."]);
    let ask = |url: &str| {
        let shop = Shop::new();
        configure(&shop, url, "chat", r#"send = ["objects", "changes"]"#);
        shop.exports("ALL_PROXY", &proxy.url());
        shop.run(&["ask", "is web fine?"])
    };
    ask(&server.url()).exits(0);
    assert_eq!(proxy.heard().len(), 0, "plain HTTP bypasses the proxy");

    ask(&server.url().replace("http:", "https:")).exits(1);
    let tunnel = &proxy.heard()[0];
    assert!(tunnel.bytes.starts_with(b"CONNECT ") && tunnel.keys.is_empty(), "{tunnel:?}");
}

fn responses(status: &str, text: &str) -> Reply {
    let message = json!({"type": "message", "content": [{"type": "output_text", "text": text}]});
    Reply::json(200, &json!({"status": status, "output": [{"type": "reasoning"}, message]}))
}

fn ollama(reason: &str, text: &str) -> Reply {
    Reply::json(
        200,
        &json!({"message": {"content": text, "thinking": "Hm."}, "done_reason": reason}),
    )
}

#[test]
fn responses_and_ollama_get_their_limits_and_extra_headers() {
    for (wire, reply, path, limit) in [
        ("responses", responses("completed", "Fine."), "/v1/responses", "/max_output_tokens"),
        ("ollama", ollama("stop", "Fine."), "/api/chat", "/options/num_predict"),
    ] {
        let (server, shop) = (Server::replying([reply]), Shop::new());
        let more = "send = [\"objects\"]\nanswer-tokens = 777\nheaders = {x-team = \"shop\", x-gateway-key = {env = \"GATEWAY\"}}";
        configure(&shop, &server.url(), wire, more);
        shop.exports("GATEWAY", "key-of-the-gateway");
        assert!(shop.run(&["ask", "is web fine?"]).exits(0).stdout.contains("> Fine."));
        let [heard] = server.heard().try_into().unwrap();
        assert_eq!((heard.path.as_str(), heard.body.pointer(limit)), (path, Some(&json!(777))));
        let request = String::from_utf8_lossy(&heard.bytes);
        assert!(
            request.contains("x-team: shop")
                && request.contains("x-gateway-key: key-of-the-gateway"),
            "{request}"
        );
    }
}

#[test]
fn an_empty_or_cut_answer_is_an_error_in_every_format() {
    for (wire, reply, says) in [
        ("chat", chat(" \n"), "empty"),
        ("chat", chat("<think>A draft</think>"), "empty"),
        ("messages", messages("", "end_turn"), "empty"),
        ("responses", responses("completed", ""), "empty"),
        ("responses", responses("incomplete", "It is"), "cut off"),
        ("ollama", ollama("length", "It is"), "cut off"),
    ] {
        let (server, shop) = (Server::replying([reply]), Shop::new());
        configure(&shop, &server.url(), wire, "send = [\"objects\"]\nanswer-tokens = 900");
        shop.run(&["ask", "is web fine?"]).exits(1).says(&[says]);
    }
}

#[test]
fn each_format_asks_for_structured_output_and_does_without_if_it_is_refused() {
    let answer = json!({"summary": "More.", "proposal": super::SCALE.split("```").nth(1).unwrap().trim_start_matches("yaml"), "need": []});
    let answer = answer.to_string();
    for (wire, reply, schema) in [
        ("chat", chat(&answer), "/response_format/json_schema/schema"),
        ("messages", messages(&answer, "end_turn"), "/output_config/format/schema"),
        ("responses", responses("completed", &answer), "/text/format/schema"),
        ("ollama", ollama("stop", &answer), "/format"),
    ] {
        let refusal = Reply::json(400, &json!({"error": {"message": "unknown parameter"}}));
        let (server, shop) = (Server::replying([refusal, reply]), Shop::new());
        configure(&shop, &server.url(), wire, r#"send = ["objects"]"#);
        shop.run(&["ask", "--plan", "more web"]).exits(0).prints("replicas  3 -> 5");
        let [first, second] = server.requests().try_into().unwrap();
        assert_eq!(
            first.pointer(schema).unwrap()["required"],
            json!(["summary", "proposal", "need"])
        );
        assert_eq!(second.pointer(schema), None);
    }
}

#[test]
fn an_answer_that_is_cut_off_gets_more_tokens() {
    let server = Server::replying([ollama("length", "It is"), ollama("stop", "Fine.")]);
    let shop = Shop::new();
    configure(&shop, &server.url(), "ollama", r#"send = ["objects"]"#);
    shop.run(&["ask", "is web fine?"]).exits(0).prints("> Fine.");
    let limits =
        server.requests().into_iter().map(|request| request["options"]["num_predict"].clone());
    assert_eq!(limits.collect::<Vec<_>>(), [4_000, 16_000]);
}

/// botocore signs the request that was received again, and must arrive at the same signature.
#[test]
fn a_request_to_bedrock_is_signed_with_the_profile() {
    let (server, shop) = (Server::answering(["Fine."]), Shop::new());
    configure(&shop, &server.url(), "chat", r#"send = ["objects"]"#);
    let aws = r#"aws = {profile = "models", region = "eu-west-1"}"#;
    let config = shop.text("shop/countersign.toml").replace(r#"key = {env = "MODEL_KEY"}"#, aws);
    shop.write("shop/countersign.toml", config);
    shop.write(
        "alice/.aws/credentials",
        "[models]\naws_access_key_id = ID\naws_secret_access_key = secret\n",
    );
    shop.run(&["ask", "is web fine?"]).exits(0);
    let [heard] = server.heard().try_into().unwrap();
    shop.write("request", &heard.bytes);
    let script = r#"
import sys
from botocore.auth import SigV4Auth
from botocore.awsrequest import AWSRequest
from botocore.credentials import Credentials
head, body = open(sys.argv[1], "rb").read().split(b"\r\n\r\n", 1)
fields = dict(line.split(": ", 1) for line in head.decode().split("\r\n")[1:])
signed = {name: fields[name] for name in ["content-type", "x-amz-date"]}
request = AWSRequest("POST", sys.argv[2], signed, body)
request.context["timestamp"] = fields["x-amz-date"]
auth = SigV4Auth(Credentials("ID", "secret"), "bedrock", "eu-west-1")
print(auth.signature(auth.string_to_sign(request, auth.canonical_request(request)), request))
"#;
    let mut python = std::process::Command::new(installed("localstack").join("bin/python"));
    python.args(["-c", script]).arg(shop.path("request")).arg(server.url() + &heard.path);
    let signature = crate::support::trust::run(&mut python);
    assert!(
        heard.keys[0].ends_with(&format!("Signature={}", signature.trim())),
        "{:?}",
        heard.keys
    );
}
