//! Other local users, cross-site requests and DNS rebinding are all refused. Each file in
//! `fixtures/web/` has a reason, the expected status and the request.

use std::net::TcpStream;
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;

use super::Web;
use crate::cli::shop::Shop;

#[test]
fn every_request_of_somebody_else_is_refused_and_nothing_is_signed() {
    let shop = Shop::planned();
    let web = Web::of(&shop, &["--apply"]);
    let digest = shop.digest("scale-web");
    let form = web.get("/plans/scale-web/approve").field("form");
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("fixtures/web");
    let mut count = 0;
    for entry in std::fs::read_dir(folder).unwrap() {
        let path = entry.unwrap().path();
        let text = std::fs::read_to_string(&path).unwrap();
        let (about, request) = text.split_once("\n\n").unwrap();
        let status: u16 = about.lines().last().unwrap().parse().unwrap();
        let request = [
            ("{port}", web.port.as_str()),
            ("{root}", &web.root),
            ("{cookie}", web.cookie()),
            ("{form}", &form),
            ("{digest}", &digest),
        ]
        .into_iter()
        .fold(request.to_owned(), |text, (name, value)| text.replace(name, value));
        let (head, body) = request.split_once("\n\n").unwrap_or((&request, ""));
        let (head, body) = (head.trim_end().replace('\n', "\r\n"), body.trim_end());
        let length = body.len();
        let answer = web
            .raw(&format!("{head}\r\nContent-Length: {length}\r\nConnection: close\r\n\r\n{body}"));
        assert_eq!(answer.status, status, "{path:?}: {answer:#?}");
        assert!(!answer.body.contains("scale-web") || status == 200, "{path:?}: {answer:#?}");
        count += 1;
    }
    assert!(count >= 12, "{count}");
    // The last one of them is the user's own browser, and works.
    assert_eq!(shop.names("shop/plans/scale-web/approvals").len(), 1);
}

#[test]
fn another_user_of_the_machine_finds_no_way_in() {
    let shop = Shop::planned();
    let web = Web::closed(&shop, &[]);
    let file = shop.path(&format!("state/web/open-{}.html", web.port));
    let mode = |path: &Path| path.metadata().unwrap().permissions().mode() & 0o777;
    assert_eq!(mode(&file), 0o600);
    assert_eq!(mode(file.parent().unwrap()), 0o700);
    let first = std::fs::read_to_string(&file).unwrap();
    assert!(first.contains(&web.address), "{first}");

    // The token works once; the file has another one then.
    let path = web.address.split_once(&web.port).unwrap().1;
    let enter = || web.send("GET", path, &[("Sec-Fetch-Site", "cross-site")], "");
    let answer = enter().has(200, &[]);
    let cookie = answer.head.lines().find(|line| line.starts_with("set-cookie: ")).unwrap();
    assert!(cookie.contains("; HttpOnly; SameSite=Strict"), "{cookie}");
    // Other ports of this machine would get a cookie without a path of its own.
    let (_, path) = cookie.split_once("Path=/").unwrap();
    assert_eq!(path.find('/'), Some(32), "{cookie}");
    enter().has(403, &["was used already"]);
    assert!(!std::fs::read_to_string(&file).unwrap().contains(&web.address));

    // Whoever has the address without the cookie gets nothing, and it listens nowhere else.
    let root = answer.body.split_once("url=").unwrap().1.split_once("/\"").unwrap().0;
    web.send("GET", &format!("{root}/"), &[], "").has(403, &["is not logged in"]);
    assert!(TcpStream::connect(format!("[::1]:{}", web.port)).is_err());
    assert!(web.ends());
    assert!(!file.exists());
}

#[test]
fn a_socket_must_lie_in_a_folder_of_ones_own() {
    let shop = Shop::planned();
    std::fs::create_dir(shop.path("open")).unwrap();
    std::fs::set_permissions(shop.path("open"), std::fs::Permissions::from_mode(0o755)).unwrap();
    let socket = shop.path("open/web");
    shop.run(&["web", "--socket", socket.to_str().unwrap()])
        .exits(1)
        .says(&["others can open the directory of"]);
    std::fs::set_permissions(shop.path("open"), std::fs::Permissions::from_mode(0o700)).unwrap();
    let mut child = shop.command(&["web", "--socket", socket.to_str().unwrap()]).spawn().unwrap();
    let began = std::time::Instant::now();
    while std::os::unix::net::UnixStream::connect(&socket).is_err() {
        assert!(began.elapsed().as_secs() < 60, "nobody listens");
        std::thread::sleep(std::time::Duration::from_millis(20));
    }
    assert_eq!(socket.metadata().unwrap().permissions().mode() & 0o777, 0o600);
    rustix::process::kill_process(
        rustix::process::Pid::from_child(&child),
        rustix::process::Signal::TERM,
    )
    .unwrap();
    assert!(child.wait().unwrap().success());
    assert!(!socket.exists());
}
