package appendonly_test

import (
	"errors"
	"strings"
	"testing"

	"graven/internal/format/appendonly"
	"graven/internal/format/record"
	"graven/internal/testkit/forgetest"
)

// source is a transaction over keys in memory.
type source struct {
	writes []forgetest.Write
	live   map[string]bool
}

func (s source) Definition(op int) ([]byte, error) { return []byte(*s.writes[op].Value), nil }
func (s source) Replaces(op int) (bool, error)     { return s.live[s.writes[op].Key], nil }

func (s source) ops(space byte) (ops []record.Op) {
	for _, w := range s.writes {
		op := record.Op{Kind: record.OpPut, Space: space, Key: []byte(w.Key)}
		if w.Value == nil {
			op.Kind = record.OpDelete
		}
		ops = append(ops, op)
	}
	return ops
}

func TestVectors(t *testing.T) {
	for _, c := range forgetest.Vectors(t, "../../..") {
		var set appendonly.Set
		live := map[string]bool{}
		for i, writes := range c.Transactions {
			src, want := source{writes, live}, ""
			if i == len(c.Transactions)-1 {
				want = c.Breach
			}
			if _, err := set.Apply(src.ops(record.SpaceUser), src); err != nil {
				t.Errorf("%s: the same keys in the users' space: %v", c.Name, err)
			}
			// An auditor continues from saved entries, and the committer returns to an earlier set.
			for _, from := range []appendonly.Set{appendonly.NewSet(set.Entries()), set, set} {
				next, err := from.Apply(src.ops(record.SpaceSQL), src)
				if errors.As(err, new(*appendonly.Breach)) != (want != "") || err != nil && !strings.Contains(err.Error(), want) {
					t.Fatalf("%s, transaction %d: %v, expected %q", c.Name, i, err, want)
				}
				set = next
			}
			for _, w := range writes {
				live[w.Key] = w.Value != nil
			}
		}
	}
}

// Vaults without append-only tables may hold anything under the key of a table, but no mark that cannot be checked.
func TestUnreadableDefinitions(t *testing.T) {
	for doc, breach := range map[string]bool{
		`not JSON`: false, `{"table":0,"name":"t","columns":[]}`: false,
		`{"table":0,"name":"t","columns":[],"appendOnly":true}`: true,
		`{"table":1,"name":"t","columns":[],"APPENDONLY":true}`: true,
	} {
		src := source{writes: []forgetest.Write{{Key: "/table 't ", Value: &doc}}}
		if next, err := (appendonly.Set{}).Apply(src.ops(record.SpaceSQL), src); (err != nil) != breach || next.Len() > 0 {
			t.Errorf("%s: %v, with %d tables", doc, err, next.Len())
		}
	}
}

func TestDefinitionInChunks(t *testing.T) {
	set := appendonly.NewSet([]appendonly.Entry{{Key: []byte("/table 't "), Table: &appendonly.Table{Number: 1, Name: "t", AppendOnly: true}}})
	ops := []record.Op{{Kind: record.OpPut, Space: record.SpaceSQL, Key: []byte("/table 'u "), Chunks: &record.ID{}}}
	if _, err := set.Apply(ops, nil); err == nil || !strings.Contains(err.Error(), "value limit") {
		t.Errorf("got %v", err)
	}
}

func TestWidens(t *testing.T) {
	for want, pairs := range map[bool][]string{
		true: {
			"smallint>integer", "integer>bigint", "integer>numeric", "integer>numeric(10,0)", "integer[]>bigint[]",
			"character varying(5)>character varying(9)", "character varying(5)>text", "text>character varying",
			"numeric(8,2)>numeric(9,2)", "numeric(8,2)>numeric", "timestamp(3) with time zone>timestamp with time zone",
			"time without time zone>time(6) without time zone", "uuid>uuid",
		},
		false: {
			"bigint>integer", "integer>numeric(9,0)", "integer>numeric(20,2)", "integer>text", "integer>integer[]",
			"text>character varying(9)", "character varying(9)>character varying(5)", "character(5)>character(9)",
			"numeric(8,2)>numeric(9,3)", "numeric>numeric(99,2)", "real>double precision", "integer>bigint(3",
			"timestamp without time zone>timestamp with time zone", "timestamp with time zone>timestamp(3) with time zone",
		},
	} {
		for _, pair := range pairs {
			if from, to, _ := strings.Cut(pair, ">"); appendonly.Widens(from, to, false) != want {
				t.Errorf("%s: expected %v", pair, want)
			}
		}
	}
}
