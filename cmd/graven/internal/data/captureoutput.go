package data

import (
	"errors"
	"io"
	"os"
	"path/filepath"

	"graven/cmd/graven/internal/cli"
	"graven/internal/util/spool"
)

// outputFiles keeps the output of a captured command in a temporary directory until it is recorded.
type outputFiles struct {
	dir     string
	encrypt bool // the class is encrypted, so the files are too
	files   map[string]*os.File
	spools  map[string]*spool.File
}

func newOutputFiles(encrypt bool) (*outputFiles, error) {
	dir, err := cli.MakeTempDir("graven-capture-")
	return &outputFiles{dir, encrypt, map[string]*os.File{}, map[string]*spool.File{}}, err
}

// create returns the writer of a new output.
func (o *outputFiles) create(name string) (io.Writer, error) {
	file := name
	if o.encrypt {
		file += ".encrypted"
	}
	f, err := os.Create(filepath.Join(o.dir, file))
	if err != nil {
		return nil, err
	}
	if o.files[name] = f; !o.encrypt {
		return f, nil
	}
	o.spools[name] = spool.New(f)
	return o.spools[name], nil
}

// read returns an output from its start.
func (o *outputFiles) read(name string) (io.Reader, error) {
	if o.encrypt {
		return o.spools[name].Reader(), nil
	}
	_, err := o.files[name].Seek(0, io.SeekStart)
	return o.files[name], err
}

// keep leaves the outputs in the directory in clear text, for a person, since the keys end with the process.
func (o *outputFiles) keep() (err error) {
	for name, s := range o.spools {
		f, createErr := os.Create(filepath.Join(o.dir, name))
		if err = errors.Join(err, createErr); createErr == nil {
			_, copyErr := io.Copy(f, s.Reader())
			err = errors.Join(err, copyErr, f.Close(), os.Remove(o.files[name].Name()))
		}
	}
	return errors.Join(err, o.close())
}

// keepEncrypted is keep for outputs that must never be on a disk in clear text. It prints their keys, where the outputs
// themselves were shown.
func (o *outputFiles) keepEncrypted(a *cli.App) (err error) {
	for name, s := range o.spools {
		f, createErr := os.Create(filepath.Join(o.dir, name+".aes"))
		if err = errors.Join(err, createErr); createErr == nil {
			key := spool.NewKey()
			_, copyErr := io.Copy(f, key.Reader(s.Reader()))
			err = errors.Join(err, copyErr, f.Close(), os.Remove(o.files[name].Name()))
			a.Talk("To read the command's %s: openssl enc -d -aes-256-ctr -K %x -iv %032d -in %s", name, key[:], 0, cli.Quote(f.Name()))
		}
	}
	return errors.Join(err, o.close())
}

// remove deletes the directory.
func (o *outputFiles) remove() error { return errors.Join(o.close(), os.RemoveAll(o.dir)) }

func (o *outputFiles) close() (err error) {
	for _, f := range o.files {
		err = errors.Join(err, f.Close())
	}
	return err
}
