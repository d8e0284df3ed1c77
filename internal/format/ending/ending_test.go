package ending_test

import (
	"encoding/json"
	"os"
	"testing"

	"graven/internal/format/ending"
	"graven/internal/format/record"
)

func TestVectors(t *testing.T) {
	text, err := os.ReadFile("../../../testdata/format/ending.json")
	var cases []struct {
		Name   string
		Before ending.State
		Seq    uint64
		Ops    []string
		After  *ending.State // nil: the transaction is refused
	}
	if err == nil {
		err = json.Unmarshal(text, &cases)
	}
	if err != nil || len(cases) == 0 {
		t.Fatalf("%d vectors: %v", len(cases), err)
	}
	for _, c := range cases {
		ops := make([]record.Op, len(c.Ops))
		for i, line := range c.Ops {
			if ops[i], err = record.ParseOp([]byte(line)); err != nil {
				t.Fatalf("%s: %v", c.Name, err)
			}
		}
		if after, err := c.Before.Next(c.Seq, ops); (err != nil) != (c.After == nil) || err == nil && after != *c.After {
			t.Errorf("%s: %+v, %v", c.Name, after, err)
		}
	}
}
