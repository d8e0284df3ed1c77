package eventcmd

// This file reads the regular files of graven events add before anything is written.

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"math"
	"os"

	"graven/cmd/graven/internal/cli"
	"graven/internal/engine/base"
	"graven/internal/events/eventfiling"
	"graven/internal/events/eventlog"
	"graven/internal/format/notice"
	"graven/internal/format/record/events"
	"graven/internal/util/platform"
	"graven/internal/util/textfile"
)

// surveyFiles returns a survey for each input, or nil for one that cannot be read twice. It refuses a file with a guessed date, with
// a second encoding, or with an event that the vault would refuse.
func surveyFiles(ctx context.Context, a *cli.App, stream *events.Stream, names []string) ([]*eventfiling.Survey, error) {
	if err := eventfiling.CheckZone(stream.Zone); err != nil {
		return nil, err
	}
	surveys := make([]*eventfiling.Survey, len(names))
	for i, name := range names {
		examine := func(plain io.Reader) (err error) {
			surveys[i], err = survey(ctx, stream, plain)
			return err
		}
		var err error
		if name == "-" {
			err = readRedirected(a, examine)
		} else if info, missing := os.Stat(name); missing == nil && info.Mode().IsRegular() {
			err = readFile(name, examine)
		}
		if err != nil {
			return nil, err
		}
	}
	return surveys, nil
}

func survey(ctx context.Context, stream *events.Stream, plain io.Reader) (*eventfiling.Survey, error) {
	s, number := eventfiling.NewSurvey(stream), 0
	var refused error
	_ = eventfiling.SplitterFor(stream).Split(plain, func(line []byte) error { // the events before a damaged part are stored
		number++
		if refused = ctx.Err(); refused == nil && stream.SubjectField != "" {
			if err := eventlog.CheckSubject(line, stream.SubjectField); err != nil {
				refused = fmt.Errorf("event %d: %w", number, err)
			}
		}
		refused = cmp.Or(checkEncoding(line, number), refused)
		s.Add(line)
		return refused
	})
	if refused != nil {
		return nil, refused
	}
	if err := s.Check(); err != nil {
		return nil, cli.WithHint(fmt.Errorf("%w: %w", base.ErrInvalid, err),
			`Nothing was stored. If no setting fits, send the file through a pipe, as in "cat FILE | `, notice.Run("graven events add STREAM -"), `". `+
				"Its events then match every date that they may have.")
	}
	return s, nil
}

// readFile calls read with the decoded content of a regular file.
func readFile(name string, read func(plain io.Reader) error) error {
	f, err := platform.OpenShared(name)
	if err != nil {
		return err
	}
	defer f.Close()
	if err := readDecoded(f, read); err != nil {
		return fmt.Errorf("%s: %w", name, err)
	}
	return nil
}

// readRedirected is [readFile] for standard input, and consumes nothing. It does nothing unless that is a regular file.
func readRedirected(a *cli.App, read func(plain io.Reader) error) error {
	f, isFile := a.In.(*os.File)
	if !isFile {
		return nil
	}
	info, err := f.Stat()
	if err != nil || !info.Mode().IsRegular() {
		return err
	}
	at, err := f.Seek(0, io.SeekCurrent)
	if err != nil {
		return err
	}
	return readDecoded(io.NewSectionReader(f, at, math.MaxInt64-at), read)
}

func readDecoded(from io.Reader, read func(plain io.Reader) error) error {
	plain, err := eventlog.Decode(from)
	if err != nil {
		return err
	}
	return read(plain)
}

// checkEncoding refuses an event in a second encoding, which no search would find. PowerShell's >> appends UTF-16 to any file.
func checkEncoding(line []byte, number int) error {
	if order, err := textfile.UTF16Order(line); order == nil && err == nil {
		return nil
	}
	return fmt.Errorf("%w: event %d is in UTF-16 or UTF-32, unlike the start of the input; convert that part to UTF-8", base.ErrInvalid, number)
}
