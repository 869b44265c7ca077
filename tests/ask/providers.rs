//! Provider errors and unusual responses, in both wire formats.

use serde_json::{Value, json};

use super::server::{Reply, Server};
use super::{chat, configure, shop};
use crate::cli::shop::Shop;

fn messages(text: &str, reason: &str) -> Reply {
    Reply::json(
        200,
        &json!({
            "type": "message", "role": "assistant", "content": [{"type": "text", "text": text}],
            "stop_reason": reason, "usage": {"input_tokens": 2000, "output_tokens": 10},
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
        let server = Server::replying([reply]);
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
