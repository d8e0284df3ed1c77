package main

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"

	"graven/cmd/graven/internal/cli"
	"graven/internal/format/record/retention"
	"graven/internal/testkit/tally"
)

// adminVault has the encrypted class people, and the admins alice and carol.
type adminVault struct{ *signingVault }

// inStoreAndServer runs a test in both ways, after the commands of setup have run on the store.
func inStoreAndServer(t *testing.T, setup []string, test func(v adminVault, served bool)) {
	t.Parallel()
	for _, served := range []bool{false, true} {
		t.Run(fmt.Sprint("served=", served), func(t *testing.T) {
			t.Parallel()
			v := adminVault{newSigningVault(t)}
			v.must("policy set --others allow")
			v.must("retention set people --encrypt")
			v.vars["alice"], v.vars["carol"] = v.must("grant alice --role admin --role governance"), v.must("grant carol --role admin")
			v.vars["admin"] = fixtureToken
			for _, line := range setup {
				if script, is := strings.CutPrefix(line, "sql "); is {
					v.vars["SQL"], line = script, "sql $SQL"
				}
				v.must(line)
			}
			if served {
				v.serve()
			}
			test(v, served)
			v.as("admin", cli.ExitOK, "check --vault main")
		})
	}
}

// as runs a command for an actor, checks its exit code and that it prints some texts, and returns all that it prints.
func (v adminVault) as(actor string, code int, line string, texts ...string) string {
	v.t.Helper()
	if v.vars["GRAVEN_TOKEN"] = v.vars[actor]; v.handler == nil {
		v.vars["GRAVEN_ACTOR"] = actor
	}
	got, stdout, stderr := v.try(line)
	if got != code || slices.ContainsFunc(texts, func(text string) bool { return !strings.Contains(stdout+stderr, text) }) {
		v.t.Errorf("%s: exit code %d, expected %d and %q in:\n%s%s", line, got, code, texts, stdout, stderr)
	}
	return stdout + stderr
}

func TestAdminBindingsAndCoverage(t *testing.T) {
	tally.FromCI(t)
	setup := []string{
		"put charts/ann/old $FILE", "append $FILE", "retention set plain", "retention set kept --keep 1y --encrypt",
		"sql CREATE TABLE gone (id int PRIMARY KEY); INSERT INTO gone VALUES (1); CREATE TABLE early (id int PRIMARY KEY); INSERT INTO early VALUES (1), (2)",
		"sql DROP TABLE gone; ALTER TABLE early RENAME TO orders",
	}
	inStoreAndServer(t, setup, func(v adminVault, served bool) {
		const bind = "retention bind people --prefix charts/ --subject-segment 2"
		v.as("carol", cli.ExitOK, bind, "old protection (1 key: charts/ann/old)", "stays readable")
		v.as("carol", cli.ExitOK, bind, "nothing was written")
		v.as("carol", cli.ExitOK, "retention bind kept --prefix safe/ --subject-segment 2")
		v.as("carol", cli.ExitOK, "retention bind people --table public.Later --subject-column Who", "does not exist yet")
		v.as("carol", cli.ExitOK, "retention list", `binding    table "later" is bound to class "people", with the data subject in column "who"`)
		v.as("carol", cli.ExitNotFound, "retention bind absent --prefix x/", "retention set absent")
		v.as("carol", cli.ExitUsage, "retention bind people --table t --subject-segment 2", "requires a prefix")
		v.as("carol", cli.ExitOK, "put charts/ann/new $FILE")
		v.as("carol", cli.ExitOK, "put safe/ann $FILE")
		v.as("carol", cli.ExitOK, "hold place m --table Orders --since 2020-01-01 --reason r", "records 0 to")
		v.as("carol", cli.ExitNotFound, "hold place past --until 2020-12-31 --reason r", "widen them")
		v.as("carol", cli.ExitOK, "hold place past --until 2020-12-31 --future --reason r", "the whole vault, written before 2021-01-01")
		v.as("carol", cli.ExitOK, "hold place past --data-subject ann --until 2020-12-31 --future --reason r")
		if list := v.as("carol", cli.ExitOK, "hold list --table orders --since 2021-01-01", `table "orders"`); strings.Contains(list, "past") {
			v.t.Errorf("a hold of other dates is listed:\n%s", list)
		}
		v.as("carol", cli.ExitOK, "hold list --prove $DIR/holds")
		v.as("carol", cli.ExitOK, "verify $DIR/holds --vkey "+strings.Fields(v.must("key"))[0], `table "orders", written from 2020-01-01`)

		var got retention.Coverage
		cli.Must(json.Unmarshal([]byte(v.must("retention coverage -o json")), &got))
		if want := []retention.CoverageGroup{
			{Kind: "appended", Values: 1, Clear: 1, NoSubject: 1, NotKept: 1, Unbound: 1},
			{Kind: "dropped table", Name: "gone", Values: 1, Clear: 1, NoSubject: 1, NotKept: 1, Unbound: 1},
			{Kind: "prefix", Name: "charts/", Values: 2, Clear: 1, NoSubject: 1, NotKept: 2, BeforeBinding: 1},
			{Kind: "table", Name: "orders", Values: 2, Clear: 2, NoSubject: 2, Unbound: 2},
		}; !slices.Equal(got.Groups, want) || got.Values != 7 {
			v.t.Errorf("coverage: %+v", got)
		}
		v.as("carol", cli.ExitOK, "retention coverage --prefix charts/", "prefix charts/ann/  2")
		v.as("carol", cli.ExitNotFound, "hold release m --table orders --reason r")
		v.as("carol", cli.ExitOK, "hold release m --table orders --since 2020-01-01 --reason r")
		v.as("carol", cli.ExitOK, "retention extend --table orders --until 1y", "2 rows")

		v.as("carol", cli.ExitDenied, "retention unbind --prefix charts/", "--override")
		if served {
			v.as("carol", cli.ExitDenied, "retention unbind --prefix charts/ --override --reason r", "requires governance")
		}
		v.as("alice", cli.ExitOK, "retention unbind --prefix charts/ --override --reason r")
		v.as("alice", cli.ExitNotFound, "retention unbind --prefix charts/")
		v.as("alice", cli.ExitOK, "retention set main --encrypt")
		v.as("alice", cli.ExitOK, "retention bind plain --prefix open/", "weaker than the default class")
	})
}

