package main

import (
	"cmp"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"graven/cmd/graven/internal/cli"
	"graven/internal/testkit/tally"
)

// flagSamples has the arguments of a working call of each command, for the files of newFlagFixture.
// A flag that matters only next to other flags needs a further sample.
var flagSamples = map[string][]string{
	"init": {"--store $D/new"}, "vault": {""}, "vault list": {""}, "vault create": {"second"}, "status": {""}, "checkpoint": {""},
	"key": {""}, "key rotate": {""}, "key handover": {""}, "key decrypt": {""}, "key encrypt": {"--new-passphrase-file $D/secret"},
	"vault close": {"main"}, "vault remove": {"main"},
	"policy": {""}, "policy show": {""}, "policy set": {"--once x/"}, "keygen": {"bob --out $D/new"},
	"authority": {""}, "authority show": {""}, "authority propose": {"--out $D/new --add @$D/ann.vkey"},
	"authority sign": {"$D/proposal --sign $D/ann.skey"}, "authority apply": {"$D/proposal"},
	"witnesses": {""}, "witnesses set": {"$D/policy"}, "witnesses clear": {""},

	"put": {"a $D/value"}, "append": {"$D/value"}, "delete": {"a", "absent"}, "apply": {"$D/ops"}, "capture": {"run -- true"},
	"get": {"a"}, "list": {""}, "history": {"a"}, "diff": {"--from 2"}, "find": {"$D/value"}, "log": {""}, "show": {"2"},
	"sql": {"$SQL", "$WRITE"}, "import": {"$D/tree --prefix tree/"}, "export": {"$D/new"},
	"load": {"t $D/rows.csv --create --key name"},

	"events": {""}, "events list": {""}, "events add": {"new /dev/null"}, "events set": {"new"}, "events search": {"app"},

	"prove": {"a"}, "verify": {"$D/proof --vkey @$D/log.vkey"}, "check": {""}, "rebuild": {""}, "reads": {""},
	"snapshot": {""}, "snapshot list": {""}, "snapshot make": {""}, "snapshot drop": {"1"}, "snapshot verify": {""},

	"retention": {""}, "retention list": {""}, "retention set": {"new --keep 1d"}, "retention show": {"a"},
	"retention extend": {"--key a --until 2999-01-01"}, "retention event": {"--key account"}, "retention confirm-clock": {""},
	"retention bind": {"people --prefix new/"}, "retention unbind": {"--prefix bound/inner/"},
	"retention coverage": {""}, "retention approvers": {"admin"}, "retention approve": {"release hold/case"},
	"hold": {""}, "hold list": {""}, "hold confirm": {""}, "hold place": {"new --key a --reason r"}, "hold release": {"case --reason r"},
	"shred": {"--expired", "--data-subject ann"}, "dispose": {""}, "keyring": {""}, "keyring status": {""}, "keyring rotate": {""},
	"keyring backup": {"$D/new --recovery-key " + recoveryPub}, "keyring restore": {"$D/keyring --recovery-key " + recoveryKey}, "keyring forget": {"absent"}, "keyring write-off": {"--reason r -o json", "--dry-run"},

	"timestamp": {""}, "timestamp status": {""}, "timestamp roots": {""}, "timestamp set": {"--every 2d"}, "timestamp off": {""},
	"timestamp now": {""}, "timestamp renew": {""}, "evidence": {"a --out $D/ers"},

	"anchor": {""}, "anchor status": {""}, "anchor list": {""}, "anchor set": {"--every 2d"}, "anchor now": {""}, "anchor off": {""},

	"backup": {"$D/new"}, "restore": {"$D/backup --store $D/new --recovery-key " + recoveryKey}, "adopt": {"--nothing-newer --store $D/restored"},
	"recall": {""},
	"repair": {"--from $D/backup", "--from $URL --token-file $D/secret"},
	"sync":   {"$D/store $D/new", "$URL $D/new --token-file $D/secret"},
	"fetch":  {"$URL a --as copy --vkey @$D/log.vkey --source-token-file $D/secret"},

	"lane": {""}, "lane status": {""}, "lane conflicts": {""}, "lane origin": {"from-lane"}, "lane merge": {"$D/lane"},
	"lane resolve": {"$CONFLICT --take home"}, "lane send": {"files:$D/tree --store $D/lane"},
	"lane init":    {"--home $D/store --store $D/new", "--home $URL --store $D/new --token-file $D/secret"},
	"lane import":  {"$D/lane --store $D/second"},
	"lane refresh": {"--store $D/lane", "--store $D/lane --home $URL --token-file $D/secret"},

	"grant": {"bob --role read"}, "grant list": {""}, "grant revoke": {"cert:dns:ann"}, "grant tenant-key": {"acme --token-file $D/secret"},
	"serve":   {"--listen 127.0.0.1:0 --drain 0s --token-file $D/secret"},
	"witness": {"--dir $D/new --logs $D/policy --name w --listen 127.0.0.1:0"},
	"mirror":  {"--dir $D/new --logs $D/policy --name m --listen 127.0.0.1:0"},
	"signer":  {"--dir $D/keys --socket $D/s"}, "signer accept": {"--dir $D/keys $D/checkpoint"},

	"cluster": {"--server $URL"}, "cluster status": {"--server $URL"}, "cluster members": {"--server $URL"},
	"cluster remove": {"n --server $URL"}, "cluster transfer": {"--server $URL"},
	"cluster move-vault": {"main 1 --server $URL"}, "cluster residency": {"main --server $URL"},
	"cluster address": {"n 127.0.0.1:1 --server $URL"}, "cluster new": {"$D/new --node n=127.0.0.1:1"},
	"cluster renew": {"$D/cluster/n --authority $D/cluster/authority"},
	"cluster add":   {"m --address 127.0.0.1:2 --authority $D/cluster/authority --out $D/new --server $URL"},

	"version": {""},
}

