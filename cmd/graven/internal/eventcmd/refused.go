package eventcmd

// The vault refuses a whole transaction if one of its events names several persons. This file finds such an event first, so that the
// events before it are stored.

import (
	"bytes"
	"fmt"

	"graven/cmd/graven/internal/cli"
	"graven/internal/events/eventfiling"
	"graven/internal/events/eventlog"
)

// cutAtRefused ends a lot before its first refused event, and returns the refusal. before counts the input's earlier events.
func (s *sink) cutAtRefused(l *lot, before int) error {
	if s.survey != nil { // it has checked every event
		return nil
	}
	for i, line := range l.lines {
		if err := eventlog.CheckSubject(line, s.stream.SubjectField); err != nil {
			l.lines = l.lines[:i]
			return fmt.Errorf("event %d: %w", before+i+1, err)
		}
	}
	return nil
}

// throughRefused returns the length of a text up to the end of its first line with a refused event, or else its whole length.
func (f *follower) throughRefused(text []byte) (n int) {
	if f.stream.SubjectField == "" {
		return len(text)
	}
	splitter := eventfiling.SplitterFor(f.stream)
	check := func(event []byte) error { return eventlog.CheckSubject(event, f.stream.SubjectField) }
	for line := range bytes.Lines(text) {
		if n += len(line); splitter.Lines(line, check) != nil {
			break
		}
	}
	return n
}

// screened is a transaction of a follower, with a gap in the place of each refused event. The gaps share its idempotency id, so a
// crash neither loses nor repeats them.
type screened struct {
	lot
	gaps    []string
	refusal error // of the first refused event
}

// screen splits a text that begins at an offset of a file.
func (f *follower) screen(name string, offset int64, text []byte) (*screened, error) {
	s, splitter := &screened{}, eventfiling.SplitterFor(f.stream)
	for line := range bytes.Lines(text) {
		err := splitter.Lines(line, func(event []byte) (err error) {
			if cause := eventlog.CheckSubject(event, f.stream.SubjectField); cause != nil {
				start := bytes.LastIndexByte(line[:max(0, bytes.Index(line, event))], '\r') + 1 // a CR ends a line too
				event, err = f.gapEvent(s.refuse(name, offset+int64(start), cause))
			}
			s.add(event)
			return err
		})
		if err != nil {
			return nil, err
		}
		offset += int64(len(line))
	}
	return s, nil
}

// refuse notes a refused event and returns its gap. The gap quotes nothing of the line, because no erasure would reach it.
func (s *screened) refuse(name string, offset int64, cause error) string {
	if s.refusal == nil {
		s.refusal = cli.WithHint(fmt.Errorf("%s: the line at byte offset %d: %w", name, offset, cause),
			"The lines before it are stored. Do not edit the file. Start this command again; it continues after that line.")
	}
	gap := fmt.Sprintf("one event of %s, in the line at byte offset %d, was refused because it names several persons; it is MISSING from the stream", name, offset)
	s.gaps = append(s.gaps, gap)
	return gap
}
