"""Tells binary data from text in any encoding, by the rules of the server."""

from __future__ import annotations

import re

_ODD_CONTROL = re.compile(rb"[\x02-\x06\x10-\x1a]")
_HOLE = re.compile(rb"[^\0}]\0")
_PACKED_MAP = re.compile(rb"(?=[\x81-\x8f]([\xa1-\xbf])|[\xa1-\xb7\xbf]([\x62-\x77]))")  # of MessagePack, and of CBOR
_NAME = re.compile(rb"[\w@.-]+")


def _begins_with_packed_map(head: bytes) -> bool:
    if head.startswith((b"\xde\0", b"\xdc\0")):
        return True
    may_wrap = b"\x80" <= head[:1] <= b"\x9f" or head.startswith(b"\xd9\xd9\xf7")
    for found in _PACKED_MAP.finditer(head, 0, 65 if may_wrap else 2):
        start = found.start() + 2
        end = start + ((found[1] or found[2])[0] & 0x1F)
        if len(head) > end and _NAME.fullmatch(head, start, end):
            return True
    return False


def is_binary(line: bytes) -> bool:
    head = line[:4096]
    if _begins_with_packed_map(head):
        return True
    head = head.lstrip(b"\0")
    invalid_at = head[:16].decode(errors="replace").find("\ufffd")
    has_control = b"\0" in head[:16] or bool(_ODD_CONTROL.search(head, 0, 16))
    if invalid_at < 0 and not has_control:
        return False
    odd, holes = _ODD_CONTROL.findall(head), len(_HOLE.findall(head))
    kinds, percent = len(set(odd)), 100 * len(odd) // len(head)
    if kinds >= 3 and percent >= 3 or kinds == 2 and percent >= 10 or holes >= 8 and 100 * holes // len(head) >= 15:
        return True
    return has_control and 0 <= invalid_at < 4 and 100 * (len(odd) + holes) // len(head) >= 3
