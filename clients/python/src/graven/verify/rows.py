"""Proofs of the rows of an SQL table (docs/format.md, sections 19.3, 19.4, 19.8 and 19.10)."""

from __future__ import annotations

import re
from collections.abc import Callable
from dataclasses import replace
from typing import Any, NamedTuple

from ..errors import ProofError
from . import canonical as c
from .encryption import OVERHEAD, StoredHash, ValueKey
from .rangeproofs import LIST_SUBJECT
from .reader import Reader, decimal, id_of, require, show
from .results import KeyResult, ListResult, Result, RowsResult, Version
from .sqlkeys import spell, spell_integer

_SQL_SPACE = 0x73
_MAX_DEPTH = 8
_MEMBERS = """
    v last table name column columns primary primaryName indexes check checks foreign member members type notNull
    default deferrable match notValid shown identity computed missing index unique rule building references refs
    onDelete onUpdate view query sequence start increment min max
""".split()
_BY_FOLDED_NAME = {name.casefold(): name for name in _MEMBERS}
_LITERALS: dict[bytes, object] = {b"null": None, b"true": True, b"[]": ()}


def _document(r: Reader, depth: int = 1) -> Any:
    r.expect(depth <= _MAX_DEPTH, "less nesting")
    for spelling, literal in _LITERALS.items():
        if r.skip(spelling):
            return literal
    if r.sees(b"["):
        return tuple(c.array(lambda inner: _document(inner, depth + 1))(r))
    if not r.skip(b"{"):
        return c.string(r) if r.sees(b'"') else c.integer(r)
    fields: c.Fields = {}
    while not r.skip(b"}"):
        r.expect(not fields or r.skip(b","), "a comma")
        name = c.string(r)
        r.expect(name not in fields and r.skip(b":"), "a new member")
        fields[name] = _document(r, depth + 1)
    return fields


def _is_numbered(column: Any) -> bool:
    return isinstance(column, dict) and type(column.get("column")) is int


def _is_unambiguous(value: Any) -> bool:
    """Refuse repeated columns, and members that another parser would take for a known one in another case."""
    if isinstance(value, dict):
        exact = all(_BY_FOLDED_NAME.get(name.casefold(), name) == name for name in value)
        return exact and all(map(_is_unambiguous, value.values()))
    if not isinstance(value, tuple):
        return True
    columns = [column for column in value if _is_numbered(column)]
    numbers, names = {column["column"] for column in columns}, {str(column.get("name")) for column in columns}
    return len(numbers) == len(names) == len(columns) and all(map(_is_unambiguous, value))


def _is_column(column: Any) -> bool:
    if not _is_numbered(column):
        return False
    texts = column.get("name"), column.get("member"), column.get("type"), column.get("missing", "")
    return all(isinstance(text, str) for text in texts)


class _Table:
    def __init__(self, line: bytes) -> None:
        table = c.parse(_document, line)
        valid = (
            isinstance(table, dict)
            and _is_unambiguous(table)
            and (type(table.get("table")), type(table.get("name")), type(table.get("columns"))) == (int, str, tuple)
            and all(map(_is_column, table["columns"]))
        )
        require(valid, "format", f"{show(line)} does not describe a table")
        self.name: str = table["name"]
        self.is_encrypted = isinstance(table.get("class"), str) and table["class"] != ""
        self.columns: tuple[c.Fields, ...] = table["columns"]
        self.stem = f"{spell_integer(table['table'])} a0"
        numbers = [column["column"] for column in self.columns]
        primary = table["primary"] if isinstance(table.get("primary"), tuple) else ()
        complete = all(type(number) is int and number in numbers for number in primary)
        require(complete, "format", f"the table {show(self.name)} lacks a column of its primary key")
        self._primary = [numbers.index(number) for number in primary]

    def read_row(self, line: bytes, key: bytes) -> list[str | None]:
        fields = c.parse(_document, line)
        valid = isinstance(fields, dict) and all(value is None or isinstance(value, str) for value in fields.values())
        require(valid, "format", f"{show(line)} is not a row")
        row: list[Any] = [fields.get(column["member"], column.get("missing")) for column in self.columns]
        parts = [None if row[i] is None else spell(self.columns[i]["type"], row[i]) for i in self._primary]
        spelled = "".join(f"{part} " for part in (self.stem, *parts)).encode()
        matches = not parts or None not in parts and key == spelled
        require(matches, "proof", f"the row {show(line)} does not match its key {show(key)}")
        return row


def _read_list(r: Reader, word: bytes, verify: Callable[[bytes], Result]) -> tuple[ListResult, c.Fields]:
    """Verify the proof of a complete range of SQL keys."""
    result = verify(r.take(decimal(r.line(word))))
    if not isinstance(result, ListResult):
        raise ProofError(f"the proof of the {word.decode()} is not a list", "proof")
    subject = c.parse(LIST_SUBJECT, result.subject.removeprefix("list:").encode())
    complete = subject.get("space") == _SQL_SPACE and subject.keys() <= {"space", "from", "to", "at", "time"}
    require(complete, "proof", f"the proof of the {word.decode()} is not a complete range of SQL keys")
    return result, subject


