"""Versions, and names that end with one."""

import re

TAG = r"[A-Za-z0-9][A-Za-z0-9_.+-]{0,127}"
DIGEST = r"sha256:[0-9a-f]{64}"


def is_version(word: str) -> bool:
    return re.fullmatch(f"{TAG}|{DIGEST}|{TAG}@{DIGEST}", word) is not None


def name_before_version(word: str) -> str | None:
    """None unless the word is a name with a version."""
    parts = re.fullmatch(r"((?:.*/)?+[^:@]*)[:@](.*)", word)
    return parts[1] if parts and parts[1] and is_version(parts[2]) else None
