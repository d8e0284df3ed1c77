package trust

import (
	"context"
	"crypto/x509"
	"io"

	"graven/cmd/graven/internal/cli"
	"graven/proof/tsa"
)

// maxRootsFile bounds a file of certificates in bytes.
const maxRootsFile = 4 << 20

// readTSARoots returns the certificates in the files given with --tsa-root, or nil if no file was given.
func readTSARoots(ctx context.Context, names []string) (roots []*x509.Certificate, err error) {
	for _, name := range names {
		if name == "" {
			return nil, cli.Usage("--tsa-root is empty")
		}
		f, err := cli.OpenInput(ctx, name)
		if err != nil {
			return nil, err
		}
		file, err := io.ReadAll(io.LimitReader(f, maxRootsFile+1))
		f.Close()
		if err != nil {
			return nil, err
		}
		if len(file) > maxRootsFile {
			return nil, cli.Usage("--tsa-root %s: it is larger than %s", name, cli.FormatBytes(maxRootsFile))
		}
		certs, err := tsa.ParseCertificates(file)
		if err != nil {
			return nil, cli.Usage("--tsa-root %s: %w", name, err)
		}
		roots = append(roots, certs...)
	}
	return roots, nil
}
