package main

import (
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/iotest"

	"graven/cmd/graven/internal/cli"
	"graven/internal/format/record"
	"graven/internal/testkit/tally"
)

// signingVault is a vault into which only the actor "officer" can write. Commands are lines with $VARIABLES.
type signingVault struct {
	scratchStore
	vars    cli.Env
	handler http.Handler
}

const asOfficer = " --actor officer --sign $KEY"

func newSigningVault(t *testing.T) *signingVault {
	s, dir := newScratchStore(t), t.TempDir()
	v := &signingVault{scratchStore: s, vars: cli.Env{
		"GRAVEN_STORE": s.dir, "GRAVEN_TOKEN": fixtureToken, "XDG_STATE_HOME": dir,
		"DIR": dir, "KEY": filepath.Join(dir, "officer.skey"), "FILE": saveFile(t, "rows.csv", "id\n1\n"),
	}}
	v.must("policy set --others refuse --key officer=" + v.must("keygen officer --out $KEY"))
	return v
}

func (v *signingVault) serve() {
	v.vars["GRAVEN_LOG_KEY"] = logKeyOf(v.scratchStore)
	v.vars["GRAVEN_SERVER"], v.handler = serveAnchoring(v.t, v.scratchStore)
}

// try runs a command whose standard input must not be read.
func (v *signingVault) try(line string) (code int, stdout, stderr string) {
	words := strings.Fields(line)
	for i := range words {
		words[i] = os.Expand(words[i], v.vars.Get)
	}
	var out, errOut strings.Builder
	a := &cli.App{In: iotest.ErrReader(io.ErrNoProgress), Out: &out, Err: &errOut}
	if strings.HasPrefix(line, "capture") {
		a.In = strings.NewReader("")
	}
	a.Conf.Env = v.vars
	code = runApp(v.t.Context(), a, words)
	return code, out.String(), errOut.String()
}

func (v *signingVault) must(line string) string {
	v.t.Helper()
	code, stdout, stderr := v.try(line)
	if code != cli.ExitOK || strings.Contains(stderr, "no effect") {
		v.t.Fatalf("%s: exit code %d: %s", line, code, stderr)
	}
	return strings.TrimSpace(stdout)
}

func (v *signingVault) refuses(line, why string) {
	v.t.Helper()
	if code, _, stderr := v.try(line); code == cli.ExitOK || !strings.Contains(stderr, why) {
		v.t.Errorf("%s: exit code %d, expected a refusal with %q: %s", line, code, why, stderr)
	}
}

// signedWrites run in this order. Each must add a record of the officer, which the policy accepts only if it is signed.
var signedWrites = []struct{ command, args string }{
	{"put", "a $FILE"},
	{"put", "large $LARGE"},
	{"append", "$FILE"},
	{"delete", "a"},
	{"apply", "$OPS"},
	{"capture", "run -- true"},
	{"import", "$TREE"},
	{"events add", "app $FILE"},
	{"events set", "app --time-field at"},
	{"fetch", "$OTHER a --as fetched --vkey $OTHER_KEY --source-token-file $TOKEN"},
	{"lane merge", "$DIR/lane --vkey $LANE_KEY"},
	{"lane resolve", "$CONFLICT --take lane"},
	{"grant", "reader --role read --cert host --expires 1d --table t=insert"},
	{"grant revoke", "cert:dns:host"},
	{"grant", "reader --role read --cert host"},
	{"grant revoke", "cert:dns:host"},
	{"grant", "backup --role append --s3"},
	{"retention set", "cases --keep 2y --mode governance --from-event"},
	{"retention set", "cases --keep 1y --override --reason error"},
	{"retention bind", "cases --table later"},
	{"retention unbind", "--table later --override --reason error"},
	{"hold place", "case-1 --table held --future --since 2020-01-01 --reason subpoena"},
	{"retention extend", "--prefix x --future --until 2200-01-01"},
	{"put", "case $FILE --class cases"},
	{"retention event", "--key case"},
	{"retention confirm-clock", "--reason checked"},
	{"hold place", "case-1 --data-subject ann --reason subpoena"},
	{"hold confirm", "--reason checked"},
	{"hold release", "case-1 --reason settled"},
	{"timestamp set", "--tsa $TSA --tsa-root $TSA_ROOT"},
	{"keyring write-off", "--reason fire --vault main"},
	{"shred", "--data-subject ann --reason request"},
	{"dispose", "--reason request"},
	{"timestamp off", ""},
	{"anchor set", "--log $OTHER --log-vault main --anchor-key $OTHER_KEY"},
	{"anchor off", ""},
	{"retention approvers", "officer --for release"},
	{"retention approve", "override bind/table:later"},
	{"sql", "$SQL"},
	{"load", "t $FILE"},
}

