//go:build linux || darwin || freebsd

package main

import (
	"crypto/tls"
	"errors"
	"os"
	"strings"
	"syscall"

	"graven/internal/util/private"
	"graven/internal/util/textfile"
)

// The limits of files, in bytes, and of a token, are those of graven serve.
const (
	maxTokenFile = 8 << 10
	maxPEM       = 4 << 20
	minToken     = 16
)

// readText reads a file in any form that package textfile accepts.
func readText(name string, limit int) ([]byte, error) {
	f, err := os.Open(name)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	text, err := textfile.Read(f, limit)
	if errors.Is(err, textfile.ErrEncoding) || errors.As(err, new(*textfile.LimitError)) {
		return nil, invalid("%s: %v", name, err)
	}
	return text, err
}

func readToken(name string) (string, error) {
	info, err := os.Stat(name)
	if err != nil {
		return "", err
	}
	others := private.Exposed(name, info)
	if st, ok := info.Sys().(*syscall.Stat_t); ok && st.Uid == 0 {
		others &^= 0o040 // systemd and Kubernetes give a secret of root to a service through its group
	}
	if others != 0 {
		return "", invalid("others can read or write the token in %s (%v); fix this with chmod 600", name, info.Mode().Perm())
	}
	text, err := readText(name, maxTokenFile)
	if err != nil {
		return "", err
	}
	token := strings.TrimSpace(string(text))
	if len(token) < minToken || strings.ContainsFunc(token, func(r rune) bool { return r <= ' ' || r > '~' }) {
		return "", invalid("%s must hold one token of at least %d characters, in printable ASCII without spaces", name, minToken)
	}
	return token, nil
}

func readKeyPair(certFile, keyFile string) (tls.Certificate, error) {
	cert, certErr := readText(certFile, maxPEM)
	key, keyErr := readText(keyFile, maxPEM)
	if err := errors.Join(certErr, keyErr); err != nil {
		return tls.Certificate{}, err
	}
	pair, err := tls.X509KeyPair(cert, key)
	if err != nil {
		return pair, invalid("%v", err)
	}
	return pair, nil
}
