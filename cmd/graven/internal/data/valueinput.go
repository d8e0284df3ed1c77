package data

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"

	"graven/cmd/graven/internal/cli"
	"graven/internal/format/notice"
)

// valueInput is the FILE argument of put or append, or their standard input.
type valueInput struct {
	argv []string
	at   int // the position of FILE in argv

	reader  io.ReadCloser // nil until it is open
	hasData bool
}

func (in *valueInput) isFile() bool { return len(in.argv) > in.at && in.argv[in.at] != "-" }

// open does nothing if the input is open.
func (in *valueInput) open(ctx context.Context, a *cli.App) (err error) {
	if in.reader == nil {
		in.reader, err = a.Input(ctx, in.argv, in.at)
	}
	if errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("%w; give the value as a file or on standard input (echo TEXT | graven …)", err)
	}
	return err
}

func (in *valueInput) close() {
	if in.reader != nil {
		_ = in.reader.Close() // it was only read
	}
}

// keyNamesFile reports whether the only argument is a key that is also the name of a file that is not empty.
func (in *valueInput) keyNamesFile() bool {
	if in.at != 1 || len(in.argv) != 1 {
		return false
	}
	info, err := os.Stat(in.argv[0])
	return err == nil && !info.IsDir() && info.Size() > 0
}

// source returns the value. A regular file keeps its type, by which an upload avoids a copy.
func (in *valueInput) source(a *cli.App) io.Reader {
	if f, ok := a.In.(*os.File); ok {
		info, err := f.Stat()
		in.hasData = err == nil && info.Mode().IsRegular() && info.Size() > 0
	}
	if in.hasData || !in.keyNamesFile() {
		return in.reader
	}
	return in
}

func (in *valueInput) Read(p []byte) (int, error) {
	n, err := in.reader.Read(p)
	in.hasData = in.hasData || n > 0
	return n, err
}

// refuseUnread follows the reading of the value. It refuses an empty one for a key that names a file, which was probably meant.
func (in *valueInput) refuseUnread() error {
	if in.hasData || !in.keyNamesFile() {
		return nil
	}
	return cli.WithHint(cli.Usage("standard input is empty, and the key %s is also a file, which would not be read", cli.Quote(in.argv[0])),
		"To store the file, run: ", notice.Run("graven put %[1]s %[1]s", cli.Quote(in.argv[0])), "\nFor an empty value, give - as FILE.")
}

// refuseTwoFiles notices a pattern such as *.txt that a shell has expanded to two names. The first would become the key.
func (in *valueInput) refuseTwoFiles() error {
	if in.at != 1 {
		return nil
	}
	key, errKey := os.Stat(in.argv[0])
	file, errFile := os.Stat(in.argv[1])
	if errKey != nil || errFile != nil || !key.Mode().IsRegular() || !file.Mode().IsRegular() || os.SameFile(key, file) {
		return nil
	}
	return cli.WithHint(cli.Usage("the key %s is also a file, but it would get the bytes of %s", cli.Quote(in.argv[0]), cli.Quote(in.argv[1])),
		notice.Sprintf("To store several files, use %s. If you mean this key, give the value on standard input: - <%s", notice.Run("graven import DIR"), cli.Quote(in.argv[1])))
}
