"""A batch that a writer is filling, and the notes and the value that it gets."""

from __future__ import annotations

from dataclasses import dataclass, field, replace

from ..content import MAX_INLINE
from ..verify.encryption import OVERHEAD
from .batches import STORED_TIMES, Batch, Dated, Line
from .clocks import HOUR, SECOND
from .spans import IN_SECONDS, Span, covers, hour_at, rounded, spell_note
from .times import Rules
from .timing import Timing

_BATCH_SIZE = MAX_INLINE - OVERHEAD


@dataclass
class Draft:
    """A batch that is being filled."""

    batch: Batch
    subject: bytes
    lines: list[Line] = field(default_factory=list)
    size: int = 0
    lead: Dated | None = None  # of the line after its last
    timings: list[Timing] = field(default_factory=list)
    stores_times: bool = False  # the rules would give some event another timing
    time_bytes: int = 0  # a bound on what the times then add

    def fits(self, line: Line, dated: Dated, timing: Timing) -> bool:
        """Report whether it has space for a line, and whether the line before would leave that its time."""
        stores_times = self.stores_times or not timing.equals(Timing.ruled(dated))
        if self.size + len(line.text) + (self.time_bytes + timing.size if stores_times else 0) >= _BATCH_SIZE:
            return False
        probe = self.batch.read(line, self.lead)[0] if self.lead else dated
        return not probe.continued and probe.assumed != "two_times" and probe.untimed == dated.untimed

    def add(self, line: Line, dated: Dated, timing: Timing, lead: Dated | None) -> None:
        self.lines.append(line)
        self.timings.append(timing)
        self.size, self.time_bytes, self.lead = self.size + len(line.text) + 1, self.time_bytes + timing.size, lead
        self.stores_times = self.stores_times or not timing.equals(Timing.ruled(dated))

    def span(self) -> Span:
        """Return that of a batch which stores these times."""
        span = [hour_at(self.batch.hour)]
        for timing in self.timings:
            if not covers(span, others := rounded(timing.others, SECOND)):
                span = rounded(span + others, HOUR)
        return span

    def with_times(self) -> tuple[Rules, bytes, bytes]:
        """Return the rules, the notes and the value of a batch that stores its times."""
        lines = []
        for number, timing in enumerate(self.timings):
            others = rounded(timing.others, SECOND)
            ranges = b"," + IN_SECONDS.spell(others, timing.at) if others else b""
            lines.append(b"%d%s\t%s\n" % (timing.at, ranges, self.lines[number].text))
        notes = spell_note(self.span(), self.batch.hour)
        return self.batch.rules._replace(version=STORED_TIMES), notes, b"".join(lines)

    def _read(self, doubted: bool) -> list[Dated]:
        batch, lead, times = replace(self.batch, doubted=doubted), None, []
        for line in self.lines:
            dated, lead = batch.read(line, lead)
            times.append(dated)
        return times

    def by_rules(self) -> tuple[Rules, bytes, bytes]:
        """Return the rules, the notes and the value of a batch whose times follow from its rules."""
        rules, times, doubts = self.batch.rules, self._read(False), 0
        if self.batch.doubted:
            doubts = sum(dated.unsure for dated in self._read(True)) - sum(dated.unsure for dated in times)
        notes = f"_d{doubts}" if doubts else ""
        notes += f"_u{sum(d.untimed for d in times)}y{sum(d.unsure for d in times)}z{sum(d.zoneless for d in times)}"
        notes += f"o{self.batch.offset // SECOND}" if self.batch.offset else ""
        return rules, (notes + "r" * self.batch.repeated).encode(), b"".join(line.text + b"\n" for line in self.lines)
