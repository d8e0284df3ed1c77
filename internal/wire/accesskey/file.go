package accesskey

import (
	"crypto/rand"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"graven/internal/format/errreason"
	"graven/internal/util/durable"
	"graven/internal/util/owner"
	"graven/internal/util/private"
)

// FileName is the file of the store key, at the top of a store. Only a key backup has a copy.
const FileName = "s3.key"

const (
	filePrefix = "graven-s3-key-v1 "
	keyBytes   = 32
)

// readKey reads the store key in a directory. Its errors name no path, because clients may see them.
func readKey(dir string) ([]byte, error) {
	f, err := os.Open(filepath.Join(dir, FileName))
	if err != nil {
		return nil, fileError(err)
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return nil, fileError(err)
	}
	if private.Exposed(f.Name(), info) != 0 {
		return nil, fileError(errreason.ExposedFile.Errorf("others can read or write it (%v); fix this with chmod 600", info.Mode().Perm()))
	}
	text, err := io.ReadAll(io.LimitReader(f, 256))
	if err != nil {
		return nil, fileError(err)
	}
	digits, known := strings.CutPrefix(strings.TrimSpace(string(text)), filePrefix)
	key, err := hex.DecodeString(digits)
	if !known || err != nil || len(key) != keyBytes {
		return nil, fileError(fmt.Errorf("it is damaged or of a later version: expected %q and 64 hex digits; restore it, or delete it and grant new access keys", filePrefix))
	}
	return key, nil
}

func fileError(err error) error {
	if e, ok := errors.AsType[*fs.PathError](err); ok {
		err = e.Err
	}
	return fmt.Errorf("the store's file %s: %w", FileName, err)
}

// createKey writes a new store key. A crash leaves the whole key or none, and perhaps a temporary file.
func createKey(dir string) ([]byte, error) {
	key := make([]byte, keyBytes)
	rand.Read(key)
	toOwner := func(f *os.File, _ string) error {
		owner.Give(f)
		return nil
	}
	if err := durable.WriteFiles(dir, map[string][]byte{FileName: fmt.Appendf(nil, "%s%x\n", filePrefix, key)}, toOwner); err != nil {
		_ = os.Remove(filepath.Join(dir, FileName)) // it may not be durable, so nobody must use it
		return nil, fileError(err)
	}
	return readKey(dir) // a file system may have ignored the mode
}
