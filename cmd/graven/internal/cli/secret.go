package cli

import (
	"fmt"
	"os"
	"strings"
	"syscall"
)

// ReadSecret reads a small text file that nobody else can read, without its final newline.
func ReadSecret(flag, name string) (string, error) {
	f, err := OpenSecret(flag, name)
	if err != nil {
		return "", err
	}
	defer f.Close()
	text, err := readNamedText(flag+" "+name, f, 8192)
	return strings.TrimRight(string(text), "\r\n"), err
}

// OpenSecret opens a file that nobody else can read.
func OpenSecret(flag, name string) (*os.File, error) {
	info, err := os.Stat(name)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", flag, err)
	}
	others := info.Mode().Perm() & 0o077
	if st, ok := info.Sys().(*syscall.Stat_t); ok && st.Uid == 0 {
		others &^= 0o040 // so systemd and Kubernetes hand a secret of root's to one service
	}
	if others != 0 {
		return nil, Usage("%s %s can be read or written by others (%v); fix this with chmod 600", flag, name, info.Mode().Perm())
	}
	return os.Open(name)
}
