"""terminal.py PASSPHRASE COMMAND... runs the command at a terminal, types the passphrase and says yes."""

import os
import pty
import re
import sys

passphrase, *command = sys.argv[1:]
child, screen = pty.fork()
if not child:
    os.execvpe(command[0], command, os.environ | {"PAGER": "cat", "NO_COLOR": "1"})
unanswered = b""
while True:
    try:
        shown = os.read(screen, 4096)
    except OSError:
        break
    sys.stdout.buffer.write(shown)
    unanswered += shown
    if unknown := re.search(rb"effect on target (\S+) is unknown.*type the name of the target:", b" ".join(unanswered.split())):
        os.write(screen, unknown[1] + b"\n")
        unanswered = b""
    for question, answer in [(rb"Enter passphrase[^\n]*: ", passphrase), (rb"\[y/N\] ", "y"), (rb"\(yes/no[^\n]*\? ", "yes")]:
        if re.search(question, unanswered):
            os.write(screen, f"{answer}\n".encode())
            unanswered = b""
sys.exit(os.waitstatus_to_exitcode(os.waitpid(child, 0)[1]))