// flagProbes are values for flags on which the default value for their type has no effect.
var flagProbes = map[string]string{
	"output": "json", "vault": "other", "actor": "ann", "read-for": "audit", "read-case": "c17", "list from": "b",
	"load null": "a", "load create": "false", "events search limit": "1", "events search unique": "id",
}

// unseenFlags have an effect that one short run does not show. Other tests cover them.
var unseenFlags = map[string]string{
	"sql-read-committed":                 "needs a SQL client",
	"reason":                             "is stored in a value, not in the log",
	"retention set no-officers":          "needs a class with officers",
	"retention set free-expired":         "needs a class that keeps its expired values",
	"require-subject":                    "is stored in a value, not in the log",
	"keyring backup forget-recovery-key": "needs a backup under another recovery key",
	"backup take-over":                   "needs the backup of another copy",
	"keyring backup take-over":           "needs the backup of another copy",
	"keyring write-off actor":            "needs a lost key",
	"keyring write-off sign":             "needs a lost key",
	"vault remove source-lost":           "needs a mirror",
	"vault remove actor":                 "is in a log that is deleted",
	"vault remove tsa-credentials":       "needs a vault with an authority",
	"dispose actor":                      "needs a block that can be freed",
	"policy set timestamps":              "is stored in a value, not in the log",
	"policy set authorship":              "is stored in a value, not in the log",
	"status check":                       "needs a vault that needs attention",
	"shred tsa-credentials":              "needs a vault with an authority",
	"dispose tsa-credentials":            "needs a vault with an authority",
	"anchor-token-file":                  "needs a vault that anchors in a Graven server",
	"no-color":                           "needs a terminal",
	"memory":                             "changes only the speed",
	"lock-wait":                          "needs a locked store",
	"passphrase-command":                 "a reader runs it only for an encrypted key",
	"master-key-command":                 "a reader runs it only for an encrypted value",
	"signer-socket":                      "needs a vault without its keys",
	"trust-first-key":                    "needs a server that is not known",
	"trust-erasures":                     "needs an erasure that cannot be proven",
	"name":                               "only changes a new key",
	"init if-missing":                    "needs an existing store",
	"backup verify":                      "needs a damaged backup",
	"restore salvage":                    "needs a damaged backup",
	"check quick":                        "needs a damaged value",
	"find scan":                          "gives the same answer, unless the index or the server omits a record",
	"diff sql":                           "needs changes made in SQL",
	"show all":                           "needs changes made in SQL",
	"capture env":                        "is stored in a value, not in the log",
	"grant prefix":                       "is stored in a value, not in the log",
	"policy set once":                    "is stored in a value, not in the log",
	"future":                             "needs a selection without values, which is refused without it",
	"new-region":                         "needs a --region that is new",
	"no-metadata":                        "needs a tree with metadata",
	"public-logs":                        "needs a request to the server",
	"fetch overwrite":                    "needs a value under the name of the copy",
	"events add follow":                  "does not end",
	"events search follow":               "does not end",
	"list follow":                        "does not end",
	"load round":                         "needs a table whose column has a scale",
	"load again":                         "needs an earlier load",
	"load resume":                        "needs an earlier load",
}

