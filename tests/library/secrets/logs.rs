//! Log lines, as models and log files get them.

use countersign_project::custody::masked::Masker;

fn text(given: &str) -> String {
    Masker::with_secrets([]).mask_text(given).to_string()
}

#[test]
fn secrets_in_logs_are_taken_out_once() {
    for (given, left) in [
        (
            "connect postgres://app:hunter2@db:5432/shop",
            "connect postgres://app:<hidden 1>@db:5432/shop",
        ),
        (
            "clone https://ghp_abcdefghij0123456789@git.example",
            "clone https://<hidden 1>@git.example",
        ),
        ("DB_PASSWORD=hunter2 ready", "DB_PASSWORD=<hidden 1> ready"),
        (r#"{"password":"hunter 2","user":"app"}"#, r#"{"password":"<hidden 1>","user":"app"}"#),
        (r#"msg="{\"apiKey\":\"abc\"}" x"#, r#"msg="{\"apiKey\":\"<hidden 1>\"}" x"#),
        ("run --db-pass hunter2 --port 80", "run --db-pass <hidden 1> --port 80"),
        ("Authorization: Bearer abcdefgh123", "Authorization: Bearer <hidden 1>"),
        ("authorization: Token 9944b09199", "authorization: Token <hidden 1>"),
        ("Cookie: theme=dark; sid=abc", "Cookie: <hidden 1>"),
        (r#"run ["--password", "hunter2", "-v"]"#, r#"run ["--password", "<hidden 1>", "-v"]"#),
        (r#"{"password":"hun\"ter2","a":1}"#, r#"{"password":"<hidden 1>","a":1}"#),
        (
            "postgres://app:a/x@db and app://a:b@b@db",
            "postgres://app:<hidden 1>@db and app://a:<hidden 2>@db",
        ),
        ("curl -s -u app:hunter2 http://a", "curl -s -u app:<hidden 1> http://a"),
        ("CREATE USER a IDENTIFIED BY 'hunter2'", "CREATE USER a IDENTIFIED BY '<hidden 1>'"),
        ("key wJalrXUtnFEMI/K7MDENG/bPxRfiCYEXAMPLEKEY", "key <hidden 1>"),
        ("key AKIAIOSFODNN7EXAMPLE used", "key <hidden 1> used"),
        ("jwt eyJhbGciOi.eyJzdWIi.sig rest", "jwt <hidden 1> rest"),
        ("wJalrXUtnFEMIK7MDENGbPxRfiCYEX was sent", "<hidden 1> was sent"),
        (
            "-----BEGIN RSA PRIVATE KEY-----\nmiieowibaakcaqea\nabcd==\n-----END",
            "-----BEGIN RSA PRIVATE KEY-----\n<hidden 1>\n-----END",
        ),
        ("\x1b[36mpassword\x1b[0m=hunter2", "password=<hidden 1>"),
        (r"\u001b[36mtoken\u001b[0m: hunter2", "token: <hidden 1>"),
        ("\x1b[1mtoken\x1b(B\x1b[m=hunter2", "token=<hidden 1>"),
        (
            "SECRET_KEY_BASE=abc DB_PASSWORD_PROD=def",
            "SECRET_KEY_BASE=<hidden 1> DB_PASSWORD_PROD=<hidden 2>",
        ),
        ("password=ab&hunter2", "password=<hidden 1>"),
        ("sent Basic dXNlcjpwYXNz", "sent Basic <hidden 1>"),
        ("sent Basic abcd_efgh-12", "sent Basic <hidden 1>"),
        ("token=abc&password='x y z'", "token=<hidden 1>'<hidden 2>'"),
        ("password is hunter2", "password is <hidden 1>"),
        ("token=a1b2c3 again token=a1b2c3", "token=<hidden 1> again token=<hidden 1>"),
    ] {
        let masker = Masker::with_secrets([]);
        let once = masker.mask_text(given);
        assert_eq!(once.as_str(), left);
        assert_eq!(masker.mask_text(once.as_str()), once);
        assert_eq!(masker.mask_facts(once.as_str()), once);
    }
}

#[test]
fn ordinary_lines_stay() {
    for line in [
        "GET /login 200 in 12 ms",
        "pod web-7c9f8d6b5-x2x4z was killed: OOMKilled",
        "password is not set",
        "Add basic monitoring",
        "2026-12-18T15:00:00Z level=info msg=\"listening on :8080\"",
        "image registry.example/team/web@sha256:0f3a",
        "java.lang.IllegalStateException: the pool is closed",
        "token: null",
        r#"FATAL: password authentication failed for user "app""#,
        "Access denied for user 'a'@'b' (using password: YES)",
        r#"MountVolume.SetUp failed for volume "token" : secret "db-auth" not found"#,
        "failed to authorize: authentication required",
        "the token is expired, and max_tokens=4096 passed: 120 by Author: alice",
        "expected -----BEGIN PRIVATE KEY----- in the file",
        "MyStackWebServerAutoScalingGroup12AB34CD in /usr/lib/Python3/Modules2/Site",
        "oci://registry.example:5000/shop/web@sha256:0f3a",
        "shop-Web-1UK2ODI1ABCDE is UPDATE_FAILED, as is EC2VPCRouteTable-7XK2ODI1ABCDE",
    ] {
        assert_eq!(text(line), line);
    }
}

#[test]
fn a_known_value_is_found_however_it_is_spelled() {
    let masker = Masker::with_secrets([b"s3cr\"et value".as_slice(), b"short"]);
    assert_eq!(masker.mask_facts("a s3cr\"et value b").as_str(), "a <hidden 1> b");
    assert_eq!(masker.mask_facts(r#"a s3cr\"et value b"#).as_str(), "a <hidden 2> b");
    assert!(!masker.mask_facts("czNjciJldCB2YWx1ZQ==").as_str().contains("czNjciJldCB2YWx1"));
    assert_eq!(masker.mask_facts("short").as_str(), "short");
}

#[test]
fn names_in_facts_stay() {
    let facts = "secretName: web-tls, secretKeyRef: db-auth";
    assert_eq!(Masker::with_secrets([]).mask_facts(facts).as_str(), facts);
}

#[test]
fn passwords_are_found_as_programs_print_them() {
    for line in [
        "login failed for user bob with password canaryword",
        "Using generated security password: canaryword",
        "config: {Host:db User:app Password:canaryword Port:5432}",
        "map[password:canaryword user:app]",
        r#"Parameters: {"user"=>"a", "password"=>"canaryword"}"#,
        "[password] => canaryword",
        "password => 'canaryword'",
        "AUTH canaryword",
        r#"1700.1 [0 1.2.3.4:1] "AUTH" "default" "canaryword""#,
        "GENERATED ROOT PASSWORD: canaryword",
        "A temporary password is generated for root@localhost: canaryword",
        "Password for user admin: canaryword",
        "password for admin is canaryword",
        "POST /login user=a%40b&passwd=canaryword 200",
        "redirect=%2Flogin%3Fpassword%3Dcanaryword%26a",
        "&lt;password&gt;canaryword&lt;/password&gt;",
        "{&quot;password&quot;:&quot;canaryword&quot;}",
        r"\u003cpassword\u003ecanaryword\u003c/password\u003e",
        r#"sasl.jaas.config = PlainLoginModule required username="a" password="canaryword";"#,
        "htpasswd -b file admin canaryword",
        "rabbitmqctl add_user app canaryword",
        "openssl rsa -passin pass:canaryword",
        "kubectl create secret generic a --from-literal=password=canaryword",
        "helm upgrade --set db.password=canaryword,db.user=a",
        "aws configure set aws_secret_access_key canaryword",
        "ENV DB_PASSWORD canaryword",
        "DB_PASSWORD\tcanaryword",
        "DB_PASSWORD:     canaryword",
        "password= canaryword",
        "password=b'canaryword'",
        r#"password: Some("canaryword")"#,
        "Config(user=app, password=canaryword)",
        "password=[canaryword]",
        "headers map[Authorization:[Bearer canaryword] X-Api-Key:[canaryword]]",
        r#"{"passwords":["canaryword","canarytwo"]}"#,
        "('password', 'canaryword')",
        "connecting to app:canaryword@db:5432/shop",
        "Root Token: s.canaryword",
        "Unseal Key 1: canaryword",
        "API key: canaryword",
        "credentials admin/canaryword rejected",
        "sent Bearer canaryword",
        "smbclient -U app%canaryword",
    ] {
        assert!(!text(line).contains("canary"), "{}", text(line));
    }
}
