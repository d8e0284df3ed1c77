package cli

import (
	"context"
	"errors"
	"io"
	"os"

	"graven/cmd/graven/internal/files/steady"
	"graven/internal/format/notice"
	"graven/internal/util/textfile"
)

// Input opens FILE, or standard input for none or "-". Reading a regular file to its end fails if
// the file changed meanwhile.
func (a *App) Input(ctx context.Context, argv []string, i int) (io.ReadCloser, error) {
	if len(argv) <= i || argv[i] == "-" {
		if IsTerminal(a.In) {
			a.Talk("Type the value; end it with Ctrl-D.")
		}
		if f, ok := a.In.(*os.File); ok {
			if info, err := f.Stat(); err == nil && info.Mode().IsRegular() {
				return steady.NewReader(f), nil
			}
		}
		return UntilDone(ctx, a.In), nil
	}
	return OpenInput(ctx, argv[i])
}

// OpenInput opens a file that may be anything but a directory. Opening or
// reading a pipe may take for ever, so nobody need wait for either.
func OpenInput(ctx context.Context, name string) (io.ReadCloser, error) {
	type opened struct {
		f   *os.File
		err error
	}
	result := make(chan opened, 1)
	go func() {
		f, err := os.Open(name)
		result <- opened{f, err}
	}()
	var in opened
	select {
	case in = <-result:
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	if in.err != nil {
		return nil, in.err
	}
	info, err := in.f.Stat()
	switch {
	case err != nil:
		return nil, errors.Join(err, in.f.Close())
	case info.IsDir():
		return nil, errors.Join(Usage("%s is a directory; to store its files, run: %w", name, notice.Run("graven import %s", Quote(name))), in.f.Close())
	case info.Mode().IsRegular():
		return steady.NewReader(in.f), nil
	}
	return UntilDone(ctx, in.f), nil
}

// UntilDone is r until ctx ends: a read of a terminal cannot be interrupted,
// but nobody need wait for it.
func UntilDone(ctx context.Context, r io.Reader) io.ReadCloser {
	in, out := io.Pipe()
	stop := context.AfterFunc(ctx, func() { out.CloseWithError(ctx.Err()) })
	go func() {
		_, err := io.Copy(out, r)
		stop()
		out.CloseWithError(err) // nil is the end of the input
	}()
	return in
}

// ReadText reads a text file of at most limit bytes, in any form that package textfile accepts.
func ReadText(ctx context.Context, name string, limit int) ([]byte, error) {
	f, err := OpenInput(ctx, name)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	text, err := textfile.Read(f, limit)
	return text, TextError(name, err)
}

// TextError makes a file that is too long or in an unreadable encoding a usage error with its name.
func TextError(name string, err error) error {
	if long := (*textfile.LimitError)(nil); errors.As(err, &long) || errors.Is(err, textfile.ErrEncoding) {
		return Usage("%s: %w", name, err)
	}
	return err
}