func TestAdminErasureNamesWhatRemains(t *testing.T) {
	tally.FromCI(t)
	setup := []string{
		"put c/east/ann/old $FILE", "put c/west/ann $FILE", "put c/west/ann-marie/old $FILE", "put c/top $FILE",
		"retention bind people --prefix c/ --subject-segment 3", "put c/east/ann/new $FILE",
		"vault create second", "retention set people --encrypt --vault second",
		"put a $FILE --class people --data-subject ann --vault second", "put b $FILE --class people --data-subject bob --vault second",
		"policy set --reads strict --vault second",
	}
	inStoreAndServer(t, setup, func(v adminVault, served bool) {
		v.as("admin", cli.ExitDenied, "shred --data-subject ann", "add --all-vaults")
		if report := v.as("admin", cli.ExitOK, "shred --data-subject ann --vault main --partial", "in 1 other vault", `"c/east/ann/old"`, `"c/west/ann"`); strings.Contains(report, "marie") {
			v.t.Errorf("the report names another subject:\n%s", report)
		}
		v.as("admin", cli.ExitNotFound, "shred --data-subject bob --vault main", `vault "second" has`)
		if said := v.as("admin", cli.ExitDenied, "shred --data-subject ann-marie", `"c/west/ann-marie/old"`); strings.Contains(said, "second") {
			v.t.Errorf("a vault without the subject is named:\n%s", said)
		}
		if served && strings.Contains(v.as("alice", cli.ExitOK, "shred --data-subject ann --dry-run", "were not searched"), "second") {
			v.t.Error("the report names a vault that the caller does not administer")
		}
	})
}

func TestAdminApprovals(t *testing.T) {
	tally.FromCI(t)
	setup := []string{"put a $FILE --class people --data-subject ann", "retention set trades --keep 2y", "hold place m --key b --future --reason subpoena"}
	inStoreAndServer(t, setup, func(v adminVault, served bool) {
		if served {
			v.as("alice", cli.ExitUsage, "retention approvers carl", "graven grant")
		}
		v.as("alice", cli.ExitOK, "retention approvers carol")
		v.as("alice", cli.ExitOK, "retention list", `approvals  one of ["carol"]`)
		if served {
			key := v.must("keygen carol --out $DIR/carol.skey")
			for _, line := range []string{"grant carol --role admin", "grant carol --role admin --s3", "policy set --key carol=" + key} {
				v.as("alice", cli.ExitDenied, line, "only the approver")
				v.as("admin", cli.ExitDenied, line, "only the approver")
			}
			v.as("admin", cli.ExitOK, "authority propose --out $DIR/proposal --add "+key)
			v.as("admin", cli.ExitDenied, "authority apply $DIR/proposal", "while approvals are on")
			v.as("carol", cli.ExitDenied, "grant double --role admin", "cannot let another actor write")
			v.as("carol", cli.ExitOK, "grant carol --role admin")
			v.as("alice", cli.ExitOK, "grant bob --role admin")
		}
		v.as("carol", cli.ExitOK, "retention approve release hold/m")
		v.as("carol", cli.ExitDenied, "hold release m --reason r", "other than its approver")
		v.as("carol", cli.ExitOK, "retention approve release hold/m --withdraw")
		v.as("carol", cli.ExitUsage, "retention approve release hold/m --expires 1y", "30 days")
		for _, c := range [][2]string{
			{"hold release m --reason r", "subpoena"},
			{"retention set trades --keep 1y --override --reason r", "then: kept for 1 year"},
			{"shred --data-subject ann", "keys: a"},
			{"retention approvers --off", "then: nothing requires"},
		} {
			before := v.must("checkpoint")
			command := approveCommandIn(v.as("alice", cli.ExitDenied, c[0]))
			v.as("alice", cli.ExitDenied, command, "not an approver")
			v.as("carol", cli.ExitOK, command+" --dry-run", c[1])
			if v.must("checkpoint") != before {
				v.t.Errorf("%s: a refusal or a dry run has written", c[0])
			}
			v.as("carol", cli.ExitOK, command, c[1])
			v.as("alice", cli.ExitOK, c[0])
		}
	})
}
