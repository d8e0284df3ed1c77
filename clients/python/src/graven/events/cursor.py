"""The text of a cursor (§54.4): the place of an event in the order of a search for the newest."""

from __future__ import annotations

import base64
import hashlib
import struct
from typing import NamedTuple

from .batches import MAX_BATCH
from .clocks import END
from .keys import spell_hour, stream_prefix

_HEAD, _VERSION, _SUM = struct.Struct(">BQI"), 1, 4


class Cursor(NamedTuple):
    nanos: int
    key: bytes
    number: int  # of the line in its batch, from 1

    def spell(self) -> str:
        data = _HEAD.pack(_VERSION, self.nanos, self.number) + self.key
        return base64.urlsafe_b64encode(data + hashlib.sha256(data).digest()[:_SUM]).decode().rstrip("=")

    @classmethod
    def parse(cls, text: str, stream: str) -> Cursor:
        if not isinstance(text, str):
            raise TypeError(f"a cursor must be a str, not {type(text).__name__}")
        malformed = ValueError("invalid cursor: it is malformed; pass the cursor of the previous page unchanged")
        try:
            data = base64.urlsafe_b64decode(text + "==")
            _, nanos, number = _HEAD.unpack_from(data)
        except (ValueError, struct.error):
            raise malformed from None
        cursor = cls(nanos, data[_HEAD.size : -_SUM], number)
        if cursor.spell() != text or not cursor.key or nanos >= END or not 0 < number <= MAX_BATCH:
            raise malformed
        if not cursor.key.startswith(stream_prefix(stream)):
            raise ValueError(f"invalid cursor: it belongs to another stream than {stream!r}")
        if not cursor.key.startswith(stream_prefix(stream) + spell_hour(nanos) + b"/"):
            raise malformed
        return cursor
