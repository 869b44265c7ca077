//! Lets a Bash script call Countersign in the process of its test. That saves what each new process
//! parses and compiles first, and lets the script set the clock.
//!
//! The function `cs` sends its command line over a socket. All fields end with a NUL. Each reply begins
//! with a letter: `o` and `e` for output, `i` to ask for the input, and `x` for the exit code.

use std::ffi::OsString;
use std::io::{self, BufRead, BufReader, Cursor, Read, Write};
use std::net::TcpStream;
use std::os::unix::ffi::OsStringExt as _;
use std::sync::LazyLock;

use super::in_process::{Invocation, Streams};
use super::tcp_server::{Listener, Port};

/// `cs ARGUMENT...` runs a command. `later SECONDS` moves its clock, for the rest of the script.
pub(crate) const FUNCTIONS: &str = r#"
later() { SECONDS_AHEAD=$((${SECONDS_AHEAD:-0} + $1)); }
cs() {
  local reply
  {
    printf '%s\0' "$CALLS_TOKEN" "$PWD" "${SECONDS_AHEAD:-0}" $# "$@" >&9
    /usr/bin/env -0 -u CALLS_TOKEN >&9
    printf '\0' >&9
    while LC_ALL=C IFS= read -r -d '' -u 9 reply; do
      case $reply in
        o*) printf %s "${reply:1}" ;;
        e*) printf %s "${reply:1}" >&2 ;;
        i) cat >&9; printf '\0' >&9 ;;
        x*) return "${reply:1}" ;;
      esac
    done
  } 9<>"/dev/tcp/127.0.0.1/$CALLS_PORT"
  echo 'the command has panicked' >&2
  return 101
}
"#;

/// Keeps the other users of this machine from running commands.
static TOKEN: LazyLock<String> = LazyLock::new(super::cluster::random);

/// The variables that [`FUNCTIONS`] need.
pub(crate) fn variables() -> [(&'static str, String); 2] {
    static SERVER: LazyLock<Listener> =
        LazyLock::new(|| Port::free().open(|peer| serve(&peer.stream)));
    [("CALLS_PORT", SERVER.address().port().to_string()), ("CALLS_TOKEN", TOKEN.clone())]
}

fn serve(socket: &TcpStream) {
    socket.set_nodelay(true).unwrap();
    let mut call = BufReader::new(socket);
    if read_text(&mut call) != *TOKEN {
        return;
    }
    let code = read_invocation(&mut call).run(Streams {
        stdin: &mut Input { socket, received: None },
        stdout: &mut Output { socket, letter: b'o' },
        stderr: &mut Output { socket, letter: b'e' },
    });
    // A script may stop reading early, as in `cs log | head`.
    drop(reply(socket, b'x', code.number().to_string().as_bytes()));
}

fn read_invocation(call: &mut impl BufRead) -> Invocation {
    let directory = std::fs::canonicalize(read_text(call)).unwrap();
    let seconds_ahead = read_text(call).parse().unwrap();
    let count: usize = read_text(call).parse().unwrap();
    let arguments = (0..count).map(|_| OsString::from_vec(read_field(call))).collect();
    let mut environment = Vec::new();
    while let Some((name, value)) = read_text(call).split_once('=') {
        environment.push((name.into(), value.into()));
    }
    Invocation { directory, environment, arguments, seconds_ahead }
}

fn read_field(call: &mut impl BufRead) -> Vec<u8> {
    let mut field = Vec::new();
    call.read_until(0, &mut field).unwrap();
    field.pop();
    field
}

fn read_text(call: &mut impl BufRead) -> String {
    String::from_utf8(read_field(call)).unwrap()
}

fn reply(mut socket: &TcpStream, letter: u8, text: &[u8]) -> io::Result<()> {
    assert!(!text.contains(&0), "a shell cannot pass a NUL on");
    socket.write_all(&[&[letter], text, &[0]].concat())
}

struct Output<'a> {
    socket: &'a TcpStream,
    letter: u8,
}

impl Write for Output<'_> {
    fn write(&mut self, text: &[u8]) -> io::Result<usize> {
        reply(self.socket, self.letter, text).map(|()| text.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

/// Takes the script's input only if the command reads it, so that `while read` loops keep theirs.
struct Input<'a> {
    socket: &'a TcpStream,
    received: Option<Cursor<Vec<u8>>>,
}

impl Read for Input<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let received = self.received.get_or_insert_with(|| {
            reply(self.socket, b'i', b"").unwrap();
            Cursor::new(read_field(&mut BufReader::new(self.socket)))
        });
        received.read(buffer)
    }
}
