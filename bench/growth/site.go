package main

import (
	"bytes"
	"context"
	"encoding/pem"
	"errors"
	"fmt"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"time"

	"graven/internal/format/proof/tsa/tsatest"
	"graven/internal/format/record/events"
)

const token = "the-token-of-the-growth-check-0123"

// A site is a folder with a working copy of an aged store. All commands run in it.
type site struct {
	*bench
	past
	folder    string
	authority *httptest.Server
	server    *server // nil while none runs
	addresses addresses
	n         int
}

// inputs are the files that jobs name.
var inputs = map[string]string{
	"token":       token,
	"exhibit":     "exhibit 1\n",
	"large":       strings.Repeat("x", 300_000),
	"rows.csv":    "id\n1\n2\n",
	"upsert.sql":  "PREPARE p AS INSERT INTO upserted VALUES ($1, $2), ($3, $4) ON CONFLICT (id) DO UPDATE SET n = excluded.n; EXECUTE p(1, 1, 2, 2)",
	"event.jsonl": `{"user":"u-1"}` + "\n",
	"ops.jsonl":   `{"op":"put","key":"applied","text":"1"}` + "\n",
	"slip":        "stored by mistake",
	"tree/1":      "one",
	"tree/2":      "two",
	"large.jsonl": numbered(20, `{"op":"put","key":"scans/%d","file":"large"}`),
	"notes.jsonl": numbered(70, `{"op":"put","key":"notes/%[1]d","text":"note %[1]d"}`),
	"wide.jsonl":  numbered(15_000, `{"id":%[1]d,"f%[1]d":1}`),
}

// numbered returns so many lines of a format, each with its number.
func numbered(count int, format string) string {
	var text strings.Builder
	for i := range count {
		fmt.Fprintf(&text, format+"\n", i)
	}
	return text.String()
}

func (b *bench) newSite(ctx context.Context, flags string) (_ *site, err error) {
	original, p, err := b.aged(ctx, flags)
	if err != nil {
		return nil, err
	}
	s := &site{bench: b, past: p, folder: filepath.Join(b.work, "copy-"+filepath.Base(original)), n: 3000}
	if out, err := exec.CommandContext(ctx, "cp", "-a", original, s.folder).CombinedOutput(); err != nil {
		return nil, fmt.Errorf("copy %s: %w: %s", original, err, out)
	}
	if s.addresses, err = reserveAddresses(); err != nil {
		return nil, err
	}
	authority := tsatest.New(time.Now)
	err = s.save("tsa.pem", string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: authority.Root.Raw})))
	for name, text := range inputs {
		err = errors.Join(err, s.save(name, text))
	}
	if err != nil {
		return nil, err
	}
	s.authority = httptest.NewServer(authority)
	return s, nil
}

func (s *site) close() error {
	defer s.authority.Close()
	return errors.Join(s.stopServer(), os.RemoveAll(s.folder))
}

func (s *site) save(name, text string) error {
	name = filepath.Join(s.folder, name)
	return errors.Join(os.MkdirAll(filepath.Dir(name), 0o700), os.WriteFile(name, []byte(text), 0o600))
}

// saveOutput writes what a local command prints, or the part that a pattern matches, to a file.
func (s *site) saveOutput(ctx context.Context, name, pattern, line string) error {
	_, said, err := s.command(ctx, local, line)
	if err != nil {
		return err
	}
	return s.save(name, regexp.MustCompile(pattern).FindString(said)+"\n")
}

// prepare brings the store from the simulated clock to the real one. Its first start may also build indexes.
func (s *site) prepare(ctx context.Context) error {
	return errors.Join(
		s.perform(ctx, local, "retention confirm-clock --reason test"),
		s.saveOutput(ctx, "main.vkey", `\S+`, "key"),
		s.saveOutput(ctx, "recovery.pub", `age1\w+`, "keygen --type recovery --out recovery.key"),
		s.startServer(ctx, false),
		s.settle(ctx),
		s.stopServer(),
	)
}

// prepareOffice first replaces the ager's time-stamp authority, whose port may now be that of another program.
func (s *site) prepareOffice(ctx context.Context) error {
	if err := s.perform(ctx, local, "timestamp set --tsa {tsa} --tsa-root tsa.pem", "timestamp now"); err != nil {
		return err
	}
	return errors.Join(s.prepare(ctx), s.saveOutput(ctx, "reads.vkey", `\S+`, "key --vault main.reads"))
}

func (s *site) fill(line string) string {
	return strings.NewReplacer(
		"{n}", fmt.Sprint(s.n), "{url}", "http://"+s.addresses.api, "{tsa}", s.authority.URL, "{last}", fmt.Sprint(s.Records-1),
		"{before}", fmt.Sprint(s.Before), "{record}", fmt.Sprint(s.Record), "{after}", fmt.Sprint(s.After),
		"{begin}", s.Begin.Format(time.RFC3339), "{end}", s.End.Format(time.RFC3339), "{cursor}", cursorAt(s.End),
	).Replace(line)
}

// cursorAt returns a cursor of the stream "app" whose page has the events before a time.
func cursorAt(t time.Time) string {
	t = t.UTC()
	return (&events.Cursor{Time: t, Key: []byte(events.KeyPrefix("app") + t.Format("2006-01-02T15/")), Number: 1}).String()
}

// newCommand takes nothing from the user's environment, so that no setting can point it elsewhere.
func (s *site) newCommand(ctx context.Context, words ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, s.graven, words...)
	cmd.Dir, cmd.Env = s.folder, []string{"HOME=" + s.folder, "TMPDIR=" + s.folder, "PATH=" + os.Getenv("PATH"), "GRAVEN_STORE=store"}
	return cmd
}

// command runs graven, through the server unless the way is local. A line with {url} names the server itself.
func (s *site) command(ctx context.Context, w way, line string) (c cost, said string, err error) {
	ctx, cancel := context.WithTimeout(ctx, s.limit)
	defer cancel()
	cmd := s.newCommand(ctx, wordsOf(s.fill(line))...)
	if w != local {
		key := map[bool]string{false: "main.vkey", true: "reads.vkey"}[strings.HasPrefix(line, "reads ")]
		cmd.Env = append(cmd.Env, "GRAVEN_TOKEN="+token, "GRAVEN_LOG_KEY=@"+key)
	}
	if w != local && !strings.Contains(line, "{url}") {
		cmd.Env = append(cmd.Env, s.fill("GRAVEN_SERVER={url}"))
	}
	var out bytes.Buffer
	cmd.Stdout, cmd.Stderr = &out, &out
	if c, err = runMeasured(cmd); err != nil {
		return c, out.String(), fmt.Errorf("graven %s: %w: %s", s.fill(line), errors.Join(err, ctx.Err()), lastPart(out.String()))
	}
	return c, out.String(), nil
}

func lastPart(text string) string { return strings.TrimSpace(text[max(0, len(text)-400):]) }

// perform runs steps that are not measured.
func (s *site) perform(ctx context.Context, w way, steps ...string) (err error) {
	for _, step := range steps {
		if step == pause {
			err = sleep(ctx, 3*time.Second)
		} else {
			_, _, err = s.command(ctx, w, step)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func sleep(ctx context.Context, d time.Duration) error {
	select {
	case <-ctx.Done():
		return ctx.Err()
	case <-time.After(d):
		return nil
	}
}
