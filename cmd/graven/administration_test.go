package main

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"graven/cmd/graven/internal/cli"
	"graven/internal/testkit/anchortest"
)

// adminStep is a command line and its exit code. $D is a folder with the files of newAdminFolder.
type adminStep struct {
	line string
	code int
}

// adminSteps are run in order, each list on a new store. A server starts its job as soon as it gets new settings for time
// stamps or anchors, so such a step comes last.
var adminSteps = map[string][]adminStep{
	"retention": {
		{"retention set accounts --keep 2y --from-event", cli.ExitOK}, // a server would seal the block of a short period by itself
		{"retention set accounts --keep never", cli.ExitUsage},
		{"retention bind accounts --prefix books/", cli.ExitOK},
		{"retention bind absent --prefix other/", cli.ExitNotFound},
		{"put books/1 $D/value", cli.ExitOK},
		{"retention event --key books/1", cli.ExitOK},
		{"retention extend --key books/1 --until 2999-01-01", cli.ExitOK},
		{"retention show books/1", cli.ExitOK},
		{"retention show absent", cli.ExitNotFound},
		{"retention list -o json", cli.ExitOK},
		{"retention coverage", cli.ExitOK},
		{"retention unbind --prefix absent/", cli.ExitNotFound},
		{"dispose --dry-run", cli.ExitOK},
	},
	"holds and erasure": {
		{"retention set people --encrypt", cli.ExitOK},
		{"put cv $D/value --class people --data-subject ann", cli.ExitOK},
		{"hold place case --key cv --reason r", cli.ExitOK},
		{"hold list", cli.ExitOK},
		{"shred --data-subject ann", cli.ExitDenied},
		{"hold release other --reason r", cli.ExitNotFound},
		{"hold release case --reason r", cli.ExitOK},
		{"shred --data-subject bob", cli.ExitNotFound},
		{"shred --data-subject ann", cli.ExitOK},
		{"keyring status", cli.ExitOK},
		{"keyring write-off --dry-run", cli.ExitOK},
	},
	"grants": {
		{"grant ann --role read --cert ann", cli.ExitOK},
		{"grant ann --role append --cert ann --prefix Notes/", cli.ExitOK},
		{"grant shop --table orders=select --cert shop", cli.ExitOK},
		{"grant bucket --role read --s3 --prefix Notes/", cli.ExitOK},
		{"grant bob --role king", cli.ExitUsage},
		{"grant bob", cli.ExitUsage},
		{"grant list", cli.ExitOK},
		{"grant revoke ann", cli.ExitOK},
		{"grant revoke ann", cli.ExitNotFound},
		{"grant revoke cert:dns:ann", cli.ExitNotFound},
	},
	"policy": {
		{"policy set --once notes/", cli.ExitOK},
		{"policy set --once notes/", cli.ExitUsage},
		{"put notes/a $D/value", cli.ExitDenied},
		{"policy set --key ann=@$D/ann.vkey --propose $D/proposal", cli.ExitOK},
		{"authority apply $D/proposal", cli.ExitOK},
		{"policy show", cli.ExitOK},
		{"witnesses set $D/witnesses", cli.ExitOK},
		{"witnesses", cli.ExitOK},
		{"witnesses clear", cli.ExitOK},
	},
	"authority": {
		{"key", cli.ExitOK},
		{"authority propose --add @$D/ann.vkey --remove log --out $D/proposal", cli.ExitOK},
		{"authority apply $D/proposal", cli.ExitDenied},
		{"authority sign $D/proposal --sign $D/ann.skey", cli.ExitOK},
		{"authority apply $D/proposal", cli.ExitOK},
		{"authority show", cli.ExitOK},
		{"policy set --once notes/", cli.ExitDenied},
		{"key rotate", cli.ExitDenied},
	},
	"vaults": {
		{"key rotate", cli.ExitOK},
		{"snapshot make", cli.ExitOK},
		{"snapshot drop 1", cli.ExitOK},
		{"snapshot drop 7", cli.ExitNotFound},
		{"vault create second", cli.ExitOK},
		{"vault create second", cli.ExitConflict},
		{"vault list", cli.ExitOK},
		{"vault remove main", cli.ExitDenied},
		{"vault close main", cli.ExitOK},
		{"put late $D/value", cli.ExitDenied},
		{"vault remove main --dry-run", cli.ExitOK},
	},
	"time stamps": {
		{"timestamp status", cli.ExitOK},
		{"timestamp now", cli.ExitNotFound},
		{"timestamp set --every 1d", cli.ExitUsage},
		{"timestamp set --tsa $TSA --tsa-root $ROOT", cli.ExitOK},
	},
	"anchors": {
		{"anchor status", cli.ExitOK},
		{"anchor list", cli.ExitOK},
		{"anchor now", cli.ExitNotFound},
		{"anchor set --log $LOG --anchor-key $KEY", cli.ExitOK},
	},
}

