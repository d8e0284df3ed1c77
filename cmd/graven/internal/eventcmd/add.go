package eventcmd

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"graven/cmd/graven/internal/cli"
	"graven/cmd/graven/internal/target"
	"graven/internal/events/eventfiling"
	"graven/internal/events/eventlog"
	"graven/internal/format/record/events"
)

const (
	// linger is how long an event of an open pipe waits for others to share its transaction.
	linger = 250 * time.Millisecond
	// lastWrite is how long an interrupted command tries to commit what it has taken from a pipe.
	lastWrite = 5 * time.Second
)

func addCommand(a *cli.App) *cobra.Command {
	var follow bool
	var cursor, rotatedDir string
	cmd := &cobra.Command{
		Use:   "add STREAM [FILE... | -] [--follow]",
		Short: "Add events from files or standard input",
		Long: "Add each line as an event, and create the stream if it is new. A line that is not a JSON object is kept as\n" +
			"text. The input may also be a JSON array of objects, be UTF-16, or be compressed with gzip, zstd or bzip2.\n" +
			"A list such as CloudTrail's Records becomes one event for each element; see --list-field of events set.\n" +
			"Events from an open pipe are committed within a second. With --server, a pipe waits while the server is down.\n\n" +
			"A file is refused before anything is stored if the date of an event would be a guess, as without a year. The\n" +
			"message names the setting that settles it. From a pipe, such events are stored with all times they may have.\n\n" +
			"With --follow, keep reading FILE, also after it is renamed or truncated by a rotation. The position is saved\n" +
			"with each transaction, so the same command resumes after a crash, and reads the rotated files that it has\n" +
			"missed. If FILE is a link, those include the dated or numbered files that it has passed.\n" +
			"Without --follow, a file that is added twice is stored twice.",
		Example: "  graven events add app events.jsonl\n  journalctl -f --all -o json | graven events add system -\n" +
			"  graven events add web /var/log/nginx/access.json --follow --server https://ledger.example.com",
		Args: cli.Args(cobra.MinimumNArgs(1)),
		RunE: func(cmd *cobra.Command, argv []string) error {
			name, files := argv[0], argv[1:]
			if len(files) == 0 {
				if info, err := os.Stat(name); err == nil && info.Mode().IsRegular() && filepath.Ext(name) != "" {
					return cli.Usage("%s is a file, so the stream's name is missing; if it is the stream, add - for standard input", name)
				}
				files = []string{"-"}
			}
			switch err := errors.Join(checkName(name), cli.RefuseEmpty(cmd, "cursor", "rotated-dir")); {
			case err != nil:
				return err
			case follow && (len(files) > 1 || files[0] == "-"):
				return cli.Usage("--follow requires one FILE; standard input is read to its end without it")
			case cursor+rotatedDir != "" && !follow:
				return cli.Usage("--cursor and --rotated-dir require --follow")
			}
			pipes, err := checkFiles(a, files)
			if err != nil {
				return err
			}
			if follow && pipes {
				return cli.Usage("--follow requires a regular file; %s is read to its end without it", files[0])
			}
			ctx := cmd.Context()
			s := &sink{app: a, patient: follow || pipes && target.Served(a), live: follow}
			if follow {
				s.origin = eventfiling.File
				return s.with(ctx, name, func(*events.Stream) error { return nil }, func() error {
					return followFile(ctx, s, logNames{path: files[0], rotatedDir: rotatedDir}, cursor)
				})
			}
			var surveys []*eventfiling.Survey
			check := func(stream *events.Stream) (err error) {
				surveys, err = surveyFiles(ctx, a, stream, files)
				return err
			}
			return s.with(ctx, name, check, func() (err error) {
				for i := 0; err == nil && i < len(files); i++ {
					s.survey = surveys[i]
					if err = addFile(ctx, s, files[i], pipes); err != nil && files[i] != "-" {
						err = fmt.Errorf("%s: %w", files[i], err)
					}
				}
				return s.report(err)
			})
		},
	}
	cmd.Flags().BoolVar(&follow, "follow", false, "keep reading FILE as it grows and is rotated")
	cmd.Flags().StringVar(&cursor, "cursor", "", "with --follow: the file that keeps the position (default: one under $XDG_STATE_HOME/graven)")
	cmd.Flags().StringVar(&rotatedDir, "rotated-dir", "", "with --follow: another folder with rotated files, such as logrotate's olddir")
	return cmd
}

