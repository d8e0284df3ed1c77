package main

import (
	"crypto/rand"
	"errors"
	"strings"
	"testing"
	"time"

	"graven/cmd/graven/internal/cli"
	"graven/internal/engine/base"
	"graven/internal/engine/store"
	"graven/internal/engine/vault"
	"graven/internal/format/record/retention"
	"graven/internal/format/retain"
	"graven/internal/maintenance/retentionadmin"
	"graven/internal/maintenance/scrub"
	"graven/internal/server"
	"graven/internal/storage/fsx/osfs"
	"graven/internal/testkit/tally"
)

// approveCommandIn returns the command with which a refusal ends.
func approveCommandIn(refusal string) string {
	_, command, _ := strings.Cut(refusal, retain.ApproveCommand)
	command, _, _ = strings.Cut(strings.ReplaceAll(command, "'", ""), "\n")
	command, _, _ = strings.Cut(command, " #")
	return "retention approve " + command
}

// makesDue requires that a change's dry run, its refusal, its approval and its result all have a line.
func (v adminVault) makesDue(change, line string) {
	v.t.Helper()
	v.as("alice", cli.ExitOK, change+" --dry-run", line)
	v.as("carol", cli.ExitOK, approveCommandIn(v.as("alice", cli.ExitDenied, change, line)), line)
	v.as("alice", cli.ExitOK, change, line)
}

func TestRuleChangesNameTheRowsThatExpire(t *testing.T) {
	tally.FromCI(t)
	setup := []string{"retention set brief --keep 1d --encrypt", "retention set clear --keep 1d", "retention set cases --keep 1y --from-event --encrypt"}
	for _, table := range []string{"bound", "late", "altered", "waiting", "moved"} {
		setup = append(setup, strings.ReplaceAll("sql CREATE TABLE @ (id int PRIMARY KEY, who text); INSERT INTO @ VALUES (1, 'ann'), (2, 'bob')", "@", table))
	}
	setup = append(setup, "sql CREATE TABLE empty (id int PRIMARY KEY); ALTER TABLE waiting SET (class = cases, data_subject = who)", "retention approvers carol")
	inStoreAndServer(t, setup, func(v adminVault, served bool) {
		v.as("alice", cli.ExitOK, "retention bind brief --prefix p/", "no existing data due")
		v.as("alice", cli.ExitOK, "retention bind clear --table late", "no existing data due")
		v.makesDue("retention set clear --encrypt", "table late: 2 current rows")
		v.makesDue("retention event --data-subject ann", "table waiting: 1 current row")
		v.makesDue("retention event --table waiting", "table waiting: 1 current row")
		if !served { // that server has no SQL
			v.as("alice", cli.ExitOK, "retention bind brief --table empty", "no existing data due")
			v.makesDue("retention bind brief --table bound --subject-column who", "table bound: 2 current rows")
			v.vars["SQL"] = "ALTER TABLE altered SET (class = brief); ALTER TABLE altered RENAME TO renamed"
			v.as("carol", cli.ExitOK, approveCommandIn(v.as("alice", cli.ExitDenied, "sql $SQL")), "table altered: 2 current rows")
			v.as("alice", cli.ExitOK, "sql $SQL")
			v.as("alice", cli.ExitOK, "retention bind brief --table unused", "no existing data due")
			v.vars["SQL"] = "ALTER TABLE moved RENAME TO unused"
			v.as("carol", cli.ExitOK, approveCommandIn(v.as("alice", cli.ExitDenied, "sql $SQL")), "table moved: 2 current rows")
			v.as("alice", cli.ExitOK, "sql $SQL")
		}
		v.as("carol", cli.ExitOK, `retention approve override lifecycle {"v":1,"prune":[{"prefix":"","after":"none","expireDays":3}]}`, "deleted after 3 days")
		v.as("carol", cli.ExitOK, "retention approve override lock/default:governance/1d", "governance mode for 1d")

		v.as("carol", cli.ExitOK, approveCommandIn(v.as("alice", cli.ExitDenied, "retention approvers --off")))
		v.as("alice", cli.ExitOK, "grant revoke "+server.TokenCredential(v.vars["carol"]))
		v.as("alice", cli.ExitDenied, "retention approvers --off", "no longer counts")
		v.as("alice", cli.ExitOK, "retention list -o json", `"endedApprovals":[`)
	})
}

func TestATableInheritsNoEventUnnoticed(t *testing.T) {
	tally.FromCI(t)
	setup := []string{"retention set cases --keep 1y --from-event --encrypt"}
	for _, table := range []string{"old", "renamed", "bound", "altered"} {
		setup = append(setup, strings.ReplaceAll("sql CREATE TABLE @ (id int PRIMARY KEY, who text, other text) WITH (class = cases, data_subject = who); INSERT INTO @ VALUES (1, '@', 'old')", "@", table))
	}
	setup = append(setup, "retention event --table old", "retention event --data-subject old", "sql DROP TABLE old", "retention approvers carol")
	inStoreAndServer(t, setup, func(v adminVault, served bool) {
		if served { // that server has no SQL
			v.as("alice", cli.ExitDenied, "retention bind cases --table bound --subject-column other", "table bound: 1 current row")
			return
		}
		v.vars["SQL"] = "ALTER TABLE renamed RENAME TO old"
		v.as("alice", cli.ExitDenied, "sql $SQL", "would start the periods")
		v.makesDue("retention event --table renamed", "table renamed: 1 current row")
		v.as("alice", cli.ExitDenied, "sql $SQL", "too early") // the earlier event would still count
		v.vars["SQL"] = "ALTER TABLE renamed RENAME TO fresh"
		v.as("alice", cli.ExitOK, "sql $SQL")
		v.makesDue("retention bind cases --table bound --subject-column other", "table bound: 1 current row")
		v.vars["SQL"] = "ALTER TABLE altered SET (data_subject = other)"
		v.as("carol", cli.ExitOK, approveCommandIn(v.as("alice", cli.ExitDenied, "sql $SQL")), "table altered: 1 current row")
		v.as("alice", cli.ExitOK, "sql $SQL")
	})
}

func TestSignedDisposalExpiresObjects(t *testing.T) {
	t.Parallel()
	tally.FromCI(t)
	v := newSigningVault(t)
	v.dir = t.TempDir()
	v.vars["GRAVEN_STORE"] = v.dir
	disk, err := osfs.Open(v.dir)
	cli.Must(err)
	lastWeek := base.Host{Disk: disk, Rand: rand.Reader, Now: func() time.Time { return time.Now().AddDate(0, 0, -7) }}
	store, err := store.Create(t.Context(), lastWeek, base.CreateOptions{}, base.Options{}, scrub.New)
	cli.Must(err)
	opened, err := store.Vault(t.Context(), "main")
	cli.Must(err)
	tx := &vault.Tx{}
	tx.Put([]byte("logs/a"), vault.Bytes([]byte("a")), vault.PutOptions{})
	cli.Must(retentionadmin.SetPruneRules(tx, []retention.PruneRule{{Prefix: "logs/", ExpireDays: 1}}))
	_, err = opened.Commit(t.Context(), tx)
	cli.Must(errors.Join(err, store.Close(), disk.Close()))
	v.must("retention set other")
	v.must("retention confirm-clock")
	v.vars["KEY"] += ".new"
	v.must("policy set --others refuse --key officer=" + v.must("keygen officer --out $KEY"))
	v.serve()
	if report := v.must("dispose -o json" + asOfficer); !strings.Contains(report, `"deleted":1`) {
		t.Errorf("the report is %s", report)
	}
	v.refuses("get logs/a", "deleted")
}