// newAdminFolder returns a folder with a store, and the files that adminSteps name.
func newAdminFolder(t *testing.T) string {
	dir := t.TempDir()
	s := scratchStore{t, filepath.Join(dir, "store")}
	vkey := s.ok("", "init")
	s.ok("one", "put", "notes/a")
	for name, text := range map[string]string{
		"value": "two", "token": fixtureToken, "log.vkey": vkey, "witnesses": "quorum none\n",
		"ann.vkey": s.ok("", "keygen", "ann", "--out", filepath.Join(dir, "ann.skey")),
	} {
		cli.Must(os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600))
	}
	return dir
}

// warningLine matches the lines of standard error that must be equal. Notes and advice may name the way.
var warningLine = regexp.MustCompile(`(?m)^warning: .*`)

// TestAdministrationOnStoreAndServer runs each step on a store, and through a server of a copy of that store.
func TestAdministrationOnStoreAndServer(t *testing.T) {
	t.Parallel()
	original, authority, otherLog := newAdminFolder(t), newStampAuthority(t), anchortest.New(t)
	for name, steps := range adminSteps {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			here, there := t.TempDir(), t.TempDir()
			copyPrivately(here, original)
			copyPrivately(there, original)
			setEnv(t, "XDG_STATE_HOME", t.TempDir()) // the copies have one key, and different histories
			_, server := startServer(t, filepath.Join(there, "store"), "serve", "--listen", "127.0.0.1:0", "--drain", "0s", "--token-file", filepath.Join(there, "token"))
			run := func(step adminStep, dir, way string) string {
				words := strings.Fields(step.line + " " + way)
				for i := range words {
					words[i] = strings.NewReplacer("$D", dir, "$TSA", authority.url, "$ROOT", authority.root, "$LOG", otherLog.URL, "$KEY", otherLog.Key).Replace(words[i])
				}
				code, stdout, stderr := runWords(t, words...)
				if code != step.code {
					t.Errorf("%s %s: exit code %d, expected %d\n%s%s", step.line, way, code, step.code, stdout, stderr)
				}
				said := stdout + strings.Join(warningLine.FindAllString(stderr, -1), "\n")
				if strings.HasPrefix(step.line, "timestamp set") { // the receipt's checkpoint may include the server's first stamp
					said = regexp.MustCompile(`size=\d+`).ReplaceAllString(said, "")
				}
				return varying.ReplaceAllString(strings.ReplaceAll(said, dir, "$D"), "…")
			}
			for _, step := range steps {
				stored := run(step, here, "--store $D/store --actor admin") // the actor of the server's own token
				served := run(step, there, "--server "+server.URL+" --token-file $D/token --vkey @$D/log.vkey")
				if stored != served {
					t.Errorf("%s\non the store:\n%s\nthrough the server:\n%s", step.line, stored, served)
				}
			}
		})
	}
}