// checkFiles refuses a missing or binary file before anything is written, and reports whether an input cannot be read a second time.
func checkFiles(a *cli.App, names []string) (pipes bool, err error) {
	for i, name := range names {
		var info os.FileInfo
		switch stdin, isFile := a.In.(*os.File); {
		case name != "-":
			info, err = os.Stat(name)
		case slices.Contains(names[:i], name):
			return false, cli.Usage("standard input can be given only once")
		case isFile:
			info, err = stdin.Stat()
		}
		if err != nil {
			return false, err
		}
		if info != nil && info.IsDir() {
			return false, cli.Usage("%s is a directory; give the files in it", name)
		}
		regular := info != nil && info.Mode().IsRegular()
		if regular && name != "-" {
			if err := readFile(name, func(io.Reader) error { return nil }); err != nil {
				return false, err
			}
		}
		pipes = pipes || !regular
	}
	return pipes, nil
}

// addFile commits the events of one input. Those before a read error or an interruption are committed too.
func addFile(ctx context.Context, s *sink, name string, pipe bool) error {
	s.lead = ""
	reading, stop := context.WithCancel(ctx)
	defer stop()
	in, err := openInput(reading, s.app, name)
	if err != nil {
		return err
	}
	defer in.Close()
	lines := make(chan []byte, 256)
	splitter := eventfiling.SplitterFor(s.stream)
	var readErr error
	go func() {
		defer close(lines)
		var plain io.Reader
		if plain, readErr = eventlog.Decode(in); readErr == nil {
			number := 0
			readErr = splitter.Split(plain, func(line []byte) error {
				number++
				if err := checkEncoding(line, number); err != nil {
					return err
				}
				lines <- bytes.Clone(line)
				return nil
			})
		}
	}()
	writing, abandon := context.WithCancel(context.WithoutCancel(ctx))
	defer abandon()
	defer context.AfterFunc(ctx, func() { time.AfterFunc(lastWrite, abandon) })()
	for open, taken := true, 0; open; {
		var l lot
		var late bool
		open, late = gather(lines, &l, pipe)
		if s.live = s.live || late; err != nil {
			continue // the reader must end
		}
		refusal := s.cutAtRefused(&l, taken)
		taken += len(l.lines)
		if err = cmp.Or(s.commit(writing, &l, "events-"+rand.Text()), refusal); err != nil {
			stop()
		}
	}
	if err == nil && readErr != nil && ctx.Err() != nil {
		return errors.Join(context.Cause(ctx), ctx.Err())
	}
	if err == nil {
		return readErr
	}
	return err
}

// openInput opens a file or standard input, whose reads end with ctx. Unlike a value, a log may grow while it is read.
func openInput(ctx context.Context, a *cli.App, name string) (io.ReadCloser, error) {
	if name == "-" {
		if cli.IsTerminal(a.In) {
			a.Talk("Type one event on each line; end with Ctrl-D.")
		}
		return cli.UntilDone(ctx, a.In), nil
	}
	if info, err := os.Stat(name); err != nil || !info.Mode().IsRegular() {
		return cli.OpenInput(ctx, name)
	}
	f, err := os.Open(name)
	if err != nil {
		return nil, err
	}
	return struct {
		io.Reader
		io.Closer
	}{cli.UntilDone(ctx, f), f}, nil
}

// gather fills a lot, and reports whether more lines may come. From a pipe it takes what comes soon after the first line, and
// reports whether that time has run out.
func gather(lines <-chan []byte, l *lot, pipe bool) (open, late bool) {
	var due <-chan time.Time
	for !l.full() {
		select {
		case line, open := <-lines:
			if !open {
				return false, false
			}
			if l.add(line); due == nil && pipe {
				due = time.After(linger)
			}
		case <-due:
			return true, true
		}
	}
	return true, false
}