def _read_past(r: Reader, word: bytes, verify: Callable[[bytes], Result]) -> tuple[KeyResult, list[Version]]:
    """Verify the proof of an SQL key at a position. The list has its version, if that is live."""
    past = verify(r.take(decimal(r.line(word))))
    if not isinstance(past, KeyResult) or past.kind != "past":
        raise ProofError(f"the proof of the {word.decode()} is not about a key in the past", "proof")
    positioned = past.space == _SQL_SPACE and past.subject.endswith(f'"at":{past.at}}}')
    require(positioned, "proof", f"the proof of the {word.decode()} is not about an SQL key at a position")
    return past, [past.version] if past.version and not past.version.deleted else []


class _Document(NamedTuple):
    """A line of the file, and the id, the size and the encryption that its version must have."""

    text: bytes
    stored: tuple[str, int, str]


def _plain(line: bytes) -> _Document:
    return _Document(line, (id_of(line), len(line), ""))


def _encrypted(line: bytes) -> _Document:
    value_key, _, text = line.partition(b" ")
    key = ValueKey(value_key.decode("latin-1"))
    return _Document(text, (StoredHash(key).update(text).id, len(text) + OVERHEAD, key.enc))


def _read_documents(r: Reader, version: int) -> list[_Document]:
    """Read the table and its rows. From version 2 on, each row of an encrypted table begins with its value key."""
    table = r.line(b"table")
    has_keys = version > 1 and _Table(table).is_encrypted
    require(has_keys or version != 2, "proof", "the file has version 2, but the table is not encrypted")
    return [_plain(table), *map(_encrypted if has_keys else _plain, r.lines(b"row"))]


def _rows(
    r: Reader, documents: list[_Document], schema: list[Version], listed: ListResult, bounds: c.Fields
) -> RowsResult:
    """Compare the documents of the table and its rows with their proven versions, and read them."""
    r.end()
    proven = [(entry.op.id, entry.op.size, entry.op.enc) for entry in (*schema, *listed.entries)]
    equal = len(schema) == 1 and proven == [document.stored for document in documents]
    require(equal, "proof", "the documents are not the proven")
    table = _Table(documents[0].text)
    named = schema[0].key == f"/table {spell('text', table.name)} ".encode()
    low, high = f"{table.stem} ".encode(), f"{table.stem}!".encode()
    start, end = bounds.get("from", b""), bounds.get("to", b"")
    require(named and low <= start < end <= high, "proof", f"the proofs are not about the table {show(table.name)}")
    rows = [table.read_row(documents[i].text, entry.key) for i, entry in enumerate(listed.entries, 1)]
    columns = [column["name"] for column in table.columns]
    head = "rows", listed.subject, listed.checkpoint, r.data
    at = min(listed.at, listed.commit.seq)  # a list proves nothing about the records after its commit
    return RowsResult(*head, listed.commit, at, table.name, columns, rows, (start, end) == (low, high))


def verify_rows(r: Reader, verify: Callable[[bytes], Result], version: int = 1) -> RowsResult:
    """Verify a file of version 1 or 2 after its first line. `verify` verifies each of the two proofs in it."""
    documents = _read_documents(r, version)
    schema, schema_subject = _read_list(r, b"schema", verify)
    listed, subject = _read_list(r, b"rows", verify)
    same_moment = all(subject.get(name) == schema_subject.get(name) for name in ("at", "time"))
    same_state = (schema.checkpoint, schema.commit) == (listed.checkpoint, listed.commit)
    require(same_moment and same_state, "proof", "the table and its rows are proven at different positions")
    return _rows(r, documents, schema.entries, listed, subject)


def verify_rows_within(r: Reader, verify: Callable[[bytes], Result]) -> RowsResult:
    """Verify version 3, which takes the list of a later commit back to the position of the table's definition."""
    documents = _read_documents(r, 3)
    table, schema = _read_past(r, b"schema", verify)
    listed, subject = _read_list(r, b"rows", verify)
    later = listed.checkpoint == table.checkpoint and table.at < listed.commit.seq
    require(later, "proof", "the table and its rows have different checkpoints or positions")
    entries: list[Version] = []
    for leaf in listed.leaves:
        if leaf.created <= table.at < leaf.seq:
            past, live = _read_past(r, b"rows", verify)
            fits = (past.checkpoint, past.at, past.key) == (table.checkpoint, table.at, leaf.key[1:])
            require(fits, "proof", f"expected the key {show(leaf.key[1:])} after record {table.at}")
            entries += live
        elif leaf.seq <= table.at and leaf.op:
            entries.append(Version(leaf.seq, leaf.op))
    about = re.sub(r'(,"at":[0-9]+|,"time":"[^"]*")?}\Z', f',"at":{table.at}}}', listed.subject)
    return _rows(r, documents, schema, replace(listed, subject=about, at=table.at, entries=entries), subject)
