package cli

import (
	"context"
	"crypto/x509"
	"errors"
	"io"

	"graven/internal/format/proof/tsa"
)

// ReadTSARoots reads the certificates of the files of --tsa-root, in PEM or DER.
func ReadTSARoots(ctx context.Context, names ...string) (roots []*x509.Certificate, err error) {
	for _, name := range names {
		if name == "" {
			return nil, Usage("--tsa-root is empty; is a shell variable not set?")
		}
		if IsDirectory(name) {
			return nil, Usage("--tsa-root %s is a directory; expected a file with certificates", name)
		}
		f, err := OpenInput(ctx, name)
		if err != nil {
			return nil, err
		}
		file, err := io.ReadAll(io.LimitReader(f, maxListFile+1))
		if err = errors.Join(err, f.Close()); err != nil {
			return nil, InFile(name, err)
		}
		if len(file) > maxListFile {
			return nil, Usage("--tsa-root %s is larger than %s", name, FormatBytes(maxListFile))
		}
		certs, err := tsa.ParseCertificates(file)
		if err != nil {
			return nil, Usage("--tsa-root %s: %w", name, err)
		}
		roots = append(roots, certs...)
	}
	return roots, nil
}
