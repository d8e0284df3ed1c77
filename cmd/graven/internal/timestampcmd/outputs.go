package timestampcmd

import (
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"syscall"

	"graven/cmd/graven/internal/cli"
	"graven/cmd/graven/internal/target"
	"graven/internal/format/notice"
)

// outputs are the files that graven evidence writes. Each may be empty.
type outputs struct{ record, data, token string }

type namedFile struct{ flag, name string }

// check refuses, before anything is written, an output that would replace another file of this command or reach a terminal.
func (o *outputs) check(a *cli.App) error {
	if o.record == "" && !a.JSON() && cli.ReachesTerminal(a.Out) {
		return cli.Usage("an evidence record is binary, so it is not written to a terminal; name a file with --out FILE")
	}
	c := &a.Conf
	taken := []namedFile{
		{"--token-file", c.TokenFile},
		{"--passphrase-file", c.PassphraseFile},
		{"--master-key-file", c.MasterKeyFile},
		{"--tsa-credentials", c.TSACredentials},
		{"--sign", c.Sign},
		{"--server-ca", c.ServerCA},
		{"--client-cert", c.ClientCert},
		{"--client-key", c.ClientKey},
		{"--config", c.File},
	}
	taken = append(taken, namedFile{"--vkey", c.Env.ExpandHome(strings.TrimPrefix(c.LogKey, "@"))})
	for _, out := range []namedFile{{"--out", o.record}, {"--data", o.data}, {"--token", o.token}} {
		if out.name == "" {
			continue
		}
		for _, other := range taken {
			if other.name != "" && sameFile(out.name, other.name) {
				return cli.Usage("%s %s is also the file of %s; choose another name", out.flag, out.name, other.flag)
			}
		}
		if err := checkOutput(a, out); err != nil {
			return err
		}
		taken = append(taken, out)
	}
	return nil
}

func checkOutput(a *cli.App, out namedFile) error {
	dir := filepath.Dir(out.name)
	if _, err := os.Stat(dir); err != nil {
		return fmt.Errorf("%s %s: %w", out.flag, out.name, err)
	}
	info, err := os.Stat(out.name)
	switch {
	case out.name == "-", err == nil && isFileOf(a.Out, info):
		return cli.Usage("%s %s: standard output is in use; name a file, or leave out --out to get the evidence record there", out.flag, out.name)
	case err == nil && info.IsDir():
		return cli.Usage("%s %s is a directory; expected a file name", out.flag, out.name)
	case err == nil && info.Mode()&os.ModeCharDevice != 0 && isTerminal(out.name):
		return cli.Usage("%s %s is a terminal, and the output is binary; name a file", out.flag, out.name)
	case err == nil && info.Mode().IsRegular() && info.Size() > 0 && out.flag != "--data" && !beginsLikeDER(out.name):
		return cli.Usage("%s %s would replace a file of another kind; choose another name, or remove that file", out.flag, out.name)
	}
	return cli.Outside(out.flag, dir)
}

// beginsLikeDER reports whether a file may be an earlier evidence record or token, which is a long ASN.1 sequence.
func beginsLikeDER(name string) bool {
	f, err := os.Open(name)
	if err != nil {
		return false
	}
	defer f.Close()
	var head [2]byte
	_, err = io.ReadFull(f, head[:])
	return err == nil && head[0] == 0x30 && head[1] >= 0x80
}

// isFileOf reports whether a stream writes to a file. Everything may be sent to the null device.
func isFileOf(stream io.Writer, file os.FileInfo) bool {
	f, ok := stream.(*os.File)
	if !ok || file.Mode()&os.ModeCharDevice != 0 {
		return false
	}
	info, err := f.Stat()
	return err == nil && os.SameFile(info, file)
}

func isTerminal(name string) bool {
	f, err := os.OpenFile(name, os.O_WRONLY|syscall.O_NOCTTY|syscall.O_NONBLOCK, 0)
	if err != nil {
		return false // writing to it says what is wrong
	}
	defer f.Close()
	return cli.ReachesTerminal(f)
}

// sameFile also compares names of files that do not exist yet.
func sameFile(x, y string) bool {
	return x != os.DevNull && (cli.Same(x, y) || filepath.Base(x) == filepath.Base(y) && cli.Same(filepath.Dir(x), filepath.Dir(y)))
}

// write verifies the evidence for a value, and then writes each file whole or not at all.
func (o *outputs) write(ctx context.Context, a *cli.App, at string, find findValue) error {
	return target.WithLedgerAt(ctx, a, at, func(v target.Ledger, w target.View) error {
		value, err := find(w)
		if err != nil {
			return err
		}
		p, err := prove(ctx, a, v.Timestamps(), value)
		if err != nil {
			return err
		}
		if o.data != "" { // first, because it is the one that the vault may fail to give
			data, err := p.data()
			if err == nil {
				err = cli.WriteFile(ctx, o.data, data)
			}
			if err != nil {
				return fmt.Errorf("--data: nothing was written: %w", err)
			}
		}
		if o.token != "" {
			if err := cli.WriteFile(ctx, o.token, cli.BytesTo(p.token)); err != nil {
				return err
			}
		}
		if o.record != "" {
			if err := cli.WriteFile(ctx, o.record, cli.BytesTo(p.Record)); err != nil {
				return err
			}
			p.Record = nil
		}
		if p.Encrypted {
			a.Talk("note: the value is encrypted, so the evidence is about its ciphertext, and --data writes the ciphertext. "+
				"To verify the plaintext, the verifier also needs the output of: %s", notice.Run("graven get KEY --value-key"))
		}
		if o.record != "" || a.JSON() {
			return a.Print(p, p.print)
		}
		p.print(a.Err)
		_, err = a.Out.Write(p.Record)
		return err
	})
}
