package wire

import (
	"encoding/json"

	"graven/internal/sql/syntax"
)

// batchPurposes divides the statements of a JSON request by purpose, as [script] does for a message.
type batchPurposes struct {
	steps []step
	parts []batchPart
}

// batchPart is a run of statements. It starts where the previous part ends.
type batchPart struct {
	purpose
	end int // the index after its last step
}

// note adds step i, which is about to run.
func (b *batchPurposes) note(i int, p purpose) {
	last := len(b.parts) - 1
	switch {
	case !needsPurpose(b.steps[i].Statement.Statement):
	case last >= 0 && b.parts[last].purpose == p:
		b.parts[last].end = i + 1
	default:
		b.parts = append(b.parts, batchPart{p, i + 1})
	}
}

// all yields the parts. Their queries are built one at a time, because each may repeat large arguments.
func (b *batchPurposes) all(yield func(Shown) bool) {
	from := 0
	for _, part := range b.parts {
		s := Shown{Purpose: part.text, Case: part.matter}
		if len(b.parts) > 1 {
			s.Query = requestOf(b.steps[from:part.end])
		}
		if !yield(s) {
			return
		}
		from = part.end
	}
}

// requestOf returns the body of a request that has only these steps.
func requestOf(steps []step) string {
	var requests []Request
	var statements []syntax.Parsed
	for i, st := range steps {
		statements = append(statements, st.Statement)
		if i == len(steps)-1 || steps[i+1].of != st.of {
			requests, statements = append(requests, Request{textOf(statements)(), st.args}), nil
		}
	}
	text, _ := json.Marshal(requests) // the arguments were parsed as JSON
	return string(text)
}
