"""Files, trees and commits, as far as the specification needs them."""

from dataclasses import dataclass
from functools import cached_property


@dataclass(frozen=True)
class File:
    kind: str
    content: bytes

    @property
    def is_regular(self) -> bool:
        return self.kind in ("file", "executable")


type Tree = dict[str, File]


@dataclass(frozen=True, eq=False)
class Commit:
    time: int
    parents: tuple["Commit", ...]
    tree: Tree

    @cached_property
    def history(self) -> frozenset["Commit"]:
        """This commit and its ancestors."""
        return frozenset([self]).union(*(parent.history for parent in self.parents))


def changed_paths(old: Tree, new: Tree) -> set[str]:
    return {path for path in old.keys() | new.keys() if old.get(path) != new.get(path)}


def read_record(tree: Tree, path: str) -> bytes:
    file = tree[path]
    if not file.is_regular:
        raise ValueError(f"{path} is no regular file")
    return file.content.replace(b"\r\n", b"\n")


def subdirectories(paths: Tree | set[str], parent: str) -> set[str]:
    """The names of the directories in the top-level directory `parent`."""
    split = (path.split("/") for path in paths)
    return {parts[1] for parts in split if len(parts) > 2 and parts[0] == parent}
