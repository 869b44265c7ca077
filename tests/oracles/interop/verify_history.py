"""A second verifier, written from docs/reference/specification.md and the formats that it links.

    verify_history.py DIRECTORY

Judges every test vector in DIRECTORY. Prints "N vectors agree", or names those that do not and
exits 1. Like the vectors, it knows only projects at the repository root.

The definition of a valid history begins in verify_history_validity.py.
"""

import sys
from pathlib import Path

from verify_history_validity import is_valid
from verify_history_vectors import read_vectors


def main(directory: Path) -> None:
    vectors = read_vectors(directory)
    disagreements = [
        f"{vector.name}: should be {'valid' if vector.passed else 'invalid'}"
        for vector in vectors
        if is_valid(vector.repository, vector.tip) != vector.passed
    ]
    if disagreements:
        sys.exit("\n".join([*disagreements, f"{len(disagreements)} of {len(vectors)} disagree"]))
    print(len(vectors), "vectors agree")


if __name__ == "__main__":
    if len(sys.argv) != 2:
        sys.exit(__doc__)
    main(Path(sys.argv[1]))
