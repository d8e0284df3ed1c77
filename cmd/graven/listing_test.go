package main

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"

	"graven/cmd/graven/internal/cli"
)

func TestListingsAsCSV(t *testing.T) {
	t.Parallel()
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
	if code, _, stderr := runWords(t, append([]string{"grant", "+ci", "--role", "read,append"}, s.places()[1]...)...); code != cli.ExitOK {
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

func TestJSONEscapesControls(t *testing.T) {
	t.Parallel()
	const hostile = "\x1b\x7f\u009b\u061c\u200e\u2028\u202e\u2066\U000e0041"
	s := newAuditedStore(t)
	s.put("ü"+hostile, "k", "x")
	stored, err := s.vault.View().Record(2)
	s.check(err)
	var terminal strings.Builder
	s.check((&cli.App{Out: &terminal, Conf: cli.Config{Output: "json"}}).PrintStored(json.RawMessage(stored), true))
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