// unsignedCommands write no transaction of an actor. They read, work on files or a cluster, or write records that the
// vault's or the authority's key signs.
const unsignedCommands = "events, events list, events search, get, list, history, diff, find, show, export, prove, reads, status, log, key, checkpoint, evidence, grant list, grant tenant-key, " +
	"anchor, anchor status, anchor list, anchor now, timestamp, timestamp status, timestamp roots, timestamp now, timestamp renew, " +
	"retention, retention list, retention show, retention coverage, hold, hold list, " +
	"keyring, keyring status, keyring backup, keyring restore, keyring forget, keyring rotate, " +
	"snapshot, snapshot list, snapshot make, snapshot drop, snapshot verify, key rotate, key handover, key encrypt, key decrypt, " +
	"policy, policy show, policy set, authority, authority show, authority propose, authority apply, authority sign, " +
	"witnesses, witnesses set, witnesses clear, vault, vault list, vault create, vault close, " +
	"init, check, backup, rebuild, adopt, evict, recall, restore, repair, sync, " +
	"lane, lane init, lane refresh, lane send, lane import, lane status, lane conflicts, lane origin, " +
	"cluster, cluster status, cluster members, cluster add, cluster address, cluster remove, cluster transfer, cluster move-vault, " +
	"cluster residency, cluster sign-changes, cluster policy, cluster recover, cluster new, cluster renew, " +
	"audit, serve, witness, signer, signer accept, mirror, verify, keygen, version, demo, man, manual, " +
	"completion bash, completion fish, completion powershell, completion zsh"

func TestEveryWritingCommandHasASignedRow(t *testing.T) {
	t.Parallel()
	known := append(strings.Split(unsignedCommands, ", "), "ingest") // it needs a database, and writes as put and load do
	known = append(known, "vault remove")                            // it leaves no log to look at; the script end.txt signs it
	for _, row := range signedWrites {
		known = append(known, row.command)
	}
	for _, cmd := range runnableCommands() {
		if !slices.Contains(known, commandName(cmd)) {
			t.Errorf("add %q to signedWrites, or to unsignedCommands if it writes nothing for an actor", commandName(cmd))
		}
	}
}

// prepare creates what the rows of signedWrites refer to.
func (v *signingVault) prepare() {
	t, authority, other := v.t, newStampAuthority(v.t), newScratchStore(v.t)
	other.ok("value", "put", "a")
	v.vars["OTHER_KEY"] = logKeyOf(other)
	_, handler := serveAnchoring(t, other)
	open := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		r.Header.Set("Authorization", "Bearer "+fixtureToken) // the served vault has no token for its anchors
		handler.ServeHTTP(w, r)
	}))
	t.Cleanup(open.Close)
	v.vars["OTHER"] = open.URL
	v.vars["TSA"], v.vars["TSA_ROOT"] = authority.url, authority.root
	v.vars["TOKEN"] = saveFile(t, "token", fixtureToken)
	v.vars["LARGE"] = saveFile(t, "large", strings.Repeat("large", 300_000))
	v.vars["OPS"] = saveFile(t, "ops", `{"op":"put","key":"b","text":"1"}`)
	v.vars["TREE"] = filepath.Dir(saveFile(t, "leaf", "leaf"))
	v.vars["SQL"] = "CREATE TABLE t (id int PRIMARY KEY)"
	v.vars["ROWS"] = "CREATE TABLE people (id int PRIMARY KEY, name text) WITH (class = 'people', data_subject = name); INSERT INTO people VALUES (1, 'ann')"
	v.vars["LANE_KEY"] = v.must("--store $DIR/lane lane init --home $GRAVEN_STORE --vkey " + logKeyOf(v.scratchStore))
	v.must("--store $DIR/lane put b $FILE") // it will conflict with the row of apply
	v.must("retention set people --keep 0d --mode governance --encrypt" + asOfficer)
	v.must("put lost $FILE --class people" + asOfficer)
	lost := regexp.MustCompile(`data key ((..).{28})`).FindStringSubmatch(v.must("retention show lost"))
	cli.Must(os.Remove(filepath.Join(v.dir, "vaults/main/meta/keys/data", lost[2], lost[1]+".keys")))
	v.must("put secret $LARGE --class people --data-subject ann" + asOfficer)
	v.must("sql $ROWS" + asOfficer)
}

func TestEveryWriteCanBeSigned(t *testing.T) {
	tally.FromCI(t)
	t.Parallel()
	for _, way := range []string{"store", "server"} {
		t.Run(way, func(t *testing.T) {
			t.Parallel()
			v := newSigningVault(t)
			if v.prepare(); way == "server" {
				v.serve()
			}
			before := v.must("log --actor officer")
			for _, row := range signedWrites {
				line := row.command + asOfficer + " " + row.args
				if way == "server" && (row.command == "sql" || row.command == "load") { // the client cannot check the server's rows
					v.refuses(line, "--server")
					continue
				}
				if row.command == "lane resolve" {
					v.vars["CONFLICT"], _, _ = strings.Cut(strings.TrimPrefix(v.must("lane conflicts"), "conflict "), ":")
				}
				code, _, stderr := v.try(line)
				after := v.must("log --actor officer")
				conflict := row.command == "lane merge" && code == cli.ExitConflict
				if code != cli.ExitOK && !conflict || after == before || strings.Contains(stderr, "no effect") || strings.Contains(stderr, "several signatures") {
					t.Errorf("%s: exit code %d, new record %v: %s", line, code, after != before, stderr)
				}
				before = after
			}
			v.must("snapshot make")
			v.must("check")
		})
	}
}

