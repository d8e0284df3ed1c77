package main

import (
	"encoding/csv"
	"encoding/json"
	"slices"
	"strings"
	"testing"
	"time"

	"graven/cluster"
	"graven/cluster/groups"
)

func TestCSVCells(t *testing.T) {
	var out strings.Builder
	a := &app{out: &out, conf: config{Output: "csv"}}
	var rows [][]*string
	for _, text := range []string{"plain", "", "=1+1", "+1", "-1", "@SUM(A1)", "\t=1", "\r=1", "'=1", "'a", "a;=1", "a,\"b\"\r\nc\n"} {
		rows = append(rows, []*string{&text, nil})
	}
	if err := a.printRowsCSV([]string{"=name", "null"}, rows, []bool{false, false}, true); err != nil {
		t.Fatal(err)
	}
	wantText(t, out.String(), strings.Join([]string{
		"'=name,null", "plain,", `"",`, "'=1+1,", "'+1,", "'-1,", "'@SUM(A1),", "\"'\t=1\",", "\"'\r=1\",", "''=1,", "'a,", `"a;=1",`, "\"a,\"\"b\"\"\r\nc\n\",", "",
	}, "\r\n"))

	out.Reset()
	l := a.listing("only")
	l.terminal = true
	if l.row(nil) != nil || l.row("\x1b[2J\r") != nil {
		t.Fatal("writing failed")
	}
	wantText(t, out.String(), "only\r\n\"\"\r\n\\x1b[2J\\r\r\n")
}

func TestListingsAsCSV(t *testing.T) {
	s := newAuditedStore(t)
	for line, header := range map[string]string{
		"list":             "key,seq,n,time,value,size,type",
		"log --actor none": "seq,time,kind,actor,summary",
		"diff --from 0":    "change,key,table,primary_key,old_seq,old_value,old_size,new_seq,new_value,new_size",
		"grant list":       "actor,roles,prefix,expires,credential,seq",
		"snapshot list":    "number,position,size,seq,time,manifest,pages",
	} {
		wantText(t, s.ask(append(strings.Fields(line), "-o", "csv")...), header+"\r\n")
	}
	s.put("@mallory", "=cmd", "x")
	if code, _, stderr := runWords(t, append([]string{"grant", "+ci", "--role", "read,append"}, s.places()[1]...)...); code != exitOK {
		t.Fatal(stderr)
	}
	s.check(s.vault.Publish())
	id := s.column("value", "list")[0]
	for _, tc := range [][3]string{
		{"list", "key", "'=cmd"},
		{"log --prefix =", "actor", "'@mallory"},
		{"history =cmd", "actor", "'@mallory"},
		{"diff --from 0 --text", "diff", "'--- /dev/null\n+++ b/=cmd\n@@ -0,0 +1,1 @@\n+x\n\\ No newline at end of file\n"},
		{"find " + id, "current", "true"},
		{"show 2", "action", "put"},
		{"show 3", "kind", "commit"},
		{"vault list", "vault", "main"},
		{"grant list", "roles", "read,append"},
	} {
		if got := s.column(tc[1], strings.Fields(tc[0])...); !slices.Equal(got, tc[2:]) {
			t.Errorf("graven %s: column %s is %q, expected %q", tc[0], tc[1], got, tc[2])
		}
	}
}

func TestClusterStatusAsCSV(t *testing.T) {
	nodes := []cluster.Member{{ID: 1, Name: "a"}, {ID: 2, Name: "b"}, {ID: 3, Name: "c"}}
	group := cluster.GroupStatus{Leader: 1, Applied: 4, Commit: 5, Behind: map[groups.NodeID]int64{2: 3, 3: -1}}
	st := clusterHealth{Status: cluster.Status{Self: nodes[0], Nodes: nodes, Groups: []cluster.GroupStatus{group}, Ready: true}, Silent: nodes[2:]}
	var out strings.Builder
	if err := (&app{out: &out, conf: config{Output: "csv"}}).clusterStatusCSV(st); err != nil {
		t.Fatal(err)
	}
	if _, err := csv.NewReader(strings.NewReader(out.String())).ReadAll(); err != nil {
		t.Fatal(err)
	}
	wantParts(t, out.String(), "node,a,,,ready,", "node,c,,,does not answer,", "group,directory,,0,running,a,4,5,\r\n", "replica,b,,0,lags,,,,3\r\n", "replica,c,,0,no contact,")
}

func TestJSONEscapesControls(t *testing.T) {
	const hostile = "\x1b\x7f\u009b\u061c\u200e\u2028\u202e\u2066\U000e0041"
	s := newAuditedStore(t)
	s.put("ü"+hostile, "k", "x")
	stored, err := s.vault.View().Record(2)
	s.check(err)
	var terminal strings.Builder
	s.check((&app{out: &terminal, conf: config{Output: "json"}}).printStored(json.RawMessage(stored), true))
	for _, line := range []string{s.ask("history", "k", "-o", "json"), terminal.String()} {
		var item struct{ Actor string }
		s.check(json.Unmarshal([]byte(line), &item))
		if strings.ContainsAny(line, hostile) || !strings.Contains(line, "ü") || item.Actor != "ü"+hostile {
			t.Errorf("actor %q in %q", item.Actor, line)
		}
	}
	// Scripts hash these.
	wantText(t, s.ask("log", "--kind", "tx", "-o", "json"), string(stored)+"\n")
	wantText(t, s.ask("show", "2", "--raw"), string(stored))
	wantParts(t, s.ask("show", "2", "-o", "json"), string(stored))
}

func TestPeriod(t *testing.T) {
	day := func(d, hour int) time.Time { return time.Date(2026, 3, d, hour, 0, 0, 0, time.UTC) }
	p, err := parsePeriod("2026-03-02", "2026-03-02", day(9, 0))
	if err != nil {
		t.Fatal(err)
	}
	for _, tc := range []struct {
		from, to time.Time
		want     bool
	}{
		{day(1, 23), day(1, 23), false},
		{day(2, 0), day(2, 0), true},
		{day(2, 23), day(2, 23), true},
		{day(3, 0), day(3, 0), false},
		{day(1, 0), day(3, 0), true}, // a gap in a read ledger that covers the whole period
	} {
		if got := p.overlaps(tc.from, tc.to); got != tc.want {
			t.Errorf("from %v to %v: %t", tc.from, tc.to, got)
		}
	}
}