// TestEveryFlagHasAnEffect runs each command with and without each of its flags. The flag must change
// the exit code, the output, the files or the requests. A note that it has no effect is such a
// change, so this also finds a row of flagUses that claims too much, and with it a flag that the help
// lists in vain.
func TestEveryFlagHasAnEffect(t *testing.T) {
	tally.FromCI(t)
	// Not parallel: the signer sets the process's umask.
	fixture := newFlagFixture(t)
	cli.Must(os.WriteFile(filepath.Join(string(fixture), "rows.csv"), []byte("id,name\n1, a\n2,a\n"), 0o600))
	for i, cmd := range runnableCommands() {
		name := commandName(cmd)
		use, _ := flagUseOf(cmd)
		if use.always == "" {
			continue // help texts and the demo, for which every global flag gets a note
		}
		if name == "cluster policy" || name == "cluster recover" || name == "cluster sign-changes" || name == "audit" {
			continue // the first three need real nodes, and audit takes random samples; they have tests of their own
		}
		if name == "evict" || name == "ingest" {
			continue // they need a bucket, or another database; see interop and bench
		}
		if flagSamples[name] == nil {
			t.Errorf("flagSamples has no call of %s", name)
		} else if tally.Chosen(i, tally.RareCases(32, 16, 1, 1)) {
			t.Run(name, func(t *testing.T) { checkFlagEffects(t, fixture, cmd, use) })
		}
	}
}

func checkFlagEffects(t *testing.T, fixture flagFixture, cmd *cobra.Command, use flagUse) {
	name := commandName(cmd)
	modes := []string{""}
	if use.remote != "" {
		modes = append(modes, "--server $URL")
	}
	for _, mode := range modes {
		without := map[string]string{}
		for _, sample := range flagSamples[name] {
			without[sample] = repeatableOutcome(t, fixture, name, mode, sample)
			if !strings.HasPrefix(without[sample], "exit code 0") && sample != "absent" {
				t.Errorf("the sample %q %s fails: %.300s", sample, mode, without[sample])
			}
		}
		try := func(f *pflag.Flag) {
			if unseenFlags[f.Name] != "" || unseenFlags[name+" "+f.Name] != "" || f.Name == "help" || f.Hidden && cli.Resolve(f) != f {
				return
			}
			if f.Name == "output" && strings.Contains(without[flagSamples[name][0]], "stdout: \n") {
				return // there is no output to format
			}
			probe := "--" + f.Name + "=" + cmp.Or(flagProbes[name+" "+f.Name], flagProbes[f.Name], probeFor(f))
			if !slices.ContainsFunc(flagSamples[name], func(sample string) bool {
				return fixture.outcome(t, name, mode, sample, probe) != without[sample]
			}) {
				t.Errorf("graven %s %s %s is accepted and ignored:\n%.300s", name, mode, probe, without[flagSamples[name][0]])
			}
		}
		cmd.LocalFlags().VisitAll(try)
		cmd.InheritedFlags().VisitAll(func(f *pflag.Flag) {
			if listsFlag(use.always+" "+map[bool]string{true: use.local, false: use.remote}[mode == ""], f.Name) {
				try(f)
			}
		})
	}
}

// repeatableOutcome returns an outcome that two equal calls share. Without one, any flag would seem to
// have an effect. A single call may stand out, for example by a progress line on a slow machine.
func repeatableOutcome(t *testing.T, fixture flagFixture, name, mode, sample string) string {
	var seen []string
	for range 4 {
		outcome := fixture.outcome(t, name, mode, sample)
		if slices.Contains(seen, outcome) {
			return outcome
		}
		seen = append(seen, outcome)
	}
	t.Fatalf("equal calls differ:\n%s", strings.Join(seen, "\n----\n"))
	return ""
}

// probeFor returns a value that the flag's parser accepts.
func probeFor(f *pflag.Flag) string {
	switch kind := f.Value.Type(); {
	case kind == "bool":
		return map[string]string{"true": "false", "false": "true"}[f.DefValue]
	case kind == "duration":
		return "-1s"
	case strings.HasPrefix(kind, "uint"):
		return "999"
	case strings.HasPrefix(kind, "int"), strings.HasPrefix(kind, "float"):
		return "-1"
	}
	return "/dev/null/probe" // as a file name, it can be neither read nor created
}

func TestAuthorshipFlagChangesThePolicy(t *testing.T) {
	l := newTreeLab(t)
	const allowed = "require_reason"
	before := l.ok("policy show").out
	l.ok("policy set --authorship")
	if after := l.ok("policy show").out; strings.Contains(before, allowed) || !strings.Contains(after, allowed) {
		t.Errorf("before:\n%safter:\n%s", before, after)
	}
}
