"""Runs a program on a kernel that refuses limits on memory with EINVAL, as that of macOS does."""

import ctypes
import errno
import os
import platform
import resource
import struct
import sys

PRLIMIT = {"x86_64": 302, "aarch64": 261}[platform.machine()]
PR_SET_SECCOMP, PR_SET_NO_NEW_PRIVS, MODE_FILTER = 22, 38, 2
LOAD, JUMP_IF_EQUAL, RETURN = 0x20, 0x15, 0x06
ALLOW, FAIL = 0x7FFF0000, 0x50000
# Offsets in `struct seccomp_data`.
NUMBER, RESOURCE, NEW_LIMIT = 0, 24, 32

# Each is: operation, steps to skip if true, steps to skip if false, operand.
STEPS = [
    (LOAD, 0, 0, NUMBER),
    (JUMP_IF_EQUAL, 0, 5, PRLIMIT),
    (LOAD, 0, 0, NEW_LIMIT),
    (JUMP_IF_EQUAL, 3, 0, 0),
    (LOAD, 0, 0, RESOURCE),
    (JUMP_IF_EQUAL, 2, 0, resource.RLIMIT_AS),
    (JUMP_IF_EQUAL, 1, 0, resource.RLIMIT_DATA),
    (RETURN, 0, 0, ALLOW),
    (RETURN, 0, 0, FAIL | errno.EINVAL),
]

code = ctypes.create_string_buffer(b"".join(struct.pack("HBBI", *step) for step in STEPS))
program = struct.pack("HP", len(STEPS), ctypes.addressof(code))
libc = ctypes.CDLL(None)
if libc.prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) or libc.prctl(PR_SET_SECCOMP, MODE_FILTER, program, 0, 0):
    sys.exit("the kernel has no seccomp filters")
os.execv(sys.argv[1], sys.argv[1:])