func TestSignatureNeedsTheKeyAndTheRight(t *testing.T) {
	t.Parallel()
	v := newSigningVault(t)
	v.must("policy set --others allow")
	v.must("keygen officer --out $DIR/other.skey")
	reader := v.must("grant reader --role read")
	v.serve()
	v.must("retention set people --keep 0d --mode governance --encrypt" + asOfficer) // the server draws a key for this record
	before := v.must("checkpoint")
	const grant = "grant intruder --role admin"
	v.refuses(grant+" --actor officer --sign $DIR/other.skey", "has no key")
	v.refuses(grant+" --actor stranger --sign $KEY", "has no key")
	v.refuses(grant+" --sign $KEY", "requires --actor")
	v.refuses("grant revoke cert:dns:absent"+asOfficer, "absent")
	v.refuses("put a $FILE --class people"+asOfficer, "--store")
	v.vars["GRAVEN_TOKEN"] = reader
	v.refuses(grant+asOfficer, "requires admin")
	if v.must("checkpoint") != before {
		t.Error("a refused request has written")
	}
}

func TestClientSignsOnlyWhatWasAskedFor(t *testing.T) {
	t.Parallel()
	v := newSigningVault(t)
	v.serve()
	foreign, err := (&record.Op{Kind: record.OpDelete, Space: record.SpaceSystem, Key: []byte("grant/cert:dns:auditor")}).AppendRequest(nil)
	cli.Must(err)
	var old atomic.Bool
	mock := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch {
		case strings.Contains(r.Header.Get("Graven-Author"), "sig="):
			t.Errorf("the client signed a foreign draft for %s", r.URL.Path)
		case !strings.HasPrefix(r.URL.Path, "/signed/"):
			v.handler.ServeHTTP(w, r)
		case old.Load():
			http.NotFound(w, r)
		default:
			w.WriteHeader(http.StatusPreconditionRequired)
			_, _ = w.Write(foreign)
		}
	}))
	defer mock.Close()
	v.vars["GRAVEN_SERVER"] = mock.URL
	for _, line := range []string{
		"put a $FILE", "grant x --role read", "grant x --role read --s3", "grant revoke cert:dns:host", "retention set c --encrypt",
		"hold place m --prefix a --reason r", "shred --expired", "dispose", "timestamp off", "anchor off",
	} {
		old.Store(false)
		v.refuses(line+asOfficer, "was not signed")
		old.Store(true)
		v.refuses(line+asOfficer, "does not accept signed writes")
	}
}

func TestFilingIsCheckedBeforeTheValueIsRead(t *testing.T) {
	tally.FromCI(t)
	t.Parallel()
	v := newSigningVault(t)
	v.must("policy set --others allow")
	v.must("retention set old --keep 1y --mode governance")
	first := v.must("put a $FILE --class old --id once")
	v.must("retention set old --close")
	if again := v.must("put a $FILE --class old --id once"); again != first {
		t.Errorf("the retry got %q, expected %q", again, first)
	}
	v.vars["OPS"] = saveFile(t, "ops", `{"op":"put","key":"b","file":"missing","data_subject":"ann"}`)
	for _, served := range []bool{false, true} {
		if served {
			v.serve()
		}
		for _, command := range []string{"put b", "append"} {
			v.refuses(command+" --data-subject ann", "is not encrypted")
			v.refuses(command+" --class typo", "allows only")
			v.refuses(command+" --class old", "is closed")
		}
		v.refuses("apply $OPS", "is not encrypted")
	}
}

func TestGrantListShowsWhatRolesAllowInSQL(t *testing.T) {
	t.Parallel()
	v := newSigningVault(t)
	for roles, want := range map[string]string{
		"append": `["insert"]`, "audit": `["select"]`, "append,read": `["select","insert","update","delete","ddl"]`, "append --prefix a": "[]", "prove": "[]",
	} {
		v.must("grant x --cert host --role " + roles + asOfficer)
		if got := v.must("grant list -o json"); !strings.Contains(got, `"all_tables":`+want) {
			t.Errorf("%s: %s, expected %s", roles, got, want)
		}
		if _, stdout, stderr := v.try("grant list"); strings.Contains(stdout, "INSERT") || strings.Contains(stderr, "INSERT") != strings.Contains(want, "insert") {
			t.Errorf("%s: output %q, notes %q", roles, stdout, stderr)
		}
	}
}

func TestDocsSignedWrites(t *testing.T) { docsTest(t, "docs/operate/access.md") }
