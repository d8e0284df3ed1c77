"""How SQL values are spelled in keys, so that the keys sort as the values do (docs/format.md, section 19.1)."""

from __future__ import annotations

import ipaddress
import re
import struct
from collections.abc import Callable

from .keys import WHITE_SPACE

_NINES = str.maketrans("0123456789", "9876543210")
_SPECIAL = {"-Infinity": "m", "Infinity": "q", "NaN": "r"}
_INTERVAL = re.compile(
    r"(?:([+-]?\d{1,9}) years? ?)?(?:([+-]?\d{1,2}) mons? ?)?(?:([+-]?\d{1,10}) days? ?)?"
    r"(?:([+-]?)(\d{2,10}):([0-5]\d):([0-5]\d)(?:\.(\d{1,6}))?)?",
    re.ASCII,
)


def _match(pattern: str | re.Pattern[str], text: str) -> re.Match[str]:
    found = re.fullmatch(pattern, text)
    if not found or not text:
        raise ValueError(text)
    return found


def spell_integer(number: int) -> str:
    digits = str(abs(number))
    return chr(0x5B - len(digits)) + digits.translate(_NINES) if number < 0 else chr(0x60 + len(digits)) + digits


def _text(text: str) -> str:
    return "'" + re.sub(r"[\x00-!]", lambda found: "!" + chr(ord(found[0]) + 0x40), text)


def _integer(text: str) -> str:
    return spell_integer(int(_match(rf"[{WHITE_SPACE}]*([+-]?[0-9]{{1,20}})[{WHITE_SPACE}]*", text)[1]))


def _numeric(text: str) -> str:
    if text in _SPECIAL:
        return _SPECIAL[text]
    minus, whole, fraction = _match(r"(-?)([0-9]+)(?:\.([0-9]+))?", text).groups("")
    significant = (whole + fraction).lstrip("0")
    if not significant:
        return "o"
    exponent, digits = len(significant) - len(fraction), significant.rstrip("0")
    if minus:
        return f"n{spell_integer(-exponent)}.{digits.translate(_NINES)}~"
    return f"p{spell_integer(exponent)}.{digits}"


def _time(text: str) -> str:
    if found := re.fullmatch(r"([0-9]{4})(-.*) BC", text):
        text = f".{found[1].translate(_NINES)}{found[2]}"
    elif found := re.fullmatch(r"([1-9][0-9]{4,6})(-.*)", text):
        text = spell_integer(int(found[1])) + found[2]
    return text.replace(" ", "T", 1).removesuffix("+00")


def _interval(text: str) -> str:
    if text in ("infinity", "-infinity"):
        return _SPECIAL[text.title()]
    years, months, days, sign, hours, minutes, seconds, fraction = _match(_INTERVAL, text).groups("0")
    clock = ((int(hours) * 60 + int(minutes)) * 60 + int(seconds)) * 10**6 + int(fraction.ljust(6, "0"))
    micros = ((int(years) * 12 + int(months)) * 30 + int(days)) * 86_400 * 10**6 + (-clock if sign == "-" else clock)
    return _numeric(f"{'-' if micros < 0 else ''}{abs(micros) // 10**6}.{abs(micros) % 10**6:06}")


def _double(text: str, single: bool = False) -> str:
    number = float(_match(r"NaN|-?Infinity|-?[0-9]+(\.[0-9]+)?(e[+-]?[0-9]+)?", text)[0])
    if single:
        # This is the one shortest form of a real that changes when it is rounded to a double first.
        number = float(text.replace("7.038531e-26", "7.0385307e-26"))
        (number,) = struct.unpack(">f", struct.pack(">f", number))
    bits = int.from_bytes(struct.pack(">d", number), "big")
    return f"{bits ^ (2**64 - 1) if number < 0 else bits | 2**63:016x}"


def _network(text: str) -> str:
    address = ipaddress.ip_interface(_match(r"[0-9a-f:.]+(/[0-9]{1,3})?", text)[0])
    network = address.network
    return f"{address.version}/{network.network_address.packed.hex()}/{network.prefixlen:03}/{address.packed.hex()}"


_SPELLINGS: dict[str, Callable[[str], str]] = {
    'text|bpchar|character|character varying|name|"char"': _text,
    "smallint|integer|bigint": _integer,
    "boolean|uuid|date|time(stamp)? with(out)? time zone": _time,
    "bytea": lambda text: _match(r"\\x([0-9a-f]*)", text)[1],
    "numeric": _numeric,
    "real": lambda text: _double(text, single=True),
    "double precision": _double,
    r"interval\b.*": _interval,
    "inet|cidr": _network,
}


def spell(sql_type: str, text: str) -> str | None:
    """Return a value as a key has it, or None if it cannot be part of a key."""
    base_type = re.sub(r"\([^()]*\)", "", sql_type, count=1)
    for pattern, spelling in _SPELLINGS.items():
        if re.fullmatch(pattern, base_type):
            try:
                return spelling(text)
            except (ValueError, OverflowError):
                return None
    return None
