"""A handler for `logging` that writes each record as an event."""

from __future__ import annotations

import logging
import math
from collections.abc import Mapping
from contextlib import suppress
from datetime import date

from ..errors import UndeliveredError
from .encoding import Event, spell_time, to_json
from .reports import inside, say
from .workers import is_worker
from .writer import EventWriter

_STANDARD = {*vars(logging.makeLogRecord({})), "message", "asctime"}
_OWN = "time", "level", "logger", "msg", "exception", "stack"
_MAX_DEPTH = 32


def _text(value: object) -> str:
    try:
        return str(value)
    except Exception:
        return f"<unprintable {type(value).__name__}>"


def _plain(value: object, parents: tuple[int, ...] = ()) -> object:
    """Return a value as JSON can hold it. What it cannot hold becomes its text."""
    if isinstance(value, float):
        return value if math.isfinite(value) else str(value)
    if isinstance(value, int):
        return value if value.bit_length() < 2000 else hex(value)  # Python refuses to spell a very long number
    if value is None or isinstance(value, str):
        return value
    if isinstance(value, date):
        return value.isoformat()
    if not isinstance(value, (Mapping, list, tuple, set, frozenset)):
        return _text(value)
    if id(value) in parents or len(parents) == _MAX_DEPTH:
        return "..."
    parents = (*parents, id(value))
    try:
        if isinstance(value, Mapping):
            return {_text(name): _plain(member, parents) for name, member in value.items()}
        return [_plain(element, parents) for element in value]
    except Exception:  # such as a change by another thread
        return _text(value)


class EventHandler(logging.Handler):
    """Writes each record as an object with `time`, `level`, `logger`, `msg`, and the fields of `extra`.

    A traceback is in `exception` or `stack`. An extra field with one of these six names gets the prefix "extra.".
    A logging call returns once its event is stored, and raises UndeliveredError otherwise. With `wait=False` it
    buffers the event like `EventWriter.write`, and a buffered event's loss is only reported by the writer.

    Records that the writer itself causes, as through a callback or a token function, go to standard error. Closing the
    handler flushes the writer, and leaves it open.
    """

    def __init__(self, writer: EventWriter, level: int | str = logging.NOTSET, *, wait: bool = True) -> None:
        super().__init__(level)
        self._writer, self._wait = writer, wait

    def handle(self, record: logging.LogRecord) -> bool:
        # It takes no lock, which a thread would hold while it waits for the writer's thread, which may log.
        passed: object = self.filter(record)
        if passed:
            self.emit(passed if isinstance(passed, logging.LogRecord) else record)
        return bool(passed)

    def emit(self, record: logging.LogRecord) -> None:
        if inside.writer:
            plain = all(type(arg) in (str, int, float) or isinstance(arg, BaseException) for arg in record.args or ())
            text = self._message(record) if plain and isinstance(record.msg, str) else record.pathname
            say(f"not stored, because the writer caused it: {record.levelname} {record.name}: {text}")
            return
        at, wait = round(record.created * 1e6) * 1000, self._wait or is_worker()
        try:
            self._writer._put(lambda: Event(to_json(self._fields(record, at)), "record", at), wait, None)
        except UndeliveredError:
            if wait:
                raise

    @staticmethod
    def _message(record: logging.LogRecord) -> str:
        try:
            return record.getMessage()
        except Exception:  # the arguments do not fit the format
            return f"{_text(record.msg)} {_text(record.args)}"

    def _fields(self, record: logging.LogRecord, at: int) -> dict[str, object]:
        fields: dict[str, object] = {"time": spell_time(at), "level": record.levelname, "logger": record.name}
        fields["msg"] = self._message(record)
        for name, value in list(vars(record).items()):
            if name not in _STANDARD:
                fields[f"extra.{name}" if name in _OWN else _text(name)] = _plain(value)
        if record.exc_info and record.exc_info[0]:
            fields["exception"] = (self.formatter or logging.Formatter()).formatException(record.exc_info)
        elif record.exc_text:
            fields["exception"] = record.exc_text
        if record.stack_info:
            fields["stack"] = record.stack_info
        return fields

    def flush(self) -> None:
        with suppress(UndeliveredError, TimeoutError):  # the writer reports a loss, and keeps trying otherwise
            self._writer.flush()

    def close(self) -> None:
        # logging.config closes the existing handlers, which may stay in use.
        self.flush()
        super().close()
