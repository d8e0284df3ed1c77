package server_test

import (
	"encoding/binary"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"graven/internal/server"
)

func TestTLSFilesAsPeopleSaveThem(t *testing.T) {
	t.Parallel()
	ca, dir := newAuthority(t, "servers"), t.TempDir()
	files := server.TLSFiles{Cert: filepath.Join(dir, "cert"), Key: filepath.Join(dir, "key"), ClientCAs: filepath.Join(dir, "clients")}
	pair := ca.server(t, "first")
	for form, c := range map[string]struct {
		save    func(string) string
		refusal string
	}{
		"byte order mark":  {save: func(s string) string { return "\ufeff" + s }},
		"CRLF":             {save: func(s string) string { return strings.ReplaceAll(s, "\n", "\r\n") + "\r\n" }},
		"no final newline": {save: strings.TrimSpace},
		"UTF-16": {save: func(s string) string {
			var wide []byte
			for _, r := range "\ufeff" + s {
				wide = binary.LittleEndian.AppendUint16(wide, uint16(r))
			}
			return string(wide)
		}},
		"too long": {func(s string) string { return s + strings.Repeat("x", 5<<20) }, "more than"},
	} {
		writePair(t, files, pair)
		write(t, files.ClientCAs, ca.pem)
		for _, name := range []string{files.Cert, files.Key, files.ClientCAs} {
			text, err := os.ReadFile(name)
			if err != nil {
				t.Fatal(err)
			}
			write(t, name, []byte(c.save(string(text))))
		}
		if _, err := files.Config(); (err == nil) != (c.refusal == "") || err != nil && !strings.Contains(err.Error(), c.refusal) {
			t.Errorf("%s: %v", form, err)
		}
	}
}
