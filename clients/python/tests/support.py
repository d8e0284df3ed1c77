"""Makes the package importable from the checkout, and finds the shared vectors."""

import base64
import json
import sys
from pathlib import Path

PROJECT = Path(__file__).resolve().parents[1]
REPOSITORY = PROJECT.parents[1]
FORMAT = REPOSITORY / "testdata" / "format"

sys.path.insert(0, str(PROJECT / "src"))


def load(name):
    vectors = json.loads((FORMAT / f"{name}.json").read_bytes())
    assert vectors, f"{name}.json has no vectors"
    return vectors


def field(vector, name):
    """Return a member that is text, or base64 if it is not UTF-8."""
    return base64.b64decode(vector[name + "64"]) if name + "64" in vector else vector.get(name, "").encode()
